//! Returns the public signing keys (JWKS) with an expiry time in the body, for token verifiers that do not read
//! `Cache-Control`.

use std::time::Duration;

use der::DateTime;
use serde_json::Value;

use super::{jwks, jwks_max_age};
use crate::state::View;
use crate::time::Wall;

/// Returns [`jwks`] with an additional `exp` member, a time such as `2026-12-17T21:00:00Z`. Other JWK Set parsers
/// ignore it (RFC 7517, section 5). With `only_own`, the keys of other nodes are omitted.
pub fn pkeys(view: &View, now: Wall, only_own: bool) -> Value {
    let mut set = jwks(view, now);
    let is_own = |key: &Value| {
        let key = key["kid"].as_str().and_then(|kid| view.token_keys.get(kid));
        key.is_some_and(|key| key.owner == view.identity.node)
    };
    if let Some(keys) = set["keys"].as_array_mut().filter(|_| only_own) {
        keys.retain(is_own);
    }
    let expires = Duration::from_secs(now.after(jwks_max_age(view)).seconds());
    set["exp"] = DateTime::from_unix_duration(expires).map_or(Value::Null, |time| time.to_string().into());
    set
}
