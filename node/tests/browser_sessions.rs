//! The session of a browser: how long it lasts, and what its cookie can do once the sign-in is no longer recent.

use serde_json::json;
use symbolon_core::config::MAX_STAY_TTL;

use crate::common::browser::{Browser, html};
use crate::common::proxied::BOB_ON_HELP_DESK;
use crate::common::{TestNode, TestResponse};
use crate::factors::enroll_totp;
use crate::software_key::SoftwareKey;

const UNTIL_BROWSER_CLOSES: Option<u64> = None;
const STAY_SIGNED_IN_HOURS: Option<u64> = Some(MAX_STAY_TTL.as_secs() / 3600);

/// For how many seconds a browser keeps the session cookie of this answer. `None` if it ends with the browser.
fn cookie_lifetime_s(answer: &TestResponse) -> Option<u64> {
    let mut cookies = answer.headers.get_all("set-cookie").iter().map(|cookie| cookie.to_str().expect("text"));
    let cookie = cookies.find(|cookie| cookie.starts_with("symbolon_session=")).expect("somebody is signed in");
    assert!(!cookie.contains("; Expires="), "{cookie}");
    let (_, seconds) = cookie.split_once("Max-Age=")?;
    Some(seconds.parse::<u64>().expect("a number"))
}

fn cookie_lifetime_hours(answer: &TestResponse) -> Option<u64> {
    cookie_lifetime_s(answer).map(|seconds| seconds.div_ceil(3600))
}

async fn sign_in_persistently(browser: &mut Browser<'_>, password: &str) -> TestResponse {
    let form = [("request", "to=/ui/account"), ("username", "bob"), ("password", password), ("stay", "on")];
    browser.post("/ui/sign-in", &form).await
}

