//! Tests emailed password links when the user's address changes before the link is used, and when the user was
//! signing in to an app.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::common::browser::{Browser, ISSUER, form_value, html};
use crate::common::offset_clock::OffsetClock;
use crate::common::proxied::configure_for_commands;
use crate::common::smtp::{PLAIN, Smtp};
use crate::common::{TestNode, TestResponse, WriteGate, init_node_dir, path_in, symbolon};
use crate::factors::enroll_totp;
use crate::shared_browser::{NEW_PASSWORD, create_link, create_passkey, invite, open_link};
use crate::software_key::SoftwareKey;

const REDIRECT_URI: &str = "https://notes.example/back";
const APP_START_URL: &str = "https://notes.example/start";

/// The query of an authorization request.
pub fn authorize_query(client: &str) -> String {
    crate::common::app::authorize_query(client, REDIRECT_URI)
}

/// A node with a mail server and the app `notes`. Alice is signed in through the API, and bob is on the help desk.
pub async fn start_node(clock: Arc<OffsetClock>) -> (TestNode, Smtp) {
    let dir = init_node_dir();
    let server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let url = server.url();
    let options = [
        ("SYMBOLON_MAIL__SERVER", &*url),
        ("SYMBOLON_MAIL__FROM", "login@example.org"),
        ("SYMBOLON_USERS__HELPER_GROUP", "staff"),
    ];
    configure_for_commands(&dir);
    let world = TestNode::spawn_with(dir, &options, WriteGate::default(), |ports| ports.clock = clock).await;
    world.wait_until_ready().await;
    world.login("alice", "alice123").await.expect(200);
    let app = json!({ "client_id": "notes", "client_name": "Notes", "redirect_uris": [REDIRECT_URI], "client_uri": APP_START_URL });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    (world, server)
}

/// The path of the link in the next mail.
async fn mailed_link(server: &mut Smtp) -> String {
    let [text, _] = server.next_mail().await.parts();
    let link = text.split_whitespace().find(|word| word.contains("/ui/link/"));
    link.and_then(|link| link.strip_prefix(ISSUER)).expect("a link").to_owned()
}

async fn ask_for_link(browser: &mut Browser<'_>, server: &mut Smtp, user: &str, request: &str) -> String {
    browser.post("/ui/forgot-password", &[("request", request), ("username", user)]).await.expect(200);
    mailed_link(server).await
}

/// Follows redirects and pages that continue by themselves, as long as they stay on this server.
async fn follow_redirects(browser: &mut Browser<'_>, mut answer: TestResponse) -> TestResponse {
    loop {
        let page = html(&answer).replace("&#38;", "&");
        let refresh = page.split_once("content=\"0;url=").and_then(|(_, rest)| rest.split('"').next());
        match refresh.unwrap_or(answer.header("location")) {
            next if next.starts_with('/') => answer = browser.get(next).await,
            _ => return answer,
        }
    }
}

/// Sets a password with a link, and returns the response at which the browser stops or leaves.
async fn set_password(browser: &mut Browser<'_>, link: &str) -> TestResponse {
    let id = open_link(browser, link).await;
    let saved = browser.post("/ui/link", &[("link", &id), ("new", NEW_PASSWORD)]).await;
    follow_redirects(browser, saved).await
}

fn has_code(answer: &TestResponse) -> bool {
    answer.header("location").starts_with(&format!("{REDIRECT_URI}?code="))
}

fn links_to_app(answer: &TestResponse) -> bool {
    html(answer).contains(&format!("href=\"{APP_START_URL}\""))
}

