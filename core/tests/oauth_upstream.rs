//! Tests sign-in at an upstream provider. The tests act as the provider, and return both valid and invalid responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use symbolon_core::config::Upstream;
use symbolon_core::login::{
    ExternalIdentity, FactorProof, FirstFactorResult, IssuedSession, LinkUpstream, LogInFromUpstream, OpenSession,
    TrustBrowser, UpstreamFault, VerifySecondFactor,
};
use symbolon_core::oauth::*;
use symbolon_core::request::{Change, Outcome, Question, UpstreamRequest, Work, WorkResult, WorkResults};
use symbolon_core::state::{
    AUTHENTICATOR_SECRET_BYTES, Authenticator, CellId, Collection, CollectionValue, Group, Membership, Profile,
    ScimMark, Sub, UpstreamIdentity, status,
};
use symbolon_core::time::Wall;

use crate::common::requests::work_identity;
use crate::oauth_fixture::flow::now_plus_s;
use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::*;

const PROVIDER_URL: &str = "https://accounts.example";
const REQUEST: &str = "client_id=web&redirect_uri=https%3A%2F%2Fapp.example%2Fback&response_type=code&scope=openid\
                       &code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method=S256";

/// This server, and the scripted answers of the provider.
struct Fixture {
    world: World,
    key: ForeignSigner,
    /// The provider's response at each address.
    responses: BTreeMap<&'static str, Json>,
    /// Claims that override the correct ones in the ID token.
    overrides: Json,
    /// The header of the ID token.
    header: Json,
    /// All requests that were sent to the provider.
    calls: Vec<UpstreamRequest>,
}

fn upstream() -> Upstream {
    Upstream {
        name: "work".into(),
        issuer: PROVIDER_URL.into(),
        client_id: "us & them".into(),
        client_secret: "a+b/c".to_owned().into(),
        adds_users: true,
        groups_claim: "groups".into(),
        groups: vec![("it".into(), "admins".into()), ("all".into(), "staff".into())],
        ..Upstream::default()
    }
}

impl Fixture {
    fn new() -> Fixture {
        let mut world = World::new();
        world.view.config = Arc::new(symbolon_core::config::Config { upstreams: vec![upstream()], ..config() });
        let app = symbolon_core::state::Client {
            redirect_uris: vec!["https://app.example/back".into()],
            grants: ["authorization_code".to_owned()].into(),
            ..client(symbolon_core::state::ClientAuthMethod::SecretBasic, &[])
        };
        world.register("web", app);
        let key = ForeignSigner::new(9);
        let metadata = json!({
            "issuer": PROVIDER_URL, "authorization_endpoint": format!("{PROVIDER_URL}/go?x=1"), "token_endpoint": format!("{PROVIDER_URL}/token"),
            "userinfo_endpoint": format!("{PROVIDER_URL}/userinfo"), "jwks_uri": format!("{PROVIDER_URL}/jwks"),
        });
        let userinfo = json!({
            "sub": "ada-there", "preferred_username": "ada", "email": "ada@example.org", "email_verified": true,
            "name": "Ada", "groups": ["all", "it"],
        });
        let keys = serde_json::from_str(&key.jwks()).expect("JSON");
        let responses =
            [("/.well-known/openid-configuration", metadata), ("/userinfo", userinfo), ("/jwks", keys)].into();
        let header = json!({ "alg": "ES256" });
        Fixture { world, key, responses, overrides: json!({}), header, calls: Vec::new() }
    }

    /// Decides a question. The provider answers its requests, and no peer has newer data.
    fn decide<Q: Question>(&mut self, question: &Q, nonce: &str) -> (Q::Answer, Vec<Change>) {
        let mut calls = Vec::new();
        let decided = self.world.run(question, |work| {
            let Work::Call(call) = work else { panic!("{work:?}") };
            let text = match call.address.strip_prefix(PROVIDER_URL).expect("nobody else is called") {
                "/token" => Some(self.tokens(nonce).to_string()),
                path => self.responses.get(path).map(Json::to_string),
            };
            let address = call.address.clone();
            calls.push(call);
            WorkResult::Called { address, text: text.map(Arc::from), is_new: true }
        });
        self.calls.extend(calls);
        decided
    }

