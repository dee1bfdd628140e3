//! Converts the settings that shape a client's tokens: algorithms, lifetime, mappings, scopes and roles.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, json};

use super::attributes::{Attributes, MAX_VALUES, SERVICE_CLIENT_ID, UserField, apply_limits};
use super::clients::AppConverter;
use super::mapping::{Mapping, MappingSource};
use super::model::{User, non_empty};
use super::roles::{RoleSet, format_role};
use super::scopes::BUILT_IN_SCOPES;
use super::users::convert_profile;
use super::verdict::{ACCESS_TOKEN, ALL_TOKENS, ANY_CLAIM, CHECK_UNUSED_HINT, Difference, INTROSPECTION};
use crate::representable::STANDARD_SCOPES;

/// The node's limit.
const MAX_ACCESS_TOKEN_TTL_S: i64 = 24 * 3600;
/// Leaves room for a number in a mapping's name.
const MAX_NAME_STEM_BYTES: usize = 56;

impl<'a> AppConverter<'a, '_> {
    pub(crate) fn convert_token_settings(&mut self) {
        let (attributes, realm) = (&self.client.attributes, &self.context.export.realm);
        let default = non_empty(realm.default_signature_algorithm.as_ref()).unwrap_or("RS256");
        let of_id_tokens = attributes.get("id.token.signed.response.alg").unwrap_or(default);
        self.set_algorithm("id_token_signed_response_alg", of_id_tokens);
        if attributes.get("access.token.signed.response.alg").unwrap_or(default) != of_id_tokens {
            self.add_difference(
                "the signing algorithm for access tokens is not imported",
                "check that services accept the new one",
            );
        }
        if let Some(name) = attributes.get("user.info.response.signature.alg").filter(|name| *name != "unsigned") {
            self.set_algorithm("userinfo_signed_response_alg", name);
        }
        let lifetime = attributes.number("access.token.lifespan").or(realm.access_token_lifespan);
        if let Some(seconds) = lifetime.filter(|seconds| *seconds > 0) {
            if seconds > MAX_ACCESS_TOKEN_TTL_S {
                self.add_difference(
                    "the access token lifetime is reduced to 24 hours",
                    "check that the app renews its tokens",
                );
            }
            self.set("access_token_ttl_s", seconds.min(MAX_ACCESS_TOKEN_TTL_S));
        }
    }

    /// Other algorithms are not enabled on a node by default.
    fn set_algorithm(&mut self, field: &str, name: &str) {
        if !matches!(name, "RS256" | "ES256") {
            self.add_difference(&format!("{field} is RS256 instead of {name}"), "check that the app accepts it");
        }
        self.set(field, if name == "ES256" { name } else { "RS256" });
    }

    pub(crate) fn convert_claim_mappings(&mut self) {
        let (client, mut mappings) = (self.client, Map::new());
        let mut audience = BTreeSet::from_iter((client.bearer_only == Some(true)).then(|| client.client_id.clone()));
        for mut mapping in self.mapped.list.iter().cloned() {
            // The app's own `audience` also applies to resource indicators and token exchange.
            if mapping.source == MappingSource::Audience
                && mapping.is_unconditional
                && mapping.targets.remove(ACCESS_TOKEN)
            {
                audience.extend(mapping.value.clone());
            }
            if mapping.targets.is_empty() {
                continue;
            }
            let plain = |char: char| if char.is_ascii_alphanumeric() || char == '-' { char } else { '_' };
            let stem = String::from_iter(mapping.top_level_claim().chars().take(MAX_NAME_STEM_BYTES).map(plain));
            let mut names =
                std::iter::once(stem.clone()).chain((2..=usize::MAX).map(|number| format!("{stem}-{number}")));
            let name = names.find(|name| !mappings.contains_key(name)).unwrap_or_default();
            let mut fields = json!(mapping).as_object().cloned().unwrap_or_default();
            fields.retain(|name, value| {
                !value.is_null() && (name != "targets" || mapping.targets.len() < ALL_TOKENS.len())
            });
            mappings.insert(name, fields.into());
        }
        self.set("mapped_claims_only", true);
        self.set("claim_mappings", mappings);
        self.set("audience", Vec::from_iter(audience));
    }

    /// Sets the app's scopes, and returns those that need a definition.
    pub(crate) fn convert_scopes(&mut self) -> BTreeSet<String> {
        let (client, scopes) = (self.client, self.context.scopes);
        let is_expected = |name: &str| name == "openid" || name != "roles" && BUILT_IN_SCOPES.contains(&name);
        for name in
            client.scope_names().into_keys().filter(|it| scopes.usable_scope(it).is_none() && !is_expected(it))
        {
            self.add_note(format!(
                "the scope {name} is ignored, as in Keycloak: the file does not define it for openid-connect"
            ));
        }
        let (mut default, mut granted) = (BTreeSet::new(), BTreeSet::from(["openid".to_owned()]));
        let mut unlisted = BTreeSet::<String>::new();
        for scope in scopes.assigned_to(client).iter().filter(|scope| !scope.is_inlined()) {
            let name = scope.name();
            let message = if name == scope.definition.name.replace(' ', "_") {
                scope
                    .definition
                    .attributes
                    .is_on("is.dynamic.scope")
                    .then(|| format!("the scope {name} accepts no parameter"))
            } else {
                Some(format!("the scope {:?} is now {name}", scope.definition.name))
            };
            if let Some(message) = message {
                self.verdict.add_difference(Difference::for_claim(
                    "scope",
                    [ACCESS_TOKEN],
                    &message,
                    CHECK_UNUSED_HINT,
                ));
            }
            // Other default scopes apply without being granted.
            if scope.is_listed || !scope.is_default || STANDARD_SCOPES.contains(&&*name) {
                granted.insert(name.clone());
                unlisted.extend((!scope.is_listed && name != "openid").then(|| name.clone()));
            }
            default.extend(scope.is_default.then_some(name));
        }
        for name in unlisted.difference(&default) {
            let adds_roles = !client.has_full_scope() && scopes.scope_roles.contains_key(name.as_str());
            for mapping in
                self.mapped.list.iter().filter(|it| it.claim.is_some() && it.targets.contains(ACCESS_TOKEN))
            {
                let has_roles = matches!(mapping.source, MappingSource::RealmRoles | MappingSource::ClientRoles);
                if mapping.scope.as_ref() == Some(name) || adds_roles && has_roles {
                    let message = format!("it lacks what the scope {name} adds to the token");
                    let remedy = "remove the scope from keycloak_unlisted_scopes";
                    self.verdict.add_difference(Difference::for_claim(
                        &mapping.top_level_claim(),
                        [INTROSPECTION],
                        &message,
                        remedy,
                    ));
                }
            }
        }
        if !unlisted.is_empty() {
            self.set("keycloak_unlisted_scopes", Vec::from_iter(unlisted));
        }
        self.set("keycloak_default_scopes", Vec::from_iter(default));
        self.set("scope", Vec::from_iter(granted.iter().cloned()).join(" "));
        granted
    }

    /// Sets the role filters. Returns the roles that the app can receive with any scope, unless it receives all.
    pub(crate) fn convert_roles(&mut self) -> Option<RoleSet<'a>> {
        let (client, context, hidden) = (self.client, self.context, &self.mapped.renamed_roles);
        let (own, graph) = (Some(client.client_id.as_str()), context.roles);
        let is_full = client.has_full_scope();
        let mapped = context.scopes.client_roles.get(&*client.client_id).into_iter().flatten().copied();
        let mut visible = match is_full {
            true => (!hidden.is_empty()).then(|| RoleSet::from_iter(graph.all_roles())),
            false => Some(graph.expand_composites(mapped.chain(graph.roles_of_client(own)))),
        };
        if let Some(visible) = &visible {
            // A wildcard also covers roles that are added later.
            let mut open = BTreeSet::from_iter(visible.iter().filter(|_| is_full).map(|role| role.0).chain([own]));
            open.retain(|owner| hidden.iter().all(|role| role.0 != *owner));
            let named = visible.difference(hidden).filter(|role| !open.contains(&role.0)).copied().collect();
            let list = self.role_list(&named, open.into_iter().map(|owner| format_role((owner, "*"))).collect());
            self.set("keycloak_roles", list);
        }
        let mut by_scope = BTreeMap::new();
        for scope in context.scopes.assigned_to(client) {
            let Some(roles) = context.scopes.scope_roles.get(&*scope.definition.name) else { continue };
            let roles = graph.expand_composites(roles.iter().copied());
            if roles.iter().any(|role| hidden.contains(role) || !graph.is_representable(*role)) {
                let message = format!("a renamed or invalid role no longer grants the scope {}", scope.name());
                self.verdict.add_difference(Difference::for_claim(
                    ANY_CLAIM,
                    ALL_TOKENS,
                    &message,
                    "review keycloak_scope_roles",
                ));
            }
            by_scope.insert(scope.name(), self.role_list(&(&roles - hidden), Vec::new()));
            visible.iter_mut().for_each(|visible| visible.extend(&roles));
        }
        if !by_scope.is_empty() {
            self.set("keycloak_scope_roles", json!(by_scope));
        }
        visible
    }

    fn role_list(&mut self, roles: &RoleSet<'_>, wildcards: Vec<String>) -> Vec<String> {
        let roles = roles.iter().copied().filter(|role| self.context.roles.is_representable(*role));
        let mut list = Vec::from_iter(roles.map(format_role).chain(wildcards));
        if list.len() > MAX_VALUES {
            let message = format!("only the first {MAX_VALUES} roles of a list are imported");
            self.verdict.add_difference(Difference::for_claim(
                ANY_CLAIM,
                ALL_TOKENS,
                &message,
                "assign fewer roles to the client",
            ));
            list.truncate(MAX_VALUES);
        }
        list
    }

    pub(crate) fn convert_service_account(&mut self) {
        let (Some(account), context, mapped) = (self.account, self.context, self.mapped) else { return };
        let roles = context.effective_roles(account);
        if roles.iter().any(|role| context.roles.administers_keycloak(*role)) {
            self.add_difference("Keycloak's admin API is not available to the service account", "use an API token");
        }
        let list = self.role_list(&roles, Vec::new());
        self.set("keycloak_service_roles", list);
        let fields = mapped.subject.into_iter().chain([UserField::Property("id")]);
        match fields.flat_map(|field| field.values_for(account)).next() {
            Some(subject) => self.set("service_subject", subject),
            None => self.add_note("the file has no ID for the service account, so its sub is the client ID"),
        }
        let mut attributes = Attributes::new();
        // If two mappings read one attribute, the one that does not aggregate decides, so that neither gains a value.
        let (aggregating, others): (Vec<_>, Vec<_>) = mapped.list.iter().partition(|it| it.aggregate.is_some());
        for mapping in others.into_iter().chain(aggregating) {
            let Some((name, values)) = self.service_values(account, mapping) else { continue };
            let stored = attributes.entry(name).or_insert_with(|| values.clone());
            if BTreeSet::from_iter(stored.iter()) != BTreeSet::from_iter(&values) {
                let message = "the service account lacks the values of its groups";
                self.verdict
                    .add_difference(mapping.to_difference(message, "add a mapping of another service attribute"));
            }
        }
        self.report.facts.inspect_user(context, account, &self.verdict.location);
        if let Some(attributes) = apply_limits(attributes, &self.verdict.location, self.report) {
            self.set("service_attributes", json!(attributes));
        }
    }

    /// The service attribute that a mapping reads, unless the node's default is the same.
    fn service_values(&self, account: &User, mapping: &Mapping<'_>) -> Option<(String, Vec<String>)> {
        let (groups, id) = (self.context.groups, &self.client.client_id);
        if mapping.source == MappingSource::Groups {
            return Some((
                "groups".into(),
                groups.direct_groups(account).iter().map(|group| group.path.clone()).collect(),
            ));
        }
        let from = mapping.from.as_deref()?;
        let values = match (mapping.source, from) {
            (MappingSource::Attribute, SERVICE_CLIENT_ID) => vec![id.clone()],
            (MappingSource::Attribute, _) => {
                let field = mapping.field?;
                let inherited = groups.effective_groups(account).into_iter().map(|group| group.field_values(field));
                let mut lists = std::iter::once(field.values_for(account)).chain(inherited);
                match mapping.aggregate {
                    Some(_) => Vec::from_iter(BTreeSet::from_iter(lists.flatten())),
                    None => lists.find(|values| !values.is_empty())?,
                }
            }
            (MappingSource::Property, "username") => {
                let id = self.context.options.import.map_apps.get(id).unwrap_or(id);
                let default = format!("service-account-{}", id.to_lowercase());
                Some(mapping.field?.values_for(account)).filter(|names| *names != [default])?
            }
            (MappingSource::Property, "email_verified") => vec![account.email_verified.filter(|it| *it)?.to_string()],
            (MappingSource::Property, _) => {
                let value = convert_profile(account).remove(from)?;
                vec![value.as_str().map_or_else(|| value.to_string(), str::to_owned)]
            }
            _ => return None,
        };
        Some((from.to_owned(), values))
    }
}
