//! Two users in two tabs of one browser. A form acts on the user whom its page shows, or is refused.

use serde_json::{Value, json};

use crate::common::TestNode;
use crate::common::browser::{Browser, ISSUER, form_value, html};
use crate::factors::enroll_totp;
use crate::software_key::SoftwareKey;

pub const NEW_PASSWORD: &str = "a long new password";

/// Creates an `invitation` or `reset` link without emailing it, and returns its path.
pub async fn create_link(world: &TestNode, user: &str, purpose: &str) -> String {
    let created = world.json("POST", &format!("/api/admin/users/{user}/{purpose}?mail=false"), None).await;
    created.expect(201).json()["link"].as_str().and_then(|link| link.strip_prefix(ISSUER)).expect("a link").to_owned()
}

/// Adds a user without a password, and returns the path of their invitation.
pub async fn invite(world: &TestNode, user: &str) -> String {
    world.json("POST", "/api/admin/users", Some(json!({ "username": user }))).await.expect(201);
    create_link(world, user, "invitation").await
}

/// Opens a link in a new tab, and returns the ID with which its page names it.
pub async fn open_link(browser: &mut Browser<'_>, link: &str) -> String {
    browser.get(link).await.expect(303);
    form_value(&html(&browser.get("/ui/link").await.expect(200)), "link")
}

/// Creates a passkey as the script of a page does, and returns the address at which the browser continues.
pub async fn create_passkey(browser: &mut Browser<'_>, path: &str, query: &str, key: &mut SoftwareKey) -> String {
    let options = browser.json(&format!("{path}?{query}"), json!({})).await.expect(200).json();
    let created = json!({ "name": "", "credential": key.create_json(&options) });
    let added = browser.json(&format!("{path}/answer?{query}"), created).await.expect(200).json();
    added["next"].as_str().expect("an address").to_owned()
}

async fn signed_in_user(browser: &mut Browser<'_>) -> Value {
    browser.get("/api/auth/session").await.expect(200).json()["user"].take()
}

#[tokio::test]
async fn each_tab_uses_its_own_link() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut browser = Browser::new(&world);
    let ann = open_link(&mut browser, &invite(&world, "ann").await).await;
    let ben = open_link(&mut browser, &invite(&world, "ben").await).await;
    let bob = open_link(&mut browser, &create_link(&world, "bob", "reset").await).await;
    open_link(&mut browser, &invite(&world, "cleo").await).await;

    // A form that names no link is ambiguous.
    browser.post("/ui/link", &[("new", NEW_PASSWORD)]).await.expect(400);
    browser.json("/ui/link/passkey", json!({})).await.expect_error(410, "link_void");

    for (name, id) in [("ann", &ann), ("bob", &bob)] {
        browser.post("/ui/link", &[("link", id), ("new", NEW_PASSWORD)]).await.expect(303);
        assert_eq!(signed_in_user(&mut browser).await, name);
        browser.post("/ui/link", &[("link", id), ("new", NEW_PASSWORD)]).await.expect(400);
    }
    let mut key = SoftwareKey::new(7, "id.example");
    create_passkey(&mut browser, "/ui/link/passkey", &format!("link={ben}"), &mut key).await;
    assert_eq!(signed_in_user(&mut browser).await, "ben");
    for (name, has_password, passkeys) in [("ann", true, 0), ("ben", false, 1), ("cleo", false, 0)] {
        let user = world.user(name).await;
        assert_eq!((&user["has_password"], &user["passkeys"]), (&json!(has_password), &json!(passkeys)), "{name}");
    }
    assert!(!browser.cookies.contains_key("symbolon_earlier_links"));
}

#[tokio::test]
async fn oldest_open_link_is_dropped_when_the_cookie_is_full() {
    let world = TestNode::start_with_admin(&[]).await;
    let (mut browser, mut ids) = (Browser::new(&world), Vec::new());
    for _ in 0..30 {
        ids.push(open_link(&mut browser, &create_link(&world, "bob", "reset").await).await);
    }
    assert!(browser.cookies["symbolon_earlier_links"].len() <= 2400);
    browser.post("/ui/link", &[("link", &ids[0]), ("new", NEW_PASSWORD)]).await.expect(400);
    browser.post("/ui/link", &[("link", &ids[25]), ("new", NEW_PASSWORD)]).await.expect(303);
}

