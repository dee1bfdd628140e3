//! Fuzz targets for signed JWTs: assertions, proofs, request objects and tokens. The input is a header and claims,
//! one line each. It is signed with a trusted key, so that it reaches the validation of the content, which a hostile
//! client can choose freely.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value as Json, json};
use symbolon_core::crdt::{Hlc, ReplicaId};
use symbolon_core::crypto::SigningKey;
use symbolon_core::oauth::{
    Authorization, Authorize, DpopProof, Introspect, IssueToken, SignatureCache, fresh_nonce, verify,
};
use symbolon_core::state::{CellId, TrustedIssuer, Value, View};
use symbolon_core::time::Wall;

use super::provider::oauth_fixture::{ISSUER, NOW, SECRET};
use super::provider::{
    EXTERNAL_ISSUER, JWT_BEARER, PROVIDER, Provider, client_request, external_issuer, immediate_response,
    is_our_audience, split_first_line,
};
use super::requests::is_registered_uri;

const ASSERTION: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

fn encode_input(header: &Json, claims: &Json) -> Vec<u8> {
    format!("{header}\n{claims}").into_bytes()
}

fn parse_claims(claims: &str) -> Json {
    serde_json::from_str(claims).expect("what was accepted is JSON")
}

/// A claim that is a date, in seconds.
fn date_claim(claims: &Json, name: &str) -> f64 {
    claims[name].as_f64().expect("what was accepted has the date")
}

/// One of our own access tokens, from a compromised node. It is refused if it has expired or is not ours.
pub fn fuzz_access_token(data: &[u8]) -> bool {
    let Some((header, claims)) = split_first_line(data) else { return false };
    let view = &PROVIDER.flow.world.view;
    let signer = view.signer.as_ref().expect("the server has a key");
    let token = signed_by(&*signer.key, &header.replace("KID", &signer.kid), claims);
    let is_good = verify(view, &token, NOW, &SignatureCache::default()).is_ok();
    if is_good {
        let claims = parse_claims(claims);
        assert_eq!(claims["iss"], ISSUER);
        assert!(date_claim(&claims, "exp") > NOW.seconds() as f64 && claims["client_id"].is_string());
    }
    let asked = client_request(&format!("client_id=post&client_secret={SECRET}&token={token}")).map(Introspect::new);
    if let Some(question) = asked {
        serde_json::to_value(immediate_response(PROVIDER.decide(&question)).and_then(Result::ok))
            .expect("an answer is JSON");
    }
    // Tokens of the type `JWT` are verified here too.
    is_good || view.verify_jws("JWT", &token, NOW).is_ok()
}

fn signed_by(key: &dyn SigningKey, header: &str, claims: &str) -> String {
    let message = format!("{}.{}", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims));
    format!("{message}.{}", URL_SAFE_NO_PAD.encode(key.sign(message.as_bytes())))
}

pub fn access_token_seeds() -> Vec<Vec<u8>> {
    let now = PROVIDER.now_s();
    let header = |typ: &str| json!({ "typ": typ, "alg": "ES256", "kid": "KID" });
    let claims = json!({
        "iss": ISSUER, "sub": "app", "aud": ISSUER, "client_id": "app", "exp": now + 60, "iat": now,
        "jti": "AAAAAAAAAAAAAAAAAAAAAA", "scope": "read", "act": { "sub": "post" }, "cnf": { "jkt": "x" },
    });
    let mut plain = claims.clone();
    plain.as_object_mut().expect("an object").remove("cnf");
    vec![
        encode_input(&header("at+jwt"), &plain),
        encode_input(&header("at+jwt"), &claims),
        encode_input(&header("JWT"), &claims),
    ]
}

/// A client assertion is accepted only if it is for this server, is valid now, and names no other client.
pub fn fuzz_client_assertion(data: &[u8]) -> bool {
    let Some((header, claims)) = split_first_line(data) else { return false };
    let text = PROVIDER.key.sign_text(header, claims);
    let form = format!("grant_type=client_credentials&client_assertion_type={ASSERTION}&client_assertion={text}");
    let Some(Ok(_)) = client_request(&form).and_then(|request| PROVIDER.request_tokens(request)) else {
        return false;
    };
    let claims = parse_claims(claims);
    assert_eq!((&claims["iss"], &claims["sub"]), (&json!("signer"), &json!("signer")));
    assert!(is_our_audience(&claims["aud"]) && date_claim(&claims, "exp") >= PROVIDER.now_s() as f64);
    true
}

pub fn client_assertion_seeds() -> Vec<Vec<u8>> {
    let now = PROVIDER.now_s();
    let claims = json!({ "iss": "signer", "sub": "signer", "aud": ISSUER, "jti": "a", "iat": now, "nbf": now, "exp": now + 60 });
    vec![encode_input(&json!({ "alg": "ES256" }), &claims)]
}

/// A token is bound to a key if the proof names the request.
pub fn fuzz_dpop_proof(data: &[u8]) -> bool {
    let Some((header, claims)) = split_first_line(data) else { return false };
    let Provider { key, .. } = &*PROVIDER;
    let proof = DpopProof::new(key.sign_text(header, claims));
    let form = format!("grant_type=client_credentials&client_id=post&client_secret={SECRET}");
    let request = client_request(&form).expect("a small form").with_proof(Some(proof));
    let Some(Ok(issued)) = PROVIDER.request_tokens(request) else { return false };
    assert_eq!(issued.sign().token_type, "DPoP");
    let claims = parse_claims(claims);
    assert_eq!(claims["htm"], "POST");
    assert!(claims["htu"].as_str().is_some_and(|address| address.to_lowercase().starts_with(ISSUER)));
    true
}

