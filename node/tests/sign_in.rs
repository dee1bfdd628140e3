//! The authorization code flow over HTTP: a user signs in with a browser, and the app receives tokens.

use data_encoding::BASE64URL_NOPAD;
use http_body_util::Full;
use hyper::Request;
use serde_json::json;
use sha2::{Digest, Sha256};
use symbolon_core::oauth::pkce_challenge;
use symbolon_core::state::mcp_client_key;

use crate::common::app::{TestApp, VERIFIER, authorize_query};
use crate::common::browser::{Browser, ISSUER, between, form_value, html};
use crate::common::offset_clock::real_time;
use crate::common::{FORM_CONTENT_TYPE, TestNode};
use crate::foreign_jwt::oauth_fixture::foreign::ForeignSigner;

const REDIRECT_URI: &str = "https://app.example/back";
const POST_LOGOUT_URI: &str = "https://app.example/bye";

/// Registers a confidential web app, and builds the query of its authorization request.
async fn register_app(world: &TestNode) -> (String, String, String) {
    let profile = json!({ "client_name": "Orders <Desk>", "redirect_uris": [REDIRECT_URI], "post_logout_redirect_uris": [POST_LOGOUT_URI] });
    let created = world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201).json();
    assert_eq!(
        created["grant_types"],
        json!(["authorization_code", "refresh_token"]),
        "who names an address signs people in"
    );
    let text = |name: &str| created[name].as_str().expect("it has one").to_owned();
    let query = [
        ("client_id", text("client_id")),
        ("redirect_uri", REDIRECT_URI.into()),
        ("response_type", "code".into()),
        ("scope", "openid profile".into()),
        ("state", "s".into()),
        ("code_challenge", pkce_challenge(VERIFIER)),
        ("code_challenge_method", "S256".into()),
    ];
    (text("client_id"), text("client_secret"), serde_urlencoded::to_string(query).expect("pairs"))
}

