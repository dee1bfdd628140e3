//! The keys of simulated clients, and the JWTs that they sign.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use symbolon_core::crypto::{PublicPoint, Signature};
use symbolon_core::testkit::ISSUER;

use super::Probe;
use crate::environment::crypto::{fake_public_key, sign_as};

/// An ES256 key in the fast, simulated cryptography of core mode.
#[derive(Clone, Copy)]
pub(crate) struct Key(pub usize);

/// The key of honest apps and issuers.
pub(crate) const HONEST_KEY: Key = Key(usize::MAX);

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
}

/// The unverified claims of a JWT, or null if it cannot be parsed.
pub(crate) fn unverified_claims(token: &str) -> Value {
    let bytes = token.split('.').nth(1).and_then(|part| URL_SAFE_NO_PAD.decode(part).ok());
    bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

pub(crate) fn base64url(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}
