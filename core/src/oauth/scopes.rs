//! Applies a client's default scopes to the `scope` parameter of a request (RFC 6749, section 3.3).

use std::borrow::Cow;

use super::keycloak;
use crate::state::Client;

/// The scopes that a request stands for: its `scope` parameter, or the client's default scopes if it has none. An app
/// from Keycloak receives `keycloak_default_scopes` in either case.
///
/// Defaults that do not satisfy `is_available` are omitted, so that a deleted scope never fails a request. The caller
/// decides whether the requested scopes are allowed.
pub(super) fn with_defaults<'a>(
    client: &Client,
    requested: Option<&'a str>,
    is_available: impl Fn(&str) -> bool,
) -> Cow<'a, str> {
    let requested = match requested {
        Some(requested) => Cow::Borrowed(requested),
        // In Keycloak, the allowed scopes are optional ones, which an app has to request.
        None if client.is_from_keycloak() && client.default_scopes.is_none() => Cow::Borrowed(""),
        None => Vec::from_iter(client.scopes_by_default().filter(|name| is_available(name))).join(" ").into(),
    };
    keycloak::scopes::with_defaults(client, &requested, is_available).map_or(requested, Cow::Owned)
}
