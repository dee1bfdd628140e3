//! Tests federated sign-in, with one node as the upstream OpenID provider of another. A user who signs in at the
//! first gets an account at the second.

use std::fmt::Write as _;

use serde_json::json;
use symbolon_core::oauth::pkce_challenge;

use crate::common::app::{TestApp, VERIFIER};
use crate::common::browser::Browser;
use crate::common::{TestNode, TestResponse, free_address, init_node_dir};

const REDIRECT_URI: &str = "https://app.example/back";

/// Follows redirects until a page is returned or the browser leaves for the app.
async fn follow_redirects(browser: &mut Browser<'_>, address: &str) -> (String, TestResponse) {
    let mut address = address.to_owned();
    for _ in 0..12 {
        if address.starts_with(REDIRECT_URI) {
            return (address, TestResponse { status: 0, headers: Default::default(), body: Default::default() });
        }
        let answer = browser.get(&address).await;
        match redirect_target(&answer) {
            Some(next) => address = next,
            None => return (address, answer),
        }
    }
    panic!("it goes round and round: {address}")
}

/// The address to which an answer forwards the browser automatically.
fn redirect_target(answer: &TestResponse) -> Option<String> {
    match answer.status {
        303 => Some(answer.header("location").to_owned()),
        _ => between(answer, "content=\"0;url=", "\""),
    }
}

fn between(answer: &TestResponse, start: &str, end: &str) -> Option<String> {
    let html = String::from_utf8_lossy(&answer.body).replace("&#38;", "&");
    html.split_once(start).and_then(|(_, rest)| Some(rest.split_once(end)?.0.to_owned()))
}

/// A server that others reach at a free port, with `more` in its configuration.
async fn server(more: &str) -> TestNode {
    let (dir, listen) = (init_node_dir(), free_address().to_string());
    let file = dir.path().join("node/symbolon.toml");
    let mut text = std::fs::read_to_string(&file).expect("init made it");
    text.write_str(more).expect("memory");
    std::fs::write(&file, text).expect("our directory");
    let environment = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_HTTP__LISTEN", &*listen),
        ("SYMBOLON_USERS__HELPER_GROUP", "staff"),
    ];
    let world = TestNode::start_in(dir, &environment).await;
    world.login("alice", "alice123").await.expect(200);
    world
}

async fn register_app(world: &TestNode, redirect_uri: &str) -> TestApp {
    TestApp::register(world, json!({ "client_name": "App", "redirect_uris": [redirect_uri] })).await
}

/// Both servers, and the query with which an app redirects users to the second one.
async fn servers() -> (TestNode, TestNode, String) {
    let there = server("").await;
    // The provider needs this server's redirect URI, and this server needs the client id from the provider.
    let TestApp { id, secret, .. } = register_app(&there, "http://127.0.0.1:1/ui/upstream/head-office/back").await;
    let here = server(&format!(
        "\n[[upstream]]\nname = \"head-office\"\ntitle = \"Head <office>\"\nnew_users = true\nissuer = \"{}\"\nclient_id = \"{id}\"\nclient_secret = \"{secret}\"\n",
        there.settings.issuer
    ))
    .await;
    let back = format!("{}/ui/upstream/head-office/back", here.settings.issuer);
    let edit = json!({ "redirect_uris": [back] });
    there.json("PATCH", &format!("/api/admin/clients/{id}"), Some(edit)).await.expect(200);
    let query = register_app(&here, REDIRECT_URI).await.authorize_query();
    (there, here, query)
}

