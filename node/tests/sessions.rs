//! Users and administrators can list sessions and app grants, and revoke each one individually.

use hyper::Request;
use serde_json::json;

use crate::common::app::TestApp;
use crate::common::browser::{Browser, ISSUER, form_value, html};
use crate::common::trio::TestCluster;
use crate::common::wait::{eventually, wait_for};
use crate::common::{FORM_CONTENT_TYPE, TEST_TIMEOUT, TestNode};

const REDIRECT_URI: &str = "https://app.example/back";
const FIREFOX: &str = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
const IPHONE: &str = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.1 \
                      Mobile/15E148 Safari/604.1";

/// bob signs in with a browser that sends this `User-Agent`.
async fn sign_in<'a>(world: &'a TestNode, agent: &str) -> Browser<'a> {
    let mut browser = Browser::new(world);
    let form = [("request", "to=/ui/account"), ("username", "bob"), ("password", "alice123")];
    let request = Request::post("/ui/sign-in").header("content-type", FORM_CONTENT_TYPE).header("origin", ISSUER);
    let request = request.header("user-agent", agent);
    browser.send(request, serde_urlencoded::to_string(form).expect("pairs")).await.expect(200);
    browser
}

/// Registers an app that needs no consent.
async fn register_app(world: &TestNode) -> TestApp {
    TestApp::register(world, json!({ "client_name": "Orders Desk", "redirect_uris": [REDIRECT_URI] })).await
}

/// Waits until the account page contains these words, and returns it.
async fn wait_for_page_text(browser: &mut Browser<'_>, text: &str) -> String {
    wait_for(&format!("the page shows {text:?}"), async || {
        let page = html(&browser.get("/ui/account").await.expect(200));
        page.contains(text).then_some(page)
    })
    .await
}

#[tokio::test]
async fn one_browser_signs_another_out_at_all_nodes_and_nothing_else_ends() {
    let (one, other) = TestNode::start_pair(&[("SYMBOLON_HTTP__DIRECT", "true")]).await;
    let app = register_app(&one).await;
    let (mut laptop, mut phone) = (sign_in(&one, FIREFOX).await, sign_in(&other, IPHONE).await);
    let (of_laptop, of_phone) = (app.open(&mut laptop).await, app.open(&mut phone).await);

    let page = wait_for_page_text(&mut laptop, "Safari on iPhone").await;
    assert!(page.contains("Firefox on Linux <span class=\"tag\">this browser</span>"), "{page}");
    assert!(page.contains("<small>127.0.0.1</small>") && page.contains("Orders Desk"), "{page}");
    assert_eq!(page.matches("name=\"end\"").count(), 1, "this browser signs out by the button above");
    let ended = laptop.post("/ui/account/sessions/end", &[("end", &form_value(&page, "end"))]).await.expect(303);
    let page = html(&laptop.get(ended.header("location")).await.expect(200));
    assert!(page.contains("The session was signed out.") && !page.contains("Safari on iPhone"), "{page}");

    for world in [&one, &other] {
        let mut phone = phone.routed_to(world);
        assert_eq!(phone.get("/ui/account").await.expect(303).header("location"), "/ui/sign-in?to=/ui/account");
        app.refresh(world, &of_phone).await.expect_error(400, "invalid_grant");
        app.refresh(world, &of_laptop).await.expect(200);
        let mut laptop = laptop.routed_to(world);
        laptop.get("/ui/account").await.expect(200);
    }
    tokio::join!(one.stop(), other.stop());
}

#[tokio::test]
async fn user_cannot_revoke_unknown_or_foreign_sessions() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut bob = sign_in(&world, FIREFOX).await;
    let of_alice = async {
        loop {
            let open = world.admin_get("users/alice/sessions").await;
            if let Some(id) = open["sessions"][0]["id"].as_str() {
                return id.to_owned();
            }
        }
    };
    let of_alice = tokio::time::timeout(TEST_TIMEOUT, of_alice).await.expect("it is listed");
    for id in [&*of_alice, "00112233445566778899aabbccddeeff", "junk", ""] {
        let answer = bob.post("/ui/account/sessions/end", &[("end", id)]).await.expect(400);
        assert!(html(&answer).contains("That session has already ended"), "{id}");
    }
    world.json("GET", "/api/auth/session", None).await.expect(200);
    let forged = Request::post("/ui/account/sessions/end").header("content-type", FORM_CONTENT_TYPE);
    let forged = forged.header("origin", "https://evil.example");
    bob.send(forged, format!("end={of_alice}")).await.expect_error(403, "foreign_origin");
    world.stop().await;
}

