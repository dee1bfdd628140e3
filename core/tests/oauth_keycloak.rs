//! Apps from Keycloak: which issuer they receive and may name, their roles and scopes, and their wildcards.

use serde_json::{Value as Json, json};
use symbolon_core::admin::EditClient;
use symbolon_core::oauth::{Authorization, Authorize, LogoutOutcome, SendLogoutTokens, SignOut, TokenReply};
use symbolon_core::request::{Outcome, Refusal, Work};
use symbolon_core::state::{Client, ClientAuthMethod, EntryId, Profile, SettingValue, StoredSection};

use crate::oauth_fixture::flow::{Flow, now_plus_s};
use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::*;

const REALM: &str = "https://sso.example/auth/realms/acme";
const OTHER_REALM: &str = "https://sso.example/auth/realms/other";

/// Serves two realms, and moves the app `web` into the first.
fn flow(change: impl FnOnce(&mut Client)) -> Flow {
    let (mut flow, mut section) = (Flow::new(), StoredSection::default());
    section.settings.values.extend([
        ("realms".to_owned(), SettingValue::List(vec!["acme".into(), "other".into()])),
        ("base_url".to_owned(), SettingValue::Text("https://sso.example/auth".into())),
    ]);
    flow.world.put("keycloak", &section);
    flow.world.edit_client("web", |web| {
        web.keycloak_realm = Some("acme".into());
        web.grants.insert("client_credentials".into());
        change(web);
    });
    flow
}

fn list(items: &[&str]) -> Vec<String> {
    items.iter().map(|item| (*item).to_owned()).collect()
}

fn tokens(flow: &mut Flow) -> TokenReply {
    let question = Authorize::new(&flow.query(""), Some(flow.cookie.clone().into()));
    let Outcome::Done { changes, .. } = flow.world.decide(&question) else { panic!("it is decided") };
    flow.apply(changes);
    let back = flow.redirect_params(&flow.query(""), true);
    assert_eq!(back[2], ("iss".to_owned(), REALM.to_owned()));
    flow.redeem(&back[0].1, "").expect("the code is valid")
}

#[test]
fn signed_userinfo_and_logout_tokens_have_the_realms_issuer() {
    let mut flow = flow(|web| {
        web.userinfo_signed_response_alg = Some("ES256".into());
        web.backchannel_logout_uri = Some("https://app.example/logout".into());
    });
    let tokens = tokens(&mut flow);
    let userinfo = flow.userinfo(&tokens).expect("the token is valid");
    assert_eq!(claims(userinfo.as_str().expect("a JWT"))["iss"], REALM);
    let sid = flow.session().sid;
    flow.world.view.entries.insert(now_plus_s(99_999), EntryId::session(sid), Default::default());
    let Outcome::Work(Work::SendLogoutToken { text, .. }) = flow.world.decide(&SendLogoutTokens { sid }) else {
        panic!("no token")
    };
    assert_eq!((&claims(&text)["iss"], &claims(&text)["sid"]), (&json!(REALM), &json!(tokens.session_state)));
}

#[test]
fn id_tokens_and_access_tokens_are_not_interchangeable_despite_equal_headers() {
    let mut flow = flow(|web| web.audience = list(&["web"]));
    let tokens = tokens(&mut flow);
    let id_token = tokens.id_token.clone().expect("an ID token");
    assert_eq!(jwt_part(&id_token, 0), jwt_part(&tokens.access_token, 0));
    for (hint, is_accepted) in [(&id_token, true), (&tokens.access_token, false)] {
        let question = SignOut { query: format!("id_token_hint={hint}"), cookie: Some(flow.cookie.clone().into()) };
        let is_at_once =
            matches!(flow.world.decide(&question), Outcome::Done { answer: LogoutOutcome::AtOnce(..), .. });
        assert_eq!(is_at_once, is_accepted);
    }
    assert!(flow.userinfo(&TokenReply { access_token: id_token, ..tokens }).is_err());
}

#[test]
fn assertions_request_objects_and_proofs_may_name_the_apps_realm() {
    let key = ForeignSigner::new(40);
    let mut flow = flow(|web| (web.auth_method, web.jwks) = (ClientAuthMethod::PrivateKeyJwt, Some(key.jwks())));
    let endpoint = |name: &str| format!("{REALM}/protocol/openid-connect/{name}");
    let mut is_issued = |aud: &str, htu: &str| {
        let form = format!(
            "grant_type=client_credentials&client_assertion={}&\
             client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
            key.assertion(&flow.world, "web", json!({ "aud": aud }))
        );
        let proof = key.dpop_proof(&flow.world, ("POST", ""), None, json!({ "htu": htu }));
        flow.request_token("", &form, Some(proof)).is_ok()
    };
    for (aud, expected) in [(REALM, true), (&*endpoint("token"), true), (ISSUER, true), (OTHER_REALM, false)] {
        assert_eq!(is_issued(aud, &endpoint("token")), expected, "{aud}");
    }
    assert!(!is_issued(REALM, &endpoint("userinfo")));
    for (aud, expected) in [(REALM, true), (OTHER_REALM, false)] {
        let pairs: Vec<(String, String)> = serde_urlencoded::from_str(&flow.query("")).expect("pairs");
        let object: Json = pairs.into_iter().chain([("aud".to_owned(), aud.to_owned())]).collect();
        let query = flow.query(&format!("&request={}", key.sign(&json!({ "alg": "ES256" }), &object)));
        let has_code = matches!(flow.authorize(&query, true), Authorization::Back(to) if to.contains("?code="));
        assert_eq!(has_code, expected, "{aud}");
    }
}