#[tokio::test]
async fn user_signs_in_at_an_upstream_provider() {
    let (there, here, query) = servers().await;
    let mut browser = Browser::direct(&here).with_site(&there);
    let start = format!("{}/authorize?{query}&prompt=login&max_age=60", here.settings.address);
    let (_, page) = follow_redirects(&mut browser, &start).await;
    assert!(String::from_utf8_lossy(&page.body).contains("Head &#60;office&#62;"), "the page has a button: {page:?}");
    let button = between(&page, "<a class=\"btn\" href=\"", "\"").expect("a link");

    // The person goes to the provider, and signs in with their account at it.
    let (_, page) = follow_redirects(&mut browser, &button).await;
    assert_eq!(browser.world.node.address, there.node.address, "{page:?}");
    let request = between(&page, "name=\"request\" value=\"", "\"").expect("a form");
    let form = [("request", request.as_str()), ("username", "alice"), ("password", "alice123")];
    let answer = browser.post("/ui/sign-in", &form).await;
    let mut way = redirect_target(&answer.expect(200)).expect("it goes on");
    while !way.starts_with(&here.settings.address) {
        way = redirect_target(&browser.get(&way).await).expect("it leads back");
    }
    let (address, page) = follow_redirects(&mut browser, &way).await;
    assert!(address.starts_with(&format!("{REDIRECT_URI}?code=")), "{address} {page:?}");

    // The provider's Alice is not the local Alice, and a returning person gets the same user again.
    let session = browser.get("/api/auth/session").await.expect(200).json();
    assert_eq!((&session["user"], &session["admin"]), (&json!("alice-2"), &json!(false)));
    assert!(!browser.cookies.keys().any(|name| name.starts_with("symbolon_journey")));
    let again = browser.get(&way).await.expect(400);
    assert!(String::from_utf8_lossy(&again.body).contains("started in another browser"));
    browser.clear_cookies(&here);
    let again = format!("{}/ui/upstream/head-office?{query}", here.settings.address);
    assert!(
        follow_redirects(&mut browser, &again).await.0.starts_with(REDIRECT_URI),
        "they are still signed in there"
    );
    let session = browser.get("/api/auth/session").await.expect(200).json();
    assert_eq!(session["user"], "alice-2");
}

#[tokio::test]
async fn sign_in_that_changes_the_user_has_one_sign_in_entry_and_one_sync_entry() {
    let (there, here, query) = servers().await;
    let mut browser = Browser::direct(&there).with_site(&here);
    browser.post("/ui/sign-in", &[("username", "bob"), ("password", "alice123")]).await.expect(200);
    let start = format!("{}/ui/upstream/head-office?{query}", here.settings.address);
    // The first sign-in creates the user, the second changes nothing, and the third updates the name.
    for (name, sign_ins, syncs) in [("Bob", 1, 1), ("Bob", 2, 1), ("Robert", 3, 2)] {
        there.json("PATCH", "/api/admin/users/bob", Some(json!({ "name": name }))).await.expect(204);
        browser.clear_cookies(&here);
        assert!(follow_redirects(&mut browser, &start).await.0.starts_with(REDIRECT_URI));
        let log = here.admin_get("audit").await;
        let lines = log["lines"].as_array().expect("lines");
        let of = |action: &str| lines.iter().filter(|line| line["action"] == action).collect::<Vec<_>>();
        let (signed_in, synced) = (of("login_upstream"), of("sync_user"));
        assert_eq!((signed_in.len(), synced.len()), (sign_ins, syncs), "{log}");
        assert!(signed_in.iter().chain(&synced).all(|line| line["subject"] == "bob-2"), "{log}");
        assert_eq!(synced.iter().filter(|line| line["new"] == true).count(), 1, "{log}");
    }

    // This user has no password, so signing in again offers only the provider.
    let page = browser.get(&format!("{}/ui/sign-in", here.settings.address)).await;
    let html = String::from_utf8_lossy(&page.expect(200).body).into_owned();
    assert!(html.contains("/ui/upstream/head-office?") && !html.contains("name=\"password\""), "{html}");
}

#[tokio::test]
async fn signed_in_user_links_an_upstream_account() {
    let (there, here, query) = servers().await;
    let mut browser = Browser::direct(&here).with_site(&there);
    for world in [&there, &here] {
        let page = format!("{}/ui/sign-in", world.settings.address);
        browser.post(&page, &[("username", "bob"), ("password", "alice123")]).await.expect(200);
    }
    let account = browser.get(&format!("{}/ui/account", here.settings.address)).await;
    assert!(String::from_utf8_lossy(&account.expect(200).body).contains("/ui/upstream/head-office/tie"));
    let tie = format!("{}/ui/upstream/head-office/tie", here.settings.address);
    assert!(String::from_utf8_lossy(&browser.get(&tie).await.expect(200).body).contains("bob"));
    let asked = browser.post(&tie, &[]).await.expect(200);
    let (_, done) = follow_redirects(&mut browser, &redirect_target(&asked).expect("it goes on")).await;
    assert!(String::from_utf8_lossy(&done.expect(200).body).contains("You can now also sign in"));

    browser.clear_cookies(&here);
    let start = format!("{}/ui/upstream/head-office?{query}", here.settings.address);
    assert!(follow_redirects(&mut browser, &start).await.0.starts_with(REDIRECT_URI));
    let session = browser.get("/api/auth/session").await.expect(200).json();
    assert_eq!(session["user"], "bob");

    let account = browser.get("/ui/account").await.expect(200);
    assert!(String::from_utf8_lossy(&account.body).contains("Head &#60;office&#62;<small>"), "{account:?}");
    let helped = browser.get("/ui/people/bob").await.expect(200);
    let html = String::from_utf8_lossy(&helped.body).into_owned();
    assert!(html.contains("linked account") && !html.contains("office"), "helpers do not read where: {html}");
    let remove = between(&account, "name=\"remove\" value=\"", "\"").expect("a button");
    let removed = browser.post("/ui/account/upstreams/remove", &[("remove", &remove)]).await.expect(303);
    let account = browser.get(removed.header("location")).await.expect(200);
    let html = String::from_utf8_lossy(&account.body).into_owned();
    assert!(html.contains("Account removed") && !html.contains(&remove), "{html}");
    browser.clear_cookies(&here);
    assert!(!follow_redirects(&mut browser, &start).await.0.starts_with(REDIRECT_URI));
    assert_eq!(here.admin_get("users/bob-2").await["disabled"], true, "the account's new user awaits approval");
}

