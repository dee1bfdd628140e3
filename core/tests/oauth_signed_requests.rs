//! Tests signed and pushed authorization requests (RFC 9101, RFC 9126; FAPI 2.0 Message Signing): each defect has its
//! own error, and the code is bound to the request's DPoP key.

use serde_json::{Value as Json, json};
use symbolon_core::oauth::{Authorization, Authorize, DpopProof, OAuthError, PushRequest};
use symbolon_core::request::Outcome;
use symbolon_core::state::{Client, ClientAuthMethod};

use crate::oauth_fixture::flow::{APP_REDIRECT_URI, Flow, VERIFIER, client_request};
use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::*;

const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

/// An app under FAPI 2.0 that signs its requests, and its key.
struct FapiClient {
    flow: Flow,
    key: ForeignSigner,
}

impl FapiClient {
    fn new(change: impl FnOnce(&mut Client)) -> FapiClient {
        let (mut flow, key) = (Flow::new(), ForeignSigner::new(40));
        let web = flow.world.view.get::<Client>("web").expect("it is registered").clone();
        let auth_method = ClientAuthMethod::PrivateKeyJwt;
        let mut bank = Client { auth_method, jwks: Some(key.jwks()), fapi2: Some(true), ..web };
        change(&mut bank);
        flow.world.register("bank", bank);
        FapiClient { flow, key }
    }

    /// The claims of a valid request, overridden by `other`.
    fn claims(&self, other: &Json) -> Json {
        let query = self.flow.query("").replace("client_id=web", "client_id=bank");
        let pairs: Vec<(String, String)> = serde_urlencoded::from_str(&query).expect("pairs");
        let mut claims: Json = pairs.into_iter().map(|(name, value)| (name, Json::from(value))).collect();
        let now = self.flow.world.now.seconds();
        for more in [&json!({ "iss": "bank", "aud": ISSUER, "nbf": now, "exp": now + 300 }), other] {
            claims.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
        }
        claims.as_object_mut().expect("an object").retain(|_, value| !value.is_null());
        claims
    }

    fn signed_request(&self, other: &Json) -> String {
        format!("request={}", self.key.sign(&json!({ "alg": "ES256" }), &self.claims(other)))
    }

    fn unsigned_request(&self, other: &Json) -> String {
        serde_urlencoded::to_string(
            self.claims(other)
                .as_object()
                .expect("an object")
                .iter()
                .filter_map(|(name, value)| Some((name, value.as_str()?)))
                .collect::<Vec<_>>(),
        )
        .expect("pairs")
    }

    fn push(&self, form: &str, proof: Option<&ForeignSigner>) -> Result<String, OAuthError> {
        let world = &self.flow.world;
        let assertion = self.key.assertion(world, "bank", json!({}));
        let form = format!("{form}&client_assertion_type={ASSERTION_TYPE}&client_assertion={assertion}");
        let proof = proof.map(|key| DpopProof::new(key.dpop_proof(world, ("POST", "/par"), None, json!({}))));
        world.answer(&PushRequest(client_request("", &form).with_proof(proof))).map(|pushed| pushed.request_uri)
    }

    /// Redeems the code of a pushed request, with a DPoP proof by this key.
    fn redeem(&mut self, uri: &str, by: &ForeignSigner) -> Result<(), &'static str> {
        let uri = serde_urlencoded::to_string([("request_uri", uri)]).expect("a pair");
        let question = Authorize::new(&format!("client_id=bank&{uri}"), Some(self.flow.cookie.clone().into()));
        let Outcome::Done { answer: Authorization::Back(address), .. } = self.flow.world.decide(&question) else {
            panic!("it is answered")
        };
        let back: Vec<(String, String)> =
            serde_urlencoded::from_str(address.split_once('?').expect("a query").1).expect("pairs");
        let (assertion, proof) = (
            self.key.assertion(&self.flow.world, "bank", json!({})),
            by.dpop_proof(&self.flow.world, ("POST", "/token"), None, json!({})),
        );
        let form = format!(
            "grant_type=authorization_code&code={}&redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}\
             &client_assertion_type={ASSERTION_TYPE}&client_assertion={assertion}",
            back[0].1
        );
        self.flow.request_token("", &form, Some(proof)).map(drop)
    }
}

