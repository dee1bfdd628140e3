//! Our tokens and key sets as other software reads them: the jsonwebtoken crate verifies them with nothing but the published JWKS.

#[path = "../../core/tests/oauth_fixture/mod.rs"]
pub mod oauth_fixture;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, JwkSet};
use jsonwebtoken::{Algorithm, DecodingKey, TokenData, Validation, decode, decode_header};
use oauth_fixture::{ISSUER, NOW, World};
use serde_json::Value;
use symbolon_core::oauth::jwks;
use symbolon_core::state::KeyStage;

fn verify(token: &str, set: &JwkSet, audience: &str) -> jsonwebtoken::errors::Result<TokenData<Value>> {
    let kid = decode_header(token)?.kid.expect("a kid");
    let jwk: &Jwk = set.find(&kid).expect("the set names the key");
    let mut validation = Validation::new(Algorithm::ES256);
    validation.set_issuer(&[ISSUER]);
    validation.set_audience(&[audience]);
    validation.set_required_spec_claims(&["iss", "aud", "sub", "exp"]);
    // The fixture's clock is not the real time.
    validation.validate_exp = false;
    decode(token, &DecodingKey::from_jwk(jwk)?, &validation)
}

fn published_jwks(world: &World) -> JwkSet {
    serde_json::from_value(jwks(&world.view, NOW)).expect("a JWK set")
}

#[test]
fn a_resource_server_needs_the_key_set_alone() {
    let mut world = World::new();
    let before = world.issue_token("scope=read").access_token;
    let old = world.keys[0].published.kid.clone();
    world.sign_with_new_key();
    world.set_key_stage(&old, KeyStage::Retiring(NOW.after(std::time::Duration::from_secs(60))));
    let after = world.issue_token("").access_token;

    let set = published_jwks(&world);
    assert_eq!(set.keys.len(), 2);
    for token in [before, after] {
        let TokenData { header, claims, .. } = verify(&token, &set, ISSUER).expect("a good token");
        assert_eq!(header.typ.as_deref(), Some("at+jwt"));
        assert_eq!((&claims["client_id"], &claims["sub"]), (&"app".into(), &"app".into()));
    }
}

#[test]
fn modified_token_or_wrong_audience_is_rejected() {
    let world = World::new();
    let token = world.issue_token("").access_token;
    let set = published_jwks(&world);
    let wrong = verify(&token, &set, "https://other.example").expect_err("another audience");
    assert!(matches!(wrong.kind(), ErrorKind::InvalidAudience));
    let (signed, signature) = token.rsplit_once('.').expect("three parts");
    let first = if signature.starts_with('A') { 'B' } else { 'A' };
    let changed = format!("{signed}.{first}{}", &signature[1..]);
    let wrong = verify(&changed, &set, ISSUER).expect_err("another signature");
    assert!(matches!(wrong.kind(), ErrorKind::InvalidSignature));
}

#[test]
fn library_computes_the_same_key_ids() {
    let world = World::new();
    for key in published_jwks(&world).keys {
        let thumbprint = key.thumbprint(jsonwebtoken::jwk::ThumbprintHash::SHA256).expect("a thumbprint");
        assert_eq!(Some(thumbprint), key.common.key_id);
    }
}
