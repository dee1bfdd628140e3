//! Forward auth over HTTP, as a proxy and a browser see it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::login::{CreateAppPassword, OpenSession};
use symbolon_core::request::Actor;

use crate::common::app::TestApp;
use crate::common::browser::{Browser, ISSUER, form_value, html};
use crate::common::receiver::{MockReceiver, Reply};
use crate::common::wait::wait_until;
use crate::common::{TestNode, TestResponse, init_node_dir};

const CHECK: &str = "/forward-auth/wiki/check";
pub(crate) const WIKI: &str = "https://wiki.example";
const PASSWORD: &str = "tundra violin oboe 47";
pub(crate) const NAVIGATE: (&str, &str) = ("sec-fetch-mode", "navigate");

/// A node with the app `wiki` for the group `crew`, and its member eva.
pub(crate) async fn start_node(issuer: &str) -> TestNode {
    let options = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_CLUSTER__ISSUER", issuer)];
    let world = TestNode::start_in(init_node_dir(), &options).await;
    world.login("alice", "alice123").await.expect(200);
    world.json("PUT", "/api/admin/groups/crew", Some(json!({}))).await.expect(200);
    let mut eva = json!({ "username": "eva", "name": "Éva 李", "password": PASSWORD, "groups": ["crew"] });
    (eva["email"], eva["email_verified"]) = (json!("eva@example.org"), json!(true));
    world.json("POST", "/api/admin/users", Some(eva)).await.expect(201);
    add_wiki(&world).await;
    world
}

async fn add_wiki(world: &TestNode) {
    let origins = ["Wiki.example/", "http://wiki.example:8080"];
    let app =
        json!({ "client_id": "wiki", "client_name": "Wiki", "protect": true, "origins": origins, "for": ["crew"] });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
}

/// Sends what a proxy would for a page of the wiki. `headers` add to the forwarded headers, or replace them.
async fn proxy_request(world: &TestNode, path: &str, cookie: &str, headers: &[(&str, &str)]) -> TestResponse {
    let forwarded = [
        ("x-forwarded-proto", "https"),
        ("x-forwarded-host", "wiki.example"),
        ("x-forwarded-method", "GET"),
        ("x-forwarded-uri", "/page?a=1"),
        ("cookie", cookie),
    ];
    let kept = forwarded.iter().filter(|(name, _)| headers.iter().all(|(other, _)| other != name));
    let request = kept
        .chain(headers)
        .fold(Request::get(path), |request, (name, value)| request.header(*name, value.as_bytes()));
    world.send(request.body(Full::default()).expect("a request")).await
}

async fn check_outcome(world: &TestNode, cookie: &str, headers: &[(&str, &str)]) -> String {
    let answer = proxy_request(world, CHECK, cookie, headers).await;
    format!("{} {}", answer.status, answer.header("symbolon-result"))
}

pub(crate) fn location_after<'a>(answer: &'a TestResponse, prefix: &str) -> &'a str {
    answer.header("location").strip_prefix(prefix).unwrap_or_else(|| panic!("{answer:?}"))
}

pub(crate) async fn signed_in(world: &TestNode) -> Browser<'_> {
    let mut browser = Browser::new(world);
    browser.json("/api/auth/login", json!({ "username": "eva", "password": PASSWORD })).await.expect(200);
    browser
}

/// Returns the site's cookie for a browser that is signed in at the issuer.
pub(crate) async fn obtain_site_cookie(browser: &mut Browser<'_>) -> String {
    let started = proxy_request(browser.world, CHECK, "", &[NAVIGATE]).await.expect(303);
    let back = browser.get(location_after(&started, ISSUER)).await.expect(303);
    proxy_request(browser.world, location_after(&back, WIKI), &started.cookie(), &[]).await.expect(303).cookie()
}

async fn count_audit_entries(world: &TestNode, is_wanted: impl Fn(&Value) -> bool) -> usize {
    let log = world.admin_get("audit").await;
    log["lines"].as_array().expect("lines").iter().filter(|line| is_wanted(line)).count()
}

