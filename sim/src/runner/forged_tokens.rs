//! Derives forged tokens from a valid one. Nodes must reject all of them.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use symbolon_core::crypto::JwsPublicKey;
use symbolon_core::oauth::{SignatureCache, verify};
use symbolon_core::state::{TokenKey, View};

use super::SimulatedCluster;
use crate::environment::crypto::sign_as;
use crate::observation::{MintedToken, Observation};

/// After one in this many introspections, forged copies of the token are presented to the node too.
const FORGERY_INTERVAL: usize = 4;

/// An attacker alters a token that was just introspected, and presents the forged copies to the same node.
pub(super) fn present(cluster: &mut dyn SimulatedCluster, node: usize, token: &MintedToken, view: &View) {
    let wall = cluster.now(node).wall;
    let key = view.token_keys.get(&token.kid).filter(|_| cluster.run().judgements.len() % FORGERY_INTERVAL == 1);

    for (what, forged) in key.map_or(Vec::new(), |key| forge_variants(&token.token, key)) {
        let accepted = verify(view, &forged, wall, &SignatureCache::default()).is_ok();
        cluster.observe(node, &Observation::Forged { what, accepted });
    }
}

/// Makes forged variants of a valid token. Each comes with a few words that say how it was forged.
fn forge_variants(token: &str, key: &TokenKey) -> Vec<(&'static str, String)> {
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
