//! `client_credentials` (RFC 6749, section 4.4): a confidential client gets a token for itself. Stateless: the server
//! stores nothing about the token.

use super::super::OAuthError;
use super::super::claims::STANDARD_SCOPES;
use super::super::scopes;
use super::super::token::GrantedTokens;
use super::access_token::{self, TokenSubject};
use super::{Grant, GrantRequest};
use crate::request::DecisionResult;
use crate::state::{Client, Scope, View};

/// This grant's entry in the grant table.
pub(super) const GRANT: Grant = Grant {
    name: "client_credentials",
    about: "A service obtains a token for itself, using its own credentials.",
    for_public: false,
    for_people: false,
    by_default: true,
    issue: issue_tokens,
};

/// The maximum number of scopes in one request.
const MAX_REQUESTED_SCOPES: usize = 64;

fn issue_tokens(request: &GrantRequest<'_>) -> DecisionResult<GrantedTokens, OAuthError> {
    let scope = granted_scopes(request.on.state, request.caller.client, request.form.get("scope"))?;
    Ok((access_token::issue(request, &TokenSubject::Client, scope)?, Vec::new()))
}

/// Returns the requested scopes, or the default ones without a `scope` parameter. Requesting a scope that is not
/// permitted is an error. A scope is permitted if the client's profile lists it *and* it is defined, so removing a
/// definition withdraws it from all clients.
pub(super) fn granted_scopes(
    view: &View,
    client: &Client,
    requested: Option<&str>,
) -> Result<Option<String>, OAuthError> {
    let is_grantable = |scope: &str| {
        client.scopes.contains(scope) && view.get::<Scope>(scope).is_some()
            || client.is_from_keycloak() && STANDARD_SCOPES.contains(&scope)
    };
    let names = scopes::with_defaults(client, requested, is_grantable);
    let mut granted = Vec::new();
    for name in names.split(' ').filter(|name| !name.is_empty()) {
        // The client's profile already bounds its defaults.
        if requested.is_some() && granted.len() == MAX_REQUESTED_SCOPES {
            return Err(OAuthError::invalid_scope("at most 64 scopes may be requested"));
        }
        if !is_grantable(name) {
            return Err(OAuthError::invalid_scope(
                "a requested scope is unknown, malformed, or not allowed for this client",
            ));
        }
        if !granted.contains(&name) {
            granted.push(name);
        }
    }
    Ok((!granted.is_empty()).then(|| granted.join(" ")))
}