#[tokio::test]
async fn signing_in_again_keeps_the_choice_to_stay_signed_in() {
    let world = TestNode::start_proxied(&[BOB_ON_HELP_DESK]).await;
    for stays in [true, false] {
        let mut bob = Browser::new(&world);
        let signed_in =
            if stays { sign_in_persistently(&mut bob, "alice123").await } else { bob.password("bob").await };
        signed_in.expect(200);
        let page = html(&bob.get("/ui/sign-in?to=/ui/account").await.expect(200));
        assert_eq!(page.contains(r#"name="stay" checked>"#), stays, "{page}");
    }
}

#[tokio::test]
async fn stay_signed_in_applies_to_password_passkey_and_second_factor() {
    let world = TestNode::start_proxied(&[BOB_ON_HELP_DESK]).await;
    let mut bob = Browser::new(&world);
    assert!(html(&bob.get("/ui/sign-in").await).contains(r#"name="stay">"#));
    assert!(html(&sign_in_persistently(&mut bob, "mistyped").await.expect(400)).contains(r#"name="stay" checked>"#));
    assert_eq!(cookie_lifetime_hours(&sign_in_persistently(&mut bob, "alice123").await), STAY_SIGNED_IN_HOURS);
    assert_eq!(cookie_lifetime_hours(&bob.password("bob").await), UNTIL_BROWSER_CLOSES);

    let mut key = SoftwareKey::new(7, "id.example");
    let options = bob.json("/ui/account/passkeys", json!({})).await.expect(200).json();
    let made = json!({ "name": "Laptop", "credential": key.create_json(&options) });
    bob.json("/ui/account/passkeys/answer", made).await.expect(200);
    for (stay, expected) in [(true, STAY_SIGNED_IN_HOURS), (false, UNTIL_BROWSER_CLOSES)] {
        let options = bob.json("/ui/sign-in/passkey", json!({})).await.expect(200).json();
        let shown = json!({ "request": "to=/ui/account", "credential": key.get_json(&options), "stay": stay });
        assert_eq!(cookie_lifetime_hours(&bob.json("/ui/sign-in/passkey/answer", shown).await), expected);
    }

    let (_, codes) = enroll_totp(&mut bob).await;
    let second_step = |code| [("request", "to=/ui/account"), ("code", code)];
    sign_in_persistently(&mut bob, "alice123").await.expect(303);
    assert_eq!(
        cookie_lifetime_hours(&bob.post("/ui/sign-in/second", &second_step(&*codes[0])).await),
        STAY_SIGNED_IN_HOURS
    );
    bob.password("bob").await.expect(303);
    let unticked = bob.post("/ui/sign-in/second", &second_step(&*codes[1])).await;
    assert_eq!(
        cookie_lifetime_hours(&unticked),
        UNTIL_BROWSER_CLOSES,
        "the box of an earlier sign-in does not count"
    );
}

#[tokio::test]
async fn an_account_change_keeps_the_choice_to_stay_signed_in() {
    let world = TestNode::start_proxied(&[BOB_ON_HELP_DESK]).await;
    let mut bob = Browser::new(&world);
    let change = [("new", "a much longer password")];
    bob.password("bob").await.expect(200);
    assert_eq!(cookie_lifetime_hours(&bob.post("/ui/account/password", &change).await), UNTIL_BROWSER_CLOSES);
    sign_in_persistently(&mut bob, change[0].1).await.expect(200);
    assert_eq!(
        cookie_lifetime_hours(&bob.post("/ui/account/password", &[("new", "yet another password")]).await),
        STAY_SIGNED_IN_HOURS
    );
}

#[tokio::test]
async fn cookie_expires_with_its_session_which_an_account_change_does_not_extend() {
    let (world, clock) = TestNode::start_with_clock(&[]).await;
    let mut bob = Browser::new(&world);
    sign_in_persistently(&mut bob, "alice123").await.expect(200);
    let expires_s = bob.get("/api/auth/session").await.expect(200).json()["expires"].as_u64().expect("a time");

    clock.set_minutes_ahead(2);
    let earliest_s = clock.wall().seconds();
    let changed = bob.post("/ui/account/password", &[("new", "a much longer password")]).await.expect(303);
    let latest_s = clock.wall().seconds();
    assert_eq!(bob.get("/api/auth/session").await.expect(200).json()["expires"], expires_s);

    // Both the expiry and `Max-Age` are rounded to seconds.
    let set_at_s = expires_s - cookie_lifetime_s(&changed).expect("a persistent cookie");
    assert!((earliest_s - 1..=latest_s + 1).contains(&set_at_s), "{set_at_s} is not in {earliest_s}..={latest_s}");
}

#[tokio::test]
async fn failed_sign_in_sets_no_session_cookie_and_every_sign_out_clears_it() {
    let world = TestNode::start_proxied(&[]).await;
    let mut bob = Browser::new(&world);
    bob.sign_in("to=/ui/account", "bob", "mistyped").await.expect(400);
    assert!(!bob.cookies.contains_key("symbolon_session"));

    for (path, status) in [("/ui/sign-out", 200), ("/ui/account/sign-out", 200), ("/api/auth/logout", 204)] {
        bob.password("bob").await.expect(200);
        bob.post(path, &[]).await.expect(status);
        assert!(!bob.cookies.contains_key("symbolon_session"), "{path}");
    }
}

#[tokio::test]
async fn operator_can_disable_stay_signed_in() {
    let world = TestNode::start_proxied(&[BOB_ON_HELP_DESK, ("SYMBOLON_TOKENS__STAY_TTL_S", "0")]).await;
    let mut bob = Browser::new(&world);
    assert!(!html(&bob.get("/ui/sign-in").await.expect(200)).contains(r#"name="stay""#));
    assert_eq!(cookie_lifetime_hours(&sign_in_persistently(&mut bob, "alice123").await), UNTIL_BROWSER_CLOSES);
}

#[tokio::test(flavor = "multi_thread")]
async fn browser_session_older_than_15_minutes_cannot_create_links() {
    let (world, clock) = TestNode::start_with_clock(&[BOB_ON_HELP_DESK]).await;
    world.login("alice", "alice123").await.expect(200);
    world.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
    let (page, route) = ("/ui/people/eva/link", "/api/admin/users/eva/reset");
    let mut browsers = [Browser::new(&world), Browser::new(&world)];
    browsers[0].password("alice").await.expect(200);
    browsers[1].password("bob").await.expect(200);

    clock.set_minutes_ahead(14);
    for browser in &mut browsers {
        browser.post(page, &[]).await.expect(200);
        browser.json(route, json!({})).await.expect(201);
    }
    clock.set_minutes_ahead(16);
    for browser in &mut browsers {
        assert!(browser.post(page, &[]).await.expect(303).header("location").starts_with("/ui/sign-in"));
        browser.json(route, json!({})).await.expect_error(403, "sign_in_again");
        browser.get("/api/admin/users/eva").await.expect(200);
    }
    let administrator = json!({ "username": "mallory", "groups": ["admins"] });
    browsers[0].json("/api/admin/users", administrator.clone()).await.expect_error(403, "sign_in_again");
    // A script's session loses only the privileged changes.
    world.json("POST", "/api/admin/users", Some(administrator)).await.expect_error(403, "sign_in_again");
    world.json("POST", "/api/admin/users/alice/reset", None).await.expect_error(403, "sign_in_again");
    world.json("POST", route, None).await.expect(201);
}
