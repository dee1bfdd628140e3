//! The fuzz target for the responses of an upstream OpenID provider or of GitHub during a sign-in. The first byte
//! selects the response that the input replaces; all others are valid.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use serde_json::{Value as Json, json};
use symbolon_core::config::{Config, Upstream, UpstreamProtocol};
use symbolon_core::login::LogInFromUpstream;
use symbolon_core::oauth::{Form, StartUpstreamSignIn, UpstreamCallback};
use symbolon_core::request::{Context, Outcome, Question, Work, WorkResult, WorkResults};
use symbolon_core::state::View;

use super::provider::oauth_fixture::config;
use super::provider::{PROVIDER, split_first_line};

const UPSTREAM_ISSUER: &str = "https://accounts.example";
const CLIENT_ID: &str = "us";
/// An upper bound on the calls that one sign-in makes.
const MAX_CALLS: usize = 40;

/// A sign-in whose user has been redirected to the provider.
struct PendingSignIn {
    state: View,
    request_params: BTreeMap<String, String>,
    cookie: String,
}

static OPENID_SIGN_IN: LazyLock<PendingSignIn> = LazyLock::new(|| begin_sign_in(UpstreamProtocol::OpenId));
static GITHUB_SIGN_IN: LazyLock<PendingSignIn> = LazyLock::new(|| begin_sign_in(UpstreamProtocol::GitHub));

fn begin_sign_in(protocol: UpstreamProtocol) -> PendingSignIn {
    let upstream = Upstream {
        protocol,
        base_url: UPSTREAM_ISSUER.into(),
        name: "work".into(),
        issuer: UPSTREAM_ISSUER.into(),
        client_id: CLIENT_ID.into(),
        client_secret: "secret".to_owned().into(),
        adds_users: true,
        groups_claim: "groups".into(),
        groups: vec![("it".into(), "admins".into()), ("it/ops".into(), "staff".into())],
        ..Upstream::default()
    };
    let config = Arc::new(Config { upstreams: vec![upstream], ..config() });
    let state = View { config, ..PROVIDER.flow.world.view.clone() };
    let question = StartUpstreamSignIn { upstream: "work".into(), request: PROVIDER.flow.query(""), ties: None };
    let left = decide(&state, &question, |path| Some(valid_response(path, "")))
        .expect("it is decided")
        .expect("it is right");
    let (_, query) = left.address.split_once('?').expect("a query");
    PendingSignIn {
        state,
        request_params: serde_urlencoded::from_str(query).expect("pairs"),
        cookie: left.cookie.to_string(),
    }
}

/// Decides a request, with `respond` supplying the provider's responses. Returns the answer, if one is reached.
fn decide<Q: Question>(state: &View, question: &Q, respond: impl Fn(&str) -> Option<String>) -> Option<Q::Answer> {
    let world = &PROVIDER.flow.world;
    let (mut known, crypto) = (WorkResults::default(), PROVIDER.crypto());
    for _ in 0..MAX_CALLS {
        let on = Context::new(state, &known, world.clock_reading(), &crypto);
        match question.decide(&on) {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => return Some(answer),
            Outcome::Work(Work::Call(call)) => {
                let path = call.address.strip_prefix(UPSTREAM_ISSUER).and_then(|path| path.split('?').next());
                let text = respond(path.unwrap_or_default()).map(Arc::from);
                known.record_result(WorkResult::Called { address: call.address, text, is_new: true });
            }
            Outcome::Work(_) => return None,
        }
    }
    panic!("it asks for ever")
}

/// The provider's valid response at one of its paths.
fn valid_response(path: &str, nonce: &str) -> String {
    match path {
        "/token" => tokens(&json!({ "alg": "ES256" }).to_string(), &claims(nonce).to_string()),
        "/jwks" => PROVIDER.key.jwks(),
        "/userinfo" => json!({ "sub": "ada", "preferred_username": "ada", "groups": ["it"] }).to_string(),
        "/login/oauth/access_token" => json!({ "access_token": "at" }).to_string(),
        "/api/v3/user" => json!({ "id": 7, "login": "ada", "name": null }).to_string(),
        "/api/v3/user/emails" => json!([{ "email": "ada@example.org", "primary": true, "verified": true }]).to_string(),
        "/api/v3/user/orgs" => json!([{ "login": "it" }]).to_string(),
        "/api/v3/user/teams" => json!([{ "slug": "ops", "organization": { "login": "it" } }]).to_string(),
        _ => json!({
            "issuer": UPSTREAM_ISSUER, "authorization_endpoint": format!("{UPSTREAM_ISSUER}/go"), "token_endpoint": format!("{UPSTREAM_ISSUER}/token"),
            "userinfo_endpoint": format!("{UPSTREAM_ISSUER}/userinfo"), "jwks_uri": format!("{UPSTREAM_ISSUER}/jwks"),
        })
        .to_string(),
    }
}

