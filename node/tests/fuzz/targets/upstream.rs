//! The responses of an upstream OpenID provider during a sign-in. The first byte selects the response that the input
//! replaces; all others are valid.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use serde_json::{Value as Json, json};
use symbolon_core::ask::{Context, Known, Outcome, Question, Work, Worked};
use symbolon_core::config::{Config, Upstream};
use symbolon_core::login::LogInFromUpstream;
use symbolon_core::oauth::{ComeBack, Form, LeaveFor};
use symbolon_core::state::View;

use super::provider::oauth_fixture::config;
use super::provider::{PROVIDER, two_texts};

const THERE: &str = "https://accounts.example";
const US: &str = "us";
/// More than a sign-in asks.
const MOST_CALLS: usize = 9;

/// A person who was redirected to the provider.
struct Traveller {
    state: View,
    asked: BTreeMap<String, String>,
    cookie: String,
}

static TRAVELLER: LazyLock<Traveller> = LazyLock::new(|| {
    let upstream = Upstream {
        name: "work".into(),
        issuer: THERE.into(),
        client_id: US.into(),
        client_secret: "secret".to_owned().into(),
        adds_users: true,
        groups_claim: "groups".into(),
        groups: vec![("it".into(), "admins".into())],
        ..Upstream::default()
    };
    let config = Arc::new(Config { upstreams: vec![upstream], ..config() });
    let state = View { config, ..PROVIDER.flow.world.view.clone() };
    let question = LeaveFor { upstream: "work".into(), request: PROVIDER.flow.query(""), ties: None };
    let left = decide(&state, &question, |path| Some(right(path, ""))).expect("it is decided").expect("it is right");
    let (_, query) = left.address.split_once('?').expect("a query");
    Traveller { state, asked: serde_urlencoded::from_str(query).expect("pairs"), cookie: left.cookie.to_string() }
});

/// Decides a question, with `says` supplying the provider's responses. Returns the answer, if one is reached.
fn decide<Q: Question>(state: &View, question: &Q, says: impl Fn(&str) -> Option<String>) -> Option<Q::Answer> {
    let world = &PROVIDER.flow.world;
    let mut known = Known::default();
    for _ in 0..MOST_CALLS {
        let on = Context { state, known: &known, now: world.reading(), crypto: &world.crypto };
        match question.decide(&on) {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => return Some(answer),
            Outcome::Work(Work::Call(call)) => {
                let text = says(call.address.strip_prefix(THERE).unwrap_or_default()).map(Arc::from);
                known.learn(Worked::Called { address: call.address, text, is_new: true });
            }
            Outcome::Work(_) => return None,
        }
    }
    panic!("it asks for ever")
}

/// The provider's valid response at one of its paths.
fn right(path: &str, nonce: &str) -> String {
    match path {
        "/token" => tokens(&json!({ "alg": "ES256" }).to_string(), &claims(nonce).to_string()),
        "/jwks" => PROVIDER.key.jwks(),
        "/userinfo" => json!({ "sub": "ada", "preferred_username": "ada", "groups": ["it"] }).to_string(),
        _ => json!({
            "issuer": THERE, "authorization_endpoint": format!("{THERE}/go"), "token_endpoint": format!("{THERE}/token"),
            "userinfo_endpoint": format!("{THERE}/userinfo"), "jwks_uri": format!("{THERE}/jwks"),
        })
        .to_string(),
    }
}

fn claims(nonce: &str) -> Json {
    let now = PROVIDER.now_s();
    json!({ "iss": THERE, "aud": US, "sub": "ada", "iat": now, "exp": now + 300, "nonce": nonce })
}

fn tokens(header: &str, claims: &str) -> String {
    json!({ "access_token": "at", "id_token": PROVIDER.key.sign_text(header, claims) }).to_string()
}

/// The first byte selects the path whose response the input replaces. After a 4, the input is the header and claims of
/// the ID token, which are then signed.
const PATHS: [&str; 4] = ["/.well-known/openid-configuration", "/jwks", "/userinfo", "/token"];

/// A sign-in succeeds only with an ID token for us, for this browser, and from this provider.
pub fn answers(data: &[u8]) -> bool {
    let Some((kind, bytes)) = data.split_first() else { return false };
    let Ok(text) = str::from_utf8(bytes) else { return false };
    let Traveller { state, asked, cookie } = &*TRAVELLER;
    let text = text.replace("NONCE", &asked["nonce"]);
    let signed = two_texts(text.as_bytes()).filter(|_| *kind == 4);
    let says = |path: &str| match signed {
        Some((header, claims)) if path == "/token" => Some(tokens(header, claims)),
        _ if PATHS.get(usize::from(*kind)) == Some(&path) => Some(text.clone()),
        _ => Some(right(path, &asked["nonce"])),
    };
    let answer = Form::parse(format!("code=c&state={}", asked["state"]).as_bytes()).expect("a small form");
    let question = ComeBack { upstream: "work".into(), answer, cookie: Some(cookie.clone().into()) };
    let Some(Ok(who)) = decide(state, &question, says).map(|returned| returned.who) else { return false };
    if let Some((_, claims)) = signed {
        let claims: Json = serde_json::from_str(claims).expect("what was accepted is JSON");
        assert_eq!((&claims["iss"], &claims["nonce"]), (&json!(THERE), &json!(asked["nonce"])));
        assert_eq!(claims["sub"], *who.subject);
    }
    decide(state, &LogInFromUpstream(who), |_| None).is_some()
}

pub fn examples() -> Vec<Vec<u8>> {
    let texts = PATHS.iter().map(|path| right(path, &TRAVELLER.asked["nonce"]));
    let signed = format!("{}\n{}", json!({ "alg": "ES256" }), claims("NONCE"));
    let texts = texts.chain([signed]).zip(0_u8..);
    texts.map(|(text, kind)| [&[kind], text.as_bytes()].concat()).collect()
}