#[test]
fn each_defect_in_a_signed_request_has_its_own_error() {
    let bank = FapiClient::new(|_| {});
    let now = bank.flow.world.now.seconds();
    assert!(bank.push(&bank.signed_request(&json!({})), None).is_ok());
    assert!(
        bank.push(&bank.signed_request(&json!({ "nbf": now - 3000, "exp": now + 600 })), None).is_ok(),
        "60 minutes"
    );
    for (other, words) in [
        (json!({ "exp": null }), "must have an nbf"),
        (json!({ "nbf": null }), "must have an nbf"),
        (json!({ "nbf": now - 300, "exp": now - 10 }), "has expired"),
        (json!({ "nbf": now - 3000, "exp": now + 3000 }), "one hour after nbf"),
        (json!({ "exp": now + 4200 }), "one hour after nbf"),
        (json!({ "nbf": now - 4200 }), "one hour in the past"),
        (json!({ "aud": "https://other.example" }), "aud must be the issuer URL"),
        (json!({ "request_uri": "urn:example:x" }), "request_uri"),
        (json!({ "request": "x.y.z" }), "request_uri"),
    ] {
        let error = bank.push(&bank.signed_request(&other), None).expect_err("it has a flaw");
        assert_eq!(error.error, "invalid_request_object", "{other}");
        assert!(error.description.contains(words), "{other}: {error}");
    }
    let claims = bank.claims(&json!({}));
    for broken in [
        bank.key.sign(&json!({ "alg": "none" }), &claims),
        ForeignSigner::new(41).sign(&json!({ "alg": "ES256" }), &claims),
        "no-token".to_owned(),
    ] {
        assert_eq!(
            bank.push(&format!("request={broken}"), None).expect_err("broken").error,
            "invalid_request_object"
        );
    }
    let missing = bank.push(&bank.signed_request(&json!({ "redirect_uri": null })), None).expect_err("it is needed");
    assert_eq!((missing.error, missing.description.as_str()), ("invalid_request", "redirect_uri is missing"));
}

#[test]
fn request_object_algorithm_is_limited_by_the_clients_setting_and_by_fapi2() {
    for (only, fapi2, algorithm, expected) in [
        (Some("ES256"), None, "ES256", None),
        (Some("PS256"), None, "ES256", Some("algorithm is not allowed")),
        (None, Some(true), "RS256", Some("algorithm is not allowed")),
        // The client has only an ES256 key, so other allowed algorithms fail at the signature.
        (None, Some(true), "PS256", Some("not signed with one of the client's keys")),
        (None, None, "RS256", Some("not signed with one of the client's keys")),
    ] {
        let bank =
            FapiClient::new(|bank| (bank.request_object_signing_alg, bank.fapi2) = (only.map(str::to_owned), fapi2));
        let request = bank.key.sign(&json!({ "alg": algorithm }), &bank.claims(&json!({})));
        match (bank.push(&format!("request={request}"), None), expected) {
            (Ok(_), None) => {}
            (Err(error), Some(words)) if error.description.contains(words) => {
                assert_eq!(error.error, "invalid_request_object");
            }
            (result, _) => panic!("{only:?}, {fapi2:?}, {algorithm}: {result:?}"),
        }
    }
}

#[test]
fn a_proof_binds_the_code_of_signed_and_plain_requests_alike() {
    let mut bank = FapiClient::new(|_| {});
    let (own, thief) = (ForeignSigner::new(50), ForeignSigner::new(51));
    let jkt = |bank: &FapiClient, key: &ForeignSigner| {
        // Read the key's thumbprint from a token that is bound to it.
        let world = &bank.flow.world;
        let proof = key.dpop_proof(world, ("POST", "/token"), None, json!({}));
        let question = symbolon_core::oauth::IssueToken(
            client_request(&basic("app", SECRET), "grant_type=client_credentials")
                .with_proof(Some(DpopProof::new(proof))),
        );
        let Outcome::Done { answer: Ok(issued), .. } = world.decide(&question) else { panic!("the proof is good") };
        claims(&issued.sign().access_token)["cnf"]["jkt"].clone()
    };
    for form in [FapiClient::signed_request, FapiClient::unsigned_request] {
        let uri = bank.push(&form(&bank, &json!({})), Some(&own)).expect("it is good");
        assert_eq!(bank.redeem(&uri, &thief), Err("invalid_grant"));
        let uri = bank.push(&form(&bank, &json!({})), Some(&own)).expect("it is good");
        assert_eq!(bank.redeem(&uri, &own), Ok(()));
        let of_another = json!({ "dpop_jkt": jkt(&bank, &thief) });
        let refused = bank.push(&form(&bank, &of_another), Some(&own)).expect_err("the keys differ");
        assert_eq!(refused.error, "invalid_dpop_proof");
        let of_own = json!({ "dpop_jkt": jkt(&bank, &own) });
        let uri = bank.push(&form(&bank, &of_own), Some(&own)).expect("it is the same key");
        assert_eq!(bank.redeem(&uri, &thief), Err("invalid_grant"));
    }
}

#[test]
fn client_can_be_required_to_sign_requests() {
    let bank = FapiClient::new(|bank| bank.require_signed_request_object = Some(true));
    assert!(bank.push(&bank.signed_request(&json!({})), None).is_ok());
    let refused = bank.push(&bank.unsigned_request(&json!({})), None).expect_err("it is not signed");
    assert_eq!(refused.error, "invalid_request");
    assert!(refused.description.contains("require_signed_request_object"), "{refused}");

    // The signature is also required of requests that come through the browser.
    let mut flow = Flow::new();
    let key = ForeignSigner::new(40);
    flow.world.edit_client("web", |web| {
        web.jwks = Some(key.jwks());
        web.require_signed_request_object = Some(true);
    });
    assert_eq!(flow.redirect_params(&flow.query(""), true)[0].1, "invalid_request");
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(&flow.query("")).expect("pairs");
    let parameters: Json = pairs.into_iter().map(|(name, value)| (name, Json::from(value))).collect();
    let signed = key.sign(&json!({ "alg": "ES256" }), &parameters);
    assert_eq!(flow.redirect_params(&format!("client_id=web&request={signed}"), true)[0].0, "code");
}
