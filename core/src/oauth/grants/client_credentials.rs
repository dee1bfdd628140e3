//! `client_credentials` (RFC 6749, section 4.4): a confidential client gets a token for itself. Stateless: the server
//! stores nothing about the token.

use super::super::OAuthError;
use super::super::claims::STANDARD_SCOPES;
use super::super::keycloak::scopes;
use super::super::token::Issued;
use super::access::{self, Owner};
use super::{Grant, GrantRequest};
use crate::ask::Decided;
use crate::state::{Client, Scope, View};

/// The line of the table.
pub(super) const GRANT: Grant = Grant {
    name: "client_credentials",
    about: "A service obtains a token for itself, using its own credentials.",
    for_public: false,
    for_people: false,
    by_default: true,
    issue,
};

/// Scopes in one request.
const MAX_REQUESTED_SCOPES: usize = 64;

fn issue(request: &GrantRequest<'_>) -> Decided<Issued, OAuthError> {
    let scope = granted(request.on.state, request.caller.client, request.form.get("scope"))?;
    Ok((access::issue(request, &Owner::Client, scope)?, Vec::new()))
}

/// The granted scopes: all that were asked for or an error, and without a `scope` parameter all that the client may have. A client
/// may have a scope if its profile lists it *and* the state defines it, so that removing a definition ends it for everybody.
pub(super) fn granted(view: &View, client: &Client, asked: Option<&str>) -> Result<Option<String>, OAuthError> {
    let is_grantable = |scope: &str| {
        client.scopes.contains(scope) && view.get::<Scope>(scope).is_some()
            || client.is_from_keycloak() && STANDARD_SCOPES.contains(&scope)
    };
    let with_defaults = scopes::with_defaults(client, asked, is_grantable);
    let mut scope = String::new();
    let mut grant = |name: &str| {
        if !scope.is_empty() {
            scope.push(' ');
        }
        scope.push_str(name);
    };
    match with_defaults.as_deref().or(asked) {
        None => client.scopes.iter().filter(|name| is_grantable(name)).for_each(|name| grant(name)),
        Some(asked) => {
            let names = asked.split(' ').filter(|name| !name.is_empty());
            let mut seen = Vec::new();
            for name in names {
                if seen.len() == MAX_REQUESTED_SCOPES {
                    return Err(OAuthError::invalid_scope("at most 64 scopes may be requested"));
                }
                if !is_grantable(name) {
                    return Err(OAuthError::invalid_scope(
                        "a requested scope is unknown, malformed, or not allowed for this client",
                    ));
                }
                if !seen.contains(&name) {
                    seen.push(name);
                    grant(name);
                }
            }
        }
    }
    Ok((!scope.is_empty()).then_some(scope))
}
