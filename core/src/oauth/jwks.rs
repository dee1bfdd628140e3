//! Builds the cluster's JWK Set (RFC 7517) from the public signing keys of all admitted nodes.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::verify::is_key_retired;
use crate::compact::CollectTree;
use crate::crypto::JwsAlgorithm;
use crate::keys::jwk_members;
use crate::state::{TokenKey, View};
use crate::time::Wall;

/// The keys that tokens may be signed by, now or soon, in the order of their kids. Retired and withdrawn ones are left out.
pub fn jwks(view: &View, now: Wall) -> Value {
    let is_current = |key: &&TokenKey| {
        !is_key_retired(view, key.published.stage, now) && !view.key_is_withdrawn(&key.published.kid)
    };
    let keys = view.token_keys.values().map(|key| &**key).filter(is_current).map(to_jwk).collect::<Vec<_>>();
    json!({ "keys": keys })
}

/// Whether the key set is complete enough to be served and cached. A starting node first waits for its own keys for
/// the additional algorithms that clients need immediately. An unconfirmed database is never served, because it may
/// contain withdrawn keys.
pub fn jwks_is_complete(view: &View) -> bool {
    let is_own =
        |key: &TokenKey, algorithm| key.owner == view.identity.node && key.published.algorithm() == algorithm;
    let has_own = |algorithm| view.token_keys.values().any(|key| is_own(key, algorithm));
    let mut additional = JwsAlgorithm::OPTIONAL.into_iter().filter(|algorithm| view.config.waits_for_key(*algorithm));
    let is_current = !view.is_recovering() && !view.is_cloned();
    !view.token_keys.is_empty() && is_current && (view.readiness.is_ready() || additional.all(has_own))
}

/// For how long a resource server may cache the JWK Set: a rotated key waits this long before it signs.
pub fn jwks_max_age(view: &View) -> Duration {
    view.config.tokens.jwks_max_age
}

fn to_jwk(key: &TokenKey) -> Value {
    let published = &key.published;
    let mut jwk: Map<String, Value> = jwk_members(&published.public)
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value.into()))
        .collect_tree();
    jwk.insert("use".into(), "sig".into());
    jwk.insert("alg".into(), published.algorithm().name().into());
    jwk.insert("kid".into(), (&*published.kid).into());
    jwk.into()
}
