//! The URLs of a Keycloak realm, from turning them on to turning them off, as keycloak-js and the adapters use them.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::oauth::{MAX_FORM_BYTES, pkce_challenge};

use crate::common::app::VERIFIER;
use crate::common::browser::{Browser, ISSUER, html};
use crate::common::{FORM_CONTENT_TYPE, TEST_TIMEOUT, TestNode, TestResponse};

const SETTINGS: &str = "/api/admin/settings/keycloak";
const REALM: &str = "https://id.example/realms/acme";
const DISCOVERY: &str = "/realms/acme/.well-known/openid-configuration";
const SHOP: &str = "https://shop.example";
const API_CREDENTIALS: &str = "client_id=api&client_secret=a-secret-that-an-administrator-gave";

fn endpoint(name: &str) -> String {
    format!("/realms/acme/protocol/openid-connect/{name}")
}

fn text<'a>(tokens: &'a Value, name: &str) -> &'a str {
    tokens[name].as_str().unwrap_or_else(|| panic!("{name} is missing"))
}

/// The header (0) or the claims (1) of a JWT.
fn jwt_part(token: &str, index: usize) -> Value {
    let bytes = URL_SAFE_NO_PAD.decode(token.split('.').nth(index).expect("a JWT")).expect("base64url");
    serde_json::from_slice(&bytes).expect("JSON")
}

/// Opens a realm's page, and follows its redirect to the cluster's issuer.
async fn open_realm_page(browser: &mut Browser<'_>, path: &str) -> TestResponse {
    let redirect = browser.get(path).await.expect(303);
    browser.get(redirect.header("location").strip_prefix(ISSUER).expect("the cluster's issuer")).await
}

fn authorization_url(redirect_uri: &str) -> String {
    format!(
        "{}?client_id=shop&redirect_uri={redirect_uri}&response_mode=fragment&response_type=code&scope=openid+roles&\
         nonce=n1&kc_idp_hint=github&code_challenge_method=S256&code_challenge={}",
        endpoint("auth"),
        pkce_challenge(VERIFIER)
    )
}

async fn sign_in(browser: &mut Browser<'_>) -> Value {
    let back = open_realm_page(browser, &authorization_url(&format!("{SHOP}/cart"))).await.expect(303);
    let response = back.header("location").strip_prefix(&format!("{SHOP}/cart#")).expect("a fragment");
    let response: BTreeMap<String, String> = serde_urlencoded::from_str(response).expect("pairs");
    assert_eq!(response["iss"], REALM);
    let form = format!(
        "grant_type=authorization_code&client_id=shop&redirect_uri={SHOP}/cart&code_verifier={VERIFIER}&code={}",
        response["code"]
    );
    let request = Request::post(endpoint("token")).header("content-type", FORM_CONTENT_TYPE).header("origin", SHOP);
    let answer = browser.send(request, form).await.expect(200);
    assert_eq!(answer.header("access-control-allow-origin"), SHOP);
    assert_eq!(answer.header("access-control-allow-credentials"), "true");
    answer.json()
}

async fn refresh(world: &TestNode, path: &str, tokens: &Value) -> TestResponse {
    let form = format!("grant_type=refresh_token&client_id=shop&refresh_token={}", text(tokens, "refresh_token"));
    world.post_form(path, None, &form).await
}

async fn introspect(world: &TestNode, path: &str, tokens: &Value) -> Value {
    world
        .post_form(path, None, &format!("{API_CREDENTIALS}&token={}", text(tokens, "access_token")))
        .await
        .expect(200)
        .json()
}

/// A node with the public app `shop` from Keycloak, the native service `api`, and roles for bob.
async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[("SYMBOLON_TOKENS__ID_TOKEN_ALGORITHMS", "ES256,RS256")]).await;
    let shop = json!({
        "client_id": "shop",
        "client_name": "Shop",
        "token_endpoint_auth_method": "none",
        "redirect_uris": [format!("{SHOP}/*")],
        "post_logout_redirect_uris": [format!("{SHOP}/*")],
        "id_token_signed_response_alg": "RS256",
        "keycloak_realm": "acme",
    });
    let api =
        json!({ "client_id": "api", "client_name": "API", "client_secret": API_CREDENTIALS.rsplit('=').next() });
    for app in [shop, api] {
        world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
    }
    let roles = json!({ "claims": { "realm_roles": ["staff"], "client_roles": ["api:read"] } });
    world.json("PATCH", "/api/admin/users/bob", Some(roles)).await.expect(204);
    tokio::time::timeout(TEST_TIMEOUT, wait_for_rsa_key(&world)).await.expect("the node generates its RS256 key");
    world
}