#[tokio::test]
async fn provider_failure_leaves_other_sign_in_methods_available() {
    let nobody = free_address();
    let here = server(&format!(
        "\n[[upstream]]\nname = \"x\"\nissuer = \"http://{nobody}\"\nclient_id = \"c\"\nclient_secret = \"s\"\n"
    ))
    .await;
    let TestApp { id, .. } = register_app(&here, REDIRECT_URI).await;
    let challenge = pkce_challenge(VERIFIER);
    let query = format!("client_id={id}&response_type=code&code_challenge={challenge}&code_challenge_method=S256");
    let page = here.get(&format!("/ui/upstream/x?{query}")).await.expect(400);
    let html = String::from_utf8_lossy(&page.body);
    assert!(html.contains("is not responding correctly") && html.contains("name=\"password\""), "{html}");
    here.get(&format!("/ui/upstream/unknown?{query}")).await.expect(400);
    here.get("/ui/upstream/x/back?code=1&state=2").await.expect(400);
    here.get("/ui/upstream/x/back?code=1&code=2").await.expect(400);
    assert_eq!(
        here.get("/ui/upstream/x/tie").await.expect(303).header("location"),
        "/ui/sign-in?to=/ui/upstream/x/tie"
    );
}

#[test]
fn provider_credentials_are_trimmed() {
    let file = std::path::Path::new("symbolon.toml");
    let spellings = ["s=1/x", "s=1/x\n", "s=1/x\r\n", "\u{feff}s=1/x", " s=1/x \n\n", "\ts=1/x\u{a0}"];
    for spelling in spellings {
        let text = format!(
            "[[upstream]]\nname = \"work\"\nissuer = \"https://a.example\"\nclient_id = {0:?}\nclient_secret = {0:?}\n",
            "plain"
        );
        let variables = ["CLIENT_ID", "CLIENT_SECRET"]
            .map(|field| (format!("SYMBOLON_UPSTREAM__WORK__{field}"), spelling.to_owned()));
        let settings = symbolon_server::config::parse(file, &text, variables).expect("an ordinary value");
        let upstream = &settings.upstreams[0];
        assert_eq!(
            (upstream.client_id.as_str(), upstream.client_secret.as_str()),
            ("s=1/x", "s=1/x"),
            "{spelling:?}"
        );
    }
    let text =
        "[[upstream]]\nname = \"work\"\nissuer = \"https://a.example\"\nclient_id = \"a\"\nclient_secret = \"\\n\"\n";
    symbolon_server::config::parse(file, text, []).expect_err("a blank line is no secret");
}

#[tokio::test]
async fn tabs_finish_in_any_order_and_their_cookies_are_bounded() {
    let (there, here, query) = servers().await;
    let mut browser = Browser::direct(&there).with_site(&here);
    browser.post("/ui/sign-in", &[("username", "bob"), ("password", "alice123")]).await.expect(200);

    let start = format!("{}/ui/upstream/head-office?{query}", here.settings.address);
    let mut tabs = Vec::new();
    for _ in 0..25 {
        tabs.push(browser.get(&start).await.expect(303).header("location").to_owned());
    }
    assert_eq!(browser.cookies.keys().filter(|name| name.starts_with("symbolon_journey_")).count(), 21);

    // This tab has no cookie left. Its failure must not affect the others.
    let (_, page) = follow_redirects(&mut browser, &tabs[23]).await;
    assert!(String::from_utf8_lossy(&page.expect(400).body).contains("href=\"/ui/account\""));
    for tab in [0, 24, 2, 1] {
        let (address, page) = follow_redirects(&mut browser, &tabs[tab]).await;
        assert!(address.starts_with(&format!("{REDIRECT_URI}?code=")), "tab {tab}: {page:?}");
    }
}