#[tokio::test]
async fn account_forms_are_refused_after_another_user_has_signed_in() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut browser = world.browser_for("bob").await;
    create_passkey(&mut browser, "/ui/account/passkeys", "shown_user=bob", &mut SoftwareKey::new(7, "id.example"))
        .await;
    for page in [
        browser.get("/ui/account").await,
        browser.get("/ui/account/ways-in").await,
        browser.post("/ui/account/authenticator", &[]).await,
    ] {
        let page = html(&page.expect(200));
        let forms: Vec<&str> = page.split("method=\"post\" action=\"/ui/account/").skip(1).collect();
        assert!(!forms.is_empty(), "{page}");
        for form in forms {
            assert_eq!(form_value(form.split("</form>").next().expect("it ends"), "shown_user"), "bob");
        }
    }

    browser.password("alice").await.expect(200);
    let cookies = browser.cookies.clone();
    for action in [
        "sign-out",
        "sessions/end",
        "apps/remove",
        "password",
        "authenticator",
        "authenticator/confirm",
        "recovery-codes",
        "second-step/stop",
        "passkeys/remove",
        "upstreams/remove",
    ] {
        let form = [("shown_user", "bob"), ("new", NEW_PASSWORD)];
        assert_eq!(browser.post(&format!("/ui/account/{action}"), &form).await.status, 409, "{action}");
    }
    let created = json!({ "name": "", "credential": { "rawId": "AA", "response": { "clientDataJSON": "AA" } } });
    for path in ["/ui/account/passkeys", "/ui/account/passkeys/answer", "/ui/upstream/partner/tie"] {
        browser.json(&format!("{path}?shown_user=bob"), created.clone()).await.expect_error(409, "other_user");
    }
    assert_eq!(browser.cookies, cookies);
    assert_eq!(signed_in_user(&mut browser).await, "alice");
    browser.post("/ui/account/password", &[("shown_user", "alice"), ("new", NEW_PASSWORD)]).await.expect(303);
}

#[tokio::test]
async fn second_factor_page_does_not_complete_the_sign_in_of_another_user() {
    let world = TestNode::start_with_admin(&[]).await;
    let (mut key, mut codes) = (SoftwareKey::new(7, "id.example"), Vec::new());
    for name in ["bob", "alice"] {
        let mut own = world.browser_for(name).await;
        if name == "alice" {
            create_passkey(&mut own, "/ui/account/passkeys", "", &mut key).await;
        }
        codes = enroll_totp(&mut own).await.1;
    }
    let mut browser = Browser::new(&world);
    let redirect = browser.password("bob").await.expect(303);
    let shown = form_value(&html(&browser.get(redirect.header("location")).await.expect(200)), "shown_user");
    browser.password("alice").await.expect(303);
    browser.post("/ui/sign-in/second", &[("shown_user", &shown), ("code", &codes[0])]).await.expect(409);
    browser.json("/ui/sign-in/passkey?shown_user=bob", json!({})).await.expect_error(409, "other_user");
    // With alice's ticket, and then without any.
    for browser in [&mut browser, &mut Browser::new(&world)] {
        let options = browser.json("/ui/sign-in/passkey", json!({})).await.expect(200).json();
        let answer = json!({ "request": "", "credential": key.get_json(&options) });
        browser
            .json("/ui/sign-in/passkey/answer?shown_user=bob", answer.clone())
            .await
            .expect_error(409, "other_user");
        assert!(!browser.cookies.contains_key("symbolon_session"));
        browser.json("/ui/sign-in/passkey/answer?shown_user=alice", answer).await.expect(200);
    }
}

#[tokio::test]
async fn consent_and_device_approval_are_refused_after_another_user_has_signed_in() {
    let world = TestNode::start_with_admin(&[]).await;
    let app = json!({
        "client_id": "notes",
        "client_name": "Notes",
        "redirect_uris": ["https://notes.example/back"],
        "token_endpoint_auth_method": "none",
        "grant_types": ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"],
        "consent_required": true,
    });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    let mut browser = world.browser_for("bob").await;
    let consent = html(
        &browser
            .get(&format!("/ui/consent?{}", crate::password_link_flows::authorize_query("notes")))
            .await
            .expect(200),
    );
    let begun = world.post_form("/device_authorization", None, "client_id=notes").await.expect(200).json();
    let code = begun["user_code"].as_str().expect("a user code");
    let device = html(&browser.post("/ui/device/confirm", &[("user_code", code)]).await.expect(200));

    browser.password("alice").await.expect(200);
    let (request, shown) =
        (form_value(&consent, "request").replace("&#38;", "&"), form_value(&consent, "shown_user"));
    for (answer, status) in [("allow", 409), ("deny", 200)] {
        browser
            .post("/ui/consent", &[("request", &request), ("shown_user", &shown), ("answer", answer)])
            .await
            .expect(status);
    }
    let shown = form_value(&device, "shown_user");
    let approval = [("user_code", code), ("client", "notes"), ("shown_user", &shown), ("answer", "allow")];
    browser.post("/ui/device/confirm", &approval).await.expect(409);
    browser.password("bob").await.expect(200);
    browser.post("/ui/device/confirm", &approval).await.expect(200);
}