#[tokio::test]
async fn app_without_consent_can_have_its_access_revoked() {
    let world = TestNode::start_with_admin(&[]).await;
    let app = register_app(&world).await;
    let mut browser = sign_in(&world, FIREFOX).await;
    let token = app.open(&mut browser).await;
    let page = wait_for_page_text(&mut browser, "Orders Desk").await;
    assert_eq!(form_value(&page, "remove"), app.id);
    browser.post("/ui/account/apps/remove", &[("remove", &app.id)]).await.expect(303);
    assert!(!html(&browser.get("/ui/account").await.expect(200)).contains("Orders Desk"));
    app.refresh(&world, &token).await.expect_error(400, "invalid_grant");
    world.stop().await;
}

#[tokio::test]
async fn a_device_is_listed_and_loses_its_access_by_a_button() {
    const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
    let world = TestNode::start_with_admin(&[]).await;
    let grants = [DEVICE_GRANT, "refresh_token"];
    let profile = json!({ "client_name": "Wallboard", "token_endpoint_auth_method": "none", "grant_types": grants });
    let created = world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201).json();
    let id = created["client_id"].as_str().expect("it has one");
    let begun =
        world.post_form("/device_authorization", None, &format!("client_id={id}&scope=openid")).await.expect(200);
    let begun = begun.json();
    let field = |name: &str| begun[name].as_str().expect("it is told").to_owned();
    let mut browser = sign_in(&world, FIREFOX).await;
    let allow = [("user_code", &*field("user_code")), ("client", id), ("answer", "allow")];
    browser.post("/ui/device/confirm", &allow).await.expect(200);
    let poll = format!("grant_type={DEVICE_GRANT}&client_id={id}&device_code={}", field("device_code"));
    let tokens = world.post_form("/token", None, &poll).await.expect(200).json();
    let token = tokens["refresh_token"].as_str().expect("it may refresh");

    let page = wait_for_page_text(&mut browser, "Wallboard").await;
    assert!(page.contains("On a device that you connected"), "{page}");
    browser.post("/ui/account/apps/remove", &[("remove", &form_value(&page, "remove"))]).await.expect(303);
    let refresh = format!("grant_type=refresh_token&client_id={id}&refresh_token={token}");
    world.post_form("/token", None, &refresh).await.expect_error(400, "invalid_grant");
    world.stop().await;
}

#[tokio::test]
async fn sign_in_does_not_wait_for_the_disk() {
    let world = TestNode::start_plain().await;
    world.gate.block_writes();
    world.login("bob", "alice123").await.expect(200);
    world.json("GET", "/api/auth/session", None).await.expect(200);
    world.gate.release_writes();
    world.stop().await;
}

#[test]
fn administrator_lists_and_revokes_the_sessions_of_a_user() {
    let trio = TestCluster::start();
    trio.run_expecting(0, &["user", "add", "eva", "--wait", "all"], "kettle orbit mango\n", 0);
    let [first, second] =
        [1, 2].map(|node| trio.sign_in(node, "eva", "kettle orbit mango").expect("she is known there"));
    let open = || trio.run_expecting(0, &["session", "list", "eva"], "", 0);
    eventually("both are listed", || open()["sessions"].as_array().is_some_and(|all| all.len() == 2));
    assert_eq!(open()["apps"], json!([]));
    let id = open()["sessions"][1]["id"].as_str().expect("it has one").to_owned();
    trio.run_expecting(0, &["session", "end", &id, "--wait", "all"], "", 0);
    let left = [&first, &second].map(|cookie| (0..3).filter(|node| trio.is_signed_in(*node, cookie)).count());
    assert!(left == [0, 3] || left == [3, 0], "one ended everywhere, and the other nowhere: {left:?}");
    assert_eq!(open()["sessions"].as_array().map(Vec::len), Some(1));
    let unknown = trio.run_expecting(0, &["session", "list", "nobody"], "", 1);
    assert!(unknown.as_str().expect("words").contains("user \"nobody\" does not exist"), "{unknown}");
}
