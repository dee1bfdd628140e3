//! The userinfo response of an upstream OpenID provider, as JSON or as a signed JWT (OpenID Connect Core, section 5.3).

use serde_json::{Map, Value};

use super::id_token::{ExpectedClaims, is_signed_by_provider};
use super::{bearer_request, fetch, parse_object};
use crate::login::UpstreamFault;
use crate::oauth::jose::Jws;
use crate::request::{Context, EarlyExit};

/// Adds the userinfo claims to those of the ID token, which may be short. Userinfo takes precedence.
pub(super) fn fetch_and_merge(
    on: &Context<'_>,
    mut claims: Map<String, Value>,
    endpoint: &str,
    access_token: &str,
    expected: &ExpectedClaims<'_>,
) -> Result<Map<String, Value>, EarlyExit<UpstreamFault>> {
    let text = fetch(on, bearer_request(access_token, endpoint))?.trim();
    let userinfo =
        if text.starts_with('{') { parse_object(text)? } else { verify_signed_userinfo(on, text, expected)? };
    // This check prevents token substitution (OpenID Connect Core, section 5.3.2).
    if userinfo.get("sub") != claims.get("sub") {
        return Err(UpstreamFault::Untrue("the userinfo subject does not match the ID token").into());
    }
    // The ID token's flag applies only to the ID token's address.
    if userinfo.get("email").zip(claims.get("email")).is_some_and(|(new, old)| new != old) {
        claims.remove("email_verified");
        for (_, source) in expected.upstream.claims.iter().filter(|(claim, _)| claim == "email_verified") {
            claims.remove(source);
        }
    }
    claims.extend(userinfo);
    Ok(claims)
}

/// The claims of a signed response. `iss` and `aud` are optional in the original edition of the standard.
fn verify_signed_userinfo(
    on: &Context<'_>,
    text: &str,
    expected: &ExpectedClaims<'_>,
) -> Result<Map<String, Value>, EarlyExit<UpstreamFault>> {
    let invalid = UpstreamFault::Untrue("the userinfo response is neither JSON nor a JWT signed for this client");
    let jws = Jws::parse(text).ok_or(invalid)?;
    let client_id = expected.upstream.client_id.as_str();
    let is_for_us = match jws.claims.get("aud") {
        Some(Value::Array(all)) => all.iter().any(|one| one == client_id),
        one => one.is_none_or(|one| one == client_id),
    };
    let is_from_provider = jws.claims.get("iss").is_none_or(|issuer| *issuer == expected.upstream.issuer);
    match is_for_us && is_from_provider && is_signed_by_provider(on, &jws, expected.jwks_uri)? {
        true => Ok(jws.claims),
        false => Err(invalid.into()),
    }
}
