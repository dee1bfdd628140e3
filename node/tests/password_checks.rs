//! Checks of new passwords on the pages and in the admin API.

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
async fn the_admin_api_refuses_weak_passwords() {
    let world = TestNode::start_with_admin(&[]).await;
    let user = |password: &str| Some(json!({ "username": "torvund", "password": password }));
    world.json("POST", "/api/admin/users", user("short")).await.expect_error(400, "invalid");
    world.json("POST", "/api/admin/users", user(STRONG_PASSWORD)).await.expect(201);
    for weak in WEAK_PASSWORDS {
        assert_eq!(assign_password(&world, weak, 400).await["error"], "invalid");
    }

    // The stored password is not checked again.
    set_policy(&world, json!({ "min_password_length": 24, "check_passwords": true })).await;
    assert_eq!(assign_password(&world, STRONG_PASSWORD, 200).await["changed"], false);
    let relaxed = json!({ "values": { "check_passwords": false } });
    world.json("PUT", "/api/admin/settings/policies", Some(relaxed)).await.expect_error(400, "invalid");
}