    fn tokens(&self, nonce: &str) -> Json {
        let now = self.world.now.seconds();
        let mut claims = json!({
            "iss": PROVIDER_URL, "aud": "us & them", "sub": "ada-there", "iat": now, "exp": now + 300, "nonce": nonce,
        });
        let (Json::Object(all), Json::Object(other)) = (&mut claims, self.overrides.clone()) else {
            panic!("objects")
        };
        all.extend(other);
        all.retain(|_, value| !value.is_null());
        json!({ "access_token": "at", "token_type": "Bearer", "id_token": self.key.sign(&self.header, &claims) })
    }

    /// Starts a sign-in at the provider. Returns the parameters of the redirect, and the cookie.
    fn start(&mut self, request: &str) -> Result<(BTreeMap<String, String>, String), UpstreamFault> {
        let question = StartUpstreamSignIn { upstream: "work".into(), request: request.into(), ties: None };
        let left = self.decide(&question, "").0?;
        let (to, query) = left.address.split_once("?x=1&").expect("its own query stays");
        assert_eq!(to, format!("{PROVIDER_URL}/go"));
        Ok((serde_urlencoded::from_str(query).expect("pairs"), left.cookie.to_string()))
    }

    fn callback(&mut self, query: &str, cookie: Option<&str>, nonce: &str) -> UpstreamCallbackResult {
        let answer = Form::parse(query.as_bytes()).expect("a query");
        let cookie = cookie.map(|cookie| cookie.to_owned().into());
        self.decide(&UpstreamCallback { upstream: "work".into(), answer, cookie }, nonce).0
    }

    /// Runs a whole sign-in at the provider, including the callback.
    fn run_flow(&mut self, request: &str) -> Result<ExternalIdentity, UpstreamFault> {
        let (asked, cookie) = self.start(request)?;
        let returned = self.callback(&format!("code=c&state={}", asked["state"]), Some(&cookie), &asked["nonce"]);
        assert_eq!(returned.request.as_deref(), Some(request));
        returned.who
    }

    fn log_in(&mut self, who: &ExternalIdentity) -> Result<IssuedSession, UpstreamFault> {
        let (answer, changes) = self.decide(&LogInFromUpstream(who.clone()), "");
        self.apply(changes);
        answer.map(|passed| passed.signed_in().expect("no second factor"))
    }

    fn apply(&mut self, changes: Vec<Change>) {
        for change in changes {
            match change {
                Change::Put(CellId { collection, id }, value) => self.world.put_value(collection, &id, value),
                Change::Remove(CellId { collection: Membership::COLLECTION, id }) => {
                    self.world.remove::<Membership>(&id);
                }
                Change::Remove(CellId { collection: ScimMark::COLLECTION, id }) => self.world.remove::<ScimMark>(&id),
                other => panic!("{other:?}"),
            }
        }
    }

    fn count(&self, collection: Collection) -> usize {
        self.world.view.ids(collection, "").count()
    }
}

#[test]
fn upstream_sign_in_redirects_and_redeems_the_code() {
    let mut fixture = Fixture::new();
    let (asked, cookie) = fixture.start(&format!("{REQUEST}&prompt=login&max_age=60")).expect("it is there");
    assert_eq!(asked["scope"], "openid profile email");
    assert_eq!(asked["redirect_uri"], format!("{ISSUER}/ui/upstream/work/back"));
    assert_eq!((asked["prompt"].as_str(), asked["max_age"].as_str()), ("login", "60"));
    assert_eq!((asked["nonce"].len(), cookie.len()), (43, 43));
    assert_ne!(asked["nonce"], cookie, "the provider does not learn the cookie");

    fixture.calls.clear();
    fixture.overrides = json!({ "auth_time": fixture.world.now.seconds() - 5 });
    let back = format!("code=c&state={}&iss={PROVIDER_URL}", asked["state"]);
    let who = fixture.callback(&back, Some(&cookie), &asked["nonce"]).who.expect("all is right");
    assert_eq!((who.subject.as_str(), &who.claims["name"]), ("ada-there", &json!("Ada")));
    assert_eq!(who.authenticated, Some(Wall(fixture.world.now.0 - 5000)));
    let token = fixture.calls.iter().find(|call| call.form.is_some()).expect("the code was redeemed");
    // Both parts are form-encoded before they are put together (RFC 6749, section 2.3.1).
    assert_eq!(token.authorization.as_ref().expect("a secret").as_str(), basic("us+%26+them", "a%2Bb%2Fc"));
    let form: BTreeMap<String, String> =
        serde_urlencoded::from_str(token.form.as_ref().expect("a form")).expect("pairs");
    assert_eq!(pkce_challenge(&form["code_verifier"]), asked["code_challenge"]);
    assert_eq!((form["code"].as_str(), &form["redirect_uri"]), ("c", &asked["redirect_uri"]));
    assert_eq!(fixture.calls.iter().filter(|call| call.form.is_some()).count(), 1, "a code is redeemed once");

    let IssuedSession { cookie, session } = fixture.log_in(&who).expect("she gets a user");
    assert_eq!((session.user.as_str(), session.authenticated), ("ada", who.authenticated.expect("it was told")));
    let opened = fixture.decide(&OpenSession { cookie }, "").0.expect("any node takes the cookie");
    assert_eq!(opened, session);
    let profile = fixture.world.view.get::<Profile>("ada").expect("a profile");
    assert_eq!((profile.email.as_deref(), profile.email_verified), (Some("ada@example.org"), Some(false)));
}

