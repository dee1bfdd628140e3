//! Required two-factor authentication over HTTP: the enrolment pages, links, and the APIs that take a password.

use data_encoding::BASE32_NOPAD;
use serde_json::{Value, json};
use symbolon_core::admin::SetPolicies;
use symbolon_core::login::totp;
use symbolon_core::request::Actor;

use crate::common::browser::{Browser, form_value, html};
use crate::common::offset_clock::real_time;
use crate::common::{TestNode, TestResponse};
use crate::password_link_flows::authorize_query;
use crate::shared_browser::{NEW_PASSWORD, create_link, create_passkey, invite, open_link};
use crate::software_key::SoftwareKey;

async fn set_policies(world: &TestNode, values: Value, author: Option<&str>) {
    let question = SetPolicies { values, replaces: true, author: author.map(str::to_owned) };
    world
        .node
        .handle
        .request(Actor::Operator, question, None)
        .await
        .expect("a running node")
        .0
        .expect("valid policies");
}

/// Requires two factors of the group `guarded`, and adds a user to it.
async fn require_2fa(world: &TestNode, user: &str, grace_days: u32) {
    world.json("PUT", "/api/admin/groups/guarded", Some(json!({}))).await;
    world.json("PUT", &format!("/api/admin/users/{user}/groups/guarded"), None).await.expect(204);
    set_policies(world, json!({ "two_factor_groups": ["guarded"], "two_factor_grace_days": grace_days }), None).await;
}

/// Follows redirects to the enrolment page.
async fn follow_redirects(browser: &mut Browser<'_>, mut answer: TestResponse) -> TestResponse {
    let mut address = String::new();
    while answer.status == 303 {
        address = answer.header("location").to_owned();
        answer = browser.get(&address).await;
    }
    assert!(address.starts_with("/ui/sign-in/enroll?"), "{address}");
    answer
}

async fn enrolment_page(browser: &mut Browser<'_>, user: &str) -> TestResponse {
    let first = browser.password(user).await.expect(303);
    follow_redirects(browser, first).await
}

/// Sets up an authenticator app from the enrolment page, and returns the address at which the user continues.
async fn enrol(browser: &mut Browser<'_>, page: &TestResponse) -> String {
    let request = form_value(&html(page), "request").replace("&#38;", "&");
    let page = html(&browser.post("/ui/sign-in/enroll/authenticator", &[("request", &request)]).await.expect(200));
    let key = page.split("<code>").nth(1).and_then(|rest| rest.split('<').next()).expect("the key");
    let secret = BASE32_NOPAD.decode(key.replace(' ', "").as_bytes()).expect("base32");
    let now = real_time();
    let (hidden, code, path) =
        (form_value(&page, "hidden"), totp::code(&secret, now), "/ui/sign-in/enroll/authenticator/confirm");
    browser.post(path, &[("request", &request), ("hidden", &hidden), ("code", "12")]).await.expect(400);
    let codes =
        html(&browser.post(path, &[("request", &request), ("hidden", &hidden), ("code", &code)]).await.expect(200));
    assert!(codes.contains("id=\"codes\"") && !browser.cookies.contains_key("symbolon_enrollment"), "{codes}");
    let next = codes.split("class=\"btn go\" href=\"").nth(1).and_then(|rest| rest.split('"').next());
    next.expect("a link").replace("&#38;", "&")
}

async fn add_notes(world: &TestNode) {
    let app =
        json!({ "client_id": "notes", "client_name": "Notes", "redirect_uris": ["https://notes.example/back"] });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
}

