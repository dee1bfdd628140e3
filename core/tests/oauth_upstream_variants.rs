//! Upstream providers that differ from the common case: scopes, client authentication, userinfo, claim names, plain
//! OAuth 2.0 and GitHub. The tests supply the provider's responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value as Json, json};
use symbolon_core::config::{MAX_GITHUB_PAGES, Upstream, UpstreamAuthMethod, UpstreamProtocol};
use symbolon_core::login::{ExternalIdentity, UpstreamFault};
use symbolon_core::oauth::{Form, StartUpstreamSignIn, UpstreamCallback};
use symbolon_core::request::{Outcome, Question, UpstreamRequest, Work, WorkResult, WorkResults};
use symbolon_core::state::{Client, ClientAuthMethod};

use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::{NOW, World, client};

const PROVIDER_URL: &str = "https://accounts.example";

type FormParams = BTreeMap<String, String>;

/// A provider with scripted responses, and a server that signs users in there.
struct Provider {
    upstream: Upstream,
    key: ForeignSigner,
    metadata: Json,
    /// Claims that override those of a valid ID token.
    id_token: Json,
    /// Responses by URL. They override the metadata, the keys and the token response.
    responses: BTreeMap<String, String>,
    /// The request that continues after the sign-in.
    request: String,
    /// Further parameters of the authorization response.
    callback: Vec<(&'static str, String)>,
    /// The parameters of the last authorization request.
    authorization: FormParams,
    calls: Vec<UpstreamRequest>,
}

fn openid() -> Upstream {
    Upstream {
        name: "work".into(),
        issuer: PROVIDER_URL.into(),
        client_id: "us".into(),
        client_secret: "a+b".to_owned().into(),
        groups_claim: "groups".into(),
        ..Upstream::default()
    }
}

fn oauth2() -> Upstream {
    Upstream {
        protocol: UpstreamProtocol::OAuth2,
        authorization_endpoint: format!("{PROVIDER_URL}/authorize"),
        token_endpoint: format!("{PROVIDER_URL}/token"),
        userinfo_endpoint: format!("{PROVIDER_URL}/userinfo"),
        claims: pairs(&[("sub", "data.id"), ("name", "data.title")]),
        ..openid()
    }
}

fn github(base_url: &str) -> Upstream {
    let issuer = format!("{base_url}/login/oauth");
    Upstream { protocol: UpstreamProtocol::GitHub, base_url: base_url.into(), issuer, ..openid() }
}

fn pairs(all: &[(&str, &str)]) -> Vec<(String, String)> {
    all.iter().map(|(left, right)| ((*left).to_owned(), (*right).to_owned())).collect()
}

fn strings(all: &[&str]) -> Vec<String> {
    all.iter().map(|text| (*text).to_owned()).collect()
}

fn merged(mut base: Json, more: &Json) -> Json {
    let fields = base.as_object_mut().expect("an object");
    fields.extend(more.as_object().expect("an object").clone());
    fields.retain(|_, value| !value.is_null());
    base
}

impl Provider {
    fn new(upstream: Upstream) -> Provider {
        let metadata = json!({
            "issuer": upstream.issuer, "authorization_endpoint": format!("{PROVIDER_URL}/authorize"),
            "token_endpoint": format!("{PROVIDER_URL}/token"), "userinfo_endpoint": format!("{PROVIDER_URL}/userinfo"),
            "jwks_uri": format!("{PROVIDER_URL}/jwks"),
        });
        let mut provider = Provider {
            upstream,
            key: ForeignSigner::new(9),
            metadata,
            id_token: json!({}),
            responses: BTreeMap::new(),
            request: String::new(),
            callback: Vec::new(),
            authorization: FormParams::new(),
            calls: Vec::new(),
        };
        provider.set_userinfo(json!({ "sub": "ada", "data": { "id": "ada" } }));
        provider
    }

    /// GitHub, with a user who has no addresses, organizations or teams.
    fn github(upstream: Upstream, api: &str) -> Provider {
        let mut provider = Provider::new(upstream);
        let user = json!({ "id": 7, "login": "Ada", "name": null, "email": "public@example.org" });
        provider.responses.insert(format!("{api}/user"), user.to_string());
        ["emails", "orgs", "teams"].into_iter().for_each(|list| provider.set_paged_list(api, list, &[]));
        provider
    }