pub fn dpop_proof_seeds() -> Vec<Vec<u8>> {
    let Provider { key, flow, .. } = &*PROVIDER;
    let header = json!({ "alg": "ES256", "typ": "dpop+jwt", "jwk": key.jwk() });
    let claims = json!({ "htm": "POST", "htu": format!("{ISSUER}/token"), "jti": "a", "iat": PROVIDER.now_s() });
    let world = &flow.world;
    let nonce = fresh_nonce(&world.view, world.clock_reading(), &PROVIDER.crypto());
    let mut with_nonce = claims.clone();
    with_nonce["nonce"] = nonce.into();
    vec![encode_input(&header, &claims), encode_input(&header, &with_nonce)]
}

/// For any signed request object, the browser is redirected only to a registered redirect URI.
pub fn fuzz_request_object(data: &[u8]) -> bool {
    let Some((header, claims)) = split_first_line(data) else { return false };
    let Provider { key, flow, .. } = &*PROVIDER;
    let query = format!("client_id=web&request={}", key.sign_text(header, claims));
    let question = Authorize::new(&query, Some(flow.cookie.clone().into()));
    let next = immediate_response(PROVIDER.decide(&question));
    let Some(Authorization::Back(address) | Authorization::Post { address, .. }) = next else { return false };
    assert!(is_registered_uri(&address), "{address}");
    address.contains("code=")
}

pub fn request_object_seeds() -> Vec<Vec<u8>> {
    let now = PROVIDER.now_s();
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(&PROVIDER.flow.query("")).expect("pairs");
    let mut claims: Json = pairs.into_iter().map(|(name, value)| (name, Json::from(value))).collect();
    let whole = json!({ "aud": ISSUER, "iss": "web", "nbf": now, "exp": now + 60 });
    claims.as_object_mut().expect("an object").extend(whole.as_object().expect("an object").clone());
    vec![encode_input(&json!({ "alg": "ES256" }), &claims)]
}

/// A program gets a token only if the outside issuer's token is for this server and is valid now.
pub fn fuzz_external_token(data: &[u8]) -> bool {
    let Some((header, claims)) = split_first_line(data) else { return false };
    let token = PROVIDER.key.sign_text(header, claims);
    let form = format!("client_id=deploy&grant_type={JWT_BEARER}&assertion={token}");
    let is_taken = matches!(client_request(&form).and_then(|request| PROVIDER.request_tokens(request)), Some(Ok(_)));
    if is_taken {
        let claims = parse_claims(claims);
        assert!(claims["sub"].as_str().is_some_and(|subject| subject.starts_with("repo:shop:")));
        assert!(claims["iss"] == EXTERNAL_ISSUER && is_our_audience(&claims["aud"]));
        assert!(date_claim(&claims, "exp") >= PROVIDER.now_s() as f64);
    }
    let form = format!("client_id=post&client_secret={SECRET}&token={token}");
    if let Some(question) = client_request(&form).map(Introspect::new) {
        serde_json::to_value(immediate_response(PROVIDER.decide(&question)).and_then(Result::ok))
            .expect("an answer is JSON");
    }
    is_taken
}

pub fn external_token_seeds() -> Vec<Vec<u8>> {
    vec![encode_input(&json!({ "alg": "ES256" }), &external_claims())]
}

fn external_claims() -> Json {
    let now = PROVIDER.now_s();
    json!({ "iss": EXTERNAL_ISSUER, "sub": "repo:shop:main", "aud": ISSUER, "iat": now, "exp": now + 300, "scope": "read" })
}

/// Keys that an outside issuer publishes: a token counts only if its key is among them.
pub fn fuzz_key_set(data: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(data) else { return false };
    let issuer = external_issuer(text.to_owned());
    let Ok(value) = Value::of(&issuer) else { return false };
    let Provider { key, flow, .. } = &*PROVIDER;
    let mut view: View = flow.world.view.clone();
    let writer = ReplicaId { node: view.identity.node, incarnation: view.identity.incarnation };
    view.cells.write(writer, CellId::of::<TrustedIssuer>("builds"), value, Hlc::at(Wall(NOW.0 + 10_000)));
    let mut is_taken = false;
    for algorithm in ["ES256", "RS256", "PS256", "EdDSA"] {
        let token = key.sign(&json!({ "alg": algorithm }), &external_claims());
        let form = format!("client_id=deploy&grant_type={JWT_BEARER}&assertion={token}");
        let question = IssueToken(client_request(&form).expect("a small form"));
        if let Some(Ok(_)) = immediate_response(PROVIDER.decide_on(&view, &question)) {
            let jwk = key.jwk();
            is_taken = true;
            let integer = |value: &Json| {
                let text = value.as_str()?.trim_end_matches('=').replace('+', "-").replace('/', "_");
                Some(URL_SAFE_NO_PAD.decode(text).ok()?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<_>>())
            };
            let is_there =
                |known: &Json| ["x", "y"].into_iter().all(|name| integer(&known[name]) == integer(&jwk[name]));
            assert!(
                algorithm == "ES256"
                    && parse_claims(text)["keys"].as_array().is_some_and(|keys| keys.iter().any(is_there))
            );
        }
    }
    is_taken
}

pub fn key_set_seeds() -> Vec<Vec<u8>> {
    let rsa = json!({ "kty": "RSA", "alg": "RS256", "use": "sig", "kid": "1", "e": "AQAB", "n": "_".repeat(342) });
    let okp = json!({ "kty": "OKP", "crv": "Ed25519", "x": "A".repeat(43) });
    vec![PROVIDER.key.jwks().into_bytes(), json!({ "keys": [rsa, okp, PROVIDER.key.jwk()] }).to_string().into_bytes()]
}