#[tokio::test]
async fn user_signs_in_on_the_issuer_with_a_path_and_reaches_the_app_under_her_name() {
    let issuer = format!("{ISSUER}/auth");
    let world = start_node(&issuer).await;
    let started =
        proxy_request(&world, "/forward-auth/wiki/status", "", &[("accept", "text/html")]).await.expect(401);
    assert_eq!(started.headers.get_all("set-cookie").iter().count(), 1);
    let mut eva = Browser::new(&world);
    let redirect = eva.get(location_after(&started, &issuer)).await.expect(303);
    let page = html(&eva.get(location_after(&redirect, "/auth")).await.expect(200));
    assert!(page.contains("Wiki") && !page.contains("id=\"refuse\""), "{page}");
    let request = form_value(&page, "request").replace("&#38;", "&").replace("&amp;", "&");
    let form = [("request", request.as_str()), ("username", "eva"), ("password", PASSWORD)];
    eva.post("/ui/sign-in", &form).await.expect(200);
    let back = eva.get(&format!("/authorize?{request}")).await.expect(303);

    // A browser that blocks the site's cookies restarts once, and then gets an explanation.
    let restarted = proxy_request(&world, location_after(&back, WIKI), "", &[]).await.expect(303);
    let retry = eva.get(location_after(&restarted, &issuer)).await.expect(303);
    let elsewhere = proxy_request(&world, location_after(&retry, WIKI), "", &[]).await.expect(303);
    let page = html(&eva.get(location_after(&elsewhere, &issuer)).await.expect(400));
    assert!(page.contains("href=\"https://wiki.example/\""), "{page}");
    let page = html(&eva.get("/ui/sign-in/expired?site=https://evil.example").await.expect(400));
    assert!(!page.contains("evil"), "{page}");
    let page = eva.page("/ui/sign-in/reopen?site=https://wiki.example").await;
    assert!(page.contains("href=\"https://wiki.example/\""), "{page}");
    eva.get("/ui/sign-in/reopen?site=https://evil.example").await.expect(404);

    let done = proxy_request(&world, location_after(&back, WIKI), &started.cookie(), &[]).await.expect(303);
    assert_eq!(location_after(&done, WIKI), "/page?a=1");
    let set = done.header("set-cookie");
    assert!(set.starts_with("__Host-symbolon_site=") && set.ends_with("; Secure; Path=/"), "{set}");
    let admitted = proxy_request(&world, &format!("{CHECK}/page?a=1"), &format!("ü=ü; {}", done.cookie()), &[])
        .await
        .expect(200);
    for (name, expected) in [("user", "eva"), ("name", "Éva 李"), ("email", "eva@example.org"), ("groups", "crew")]
    {
        assert_eq!(admitted.headers[format!("remote-{name}")].as_bytes(), expected.as_bytes());
    }

    wait_until("the sign-in is recorded", async || {
        count_audit_entries(&world, |line| line["action"] == "forward_auth" && line["actor"] == "user eva").await > 0
    })
    .await;
    assert!(html(&eva.get("/ui/account").await.expect(200)).contains("Wiki"));
}

