//! Selects the user claims for userinfo and tokens: those of the granted scopes, and those that the app requested by
//! name.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::jwt::CLUSTER_ISSUER_CLAIM;
use super::keycloak::roles;
use crate::compact::CollectTree;
use crate::state::{Client, CollectionValue, Namespace, Profile, TOKEN_CLAIMS, User, View};

/// The scope that lets an app refresh its tokens after the user has signed out.
pub(super) const OFFLINE_ACCESS: &str = "offline_access";
/// The name of both the scope and the claim for a user's groups.
pub(super) const GROUPS: &str = "groups";
/// Scopes that apps may ask for without having them in their profile.
pub(super) const STANDARD_SCOPES: [&str; 6] = ["openid", "profile", "email", "phone", "address", GROUPS];

/// The claims that a scope stands for (OpenID Connect Core, section 5.4), beside `sub`.
const SCOPE_CLAIMS: [(&str, &[&str]); 5] = [
    (
        "profile",
        &[
            "name",
            "given_name",
            "family_name",
            "middle_name",
            "nickname",
            "profile",
            "picture",
            "website",
            "gender",
            "birthdate",
            "zoneinfo",
            "locale",
            "updated_at",
        ],
    ),
    ("email", &["email", "email_verified"]),
    ("phone", &["phone_number", "phone_number_verified"]),
    ("address", &["address"]),
    (GROUPS, &[GROUPS]),
];

/// The claims of access tokens and introspection responses that [`TOKEN_CLAIMS`] does not reserve. A custom claim with
/// such a name is left out of both.
const ACCESS_TOKEN_FIELDS: [&str; 9] = [
    "cut",
    "grant",
    "person",
    "origin",
    "authorization_details",
    "active",
    "username",
    "token_type",
    CLUSTER_ISSUER_CLAIM,
];

/// `claims_supported` of the metadata document.
pub(super) fn claims_supported() -> Vec<&'static str> {
    let of_scopes = SCOPE_CLAIMS.iter().flat_map(|(_, claims)| claims.iter().copied());
    ["sub", "iss", "auth_time", "preferred_username"].into_iter().chain(of_scopes).collect()
}

/// Whether a client may have a standard scope. A self-registered client is untrusted, and does not get `groups`.
pub(super) fn allows_standard_scope(client: &Client, scope: &str) -> bool {
    let is_trusted = client.is_self_registered != Some(true);
    STANDARD_SCOPES.contains(&scope) && (scope != GROUPS || is_trusted)
}

/// Whether the ID tokens of a client carry the claims that userinfo returns. With `fapi2` they never do, nor for a client that registered itself.
pub(super) fn has_id_token_claims(client: &Client) -> bool {
    client.id_token_claims.unwrap_or(client.is_from_keycloak())
        && client.fapi2 != Some(true)
        && client.is_self_registered != Some(true)
}

/// The current claims about a user for an access token of this client, and for the token's introspection. There are
/// none unless the client has `access_token_claims`.
pub(super) fn for_access_token(view: &View, client: &Client, user: &str, scope: Option<&str>) -> Map<String, Value> {
    if !client.access_token_claims.unwrap_or(client.is_from_keycloak()) || client.is_self_registered == Some(true) {
        return Map::new();
    }
    let scopes: Vec<&str> = scope.unwrap_or_default().split(' ').collect();
    let mut claims =
        ClaimSelector { view, client: Some(client), scopes: &scopes, requested_claims: &[] }.for_user(user);
    claims.retain(|name, _| !ACCESS_TOKEN_FIELDS.contains(&name.as_str()));
    claims
}

/// Selects the claims that one app receives.
pub(super) struct ClaimSelector<'a> {
    pub view: &'a View,
    /// The app; `None` if this node does not know it. An unknown app gets no groups.
    pub client: Option<&'a Client>,
    /// The scopes that the app was granted.
    pub scopes: &'a [&'a str],
    /// The claims that the app asked for by name.
    pub requested_claims: &'a [String],
}

