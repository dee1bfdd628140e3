//! The content of audit entries: client addresses, users, and old and new values.

use serde_json::{Value, json};

use crate::common::TestNode;
use crate::common::browser::{Browser, html};

async fn latest_entry(world: &TestNode, action: &str) -> Value {
    let log = world.admin_get("audit").await;
    log["lines"].as_array().expect("lines").iter().find(|line| line["action"] == action).expect(action).clone()
}

#[tokio::test]
async fn changes_and_links_are_replicated_with_address_and_users() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    world.json("PUT", "/api/admin/groups/finance", Some(json!({}))).await.expect(200);
    alice.post("/ui/groups/finance/people", &[("add", "bob")]).await;
    world.json("POST", "/api/admin/users/bob/reset", None).await.expect(201);
    world.json("DELETE", "/api/admin/users/bob", None).await.expect(204);
    for action in ["set_membership", "make_link", "delete_user"] {
        let entry = latest_entry(&world, action).await;
        assert_eq!((&entry["address"], &entry["users"]), (&json!("127.0.0.1"), &json!(["alice", "bob"])), "{entry}");
        assert!(entry["entry_id"].is_string() && entry["subs"][1].is_string(), "{entry}");
    }
}

#[tokio::test]
async fn sign_ins_stay_local_and_name_only_known_users() {
    let world = TestNode::start_with_admin(&[]).await;
    let attempts = [("bob", "alice123", json!(["bob"])), ("bob", "no", json!(["bob"])), ("typo", "no", Value::Null)];
    for (user, password, users) in attempts {
        let form = [("request", "to=/ui/account"), ("username", user), ("password", password)];
        let response = Browser::new(&world).post("/ui/sign-in", &form).await;
        let entry = latest_entry(&world, "login").await;
        assert_eq!(entry["request_id"], response.header("x-request-id"));
        let search = format!("/api/admin/audit?subject={}", response.header("x-request-id"));
        let found = world.json("GET", &search, None).await.expect(200).json();
        let found = found["lines"].as_array().expect("lines");
        assert!(found.contains(&entry) && found.iter().all(|line| line["request_id"] == entry["request_id"]));
        assert_eq!((&entry["address"], &entry["users"]), (&json!("127.0.0.1"), &users), "{entry}");
        assert!(entry["entry_id"].is_null(), "{entry}");
    }
}

#[tokio::test]
async fn revoking_a_session_by_id_names_its_user() {
    let world = TestNode::start_with_admin(&[]).await;
    Browser::new(&world).password("bob").await;
    let path = format!("/api/admin/sessions/{}", latest_entry(&world, "login").await["session"].as_str().unwrap());
    assert!(world.json("DELETE", &path, None).await.status < 300);
    let entry = latest_entry(&world, "end_session").await;
    assert!(entry["entry_id"].is_string() && entry["users"] == json!(["alice", "bob"]), "{entry}");
}

#[tokio::test]
async fn console_and_export_show_values_but_no_secrets() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva", "name": "Eva Ek" }))).await.expect(201);
    let edit = json!({ "name": "Eva Berg", "password": "a long secret phrase" });
    world.json("PATCH", "/api/admin/users/eva", Some(edit)).await.expect(204);
    for path in ["/ui/audit?q=eva", "/ui/audit/export?format=csv&q=eva"] {
        let log = html(&alice.get(path).await.expect(200));
        assert!(log.contains("changed from “Eva Ek” to “Eva Berg”") && log.contains("127.0.0.1"), "{log}");
        assert!(log.contains("Password") && !log.contains("secret phrase") && !log.contains("argon2"), "{log}");
    }
}

#[tokio::test]
async fn account_changes_are_limited_per_user_but_revocations_still_work() {
    let world = TestNode::start_with_admin(&[]).await;
    let [mut bob, mut phone, mut alice] = [(); 3].map(|()| Browser::new(&world));
    bob.password("bob").await;
    phone.password("bob").await;
    alice.password("alice").await;
    // A request that changes nothing does not count.
    for number in [0, 0].into_iter().chain(1..200) {
        bob.post("/ui/account/name", &[("name", &format!("Bob {number}"))]).await.expect(303);
    }
    bob.post("/ui/account/name", &[("name", "Robert")]).await.expect(429);
    phone.post("/ui/account/second-step/stop", &[]).await.expect(429);
    bob.post("/ui/account/email/cancel", &[]).await.expect(303);
    alice.post("/ui/account/name", &[("name", "Alicia")]).await.expect(303);

    bob.post("/ui/account/sign-out", &[]).await.expect(200);
    phone.get("/ui/account").await.expect(303);
    assert!(latest_entry(&world, "end_sessions").await["entry_id"].is_null());
}

#[tokio::test]
async fn console_shows_the_time_of_an_offboarding_in_the_readers_zone() {
    let world = TestNode::start_with_admin(&[]).await;
    let at = latest_entry(&world, "login").await["at_ms"].as_u64().unwrap() / 1000 + 86_400;
    assert!(world.json("PUT", "/api/admin/users/bob/offboarding", Some(json!({ "at": at }))).await.status < 300);
    let page = html(&world.json("GET", "/ui/audit?q=bob", None).await.expect(200));
    assert!(page.contains(&format!("<time data-ms=\"{at}000\">")) && !page.contains(" GMT"), "{page}");
}

#[tokio::test]
async fn change_of_the_retention_records_the_default() {
    let world = TestNode::start_with_admin(&[]).await;
    for (old, new) in [(365, 730), (730, 365)] {
        let values = json!({ "values": { "retention_days": new } });
        assert!(world.json("PATCH", "/api/admin/settings/audit", Some(values)).await.status < 300);
        let log = world.admin_get("audit?subject=audit").await;
        let change = &log["lines"][0]["changes"][0];
        assert!(change["old"] == old && change["new"] == new, "{log}");
    }
}

#[tokio::test]
async fn refused_authorization_records_its_message_id_but_no_possible_secret() {
    let (world, secret) = (TestNode::start_with_admin(&[]).await, "s3cret".repeat(8));
    for (id, is_shown) in [("typo", true), (secret.as_str(), false)] {
        world.get(&format!("/authorize?client_id={id}")).await.expect(400);
        let entry = latest_entry(&world, "authorize").await;
        assert_eq!(entry["details"]["message"]["id"], "client_id_not_registered");
        assert_eq!(entry.to_string().contains(id), is_shown, "{entry}");
    }
}
