//! Clients that authenticate with keys: assertions, proofs of possession, signed requests.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value as Json, json};
use sha2::Sha256;
use symbolon_core::request::{Outcome, Work};
use symbolon_core::state::{Client, ClientAuthMethod, SharedSecrets};
use symbolon_core::time::Wall;

use crate::oauth_fixture::flow::{APP_REDIRECT_URI, Flow, VERIFIER, client_request, now_plus_s};
use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::*;

const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

fn signer_client(key: &ForeignSigner) -> Client {
    Client { jwks: Some(key.jwks()), ..client(ClientAuthMethod::PrivateKeyJwt, &["read"]) }
}

fn authenticate(world: &World, assertion: &str) -> Result<(), &'static str> {
    let form =
        format!("grant_type=client_credentials&client_assertion_type={ASSERTION_TYPE}&client_assertion={assertion}");
    match world.token(None, &form) {
        Verdict::Done(_) => Ok(()),
        Verdict::Refused(error) | Verdict::Missing(_, Err(error)) => Err(error.error),
        other => panic!("{other:?}"),
    }
}

#[test]
fn client_assertion_is_single_use() {
    let (mut world, key, thief) = (World::new(), ForeignSigner::new(40), ForeignSigner::new(41));
    world.register("signer", signer_client(&key));
    let good = key.assertion(&world, "signer", json!({}));
    assert_eq!(authenticate(&world, &good), Ok(()));
    assert_eq!(authenticate(&world, &good), Err("invalid_client"), "it was shown before");
    let now = world.now.seconds();
    for good in [
        json!({ "aud": [ISSUER, "https://other.example"] }),
        json!({ "aud": format!("{ISSUER}/token") }),
        json!({ "aud": format!("{ISSUER}/par") }),
        json!({ "iat": null }),
        json!({ "iat": now + 20, "nbf": now + 20, "exp": now + 9999 }),
    ] {
        assert_eq!(authenticate(&world, &key.assertion(&world, "signer", good.clone())), Ok(()), "{good}");
    }
    for wrong in [
        json!({ "aud": "https://other.example" }),
        json!({ "aud": ["https://other.example"] }),
        json!({ "aud": format!("{ISSUER}/jwks") }),
        json!({ "aud": format!("{ISSUER}.evil.example/token") }),
        json!({ "aud": null }),
        json!({ "iss": "app" }),
        json!({ "sub": "app" }),
        json!({ "jti": null }),
        json!({ "exp": null }),
        json!({ "exp": now }),
        json!({ "exp": "soon" }),
        json!({ "iat": now + 60 }),
        json!({ "nbf": now + 60 }),
        json!({ "iat": now - 301, "exp": now + 60 }),
        json!({ "iat": null, "exp": now + 400 }),
    ] {
        assert_eq!(
            authenticate(&world, &key.assertion(&world, "signer", wrong.clone())),
            Err("invalid_client"),
            "{wrong}"
        );
    }
    assert_eq!(authenticate(&world, &thief.assertion(&world, "signer", json!({}))), Err("invalid_client"));
    assert_eq!(
        authenticate(&world, &key.assertion(&world, "app", json!({}))),
        Err("invalid_client"),
        "app has a secret"
    );
    let unsigned = good.rsplit_once('.').expect("three parts").0.to_owned() + ".";
    assert_eq!(authenticate(&world, &unsigned), Err("invalid_client"));
    let secret = world.token(Some(&basic("signer", SECRET)), "grant_type=client_credentials");
    assert!(!matches!(secret, Verdict::Done(_)), "a secret is no proof of a client that signs");
}

