//! Parses and verifies third-party JSON Web Signatures (RFC 7515): client assertions, DPoP proofs and tokens of other
//! issuers. Each caller decides which algorithms, types and claims it accepts.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};

use crate::crypto::{ForeignKey, RsaPublicKey};
use crate::request::Context;

/// The accepted asymmetric algorithms. RS256 is for signers that support nothing better.
pub(crate) const ALGORITHMS: [&str; 4] = ["ES256", "PS256", "EdDSA", "RS256"];
/// The algorithms that FAPI 2.0 allows, which are all but RS256.
pub(super) const FAPI2_ALGORITHMS: [&str; 3] = ["ES256", "PS256", "EdDSA"];
/// The algorithm of `client_secret_jwt`, with the client secret as the key. Only client assertions may use it.
pub(crate) const HS256: &str = "HS256";
/// The maximum length of a compact JWS.
const MAX_JWS_BYTES: usize = 16 << 10;
/// The maximum number of keys of one JWK Set that are tried on a signature.
const MAX_KEYS_TRIED: usize = 32;
/// The allowed length of an RSA modulus: 2048 to 8192 bits.
const RSA_MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=1024;

/// A parsed JWS, not verified yet.
#[derive(Debug)]
pub(super) struct Jws<'a> {
    /// One of [`ALGORITHMS`], or [`HS256`].
    pub algorithm: &'static str,
    pub header: Map<String, Value>,
    pub claims: Map<String, Value>,
    signing_input: &'a [u8],
    signature: Vec<u8>,
}