#[tokio::test]
async fn each_kind_of_request_gets_its_result() {
    let world = start_node(ISSUER).await;
    let cookie = obtain_site_cookie(&mut signed_in(&world).await).await;
    let (post, socket) = (("x-forwarded-method", "POST"), ("sec-websocket-key", "AA"));
    let (own, foreign) = (("origin", WIKI), ("origin", "https://blog.wiki.example"));
    let (worker, page) = (("sec-fetch-mode", "same-origin"), ("upgrade-insecure-requests", "1"));
    let cases: &[(&[(&str, &str)], &str)] = &[
        (&[("x-forwarded-host", "WIKI.example:443"), ("host", "anything")], "200 session"),
        (&[post], "200 session"),
        (&[post, own], "200 session"),
        (&[post, ("origin", "null"), ("sec-fetch-site", "same-origin")], "200 session"),
        (&[socket, own, ("x-forwarded-proto", "wss")], "200 session"),
        (&[foreign, ("sec-fetch-site", "cross-site")], "200 session"),
        (&[("remote-address", "a"), ("x-remote-user", "a")], "200 session"),
        (&[post, foreign], "403 cross_origin"),
        (&[post, ("origin", "null")], "403 cross_origin"),
        (&[("x-forwarded-method", "PROPPATCH"), ("sec-fetch-site", "same-site")], "403 cross_origin"),
        (&[socket, foreign], "403 cross_origin"),
        (&[("Remote-User", "alice")], "403 forged_header"),
        (&[("REMOTE_GROUPS", "admins")], "403 forged_header"),
        (&[("remote.email", "")], "403 forged_header"),
        (&[("remote~name", "a")], "403 forged_header"),
        (&[("x-forwarded-host", "other.example")], "403 wrong_site"),
        (&[("x-forwarded-proto", "http")], "403 wrong_site"),
        (&[("x-forwarded-host", "wiki.example.")], "403 bad_request"),
        (&[("x-forwarded-host", "wiki.example, other.example")], "403 bad_request"),
        (&[post, ("x-forwarded-method", "GET")], "403 bad_request"),
        (&[("x-forwarded-proto", "http"), ("x-forwarded-host", "wiki.example:8080")], "401 unauthenticated"),
        (&[("cookie", "")], "401 unauthenticated"),
        (&[("cookie", ""), ("accept", "text/html"), ("sec-fetch-mode", "cors")], "401 unauthenticated"),
        (&[("cookie", ""), ("accept", "text/html"), ("x-requested-with", "fetch")], "401 unauthenticated"),
        (&[("cookie", ""), ("accept", "text/html"), ("x-requested-with", "org.example.app")], "303 sign_in"),
        (&[("cookie", ""), ("accept", "text/html"), worker, page], "303 sign_in"),
        (&[("cookie", ""), ("accept", "text/html"), worker], "401 unauthenticated"),
        (&[("cookie", ""), ("accept", "*/*"), worker, page], "401 unauthenticated"),
        (&[post, ("origin", "chrome-extension://a"), ("sec-fetch-site", "none")], "403 cross_origin"),
        (&[("x-forwarded-host", "other.example"), ("x-original-url", "https://wiki.example/")], "403 wrong_site"),
        (&[("cookie", "__Host-symbolon_site=AAAA"), NAVIGATE], "303 sign_in"),
    ];
    for (headers, expected) in cases {
        assert_eq!(check_outcome(&world, &cookie, headers).await, *expected, "{headers:?}");
    }
    assert_eq!(world.get(CHECK).await.expect(403).header("symbolon-result"), "bad_request");
    let unknown = proxy_request(&world, "/forward-auth/other/check", &cookie, &[]).await.expect(403);
    assert_eq!(unknown.header("symbolon-result"), "unknown_app");
    for (headers, has_challenge) in [(&[][..], true), (&[("sec-fetch-mode", "cors")][..], false)] {
        let answer = proxy_request(&world, CHECK, "", headers).await.expect(401);
        assert_eq!(answer.header("www-authenticate").starts_with("Basic"), has_challenge);
    }
    let second = format!("{cookie}; b=2");
    let mixed = [("cookie", "a=1"), ("cookie", second.as_str())];
    let stripping = format!("{CHECK}?cookies=app");
    assert_eq!(proxy_request(&world, &stripping, "", &mixed).await.expect(200).header("cookie"), "a=1; b=2");
    assert!(!proxy_request(&world, &stripping, &cookie, &[]).await.expect(200).headers.contains_key("cookie"));
    let metrics = html(&world.metrics().await.expect(200));
    assert!(metrics.contains("symbolon_forward_auth_checks_total{result=\"forged_header\"} 4"), "{metrics}");
}

#[tokio::test]
async fn changes_take_effect_with_the_next_request() {
    let world = start_node(ISSUER).await;
    let mut eva = signed_in(&world).await;
    let cookie = obtain_site_cookie(&mut eva).await;
    assert_eq!(check_outcome(&world, &cookie, &[]).await, "200 session");
    world.json("DELETE", "/api/admin/users/eva/groups/crew", None).await.expect(204);
    assert_eq!(check_outcome(&world, &cookie, &[]).await, "403 denied");
    let redirect = proxy_request(&world, CHECK, &cookie, &[NAVIGATE]).await.expect(303);
    let page = html(&eva.get(location_after(&redirect, ISSUER)).await.expect(403));
    assert!(page.contains("Wiki") && !page.contains("id=\"refuse\""), "{page}");
    assert_eq!(count_audit_entries(&world, |line| line["refused"] == "in_no_group").await, 1);
    world.json("PUT", "/api/admin/users/eva/groups/crew", None).await.expect(204);
    for (factor, expected) in [(json!("required"), "403 denied"), (Value::Null, "200 session")] {
        world.json("PATCH", "/api/admin/clients/wiki", Some(json!({ "second_factor": factor }))).await.expect(200);
        assert_eq!(check_outcome(&world, &cookie, &[]).await, expected);
    }
    assert!(world.json("DELETE", "/api/admin/clients/wiki", None).await.status < 300);
    add_wiki(&world).await;
    assert_eq!(check_outcome(&world, &cookie, &[]).await, "401 unauthenticated", "a new app inherits no cookie");

    let cookie = obtain_site_cookie(&mut eva).await;
    let (own, prefetch) = (("sec-fetch-site", "same-origin"), ("sec-purpose", "prefetch"));
    for (headers, expected) in [
        (&[("sec-fetch-site", "cross-site")][..], "200 session"),
        (&[("sec-fetch-site", "same-site")], "200 session"),
        (&[], "200 session"),
        (&[own, prefetch], "200 session"),
        (&[own], "401 unauthenticated"),
    ] {
        let answer = proxy_request(&world, "/.symbolon/logout", &cookie, headers).await.expect(303);
        assert_eq!(location_after(&answer, ISSUER), "/ui/sign-out");
        assert_eq!(check_outcome(&world, &cookie, &[]).await, expected, "{headers:?}");
    }
    eva.get("/api/auth/session").await.expect(401);
}

