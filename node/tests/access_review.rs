//! The access review, and offboarding in the console and the CLI.

use serde_json::json;

use crate::common::TestNode;
use crate::common::browser::form_value;
use crate::common::solo::SingleNode;

/// The SAML app crm is restricted to the groups sales, of which bob is a member, and support.
async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[]).await;
    for path in ["groups/sales", "groups/support", "users/bob/groups/sales"] {
        world.admin_ok("PUT", path, json!({})).await;
    }
    let app = json!({
        "client_id": "crm", "client_name": "CRM", "for": ["sales", "support"],
        "saml_entity_id": "https://crm.example", "saml_acs_urls": ["https://crm.example/acs"],
    });
    world.admin_ok("POST", "clients", app).await;
    world
}

#[tokio::test]
async fn pages_and_export_list_each_admitted_user_once() {
    let world = start_node().await;
    for number in 10..70 {
        let user = json!({ "username": format!("u{number}"), "name": "=1+1", "groups": ["sales", "support"] });
        world.admin_ok("POST", "users", user).await;
    }
    world.admin_ok("PUT", "users/u10/disabled", json!({})).await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/apps/crm/access/denied", &[("user", "u11")]).await.expect(303);
    let first = alice.page("/ui/access/apps/crm").await;
    assert!(first.contains("Member of sales, support") && first.contains("?after=u60"), "{first}");
    let pages = first + &alice.page("/ui/access/apps/crm?after=u60").await;
    assert_eq!(pages.matches("/ui/people/").count(), 59);
    let csv = alice.page("/ui/access/export").await;
    assert_eq!(csv.matches("\"crm\"").count(), 59);
    assert!(csv.contains(r#""u12","'=1+1","","allowed","group","sales, support""#), "{csv}");
    assert!(["u10", "u11", "alice"].iter().all(|user| !csv.contains(user)), "{csv}");
    assert_eq!(alice.page("/ui/groups/sales").await.matches(">disabled</span>").count(), 1);

    world.admin_ok("PATCH", "clients/crm", json!({ "second_factor": "required" })).await;
    assert_eq!(alice.page("/ui/access/apps/crm/export").await.matches("needs_second_factor").count(), 59);
    world.browser_for("bob").await.get("/ui/access/export").await.expect(403);
}

#[tokio::test]
async fn roles_include_disabled_members_and_tokens_of_demoted_owners() {
    let world = start_node().await;
    for name in ["eva", "tom"] {
        world.admin_ok("POST", "users", json!({ "username": name, "groups": ["admins"] })).await;
    }
    world.admin_ok("POST", "tokens", json!({ "name": "deploy", "role": "admin", "owner": "tom" })).await;
    world.admin_ok("DELETE", "users/tom/groups/admins", json!({})).await;
    world.admin_ok("PUT", "users/eva/disabled", json!({})).await;
    let mut alice = world.browser_for("alice").await;
    let csv = alice.page("/ui/access/roles/export").await;
    assert!(csv.contains(r#""eva","","admin","disabled""#) && csv.contains(r#""deploy","admin","limited""#), "{csv}");
    let page = alice.page("/ui/access/roles").await;
    assert!(page.contains("deploy") && page.contains("/ui/people/eva") && !page.contains("/ui/people/tom"), "{page}");
    assert!(alice.page("/ui/people/alice/offboard").await.contains("only administrator"));
}

#[tokio::test]
async fn console_schedules_cancels_and_lists_what_ended() {
    let (world, path) = (start_node().await, "/ui/people/bob/offboard");
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    for invalid in ["", "tomorrow", "2001-01-01T00:00"] {
        alice.post(path, &[("at", invalid)]).await.expect(400);
    }
    let stale = form_value(&alice.page(path).await, "shown_values");
    let at = format!("{}-01-31T17:00", time::OffsetDateTime::now_utc().year() + 2);
    alice.post(path, &[("at", &at), ("zone", "Europe/Berlin")]).await.expect(303);
    alice.post(path, &[("at", &at), ("shown_values", &stale)]).await.expect(409);
    assert!(alice.page("/ui/access/export").await.contains("-01-31T16:00:00Z"));
    let (other, own) = (alice.page(path).await, alice.page("/ui/people/alice/offboard").await);
    assert!(other.contains("-01-31T16:00\" aria-describedby=\"at-help\""), "{other}");
    for warning in ["your own account", "created for others"] {
        assert!(own.contains(warning) && !other.contains(warning), "{warning}");
    }
    alice.post("/ui/people/bob/cancel-offboarding", &[]).await.expect(303);
    assert!(!alice.page("/ui/access/offboardings").await.contains("/ui/people/bob"));
    bob.get("/ui/my-apps").await.expect(200);

    alice.post(path, &[("when", "now")]).await.expect(303);
    bob.get("/ui/my-apps").await.expect(303);
    world.admin_ok("DELETE", "users/bob/groups/sales", json!({})).await;
    world.admin_ok("PUT", "users/bob/offboarding", json!({})).await;
    let page = alice.page("/ui/people/bob").await;
    assert!(page.contains("Sessions</th><td class=\"num\">1<") && page.contains("is not notified"), "{page}");
    alice.post("/ui/people/bob/enable", &[]).await.expect(303);
    assert!(!alice.page("/ui/people/bob").await.contains("What ended"));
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
