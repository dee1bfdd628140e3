//! Converts the settings that shape a client's tokens: algorithms, lifetime, audience, scopes and roles.

use std::collections::BTreeSet;

use super::clients::Converter;
use super::mappers::AppMappings;
use super::model::{User, filled};
use super::roles::RoleId;
use super::scopes::is_grantable;

/// The node's limits.
const MAX_ACCESS_TOKEN_TTL_S: i64 = 24 * 3600;
const MAX_ROLES: usize = 128;

impl<'a> Converter<'a, '_> {
    pub fn tokens(&mut self, mapped: &AppMappings<'_>) {
        let (client, attributes, realm) = (self.client, &self.client.attributes, &self.context.export.realm);
        let default = filled(realm.default_signature_algorithm.as_ref()).unwrap_or("RS256");
        let of_id_tokens = attributes.get("id.token.signed.response.alg").unwrap_or(default);
        self.algorithm("id_token_signed_response_alg", of_id_tokens);
        if attributes.get("access.token.signed.response.alg").unwrap_or(default) != of_id_tokens {
            self.note(
                "the signing algorithm for access tokens is not imported: check that services accept the new one",
            );
        }
        if let Some(name) = attributes.get("user.info.response.signature.alg").filter(|name| *name != "unsigned") {
            self.algorithm("userinfo_signed_response_alg", name);
        }
        self.set("id_token_claims", true);
        self.set("access_token_claims", true);
        let lifetime = attributes.number("access.token.lifespan").or(realm.access_token_lifespan);
        if let Some(seconds) = lifetime.filter(|seconds| *seconds > 0) {
            if seconds > MAX_ACCESS_TOKEN_TTL_S {
                self.note("the access token lifetime is reduced to the maximum of 24 hours");
            }
            self.set("access_token_ttl_s", seconds.min(MAX_ACCESS_TOKEN_TTL_S));
        }
        let mut audience = mapped.audience.clone();
        // Keycloak adds `account` for the default roles, and many apps check for it.
        audience.insert(if client.bearer_only == Some(true) { &client.client_id } else { "account" });
        self.set("audience", Vec::from_iter(audience));
    }

    /// Other algorithms are not enabled on a node by default.
    fn algorithm(&mut self, field: &str, name: &str) {
        if !matches!(name, "RS256" | "ES256") {
            self.note(format!("{field} is RS256 instead of {name}: check that the app accepts it"));
        }
        self.set(field, if name == "ES256" { name } else { "RS256" });
    }

    /// Sets the app's scopes, and returns them.
    pub fn scopes(&mut self, mapped: &AppMappings<'_>) -> BTreeSet<&'a str> {
        let listed = self.context.scopes.of(self.client);
        for name in &listed.restricted {
            self.note(format!(
                "the scope {name} is not imported, because Keycloak grants it only to users with certain roles"
            ));
        }
        let mut default = BTreeSet::from_iter(listed.default.into_iter().filter(is_grantable));
        let mut all = BTreeSet::from_iter(listed.optional.into_iter().filter(is_grantable).chain(["openid"]));
        if let Some(full_paths) = mapped.full_group_paths {
            if !all.contains("groups") {
                default.insert("groups");
            }
            if full_paths != self.context.mappings.full_group_paths {
                let form = if full_paths { "names without a path" } else { "full paths" };
                self.note(format!("the groups claim now has {form}: update the group names in the app"));
            }
        } else if all.contains("groups") || default.contains("groups") {
            self.note("the scope groups now sends the user's group names");
        }
        all.extend(&default);
        self.set("keycloak_default_scopes", Vec::from_iter(default));
        self.set("scope", Vec::from_iter(all.iter().copied()).join(" "));
        all
    }

    /// Sets which of a user's roles the app receives, and the roles of its service account.
    pub fn roles(&mut self, account: Option<&User>) {
        let (client, context) = (self.client, self.context);
        let own = (Some(client.client_id.as_str()), "*");
        let listed = context.scopes.of(client);
        let visible = if !listed.default.contains(&"roles") && !listed.optional.contains(&"roles") {
            Some(BTreeSet::new())
        } else if client.full_scope_allowed == Some(false) {
            let mapped = context.scopes.client_roles.get(&*client.client_id).into_iter().flatten();
            Some(context.roles.expand(mapped.copied().chain([own])).roles)
        } else {
            None
        };
        if let Some(account) = account {
            let mut roles = context.roles.expand(account.roles());
            if roles.has_management_roles {
                self.note("the service account's roles for Keycloak's admin API are not imported: use an API token");
            }
            if !account.groups.is_empty() {
                self.note("the service account's groups are not imported: add their roles to keycloak_service_roles");
            }
            if let Some(visible) = &visible {
                roles.roles.retain(|role| visible.contains(role) || visible.contains(&(role.0, "*")));
            }
            self.role_list("keycloak_service_roles", &roles.roles);
        }
        if let Some(visible) = visible {
            self.role_list("keycloak_roles", &visible);
        }
    }

    fn role_list(&mut self, field: &str, roles: &BTreeSet<RoleId<'_>>) {
        if roles.len() > MAX_ROLES {
            self.note(format!("only the first {MAX_ROLES} roles of {field} are imported"));
        }
        let entry = |(client, role): &RoleId<'_>| match client {
            None if !role.contains(':') => (*role).to_owned(),
            _ => format!("{}:{role}", client.unwrap_or_default()),
        };
        self.set(field, Vec::from_iter(roles.iter().take(MAX_ROLES).map(entry)));
    }
}