#[test]
fn invalid_id_tokens_are_rejected() {
    let now = NOW.seconds();
    let wrong = [
        (json!({ "iss": "https://evil.example" }), "wrong issuer"),
        (json!({ "iss": null }), "wrong issuer"),
        (json!({ "aud": "somebody" }), "another client"),
        (json!({ "aud": ["us & them", "others"] }), "another client"),
        (json!({ "aud": ["us & them", "others"], "azp": "others" }), "another client"),
        (json!({ "aud": null }), "another client"),
        (json!({ "nonce": "another" }), "nonce does not match"),
        (json!({ "nonce": null }), "nonce does not match"),
        (json!({ "exp": now - 61 }), "has expired"),
        (json!({ "exp": null }), "has expired"),
        (json!({ "iat": now + 3600 }), "iat claim"),
        (json!({ "iat": now - 3600 }), "iat claim"),
        (json!({ "iat": null }), "iat claim"),
        (json!({ "sub": null }), "sub claim"),
        (json!({ "sub": "" }), "sub claim"),
        // The ID token is valid, but userinfo has a different subject.
        (json!({ "sub": "eve" }), "userinfo subject"),
    ];
    for (other, why) in wrong {
        let mut fixture = Fixture::new();
        fixture.overrides = other.clone();
        let fault = fixture.run_flow(REQUEST).expect_err("it is wrong").to_string();
        assert!(fault.contains(why), "{other}: {fault}");
        assert_eq!(fixture.count(UpstreamIdentity::COLLECTION), 0);
        let told_early =
            fixture.calls.iter().any(|call| call.address.ends_with("/userinfo")) && !why.starts_with("userinfo");
        assert!(!told_early, "{other}: userinfo is asked only after the ID token held");
    }
    let mut right = Fixture::new();
    right.overrides = json!({ "aud": ["us & them", "others"], "azp": "us & them" });
    right.run_flow(REQUEST).expect("the party is named");
}

#[test]
fn unsigned_or_wrongly_signed_id_token_is_rejected() {
    for header in [json!({ "alg": "none" }), json!({ "alg": "HS256" }), json!({ "alg": "ES256", "crit": ["x"] })] {
        let mut fixture = Fixture::new();
        fixture.header = header.clone();
        assert!(
            fixture.run_flow(REQUEST).expect_err("it is wrong").to_string().contains("supported algorithm"),
            "{header}"
        );
    }
    let mut fixture = Fixture::new();
    fixture.header = json!({ "alg": "ES256", "kid": "unknown" });
    assert!(fixture.run_flow(REQUEST).expect_err("no such key").to_string().contains("provider's keys"));
    let mut fixture = Fixture::new();
    fixture.responses.insert("/jwks", serde_json::from_str(&ForeignSigner::new(8).jwks()).expect("JSON"));
    assert!(fixture.run_flow(REQUEST).expect_err("another key").to_string().contains("provider's keys"));
    // Unusable keys are skipped. Without a `kid`, every key of the right type is tried.
    let mut fixture = Fixture::new();
    let (other, own) = (ForeignSigner::new(8).jwk(), fixture.key.jwk());
    let keys = json!({ "keys": [{ "kty": "XYZ" }, { "kty": "RSA", "n": "!", "e": 5 }, other, own] });
    fixture.responses.insert("/jwks", keys);
    fixture.run_flow(REQUEST).expect("one of them fits");
}

