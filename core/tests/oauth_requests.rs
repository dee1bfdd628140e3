//! Authorization requests as apps send them: which are accepted, and which errors the others get.

use symbolon_core::oauth::{Authorization, OAuthError, PushRequest, pkce_challenge};
use symbolon_core::request::Outcome;
use symbolon_core::state::Client;

use crate::oauth_fixture::flow::{Flow, VERIFIER, client_request};
use crate::oauth_fixture::*;

/// What an app gets back: the name and the value of the first parameter, and its `state`.
fn redirect_result(flow: &Flow, query: &str) -> (String, String, Option<String>) {
    let mut back = flow.redirect_params(query, true);
    let state = back.iter().find(|(name, _)| name == "state").map(|(_, state)| state.clone());
    let (name, value) = back.swap_remove(0);
    (name, value, state)
}

fn push_request(flow: &Flow, form: &str) -> Result<String, OAuthError> {
    flow.world.answer(&PushRequest(client_request(&basic("web", SECRET), form))).map(|pushed| pushed.request_uri)
}

fn encode_param(name: &str, value: &str) -> String {
    serde_urlencoded::to_string([(name, value)]).expect("a pair")
}

#[test]
fn long_state_is_returned_in_every_flow() {
    let flow = Flow::new();
    for state in ["x".repeat(1025), "x".repeat(4096), "{\"a\": \"b+c/d=\"}%".repeat(240), "é".repeat(2048)] {
        let query = flow.query("").replace("state=s+1", &encode_param("state", &state));
        let (code, _, back) = redirect_result(&flow, &query);
        assert_eq!((code.as_str(), back.as_ref()), ("code", Some(&state)));
        let Authorization::Post { fields, .. } = flow.authorize(&format!("{query}&response_mode=form_post"), true)
        else {
            panic!("it comes as a form")
        };
        assert!(fields.contains(&("state", state.clone())));
        let uri = push_request(&flow, &query.replace("client_id=web&", "")).expect("it is good");
        let (code, _, back) = answer_to_pushed(&flow, &uri);
        assert_eq!((code.as_str(), back), ("code", Some(state)));
    }
}

fn answer_to_pushed(flow: &Flow, uri: &str) -> (String, String, Option<String>) {
    let query = format!("client_id=web&{}", encode_param("request_uri", uri));
    let question = symbolon_core::oauth::Authorize::new(&query, Some(flow.cookie.clone().into()));
    let Outcome::Done { answer: Authorization::Back(address), .. } = flow.world.decide(&question) else {
        panic!("it is answered")
    };
    let back: Vec<(String, String)> =
        serde_urlencoded::from_str(address.split_once('?').expect("a query").1).expect("pairs");
    let state = back.iter().find(|(name, _)| name == "state").map(|(_, state)| state.clone());
    (back[0].0.clone(), back[0].1.clone(), state)
}

#[test]
fn an_error_has_the_state_whenever_it_can_be_read() {
    let flow = Flow::new();
    let long = "x".repeat(5000);
    for (query, error, state) in [
        (flow.query("").replace("s+1", &long), "invalid_request", Some(long.as_str())),
        (
            flow.query("").replace("nonce=n1", &encode_param("nonce", &"x".repeat(1025))),
            "invalid_request",
            Some("s 1"),
        ),
        (flow.query("&prompt=none+login"), "invalid_request", Some("s 1")),
        (flow.query("&scope=openid"), "invalid_request", Some("s 1")),
        (flow.query("&nonce=n2"), "invalid_request", Some("s 1")),
        (flow.query("&%6eonce=n1"), "invalid_request", Some("s 1")),
        (flow.query("&request_uri=a&request_uri=b"), "invalid_request", Some("s 1")),
        (flow.query("&state=s+1"), "invalid_request", Some("s 1")),
        (flow.query("&state=s+2"), "invalid_request", None),
    ] {
        let (name, value, back) = redirect_result(&flow, &query);
        assert_eq!((name.as_str(), value.as_str(), back.as_deref()), ("error", error, state), "{query}");
    }
    // If it is unclear which app should get the error, the person sees it instead.
    for (more, problem) in [
        ("&client_id=phone", "client_id must not be sent more than once"),
        ("&redirect_uri=https%3A%2F%2Fevil.example", "redirect_uri must not be sent more than once"),
    ] {
        let Authorization::Broken { problem: said, .. } = flow.authorize(&flow.query(more), true) else {
            panic!("{more}")
        };
        assert_eq!(said, problem);
    }
    // Empty parameters count as absent, and unknown parameters are ignored.
    for more in ["&scope=&nonce=", "&utm_source=a&utm_source=b"] {
        assert_eq!(redirect_result(&flow, &flow.query(more)).0, "code", "{more}");
    }
}