async fn wait_for_rsa_key(world: &TestNode) {
    let is_usable = |key: &Value| key["alg"] == "RS256" && key["stage"] == "active";
    loop {
        let list = world.admin_get("keys").await;
        if list["keys"].as_array().is_some_and(|keys| keys.iter().any(is_usable)) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn verify_documents(world: &TestNode) {
    for prefix in ["", "/auth"] {
        let metadata = world.get(&format!("{prefix}{DISCOVERY}")).await.expect(200).json();
        assert_eq!(metadata["issuer"], REALM);
        assert_eq!(metadata["token_endpoint"], format!("{ISSUER}{}", endpoint("token")));
        assert_eq!(world.get(&format!("{prefix}/realms/acme/")).await.expect(200).json()["realm"], "acme");
        let keys = world.get(&format!("{prefix}{}", endpoint("certs"))).await.expect(200).json();
        assert_eq!(keys, world.get("/jwks").await.json());
    }
    assert_eq!(world.get("/realms/acme/account/").await.header("location"), format!("{ISSUER}/ui/account"));
    for frame in ["3p-cookies/step1.html", "login-status-iframe.html"] {
        let page = world.get(&endpoint(frame)).await.expect(200);
        assert!(html(&page).contains("postMessage") && !page.headers.contains_key("x-frame-options"), "{frame}");
    }
    for path in ["/realms/other/protocol/openid-connect/certs", "/realms/acme/jwks", "/auth/jwks"] {
        world.get(path).await.expect(404);
    }
    for name in ["token", "token/introspect", "revoke", "auth/device", "ext/par/request", "logout"] {
        world
            .post_form(&endpoint(name), None, "client_id=absent&refresh_token=a")
            .await
            .expect_error(401, "invalid_client");
    }
    world.post_form(&endpoint("logout"), None, &"a".repeat(MAX_FORM_BYTES + 1)).await.expect(413);
    assert_eq!(world.get("/.well-known/openid-configuration").await.json()["issuer"], ISSUER);
    let native = world
        .post_form("/token", None, &format!("grant_type=client_credentials&{API_CREDENTIALS}"))
        .await
        .expect(200)
        .json();
    assert_eq!(jwt_part(text(&native, "access_token"), 0)["typ"], "at+jwt");
    assert_eq!(jwt_part(text(&native, "access_token"), 1)["iss"], ISSUER);
}

async fn verify_tokens(browser: &mut Browser<'_>, tokens: &Value) {
    assert_eq!(tokens["scope"], "email openid profile");
    assert!(tokens["refresh_expires_in"].as_u64().is_some_and(|seconds| seconds > 0), "{tokens}");
    for (name, kind) in [("id_token", "ID"), ("access_token", "Bearer"), ("refresh_token", "Refresh")] {
        let claims = jwt_part(text(tokens, name), 1);
        assert_eq!([&claims["iss"], &claims["typ"], &claims["azp"]], [REALM, kind, "shop"], "{name}");
        assert_eq!(claims["sid"], text(tokens, "session_state"), "{name}");
    }
    let access = text(tokens, "access_token");
    assert_eq!([&jwt_part(access, 0)["typ"], &jwt_part(access, 0)["alg"]], ["JWT", "RS256"]);
    let request = Request::get(endpoint("userinfo")).header("authorization", format!("Bearer {access}"));
    let userinfo = browser.send(request, String::new()).await.expect(200).json();
    let introspection = introspect(browser.world, &endpoint("token/introspect"), tokens).await;
    assert_eq!(introspection["iss"], REALM);
    for claims in [jwt_part(access, 1), userinfo, introspection] {
        assert_eq!(claims["preferred_username"], "bob");
        assert_eq!(claims["realm_access"], json!({ "roles": ["staff"] }));
        assert_eq!(claims["resource_access"], json!({ "api": { "roles": ["read"] } }));
    }
}

/// Ends a grant by revocation, and a session by each kind of logout.
async fn verify_sign_outs(bob: &mut Browser<'_>) {
    let (world, token) = (bob.world, endpoint("token"));
    let tokens = sign_in(bob).await;
    let form = format!("client_id=shop&token={}", text(&tokens, "refresh_token"));
    world.post_form(&endpoint("revoke"), None, &form).await.expect(200);
    assert_eq!(introspect(world, "/introspect", &tokens).await["active"], false);
    world
        .post_form(&endpoint("logout"), None, &form.replace("&token", "&refresh_token"))
        .await
        .expect_error(400, "invalid_grant");

    let tokens = sign_in(bob).await;
    let hint = format!("id_token_hint={}&post_logout_redirect_uri={SHOP}/bye", text(&tokens, "id_token"));
    assert_eq!(
        open_realm_page(bob, &format!("{}?{hint}", endpoint("logout"))).await.header("location"),
        format!("{SHOP}/bye")
    );
    refresh(world, &token, &tokens).await.expect_error(400, "invalid_grant");
    world.post_form(&endpoint("logout"), None, &hint).await.expect(307);

    bob.password("bob").await.expect(200);
    let tokens = sign_in(bob).await;
    let form = format!("refresh_token={}", text(&tokens, "refresh_token"));
    world
        .post_form(&endpoint("logout"), None, &format!("{form}&{API_CREDENTIALS}"))
        .await
        .expect_error(400, "unauthorized_client");
    world.post_form(&endpoint("logout"), None, &format!("{form}&client_id=shop")).await.expect(204);
    refresh(world, &token, &tokens).await.expect_error(400, "invalid_grant");
    bob.get("/api/auth/session").await.expect(401);
}

#[tokio::test]
async fn realm_urls_serve_an_unchanged_app_until_they_are_turned_off() {
    let world = start_node().await;
    world.get(DISCOVERY).await.expect(404);
    let too_many: Vec<String> = (0..17).map(|number| format!("realm{number}")).collect();
    for values in [json!({ "realms": ["a/b"] }), json!({ "realms": too_many }), json!({ "base_url": REALM })] {
        world.json("PUT", SETTINGS, Some(json!({ "values": values }))).await.expect(400);
    }
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/settings/keycloak", &[("realms", "acme"), ("action", "save")]).await.expect(303);
    let mut bob = world.browser_for("bob").await;
    verify_documents(&world).await;
    for page in ["/ui/apps/shop", "/ui/apps/shop/settings"] {
        assert!(html(&alice.get(page).await.expect(200)).contains("acme"), "{page}");
    }
    open_realm_page(&mut bob, &authorization_url("https://shop.example.other.example/")).await.expect(400);
    let tokens = sign_in(&mut bob).await;
    verify_tokens(&mut bob, &tokens).await;
    let tokens = refresh(&world, &endpoint("token"), &tokens).await.expect(200).json();
    verify_tokens(&mut bob, &tokens).await;
    verify_sign_outs(&mut bob).await;

    bob.password("bob").await.expect(200);
    let tokens = sign_in(&mut bob).await;
    let moved = json!({ "values": { "base_url": "https://sso.example/auth/" } });
    world.json("PATCH", SETTINGS, Some(moved)).await.expect(200);
    assert_eq!(world.get(DISCOVERY).await.json()["issuer"], "https://sso.example/auth/realms/acme");

    world.json("DELETE", SETTINGS, None).await;
    for path in [DISCOVERY.to_owned(), endpoint("certs"), endpoint("auth"), endpoint("login-status-iframe.html")] {
        world.get(&path).await.expect(404);
    }
    refresh(&world, &endpoint("token"), &tokens).await.expect(404);
    let renewed = refresh(&world, "/token", &tokens).await.expect(200).json();
    assert_eq!(jwt_part(text(&renewed, "id_token"), 1)["iss"], ISSUER);
    assert_eq!(introspect(&world, "/introspect", &renewed).await["iss"], ISSUER);
    assert_eq!(introspect(&world, "/introspect", &tokens).await["active"], true);
    world
        .post_form("/revoke", None, &format!("client_id=shop&token={}", text(&tokens, "access_token")))
        .await
        .expect(200);
    assert_eq!(introspect(&world, "/introspect", &tokens).await["active"], false);
}