    fn set_userinfo(&mut self, response: impl ToString) {
        self.responses.insert(format!("{PROVIDER_URL}/userinfo"), response.to_string());
    }

    fn set_paged_list(&mut self, api: &str, list: &str, items: &[Json]) {
        for (page, items) in (1..).zip(items.chunks(100).chain([&[][..]])) {
            self.responses.insert(format!("{api}/user/{list}?per_page=100&page={page}"), json!(items).to_string());
        }
    }

    fn respond(&self, call: &UpstreamRequest) -> Option<String> {
        let now = NOW.seconds();
        match self.responses.get(&call.address) {
            Some(response) => Some(response.clone()),
            None if call.address.ends_with("/openid-configuration") => Some(self.metadata.to_string()),
            None if call.address.ends_with("/jwks") => Some(self.key.jwks()),
            None if call.form.is_none() => None,
            None if self.upstream.protocol != UpstreamProtocol::OpenId => {
                Some(json!({ "access_token": "at" }).to_string())
            }
            None => {
                let (issuer, nonce) = (&self.upstream.issuer, &self.authorization["nonce"]);
                let claims =
                    json!({ "iss": issuer, "aud": "us", "sub": "ada", "iat": now, "exp": now + 60, "nonce": nonce });
                let id_token = self.key.sign(&json!({ "alg": "ES256" }), &merged(claims, &self.id_token));
                Some(json!({ "access_token": "at", "id_token": id_token }).to_string())
            }
        }
    }

    fn decide<Q: Question>(&mut self, world: &World, question: &Q) -> Q::Answer {
        let mut known = WorkResults::default();
        loop {
            let on = world.context(&known);
            match question.decide(&on) {
                Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => return answer,
                Outcome::Work(Work::Call(call)) => {
                    assert!(known.provider_response(&call.address).is_none(), "{} is called twice", call.address);
                    let (address, text) = (call.address.clone(), self.respond(&call).map(Arc::from));
                    known.record_result(WorkResult::Called { address, text, is_new: true });
                    self.calls.push(call);
                }
                Outcome::Work(work) => panic!("{work:?}"),
            }
        }
    }

    fn sign_in(&mut self) -> Result<ExternalIdentity, UpstreamFault> {
        let mut world = World::new();
        Arc::make_mut(&mut world.view.config).upstreams = vec![self.upstream.clone()];
        let (redirect_uris, grants) = (strings(&["https://app.example/"]), ["authorization_code".to_owned()].into());
        world.register("web", Client { redirect_uris, grants, ..client(ClientAuthMethod::SecretBasic, &[]) });
        let leave = StartUpstreamSignIn { upstream: "work".into(), request: self.request.clone(), ties: None };
        let left = self.decide(&world, &leave)?;
        self.authorization =
            serde_urlencoded::from_str(left.address.split_once('?').expect("a query").1).expect("pairs");
        let mut callback = vec![("code", "c".to_owned()), ("state", self.authorization["state"].clone())];
        callback.extend(self.callback.clone());
        let answer = Form::parse(serde_urlencoded::to_string(callback).expect("pairs").as_bytes()).expect("a form");
        self.decide(&world, &UpstreamCallback { upstream: "work".into(), answer, cookie: Some(left.cookie) }).who
    }