async fn change_address(admin: &mut Browser<'_>, interface: &str, user: &str, email: &str) {
    let world = admin.world;
    match interface {
        "console" => {
            let path = format!("/ui/people/{user}/edit");
            let ticked = form_value(&html(&admin.get(&path).await), "email_verified");
            let form = [("email", email), ("email_verified", &ticked), ("confirm_effect", "unverified-address")];
            admin.post(&path, &form).await.expect(303);
        }
        "cli" => drop(
            world.run_ok(&["user", "set", user, &format!("email={email}"), "--confirm", "unverified-address"]).await,
        ),
        method => {
            let path = format!("/api/admin/users/{user}");
            assert!(
                world
                    .json(&method.to_uppercase(), &path, Some(json!({ "email": email, "email_verified": null })))
                    .await
                    .status
                    < 300
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_to_change_an_address_unverifies_it_and_invalidates_every_mailed_link() {
    let (world, mut server) = start_node(Arc::default()).await;
    let (mut admin, mut helper) = (Browser::new(&world), Browser::new(&world));
    admin.password("alice").await.expect(200);
    helper.password("bob").await.expect(200);
    for interface in ["patch", "put", "console", "cli"] {
        let user = format!("eva-{interface}");
        world.add_verified_user(&user).await;
        let mut mailed = vec![ask_for_link(&mut Browser::new(&world), &mut server, &user, "").await];
        for maker in [&mut admin, &mut helper] {
            for purpose in ["invitation", "reset"] {
                maker.json(&format!("/api/admin/users/{user}/{purpose}"), json!({})).await.expect(201);
                mailed.push(mailed_link(&mut server).await);
            }
            maker.post(&format!("/ui/people/{user}/link"), &[]).await.expect(200);
            mailed.push(mailed_link(&mut server).await);
        }
        let handed_over = create_link(&world, &user, "reset").await;
        for link in &mailed {
            open_link(&mut Browser::new(&world), link).await;
        }

        change_address(&mut admin, interface, &user, &format!("new-{interface}@example.org")).await;
        let path = format!("/api/admin/users/{user}");
        assert_eq!(world.json("GET", &path, None).await.json()["email_verified"], Value::Null, "{interface}");
        // Restoring the address revives nothing.
        let former = json!({ "email": format!("{user}@example.org"), "email_verified": true });
        for change in [None, Some(former)] {
            if change.is_some() {
                assert!(world.json("PATCH", &path, change).await.status < 300);
            }
            for link in &mailed {
                let mut browser = Browser::new(&world);
                browser.get(link).await.expect(303);
                assert_eq!(browser.post("/ui/link", &[("new", NEW_PASSWORD)]).await.status, 410, "{interface}");
            }
        }
        open_link(&mut Browser::new(&world), &handed_over).await;
    }
}

#[test]
fn users_file_cannot_set_an_address() {
    for field in ["email = \"eva@example.org\"", "email_verified = true"] {
        let dir = init_node_dir();
        let path = dir.path().join("node/users.toml");
        std::fs::write(&path, std::fs::read_to_string(&path).expect("a users file") + field).expect("our directory");
        let checked = symbolon(&["--config", &path_in(dir.path(), "node/symbolon.toml"), "config", "check"]);
        assert!(!checked.status.success(), "{field}");
    }
}

#[tokio::test]
async fn link_continues_the_request_in_the_browser_that_made_it() {
    let (world, mut server) = start_node(Arc::default()).await;
    for (user, more) in [("ann", ""), ("ben", "&prompt=login"), ("cleo", "&max_age=0")] {
        world.add_verified_user(user).await;
        let (mut browser, request) = (Browser::new(&world), authorize_query("notes") + more);
        browser.get(&format!("/ui/forgot-password?{request}")).await.expect(200);
        let link = ask_for_link(&mut browser, &mut server, user, &request).await;
        assert!(has_code(&set_password(&mut browser, &link).await), "{more}");
        assert!(!browser.cookies.contains_key("symbolon_pending"));
    }

    let authorize = format!("/authorize?{}", authorize_query("notes"));
    let mut browser = Browser::new(&world);
    browser.get(&authorize).await.expect(303);
    assert!(has_code(&set_password(&mut browser, &invite(&world, "dora").await).await));

    let mut browser = Browser::new(&world);
    browser.get(&authorize).await.expect(303);
    open_link(&mut browser, &invite(&world, "eva").await).await;
    let next = create_passkey(&mut browser, "/ui/link/passkey", "", &mut SoftwareKey::new(7, "id.example")).await;
    assert!(has_code(&browser.get(&next).await));

    // A request that was answered is not repeated.
    let mut browser = Browser::new(&world);
    browser.get(&authorize).await.expect(303);
    browser.password("bob").await.expect(200);
    assert!(has_code(&browser.get(&authorize).await));
    set_password(&mut browser, &invite(&world, "finn").await).await.expect(200);
}

#[tokio::test]
async fn reset_with_a_second_factor_reviews_the_sign_in_methods_and_then_continues() {
    let (world, _) = start_node(Arc::default()).await;
    let mut own = world.browser_for("bob").await;
    let (_, codes) = enroll_totp(&mut own).await;
    let mut browser = Browser::new(&world);
    browser.get(&format!("/authorize?{}", authorize_query("notes"))).await.expect(303);
    browser.get(&create_link(&world, "bob", "reset").await).await.expect(303);
    browser.get("/ui/link").await.expect(303);
    browser.post("/ui/sign-in/second", &[("request", "to=/ui/link"), ("code", &codes[0])]).await.expect(200);
    let saved = browser.post("/ui/link", &[("new", NEW_PASSWORD)]).await;
    let review = html(&follow_redirects(&mut browser, saved).await.expect(200)).replace("&#38;", "&");
    let onward = form_value(&review, "onward");
    assert!(review.contains(&format!("href=\"/authorize?{onward}\"")), "{review}");
    let removed = browser.post("/ui/account/second-step/stop", &[("onward", &onward)]).await;
    assert!(has_code(&follow_redirects(&mut browser, removed).await));
}

#[tokio::test(flavor = "multi_thread")]
async fn link_offers_the_start_url_if_the_request_cannot_be_continued() {
    let clock = Arc::new(OffsetClock::default());
    let (world, mut server) = start_node(clock.clone()).await;
    for user in ["ann", "ben", "cleo", "dora", "eva"] {
        world.add_verified_user(user).await;
    }
    world.json("PUT", "/api/admin/clients/notes/denied/eva", None).await.expect(204);
    let request = authorize_query("notes");
    for (user, is_offered) in [("ann", true), ("eva", false)] {
        let link = ask_for_link(&mut Browser::new(&world), &mut server, user, &request).await;
        let in_other_browser = set_password(&mut Browser::new(&world), &link).await.expect(200);
        assert_eq!(links_to_app(&in_other_browser), is_offered, "{user}");
    }

    let mut browser = Browser::new(&world);
    let too_long = browser.get(&format!("/authorize?{request}&padding={}", "x".repeat(2000))).await.expect(303);
    assert!(too_long.header("set-cookie").len() < 200);
    assert!(links_to_app(&set_password(&mut browser, &create_link(&world, "ben", "reset").await).await));

    let mut late = Vec::new();
    for (user, purpose) in [("cleo", "reset"), ("dora", "invitation")] {
        let mut browser = Browser::new(&world);
        browser.get(&format!("/authorize?{request}")).await.expect(303);
        late.push((browser, create_link(&world, user, purpose).await));
    }
    clock.set_minutes_ahead(61);
    for (mut browser, link) in late {
        assert!(links_to_app(&set_password(&mut browser, &link).await.expect(200)));
    }
}

#[tokio::test]
async fn link_never_leads_to_an_unregistered_address() {
    let (world, mut server) = start_node(Arc::default()).await;
    let requests = [
        authorize_query("notes").replace("notes.example", "evil.example"),
        "client_id=https://evil.example".to_owned(),
        "app=https://evil.example".to_owned(),
        "to=//evil.example".to_owned(),
    ];
    for (number, request) in requests.iter().enumerate() {
        let (user, mut browser) = (format!("user{number}"), Browser::new(&world));
        world.add_verified_user(&user).await;
        browser.get(&format!("/ui/forgot-password?{request}")).await.expect(200);
        let link = ask_for_link(&mut browser, &mut server, &user, request).await;
        assert!(!html(&set_password(&mut browser, &link).await.expect(200)).contains("evil.example"), "{request}");
        let review = browser.get(&format!("/ui/account/ways-in?{request}")).await;
        assert_eq!(follow_redirects(&mut browser, review).await.header("location"), "", "{request}");
    }
}