#[tokio::test]
async fn user_enrols_on_the_way_to_an_app_and_the_ticket_opens_nothing_else() {
    let world = TestNode::start_with_admin(&[]).await;
    add_notes(&world).await;
    require_2fa(&world, "bob", 7).await;
    world.login("bob", "alice123").await.expect_error(403, "enrollment_required");
    let why = world.admin_get("clients/notes/access/bob").await;
    assert_eq!(why["reason"], "no_second_factor");

    let (mut bob, query) = (Browser::new(&world), authorize_query("notes"));
    let form = [("request", query.as_str()), ("username", "bob"), ("password", "alice123")];
    let first = bob.post("/ui/sign-in", &form).await.expect(303);
    let page = follow_redirects(&mut bob, first).await.expect(200);
    bob.get("/api/auth/session").await.expect(401);
    for path in ["/ui/account".to_owned(), format!("/authorize?{query}")] {
        assert!(bob.get(&path).await.expect(303).header("location").starts_with("/ui/sign-in?"), "{path}");
    }
    let next = enrol(&mut bob, &page).await;
    assert!(bob.get(&next).await.expect(303).header("location").starts_with("https://notes.example/back?code="));
    assert!(!html(&bob.get("/ui/account").await.expect(200)).contains("second-step/stop"));
    bob.post("/ui/account/second-step/stop", &[]).await.expect(400);
}

#[tokio::test]
async fn administrator_who_saves_a_policy_is_led_to_enrol_with_a_passkey() {
    let world = TestNode::start_with_admin(&[]).await;
    let mut alice = world.browser_for("alice").await;
    set_policies(&world, json!({ "two_factor": "administrators", "two_factor_grace_days": 0 }), Some("alice")).await;
    world.json("GET", "/api/admin/users", None).await.expect(401);
    let redirect = alice.get("/ui/people").await.expect(303);
    follow_redirects(&mut alice, redirect).await.expect(200);
    let options = alice.json("/ui/sign-in/enroll/passkey", json!({})).await.expect(200).json();
    let credential = SoftwareKey::new(7, "id.example").create_json(&options);
    let body = json!({ "name": "", "credential": credential, "request": "to=/ui/people" });
    let enrolled = alice.json("/ui/sign-in/enroll/passkey/answer", body).await.expect(200).json();
    assert_eq!((&enrolled["next"], enrolled["codes"].as_array().map(Vec::len)), (&json!("/ui/people"), Some(8)));
    alice.get("/ui/people").await.expect(200);
}

#[tokio::test]
async fn after_the_grace_period_only_an_administrators_link_permits_enrolment() {
    let world = TestNode::start_with_admin(&[]).await;
    require_2fa(&world, "bob", 0).await;
    let (mut alice, mut bob) = (Browser::new(&world), Browser::new(&world));
    enrolment_page(&mut bob, "bob").await.expect(403);
    bob.json("/ui/sign-in/enroll/passkey", json!({})).await.expect_error(403, "link_required");
    alice.password("alice").await.expect(200);
    assert!(html(&alice.get("/ui/people/bob/why").await.expect(200)).contains("/ui/people/bob/enrollment-link"));
    assert!(html(&alice.post("/ui/people/bob/enrollment-link", &[]).await.expect(200)).contains("/ui/enroll/"));

    let body = world.json("POST", "/api/admin/users/bob/enrollment-link", None).await.expect(201).json();
    let path = body["link"].as_str().and_then(|link| link.strip_prefix("https://id.example")).expect("a link");
    bob.get(path).await.expect(200);
    bob.get("/api/auth/session").await.expect(401);
    let page = enrolment_page(&mut bob, "bob").await.expect(200);
    assert_eq!(enrol(&mut bob, &page).await, "/ui/account");
    bob.get(path).await.expect(410);
}

#[tokio::test]
async fn invitation_and_reset_link_continue_with_the_enrolment() {
    let world = TestNode::start_with_admin(&[]).await;
    let (eva, ann) = (invite(&world, "eva").await, invite(&world, "ann").await);
    for user in ["eva", "ann", "bob"] {
        require_2fa(&world, user, 0).await;
    }
    for (path, next) in [(eva, "/ui/my-apps"), (create_link(&world, "bob", "reset").await, "/ui/account")] {
        let mut browser = Browser::new(&world);
        let id = open_link(&mut browser, &path).await;
        let used = browser.post("/ui/link", &[("link", &id), ("new", NEW_PASSWORD)]).await.expect(303);
        assert!(!browser.cookies.contains_key("symbolon_session"));
        let page = follow_redirects(&mut browser, used).await.expect(200);
        assert_eq!(enrol(&mut browser, &page).await, next);
    }
    let mut browser = Browser::new(&world);
    open_link(&mut browser, &ann).await;
    create_passkey(&mut browser, "/ui/link/passkey", "", &mut SoftwareKey::new(7, "id.example")).await;
    browser.get("/ui/account").await.expect(200);
}

