//! Converts a client's public keys to a JWK Set (RFC 7517). The input may be a set, a single JWK, a list of JWKs or a
//! PEM file.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use der::asn1::UintRef;
use der::{Decode, Sequence};
use serde_json::{Value, json};
use spki::{ObjectIdentifier, SubjectPublicKeyInfoRef};

use crate::crypto::p256_from_spki_der;
use crate::fault::Invalid;

const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
const ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");
/// Members that only private and shared keys have (RFC 7518, section 6).
const PRIVATE_JWK_FIELDS: [&str; 8] = ["d", "p", "q", "dp", "dq", "qi", "oth", "k"];
/// A key set may be quoted as text within JSON this many times.
const MAX_QUOTING_DEPTH: u8 = 2;

/// RFC 8017, appendix A.1.1.
#[derive(Sequence)]
struct Pkcs1PublicKey<'a> {
    modulus: UintRef<'a>,
    exponent: UintRef<'a>,
}

/// Returns `fields` with `jwks` converted to a JWK Set. Keys that are already stored are not checked again.
///
/// # Errors
/// Fails if the keys are invalid; the error describes valid input. A private key is always rejected, because anyone
/// who saw it in transit could impersonate the client.
pub(super) fn with_key_set(fields: &Value, stored: &Value) -> Result<Value, Invalid> {
    let mut fields = fields.clone();
    if let Some(keys) = fields.get_mut("jwks").filter(|keys| !keys.is_null() && **keys != *stored) {
        *keys = parse_key_set(keys.take(), MAX_QUOTING_DEPTH)?;
    }
    Ok(fields)
}

fn parse_key_set(keys: Value, depth: u8) -> Result<Value, Invalid> {
    let invalid = || {
        let problem = r#"must contain public keys, such as {"keys": [{"kty": "EC", …}]} or a PEM file: jwks=@FILE"#;
        Err(Invalid::new("jwks", problem))
    };
    let set = match keys {
        Value::Array(keys) => json!({ "keys": keys }),
        Value::Object(set) if set.contains_key("keys") => Value::Object(set),
        Value::Object(key) => json!({ "keys": [key] }),
        Value::String(text) => {
            // An API client may have copied a file into this string, with its byte order mark.
            let text = text.trim_start_matches('\u{feff}').trim();
            return match text.starts_with("-----BEGIN") {
                true => Ok(json!({ "keys": [jwk_from_pem(text)?] })),
                false if depth > 0 => parse_key_set(serde_json::from_str(text).unwrap_or(Value::Null), depth - 1),
                false => invalid(),
            };
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => return invalid(),
    };
    let Some(keys) = set["keys"].as_array() else { return invalid() };
    if keys.iter().any(|key| PRIVATE_JWK_FIELDS.iter().any(|secret| key.get(secret).is_some())) {
        return Err(private_key_error());
    }
    match keys.iter().all(|key| key["kty"].is_string()) {
        true => Ok(set),
        false => invalid(),
    }
}

fn private_key_error() -> Invalid {
    let advice = "this is a private key. It was not stored, but treat it as exposed: generate a new key pair and \
         submit only the public key";
    Invalid::new("jwks", advice)
}

/// The public key of a PEM file (RFC 7468).
fn jwk_from_pem(text: &str) -> Result<Value, Invalid> {
    if text.contains("PRIVATE KEY-----") {
        return Err(private_key_error());
    }
    let inner = text.split_once("-----BEGIN PUBLIC KEY-----").and_then(|(_, rest)| rest.split_once("-----END"));
    let Some((inner, _)) = inner else {
        let problem = "a PEM file must contain a BEGIN PUBLIC KEY block: to extract one from a certificate, run \
             `openssl x509 -pubkey -noout -in FILE`";
        return Err(Invalid::new("jwks", problem));
    };
    let inner: String = inner.split_whitespace().collect();
    let key = STANDARD.decode(inner).ok().and_then(|der| jwk_from_spki(&der));
    key.ok_or_else(|| Invalid::new("jwks", "the public key must be a P-256, RSA or Ed25519 key"))
}

fn jwk_from_spki(der: &[u8]) -> Option<Value> {
    let text = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    if let Some(point) = p256_from_spki_der(der) {
        // An uncompressed SEC 1 point is a tag byte followed by the two 32-byte coordinates.
        return Some(json!({ "kty": "EC", "crv": "P-256", "x": text(&point[1..33]), "y": text(&point[33..]) }));
    }
    let info = SubjectPublicKeyInfoRef::from_der(der).ok()?;
    let key = info.subject_public_key.as_bytes()?;
    match info.algorithm.oid {
        ED25519 => Some(json!({ "kty": "OKP", "crv": "Ed25519", "x": text(key) })),
        RSA => {
            let Pkcs1PublicKey { modulus, exponent } = Pkcs1PublicKey::from_der(key).ok()?;
            Some(json!({ "kty": "RSA", "n": text(modulus.as_bytes()), "e": text(exponent.as_bytes()) }))
        }
        _ => None,
    }
}