#[test]
fn tokens_contain_only_the_roles_that_the_app_may_see() {
    let all = json!({ "api": { "roles": ["orders:read", "write"] }, "web": { "roles": ["edit"] } });
    for (visible, realm_access, resource_access, aud) in [
        (None, json!({ "roles": ["a:b", "staff"] }), all, json!(["account", "api"])),
        (
            Some(list(&[":a:b", "web:*"])),
            json!({ "roles": ["a:b"] }),
            json!({ "web": { "roles": ["edit"] } }),
            json!("account"),
        ),
        (Some(Vec::new()), Json::Null, Json::Null, json!("account")),
    ] {
        let mut flow = flow(|web| (web.keycloak_roles, web.audience) = (visible, list(&["account"])));
        let roles =
            json!({ "realm_roles": ["staff", "a:b"], "client_roles": ["api:orders:read", "api:write", "web:edit"] });
        flow.world.put("eva", &serde_json::from_value::<Profile>(json!({ "claims": roles })).expect("a profile"));
        let tokens = tokens(&mut flow);
        let access = claims(&tokens.access_token);
        assert_eq!(access["aud"], aud);
        for found in [access, flow.userinfo(&tokens).expect("the token is valid")] {
            assert_eq!((&found["realm_access"], &found["resource_access"]), (&realm_access, &resource_access));
            assert!(found["realm_roles"].is_null() && found["client_roles"].is_null(), "{found}");
        }
    }
}

#[test]
fn service_tokens_have_the_apps_own_roles_and_default_scopes() {
    let mut flow = flow(|web| web.keycloak_service_roles = Some(list(&["batch", "api:write"])));
    let mut request = |scope: &str| {
        flow.request_token(&basic("web", SECRET), &format!("grant_type=client_credentials&scope={scope}"), None)
    };
    let token = claims(&request("read+roles").expect("the scopes are valid").access_token);
    assert_eq!((&token["iss"], &token["scope"]), (&json!(REALM), &json!("read email profile")));
    assert_eq!(token["preferred_username"], "service-account-web");
    assert_eq!(token["realm_access"]["roles"], json!(["batch"]));
    assert_eq!(token["resource_access"]["api"]["roles"], json!(["write"]));
    assert_eq!(request("write").err(), Some("invalid_scope"));
}

#[test]
fn wildcards_require_a_realm_and_a_fixed_origin() {
    let flow = flow(|web| web.redirect_uris = list(&["https://app.example/*"]));
    let refused_field = |id: &str, profile: Json| match flow.world.decide(&EditClient { id: id.into(), profile }) {
        Outcome::Done { answer: Ok(_), .. } => None,
        Outcome::Done { answer: Err(Refusal::Invalid(invalid)), .. } => Some(invalid.field.into_owned()),
        other => panic!("{other:?}"),
    };
    let with = |uri: &str| json!({ "redirect_uris": [uri] });
    assert_eq!(refused_field("web", with("http://app.example:8080/shop/*")), None);
    let hosts = ["*", "/*", "https://*", "https:///*", "https://app.example*", "https://*.example/*", "app:/*"];
    let paths = ["https://app.example/a*", "https://app.example/*/a", "https://app.example/?a=/*"];
    let edits = hosts.into_iter().chain(paths).map(|uri| ("web", with(uri)));
    let others = [("web", json!({ "keycloak_realm": null })), ("phone", with("https://app.example/*"))];
    for (id, profile) in edits.chain(others) {
        assert_eq!(refused_field(id, profile.clone()).as_deref(), Some("redirect_uris"), "{profile}");
    }
    assert_eq!(refused_field("phone", json!({ "keycloak_roles": [] })).as_deref(), Some("keycloak_roles"));
    let without_uri = flow.query("").replace("redirect_uri=", "other=");
    assert!(matches!(flow.authorize(&without_uri, true), Authorization::Broken { .. }));
}

#[test]
fn a_shared_audience_does_not_let_an_app_introspect_other_apps_tokens() {
    let mut flow = flow(|web| web.audience = list(&["account", "api"]));
    let form = format!("token={}", tokens(&mut flow).access_token);
    for (id, realm, introspects_all, expected) in [
        ("api", "acme", false, true),
        ("wiki", "acme", false, false),
        ("gateway", "acme", true, true),
        ("stranger", "other", true, false),
    ] {
        let mut caller = client(ClientAuthMethod::SecretBasic, &[]);
        (caller.keycloak_realm, caller.audience) = (Some(realm.into()), list(&["account", "api"]));
        flow.world.register(id, Client { introspects_all, ..caller });
        let Verdict::Done(response) = flow.world.introspect(Some(&basic(id, SECRET)), &form) else { panic!("{id}") };
        assert_eq!(json!(response)["active"], expected, "{id}");
    }
}

#[test]
fn responses_keep_the_route_of_a_hash_router() {
    let mut flow = flow(|web| web.redirect_uris = list(&["https://app.example/*"]));
    tokens(&mut flow);
    for (fragment, mode, start, end) in [
        ("/home", "fragment", "#/home&code=", "acme"),
        ("/home", "query", "?code=", "acme#/home"),
        ("iss%3Dold", "fragment", "#code=", "acme"),
    ] {
        let query =
            flow.query(&format!("&response_mode={mode}")).replace("%2Fback", &format!("%2Fback%23{fragment}"));
        let Authorization::Back(to) = flow.authorize(&query, true) else { panic!("{fragment}") };
        assert!(to.starts_with(&format!("https://app.example/back{start}")) && to.ends_with(end), "{to}");
    }
}
