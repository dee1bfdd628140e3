//! The keys of simulated clients, and the JWTs that they sign.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use symbolon_core::crypto::{PublicPoint, Signature};
use symbolon_core::testkit::ISSUER;

use super::Probe;
use crate::environment::crypto::{fake_public_key, sign_as};
use crate::numbers::{HOUR_S, MINUTE_S};

/// An ES256 key in the fast, simulated cryptography of core mode.
#[derive(Clone, Copy)]
pub(crate) struct Key(pub usize);

/// The key of honest apps and issuers.
pub(crate) const HONEST_KEY: Key = Key(usize::MAX);
pub(crate) const ATTACKER_KEY: Key = Key(usize::MAX - 1);

/// A JWT before it is signed.
#[derive(Clone)]
pub(crate) struct Jwt {
    pub header: Value,
    pub claims: Value,
    pub key: Key,
}

impl Key {
    pub(crate) fn public_point(self) -> PublicPoint {
        fake_public_key(&self.0.to_le_bytes())
    }

    pub fn sign(self, message: &[u8]) -> Signature {
        sign_as(&self.public_point(), message)
    }

    pub fn jwk(self) -> Value {
        let point = self.public_point();
        json!({ "crv": "P-256", "kty": "EC", "x": base64url(&point[1..33]), "y": base64url(&point[33..]) })
    }

    pub fn jwks(self) -> Value {
        json!({ "keys": [self.jwk()] })
    }

    /// A DPoP proof (RFC 9449) for a POST to this path.
    pub fn dpop_proof(self, probe: &Probe, path: &str) -> Jwt {
        let address = format!("{ISSUER}{path}");
        let claims = json!({ "jti": probe.unique_string(), "htm": "POST", "htu": address, "iat": probe.now_s() });
        Jwt { header: json!({ "alg": "ES256", "typ": "dpop+jwt", "jwk": self.jwk() }), claims, key: self }
    }
}

impl Jwt {
    /// A JWT assertion from this issuer, with the server under test as its audience. It is valid for two minutes.
    pub fn new(probe: &Probe, issuer: &str, subject: &str) -> Jwt {
        let (now_s, name) = (probe.now_s(), probe.unique_string());
        let claims =
            json!({ "iss": issuer, "sub": subject, "aud": ISSUER, "iat": now_s, "exp": now_s + 120, "jti": name });
        Jwt { header: json!({ "alg": "ES256" }), claims, key: HONEST_KEY }
    }

    pub(crate) fn with_claim(&self, claim: &str, value: impl Into<Value>) -> Jwt {
        let mut other = self.clone();
        other.claims[claim] = value.into();
        other
    }

    pub(crate) fn to_signed(&self) -> String {
        let text = format!("{}.{}", base64url(self.header.to_string()), base64url(self.claims.to_string()));
        format!("{text}.{}", base64url(self.key.sign(text.as_bytes())))
    }

    /// Copies of this assertion that a node must reject, each with a description of its flaw.
    pub(crate) fn invalid_variants(&self, probe: &Probe) -> Vec<(&'static str, Jwt)> {
        let (past_s, future_s) = (probe.now_s() - 4 * MINUTE_S, probe.now_s() + HOUR_S);
        vec![
            ("signed by an attacker", Jwt { key: ATTACKER_KEY, ..self.clone() }),
            ("with alg=none", Jwt { header: json!({ "alg": "none" }), ..self.clone() }),
            ("for another server", self.with_claim("aud", format!("{ISSUER}.evil.example"))),
            ("for a list of other servers", self.with_claim("aud", json!(["https://evil.example"]))),
            ("from another issuer", self.with_claim("iss", "https://evil.example")),
            ("that has expired", self.with_claim("iat", past_s).with_claim("exp", past_s + 1)),
            (
                "from the future",
                self.with_claim("iat", future_s).with_claim("nbf", future_s).with_claim("exp", future_s + 60),
            ),
        ]
    }

    /// Copies of this DPoP proof that a node must reject, each with a description of its flaw.
    pub(crate) fn invalid_proofs(&self, probe: &Probe) -> Vec<(&'static str, Jwt)> {
        let mut untyped = self.clone();
        untyped.header["typ"] = json!("JWT");
        vec![
            ("signed by an attacker", Jwt { key: ATTACKER_KEY, ..self.clone() }),
            ("of another type", untyped),
            ("for another method", self.with_claim("htm", "PUT")),
            ("for another endpoint", self.with_claim("htu", format!("{ISSUER}/other"))),
            ("for another server", self.with_claim("htu", "https://evil.example/token")),
            ("that is too old", self.with_claim("iat", probe.now_s() - 6 * MINUTE_S)),
            ("from the future", self.with_claim("iat", probe.now_s() + 6 * MINUTE_S)),
            ("with a forged nonce", self.with_claim("nonce", "invented")),
        ]
    }
}

/// The unverified claims of a JWT, or null if it cannot be parsed.
pub(crate) fn unverified_claims(token: &str) -> Value {
    let bytes = token.split('.').nth(1).and_then(|part| URL_SAFE_NO_PAD.decode(part).ok());
    bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

/// Changes one character near the end of an encrypted value or JWT.
pub(crate) fn tamper(value: &str) -> String {
    let (before, after) = value.split_at(value.len() - 8);
    format!("{before}{}{}", if after.starts_with('A') { 'B' } else { 'A' }, &after[1..])
}

pub(crate) fn base64url(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

pub(crate) fn sha256(text: &str) -> String {
    base64url(Sha256::digest(text))
}
