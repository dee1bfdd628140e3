//! Keycloak's default client scopes, which an app receives without requesting them.

use crate::state::Client;

/// The default scopes of an app that does not list its own.
const DEFAULT_SCOPES: [&str; 2] = ["email", "profile"];
/// Built-in scopes that Keycloak accepts in requests, but never lists in tokens or responses.
const UNLISTED_SCOPES: [&str; 5] = ["acr", "basic", "roles", "service_account", "web-origins"];

/// The `scope` parameter of an app from Keycloak, with those of its default scopes that satisfy `is_available`. `None`
/// for other apps.
pub(in crate::oauth) fn with_defaults(
    client: &Client,
    requested: &str,
    is_available: impl Fn(&str) -> bool,
) -> Option<String> {
    client.keycloak_realm.as_ref()?;
    let mut defaults: Vec<&str> = match &client.keycloak_default_scopes {
        Some(scopes) => scopes.iter().map(String::as_str).collect(),
        None => DEFAULT_SCOPES.to_vec(),
    };
    defaults.retain(|name| is_available(name));
    let names = requested.split(' ').chain(defaults);
    // A mapping can depend on an optional scope only if the grant records it.
    let is_listed =
        |name: &str| !UNLISTED_SCOPES.contains(&name) || client.maps_claims() && client.scopes.contains(name);
    // Mappings apply for a default scope even if tokens cannot list it.
    let is_implied = |name: &str| {
        client.maps_claims()
            && client.keycloak_default_scopes.iter().flatten().any(|it| it == name)
            && !is_available(name)
    };
    Some(names.filter(|name| !name.is_empty() && is_listed(name) && !is_implied(name)).collect::<Vec<_>>().join(" "))
}

/// The granted scopes that a token lists.
pub(in crate::oauth) fn listed_scopes(client: &Client, granted: String) -> Option<String> {
    if client.keycloak_unlisted_scopes.is_empty() {
        return Some(granted);
    }
    let names = granted.split(' ').filter(|name| !client.keycloak_unlisted_scopes.iter().any(|it| it == name));
    Some(Vec::from_iter(names).join(" ")).filter(|scope| !scope.is_empty())
}