#[test]
fn request_with_only_unknown_scopes_is_rejected() {
    let mut flow = Flow::new();
    for (scope, expected) in [
        ("openid,profile,email", "error"),
        ("openid%2Bprofile", "error"),
        ("openid%2520profile", "error"),
        ("unheard-of", "error"),
        ("write", "error"),
        ("openid+unheard-of", "code"),
        ("", "code"),
    ] {
        let (name, value, _) = redirect_result(&flow, &flow.query("").replace("openid+email+read", scope));
        assert_eq!(name, expected, "{scope}");
        assert!(name == "code" || value == "invalid_scope", "{scope}: {value}");
    }
    let pushed =
        push_request(&flow, &flow.query("").replace("openid+email+read", "unheard-of")).expect_err("unknown");
    assert_eq!(pushed.error, "invalid_scope");

    // When a scope is deleted, existing grants lose only that scope.
    let query = flow.query("").replace("openid+email+read", "read");
    let code = redirect_result(&flow, &query).1;
    let refresh = flow.redeem(&code, "").expect("the code is good").refresh_token.expect("it may have one");
    flow.world.remove::<symbolon_core::state::Scope>("read");
    for more in ["", "&scope=read"] {
        let again = flow.refresh(&basic("web", SECRET), &refresh, more).expect("she is signed in");
        assert_eq!(again.scope, None);
    }
}

#[test]
fn loopback_redirect_uri_accepts_any_port() {
    let mut flow = Flow::new();
    let mut is_known = |registered: &str, named: &str, fapi2: Option<bool>| {
        let phone = flow.world.view.get::<Client>("phone").expect("it is registered").clone();
        flow.world.register("phone", Client { redirect_uris: vec![registered.to_owned()], fapi2, ..phone });
        let query = format!(
            "client_id=phone&{}&response_type=code&scope=openid&code_challenge={}&code_challenge_method=S256",
            encode_param("redirect_uri", named),
            pkce_challenge(VERIFIER)
        );
        !matches!(flow.authorize(&query, true), Authorization::Broken { .. })
    };
    for (registered, named, expected) in [
        ("http://localhost/cb", "http://localhost:8000/cb", true),
        ("http://localhost:3000/cb", "http://localhost/cb", true),
        ("http://localhost:8000", "http://localhost:18000", true),
        ("http://127.0.0.1/cb", "http://127.0.0.1:8000/cb", true),
        ("http://[::1]/cb", "http://[::1]:8000/cb", true),
        ("http://localhost/cb", "http://localhost:8000/other", false),
        ("http://localhost/cb", "http://127.0.0.1:8000/cb", false),
        ("http://localhost/cb", "https://localhost:8000/cb", false),
        ("http://localhost/cb", "http://localhost.evil.example/cb", false),
        ("http://localhost/cb", "http://localhost:80.evil.example/cb", false),
        ("http://localhost/cb", "http://localhost:80@evil.example/cb", false),
        ("http://localhost/cb", "http://localhostevil.example/cb", false),
        ("http://localhost.evil.example/cb", "http://localhost.evil.example:1/cb", false),
        ("https://app.example/cb", "https://app.example:1/cb", false),
    ] {
        assert_eq!(is_known(registered, named, None), expected, "{registered} for {named}");
    }
    assert!(!is_known("http://localhost/cb", "http://localhost:8000/cb", Some(true)), "a name can lead elsewhere");
    assert!(is_known("http://127.0.0.1/cb", "http://127.0.0.1:8000/cb", Some(true)));
}

#[test]
fn rejected_request_reports_cause_and_remedy_to_operators() {
    let mut flow = Flow::new();
    let without_pkce = flow.query("").split("&code_challenge").next().expect("a query").to_owned();
    for (query, words) in [
        (without_pkce.clone(), "pkce_optional=true"),
        (format!("{without_pkce}&response_mode=form_post"), "pkce_optional=true"),
        (format!("{without_pkce}&response_mode=jwt"), "pkce_optional=true"),
        (
            flow.query("").replace("%2Fback", "%2Fother"),
            "\"https://app.example/other\"; if the URI belongs to the client, add it to redirect_uris",
        ),
        (
            flow.query("").replace("client_id=web", "client_id=nobody"),
            "does not match a registered client: \"nobody\"",
        ),
        (flow.query("").replace("=code&", "=token&"), "only response_type=code"),
        (flow.query("").replace("openid+email+read", "openid,email"), "separate scopes with spaces"),
    ] {
        let why = flow.authorize(&query, true).describe_refusal().expect("it is refused");
        assert!(why.contains(words), "{why}");
    }
    // Prompting the person, or their declining, does not count as a refused request.
    for query in [flow.query(""), symbolon_core::oauth::Authorize::denial_query(&flow.query(""))] {
        assert_eq!(flow.authorize(&query, true).describe_refusal(), None, "{query}");
    }
    for query in [flow.query(""), flow.query("&prompt=none")] {
        assert_eq!(flow.authorize(&query, false).describe_refusal(), None, "{query}");
    }
    flow.world.edit_client("web", |web| {
        web.grants.clear();
    });
    let why = flow.authorize(&flow.query(""), true).describe_refusal().expect("it is refused");
    assert!(why.contains("grant_types"), "{why}");
}
