//! Encodes signing keys as JWKs (RFC 7517), and computes their thumbprints (RFC 7638).

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

use crate::crypto::JwsPublicKey;

/// The exponent of all RSA keys, 65537.
const EXPONENT: [u8; 3] = [1, 0, 1];
/// The length of the JSON that is hashed for a thumbprint, enough for most keys.
const JWK_JSON_CAPACITY: usize = 128;

/// Returns the required JWK members of a public key in lexicographic order, as RFC 7638, section 3.2 specifies for
/// hashing.
pub(crate) fn jwk_members(key: &JwsPublicKey) -> Vec<(&'static str, String)> {
    let encoded = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    match key {
        JwsPublicKey::Es256(point) => {
            // An uncompressed SEC 1 point starts with a tag byte, which is not part of the coordinates.
            let (x, y) = point[1..].split_at(32);
            vec![("crv", "P-256".into()), ("kty", "EC".into()), ("x", encoded(x)), ("y", encoded(y))]
        }
        JwsPublicKey::Rs256(modulus) => {
            vec![("e", encoded(&EXPONENT)), ("kty", "RSA".into()), ("n", encoded(modulus))]
        }
        JwsPublicKey::MlDsa44(key) => {
            vec![("alg", "ML-DSA-44".into()), ("kty", "AKP".into()), ("pub", encoded(key))]
        }
        JwsPublicKey::EdDsa(point) => vec![("crv", "Ed25519".into()), ("kty", "OKP".into()), ("x", encoded(point))],
    }
}

/// The RFC 7638 thumbprint of a key with SHA-256, base64url: its `kid`.
pub fn thumbprint(key: &JwsPublicKey) -> String {
    let mut json = String::with_capacity(JWK_JSON_CAPACITY);
    for (name, value) in jwk_members(key) {
        json.push(if json.is_empty() { '{' } else { ',' });
        // Neither names nor values have characters that JSON would escape.
        json.extend(["\"", name, "\":\"", &value, "\""]);
    }
    json.push('}');
    URL_SAFE_NO_PAD.encode(Sha256::digest(json))
}