#[test]
fn fapi2_assertion_requires_issuer_audience_and_a_dpop_proof() {
    let (mut world, key) = (World::new(), ForeignSigner::new(40));
    world.register("signer", Client { fapi2: Some(true), ..signer_client(&key) });
    for wrong in [json!({ "aud": [ISSUER] }), json!({ "aud": format!("{ISSUER}/token") })] {
        assert_eq!(authenticate(&world, &key.assertion(&world, "signer", wrong)), Err("invalid_client"));
    }
    let without_key = authenticate(&world, &key.assertion(&world, "signer", json!({})));
    assert_eq!(without_key, Err("invalid_dpop_proof"), "its tokens are always bound");
}

#[test]
fn keys_are_fetched_from_jwks_uri() {
    let (mut world, key) = (World::new(), ForeignSigner::new(40));
    let address = "https://app.example/keys".to_owned();
    let published = Client { jwks: None, jwks_uri: Some(address.clone()), ..signer_client(&key) };
    world.register("signer", published);
    let assertion = key.assertion(&world, "signer", json!({}));
    let form =
        format!("grant_type=client_credentials&client_assertion_type={ASSERTION_TYPE}&client_assertion={assertion}");
    let question = symbolon_core::oauth::IssueToken(client_request("", &form));
    assert!(matches!(world.decide(&question), Outcome::Work(Work::Fetch { address: asked, .. }) if asked == address));
    for (keys, is_outage) in [(None, true), (Some("<html>"), true), (Some(r#"{"keys":[]}"#), false)] {
        let error = world.refusal_with_keys(&form, &address, keys);
        assert_eq!((error.error, error.description.contains("jwks_uri")), ("invalid_client", is_outage), "{keys:?}");
    }
    use symbolon_core::request::UrlSource::{Administrator, SelfRegistered};
    for (is_self_registered, expected) in [(None, Administrator), (Some(true), SelfRegistered)] {
        let known = world.view.get::<Client>("signer").expect("it is registered").clone();
        world.put("signer", &Client { is_self_registered, ..known });
        assert!(matches!(world.decide(&question), Outcome::Work(Work::Fetch { source, .. }) if source == expected));
    }
}

/// Redeems a code with this proof of possession.
fn redeem(
    flow: &mut Flow,
    code: &str,
    proof: Option<String>,
) -> Result<symbolon_core::oauth::TokenReply, &'static str> {
    let form =
        format!("grant_type=authorization_code&code={code}&redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}");
    flow.request_token(&basic("web", SECRET), &form, proof)
}

#[test]
fn bound_token_is_valid_only_with_its_key() {
    let (mut flow, key, thief) = (Flow::new(), ForeignSigner::new(40), ForeignSigner::new(41));
    let at_token = ("POST", "/token");
    let code = flow.code();
    let proof = key.dpop_proof(&flow.world, at_token, None, json!({}));
    let tokens = redeem(&mut flow, &code, Some(proof.clone())).expect("the proof is good");
    assert_eq!(tokens.token_type, "DPoP");
    assert!(flow.userinfo(&tokens).is_err(), "as a bearer token it is good for nobody");
    let token = tokens.access_token.clone();
    let shown = |signer: &ForeignSigner, other: Json| {
        signer.dpop_proof(&flow.world, ("GET", "/userinfo"), Some(&token), other)
    };
    assert!(flow.userinfo_dpop(&token, &shown(&key, json!({}))).is_ok());
    assert!(flow.userinfo_dpop(&token, &shown(&thief, json!({}))).is_err());
    assert!(flow.userinfo_dpop(&token, &shown(&key, json!({ "ath": null }))).is_err());
    assert!(flow.userinfo_dpop(&token, &shown(&key, json!({ "ath": "another-hash" }))).is_err());
    assert!(flow.userinfo_dpop(&token, &shown(&key, json!({ "htm": "POST" }))).is_err());
    let again = shown(&key, json!({}));
    assert!(flow.userinfo_dpop(&token, &again).is_ok());
    assert!(flow.userinfo_dpop(&token, &again).is_err(), "a proof counts once");
    let info = flow.world.introspect_json(&token);
    assert_eq!(info["token_type"], "DPoP");
    assert!(info["cnf"]["jkt"].is_string());

    let now = flow.world.now.seconds();
    for wrong in [
        json!({ "htu": format!("{ISSUER}/userinfo") }),
        json!({ "iat": now - 61 }),
        json!({ "iat": now + 61 }),
        json!({ "iat": null }),
        json!({ "jti": null }),
        json!({ "exp": now }),
        json!({ "nonce": "made-up" }),
    ] {
        let (code, proof) = (flow.code(), key.dpop_proof(&flow.world, at_token, None, wrong.clone()));
        let error = if wrong["nonce"].is_string() { "use_dpop_nonce" } else { "invalid_dpop_proof" };
        assert_eq!(redeem(&mut flow, &code, Some(proof)).map(drop), Err(error), "{wrong}");
    }
    let nonce = symbolon_core::oauth::fresh_nonce(&flow.world.view, flow.world.clock_reading(), &flow.world.crypto);
    let (code, dated) = (flow.code(), json!({ "nonce": nonce, "iat": 1 }));
    let proof = key.dpop_proof(&flow.world, at_token, None, dated.clone());
    assert!(redeem(&mut flow, &code, Some(proof)).is_ok(), "our own clock dates it");
    flow.world.now = now_plus_s(301);
    let (code, late) = (flow.code(), key.dpop_proof(&flow.world, at_token, None, dated));
    assert_eq!(redeem(&mut flow, &code, Some(late)).map(drop), Err("use_dpop_nonce"));
}

#[test]
fn proof_cannot_be_replayed_during_its_last_valid_second() {
    for (has_nonce, last_s, expired) in [(false, 60, "invalid_dpop_proof"), (true, 300, "use_dpop_nonce")] {
        let (mut flow, key) = (Flow::new(), ForeignSigner::new(40));
        let nonce =
            symbolon_core::oauth::fresh_nonce(&flow.world.view, flow.world.clock_reading(), &flow.world.crypto);
        let other = json!({ "nonce": nonce.filter(|_| has_nonce) });
        let [used, unused] = [(); 2].map(|()| key.dpop_proof(&flow.world, ("POST", "/token"), None, other.clone()));
        let mut send = |proof: &str, now: Wall| {
            flow.world.now = now;
            flow.request_token(&basic("app", SECRET), "grant_type=client_credentials", Some(proof.to_owned()))
                .map(drop)
        };
        assert_eq!(send(&used, NOW), Ok(()));
        for offset_ms in [0, 1, 999] {
            assert_eq!(
                send(&used, Wall(now_plus_s(last_s).0 + offset_ms)),
                Err("invalid_dpop_proof"),
                "{offset_ms} ms"
            );
        }
        assert_eq!(send(&unused, Wall(now_plus_s(last_s).0 + 999)), Ok(()));
        assert_eq!(send(&used, now_plus_s(last_s + 1)), Err(expired));
    }
}

#[test]
fn assertion_cannot_be_replayed_by_a_request_that_is_overtaken_at_its_expiry() {
    let (mut world, key) = (World::new(), ForeignSigner::new(40));
    world.register("signer", signer_client(&key));
    let used = key.assertion(&world, "signer", json!({}));
    assert_eq!(authenticate(&world, &used), Ok(()));
    world.now = Wall(now_plus_s(60).0 + 1);
    assert_eq!(authenticate(&world, &key.assertion(&world, "signer", json!({}))), Ok(()));
    world.now = Wall(now_plus_s(60).0 - 1);
    assert_eq!(authenticate(&world, &used), Err("invalid_client"));
}

#[test]
fn a_code_can_be_bound_before_it_exists() {
    let (mut flow, key, thief) = (Flow::new(), ForeignSigner::new(40), ForeignSigner::new(41));
    let proof = key.dpop_proof(&flow.world, ("POST", "/token"), None, json!({}));
    let tokens = {
        let code = flow.code();
        redeem(&mut flow, &code, Some(proof)).expect("the proof is good")
    };
    let jkt =
        flow.world.introspect_json(&tokens.access_token)["cnf"]["jkt"].as_str().expect("a thumbprint").to_owned();
    let query = flow.query(&format!("&dpop_jkt={jkt}"));
    let code = flow.redirect_params(&query, true)[0].1.clone();
    let stolen = thief.dpop_proof(&flow.world, ("POST", "/token"), None, json!({}));
    assert_eq!(redeem(&mut flow, &code, Some(stolen)).map(drop), Err("invalid_grant"));
    assert_eq!(redeem(&mut flow, &code, None).map(drop), Err("invalid_grant"));
    let own = key.dpop_proof(&flow.world, ("POST", "/token"), None, json!({}));
    assert!(redeem(&mut flow, &code, Some(own)).is_ok(), "nobody spent it");
    assert_eq!(flow.redirect_params(&flow.query("&dpop_jkt=short"), true)[0].1, "invalid_request");
}

#[test]
fn signed_request_ignores_unsigned_parameters() {
    let (mut flow, key) = (Flow::new(), ForeignSigner::new(40));
    flow.world.edit_client("web", |web| web.jwks = Some(key.jwks()));
    let parameters = |other: Json| {
        let mut all: Json = serde_urlencoded::from_str::<Vec<(String, String)>>(&flow.query(""))
            .map(|pairs| pairs.into_iter().map(|(name, value)| (name, Json::from(value))).collect())
            .expect("pairs");
        all.as_object_mut().expect("an object").extend(other.as_object().expect("an object").clone());
        all
    };
    let sent =
        |request: &str| format!("client_id=web&redirect_uri=https%3A%2F%2Fevil.example&state=x&request={request}");
    let header = json!({ "alg": "ES256" });
    let good = sent(&key.sign(&header, &parameters(json!({ "aud": ISSUER, "iss": "web" }))));
    let back = flow.redirect_params(&good, true);
    assert_eq!((back[0].0.as_str(), back[1].1.as_str()), ("code", "s 1"), "the state outside counts for nothing");
    let wrong =
        |request: String| flow.redirect_params(&format!("{}&request={request}", flow.query("")), true)[0].1.clone();
    let now = flow.world.now.seconds();
    for other in [
        json!({ "aud": "https://other.example" }),
        json!({ "aud": ["https://other.example"] }),
        json!({ "aud": format!("{ISSUER}.evil.example") }),
        json!({ "iss": "phone" }),
        json!({ "exp": now }),
    ] {
        assert_eq!(wrong(key.sign(&header, &parameters(other))), "invalid_request_object");
    }
    assert_eq!(wrong(ForeignSigner::new(41).sign(&header, &parameters(json!({})))), "invalid_request_object");
    assert_eq!(wrong(key.sign(&json!({ "alg": "none" }), &parameters(json!({})))), "invalid_request_object");
}

/// A client assertion of `app`, signed with an HMAC algorithm.
fn hmac_assertion(secret: &str, algorithm: &str, world: &World, name: &str) -> String {
    use hmac::{Hmac, KeyInit, Mac};
    let part = |json: Json| URL_SAFE_NO_PAD.encode(json.to_string());
    let now = world.now.seconds();
    let claims = json!({ "iss": "app", "sub": "app", "aud": ISSUER, "jti": name, "iat": now, "exp": now + 60 });
    let signed = format!("{}.{}", part(json!({ "alg": algorithm })), part(claims));
    let mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("any length").chain_update(&signed);
    format!("{signed}.{}", URL_SAFE_NO_PAD.encode(mac.finalize().into_bytes()))
}

#[test]
fn client_secret_jwt_authenticates_the_client() {
    let mut world = World::new();
    world.register("app", client(ClientAuthMethod::SecretJwt, &["read"]));
    let assertion = hmac_assertion(SECRET, "HS256", &world, "early");
    assert_eq!(authenticate(&world, &assertion), Err("invalid_client"), "only a hash of the secret is known here");
    let texts = [SECRET, "a former one"].map(str::to_owned).to_vec();
    world.put("app", &SharedSecrets { texts });
    assert_eq!(authenticate(&world, &hmac_assertion(SECRET, "HS256", &world, "a")), Ok(()));
    assert_eq!(
        authenticate(&world, &hmac_assertion(SECRET, "HS256", &world, "a")),
        Err("invalid_client"),
        "it counts once"
    );
    for (secret, algorithm) in [("a former one", "HS256"), ("wrong", "HS256"), (SECRET, "HS512"), (SECRET, "none")] {
        let assertion = hmac_assertion(secret, algorithm, &world, "b");
        assert_eq!(authenticate(&world, &assertion), Err("invalid_client"), "{secret} {algorithm}");
    }
    let sent = world.token(Some(&basic("app", SECRET)), "grant_type=client_credentials");
    assert!(!matches!(sent, Verdict::Done(_)), "it never sends its secret");

    // A client's public key does not work as its HMAC secret.
    let key = ForeignSigner::new(40);
    world.register("app", signer_client(&key));
    for secret in [key.jwks(), key.jwk().to_string(), SECRET.to_owned()] {
        assert_eq!(authenticate(&world, &hmac_assertion(&secret, "HS256", &world, "c")), Err("invalid_client"));
    }
}

#[test]
fn assertion_key_id_is_ignored_if_the_only_registered_key_has_none() {
    let (mut world, key) = (World::new(), ForeignSigner::new(7));
    let mut named = key.jwk();
    named["kid"] = json!("other");
    for (jwk, is_accepted) in [(key.jwk(), true), (named, false), (ForeignSigner::new(8).jwk(), false)] {
        let jwks = Some(json!({ "keys": [jwk] }).to_string());
        world.register("signer", Client { jwks, ..client(ClientAuthMethod::PrivateKeyJwt, &["read"]) });
        let now = world.now.seconds();
        let claims = json!({
            "iss": "signer", "sub": "signer", "aud": ISSUER, "jti": key.fresh_jti(), "iat": now, "exp": now + 60,
        });
        let assertion = key.sign(&json!({ "alg": "ES256", "kid": "generated" }), &claims);
        assert_eq!(authenticate(&world, &assertion).is_ok(), is_accepted, "{jwk}");
    }
}

#[test]
fn dpop_proof_requires_its_type_and_a_signature_by_the_key_in_its_header() {
    let mut flow = Flow::new();
    let key = ForeignSigner::new(40);
    let thief = ForeignSigner::new(41);

    for (signer, kind, expected) in [
        (&thief, "dpop+jwt", Err("invalid_dpop_proof")),
        (&key, "JWT", Err("invalid_dpop_proof")),
        (&key, "dpop+jwt", Ok(())),
    ] {
        let payload = claims(&key.dpop_proof(&flow.world, ("POST", "/token"), None, json!({})));
        let proof = signer.sign(&json!({ "alg": "ES256", "typ": kind, "jwk": key.jwk() }), &payload);
        let reply = flow.request_token(&basic("app", SECRET), "grant_type=client_credentials", Some(proof));
        assert_eq!(reply.map(drop), expected, "{kind}");
    }
}

#[test]
fn client_with_keys_is_not_authenticated_by_its_id_alone() {
    let mut flow = Flow::new();
    flow.world.register("signer", signer_client(&ForeignSigner::new(40)));

    for (authorization, form) in [(None, "client_id=signer&"), (Some(basic("signer", "")), "")] {
        let verdict = flow.world.token(authorization.as_deref(), &format!("{form}grant_type=client_credentials"));
        let (Verdict::Refused(error) | Verdict::Missing(_, Err(error))) = verdict else { panic!("{verdict:?}") };
        assert_eq!(error.error, "invalid_client");
    }
}
