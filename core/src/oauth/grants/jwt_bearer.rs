//! The `urn:ietf:params:oauth:grant-type:jwt-bearer` grant (RFC 7523, section 2.1): a workload presents a JWT from a
//! trusted issuer. This lets a CI job or a container obtain tokens without a stored secret.

use super::super::OAuthError;
use super::super::client_keys::jwks_fetch_failed;
use super::super::external_token;
use super::super::jose::Jws;
use super::super::near_miss::{NearMiss, explained};
use super::super::token::GrantedTokens;
use super::access_token::{self, TokenSubject};
use super::{Grant, GrantRequest, client_credentials};
use crate::request::{DecisionResult, EarlyExit};
use crate::state::{DataKey, TrustedIssuer, View};

/// This grant's entry in the grant table.
pub(super) const GRANT: Grant = Grant {
    name: "urn:ietf:params:oauth:grant-type:jwt-bearer",
    about: "A workload obtains a token with a JWT from a trusted issuer instead of a client secret.",
    for_public: true,
    for_people: false,
    by_default: false,
    issue: issue_tokens,
};

fn issue_tokens(request: &GrantRequest<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
    let GrantRequest { on, caller, form, .. } = request;
    let assertion = form.get("assertion").ok_or_else(|| OAuthError::invalid_request("assertion is missing"))?;
    // The trusted issuer may have been added or changed on another node a moment ago.
    let refused = |reason| {
        EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(caller.id.to_string())), invalid_grant(reason))
    };
    let Some(external) = external_token::verify(on, assertion)? else {
        // A failed key fetch gets its own message, because the assertion itself may be valid.
        if on.state.all::<TrustedIssuer>("").any(|(_, issuer)| jwks_fetch_failed(on, issuer.into())) {
            return Err(refused(
                "cannot fetch the trusted issuer's keys from its jwks_uri: try again later, or check the URL and the \
                 node's log",
            ));
        }
        return Err(refused(
            Jws::parse(assertion)
                .and_then(|jws| describe_near_miss(on.state, &jws))
                .unwrap_or("the assertion is not signed by a trusted issuer, has the wrong audience, or has expired"),
        ));
    };
    let subject = external.claims.get("sub").and_then(|sub| sub.as_str()).unwrap_or_default();
    // An issuer signs tokens for many workloads, so a valid signature alone grants nothing.
    if !external.issuer.allows_subject(subject, &caller.id) {
        return Err(refused("the trusted issuer's rules do not allow the assertion's subject to use this client"));
    }
    let scope = client_credentials::granted_scopes(on.state, caller.client, form.get("scope"))?;
    Ok((access_token::issue(request, &TokenSubject::Client, scope)?, Vec::new()))
}

/// Describes an `iss` or `aud` claim that almost has the value that a trusted issuer requires.
fn describe_near_miss(view: &View, jws: &Jws<'_>) -> Option<&'static str> {
    let iss = jws.string_claim("iss")?;
    let issuers = || view.all::<TrustedIssuer>("").map(|(_, issuer)| issuer);
    let Some(issuer) = issuers().find(|issuer| issuer.issuer == iss) else {
        let near_miss = NearMiss::find_closest(issuers().map(|issuer| &issuer.issuer), iss)?;
        return Some(explained!("the assertion's iss claim does not match a trusted issuer", Some(near_miss)));
    };
    let audience = issuer.audience.as_ref().unwrap_or(&view.config.issuer);
    let near_miss = NearMiss::in_audience(audience, jws.claims.get("aud"))?;
    Some(explained!("the assertion's aud claim does not match the trusted issuer's audience", Some(near_miss)))
}

fn invalid_grant(reason: &str) -> OAuthError {
    OAuthError::invalid_grant(reason)
}