impl<'a> Jws<'a> {
    /// Reads the compact form. `None` for anything else, for other algorithms, and if there are critical extensions,
    /// none of which is supported.
    pub fn parse(text: &'a str) -> Option<Jws<'a>> {
        Jws::parse_allowing_hs256(text).filter(|jws| jws.algorithm != HS256)
    }

    /// Reads the compact form like [`Jws::parse`], and also accepts HS256, which takes a shared secret.
    pub(crate) fn parse_allowing_hs256(text: &'a str) -> Option<Jws<'a>> {
        let text = Some(text).filter(|text| text.len() <= MAX_JWS_BYTES)?;
        let (signing_input, signature) = text.rsplit_once('.')?;
        let (header, claims) = signing_input.split_once('.')?;
        let header = decode_object(header)?;
        let algorithm = match header.get("alg")?.as_str()? {
            // EdDSA by its newer name (RFC 9864).
            "Ed25519" => "EdDSA",
            name => ALGORITHMS.into_iter().chain([HS256]).find(|known| *known == name)?,
        };
        let is_plain = !header.contains_key("crit");
        let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
        is_plain.then_some(Jws {
            algorithm,
            header,
            claims: decode_object(claims)?,
            signing_input: signing_input.as_bytes(),
            signature,
        })
    }

    /// Whether the owner of this key signed the JWS.
    pub fn is_signed_with(&self, on: &Context<'_>, key: &Value) -> bool {
        public_key_from_jwk(self.algorithm, key)
            .is_some_and(|key| on.crypto.is_signed_by(&key, self.signing_input, &self.signature))
    }

    /// Whether the HMAC was made with this secret.
    pub(crate) fn verify_hmac(&self, on: &Context<'_>, secret: &str) -> bool {
        self.algorithm == HS256 && on.crypto.jws.verify_hs256(secret.as_bytes(), self.signing_input, &self.signature)
    }

    /// Whether the owner of one of these keys signed the JWS (RFC 7517, section 5). The header may name the key.
    pub(crate) fn is_signed_by_one_of(&self, on: &Context<'_>, keys: &Value) -> bool {
        let kid = self.header.get("kid").and_then(Value::as_str);
        let keys = keys.get("keys").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
        let has_kid = |key: &&Value| kid.is_none() || key.get("kid").and_then(Value::as_str) == kid;
        keys.iter().filter(has_kid).take(MAX_KEYS_TRIED).any(|key| self.is_signed_with(on, key))
    }

    /// Returns a claim if it is a string.
    pub(crate) fn string_claim(&self, name: &str) -> Option<&str> {
        self.claims.get(name)?.as_str()
    }

    /// Returns a NumericDate claim in whole seconds: `None` if it is absent, and `Some(None)` if it is not a valid
    /// date.
    pub fn date_claim(&self, name: &str) -> Option<Option<u64>> {
        let value = self.claims.get(name)?;
        // A NumericDate may have a fractional part (RFC 7519, section 2).
        let fraction =
            || value.as_f64().filter(|seconds| (0.0..1e15).contains(seconds)).map(|seconds| seconds as u64);
        Some(value.as_u64().or_else(fraction))
    }
}

fn decode_object(encoded: &str) -> Option<Map<String, Value>> {
    match serde_json::from_slice(&URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()? {
        Value::Object(object) => Some(object),
        _ => None,
    }
}

/// Whether a JWK Set has a key that can verify a signature with one of the supported algorithms.
pub(super) fn has_usable_key(keys: &Value) -> bool {
    let mut keys = keys.get("keys").and_then(Value::as_array).into_iter().flatten();
    keys.any(|key| ALGORITHMS.iter().any(|algorithm| public_key_from_jwk(algorithm, key).is_some()))
}

/// Extracts the public key from a JWK (RFC 7517), if it suits this algorithm. A JWK that includes the private key is
/// rejected, because that key is no longer secret.
fn public_key_from_jwk(algorithm: &str, key: &Value) -> Option<ForeignKey> {
    let text = |name: &str| key.get(name).and_then(Value::as_str);
    let bytes = |name: &str| decode_key_parameter(text(name)?);
    // Java's `BigInteger` adds a sign byte (RFC 7518, section 6.3.1.1), which aws-lc rejects.
    let integer = |name: &str| Some(bytes(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
    let is_suitable = text("use").is_none_or(|used| used == "sig")
        && text("alg").is_none_or(|own| own == algorithm || own == "Ed25519" && algorithm == "EdDSA");
    if !is_suitable || key.get("d").is_some() {
        return None;
    }
    let rsa = || {
        let (modulus, exponent) = (integer("n")?, integer("e")?);
        let is_valid = RSA_MODULUS_BYTES.contains(&modulus.len()) && (1..=8).contains(&exponent.len());
        is_valid.then_some(RsaPublicKey { modulus, exponent })
    };
    // The key type must match the algorithm, which the untrusted header selects (RFC 8725, section 3.1).
    match (algorithm, text("kty")?, text("crv")) {
        ("ES256", "EC", Some("P-256")) => {
            let (x, y) = (pad_coordinate(&integer("x")?)?, pad_coordinate(&integer("y")?)?);
            [&[4][..], &x, &y].concat().try_into().ok().map(ForeignKey::Es256)
        }
        ("EdDSA", "OKP", Some("Ed25519")) => bytes("x")?.try_into().ok().map(ForeignKey::EdDsa),
        ("RS256", "RSA", _) => rsa().map(ForeignKey::Rs256),
        ("PS256", "RSA", _) => rsa().map(ForeignKey::Ps256),
        _ => None,
    }
}

/// Decodes base64url. Some providers publish their keys with padding or in standard base64, so both are accepted.
fn decode_key_parameter(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=').replace('+', "-").replace('/', "_");
    URL_SAFE_NO_PAD.decode(text).ok().filter(|bytes| !bytes.is_empty())
}

/// Pads a P-256 coordinate to 32 bytes. Some libraries omit leading zeros, which affects one key in 128.
fn pad_coordinate(integer: &[u8]) -> Option<Vec<u8>> {
    let mut padded = vec![0; 32_usize.checked_sub(integer.len())?];
    padded.extend_from_slice(integer);
    Some(padded)
}

/// The thumbprint of a JWK by RFC 7638, with SHA-256.
pub(super) fn thumbprint(key: &Value) -> Option<String> {
    // The hash covers only the required members, in lexicographic order (RFC 7638, section 3.2).
    let names: &[&str] = match key.get("kty")?.as_str()? {
        "EC" => &["crv", "kty", "x", "y"],
        "OKP" => &["crv", "kty", "x"],
        "RSA" => &["e", "kty", "n"],
        _ => return None,
    };
    let members: Option<Vec<String>> =
        names.iter().map(|name| Some(format!("\"{name}\":{}", Value::from(key.get(*name)?.as_str()?)))).collect();
    Some(URL_SAFE_NO_PAD.encode(Sha256::digest(format!("{{{}}}", members?.join(",")))))
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::STANDARD;
    use serde_json::json;

    use super::*;

    #[test]
    fn leading_zeros_neither_change_an_rsa_key_nor_count_toward_its_size() {
        let parse = |length: usize| {
            let modulus = STANDARD.encode([vec![0], vec![0xfb; length]].concat());
            public_key_from_jwk("RS256", &json!({ "kty": "RSA", "n": modulus, "e": "AAEAAQ" }))
        };
        let expected = RsaPublicKey { modulus: vec![0xfb; 256], exponent: vec![1, 0, 1] };
        assert_eq!(parse(256), Some(ForeignKey::Rs256(expected)));
        assert_eq!(parse(255), None);
    }

    #[test]
    fn coordinates_are_padded_but_never_truncated() {
        let parse = |zeros: usize, length: usize| {
            let coordinate = URL_SAFE_NO_PAD.encode([vec![0; zeros], vec![4; length]].concat());
            public_key_from_jwk("ES256", &json!({ "kty": "EC", "crv": "P-256", "x": coordinate, "y": coordinate }))
        };
        let mut point = [4; 65];
        (point[1], point[33]) = (0, 0);
        for zeros in 0..3 {
            assert_eq!(parse(zeros, 31), Some(ForeignKey::Es256(point)));
        }
        assert_eq!(parse(0, 33), None);
        assert_eq!(parse(0, 0), None);
    }
}
