//! Keycloak's claims `realm_access` and `resource_access`, which are derived from two attributes or custom claims.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use crate::compact::CollectTree;
use crate::state::attributes::{CLIENT_ROLES, REALM_ROLES};
use crate::state::{Client, View};

/// The claims in which an app receives roles.
pub(in crate::oauth) const ROLE_CLAIMS: [&str; 2] = ["realm_access", "resource_access"];

/// The maximum number of bytes that client roles add to a token's audience.
const MAX_AUDIENCE_BYTES: usize = 1024;

/// A role with its client ID, which is empty for a realm role.
pub(in crate::oauth) type Role<'a> = (&'a str, &'a str);

/// All roles of a user and of their groups.
pub(in crate::oauth) fn user_roles<'a>(view: &'a View, user: &'a str) -> impl Iterator<Item = Role<'a>> {
    view.attributes_of(user).flat_map(move |own| {
        let of_clients = own
            .all_values(CLIENT_ROLES)
            .map(move |role| parse_role(view, role))
            .filter(|(owner, _)| !owner.is_empty());
        own.all_values(REALM_ROLES).map(|role| ("", role.as_str())).chain(of_clients)
    })
}

pub(in crate::oauth) fn parse_roles<'a>(view: &View, roles: &'a [String]) -> BTreeSet<Role<'a>> {
    roles.iter().map(|role| parse_role(view, role)).collect_tree()
}

/// Whether a list names the role, or all roles of its client.
pub(in crate::oauth) fn contains_role<'a>(listed: &BTreeSet<Role<'a>>, role: Role<'a>) -> bool {
    listed.contains(&role) || listed.contains(&(role.0, "*"))
}

/// Replaces the custom claims that store a user's roles by those roles that the app may see, in Keycloak's format.
pub(in crate::oauth) fn add_user_role_claims(
    view: &View,
    client: &Client,
    user: &str,
    claims: &mut Map<String, Value>,
) {
    let visible = client.keycloak_roles.as_ref().map(|roles| parse_roles(view, roles));
    claims.retain(|name, _| name != REALM_ROLES && name != CLIENT_ROLES && !ROLE_CLAIMS.contains(&name.as_str()));
    claims.extend(to_role_claims(
        user_roles(view, user).filter(|role| visible.as_ref().is_none_or(|it| contains_role(it, *role))),
    ));
}

/// The role claims of the tokens that an app obtains for itself.
pub(super) fn service_role_claims(view: &View, client: &Client) -> Map<String, Value> {
    to_role_claims(client.keycloak_service_roles.iter().flatten().map(|role| parse_role(view, role)))
}

/// An audience with the other clients in which the user has a role that the app may see, as Keycloak resolves it.
/// Without a user, the app's own roles count.
pub(in crate::oauth) fn extend_audience(
    view: &View,
    (id, client): (&str, &Client),
    user: Option<&str>,
    audience: &[String],
) -> Vec<String> {
    let mut claims = Map::new();
    match user {
        Some(user) => add_user_role_claims(view, client, user, &mut claims),
        None => claims = service_role_claims(view, client),
    }
    let owners = claims.get(ROLE_CLAIMS[1]).and_then(Value::as_object).into_iter().flat_map(Map::keys);
    let (mut all, mut remaining_bytes) = (audience.to_vec(), MAX_AUDIENCE_BYTES);
    for owner in owners.filter(|owner| *owner != id && !audience.contains(owner)) {
        // In JSON, each name also needs two quotes and a comma.
        let Some(rest) = remaining_bytes.checked_sub(owner.len() + r#""","#.len()) else { break };
        remaining_bytes = rest;
        all.push(owner.clone());
    }
    all
}

/// Splits `CLIENT:ROLE`. Both parts may contain colons, so the longest prefix that is a client ID takes precedence
/// over the first colon.
fn parse_role<'a>(view: &View, text: &'a str) -> Role<'a> {
    let is_client = |at: &usize| view.get::<Client>(&text[..*at]).is_some();
    let colon = text.rmatch_indices(':').map(|(at, _)| at).find(is_client).or_else(|| text.find(':'));
    colon.map_or(("", text), |at| (&text[..at], &text[at + 1..]))
}

fn to_role_claims<'a>(roles: impl Iterator<Item = Role<'a>>) -> Map<String, Value> {
    let mut by_owner: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (owner, role) in roles {
        by_owner.entry(owner).or_default().insert(role);
    }
    let mut by_owner: Map<String, Value> =
        by_owner.into_iter().map(|(owner, roles)| (owner.to_owned(), json!({ "roles": roles }))).collect_tree();
    let of_realm = by_owner.remove("");
    let of_clients = (!by_owner.is_empty()).then_some(Value::Object(by_owner));
    let claims = ROLE_CLAIMS.into_iter().zip([of_realm, of_clients]);
    claims.filter_map(|(name, value)| Some((name.to_owned(), value?))).collect_tree()
}