#[test]
fn cached_keys_are_fetched_again_when_none_matches() {
    let mut fixture = Fixture::new();
    let (asked, cookie) = fixture.start(REQUEST).expect("it is there");
    let tokens = fixture.tokens(&asked["nonce"]).to_string();
    let answer = Form::parse(format!("code=c&state={}", asked["state"]).as_bytes()).expect("a query");
    let question = UpstreamCallback { upstream: "work".into(), answer, cookie: Some(cookie.into()) };
    let mut known = WorkResults::default();
    let mut learn = |path: &str, text: String, is_new: bool| {
        known.record_result(WorkResult::Called {
            address: format!("{PROVIDER_URL}{path}"),
            text: Some(text.into()),
            is_new,
        });
        question.decide(&fixture.world.context(&known))
    };
    let metadata = fixture.responses["/.well-known/openid-configuration"].to_string();
    drop(learn("/.well-known/openid-configuration", metadata, false));
    drop(learn("/token", tokens, true));
    let outcome = learn("/jwks", ForeignSigner::new(8).jwks(), false);
    assert!(matches!(outcome, Outcome::Work(Work::Call(UpstreamRequest { anew: true, .. }))), "{outcome:?}");
    let outcome = learn("/jwks", fixture.key.jwks(), true);
    assert!(matches!(outcome, Outcome::Work(Work::Call(call)) if call.address.ends_with("/userinfo")));
}

#[test]
fn another_issuer_ends_the_sign_in_before_the_redirect() {
    let address = "/.well-known/openid-configuration";
    let wrong = [
        (
            "issuer",
            "https://accounts.example/",
            "configured issuer URL: it differs from the expected URL only by a trailing slash",
        ),
        ("token_endpoint", "http://accounts.example/token", "does not use HTTPS"),
    ];
    for (field, value, why) in wrong {
        let mut fixture = Fixture::new();
        fixture.responses.get_mut(address).expect("metadata")[field] = value.into();
        assert!(fixture.start(REQUEST).expect_err("it is wrong").to_string().contains(why));
    }
    let mut fixture = Fixture::new();
    fixture.responses.remove(address);
    assert_eq!(fixture.start(REQUEST).expect_err("nobody answers"), UpstreamFault::Unreachable);
    let question = StartUpstreamSignIn { upstream: "other".into(), request: REQUEST.into(), ties: None };
    assert_eq!(fixture.decide(&question, "").0.expect_err("nobody has this name"), UpstreamFault::Unknown);
    assert_eq!(fixture.start("client_id=nobody").expect_err("no such app"), UpstreamFault::Damaged);
}

#[test]
fn callback_without_a_started_sign_in_is_rejected() {
    let mut fixture = Fixture::new();
    let (asked, cookie) = fixture.start(REQUEST).expect("it is there");
    let (state, nonce) = (asked["state"].clone(), asked["nonce"].clone());
    fixture.calls.clear();
    let foreign = fixture.start(REQUEST).expect("another browser").1;
    fixture.calls.clear();
    let good = format!("code=c&state={state}");
    for (query, cookie) in [
        ("code=c", Some(cookie.as_str())),
        ("code=c&state=x", Some(&cookie)),
        (&good, None),
        (&good, Some(&foreign)),
        (&good, Some(&nonce)),
    ] {
        let returned = fixture.callback(query, cookie, &nonce);
        assert_eq!((returned.who, returned.request), (Err(UpstreamFault::Stale), None), "{query}");
    }
    let query = format!("error=access_denied&state={state}");
    assert_eq!(fixture.callback(&query, Some(&cookie), &nonce).who, Err(UpstreamFault::Declined));
    let returned = fixture.callback(&format!("{good}&iss=https://evil.example"), Some(&cookie), &nonce);
    assert!(returned.who.expect_err("a mix-up").to_string().contains("iss parameter does not match"));
    assert!(fixture.calls.is_empty(), "nobody was asked for any of this");
    fixture.world.now = now_plus_s(3601);
    assert_eq!(fixture.callback(&good, Some(&cookie), &nonce).who, Err(UpstreamFault::Stale));
}

