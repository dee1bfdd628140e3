//! Verifies the signatures of third parties' JWTs with `jsonwebtoken`.
//!
//! The core selects the key and validates the claims. `jsonwebtoken::decode` would compare them with the system clock
//! instead of the node's clock, and the simulator would no longer run the production rules.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use symbolon_core::crypto::{ForeignKey, RsaPublicKey};

/// Verifies a signature with the algorithm to which the key is bound.
pub(super) fn verify(key: &ForeignKey, message: &[u8], signature: &[u8]) -> bool {
    let rsa = |key: &RsaPublicKey| DecodingKey::from_rsa_raw_components(&key.modulus, &key.exponent);
    // Despite their names, the `_der` constructors accept raw points.
    let (algorithm, key) = match key {
        ForeignKey::Es256(point) => (Algorithm::ES256, DecodingKey::from_ec_der(point)),
        ForeignKey::EdDsa(point) => (Algorithm::EdDSA, DecodingKey::from_ed_der(point)),
        ForeignKey::Rs256(key) => (Algorithm::RS256, rsa(key)),
        ForeignKey::Ps256(key) => (Algorithm::PS256, rsa(key)),
    };
    verify_with(algorithm, &key, message, signature)
}

pub(super) fn verify_hs256(secret: &[u8], message: &[u8], signature: &[u8]) -> bool {
    DecodingKey::from_secret(secret).is_ok_and(|key| verify_with(Algorithm::HS256, &key, message, signature))
}

fn verify_with(algorithm: Algorithm, key: &DecodingKey, message: &[u8], signature: &[u8]) -> bool {
    // An invalid signature is `Ok(false)`, not an error.
    jsonwebtoken::crypto::verify(&URL_SAFE_NO_PAD.encode(signature), message, key, algorithm).unwrap_or(false)
}
