//! Second factors and passkeys over HTTP, using the requests that a browser or the CLI would send.

use std::time::Duration;

use data_encoding::{BASE32_NOPAD, BASE64URL_NOPAD};
use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::login::totp;
use symbolon_core::oauth::pkce_challenge;

use crate::common::app::TestApp;
use crate::common::browser::{Browser, ISSUER, between, form_value, html};
use crate::common::offset_clock::real_time;
use crate::common::process::{bounded_command, output_with_input};
use crate::common::smtp::{PLAIN, Smtp};
use crate::common::{self, FORM_CONTENT_TYPE, TestNode, TestResponse};
use crate::software_key::SoftwareKey;

/// Enrolls an authenticator app for bob, and returns the TOTP secret and the recovery codes.
pub async fn enroll_totp(browser: &mut Browser<'_>) -> (Vec<u8>, Vec<String>) {
    let page = browser.post("/ui/account/authenticator", &[]).await.expect(200);
    assert_eq!(page.header("cache-control"), "no-store");
    let page = html(&page);
    assert!(page.contains("<svg") && !page.contains("<?xml"), "a picture within the page");
    let (_, shown) = page.split_once("Enter this key in the app: <code>").expect("the secret as text");
    let shown = shown.split('<').next().expect("it ends").replace(' ', "");
    let secret = BASE32_NOPAD.decode(shown.as_bytes()).expect("base32");
    let hidden = form_value(&page, "hidden");
    let wrong = browser.post("/ui/account/authenticator/confirm", &[("hidden", &hidden), ("code", "12")]).await;
    assert!(html(&wrong.expect(400)).contains("The code is incorrect"));
    let form = [("hidden", hidden.as_str()), ("code", &totp::code(&secret, real_time()))];
    let codes = html(&browser.post("/ui/account/authenticator/confirm", &form).await.expect(200));
    let (_, codes) = codes.split_once("<pre id=\"codes\">").expect("recovery codes");
    let codes: Vec<String> = codes.split("</pre>").next().expect("it ends").lines().map(str::to_owned).collect();
    (secret, codes.into_iter().filter(|code| !code.is_empty()).collect())
}

#[tokio::test]
async fn password_alone_is_insufficient_after_totp_enrollment() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let mut browser = Browser::new(&world);
    let first = browser.get("/ui/account").await.expect(303);
    assert_eq!(first.header("location"), "/ui/sign-in?to=/ui/account");
    let signed_in = html(&browser.password("bob").await.expect(200));
    assert!(signed_in.contains("0;url=/ui/account\""), "{signed_in}");
    assert!(html(&browser.get("/ui/account").await.expect(200)).contains("Two-factor authentication is off"));
    let (secret, codes) = enroll_totp(&mut browser).await;
    assert_eq!(codes.len(), 8);
    let account = html(&browser.get("/ui/account").await.expect(200));
    assert!(account.contains("You have 8 recovery codes left"), "the browser goes on: {account}");

    // The login API requires the second factor too, and counts codes in the same way.
    world.login("bob", "alice123").await.expect_error(401, "second_factor_required");
    let with_code = |code: &str| json!({ "username": "bob", "password": "alice123", "code": code });
    world.json("POST", "/api/auth/login", Some(with_code("12"))).await.expect_error(401, "bad_code");
    world.json("POST", "/api/auth/login", Some(with_code(&codes[0]))).await.expect(200);
    world.json("POST", "/api/auth/login", Some(with_code(&codes[0]))).await.expect_error(401, "bad_code");

    let mut other = Browser::new(&world);
    let half = other.password("bob").await.expect(303);
    assert_eq!(half.header("location"), "/ui/sign-in/second?to=/ui/account");
    assert!(!other.cookies.contains_key("symbolon_session") && other.cookies.contains_key("symbolon_ticket"));
    assert_eq!(other.get("/ui/account").await.expect(303).header("location"), "/ui/sign-in?to=/ui/account");
    assert!(
        html(&other.get(half.header("location")).await.expect(200))
            .contains("code for <b>bob</b> from your authenticator app")
    );
    // Another user can start a new sign-in in the same browser.
    let code_page = other.page(half.header("location")).await;
    let restarted = other.page(between(&code_page, "class=\"nb\" href=\"", "\"")).await;
    assert!(restarted.contains("0;url=/ui/sign-in?to=/ui/account\""), "{restarted}");
    assert!(!other.cookies.contains_key("symbolon_ticket"));
    other.password("bob").await.expect(303);
    let mut form = [("request", "to=/ui/account"), ("trust", "on"), ("code", "000000")];
    assert!(html(&other.post("/ui/sign-in/second", &form).await.expect(400)).contains("The code is incorrect"));
    form[2].1 = &codes[1];
    other.post("/ui/sign-in/second", &form).await.expect(200);
    other.get("/ui/account").await.expect(200);
    assert!(other.cookies.contains_key("symbolon_trusted") && !other.cookies.contains_key("symbolon_ticket"));
    // A trusted browser skips the second factor only for apps. The account page asks every time.
    assert!(other.password("bob").await.expect(303).header("location").starts_with("/ui/sign-in/second"));

    // An administrator can see that a factor exists and can remove it, but cannot read it.
    let shown = world.json("GET", "/api/admin/users/bob", None).await.expect(200);
    assert_eq!(shown.json()["has_second_factor"], true);
    let text = BASE32_NOPAD.encode(&secret);
    assert!(!String::from_utf8_lossy(&shown.body).contains(&text));
    world.json("DELETE", "/api/admin/users/bob/factors", None).await.expect(204);
    assert_eq!(other.get("/ui/account").await.expect(303).header("location"), "/ui/sign-in?to=/ui/account");
    world.login("bob", "alice123").await.expect(403);
}

