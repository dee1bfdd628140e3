//! Bulk actions in the console and the CLI: invitations, safeguards, filters, exports and updates from a file.

use serde_json::{Value, json};

use crate::common::browser::{Browser, form_value, html};
use crate::common::smtp::{PLAIN, Smtp, SmtpBehavior};
use crate::common::solo::SingleNode;
use crate::common::{TestNode, init_node_dir, path_in};

/// Logs alice in to the API, and returns a browser in which she is signed in too.
async fn administrator(world: &TestNode) -> Browser<'_> {
    world.login("alice", "alice123").await.expect(200);
    world.browser_for("alice").await
}

async fn import(alice: &mut Browser<'_>, file: &str) -> String {
    let preview = html(&alice.upload("/ui/import", &[], file).await.expect(200));
    html(&alice.post("/ui/import", &[("upload", &form_value(&preview, "upload"))]).await.expect(200))
}

/// Submits the job of a page, until it is finished or paused.
async fn run_bulk_job(alice: &mut Browser<'_>, page: &str) -> String {
    let mut page = page.to_owned();
    loop {
        page = html(&alice.post("/ui/bulk", &[("job", &form_value(&page, "job"))]).await.expect(200));
        if !page.contains("data-continue=\"0\"") {
            return page;
        }
    }
}

async fn confirmation(alice: &mut Browser<'_>, action: &str, group: &str, filter: &str) -> String {
    let form = [("action", action), ("target", group), ("filter", filter), ("all", "yes")];
    html(&alice.post("/ui/bulk", &form).await.expect(200))
}

fn outcomes(page: &str) -> Vec<&str> {
    page.split("data-outcome=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect()
}

async fn user(world: &TestNode, name: &str) -> Value {
    world.admin_get(&format!("bulk/users?user={name}")).await["users"][0].take()
}

#[tokio::test]
async fn invitations_pause_when_deferred_and_are_emailed_once() {
    let dir = init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), SmtpBehavior { puts_off: 1, ..PLAIN }).await;
    let url = server.url();
    let mail = [("SYMBOLON_MAIL__SERVER", url.as_str()), ("SYMBOLON_MAIL__FROM", "login@example.org")];
    let world = TestNode::start_proxied_in(dir, &mail).await;
    let mut alice = administrator(&world).await;
    let imported = import(&mut alice, "username,email,disabled\neva,eva@example.org,no\nivo,,no\numa,,yes\n").await;
    let paused = run_bulk_job(&mut alice, &imported).await;
    assert_eq!(outcomes(&paused), ["deferred", ""]);
    assert_eq!(user(&world, "eva").await["invitation"]["status"], "failed");
    let finished = run_bulk_job(&mut alice, &paused).await;
    assert_eq!((outcomes(&finished), finished.matches("/ui/link/").count()), (vec!["link", "emailed"], 1));
    assert_eq!(outcomes(&run_bulk_job(&mut alice, &imported).await), ["link", "skipped"]);

    let resend = confirmation(&mut alice, "resend", "", "state=invited&q=eva").await;
    assert_eq!(outcomes(&run_bulk_job(&mut alice, &resend).await), ["emailed"]);
    assert_eq!(outcomes(&run_bulk_job(&mut alice, &resend).await), ["skipped"]);

    world.json("PATCH", "/api/admin/users/eva", Some(json!({ "email": "new@example.org" }))).await.expect(204);
    assert_eq!(user(&world, "eva").await["invitation"]["status"], "invalid");
    run_bulk_job(&mut alice, &imported).await;
    for name in ["eva", "eva", "new"] {
        assert_eq!(server.next_mail().await.to, format!("TO:<{name}@example.org>"));
    }
    assert!(server.is_empty());
}