#[test]
fn any_node_handles_the_callback() {
    let mut fixture = Fixture::new();
    let (asked, cookie) = fixture.start(REQUEST).expect("it is there");
    let mut other = World::with_crypto(soft_crypto(7));
    other.view.config = fixture.world.view.config.clone();
    let here = std::mem::replace(&mut fixture.world, other);
    let back = format!("code=c&state={}", asked["state"]);
    assert_eq!(
        fixture.callback(&back, Some(&cookie), &asked["nonce"]).who,
        Err(UpstreamFault::Stale),
        "a key is unknown"
    );
    fixture.world.view.token_keys.extend(here.view.token_keys);
    fixture.callback(&back, Some(&cookie), &asked["nonce"]).who.expect("it knows the key of the first node");
}

#[test]
fn an_app_that_wants_a_fresh_sign_in_gets_one() {
    let now = NOW.seconds();
    let cases = [
        ("&prompt=login", Some(now - 7200), Some("did not ask you to sign in again")),
        ("&prompt=login", Some(now), None),
        ("&prompt=login", None, Some("when you signed in")),
        ("&prompt=select_account", Some(now - 7200), None),
        ("&max_age=600", Some(now - 7200), Some("did not ask you to sign in again")),
        ("&max_age=600", None, Some("when you signed in")),
        ("&max_age=600", Some(now - 300), None),
        ("&max_age=18446744073709551615", Some(0), None),
        ("", Some(now - 7200), None),
    ];
    for (more, auth_time, refused) in cases {
        let mut fixture = Fixture::new();
        fixture.overrides = json!({ "auth_time": auth_time });
        match (fixture.run_flow(&format!("{REQUEST}{more}")), refused) {
            (Ok(_), None) => {}
            (Err(fault), Some(why)) => assert!(fault.to_string().contains(why), "{more}: {fault}"),
            (outcome, _) => panic!("{more} {auth_time:?}: {outcome:?}"),
        }
    }
}

#[test]
fn upstream_account_cannot_take_over_user_with_same_name() {
    let mut fixture = Fixture::new();
    fixture.world.put("ada", &Profile { email: Some("ada@example.org".into()), ..Profile::default() });
    fixture.world.put("ada", &Sub([7; 16]));
    let who = work_identity("1", &json!({ "preferred_username": "ada", "email": "ada@example.org" }));
    assert_eq!(fixture.log_in(&who).expect("a new user").session.user, "ada-2");
    assert_eq!(fixture.log_in(&who).expect("the same again").session.user, "ada-2");
    assert_eq!(fixture.log_in(&work_identity("3", &json!({ "email": "x@y.z" }))).expect("new").session.user, "x");
    let session = fixture.log_in(&work_identity("4", &json!({ "preferred_username": " " }))).expect("new").session;
    assert_eq!(session.user, "work");
    // A new user gets no name that looks like another user's.
    fixture.world.put("kim", &Sub([6; 16]));
    let look_alike = work_identity("7", &json!({ "preferred_username": "KIM" }));
    assert_eq!(fixture.log_in(&look_alike).expect("new").session.user, "kim-2");
    let namesake = work_identity("8", &json!({ "preferred_username": "X@other.example" }));
    assert_eq!(fixture.log_in(&namesake).expect("new").session.user, "x-2");
    fixture.world.put("Root", &Sub([9; 16]));
    let session = fixture.log_in(&work_identity("6", &json!({ "preferred_username": "Root" }))).expect("new").session;
    assert_eq!(session.user, "root-2");
    // A new user does not inherit the memberships that a former user left behind.
    fixture.world.put(&Membership::id("gone", "admins"), &Membership::default());
    let heir = work_identity("5", &json!({ "preferred_username": "gone" }));
    assert_eq!(fixture.log_in(&heir).expect("new").session.user, "gone-2");
    // A provider's account no longer leads to a login name that now belongs to another person.
    fixture.world.put("x", &Sub([8; 16]));
    assert!(fixture.log_in(&work_identity("3", &json!({ "email": "x@y.z" }))).is_err());
}