#[tokio::test]
async fn wrong_codes_count_like_wrong_passwords() {
    let world = TestNode::start_plain().await;
    let mut browser = world.browser_for("bob").await;
    enroll_totp(&mut browser).await;
    let wrong = |code: &str| json!({ "username": "bob", "password": "alice123", "code": code });
    for _ in 0..9 {
        world.json("POST", "/api/auth/login", Some(wrong("000000"))).await.expect_error(401, "bad_code");
    }
    world.login("bob", "guessed").await.expect_error(401, "bad_credentials");
    world.login("bob", "alice123").await.expect_error(429, "too_many_guesses");
}

#[tokio::test]
async fn wrong_passwords_and_codes_on_the_pages_count_together() {
    let world = TestNode::start_proxied(&[]).await;
    let (_, codes) = enroll_totp(&mut world.browser_for("bob").await).await;
    let mut pending = Browser::new(&world);
    pending.password("bob").await.expect(303);

    // Each attempt uses a copy of the browser, so that a success does not make it a known browser.
    let signs_in = async |code: &str, recovers: &str| {
        let mut browser = pending.clone();
        let form = [("request", "to=/ui/account"), ("code", code), ("recovers", recovers)];
        browser.post("/ui/sign-in/second", &form).await;
        browser.cookies.contains_key("symbolon_session")
    };
    for _ in 0..3 {
        Browser::new(&world).sign_in("to=/ui/account", "bob", "guessed").await.expect(400);
        assert!(!signs_in("no code", "").await);
        assert!(!signs_in("no code", "on").await);
    }
    assert!(signs_in(&codes[0], "on").await, "nine guesses lock out no user");

    assert!(!signs_in("no code", "").await);
    assert!(!signs_in(&codes[1], "on").await, "a correct code is rejected after ten guesses");
}

#[tokio::test]
async fn browser_is_trusted_only_on_request() {
    let world = TestNode::start_proxied(&[]).await;
    let (_, codes) = enroll_totp(&mut world.browser_for("bob").await).await;

    let mut browser = Browser::new(&world);
    browser.password("bob").await.expect(303);
    browser.post("/ui/sign-in/second", &[("request", "to=/ui/account"), ("code", &codes[0])]).await.expect(200);
    assert!(!browser.cookies.contains_key("symbolon_trusted"));
}