#[tokio::test]
async fn app_password_admits_a_script_and_never_reaches_the_app() {
    let world = start_node(ISSUER).await;
    let (mut eva, handle) = (signed_in(&world).await, &world.node.handle);
    let question = OpenSession { cookie: eva.cookies["symbolon_session"].clone().into() };
    let session = handle.request(Actor::Operator, question, None).await.expect("an answer").0.expect("a session");
    let question = CreateAppPassword { session, client: "wiki".into(), name: "script".into(), lifetime: None };
    let created = handle.request(Actor::Operator, question, None).await.expect("an answer").0.expect("a password");
    let basic = |password: &str| format!("Basic {}", STANDARD.encode(format!("eva:{password}")));
    let (right, wrong) = (basic(&created.password), basic("symb-aaaa-aaaa-aaaa-aaaa-aaaa"));

    for _ in 0..60 {
        assert_eq!(check_outcome(&world, "", &[("authorization", &wrong)]).await, "401 wrong_password");
    }
    assert_eq!(count_audit_entries(&world, |line| line["subject"] == "eva" && line["refused"].is_string()).await, 1);
    let admitted = proxy_request(&world, CHECK, "", &[("authorization", &right)]).await.expect(200);
    assert_eq!((admitted.header("remote-user"), admitted.header("authorization")), ("eva", ""));
    assert_eq!(check_outcome(&world, "", &[("authorization", &basic(PASSWORD))]).await, "401 unauthenticated");
    let own = proxy_request(&world, CHECK, &obtain_site_cookie(&mut eva).await, &[("authorization", "Bearer own")])
        .await
        .expect(200);
    assert_eq!(own.header("authorization"), "Bearer own");
    for (origin, relation, password, expected) in [
        ("chrome-extension://a", "none", &right, "200 app_password"),
        ("moz-extension://a", "same-origin", &right, "200 app_password"),
        ("chrome-extension://a", "none", &wrong, "401 wrong_password"),
        ("chrome-extension://a", "cross-site", &right, "403 cross_origin"),
        ("https://other.example", "none", &right, "403 cross_origin"),
    ] {
        let post = ("x-forwarded-method", "POST");
        let headers = [post, ("origin", origin), ("sec-fetch-site", relation), ("authorization", password)];
        assert_eq!(check_outcome(&world, "", &headers).await, expected, "{origin} {relation}");
    }
    world.json("DELETE", "/api/admin/users/eva/groups/crew", None).await.expect(204);
    assert_eq!(check_outcome(&world, "", &[("authorization", &right)]).await, "401 wrong_password");
}

#[tokio::test]
async fn username_with_a_colon_can_use_an_app_password() {
    let world = start_node(ISSUER).await;
    let user = json!({ "username": "a:b", "password": PASSWORD, "groups": ["crew"] });
    world.json("POST", "/api/admin/users", Some(user)).await.expect(201);
    let (mut browser, handle) = (Browser::new(&world), &world.node.handle);
    browser.json("/api/auth/login", json!({ "username": "a:b", "password": PASSWORD })).await.expect(200);
    let question = OpenSession { cookie: browser.cookies["symbolon_session"].clone().into() };
    let session = handle.request(Actor::Operator, question, None).await.expect("an answer").0.expect("a session");
    let question = CreateAppPassword { session, client: "wiki".into(), name: "script".into(), lifetime: None };
    let created = handle.request(Actor::Operator, question, None).await.expect("an answer").0.expect("a password");
    let basic = format!("Basic {}", STANDARD.encode(["a:b", &created.password].join(":")));
    assert_eq!(
        proxy_request(&world, CHECK, "", &[("authorization", &basic)]).await.expect(200).header("remote-user"),
        "a:b"
    );
}

