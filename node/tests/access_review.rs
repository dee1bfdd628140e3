//! The access review, and offboarding in the console and the CLI.

use serde_json::{Value, json};

use crate::common::browser::{Browser, ISSUER, form_value, html};
use crate::common::solo::SingleNode;
use crate::common::{TestNode, init_node_dir};

async fn api(world: &TestNode, method: &str, path: &str, body: Value) {
    let answer = world.json(method, &format!("/api/admin/{path}"), Some(body)).await;
    assert!(answer.status < 300, "{method} {path}: {}", html(&answer));
}

/// The SAML app crm is restricted to the groups sales, of which bob is a member, and support.
async fn start_node() -> TestNode {
    let world = TestNode::start_in(
        init_node_dir(),
        &[("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", ISSUER)],
    )
    .await;
    world.login("alice", "alice123").await.expect(200);
    for path in ["groups/sales", "groups/support", "users/bob/groups/sales"] {
        api(&world, "PUT", path, json!({})).await;
    }
    let app = json!({
        "client_id": "crm", "client_name": "CRM", "for": ["sales", "support"],
        "saml_entity_id": "https://crm.example", "saml_acs_urls": ["https://crm.example/acs"],
    });
    api(&world, "POST", "clients", app).await;
    world
}

async fn browser<'a>(world: &'a TestNode, user: &str) -> Browser<'a> {
    let mut browser = Browser::new(world);
    browser.password(user).await.expect(200);
    browser
}

async fn page_html(browser: &mut Browser<'_>, path: &str) -> String {
    html(&browser.get(path).await.expect(200))
}

#[tokio::test]
async fn pages_and_export_list_each_admitted_user_once() {
    let world = start_node().await;
    for number in 10..70 {
        let user = json!({ "username": format!("u{number}"), "name": "=1+1", "groups": ["sales", "support"] });
        api(&world, "POST", "users", user).await;
    }
    api(&world, "PUT", "users/u10/disabled", json!({})).await;
    let mut alice = browser(&world, "alice").await;
    alice.post("/ui/apps/crm/access/denied", &[("user", "u11")]).await.expect(303);
    let first = page_html(&mut alice, "/ui/access/apps/crm").await;
    assert!(first.contains("Member of sales, support") && first.contains("?after=u60"), "{first}");
    let pages = first + &page_html(&mut alice, "/ui/access/apps/crm?after=u60").await;
    assert_eq!(pages.matches("/ui/people/").count(), 59);
    let csv = page_html(&mut alice, "/ui/access/export").await;
    assert_eq!(csv.matches("\"crm\"").count(), 59);
    assert!(csv.contains(r#""u12","'=1+1","","allowed","group","sales, support""#), "{csv}");
    assert!(["u10", "u11", "alice"].iter().all(|user| !csv.contains(user)), "{csv}");
    assert_eq!(page_html(&mut alice, "/ui/groups/sales").await.matches(">disabled</span>").count(), 1);

    api(&world, "PATCH", "clients/crm", json!({ "second_factor": "required" })).await;
    assert_eq!(page_html(&mut alice, "/ui/access/apps/crm/export").await.matches("needs_second_factor").count(), 59);
    browser(&world, "bob").await.get("/ui/access/export").await.expect(403);
}

#[tokio::test]
async fn roles_include_disabled_members_and_tokens_of_demoted_owners() {
    let world = start_node().await;
    for name in ["eva", "tom"] {
        api(&world, "POST", "users", json!({ "username": name, "groups": ["admins"] })).await;
    }
    api(&world, "POST", "tokens", json!({ "name": "deploy", "role": "admin", "owner": "tom" })).await;
    api(&world, "DELETE", "users/tom/groups/admins", json!({})).await;
    api(&world, "PUT", "users/eva/disabled", json!({})).await;
    let mut alice = browser(&world, "alice").await;
    let csv = page_html(&mut alice, "/ui/access/roles/export").await;
    assert!(csv.contains(r#""eva","","admin","disabled""#) && csv.contains(r#""deploy","admin","limited""#), "{csv}");
    let page = page_html(&mut alice, "/ui/access/roles").await;
    assert!(page.contains("deploy") && page.contains("/ui/people/eva") && !page.contains("/ui/people/tom"), "{page}");
    assert!(page_html(&mut alice, "/ui/people/alice/offboard").await.contains("only administrator"));
}

#[tokio::test]
async fn console_schedules_cancels_and_lists_what_ended() {
    let (world, path) = (start_node().await, "/ui/people/bob/offboard");
    let (mut alice, mut bob) = (browser(&world, "alice").await, browser(&world, "bob").await);
    for invalid in ["", "tomorrow", "2001-01-01T00:00"] {
        alice.post(path, &[("at", invalid)]).await.expect(400);
    }
    let stale = form_value(&page_html(&mut alice, path).await, "shown_values");
    let at = format!("{}-01-31T17:00", time::OffsetDateTime::now_utc().year() + 2);
    alice.post(path, &[("at", &at), ("zone", "Europe/Berlin")]).await.expect(303);
    alice.post(path, &[("at", &at), ("shown_values", &stale)]).await.expect(409);
    assert!(page_html(&mut alice, "/ui/access/export").await.contains("-01-31T16:00:00Z"));
    let (other, own) = (page_html(&mut alice, path).await, page_html(&mut alice, "/ui/people/alice/offboard").await);
    assert!(other.contains("-01-31T16:00\" aria-describedby=\"at-help\""), "{other}");
    for warning in ["your own account", "created for others"] {
        assert!(own.contains(warning) && !other.contains(warning), "{warning}");
    }
    alice.post("/ui/people/bob/cancel-offboarding", &[]).await.expect(303);
    assert!(!page_html(&mut alice, "/ui/access/offboardings").await.contains("/ui/people/bob"));
    bob.get("/ui/my-apps").await.expect(200);

    alice.post(path, &[("when", "now")]).await.expect(303);
    bob.get("/ui/my-apps").await.expect(303);
    api(&world, "DELETE", "users/bob/groups/sales", json!({})).await;
    api(&world, "PUT", "users/bob/offboarding", json!({})).await;
    let page = page_html(&mut alice, "/ui/people/bob").await;
    assert!(page.contains("Sessions</th><td class=\"num\">1<") && page.contains("is not notified"), "{page}");
    alice.post("/ui/people/bob/enable", &[]).await.expect(303);
    assert!(!page_html(&mut alice, "/ui/people/bob").await.contains("What ended"));
}

#[test]
fn cli_schedules_cancels_and_offboards() {
    let node = SingleNode::start("");
    node.run_json(&["user", "add", "eva", "--no-password"], "");
    let offboard = |flags: &[&str]| node.run_json(&[&["user", "offboard", "eva"], flags].concat(), "");
    offboard(&["--at", "14d"]);
    assert_eq!(offboard(&["--status"])["scheduled"]["by"], "operator");
    assert_eq!(offboard(&["--cancel"])["changed"], true);
    assert!(node.run_failing(&["user", "offboard", "eva", "--at", "2001-01-01"]).contains("next ten years"));
    offboard(&[]);
    assert_eq!(offboard(&["--status"])["completed"]["sessions"], 0);
}