#[tokio::test]
async fn a_passkey_is_added_and_signs_in() {
    let world = TestNode::start_proxied(&[]).await;
    let mut browser = Browser::new(&world);
    let page = browser.get("/ui/sign-in?to=/ui/account").await.expect(200);
    assert!(html(&page).contains("data-passkey"));
    assert!(
        page.header("content-security-policy").contains("connect-src 'self'"),
        "else the script gets no challenge"
    );
    browser.password("bob").await.expect(200);
    let mut key = SoftwareKey::new(7, "id.example");
    let options = browser.json("/ui/account/passkeys", json!({})).await.expect(200).json();
    let made = json!({ "name": "Laptop <1>", "credential": key.create_json(&options) });
    let added = browser.json("/ui/account/passkeys/answer", made).await.expect(200).json();
    let page = html(&browser.get(added["next"].as_str().expect("a page")).await.expect(200));
    assert!(page.contains("Laptop &#60;1&#62;") && page.contains("Passkey added."));

    let mut other = Browser::new(&world);
    let options = other.json("/ui/sign-in/passkey", json!({})).await.expect(200).json();
    let shown = json!({ "request": "to=/ui/account", "credential": key.get_json(&options) });
    let mut stranger = Browser::new(&world);
    stranger.json("/ui/sign-in/passkey", json!({})).await.expect(200);
    stranger.json("/ui/sign-in/passkey/answer", shown.clone()).await.expect_error(401, "bad_passkey");
    let next = other.json("/ui/sign-in/passkey/answer", shown.clone()).await.expect(200).json();
    assert_eq!(next["next"], "/ui/account");
    other.get("/ui/account").await.expect(200);
    other.json("/ui/sign-in/passkey/answer", shown).await.expect_error(401, "bad_passkey");

    let removed =
        other.post("/ui/account/passkeys/remove", &[("remove", &form_value(&page, "remove"))]).await.expect(303);
    assert_eq!(removed.header("location"), "/ui/account?done=passkey-removed");
    assert!(!html(&other.get("/ui/account").await.expect(200)).contains("Laptop &#60;1"));
}

/// Bob adds a passkey and signs in with it.
async fn use_passkey(world: &TestNode, key: &mut SoftwareKey, forged: Option<&SoftwareKey>) {
    let mut browser = world.browser_for("bob").await;
    let options = browser.json("/ui/account/passkeys", json!({})).await.expect(200).json();
    let made = json!({ "name": "", "credential": key.create_json(&options) });
    browser.json("/ui/account/passkeys/answer", made).await.expect(200);
    let mut other = Browser::new(world);
    let options = other.json("/ui/sign-in/passkey", json!({})).await.expect(200).json();
    let answer = |key: &SoftwareKey| json!({ "request": "to=/ui/account", "credential": key.get_json(&options) });
    if let Some(forged) = forged {
        other.json("/ui/sign-in/passkey/answer", answer(forged)).await.expect_error(401, "bad_passkey");
    }
    other.json("/ui/sign-in/passkey/answer", answer(key)).await.expect(200);
    other.get("/ui/account").await.expect(200);
}

