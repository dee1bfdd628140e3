//! Validates tokens as an app does: with `jsonwebtoken`, and nothing but the keys at `/jwks`.

use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use serde::Deserialize;
use serde_json::Value;

/// Validates the tokens of one app.
pub(super) struct TokenValidator<'a> {
    /// The JWK Set of a node.
    pub(super) keys: &'a Value,
    pub(super) issuer: &'a str,
    pub(super) client: &'a str,
}

impl TokenValidator<'_> {
    /// Validates an ID token (OpenID Connect Core, section 3.1.3.7), and returns its subject.
    pub(super) fn validate_id_token(&self, token: &str, nonce: &str) -> Result<String, String> {
        self.validate(token, self.client, ("nonce", nonce)).map_err(|problem| format!("the ID token {problem}"))
    }

    /// Validates an access token for the default audience, which is the issuer, and returns its subject.
    pub(super) fn validate_access_token(&self, token: &str) -> Result<String, String> {
        self.validate(token, self.issuer, ("client_id", self.client))
            .map_err(|problem| format!("the access token {problem}"))
    }

    fn validate(&self, token: &str, audience: &str, (claim, expected): (&str, &str)) -> Result<String, String> {
        let mut validation = Validation::new(Algorithm::ES256);
        validation.set_issuer(&[self.issuer]);
        validation.set_audience(&[audience]);
        validation.set_required_spec_claims(&["iss", "aud", "exp"]);
        validation.leeway = 0;
        let claims: Value =
            jsonwebtoken::decode(token, &self.key_for(token)?, &validation).map_err(describe_jwt_error)?.claims;
        if claims[claim] != expected {
            return Err(format!("has an unexpected {claim} claim: {}", claims[claim]));
        }
        Ok(claims["sub"].as_str().ok_or("has no sub claim")?.to_owned())
    }

    fn key_for(&self, token: &str) -> Result<DecodingKey, String> {
        let kid = jsonwebtoken::decode_header(token).map_err(describe_jwt_error)?.kid.ok_or("has no key ID")?;
        // Only this key is parsed, because the library does not support ML-DSA, which other keys may use.
        let key = self.keys["keys"].as_array().and_then(|keys| keys.iter().find(|key| key["kid"] == kid));
        let key = key.ok_or("is signed with a key that is not in the key set")?;
        let key = Jwk::deserialize(key).map_err(|error| format!("is signed with a malformed key: {error}"))?;
        DecodingKey::from_jwk(&key).map_err(describe_jwt_error)
    }
}

/// Completes a sentence whose subject is the token.
fn describe_jwt_error(error: Error) -> String {
    match error.kind() {
        ErrorKind::InvalidSignature => "has an invalid signature".into(),
        ErrorKind::InvalidAlgorithm => "is not signed with ES256".into(),
        ErrorKind::InvalidIssuer => "has an unexpected iss claim: compare the nodes' issuer URLs".into(),
        ErrorKind::InvalidAudience => "has an unexpected aud claim".into(),
        ErrorKind::ExpiredSignature => "has expired: compare the clocks of this host and the node".into(),
        _ => format!("is malformed: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use jsonwebtoken::{EncodingKey, Header};
    use serde_json::json;

    use super::*;

    #[test]
    fn id_token_requires_the_published_key_and_every_expected_claim() {
        let [key, other] = [(); 2].map(|()| {
            EncodingKey::from_ec_der(
                &rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_der(),
            )
        });
        let header = Header { kid: Some("k".into()), ..Header::new(Algorithm::ES256) };
        let mut keys = json!({ "keys": [{ "kty": "AKP" }, Jwk::from_encoding_key(&key, header.alg).unwrap()] });
        keys["keys"][1]["kid"] = json!("k");
        let validator = TokenValidator { keys: &keys, issuer: "issuer", client: "app" };
        let validate = |claims: &Value, key: &EncodingKey| {
            validator.validate_id_token(&jsonwebtoken::encode(&header, claims, key).unwrap(), "n").ok()
        };
        let valid = json!({ "iss": "issuer", "aud": "app", "nonce": "n", "sub": "ada", "exp": u32::MAX });
        assert_eq!(validate(&valid, &key).as_deref(), Some("ada"));
        assert_eq!(validate(&valid, &other), None);
        for name in ["iss", "aud", "nonce", "exp"] {
            for value in [json!("other"), json!(1), Value::Null] {
                let mut claims = valid.clone();
                claims[name] = value;
                assert_eq!(validate(&claims, &key), None, "{claims}");
            }
        }
    }
}
