//! The audit log's filter for failures, in the admin API, the console, the export and the CLI.

use serde_json::Value;
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::AuditEntry;

use crate::common::TestNode;
use crate::common::browser::html;
use crate::password_link_flows;

/// Stores 600 entries in the form of releases without message IDs. Returns the subjects of the failures, newest first.
/// One block of the index has none.
async fn fill_audit_log(world: &TestNode) -> Vec<String> {
    let log = world.admin_get("audit").await;
    let now_ms = log["lines"][0]["at_ms"].as_u64().expect("a sign-in");
    let mut failures = Vec::new();
    for number in 0..600 {
        let is_failure = [3, 4, 5, 120, 450, 599].contains(&number);
        let (subject, refused) = (format!("case-{number}-"), is_failure.then(|| "the link has ended".to_owned()));
        failures.extend(is_failure.then(|| subject.clone()));
        let entry = AuditEntry { actor: "user bob".into(), action: "use_link".into(), ..AuditEntry::default() };
        world.node.handle.write_audit_entry(&AuditEntry { subject, refused, ..entry }, Wall(now_ms + number / 10));
        if number % 50 == 49 {
            world.node.handle.flush_audit_log().await;
        }
    }
    failures.reverse();
    failures
}

fn subjects(text: &str) -> Vec<String> {
    let number = |rest: &str| rest.chars().take_while(char::is_ascii_digit).collect::<String>();
    text.split("case-").skip(1).map(|rest| format!("case-{}-", number(rest))).collect()
}

#[tokio::test]
async fn pages_of_the_api_the_console_and_the_export_have_each_failure_once() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let failures = fill_audit_log(&world).await;
    for nodes in ["", "&nodes=all"] {
        let (mut next, mut found) = (Some(format!("/api/admin/audit?failures=true&limit=2{nodes}")), Vec::new());
        while let Some(path) = next {
            let log = world.json("GET", &path, None).await.expect(200).json();
            found.extend(subjects(&log["lines"].to_string()));
            next = log["next"].as_str().map(str::to_owned);
        }
        assert_eq!(found, failures, "{nodes}");
    }
    let all = world.admin_get("audit?failures=false").await;
    assert_eq!(all["lines"].as_array().expect("lines").len(), 100);
    world.json("GET", "/api/admin/audit?failures=perhaps", None).await.expect(400);

    let (mut next, mut found) = (Some("/ui/audit?failures=true&lines=2".to_owned()), Vec::new());
    while let Some(path) = next {
        let page = html(&alice.get(&path).await.expect(200));
        found.extend(subjects(&page));
        let link = page.split_once("rel=\"next\" href=\"").and_then(|(_, rest)| rest.split_once('"'));
        next = link.map(|(link, _)| link.replace("&#38;", "&").replace("&amp;", "&"));
    }
    assert_eq!(found, failures);
    let export = alice.get("/ui/audit/export?format=jsonl&failures=true").await.expect(200);
    assert_eq!(subjects(&String::from_utf8_lossy(&export.body)), failures);
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_command_shows_only_failures() {
    let (world, _) = password_link_flows::start_node(Default::default()).await;
    world.login("bob", "a guess").await.expect(401);
    let lines: Vec<Value> =
        serde_json::from_str(&world.run_ok(&["audit", "--failures", "--json"]).await).expect("a list");
    assert!(!lines.is_empty() && lines.iter().all(|line| line["refused"].is_string()), "{lines:?}");
}