#[tokio::test]
async fn passkeys_with_real_keys_of_each_algorithm_sign_in() {
    let world = TestNode::start_proxied(&[]).await;
    let crypto = symbolon_server::crypto::provider::production();
    for (fill, algorithm) in [(1, JwsAlgorithm::EdDsa), (2, JwsAlgorithm::Rs256)] {
        let mut keys = Vec::new();
        while keys.len() < 2 {
            match crypto.jws.generate(algorithm, &*crypto.random) {
                Some(private) => keys.push(crypto.jws.signing_key(algorithm, &private).expect("it was just made")),
                // An RSA key is made in the background.
                None => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
        let mut keys = keys.into_iter().map(|key| SoftwareKey::with_key(fill, "id.example", key));
        let (mut own, mut forged) = (keys.next().expect("two"), keys.next().expect("two"));
        forged.handle = None;
        use_passkey(&world, &mut own, Some(&forged)).await;
    }
    use_passkey(&world, &mut SoftwareKey::new(3, "id.example"), None).await;
}

#[tokio::test]
async fn user_changes_password_and_signs_out_everywhere() {
    let world = TestNode::start_plain().await;
    let (mut here, mut there) = (Browser::new(&world), Browser::new(&world));
    here.password("bob").await.expect(200);
    there.password("bob").await.expect(200);
    let short = here.post("/ui/account/password", &[("new", "short")]).await.expect(400);
    assert!(html(&short).contains("at least 12 characters"));
    let forged = Request::post("/ui/account/password")
        .header("content-type", FORM_CONTENT_TYPE)
        .header("origin", "https://evil.example");
    here.send(forged, "new=a-much-longer-one".into()).await.expect_error(403, "foreign_origin");
    let changed = here.post("/ui/account/password", &[("new", "a much longer one")]).await.expect(303);
    assert!(html(&here.get(changed.header("location")).await.expect(200)).contains("Password changed."));
    there.get("/ui/account").await.expect(303);
    world.login("bob", "alice123").await.expect_error(401, "bad_credentials");
    world.login("bob", "a much longer one").await.expect(200);
    assert!(html(&here.post("/ui/account/sign-out", &[]).await.expect(200)).contains("You are signed out"));
    here.get("/ui/account").await.expect(303);
    world.json("GET", "/api/auth/session", None).await.expect_error(401, "invalid_session");
}

#[tokio::test]
async fn sign_in_never_redirects_to_another_site() {
    let world = TestNode::start_plain().await;
    for elsewhere in [
        "to=//evil.example",
        "to=https://evil.example",
        "to=/ui/\\evil",
        "to=/\t/evil.example",
        "to=/authorize",
        "to=/ui/a&b=c",
    ] {
        let mut browser = Browser::new(&world);
        let form = [("request", elsewhere), ("username", "bob"), ("password", "alice123")];
        let page = html(&browser.post("/ui/sign-in", &form).await);
        let next = page.split_once("0;url=").map(|(_, next)| next.split('"').next().unwrap_or_default());
        assert!(next.is_none_or(|next| next.starts_with("/authorize?")), "{elsewhere}: {next:?}");
    }
}

#[tokio::test]
async fn passkey_sign_in_never_continues_at_another_site() {
    let world = TestNode::start_proxied(&[]).await;
    let mut key = SoftwareKey::new(7, "id.example");
    use_passkey(&world, &mut key, None).await;

    for request in ["to=//evil.example", "to=https://evil.example", "https://evil.example", "//evil.example"] {
        let mut browser = Browser::new(&world);
        let options = browser.json("/ui/sign-in/passkey", json!({})).await.expect(200).json();
        let answer = json!({ "request": request, "credential": key.get_json(&options) });
        let response = browser.json("/ui/sign-in/passkey/answer", answer).await.expect(200).json();

        let next = response["next"].as_str().expect("a URL");
        assert!(next.starts_with("/ui/") || next.starts_with("/authorize?"), "{request}: {next}");
    }
}

#[tokio::test]
async fn app_learns_of_both_factors_and_can_lose_access() {
    const APP: &str = "https://app.example/back";
    const VERIFIER: &str = "a-verifier-of-forty-three-characters-or-more-1";
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let profile = json!({ "client_name": "Orders <Desk>", "redirect_uris": [APP], "consent_required": true });
    let created = world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201).json();
    let text = |name: &str| created[name].as_str().expect("it has one").to_owned();
    let (id, secret) = (text("client_id"), text("client_secret"));
    let query = format!(
        "client_id={id}&redirect_uri=https%3A%2F%2Fapp.example%2Fback&response_type=code&scope=openid&acr_values=2\
         &code_challenge={}&code_challenge_method=S256",
        pkce_challenge(VERIFIER)
    );
    let mut browser = world.browser_for("bob").await;
    let (_, codes) = enroll_totp(&mut browser).await;

    // The second step keeps the app's request, and the app learns that a second factor was used.
    let mut browser = Browser::new(&world);
    let form = [("request", query.as_str()), ("username", "bob"), ("password", "alice123")];
    let half = browser.post("/ui/sign-in", &form).await.expect(303);
    let page = html(&browser.get(half.header("location")).await.expect(200));
    assert!(page.contains("class=\"coin\" aria-hidden=\"true\">O<"), "the page shows the app: {page}");
    let logo = json!({ "logo_uri": "https://cdn.example/logo.png" });
    world.json("PATCH", &format!("/api/admin/clients/{id}"), Some(logo)).await.expect(200);
    let shows_logo = |page: crate::common::TestResponse| {
        let is_allowed = page.header("content-security-policy").contains("img-src 'self' https://cdn.example;");
        (html(&page).contains("src=\"https://cdn.example/logo.png\""), is_allowed)
    };
    assert_eq!(shows_logo(browser.get(half.header("location")).await), (true, true));
    let request = form_value(&page, "request").replace("&#38;", "&");
    let form = [("request", request.as_str()), ("trust", "on"), ("code", &codes[0])];
    let next = forward_url(&browser.post("/ui/sign-in/second", &form).await.expect(200));
    assert_eq!(shows_logo(browser.get("/ui/account").await), (false, false), "the app has no access yet");
    let asked = browser.get(&next).await.expect(303);
    let page = html(&browser.get(asked.header("location")).await.expect(200));
    let request = form_value(&page, "request").replace("&#38;", "&");
    let allowed = browser.post("/ui/consent", &[("request", &request), ("answer", "allow")]).await.expect(200);
    assert_eq!(shows_logo(browser.get("/ui/account").await), (true, true));
    let back = browser.get(&forward_url(&allowed)).await.expect(303);
    let (_, code) = back.header("location").split_once("?code=").expect("a code");
    let code = code.split('&').next().expect("it ends");
    let form = format!(
        "grant_type=authorization_code&code={code}&redirect_uri={APP}&code_verifier={VERIFIER}&client_id={id}&client_secret={secret}"
    );
    let tokens = world.post_form("/token", None, &form).await.expect(200).json();
    let claims = tokens["id_token"].as_str().and_then(|token| token.split('.').nth(1)).expect("a token");
    let claims: Value =
        serde_json::from_slice(&BASE64URL_NOPAD.decode(claims.as_bytes()).expect("it is")).expect("JSON");
    assert_eq!((&claims["acr"], &claims["amr"]), (&json!("2"), &json!(["pwd", "otp", "mfa"])));

    // In a trusted browser the password is enough for apps, and the app learns that, too.
    let form = [("request", query.as_str()), ("username", "bob"), ("password", "alice123")];
    browser.post("/ui/sign-in", &form).await.expect(200);
    let account = html(&browser.get("/ui/account").await.expect(200));
    assert!(account.contains("Orders &#60;Desk&#62;") && account.contains("Verify your identity"), "{account}");
    assert!(!account.contains("Turn off</button>"), "factors are changed only after a full sign-in");
    browser.post("/ui/account/second-step/stop", &[]).await.expect(303);
    world.login("bob", "alice123").await.expect_error(401, "second_factor_required");

    browser.post("/ui/account/apps/remove", &[("remove", &id)]).await.expect(303);
    assert!(!html(&browser.get("/ui/account").await.expect(200)).contains("Orders"));
    let ask = Request::get("/userinfo")
        .header("authorization", format!("Bearer {}", tokens["access_token"].as_str().expect("one")));
    world.send(ask.body(Full::default()).expect("a request")).await.expect(401);
    assert!(
        browser.get(&format!("/authorize?{query}")).await.expect(303).header("location").starts_with("/ui/consent")
    );
}

#[tokio::test]
async fn trusted_browser_gets_no_password_tokens_and_makes_no_sensitive_changes() {
    let world = TestNode::start_with_admin(&[("SYMBOLON_TOKENS__PASSWORD_LOGIN", "wiki")]).await;
    let profile = json!({ "client_id": "wiki", "client_name": "Wiki", "redirect_uris": ["https://wiki.example/"] });
    let query = TestApp::register(&world, profile).await.authorize_query();
    let (_, codes) = enroll_totp(&mut world.browser_for("alice").await).await;

    let mut alice = Browser::new(&world);
    alice.password("alice").await.expect(303);
    let form = [("request", "to=/ui/account"), ("trust", "on"), ("code", &codes[0])];
    alice.post("/ui/sign-in/second", &form).await.expect(200);
    alice.json("/api/admin/clients/wiki/secret", json!({})).await.expect(200);
    alice.cookies.remove("symbolon_session");

    let credentials = json!({ "username": "alice", "password": "alice123" });
    alice.json("/api/login", credentials).await.expect_error(401, "second_factor_required");

    // The sign-in to an app skips the second factor, so its session cannot rotate a secret.
    alice.sign_in(&query, "alice", "alice123").await.expect(200);
    alice.json("/api/admin/clients/wiki/secret", json!({})).await.expect(403);
    let redirect = alice.post("/ui/apps/wiki/secret", &[]).await.expect(303);
    assert!(redirect.header("location").starts_with("/ui/sign-in"), "{redirect:?}");
}

#[tokio::test]
async fn the_command_asks_for_the_code() {
    let world = TestNode::start_plain().await;
    let mut browser = world.browser_for("alice").await;
    let (_, codes) = enroll_totp(&mut browser).await;
    let (url, home) = (format!("http://{}", world.node.address), world.dir.path().to_owned());
    let log_in = async |input: String| {
        let mut command = bounded_command(&["login", "--user", "alice", "--url", &url]);
        command.env("XDG_STATE_HOME", &home);
        let run = move || output_with_input(&mut command, input.as_bytes());
        let output = tokio::task::spawn_blocking(run).await.expect("it ends");
        (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let (is_in, why) = log_in("alice123\n".into()).await;
    assert!(!is_in && why.contains("the code is incorrect"), "{why}");
    let (is_in, why) = log_in(format!("alice123\n{}\n", codes[0])).await;
    assert!(is_in, "{why}");
}

#[tokio::test]
async fn password_grant_is_limited_to_users_without_a_second_factor() {
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_TOKENS__PASSWORD_LOGIN", "a-client")];
    let world = TestNode::start_in(common::init_node_dir(), &environment).await;
    let mut browser = world.browser_for("bob").await;
    enroll_totp(&mut browser).await;
    let body = json!({ "username": "bob", "password": "alice123" });
    world.json("POST", "/api/login", Some(body)).await.expect_error(401, "second_factor_required");
}

/// The address to which a page forwards automatically.
fn forward_url(page: &TestResponse) -> String {
    let html = html(page).replace("&#38;", "&");
    let (_, next) = html.split_once("0;url=").expect("it goes on");
    next.split('"').next().expect("it ends").to_owned()
}

async fn expect_notification(server: &mut Smtp, events: &[&str]) {
    let mail = server.next_mail().await;
    let [text, _] = mail.parts();
    assert_eq!(mail.to, "TO:<robert@example.org>");
    assert!(events.iter().all(|event| text.contains(event)), "{events:?}: {text}");
}

#[tokio::test]
async fn each_factor_change_sends_one_email_and_a_sign_in_sends_none() {
    let dir = common::init_node_dir();
    let mut server = Smtp::start(&dir.path().join("node/tls"), PLAIN).await;
    let url = server.url();
    let options = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_CLUSTER__ISSUER", ISSUER),
        ("SYMBOLON_MAIL__SERVER", url.as_str()),
        ("SYMBOLON_MAIL__FROM", "login@example.org"),
    ];
    let world = TestNode::start_in(dir, &options).await;
    world.login("alice", "alice123").await.expect(200);
    let address = json!({ "email": "robert@example.org", "email_verified": true });
    world.json("PATCH", "/api/admin/users/bob", Some(address)).await.expect(204);
    let settings = json!({ "values": { "notify_credential_changes": true } });
    world.json("PATCH", "/api/admin/settings/accounts", Some(settings)).await.expect(200);

    let mut bob = world.browser_for("bob").await;
    let (_, codes) = enroll_totp(&mut bob).await;
    expect_notification(&mut server, &["app was set up", "recovery codes were created"]).await;

    // This rewrites the stored recovery codes. An email about it would arrive before the next one.
    let mut bob = Browser::new(&world);
    bob.password("bob").await.expect(303);
    bob.post("/ui/sign-in/second", &[("request", "to=/ui/account"), ("code", &codes[0])]).await.expect(200);

    let options = bob.json("/ui/account/passkeys", json!({})).await.expect(200).json();
    let passkey = json!({ "name": "Laptop", "credential": SoftwareKey::new(7, "id.example").create_json(&options) });
    bob.json("/ui/account/passkeys/answer", passkey).await.expect(200);
    expect_notification(&mut server, &["passkey was added"]).await;
    bob.post("/ui/account/recovery-codes", &[]).await.expect(200);
    expect_notification(&mut server, &["recovery codes were created"]).await;
    world.json("DELETE", "/api/admin/users/bob/factors", None).await.expect(204);
    expect_notification(&mut server, &["app was removed", "passkeys were removed", "turned off or reset"]).await;
    assert!(server.is_empty());
}
