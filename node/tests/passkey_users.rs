//! The pages for users who rely on passkeys, and the notices about changes that end other sessions.

use serde_json::json;

use crate::common::TestNode;
use crate::common::browser::{Browser, html};
use crate::factors::enroll_totp;
use crate::password_link_flows::authorize_query;
use crate::shared_browser::{create_passkey, invite, open_link};
use crate::software_key::SoftwareKey;

#[tokio::test]
async fn passkey_only_user_opens_an_app_that_requires_two_factors() {
    let world = TestNode::start_with_admin(&[]).await;
    let back = "https://notes.example/back";
    let app =
        json!({ "client_id": "notes", "client_name": "Notes", "redirect_uris": [back], "second_factor": "required" });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    let mut browser = Browser::new(&world);
    open_link(&mut browser, &invite(&world, "eva").await).await;
    create_passkey(&mut browser, "/ui/link/passkey", "", &mut SoftwareKey::new(7, "id.example")).await;
    let redirect = browser.get(&format!("/authorize?{}", authorize_query("notes"))).await.expect(303);
    assert!(redirect.header("location").starts_with(&format!("{back}?code=")), "{redirect:?}");
    let account = html(&browser.get("/ui/account").await.expect(200));
    assert!(!account.contains("/ui/account/recovery-codes") && !account.contains("your password"), "{account}");
}

#[tokio::test]
async fn pages_name_the_way_to_recover_after_the_host_name_has_changed() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut eva = Browser::new(&world);
    open_link(&mut eva, &invite(&world, "eva").await).await;
    create_passkey(&mut eva, "/ui/link/passkey", "", &mut SoftwareKey::new(7, "id.example")).await;
    let mut bob = world.browser_for("bob").await;
    create_passkey(&mut bob, "/ui/account/passkeys", "", &mut SoftwareKey::new(8, "id.example")).await;
    bob.post("/ui/account/recovery-codes", &[]).await.expect(200);

    let moved = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", "https://new.example")];
    let world = TestNode::start_in(world.stop().await, &moved).await;
    let mut bob = Browser::new(&world);
    let redirect = bob.password("bob").await.expect(303);
    let page = html(&bob.get(redirect.header("location")).await.expect(200));
    assert!(page.contains("name=\"recovers\"") && !page.contains("data-passkey"), "{page}");
    let mut alice = world.browser_for("alice").await;
    for (user, remedy) in [("eva", "link"), ("bob", "factors")] {
        let why = html(&alice.get(&format!("/ui/people/{user}/why")).await.expect(200));
        assert!(why.contains("another host name") && why.contains(&format!("/ui/people/{user}/{remedy}")), "{why}");
    }
    alice.json("/api/admin/users/eva/invitation", json!({})).await.expect(201);
}

#[tokio::test]
async fn other_sessions_end_only_with_changes_that_announce_it() {
    let (before, after) = ("signs out your other sessions", "other sessions were signed out");
    let world = TestNode::start_proxied(&[("SYMBOLON_PAGES__NAME", "Acme: Staff")]).await;
    let (mut own, mut other) = (Browser::new(&world), Browser::new(&world));
    own.password("bob").await.expect(200);
    other.password("bob").await.expect(200);
    let next = create_passkey(&mut own, "/ui/account/passkeys", "", &mut SoftwareKey::new(7, "id.example")).await;
    assert!(!html(&own.get(&next).await.expect(200)).contains(after));
    other.get("/ui/account").await.expect(200);

    let set_up = html(&own.post("/ui/account/authenticator", &[]).await.expect(200));
    assert!(set_up.contains(before) && set_up.contains("otpauth://totp/Acme%20Staff:bob?"), "{set_up}");
    enroll_totp(&mut own).await;
    other.get("/ui/account").await.expect(303);
    for done in ["password", "app", "second-step", "passkey-removed", "account-removed"] {
        let page = html(&own.get(&format!("/ui/account?done={done}")).await.expect(200));
        assert!(page.contains(before) && page.contains(after), "{done}: {page}");
    }
}

#[tokio::test]
async fn signing_in_again_asks_for_a_password_only_if_the_user_has_one() {
    let world = TestNode::start_with_admin(&[]).await;
    let (mut eva, mut bob, mut visitor) = (Browser::new(&world), Browser::new(&world), Browser::new(&world));
    open_link(&mut eva, &invite(&world, "eva").await).await;
    create_passkey(&mut eva, "/ui/link/passkey", "", &mut SoftwareKey::new(7, "id.example")).await;
    bob.password("bob").await.expect(200);
    create_passkey(&mut bob, "/ui/account/passkeys", "", &mut SoftwareKey::new(8, "id.example")).await;
    for (browser, asks_password) in [(&mut eva, false), (&mut bob, true), (&mut visitor, true)] {
        let page = html(&browser.get("/ui/sign-in?to=/ui/account").await.expect(200));
        assert_eq!(page.contains("name=\"password\""), asks_password, "{page}");
        assert!(page.contains("data-passkey=") && page.contains("name=\"request\""), "{page}");
    }
    // A name that a visitor types reveals nothing about that user's sign-in methods.
    let page = html(&visitor.password("eva").await.expect(400));
    assert!(page.contains("name=\"password\""), "{page}");
}
