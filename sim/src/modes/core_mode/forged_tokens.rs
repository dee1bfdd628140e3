//! Derives forged tokens from a valid one. Nodes must reject all of them.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use symbolon_core::crypto::JwsPublicKey;
use symbolon_core::state::TokenKey;

use crate::environment::crypto::sign_as;

/// Makes forged variants of a valid token. Each comes with a few words that say how it was forged.
pub(super) fn forge_variants(token: &str, key: &TokenKey) -> Vec<(&'static str, String)> {
    let JwsPublicKey::Es256(point) = &key.published.public else { return Vec::new() };
    let mut parts = token.split('.');
    let (Some(header), Some(claims), Some(signature)) = (parts.next(), parts.next(), parts.next()) else {
        return Vec::new();
    };
    let unsigned = json!({ "typ": "at+jwt", "alg": "none", "kid": &*key.published.kid });
    let (Some(extended), Some(foreign)) = (
        edit_claims(claims, |claims| claims["exp"] = json!(claims["exp"].as_u64().unwrap_or(0) + 3600)),
        edit_claims(claims, |claims| claims["iss"] = json!("https://other.example")),
    ) else {
        return Vec::new();
    };
    let foreign = format!("{header}.{foreign}");
    let signed = URL_SAFE_NO_PAD.encode(sign_as(point, foreign.as_bytes()));
    let zero_signature = URL_SAFE_NO_PAD.encode([0; 64]);
    vec![
        ("is unsigned", format!("{}.{claims}.{zero_signature}", encode_json(&unsigned))),
        ("was altered", format!("{header}.{extended}.{signature}")),
        ("names another issuer", format!("{foreign}.{signed}")),
    ]
}

fn edit_claims(claims: &str, change: impl FnOnce(&mut Value)) -> Option<String> {
    let mut claims: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(claims).ok()?).ok()?;
    change(&mut claims);
    Some(encode_json(&claims))
}

fn encode_json(value: &Value) -> String {
    URL_SAFE_NO_PAD.encode(value.to_string())
}