#[tokio::test]
async fn ingress_signs_in_at_the_site_and_reads_only_the_original_url_of_the_routed_host() {
    let world = start_node(ISSUER).await;
    let (url, get) = (("x-original-url", "https://WIKI.example:443/a"), ("x-original-method", "GET"));
    let refused = proxy_request(&world, "/forward-auth/wiki/ingress/wiki.example", "", &[url, get, NAVIGATE]).await;
    assert_eq!(refused.expect(401).header("set-cookie"), "");
    proxy_request(&world, "/.symbolon/sign-in", "", &[]).await.expect(401);
    proxy_request(&world, "/.symbolon/sign-in?rd=https://other.example/", "", &[NAVIGATE]).await.expect(403);
    proxy_request(&world, "/.symbolon/sign-in", "", &[NAVIGATE, ("x-forwarded-host", "other.example")])
        .await
        .expect(403);
    let started =
        proxy_request(&world, "/.symbolon/sign-in?rd=%2Fa%3Fb%3D%252F%26c", "", &[NAVIGATE]).await.expect(303);
    let back = signed_in(&world).await.get(location_after(&started, ISSUER)).await.expect(303);
    let done = proxy_request(&world, location_after(&back, WIKI), &started.cookie(), &[]).await.expect(303);
    assert_eq!(location_after(&done, WIKI), "/a?b=%2F&c");
    proxy_request(&world, &format!("{CHECK}/..%2f..%2f..%2f.symbolon/a"), &done.cookie(), &[]).await.expect(404);

    for (host, headers, expected) in [
        ("wiki.example", &[url, get, ("x-forwarded-host", "other.example")][..], "session"),
        ("wiki.example", &[url, ("x-original-method", "POST"), ("origin", "https://a.example")], "cross_origin"),
        ("wiki.example", &[get], "bad_request"),
        ("wiki.example", &[url], "bad_request"),
        ("wiki.example", &[url, url, get], "bad_request"),
        ("wiki.example", &[("x-original-url", "https://a@wiki.example/"), get], "bad_request"),
        ("other.example", &[("x-original-url", "https://other.example/"), get], "wrong_site"),
        ("other.example", &[url, get], "bad_request"),
        ("", &[url, get], "bad_request"),
    ] {
        let answer =
            proxy_request(&world, &format!("/forward-auth/wiki/ingress/{host}"), &done.cookie(), headers).await;
        assert_eq!(answer.header("symbolon-result"), expected, "{host} {headers:?}");
    }
}

#[tokio::test]
async fn public_paths_are_admitted_anonymously_until_they_are_removed() {
    const CHECK_ALL: &str = "/forward-auth/wiki/check-all?cookies=app";
    let world = start_node(ISSUER).await;
    let set = |paths: Value| world.json("PATCH", "/api/admin/clients/wiki", Some(json!({ "public_paths": paths })));
    set(json!(["/share/", "/health"])).await.expect(200);
    let cookies = format!("a=1; {}", obtain_site_cookie(&mut signed_in(&world).await).await);
    for path in ["/share/", "/share/a%20b?to=../x", "/health", "/health?a"] {
        let headers = [("x-forwarded-uri", path), ("authorization", "Bearer own")];
        let answer = proxy_request(&world, CHECK_ALL, &cookies, &headers).await.expect(200);
        let received = ["symbolon-result", "remote-user", "cookie", "authorization"].map(|name| answer.header(name));
        assert_eq!(received, ["public", "", "a=1", "Bearer own"], "{path}");
    }
    let escapes = ["/share/../a", "/share/%2E%2E/a", "/share//a", "/share/a;b", "/share/\\a", "/share/.\t./a"];
    for path in ["/share", "/SHARE/a", "/health/a", "/healthy", "/a?/share/"].into_iter().chain(escapes) {
        assert_eq!(proxy_request(&world, CHECK_ALL, "", &[("x-forwarded-uri", path)]).await.status, 401, "{path}");
    }
    let health = ("x-forwarded-uri", "/health");
    proxy_request(&world, CHECK, "", &[health]).await.expect(401);
    proxy_request(&world, CHECK_ALL, "", &[health, ("remoteuser", "alice")]).await.expect(403);
    proxy_request(&world, CHECK_ALL, "", &[health, ("x-forwarded-host", "other.example")]).await.expect(403);
    set(json!([])).await.expect(200);
    proxy_request(&world, CHECK_ALL, "", &[health]).await.expect(401);
}

