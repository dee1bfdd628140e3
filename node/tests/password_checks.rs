//! Checks of new passwords on the pages and in the admin API, with and without a policy.

use serde_json::{Value, json};

use crate::common::TestNode;
use crate::common::browser::{Browser, html};
use crate::shared_browser::{invite, open_link};

const WEAK_PASSWORDS: [&str; 3] = ["password1234", "torvund-2026!", "abababababab"];
const STRONG_PASSWORD: &str = "kettle orbit mango";

async fn set_policy(world: &TestNode, values: Value) {
    world.json("PUT", "/api/admin/settings/policies", Some(json!({ "values": values }))).await.expect(200);
}

async fn assign_password(world: &TestNode, password: &str, status: u16) -> Value {
    let body = json!({ "password": password });
    world.json("PATCH", "/api/admin/users/torvund?wait=0", Some(body)).await.expect(status).json()
}

#[tokio::test]
async fn pages_refuse_each_kind_of_weak_password_with_its_own_reason() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut browser = Browser::new(&world);
    let id = open_link(&mut browser, &invite(&world, "torvund").await).await;
    let mut pages = Vec::new();
    for weak in WEAK_PASSWORDS {
        let page = html(&browser.post("/ui/link", &[("link", &id), ("new", weak)]).await.expect(400));
        assert!(!page.contains(weak) && !pages.contains(&page), "{weak}");
        pages.push(page);
    }
    browser.post("/ui/link", &[("link", &id), ("new", STRONG_PASSWORD)]).await.expect(303);

    for weak in WEAK_PASSWORDS {
        browser.post("/ui/account/password", &[("new", weak)]).await.expect(400);
    }
    set_policy(&world, json!({ "min_password_length": 24 })).await;
    browser.post("/ui/account/password", &[("new", "walnut fjord ticket")]).await.expect(400);
    browser.post("/ui/account/password", &[("new", "walnut fjord ticket lantern")]).await.expect(303);
}

#[tokio::test]
async fn the_admin_api_warns_without_a_policy_and_refuses_with_one() {
    let world = TestNode::start_with_admin(&[]).await;
    let body = json!({ "username": "torvund", "password": "short" });
    assert!(world.json("POST", "/api/admin/users", Some(body)).await.expect(201).json()["warning"].is_string());
    assert!(assign_password(&world, STRONG_PASSWORD, 200).await["warning"].is_null());
    assert!(assign_password(&world, WEAK_PASSWORDS[0], 200).await["warning"].is_string());

    set_policy(&world, json!({ "check_passwords": true })).await;
    for weak in [WEAK_PASSWORDS[1], WEAK_PASSWORDS[2], "short"] {
        assert_eq!(assign_password(&world, weak, 400).await["error"], "invalid");
    }
    let body = json!({ "username": "ben", "password": WEAK_PASSWORDS[0] });
    world.json("POST", "/api/admin/users", Some(body)).await.expect_error(400, "invalid");
    // The stored password is not checked again.
    assert_eq!(assign_password(&world, WEAK_PASSWORDS[0], 200).await["changed"], false);
    let form = [("request", "to=/ui/account"), ("username", "torvund"), ("password", WEAK_PASSWORDS[0])];
    let mut browser = Browser::new(&world);
    browser.post("/ui/sign-in", &form).await;
    browser.get("/api/auth/session").await.expect(200);

    set_policy(&world, json!({})).await;
    assign_password(&world, WEAK_PASSWORDS[2], 200).await;
}