#[tokio::test]
async fn a_web_app_learns_who_signed_in() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (id, secret, query) = register_app(&world).await;
    let mut browser = Browser::direct(&world);

    let first = browser.get(&format!("/authorize?{query}")).await.expect(303);
    let page = first.header("location").to_owned();
    let shown = browser.get(&page).await.expect(200);
    let html = String::from_utf8_lossy(&shown.body);
    assert!(html.contains("Orders &#60;Desk&#62;") && !html.contains("<Desk>"), "names of apps are text: {html}");
    let policy = shown.header("content-security-policy");
    assert!(policy.contains("form-action 'self';") && policy.contains("frame-ancestors 'none'"));
    assert_eq!(browser.get("/ui/assets/symbolon.css").await.expect(200).header("content-type"), "text/css");

    let wrong = browser.sign_in(&query, "bob", "wrong").await.expect(400);
    assert!(String::from_utf8_lossy(&wrong.body).contains("Incorrect user name or password"));
    let right = browser.sign_in(&query, "bob", "alice123").await.expect(200);
    assert!(right.header("set-cookie").contains("SameSite=Lax"));
    // The page navigates by itself, because browsers treat a redirect as part of the form submission and would block
    // it at the app.
    let html = String::from_utf8_lossy(&right.body).replace("&#38;", "&");
    let (_, next) = html.split_once("content=\"0;url=").expect("it goes on");
    let back = browser.get(next.split('"').next().expect("an address")).await.expect(303);
    let (address, answer) = back.header("location").split_once('?').expect("a query");
    let answer: std::collections::BTreeMap<String, String> = serde_urlencoded::from_str(answer).expect("pairs");
    assert_eq!((address, answer["state"].as_str()), (REDIRECT_URI, "s"));

    let form = format!(
        "grant_type=authorization_code&code={}&redirect_uri={REDIRECT_URI}&code_verifier={VERIFIER}&client_id={id}&client_secret={secret}",
        answer["code"]
    );
    let tokens = world.post_form("/token", None, &form).await.expect(200).json();
    assert!(tokens["id_token"].is_string());
    let bearer = format!("Bearer {}", tokens["access_token"].as_str().expect("a token"));
    let ask = Request::get("/userinfo").header("authorization", &bearer).body(Full::default()).expect("a request");
    assert_eq!(world.send(ask).await.expect(200).json()["preferred_username"], "bob");

    // A signed-in person is redirected without a page. Redeeming a code twice revokes its tokens.
    let again = browser.get(&format!("/authorize?{query}")).await.expect(303);
    assert!(again.header("location").starts_with(REDIRECT_URI));
    world.post_form("/token", None, &form).await.expect_error(400, "invalid_grant");
    let ask = Request::get("/userinfo").header("authorization", &bearer).body(Full::default()).expect("a request");
    assert!(world.send(ask).await.expect(401).header("www-authenticate").contains("invalid_token"));

    // An app can also redirect users to sign out. Without an ID token of this session they must confirm, and stay
    // here.
    let farewell = |more: &[(&str, &str)]| {
        let query = [("client_id", id.as_str()), ("post_logout_redirect_uri", POST_LOGOUT_URI), ("state", "a b")];
        serde_urlencoded::to_string([&query[..], more].concat()).expect("pairs")
    };
    let posted = || {
        Request::post("/ui/sign-out")
            .header("content-type", FORM_CONTENT_TYPE)
            .header("origin", "https://app.example")
    };
    let asked = browser.send(posted(), farewell(&[])).await.expect(303);
    let page = browser.get(asked.header("location")).await.expect(200);
    assert!(String::from_utf8_lossy(&page.body).contains("You are signed in as <b>bob</b>"));
    let hint = tokens["id_token"].as_str().expect("it is text");
    let sent = browser.send(posted(), farewell(&[("id_token_hint", hint)])).await.expect(303);
    let left = browser.get(sent.header("location")).await.expect(303);
    assert_eq!(left.header("location"), format!("{POST_LOGOUT_URI}?state=a+b"));
    assert!(left.header("set-cookie").contains("Max-Age=0"));
    assert!(
        browser.get(&format!("/authorize?{query}")).await.expect(303).header("location").starts_with("/ui/sign-in")
    );
}

#[tokio::test]
async fn password_guessing_is_limited_without_locking_out_known_browsers() {
    let world = TestNode::start_plain().await;
    let known = world.login("alice", "alice123").await.expect(200);
    let mut known =
        known.headers.get_all("set-cookie").iter().filter_map(|cookie| cookie.to_str().ok()?.split(';').next());
    let known = known.next_back().expect("the browser is remembered").to_owned();
    for _ in 0..10 {
        world.login("alice", "guessed").await.expect_error(401, "bad_credentials");
    }
    world.login("alice", "alice123").await.expect_error(429, "too_many_guesses");
    world.login("bob", "alice123").await.expect(200);
    let credentials = |user: &str, password: &str| json!({ "username": user, "password": password }).to_string();
    let from_known = |user: &str, password: &str| {
        let request = Request::post("/api/auth/login").header("content-type", "application/json");
        let request = request.header("cookie", &known).body(Full::from(credentials(user, password)));
        world.send(request.expect("a request"))
    };
    from_known("alice", "alice123").await.expect(200);
    for _ in 0..10 {
        from_known("alice", "guessed").await.expect_error(401, "bad_credentials");
    }
    from_known("alice", "alice123").await.expect_error(429, "too_many_guesses");
}

#[tokio::test]
async fn forged_cookie_or_that_of_another_user_does_not_lift_the_guess_limit() {
    let world = TestNode::start_proxied(&[]).await;
    let of_bob = world.browser_for("bob").await;
    let mut forged = Browser::new(&world);
    forged.cookies.insert("symbolon_browser".into(), "forged".into());

    // The guesses claim different client addresses, which share the user's limit.
    let guess = json!({ "username": "alice", "password": "guessed" }).to_string();
    for host in 1..=10 {
        let request = Request::post("/api/auth/login")
            .header("content-type", "application/json")
            .header("x-forwarded-for", format!("198.51.100.{host}"));
        Browser::new(&world).send(request, guess.clone()).await.expect_error(401, "bad_credentials");
    }

    for mut browser in [of_bob, forged] {
        assert!(browser.cookies.contains_key("symbolon_browser"));
        let credentials = json!({ "username": "alice", "password": "alice123" });
        browser.json("/api/auth/login", credentials).await.expect_error(429, "too_many_guesses");
    }
}