fn claims(nonce: &str) -> Json {
    let now = PROVIDER.now_s();
    json!({ "iss": UPSTREAM_ISSUER, "aud": CLIENT_ID, "sub": "ada", "iat": now, "exp": now + 300, "nonce": nonce })
}

fn tokens(header: &str, claims: &str) -> String {
    json!({ "access_token": "at", "id_token": PROVIDER.key.sign_text(header, claims) }).to_string()
}

/// The first byte selects the path whose response the input replaces.
const PATHS: [&str; 11] = [
    "/.well-known/openid-configuration",
    "/jwks",
    "/userinfo",
    "/token",
    "/token",
    "/userinfo",
    "/login/oauth/access_token",
    "/api/v3/user",
    "/api/v3/user/emails",
    "/api/v3/user/orgs",
    "/api/v3/user/teams",
];
/// After these bytes, the input is the header and claims of a JWT, which are then signed.
const SIGNED_ID_TOKEN: u8 = 4;
const SIGNED_USERINFO: u8 = 5;
/// The paths from this index on are GitHub's.
const FIRST_GITHUB_PATH: u8 = 6;

/// A sign-in succeeds only with an ID token for us, for this browser, and from this provider, or with a numeric GitHub ID.
pub fn fuzz_responses(data: &[u8]) -> bool {
    let Some((&kind, bytes)) = data.split_first() else { return false };
    let Ok(text) = str::from_utf8(bytes) else { return false };
    let PendingSignIn { state, request_params: asked, cookie } =
        if kind < FIRST_GITHUB_PATH { &*OPENID_SIGN_IN } else { &*GITHUB_SIGN_IN };
    let nonce = &OPENID_SIGN_IN.request_params["nonce"];
    let text = text.replace("NONCE", nonce);
    let signed = split_first_line(text.as_bytes());
    let respond = |path: &str| match (kind, signed) {
        _ if PATHS.get(usize::from(kind)) != Some(&path) => Some(valid_response(path, nonce)),
        (SIGNED_ID_TOKEN, Some((header, claims))) => Some(tokens(header, claims)),
        (SIGNED_USERINFO, Some((header, claims))) => Some(PROVIDER.key.sign_text(header, claims)),
        _ => Some(text.clone()),
    };
    let answer = Form::parse(format!("code=c&state={}", asked["state"]).as_bytes()).expect("a small form");
    let question = UpstreamCallback { upstream: "work".into(), answer, cookie: Some(cookie.clone().into()) };
    let Some(Ok(who)) = decide(state, &question, respond).map(|returned| returned.who) else { return false };
    assert!(kind < FIRST_GITHUB_PATH || who.subject.parse::<u64>().is_ok(), "{}", who.subject);
    if let Some((_, claims)) = signed.filter(|_| kind == SIGNED_ID_TOKEN) {
        let claims: Json = serde_json::from_str(claims).expect("what was accepted is JSON");
        assert_eq!((&claims["iss"], &claims["nonce"]), (&json!(UPSTREAM_ISSUER), &json!(asked["nonce"])));
        assert_eq!(claims["sub"], *who.subject);
    }
    decide(state, &LogInFromUpstream(who), |_| None).is_some()
}

pub fn response_seeds() -> Vec<Vec<u8>> {
    let text = |kind: u8, path: &str| match kind {
        SIGNED_ID_TOKEN | SIGNED_USERINFO => format!("{}\n{}", json!({ "alg": "ES256" }), claims("NONCE")),
        _ => valid_response(path, &OPENID_SIGN_IN.request_params["nonce"]),
    };
    (0_u8..).zip(PATHS).map(|(kind, path)| [&[kind], text(kind, path).as_bytes()].concat()).collect()
}