impl ClaimSelector<'_> {
    /// The claims of a user, without `sub`.
    pub fn for_user(&self, name: &str) -> Map<String, Value> {
        // Most ID tokens carry none.
        let is_asked = !self.scopes.is_empty() || !self.requested_claims.is_empty();
        let Some(user) = self.view.user(name).filter(|_| is_asked) else { return Map::new() };
        let mut claims = self.standard_claims(name, &user);
        if let Some(client) =
            self.client.filter(|client| self.includes_claim(GROUPS, GROUPS) && allows_standard_scope(client, GROUPS))
        {
            claims.insert(GROUPS.into(), self.groups_claim(client, name).into_iter().collect());
        }
        self.add_custom_claims(name, &mut claims);
        if let Some(client) = self.client.filter(|client| client.is_from_keycloak()) {
            roles::add_user_role_claims(self.view, client, name, &mut claims);
        }
        claims
    }

    fn includes_claim(&self, scope: &str, claim: &str) -> bool {
        self.scopes.contains(&scope) || self.requested_claims.iter().any(|named| named == claim)
    }

    fn standard_claims(&self, name: &str, user: &User<'_>) -> Map<String, Value> {
        let profile = serde_json::to_value(user.profile).unwrap_or_default();
        let mut claims = Map::new();
        for (scope, names) in SCOPE_CLAIMS {
            for claim in names.iter().filter(|claim| !profile[**claim].is_null() && self.includes_claim(scope, claim))
            {
                claims.insert((*claim).to_owned(), profile[*claim].clone());
            }
        }
        if let Some(written) =
            self.view.written(Profile::COLLECTION, name).filter(|_| self.includes_claim("profile", "updated_at"))
        {
            claims.insert("updated_at".into(), written.seconds().into());
        }
        if self.includes_claim("profile", "preferred_username") {
            claims.insert(
                "preferred_username".into(),
                self.view.name_for_app(self.client, Namespace::Users, name).into(),
            );
        }
        claims
    }

    /// The names of a user's groups, and the values of the custom claim `groups` that these groups have. The user's own
    /// custom claim `groups` does not count.
    fn groups_claim(&self, client: &Client, user: &str) -> BTreeSet<String> {
        let custom = self
            .view
            .own_claims(user)
            .filter(|custom| custom.group.is_some_and(|group| self.passes_group_filter(client, group)));
        let custom = custom.filter_map(|custom| custom.values.get(GROUPS)).flatten().cloned();
        let names = self.view.effective_groups(user).filter(|group| self.passes_group_filter(client, group));
        let names = names.map(|group| self.view.name_for_app(Some(client), Namespace::Groups, group).to_owned());
        names.chain(custom).collect_tree()
    }

    /// Whether the client's filter matches a group, by its key or by the name under which the client knows it.
    fn passes_group_filter(&self, client: &Client, group: &str) -> bool {
        client.may_see_group(group)
            || client.may_see_group(self.view.name_for_app(Some(client), Namespace::Groups, group))
    }

    /// Adds the custom claims of the user and their groups. Lists are merged. For a single-valued claim the first
    /// value wins, so the user's own value takes precedence.
    fn add_custom_claims(&self, user: &str, claims: &mut Map<String, Value>) {
        // A custom claim must not override a claim that the protocol defines, such as `sub` or `email`.
        let reserved = [&claims_supported()[..], &STANDARD_SCOPES, &TOKEN_CLAIMS].concat();
        let has_groups = claims.contains_key(GROUPS);
        for custom in self.view.own_claims(user) {
            for (name, values) in custom.values {
                let is_excluded = match name.as_str() {
                    GROUPS => has_groups || !self.receives_custom_groups(custom.group),
                    name => reserved.contains(&name),
                };
                if is_excluded || !self.includes_claim("profile", name) {
                    continue;
                }
                match claims.get_mut(name) {
                    None => drop(claims.insert(name.clone(), custom.json_value(name).unwrap_or_default())),
                    Some(Value::Array(known)) => {
                        let new = values.iter().map(|value| Value::from(value.as_str()));
                        new.for_each(|value| {
                            if !known.contains(&value) {
                                known.push(value)
                            }
                        });
                    }
                    Some(_) => {}
                }
            }
        }
    }

    /// Whether a client that did not ask for the names of groups gets the custom claim `groups`: that of this group, or of the user for `None`.
    fn receives_custom_groups(&self, group: Option<&str>) -> bool {
        let Some(client) = self.client else { return true };
        group.map_or(client.token_groups.is_none(), |group| self.passes_group_filter(client, group))
    }
}
