//! Validates an upstream provider's ID tokens (OpenID Connect Core, section 3.1.3.7).

use serde_json::{Map, Value};

use super::{MAX_CLOCK_SKEW_S, fetch};
use crate::config::Upstream;
use crate::login::UpstreamFault;
use crate::oauth::jose::Jws;
use crate::oauth::near_miss::{NearMiss, explained};
use crate::request::{Context, EarlyExit, UpstreamRequest, Work};

/// The maximum age of an ID token's `iat` claim.
const MAX_ID_TOKEN_AGE_S: u64 = 600;
/// The maximum length of a subject identifier (OpenID Connect Core, section 2).
pub(super) const MAX_SUBJECT_CHARS: usize = 255;

/// What an ID token is checked against.
pub(super) struct ExpectedClaims<'a> {
    pub upstream: &'a Upstream,
    /// Where the provider publishes its keys.
    pub jwks_uri: &'a str,
    pub nonce: &'a str,
}

/// The claims of an ID token, if it is genuine and meant for this server and this browser.
pub(super) fn verified_claims(
    on: &Context<'_>,
    token: &str,
    expected: &ExpectedClaims<'_>,
) -> Result<Map<String, Value>, EarlyExit<UpstreamFault>> {
    let unsigned = UpstreamFault::Untrue("the ID token is not a JWT signed with a supported algorithm");
    let token = Jws::parse(token).ok_or(unsigned)?;
    if !is_signed_by_provider(on, &token, expected.jwks_uri)? {
        return Err(UpstreamFault::Untrue("the ID token is not signed with one of the provider's keys").into());
    }
    match claims_error(&token, expected, on.now.wall.seconds()) {
        Some(error) => Err(UpstreamFault::Untrue(error).into()),
        None => Ok(token.claims),
    }
}

/// Whether the provider signed the JWT with one of the keys that it publishes. If no cached key fits, the keys are fetched again.
pub(super) fn is_signed_by_provider(
    on: &Context<'_>,
    token: &Jws<'_>,
    keys: &str,
) -> Result<bool, EarlyExit<UpstreamFault>> {
    let published = fetch(on, UpstreamRequest::read(keys))?;
    let is_verified = serde_json::from_str::<Value>(published).is_ok_and(|keys| token.is_signed_by_one_of(on, &keys));
    match on.known.provider_response(keys) {
        _ if is_verified => Ok(true),
        // The keys came from the cache, and the provider may have rotated them since.
        Some((_, false)) => {
            Err(EarlyExit::Work(Work::Call(UpstreamRequest { anew: true, ..UpstreamRequest::read(keys) })))
        }
        _ => Ok(false),
    }
}

/// Describes the first invalid claim, if any.
fn claims_error(token: &Jws<'_>, expected: &ExpectedClaims<'_>, now_s: u64) -> Option<&'static str> {
    let client_id = expected.upstream.client_id.as_str();
    let (is_for_us, is_for_others) = match token.claims.get("aud") {
        Some(Value::String(one)) => (one == client_id, false),
        Some(Value::Array(all)) => (all.iter().any(|one| one == client_id), all.len() > 1),
        _ => (false, false),
    };
    let is_party = match token.claims.get("azp") {
        Some(party) => party == client_id,
        // A token with several audiences must name this client in `azp`.
        None => !is_for_others,
    };
    let has_subject = token.string_claim("sub").is_some_and(|sub| !sub.is_empty() && sub.len() <= MAX_SUBJECT_CHARS);
    let is_unexpired =
        token.date_claim("exp").flatten().is_some_and(|exp| exp.saturating_add(MAX_CLOCK_SKEW_S) > now_s);
    let issued_at = token.date_claim("iat").flatten();
    let is_new = issued_at
        .is_some_and(|iat| iat <= now_s + MAX_CLOCK_SKEW_S && iat.saturating_add(MAX_ID_TOKEN_AGE_S) >= now_s);
    let has_nonce = match token.claims.get("nonce") {
        None | Some(Value::Null) => expected.upstream.allows_missing_nonce,
        Some(nonce) => nonce == expected.nonce,
    };
    let near_miss = NearMiss::find_closest(token.string_claim("iss"), &expected.upstream.issuer);
    let checks = [
        (
            token.string_claim("iss") == Some(&expected.upstream.issuer),
            explained!("the ID token has the wrong issuer", near_miss),
        ),
        (is_for_us && is_party, "the ID token was issued to another client"),
        (has_subject, "the ID token's sub claim is missing or invalid"),
        (is_unexpired, "the ID token has expired"),
        (is_new, "the ID token's iat claim is missing, too old or in the future"),
        (has_nonce, "the ID token's nonce does not match this sign-in"),
    ];
    checks.into_iter().find(|(passed, _)| !passed).map(|(_, error)| error)
}