#[tokio::test]
async fn sign_in_sets_only_protected_cookies_and_no_response_is_cacheable() {
    let world = start_node(ISSUER).await;
    let started = proxy_request(&world, CHECK, "", &[NAVIGATE]).await.expect(303);
    let back = signed_in(&world).await.get(location_after(&started, ISSUER)).await.expect(303);
    let done = proxy_request(&world, location_after(&back, WIKI), &started.cookie(), &[]).await.expect(303);
    for response in [&started, &done] {
        let cookie = response.header("set-cookie");
        assert!(cookie.starts_with("__Host-"), "{cookie}");
        for attribute in ["Secure", "HttpOnly", "SameSite=Lax", "Path=/"] {
            assert!(cookie.split("; ").any(|it| it == attribute), "{cookie} lacks {attribute}");
        }
    }

    let cookie = done.cookie();
    let admitted = proxy_request(&world, CHECK, &cookie, &[]).await.expect(200);
    let anonymous = proxy_request(&world, CHECK, "", &[]).await.expect(401);
    let forged = proxy_request(&world, CHECK, &cookie, &[("remote-user", "alice")]).await.expect(403);
    let signed_out = proxy_request(&world, "/.symbolon/logout", &cookie, &[]).await.expect(303);
    for response in [started, done, admitted, anonymous, forged, signed_out] {
        assert_eq!(response.header("cache-control"), "no-store", "{response:?}");
    }
}

#[tokio::test]
async fn altered_cookie_is_rejected_after_the_original_was_accepted() {
    let world = start_node(ISSUER).await;
    let cookie = obtain_site_cookie(&mut signed_in(&world).await).await;
    assert_eq!(check_outcome(&world, &cookie, &[]).await, "200 session");

    // The last character is skipped, because some of its bits may be padding.
    for index in (cookie.find('=').expect("a name") + 1..cookie.len() - 1).step_by(7) {
        let mut altered = cookie.clone();
        altered.replace_range(index..=index, if cookie[index..].starts_with('A') { "B" } else { "A" });
        assert_eq!(check_outcome(&world, &altered, &[]).await, "401 unauthenticated", "character {index}");
    }
}

#[tokio::test]
async fn denied_user_is_forbidden_and_must_sign_in_again_after_the_denial_is_lifted() {
    let world = start_node(ISSUER).await;
    let cookie = obtain_site_cookie(&mut signed_in(&world).await).await;
    for (method, expected) in [("PUT", "403 denied"), ("DELETE", "401 unauthenticated")] {
        world.json(method, "/api/admin/clients/wiki/denied/eva", None).await.expect(204);
        assert_eq!(check_outcome(&world, &cookie, &[]).await, expected);
    }
}

#[tokio::test]
async fn sign_out_at_a_site_sends_logout_tokens_to_the_other_apps_of_the_session() {
    let world = start_node(ISSUER).await;
    let receiver = MockReceiver::start(|_| Reply::status(200)).await;
    let profile = json!({
        "client_name": "Notes", "redirect_uris": ["https://notes.example/back"], "backchannel_logout_uri": receiver.url,
    });
    let mut eva = signed_in(&world).await;
    TestApp::register(&world, profile).await.open(&mut eva).await;
    let cookie = obtain_site_cookie(&mut eva).await;
    assert!(receiver.requests().is_empty());

    proxy_request(&world, "/.symbolon/logout", &cookie, &[("sec-fetch-site", "same-origin")]).await.expect(303);
    let request = receiver.wait_for(|_| true).await;
    assert!(request.body.starts_with("logout_token="), "{}", request.body);
}

#[tokio::test]
async fn each_step_of_a_sign_in_can_reach_another_node() {
    let (one, other) = TestNode::start_pair(&[]).await;
    let app = json!({ "client_id": "wiki", "client_name": "Wiki", "protect": true, "origins": [WIKI] });
    one.json("POST", "/api/admin/clients?wait=all", Some(app)).await.expect(201);
    let mut bob = other.browser_for("bob").await;

    let started = proxy_request(&one, CHECK, "", &[NAVIGATE]).await.expect(303);
    let back = bob.get(location_after(&started, ISSUER)).await.expect(303);
    let done = proxy_request(&one, location_after(&back, WIKI), &started.cookie(), &[]).await.expect(303);
    assert_eq!(location_after(&done, WIKI), "/page?a=1");
    for node in [&other, &one] {
        assert_eq!(proxy_request(node, CHECK, &done.cookie(), &[]).await.expect(200).header("remote-user"), "bob");
    }
}