#[tokio::test]
async fn link_from_a_help_desk_token_permits_no_enrolment_even_if_an_administrator_owns_it() {
    let world = TestNode::start_with_admin(&[]).await;
    require_2fa(&world, "bob", 0).await;
    for (role, status) in [("help-desk", 403), ("admin", 200)] {
        let body = json!({ "name": role, "role": role });
        let created = world.json("POST", "/api/admin/tokens", Some(body)).await.expect(201).json();
        let bearer = format!("Bearer {}", created["token"].as_str().expect("a token"));
        let reset = hyper::Request::post("/api/admin/users/bob/reset").header("authorization", bearer);
        let mut bob = Browser::new(&world);
        let made = bob.send(reset, String::new()).await.expect(201).json();
        let path = made["link"].as_str().and_then(|link| link.strip_prefix("https://id.example")).expect("a link");
        let (id, password) = (open_link(&mut bob, path).await, format!("{NEW_PASSWORD} {role}"));
        let used = bob.post("/ui/link", &[("link", id.as_str()), ("new", password.as_str())]).await.expect(303);
        follow_redirects(&mut bob, used).await.expect(status);
    }
}

#[tokio::test]
async fn configuration_requires_two_factors_without_a_cluster_policy() {
    let world = TestNode::start_proxied(&[("SYMBOLON_POLICIES__TWO_FACTOR", "administrators")]).await;
    world.login("alice", "alice123").await.expect_error(403, "enrollment_required");
    world.login("bob", "alice123").await.expect(200);
    enrolment_page(&mut Browser::new(&world), "alice").await.expect(200);
}

#[tokio::test]
async fn prompt_login_offers_only_the_passkey_to_a_passkey_only_user() {
    let world = TestNode::start_with_admin(&[]).await;
    add_notes(&world).await;
    let mut eva = Browser::new(&world);
    open_link(&mut eva, &invite(&world, "eva").await).await;
    create_passkey(&mut eva, "/ui/link/passkey", "", &mut SoftwareKey::new(7, "id.example")).await;
    for (hint, asks_password) in [("", false), ("&login_hint=eva", false), ("&login_hint=bob", true)] {
        let redirect =
            eva.get(&format!("/authorize?{}&prompt=login{hint}", authorize_query("notes"))).await.expect(303);
        let page = html(&eva.get(redirect.header("location")).await.expect(200));
        assert_eq!(page.contains("name=\"password\""), asks_password, "{hint}");
        assert!(page.contains("data-passkey="), "{page}");
    }
}

#[tokio::test]
async fn settings_api_tests_saves_and_deletes_the_policies() {
    let file = ("SYMBOLON_POLICIES__MIN_PASSWORD_LENGTH", "20");
    let world = TestNode::start_with_admin(&[file]).await;
    let (path, body) = ("/api/admin/settings/policies", json!({ "values": { "two_factor_groups": ["staff"] } }));
    let tested = world.json("POST", &format!("{path}/test"), Some(body.clone())).await.expect(200).json();
    let detail = tested["nodes"][0]["detail"].as_str().expect("a result for this node");
    assert!(
        tested["ok"] == true && detail.contains(": 1") && detail.contains("min_password_length = 20"),
        "{tested}"
    );
    world.json("PATCH", path, Some(json!({ "values": { "two_factor": "some" } }))).await.expect_error(400, "invalid");
    for (method, body, source, status) in [("PATCH", Some(body), "cluster", 403), ("DELETE", None, "default", 200)] {
        assert!(world.json(method, path, body).await.status < 300);
        let section = world.json("GET", path, None).await.expect(200).json();
        assert_eq!((&section["source"], &section["values"]["min_password_length"]), (&json!(source), &json!(12)));
        let credentials = json!({ "username": "bob", "password": "alice123" });
        Browser::new(&world).json("/api/auth/login", credentials).await.expect(status);
    }
}
