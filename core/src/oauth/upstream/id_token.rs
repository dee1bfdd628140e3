//! ID tokens of another provider (OpenID Connect Core, section 3.1.3.7).

use serde_json::{Map, Value};

use super::{LEEWAY_S, asked};
use crate::ask::{Call, Context, Stop, Work};
use crate::config::Upstream;
use crate::login::UpstreamFault;
use crate::oauth::jose::Jws;
use crate::oauth::near_miss::{NearMiss, explained};

/// The `iat` of an ID token may be this old.
const MAX_AGE_S: u64 = 600;
/// The most characters of a subject identifier (OpenID Connect Core, section 2).
pub(super) const MAX_SUBJECT_CHARS: usize = 255;

/// What an ID token is checked against.
pub(super) struct ExpectedClaims<'a> {
    pub upstream: &'a Upstream,
    /// Where the provider publishes its keys.
    pub keys: &'a str,
    pub nonce: &'a str,
}

/// The claims of an ID token, if it is genuine and meant for this server and this browser.
pub(super) fn claims(
    on: &Context<'_>,
    token: &str,
    expected: &ExpectedClaims<'_>,
) -> Result<Map<String, Value>, Stop<UpstreamFault>> {
    let unsigned = UpstreamFault::Untrue("the ID token is not a JWT signed with a supported algorithm");
    let token = Jws::read(token).ok_or(unsigned)?;
    if !is_signed_by_provider(on, &token, expected.keys)? {
        return Err(UpstreamFault::Untrue("the ID token is not signed with one of the provider's keys").into());
    }
    match flaw(&token, expected, on.now.wall.seconds()) {
        Some(flaw) => Err(UpstreamFault::Untrue(flaw).into()),
        None => Ok(token.claims),
    }
}

/// Whether the provider signed the JWT with one of the keys that it publishes. If no cached key fits, the keys are fetched again.
pub(super) fn is_signed_by_provider(
    on: &Context<'_>,
    token: &Jws<'_>,
    keys: &str,
) -> Result<bool, Stop<UpstreamFault>> {
    let published = asked(on, Call::read(keys))?;
    let fits = serde_json::from_str::<Value>(published).is_ok_and(|keys| token.is_signed_by_one_of(on, &keys));
    match on.known.called(keys) {
        _ if fits => Ok(true),
        Some((_, false)) => Err(Stop::Work(Work::Call(Call { anew: true, ..Call::read(keys) }))),
        _ => Ok(false),
    }
}

/// What is wrong with the claims.
fn flaw(token: &Jws<'_>, expected: &ExpectedClaims<'_>, now_s: u64) -> Option<&'static str> {
    let us = expected.upstream.client_id.as_str();
    let (is_for_us, is_for_others) = match token.claims.get("aud") {
        Some(Value::String(one)) => (one == us, false),
        Some(Value::Array(all)) => (all.iter().any(|one| one == us), all.len() > 1),
        _ => (false, false),
    };
    let is_party = match token.claims.get("azp") {
        Some(party) => party == us,
        None => !is_for_others,
    };
    let is_named = token.text("sub").is_some_and(|sub| !sub.is_empty() && sub.len() <= MAX_SUBJECT_CHARS);
    let lasts = token.date("exp").flatten().is_some_and(|exp| exp.saturating_add(LEEWAY_S) > now_s);
    let made = token.date("iat").flatten();
    let is_new = made.is_some_and(|iat| iat <= now_s + LEEWAY_S && iat.saturating_add(MAX_AGE_S) >= now_s);
    let has_nonce = match token.claims.get("nonce") {
        None | Some(Value::Null) => expected.upstream.allows_missing_nonce,
        Some(nonce) => nonce == expected.nonce,
    };
    let near_miss = NearMiss::among(token.text("iss"), &expected.upstream.issuer);
    let checks = [
        (
            token.text("iss") == Some(&expected.upstream.issuer),
            explained!("the ID token has the wrong issuer", near_miss),
        ),
        (is_for_us && is_party, "the ID token was issued to another client"),
        (is_named, "the ID token's sub claim is missing or invalid"),
        (lasts, "the ID token has expired"),
        (is_new, "the ID token's iat claim is missing, too old or in the future"),
        (has_nonce, "the ID token's nonce does not match this sign-in"),
    ];
    checks.into_iter().find(|(holds, _)| !holds).map(|(_, flaw)| flaw)
}