#[tokio::test]
async fn changes_exclude_roles_and_recreated_users_and_links_require_a_recent_sign_in() {
    let (world, clock) = TestNode::start_with_clock(&[]).await;
    let mut alice = administrator(&world).await;
    let imported = import(&mut alice, "username\neva\n").await;
    let promote = confirmation(&mut alice, "add-group", "admins", "q=bob").await;
    assert_eq!(outcomes(&run_bulk_job(&mut alice, &promote).await), ["failed"]);

    let disable = confirmation(&mut alice, "disable", "", "").await;
    world.json("DELETE", "/api/admin/users/eva", None).await.expect(204);
    world.recreate_user(json!({ "username": "eva" })).await;
    assert_eq!(outcomes(&run_bulk_job(&mut alice, &disable).await), ["failed", "failed", "changed"]);
    assert_eq!(outcomes(&run_bulk_job(&mut alice, &disable).await), ["failed", "failed", "skipped"]);
    assert_eq!(user(&world, "bob").await["disabled"], true);
    for filter in ["state=unknown", "state=inactive-30", "q=nobody"] {
        alice.post("/ui/bulk", &[("action", "disable"), ("filter", filter), ("all", "yes")]).await.expect(400);
    }

    clock.set_minutes_ahead(20);
    alice.post("/ui/bulk", &[("job", &form_value(&imported, "job"))]).await.expect(303);
    let stale = alice.post("/ui/bulk", &[("action", "invite"), ("all", "yes")]).await.expect(303);
    assert!(stale.header("location").starts_with("/ui/sign-in"));
}

#[tokio::test]
async fn export_reads_back_unchanged_and_an_update_writes_only_previewed_differences() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = administrator(&world).await;
    import(&mut alice, "username,name,phone,groups\neva,\"=1+1, @x\",+49 30,\"[\"\"a,-b\"\"]\"\nivo,Ivo,,\n").await;
    let export = html(&alice.get("/ui/bulk/export").await.expect(200));
    assert!(export.contains("\"'=1+1, '@x\""), "{export}");
    let same = html(&alice.upload("/ui/import", &[("update", "yes")], &export).await.expect(200));
    assert!(!same.contains("name=\"upload\""), "{same}");
    for refused in ["groups\neva,admins", "groups\neva,Staff", "sub\neva,other", "name\neva,A\nEVA,B"] {
        alice.upload("/ui/import", &[("update", "yes")], &format!("username,{refused}\n")).await.expect(400);
    }

    import(&mut alice, "username,email\ntom,tom@example.org\n").await;
    alice.upload("/ui/import", &[("update", "yes")], "email,disabled\ntom@example.org,yes\n").await.expect(400);

    let file = "username,name,groups\neva,Eva,crew\nivo,Ivo Berg,\numa,Uma,crew\n";
    let preview = html(&alice.upload("/ui/import", &[("update", "yes")], file).await.expect(200));
    world.json("PATCH", "/api/admin/users/ivo", Some(json!({ "name": "Ivo Lund" }))).await.expect(204);
    world.json("PUT", "/api/admin/users/eva/groups/staff", None).await.expect(204);
    let (upload, plan) = (form_value(&preview, "upload"), form_value(&preview, "plan"));
    let result = html(&alice.post("/ui/import", &[("upload", &upload), ("plan", &plan)]).await.expect(200));
    assert_eq!(outcomes(&run_bulk_job(&mut alice, &result).await), ["failed", "changed"]);
    assert_eq!(user(&world, "eva").await["groups"], json!(["crew", "staff"]));
    assert!(html(&alice.get("/ui/people?group=CREW").await).contains("/ui/people?group=crew"));
    assert_eq!(user(&world, "ivo").await["name"], "Ivo Lund");
    assert_eq!(user(&world, "uma").await["groups"], json!(["crew"]));
}

#[tokio::test]
async fn large_lists_are_searched_in_parts_and_exported_whole() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = administrator(&world).await;
    let rows = String::from_iter((0..2500).map(|number| format!("u{number:04},N{}\n", 9999 - number)));
    import(&mut alice, &format!("username,name\n{rows}")).await;
    let part = html(&alice.get("/ui/people?state=invited&sort=name").await.expect(200));
    assert!(part.contains("after=u2497") && part.contains("id=\"unsorted\""), "{part}");
    let sorted = html(&alice.get("/ui/people?q=u&sort=name&after=u2450").await.expect(200));
    assert!(sorted.contains("href=\"#bulk\""));
    assert!(sorted.contains("/ui/people/u2449\"") && sorted.contains("after=u2400"), "{sorted}");
    assert_eq!(html(&alice.get("/ui/bulk/export?state=not-set-up").await.expect(200)).lines().count(), 2501);
    alice.post("/ui/bulk", &[("action", "disable"), ("all", "yes")]).await.expect(400);
}