#[tokio::test]
async fn cross_site_requests_and_invalid_links_are_rejected() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (_, _, query) = register_app(&world).await;
    let mut browser = Browser::direct(&world);
    let foreign = query.replace("app.example", "evil.example");
    let page = browser.get(&format!("/authorize?{foreign}")).await.expect(400);
    assert!(String::from_utf8_lossy(&page.body).contains("the redirect URI is not registered"));
    let posted =
        Request::post("/authorize").header("content-type", FORM_CONTENT_TYPE).header("origin", "https://app.example");
    assert_eq!(
        browser.send(posted, query.clone()).await.expect(303).header("location"),
        format!("/authorize?{query}")
    );
    let forged = Request::post("/ui/sign-in")
        .header("content-type", FORM_CONTENT_TYPE)
        .header("origin", "https://evil.example");
    browser
        .send(forged, "request=x&username=bob&password=alice123".to_string())
        .await
        .expect_error(403, "foreign_origin");
    // Browser apps can read public endpoints, but nothing that needs a cookie.
    let from_page = |method, path| {
        let request = Request::builder().method(method).uri(path).header("origin", "https://spa.example");
        world.send(request.body(Full::default()).expect("a request"))
    };
    for path in ["/userinfo", "/token", "/par"] {
        let asked = from_page("OPTIONS", path).await.expect(204);
        assert_eq!(asked.header("access-control-allow-origin"), "*");
        assert!(asked.header("access-control-allow-headers").contains("dpop"), "tokens may be bound to a key");
    }
    let refused = from_page("GET", "/userinfo").await.expect(401);
    assert!(refused.header("access-control-expose-headers").contains("dpop-nonce"));
    assert_eq!(from_page("GET", "/jwks").await.expect(200).header("access-control-allow-origin"), "*");
    assert_eq!(from_page("OPTIONS", "/api/auth/session").await.header("access-control-allow-origin"), "");
    let plain = TestNode::get(&world, "/userinfo").await.expect(401);
    assert!(plain.header("www-authenticate").starts_with("Bearer realm=\"http"), "{plain:?}");
    for scheme in ["Bearer", "DPoP"] {
        let forged = Request::get("/userinfo").header("authorization", format!("{scheme} forged"));
        let refused = world.send(forged.body(Full::default()).expect("a request")).await.expect(401);
        assert!(refused.header("www-authenticate").starts_with(&format!("{scheme} error=")), "{scheme}");
    }
}

#[tokio::test]
async fn sign_out_without_a_matching_id_token_offers_a_link_to_the_app() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (id, _, query) = register_app(&world).await;
    let mut browser = Browser::direct(&world);
    browser.get(&format!("/ui/sign-in?{query}")).await.expect(200);
    browser.sign_in(&query, "bob", "alice123").await.expect(200);
    let leave = |to: &str| {
        serde_urlencoded::to_string([("client_id", id.as_str()), ("post_logout_redirect_uri", to)]).expect("pairs")
    };
    for (to, is_linked) in [(POST_LOGOUT_URI, true), ("https://evil.example/", false)] {
        browser.get(&format!("/ui/sign-out?{}", leave(to))).await.expect(200);
        let last = browser.post("/ui/sign-out", &[("request", &leave(to))]).await.expect(200);
        let html = String::from_utf8_lossy(&last.body);
        assert!(html.contains("You are signed out") && !html.contains("evil.example"), "{html}");
        assert_eq!(html.contains(&format!("href=\"{POST_LOGOUT_URI}\"")), is_linked, "{html}");
    }
}

