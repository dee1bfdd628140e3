//! Signing keys for test clients, which sign client assertions and DPoP proofs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};
use symbolon_core::crypto::SigningKey;

use super::{ISSUER, World, soft_crypto};

/// A signing key that belongs to a client or an external issuer.
pub struct ForeignSigner {
    key: Arc<dyn SigningKey>,
    jti_counter: AtomicU64,
}

impl ForeignSigner {
    pub fn new(seed: u8) -> ForeignSigner {
        ForeignSigner { key: soft_crypto(seed).generate_signing_key().1, jti_counter: AtomicU64::new(1) }
    }

    pub fn jwk(&self) -> Json {
        let point = self.key.public();
        let (x, y) = point[1..].split_at(32);
        json!({ "kty": "EC", "crv": "P-256", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y) })
    }

    pub fn jwks(&self) -> String {
        json!({ "keys": [self.jwk()] }).to_string()
    }

    /// A `jti` that was never used.
    pub fn fresh_jti(&self) -> String {
        format!("name-{}", self.jti_counter.fetch_add(1, Ordering::Relaxed))
    }

    pub fn sign(&self, header: &Json, claims: &Json) -> String {
        self.sign_text(&header.to_string(), &claims.to_string())
    }

    /// Signs a header and claims that need not be JSON.
    pub fn sign_text(&self, header: &str, claims: &str) -> String {
        let message = format!("{}.{}", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims));
        format!("{message}.{}", URL_SAFE_NO_PAD.encode(self.key.sign(message.as_bytes())))
    }

    /// A client assertion, with these claims in the place of the right ones.
    pub fn assertion(&self, world: &World, client: &str, other: Json) -> String {
        let now = world.now.seconds();
        let claims = json!({
            "iss": client, "sub": client, "aud": ISSUER, "jti": self.fresh_jti(), "iat": now, "exp": now + 60,
        });
        self.sign(&json!({ "alg": "ES256" }), &with_overrides(claims, other))
    }

    /// A proof of possession for a request, with these claims in the place of the right ones.
    pub fn dpop_proof(
        &self,
        world: &World,
        (method, path): (&str, &str),
        token: Option<&str>,
        other: Json,
    ) -> String {
        let hash = |token: &str| URL_SAFE_NO_PAD.encode(Sha256::digest(token));
        let claims = json!({
            "htm": method, "htu": format!("{ISSUER}{path}"), "jti": self.fresh_jti(), "iat": world.now.seconds(),
            "ath": token.map(hash),
        });
        self.sign(&json!({ "alg": "ES256", "typ": "dpop+jwt", "jwk": self.jwk() }), &with_overrides(claims, other))
    }
}

/// Overrides fields of `json` with those of `other`; `null` removes a field.
fn with_overrides(mut json: Json, other: Json) -> Json {
    let (Json::Object(own), Json::Object(other)) = (&mut json, other) else { panic!("two objects") };
    own.extend(other);
    own.retain(|_, value| !value.is_null());
    json
}
