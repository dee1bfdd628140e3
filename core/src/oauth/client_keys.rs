//! Verifies signatures with the public keys of clients and of other issuers. The keys are either stored here (`jwks`)
//! or fetched from their owners (`jwks_uri`).

use std::time::Duration;

use serde_json::Value;

use super::OAuthError;
use super::jose::Jws;
use crate::request::{Context, EarlyExit, UrlSource, Work};
use crate::state::{Client, TrustedIssuer};

/// The keys of a client or of a trusted issuer.
pub(super) struct KeySet<'a> {
    jwks: Option<&'a str>,
    jwks_uri: Option<&'a str>,
    source: UrlSource,
}

impl<'a> From<&'a Client> for KeySet<'a> {
    fn from(client: &'a Client) -> KeySet<'a> {
        KeySet {
            jwks: client.jwks.as_deref(),
            jwks_uri: client.jwks_uri.as_deref(),
            source: UrlSource::for_client(client),
        }
    }
}

impl<'a> From<&'a TrustedIssuer> for KeySet<'a> {
    fn from(issuer: &'a TrustedIssuer) -> KeySet<'a> {
        KeySet {
            jwks: issuer.jwks.as_deref(),
            jwks_uri: issuer.jwks_uri.as_deref(),
            source: UrlSource::Administrator,
        }
    }
}

/// The description of a refusal for which [`jwks_fetch_failed`] is true of a client.
pub(super) const CLIENT_KEYS_UNAVAILABLE: &str =
    "cannot fetch the client's keys from its jwks_uri: try again later, or check the URL and the node's log";

/// Whether this request tried to fetch the keys, and got no key set.
pub(super) fn jwks_fetch_failed(on: &Context<'_>, set: KeySet<'_>) -> bool {
    let is_key_set = |text: &str| serde_json::from_str::<Value>(text).is_ok_and(|set| set["keys"].is_array());
    set.jwks_uri
        .and_then(|address| on.known.fetched_document(address))
        .is_some_and(|(text, _)| !text.is_some_and(is_key_set))
}

/// Whether a JWS was signed with one of these keys.
pub(super) fn is_signed_by(on: &Context<'_>, set: KeySet<'_>, jws: &Jws<'_>) -> Result<bool, EarlyExit<OAuthError>> {
    key_set_matches(on, set, |keys| match keys["keys"].as_array().map(Vec::as_slice) {
        // A key from a PEM file has no ID, but the signer's library may still put one in the header.
        Some([key]) if key.get("kid").is_none() => jws.is_signed_with(on, key),
        _ => jws.is_signed_by_one_of(on, keys),
    })
}

/// Whether one of these keys satisfies `is_wanted`.
pub(super) fn has_matching_key(
    on: &Context<'_>,
    set: KeySet<'_>,
    is_wanted: impl Fn(&Value) -> bool,
) -> Result<bool, EarlyExit<OAuthError>> {
    key_set_matches(on, set, |keys| {
        keys.get("keys").and_then(Value::as_array).is_some_and(|keys| keys.iter().any(&is_wanted))
    })
}

/// Whether a key set satisfies a predicate. If a cached remote set does not, it is fetched once more, because its
/// owner may have rotated the keys.
fn key_set_matches(
    on: &Context<'_>,
    set: KeySet<'_>,
    predicate: impl Fn(&Value) -> bool,
) -> Result<bool, EarlyExit<OAuthError>> {
    let predicate = |keys: &str| serde_json::from_str::<Value>(keys).is_ok_and(|keys| predicate(&keys));
    let Some(address) = set.jwks_uri else {
        return Ok(set.jwks.is_some_and(predicate));
    };
    match on.known.fetched_document(address) {
        Some((Some(keys), _)) if predicate(keys) => Ok(true),
        Some((_, true)) => Ok(false),
        known => {
            // The retry still accepts a very recent copy, so that invalid signatures cannot force one fetch per
            // request.
            let max_age = if known.is_some() { Duration::from_secs(10) } else { Duration::from_secs(600) };
            Err(EarlyExit::Work(Work::Fetch { address: address.to_owned(), max_age, source: set.source }))
        }
    }
}