    /// The token request's form, and whether the request has an `Authorization` header.
    fn token_request(&self) -> (FormParams, bool) {
        let call = self.calls.iter().find(|call| call.form.is_some()).expect("a token request");
        (
            serde_urlencoded::from_str(call.form.as_ref().expect("a form")).expect("pairs"),
            call.authorization.is_some(),
        )
    }
}

fn is_invalid(outcome: &Result<ExternalIdentity, UpstreamFault>) -> bool {
    matches!(outcome, Err(UpstreamFault::Untrue(_)))
}

#[test]
fn groups_scope_is_requested_only_if_it_is_needed_and_supported() {
    let mapping = Upstream { groups: pairs(&[("it", "staff")]), ..openid() };
    let (supported, unsupported) = (json!(["openid", "groups"]), json!(["openid"]));
    let cases = [
        (openid(), &supported, Some("openid profile email")),
        (mapping.clone(), &supported, Some("openid profile email groups")),
        (Upstream { allowed_groups: strings(&["it"]), ..openid() }, &supported, Some("openid profile email groups")),
        (mapping.clone(), &unsupported, Some("openid profile email")),
        (mapping.clone(), &Json::Null, Some("openid profile email")),
        (Upstream { scopes: strings(&["name", "email"]), ..mapping }, &supported, Some("openid name email")),
        (Upstream { scopes: strings(&["email", "openid"]), ..openid() }, &supported, Some("email openid")),
        (oauth2(), &supported, None),
        (Upstream { scopes: strings(&["identify"]), ..oauth2() }, &supported, Some("identify")),
    ];
    for (upstream, supported, expected) in cases {
        let mut provider = Provider::new(upstream);
        provider.metadata["scopes_supported"] = supported.clone();
        provider.sign_in().expect("a valid sign-in");
        assert_eq!(provider.authorization.get("scope").map(String::as_str), expected);
    }
}

#[test]
fn client_secret_is_sent_once_as_the_metadata_or_the_override_require() {
    let cases = [
        (Json::Null, None, false),
        (json!(["client_secret_post", "client_secret_basic"]), None, false),
        (json!(["private_key_jwt", "client_secret_post"]), None, true),
        (json!(["client_secret_post"]), Some(UpstreamAuthMethod::SecretBasic), false),
        (Json::Null, Some(UpstreamAuthMethod::SecretPost), true),
    ];
    for (supported, auth_method, is_in_form) in cases {
        let mut provider = Provider::new(Upstream { auth_method, ..openid() });
        provider.metadata["token_endpoint_auth_methods_supported"] = supported.clone();
        provider.sign_in().expect("a valid sign-in");
        let (form, has_header) = provider.token_request();
        let credentials = ["client_id", "client_secret"].map(|name| form.get(name).map(String::as_str));
        assert_eq!(credentials, ["us", "a+b"].map(|value| is_in_form.then_some(value)), "{supported}");
        assert_eq!(has_header, !is_in_form, "{supported} {auth_method:?}");
    }
}

#[test]
fn nonce_may_be_missing_by_option_but_never_wrong() {
    let cases =
        [(Json::Null, false, false), (Json::Null, true, true), (json!("x"), true, false), (json!(1), true, false)];
    for (nonce, allows_missing_nonce, is_accepted) in cases {
        let mut provider = Provider::new(Upstream { allows_missing_nonce, ..openid() });
        provider.id_token = json!({ "nonce": nonce });
        assert_eq!(is_invalid(&provider.sign_in()), !is_accepted, "{nonce} {allows_missing_nonce}");
    }
}

#[test]
fn pkce_is_omitted_only_by_option() {
    for skips_pkce in [false, true] {
        let mut provider = Provider::new(Upstream { skips_pkce, ..openid() });
        provider.sign_in().expect("a valid sign-in");
        let has_verifier = provider.token_request().0.contains_key("code_verifier");
        assert_eq!([provider.authorization.contains_key("code_challenge"), has_verifier], [!skips_pkce; 2]);
    }
}

#[test]
fn failing_userinfo_ends_the_sign_in_unless_it_is_skipped() {
    for (skips_userinfo, expected) in [(false, Err(UpstreamFault::Unreachable)), (true, Ok(json!("ada@corp")))] {
        let claims = pairs(&[("preferred_username", "upn")]);
        let mut provider = Provider::new(Upstream { skips_userinfo, claims, ..openid() });
        provider.responses.clear();
        provider.id_token = json!({ "upn": "ada@corp" });
        assert_eq!(provider.sign_in().map(|who| who.claims["preferred_username"].clone()), expected);
    }
}

#[test]
fn signed_userinfo_must_be_from_the_provider_for_this_client_and_user() {
    let cases = [
        (9, "ES256", json!({}), true),
        (9, "ES256", json!({ "aud": ["us", "others"] }), true),
        (9, "ES256", json!({ "iss": null, "aud": null }), true),
        (8, "ES256", json!({}), false),
        (9, "none", json!({}), false),
        (9, "ES256", json!({ "iss": "https://other.example" }), false),
        (9, "ES256", json!({ "aud": "others" }), false),
        (9, "ES256", json!({ "sub": "eve" }), false),
        (9, "ES256", json!({ "sub": null }), false),
    ];
    for (key, algorithm, other, is_accepted) in cases {
        let mut provider = Provider::new(openid());
        let claims = merged(json!({ "iss": PROVIDER_URL, "aud": "us", "sub": "ada", "name": "Ada" }), &other);
        provider.set_userinfo(ForeignSigner::new(key).sign(&json!({ "alg": algorithm }), &claims) + "\n");
        let name = provider.sign_in().ok().map(|who| who.claims["name"].clone());
        assert_eq!(name, is_accepted.then(|| json!("Ada")), "{key} {algorithm} {other}");
    }
}

#[test]
fn email_verified_does_not_carry_over_to_another_address() {
    let cases = [
        (json!({ "email": "a@x" }), vec![], true),
        (json!({ "email": "b@x" }), vec![], false),
        (json!({ "mail": "a@x" }), pairs(&[("email", "mail")]), true),
        (json!({ "mail": "b@x" }), pairs(&[("email", "mail")]), false),
        (json!({ "mail": "b@x", "ok": true }), pairs(&[("email_verified", "ok"), ("email", "mail")]), true),
        (json!({}), pairs(&[("email_verified", "ok")]), false),
        (json!({ "email": "a@x" }), pairs(&[("email_verified", "xms_edov")]), true),
        (json!({ "email": "b@x" }), pairs(&[("email_verified", "xms_edov")]), false),
    ];
    for (userinfo, claims, is_verified) in cases {
        let mut provider = Provider::new(Upstream { claims, ..openid() });
        provider.id_token = json!({ "email": "a@x", "email_verified": true, "xms_edov": true });
        provider.set_userinfo(merged(json!({ "sub": "ada" }), &userinfo));
        let who = provider.sign_in().expect("a valid sign-in");
        assert_eq!(who.claims.contains_key("email_verified"), is_verified, "{userinfo}");
    }
}

#[test]
fn only_display_names_are_read_from_apples_user_parameter() {
    let user = json!({ "name": { "firstName": "Ada", "lastName": "King" }, "email": "boss@example.org" }).to_string();
    let apple = "https://appleid.apple.com";
    for (issuer, user, name) in
        [(apple, &*user, Some(json!("Ada King"))), (apple, "[", None), (PROVIDER_URL, &*user, None)]
    {
        let mut provider = Provider::new(Upstream { issuer: issuer.into(), uses_form_post: true, ..openid() });
        provider.callback = vec![("user", user.to_owned())];
        let who = provider.sign_in().expect("a valid sign-in");
        assert_eq!(provider.authorization["response_mode"], "form_post");
        assert_eq!((who.claims.get("name"), who.claims.get("email")), (name.as_ref(), None), "{issuer} {user}");
    }
}

#[test]
fn plain_oauth2_requires_an_exact_user_id() {
    let cases = [
        (json!(42), Some("42")),
        (json!("u-42"), Some("u-42")),
        (json!(""), None),
        (json!("x".repeat(256)), None),
        (json!(1e30), None),
        (json!(true), None),
        (Json::Null, None),
    ];
    for (id, subject) in cases {
        let mut provider = Provider::new(oauth2());
        provider.set_userinfo(
            json!({ "sub": "unmapped", "data": merged(json!({ "title": "Ada" }), &json!({ "id": id })) }),
        );
        let account = provider.sign_in().ok().map(|who| (who.subject, who.claims["name"].clone()));
        assert_eq!(account, subject.map(|subject| (subject.to_owned(), json!("Ada"))), "{id}");
    }
}

#[test]
fn plain_oauth2_never_proves_a_fresh_sign_in() {
    let app = "client_id=web&redirect_uri=https%3A%2F%2Fapp.example%2F&response_type=code&scope=openid\
               &code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method=S256";
    for mut provider in
        [Provider::new(oauth2()), Provider::github(github(PROVIDER_URL), &format!("{PROVIDER_URL}/api/v3"))]
    {
        provider.set_userinfo(json!({ "data": { "id": 1 }, "auth_time": NOW.seconds() }));
        for request in [app, "to=/ui/account"] {
            provider.request = request.to_owned();
            let authenticated = provider.sign_in().expect("a valid sign-in").authenticated.expect("a time");
            assert!(authenticated.seconds() + 3600 <= NOW.seconds(), "{request}");
            assert!(!provider.authorization.contains_key("nonce"));
        }
        for demand in ["prompt=login", "max_age=7200"] {
            provider.request = format!("{app}&{demand}");
            assert_eq!(provider.sign_in(), Err(UpstreamFault::Unproven), "{demand}");
        }
    }
}

#[test]
fn plain_oauth2_accepts_form_encoded_tokens() {
    let cases = [
        ("access_token=a%2Bt&token_type=bearer\n", true),
        ("{\"access_token\":\"a+t\"}", true),
        ("error=bad_verification_code&access_token=a%2Bt", false),
        ("<html>Sign in</html>", false),
    ];
    for (response, is_accepted) in cases {
        let mut provider = Provider::new(oauth2());
        provider.responses.insert(format!("{PROVIDER_URL}/token"), response.to_owned());
        provider.set_userinfo(json!({ "data": { "id": 1 } }).to_string());
        assert_eq!(provider.sign_in().is_ok(), is_accepted, "{response}");
        let bearer = provider.calls.get(1).and_then(|call| call.authorization.as_ref());
        assert_eq!(bearer.map(|header| header.as_str()), is_accepted.then_some("Bearer a+t"), "{response}");
    }
}

#[test]
fn token_error_with_status_200_ends_the_sign_in() {
    let mut provider = Provider::new(oauth2());
    let response = json!({ "error": "bad_verification_code", "access_token": "at" });
    provider.responses.insert(format!("{PROVIDER_URL}/token"), response.to_string());
    assert_eq!(provider.sign_in(), Err(UpstreamFault::Unreachable));
    assert_eq!(provider.calls.len(), 1);
}

#[test]
fn github_hosts_have_their_own_api_and_issuer() {
    let hosts = [
        ("https://github.com", "https://api.github.com"),
        ("https://acme.ghe.com", "https://api.acme.ghe.com"),
        ("https://github.example", "https://github.example/api/v3"),
    ];
    for (base_url, api) in hosts {
        let mut provider = Provider::github(github(base_url), api);
        provider.callback = vec![("iss", format!("{base_url}/login/oauth"))];
        assert_eq!(provider.sign_in().expect("a valid sign-in").subject, "7");
        assert_eq!(provider.calls[0].address, format!("{base_url}/login/oauth/access_token"));
        assert_eq!((provider.authorization["scope"].as_str(), provider.calls.len()), ("user:email", 3));
        provider.callback = vec![("iss", PROVIDER_URL.to_owned())];
        assert!(is_invalid(&provider.sign_in()), "{base_url}");
    }
}

#[test]
fn github_address_must_be_primary_and_verified() {
    let api = format!("{PROVIDER_URL}/api/v3");
    let email = |email: &str, primary: bool, verified: bool| json!({ "email": email, "primary": primary, "verified": verified });
    for (is_verified, expected) in [(true, json!("primary@x")), (false, Json::Null)] {
        let mut provider = Provider::github(github(PROVIDER_URL), &api);
        provider.set_paged_list(
            &api,
            "emails",
            &[email("other@x", false, true), email("primary@x", true, is_verified)],
        );
        let who = provider.sign_in().expect("a valid sign-in");
        assert_eq!((&who.claims["email"], &who.claims["email_verified"]), (&expected, &json!(is_verified)));
    }
}

#[test]
fn github_lists_are_read_completely_or_the_sign_in_fails() {
    let api = format!("{PROVIDER_URL}/api/v3");
    let upstream = Upstream { groups: pairs(&[("acme/t0", "staff")]), ..github(PROVIDER_URL) };
    let limit = 100 * MAX_GITHUB_PAGES;
    for count in [0, 100, 101, limit - 1, limit] {
        let mut provider = Provider::github(upstream.clone(), &api);
        let team = |number| json!({ "slug": format!("t{number}"), "organization": { "login": "acme" } });
        provider.set_paged_list(&api, "teams", &(0..count).map(team).collect::<Vec<_>>());
        let groups = provider.sign_in().ok().map(|who| who.claims["groups"].clone());
        let expected: Vec<String> = (0..count).map(|number| format!("acme/t{number}")).collect();
        assert_eq!(groups, (count < limit).then(|| json!(expected)), "{count}");
        assert_eq!(provider.authorization["scope"], "user:email read:org");
    }
    let mut provider = Provider::github(upstream, &api);
    provider.responses.retain(|url, _| !url.contains("/teams"));
    assert_eq!(provider.sign_in(), Err(UpstreamFault::Unreachable), "a failed request is not an empty list");
}