#[test]
fn email_address_becomes_login_name_only_for_its_owner() {
    let cases = [
        (true, json!({ "preferred_username": "boss@y.z" }), "boss"),
        (true, json!({ "preferred_username": "boss@y.z", "email": "m@y.z", "email_verified": true }), "m@y.z"),
        (true, json!({ "preferred_username": "M@y.z", "email": "m@y.z", "email_verified": true }), "m@y.z"),
        (true, json!({ "preferred_username": "m", "email": "m@y.z", "email_verified": true }), "m"),
        (true, json!({ "email": "m@y.z", "email_verified": false }), "m"),
        (false, json!({ "email": "m@y.z", "email_verified": true }), "m"),
        (true, json!({ "preferred_username": "@y.z" }), "work"),
    ];
    for (trusts_email, claims, name) in cases {
        let mut fixture = Fixture::new();
        let upstreams = vec![Upstream { trusts_email, ..upstream() }];
        fixture.world.view.config = Arc::new(symbolon_core::config::Config { upstreams, ..config() });
        let session = fixture.log_in(&work_identity("1", &claims)).expect("a new user").session;
        assert_eq!(session.user, name, "{claims}");
    }
}

#[test]
fn disabled_and_unknown_users_are_denied() {
    let mut fixture = Fixture::new();
    let who = work_identity("1", &json!({ "preferred_username": "ada" }));
    fixture.log_in(&who).expect("a new user");
    fixture.world.put_value(status::USERS, "ada", status::denied_value());
    assert_eq!(fixture.log_in(&who).expect_err("she is disabled"), UpstreamFault::Disabled);
    let closed = Upstream { adds_users: false, ..upstream() };
    fixture.world.view.config = Arc::new(symbolon_core::config::Config { upstreams: vec![closed], ..config() });
    assert_eq!(
        fixture.log_in(&work_identity("2", &json!({}))).expect_err("nobody knows them"),
        UpstreamFault::Stranger
    );
    fixture.world.view.config = Arc::new(config());
    assert_eq!(fixture.log_in(&who).expect_err("the provider is gone"), UpstreamFault::Unknown);
}

#[test]
fn second_factor_is_required_after_upstream_sign_in() {
    let mut fixture = Fixture::new();
    let who = work_identity("1", &json!({ "preferred_username": "ada" }));
    let session = fixture.log_in(&who).expect("a new user").session;
    assert_eq!(session.amr, ["fed"]);
    fixture.world.put(
        "ada",
        &Authenticator { sub: session.sub, secret: [1; AUTHENTICATOR_SECRET_BYTES], added: NOW, resets: None },
    );
    assert!(matches!(fixture.decide(&LogInFromUpstream(who), "").0, Ok(FirstFactorResult::Half(_))));
}

