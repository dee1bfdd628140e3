//! Verifies tokens from the external issuers that an administrator has configured as trusted.

use serde_json::{Map, Value};

use super::OAuthError;
use super::client_keys::is_signed_by;
use super::jose::Jws;
use crate::request::{Context, EarlyExit};
use crate::state::TrustedIssuer;

/// `iat` and `nbf` may be this far in the future, since the clocks of other issuers may run fast.
const CLOCK_SKEW_S: u64 = 30;

/// A verified token from a trusted external issuer.
pub(super) struct ExternalToken<'a> {
    pub issuer: &'a TrustedIssuer,
    pub claims: Map<String, Value>,
}

/// Verifies a token. `None` if no trusted issuer signed it for this server, or if it is not valid now.
pub(super) fn verify<'a>(on: &Context<'a>, token: &str) -> Result<Option<ExternalToken<'a>>, EarlyExit<OAuthError>> {
    let Some(jws) = Jws::parse(token) else { return Ok(None) };
    let iss = jws.string_claim("iss").unwrap_or_default();
    let issuers = on.state.all::<TrustedIssuer>("").map(|(_, issuer)| issuer);
    // Several entries may have the same `iss` with different audiences, so each one is tried.
    for issuer in issuers.filter(|issuer| issuer.issuer == iss) {
        // The claims come first, because checking the signature may require fetching the issuer's keys.
        if has_valid_claims(on, issuer, &jws) && is_signed_by(on, issuer.into(), &jws)? {
            return Ok(Some(ExternalToken { issuer, claims: jws.claims }));
        }
    }
    Ok(None)
}

fn has_valid_claims(on: &Context<'_>, issuer: &TrustedIssuer, jws: &Jws<'_>) -> bool {
    let audience = issuer.audience.as_ref().unwrap_or(&on.state.config.issuer);
    let is_for_us = match jws.claims.get("aud") {
        Some(Value::String(name)) => name == audience,
        Some(Value::Array(names)) => names.iter().any(|name| name.as_str() == Some(audience)),
        _ => false,
    };
    let now = on.now.wall.seconds();
    let is_not_in_future = |claim: &str| match jws.date_claim(claim) {
        // These claims are optional, but one that is present must be a valid date.
        Some(date) => date.is_some_and(|date| date <= now + CLOCK_SKEW_S),
        None => true,
    };
    is_for_us
        && is_not_in_future("iat")
        && is_not_in_future("nbf")
        && jws.date_claim("exp").flatten().is_some_and(|exp| now < exp)
}