#[tokio::test]
async fn rejected_request_is_audited_with_a_remedy() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (id, _, query) = register_app(&world).await;
    let without_pkce = query.split("&code_challenge").next().expect("a query");
    let refused = world.get(&format!("/authorize?{without_pkce}")).await.expect(303);
    assert!(refused.header("location").contains("error=invalid_request"));
    let mut lines = json!([]);
    for _ in 0..100 {
        let audit_log = world.admin_get(&format!("audit?subject={id}")).await;
        lines = audit_log["lines"].clone();
        if lines.to_string().contains("authorize") {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    assert!(lines.to_string().contains("pkce_optional=true"), "{lines}");
}

/// Registers an app, and returns it with a browser in which bob is signed in.
async fn app_and_browser(world: &TestNode) -> (TestApp, Browser<'_>) {
    let app = TestApp::register(world, json!({ "client_name": "Orders", "redirect_uris": [REDIRECT_URI] })).await;
    (app, world.browser_for("bob").await)
}

/// A DPoP proof for a POST to this path.
fn dpop_proof(key: &ForeignSigner, path: &str, access_token: Option<&str>) -> String {
    let claims = json!({
        "htm": "POST", "htu": format!("{ISSUER}{path}"), "jti": key.fresh_jti(), "iat": real_time().seconds(),
        "ath": access_token.map(|token| BASE64URL_NOPAD.encode(&Sha256::digest(token))),
    });
    key.sign(&json!({ "alg": "ES256", "typ": "dpop+jwt", "jwk": key.jwk() }), &claims)
}

#[tokio::test]
async fn userinfo_accepts_a_token_in_the_form_but_not_in_the_url() {
    let world = TestNode::start_with_admin(&[]).await;
    let (app, mut bob) = app_and_browser(&world).await;
    let tokens = app.tokens(&mut bob, &app.authorize_query()).await;
    let parameter = format!("access_token={}", tokens["access_token"].as_str().expect("a token"));

    world.post_form("/userinfo", None, &parameter).await.expect(200);
    world.get(&format!("/userinfo?{parameter}")).await.expect(401);
}

#[tokio::test]
async fn userinfo_accepts_a_bound_token_with_a_dpop_proof() {
    let world = TestNode::start_with_admin(&[]).await;
    let (app, mut bob) = app_and_browser(&world).await;
    let key = ForeignSigner::new(40);

    let back = bob.get(&format!("/authorize?{}", app.authorize_query())).await.expect(303);
    let code = between(back.header("location"), "?code=", "&");
    let form = format!(
        "grant_type=authorization_code&code={code}&redirect_uri={REDIRECT_URI}&code_verifier={VERIFIER}\
         &client_id={}&client_secret={}",
        app.id, app.secret
    );
    let request = Request::post("/token").header("content-type", FORM_CONTENT_TYPE);
    let request = request.header("dpop", dpop_proof(&key, "/token", None));
    let tokens = Browser::new(&world).send(request, form).await.expect(200).json();
    let token = tokens["access_token"].as_str().expect("a token");

    let request = || Request::post("/userinfo").header("authorization", format!("DPoP {token}"));
    let proven = request().header("dpop", dpop_proof(&key, "/userinfo", Some(token)));
    Browser::new(&world).send(request(), String::new()).await.expect(401);
    assert!(Browser::new(&world).send(proven, String::new()).await.expect(200).json()["sub"].is_string());
}

#[tokio::test]
async fn pages_escape_the_login_hint_the_state_and_a_mistyped_username() {
    const MARKUP: &str = "\"><evil>";
    let world = TestNode::start_with_admin(&[]).await;
    let (app, mut bob) = app_and_browser(&world).await;
    let hostile = serde_urlencoded::to_string([("state", MARKUP), ("login_hint", MARKUP)]).expect("pairs");
    let query = format!("{}&{hostile}", app.authorize_query());
    let unregistered = authorize_query(&app.id, &format!("https://other.example/{MARKUP}"));

    let mut visitor = Browser::new(&world);
    for page in [
        visitor.get(&format!("/ui/sign-in?{query}")).await.expect(200),
        visitor.sign_in("to=/ui/account", MARKUP, "mistyped").await.expect(400),
        visitor.get(&format!("/authorize?{unregistered}")).await.expect(400),
        visitor.sign_in(&format!("to=/ui/{MARKUP}"), "bob", "alice123").await,
        bob.get(&format!("/authorize?{query}&response_mode=form_post")).await.expect(200),
    ] {
        assert!(!html(&page).contains("<evil"), "{page:?}");
    }
}

#[tokio::test]
async fn pushed_request_with_prompt_login_yields_a_code_after_a_new_sign_in() {
    let world = TestNode::start_with_admin(&[]).await;
    let (app, mut bob) = app_and_browser(&world).await;
    let form = format!("{}&prompt=login&client_secret={}", app.authorize_query(), app.secret);
    let pushed = world.post_form("/par", None, &form).await.expect(201).json();
    let uri = pushed["request_uri"].as_str().expect("a request URI");

    let redirect = bob.get(&format!("/authorize?client_id={}&request_uri={uri}", app.id)).await.expect(303);
    let request = form_value(&bob.page(redirect.header("location")).await, "request").replace("&#38;", "&");
    let page = html(&bob.sign_in(&request, "bob", "alice123").await.expect(200)).replace("&#38;", "&");

    let back = bob.get(between(&page, "0;url=", "\"")).await.expect(303);
    assert!(back.header("location").starts_with(&format!("{REDIRECT_URI}?code=")), "{back:?}");
}

#[tokio::test]
async fn revoking_an_mcp_clients_access_ends_its_tokens() {
    let world = TestNode::start_with_admin(&[]).await;
    let server = json!({ "client_name": "Tools", "mcp_resource": "https://tools.example/mcp" });
    let server = world.admin_ok("POST", "clients", server).await;
    let metadata = json!({ "redirect_uris": [REDIRECT_URI] });
    let registered = Browser::new(&world).json("/register", metadata).await.expect(201).json();
    let id = registered["client_id"].as_str().expect("an ID");

    let mut bob = world.browser_for("bob").await;
    let query = authorize_query(id, REDIRECT_URI);
    let request = form_value(&bob.page(&format!("/ui/consent?{query}")).await, "request").replace("&#38;", "&");
    let allowed = bob.post("/ui/consent", &[("request", &request), ("answer", "allow")]).await.expect(200);
    let back = bob.get(&between(&html(&allowed), "0;url=", "\"").replace("&#38;", "&")).await.expect(303);

    let code = between(back.header("location"), "?code=", "&");
    let form = format!(
        "grant_type=authorization_code&client_id={id}&code={code}&redirect_uri={REDIRECT_URI}&code_verifier={VERIFIER}"
    );
    let tokens = world.post_form("/token", None, &form).await.expect(200).json();
    let introspection = json!({
        "client_id": server["client_id"], "client_secret": server["client_secret"], "token": tokens["access_token"],
    });
    let introspection = serde_urlencoded::to_string(introspection).expect("pairs");
    assert_eq!(world.post_form("/introspect", None, &introspection).await.json()["active"], true);

    world.json("DELETE", &format!("/api/admin/users/bob/apps/{}", mcp_client_key(id)), None).await.expect(204);

    let token = tokens["refresh_token"].as_str().expect("a refresh token");
    let refresh = format!("grant_type=refresh_token&client_id={id}&refresh_token={token}");
    world.post_form("/token", None, &refresh).await.expect_error(400, "invalid_grant");
    assert_eq!(world.post_form("/introspect", None, &introspection).await.json()["active"], false);
}

#[tokio::test]
async fn session_status_is_never_cached() {
    let world = TestNode::start_proxied(&[]).await;
    for (mut browser, status) in [(world.browser_for("bob").await, 200), (Browser::new(&world), 401)] {
        let response = browser.get("/api/auth/session").await.expect(status);
        assert_eq!(response.header("cache-control"), "no-store");
    }
}