#[test]
fn groups_follow_the_providers_claims() {
    let mut fixture = Fixture::new();
    for group in ["admins", "staff", "own"] {
        fixture.world.put(group, &Group::default());
    }
    let mut groups = |claims: Json| {
        let user = fixture.log_in(&work_identity("1", &claims)).expect("she signs in").session.user;
        fixture.world.put(&Membership::id(&user, "own"), &Membership::default());
        fixture.world.view.groups_of(&user).map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(groups(json!({ "groups": ["it", "all", "x"] })), ["admins", "own", "staff"]);
    assert_eq!(groups(json!({ "groups": "all" })), ["own", "staff"]);
    assert_eq!(groups(json!({ "groups": { "it": false } })), ["own"], "other groups stay as they are");
    // Entra ID omits the groups of users who have many, and signals this in one of these ways.
    assert_eq!(groups(json!({ "groups": ["it"] })), ["admins", "own"]);
    for untold in [
        json!({ "_claim_names": { "groups": "src1" }, "_claim_sources": { "src1": { "endpoint": "https://graph.example" } } }),
        json!({ "hasgroups": true }),
        json!({ "hasgroups": "true" }),
    ] {
        assert_eq!(groups(untold.clone()), ["admins", "own"], "{untold}: nobody leaves a group for having too many");
    }
    assert_eq!(groups(json!({ "_claim_names": { "photo": "src1" }, "hasgroups": false })), ["own"]);
}

#[test]
fn missing_group_is_created_for_its_first_member() {
    let mut fixture = Fixture::new();
    fixture.log_in(&work_identity("1", &json!({ "groups": ["all"] }))).expect("she signs in");
    assert_eq!(fixture.world.view.groups_of("work").collect::<Vec<_>>(), ["staff"]);
    assert!(fixture.world.view.get::<Group>("admins").is_none(), "nobody is in it");
}

#[test]
fn email_verified_is_accepted_in_each_representation() {
    for (said, is_verified) in [
        (json!(true), true),
        (json!("true"), true),
        (json!("false"), false),
        (json!("1"), true),
        (json!("0"), false),
        (json!(1), false),
        (json!(null), false),
    ] {
        let mut fixture = Fixture::new();
        let trusting = Upstream { trusts_email: true, ..upstream() };
        fixture.world.view.config = Arc::new(symbolon_core::config::Config { upstreams: vec![trusting], ..config() });
        let who =
            work_identity("1", &json!({ "preferred_username": "ada", "email": "a@b.c", "email_verified": said }));
        fixture.log_in(&who).expect("a new user");
        let profile = fixture.world.view.get::<Profile>("ada").expect("a profile");
        assert_eq!(profile.email_verified, Some(is_verified), "{said}");
    }
}

const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";

#[test]
fn provider_without_userinfo_uses_id_token_claims() {
    let mut fixture = Fixture::new();
    let metadata = fixture.responses.get_mut(DISCOVERY_PATH).expect("metadata");
    metadata.as_object_mut().expect("an object").remove("userinfo_endpoint");
    fixture.overrides = json!({ "name": "Ada of the token" });
    let who = fixture.run_flow(REQUEST).expect("the ID token is true");
    assert_eq!(who.claims["name"], "Ada of the token");
    assert!(!fixture.calls.iter().any(|call| call.address.ends_with("/userinfo")));
}

#[test]
fn several_prompt_values_are_sent_only_to_a_provider_that_lists_them() {
    for (supported, expected) in
        [(json!(null), "login"), (json!(["login", "select_account"]), "login select_account")]
    {
        let mut fixture = Fixture::new();
        fixture.responses.get_mut(DISCOVERY_PATH).expect("metadata")["prompt_values_supported"] = supported;
        let query = fixture.start(&format!("{REQUEST}&prompt=select_account+login")).expect("a redirect").0;
        assert_eq!(query["prompt"], expected);
    }
}

#[test]
fn prompt_login_is_omitted_if_unsupported() {
    let now = NOW.seconds();
    let own = "to=/ui/account";
    let cases = [
        (format!("{REQUEST}&prompt=login"), None, Some("did not report when")),
        (format!("{REQUEST}&prompt=login"), Some(now - 7200), Some("did not ask you to sign in again")),
        (format!("{REQUEST}&prompt=login"), Some(now), None),
        (format!("{REQUEST}&max_age=600"), None, Some("did not report when")),
        (own.to_owned(), None, None),
        (REQUEST.to_owned(), None, None),
    ];
    for (request, auth_time, refused) in cases {
        let mut fixture = Fixture::new();
        fixture.responses.get_mut(DISCOVERY_PATH).expect("metadata")["prompt_values_supported"] =
            json!(["none", "select_account"]);
        fixture.overrides = json!({ "auth_time": auth_time });
        let asked = fixture.start(&request).expect("it is there").0;
        let wants_login = request == own || request.contains("prompt=login");
        assert_eq!(asked.get("prompt").map(String::as_str), wants_login.then_some("select_account"), "{request}");
        match (fixture.run_flow(&request), refused) {
            (Ok(who), None) => {
                let session = fixture.log_in(&who).expect("a user").session;
                let may_change = session.may_change(&fixture.world.view, fixture.world.now);
                assert_eq!(
                    may_change,
                    auth_time.is_some(),
                    "{request}: nobody changes an account without a fresh sign-in"
                );
            }
            (Err(fault), Some(why)) => assert!(fault.to_string().contains(why), "{request}: {fault}"),
            (outcome, _) => panic!("{request} {auth_time:?}: {outcome:?}"),
        }
    }
}

#[test]
fn long_request_is_stored_in_cookie_to_keep_url_short() {
    for (length, is_short) in [(0, true), (100, true), (900, true), (2_000, true), (4_000, false)] {
        let mut fixture = Fixture::new();
        let request = format!("{REQUEST}&more={}", "r".repeat(length));
        let question = StartUpstreamSignIn { upstream: "work".into(), request: request.clone(), ties: None };
        let Ok(left) = fixture.decide(&question, "").0 else { panic!("{length}: it is there") };
        assert_eq!(left.address.len() <= 1_500, is_short, "{length}: {}", left.address.len());
        assert!(left.cookie.len() < 3_900, "{length}: browsers keep no more");
        fixture.run_flow(&request).expect("the whole way");
    }
    // The sign-in cookie is valid only with its own `state`.
    let mut fixture = Fixture::new();
    let long = format!("{REQUEST}&more={}", "r".repeat(900));
    let (asked, cookie) = fixture.start(&long).expect("it is there");
    let (other, _) = fixture.start(&long).expect("it is there");
    assert!(cookie.contains('.') && asked["state"].len() == 43);
    for state in [other["state"].as_str(), "", "x"] {
        let returned = fixture.callback(&format!("code=c&state={state}"), Some(&cookie), &asked["nonce"]);
        assert_eq!(returned.who, Err(UpstreamFault::Stale));
    }
}

#[test]
fn account_is_linked_only_to_the_signed_in_user() {
    let mut fixture = Fixture::new();
    let tom = fixture.log_in(&work_identity("tom", &json!({ "preferred_username": "tom" }))).expect("a user").session;
    let eva = fixture.log_in(&work_identity("eva", &json!({ "preferred_username": "eva" }))).expect("a user").session;
    let second = work_identity("tom-2", &json!({}));
    let tie = |fixture: &mut Fixture, session| {
        let (answer, changes) = fixture.decide(&LinkUpstream { who: second.clone(), session }, "");
        fixture.apply(changes);
        answer
    };
    let leave = |fixture: &mut Fixture| {
        let (upstream, request) = ("work".to_owned(), String::new());
        fixture.decide(&StartUpstreamSignIn { upstream, request, ties: Some(tom.clone()) }, "").0.map(drop)
    };
    leave(&mut fixture).expect("he signed in just now");
    fixture.world.now = now_plus_s(301);
    assert_eq!(leave(&mut fixture), Err(UpstreamFault::TooLate), "a browser that was left open adds nothing");
    fixture.world.now = NOW;
    tie(&mut fixture, tom.clone()).expect("it is free");
    tie(&mut fixture, tom).expect("it is his");
    assert_eq!(tie(&mut fixture, eva).expect_err("it is his"), UpstreamFault::Taken);
    assert_eq!(fixture.log_in(&second).expect("he is known").session.user, "tom");
}

#[test]
fn a_sign_in_without_auth_time_is_never_fresh() {
    for request in
        [REQUEST.to_owned(), String::new(), format!("{REQUEST}&prompt=select_account"), "to=/ui/account".to_owned()]
    {
        let mut fixture = Fixture::new();
        let who = fixture.run_flow(&request).expect("a valid sign-in");
        let session = fixture.log_in(&who).expect("a user").session;
        assert!(!session.may_change(&fixture.world.view, fixture.world.now), "{request}");
        assert!(!session.may_grant_privileges(&fixture.world.view, fixture.world.now), "{request}");
    }
}

#[test]
fn a_silent_sign_in_under_a_fast_clock_is_invalid_after_the_correction() {
    let mut fixture = Fixture::new();
    fixture.world.now.0 += 3_600_000;
    let who = fixture.run_flow(REQUEST).expect("a valid sign-in");
    let IssuedSession { cookie, session } = fixture.log_in(&who).expect("a user");
    let open = OpenSession { cookie };
    assert!(fixture.decide(&open, "").0.is_ok());
    fixture.world.now = session.authenticated;
    assert!(fixture.decide(&open, "").0.is_err());
}

#[test]
fn a_trusted_browser_keeps_the_authentication_time_of_the_provider() {
    let mut fixture = Fixture::new();
    let who = fixture.run_flow(REQUEST).expect("a valid sign-in");
    let first = fixture.log_in(&who).expect("a user").session;
    fixture.world.put(
        "ada",
        &Authenticator { sub: first.sub, secret: [1; AUTHENTICATOR_SECRET_BYTES], added: NOW, resets: None },
    );
    let cookie = fixture.decide(&TrustBrowser { user: "ada".into() }, "").0.expect("a cookie");
    let Ok(FirstFactorResult::Half(ticket)) = fixture.decide(&LogInFromUpstream(who), "").0 else {
        panic!("no ticket")
    };
    let question = VerifySecondFactor { ticket: ticket.0, proof: FactorProof::TrustedBrowser(cookie) };
    let cookie = fixture.decide(&question, "").0.expect("the browser is trusted").cookie;
    let session = fixture.decide(&OpenSession { cookie }, "").0.expect("a session");
    assert_eq!(session.authenticated, first.authenticated);
    assert!(session.authenticated < fixture.world.now);
}