#[test]
fn commands_invite_update_and_report_each_failure() {
    let solo = SingleNode::start("");
    let file = path_in(solo.dir.path(), "users.csv");
    std::fs::write(&file, "username,name\neva,Eva\n").expect("a writable file");
    let invited = solo.run_json(&["import", "csv", &file, "--invite", "--yes"], "");
    assert!(invited["results"][0]["outcome"] == "link" && !invited.to_string().contains("no_password"), "{invited}");
    assert_eq!(solo.run_json(&["user", "list", "--status", "invited"], "")[0]["username"], "eva");
    solo.run_failing(&["user", "bulk", "disable", "alice", "absent", "eva", "--yes"]);
    assert_eq!(solo.run_json(&["user", "bulk", "invite", "eva", "--yes"], "")[0]["outcome"], "skipped");
    assert!(solo.run_failing(&["user", "list", "--status", "inactive-30"]).contains("days remaining: 30"));
    assert_eq!(solo.run(&["user", "bulk", "disable", "", "--yes"], "").status.code(), Some(2));

    std::fs::write(&file, "username,name,groups\neva,Ev").expect("a writable file");
    assert!(!solo.run(&["import", "csv", &file, "--update", "--yes"], "").status.success());

    std::fs::write(&file, "username,name,disabled\neva,Eva Berg,no\n").expect("a writable file");
    for (flag, name) in [("--plan", "Eva"), ("--yes", "Eva Berg")] {
        let plan = solo.run_json(&["import", "csv", &file, "--update", flag], "");
        assert!(
            plan["updates"][0]["username"] == "eva" && plan["notes"].to_string().contains("bulk enable"),
            "{plan}"
        );
        let disabled = solo.run_json(&["user", "list", "--status", "disabled"], "");
        assert_eq!((&disabled[0]["name"], &disabled[1]), (&json!(name), &Value::Null));
    }
}

#[tokio::test]
async fn truncated_row_is_imported_but_rejected_in_an_update() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = administrator(&world).await;
    import(&mut alice, "username,name,groups\neva,Eva,crew\nivo,Ivo\n").await;
    for (file, status) in
        [("name,groups\neva,Eva", 400), ("groups,name\neva,cr", 400), ("name,groups\neva,Eva,", 200)]
    {
        let page =
            html(&alice.upload("/ui/import", &[("update", "yes")], &format!("username,{file}")).await.expect(status));
        assert_eq!(page.contains("groups: − crew"), status == 200, "{page}");
    }
}

#[tokio::test]
async fn preview_of_an_update_lists_only_the_claims_that_change() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = administrator(&world).await;
    import(&mut alice, "username,claims.site,claims.team,claims.desk\neva,Oslo,Payroll,Window\n").await;
    let file = "username,claims.site,claims.team,claims.floor\neva,Rome,Payroll,Top\n";
    let page = html(&alice.upload("/ui/import", &[("update", "yes")], file).await.expect(200));
    assert!(page.contains("claims.site: Oslo → Rome") && page.contains("claims.floor: – → Top"), "{page}");
    assert!(!page.contains("Payroll") && !page.contains("Window"), "{page}");
}

#[test]
fn taking_over_a_disabling_from_apply_is_reported_as_a_change() {
    let solo = SingleNode::start("");
    let files = tempfile::tempdir().unwrap();
    std::fs::write(files.path().join("main.toml"), "name = 'main'\n[users.eva]\ndisabled = true\n").unwrap();
    solo.run_json(&["apply", files.path().to_str().unwrap(), "--yes"], "");
    for outcome in ["changed", "skipped"] {
        assert_eq!(solo.run_json(&["user", "bulk", "disable", "eva", "--yes"], "")[0]["outcome"], outcome);
    }
}

#[tokio::test]
async fn known_address_neither_creates_a_duplicate_nor_loses_its_verification() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = administrator(&world).await;
    import(&mut alice, "username,email,email_verified\ntom,tom@example.org,yes\n").await;
    for (row, status, has_changes) in [("berg,Tom", 400, false), ("tom,Tom", 200, false), ("berg,berg", 200, true)] {
        let file = format!("username,email\n{row}@example.org\n");
        let page = html(&alice.upload("/ui/import", &[("update", "yes")], &file).await.expect(status));
        assert_eq!(page.contains("name=\"upload\""), has_changes, "{row}");
    }
}
