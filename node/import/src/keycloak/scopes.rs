//! Determines a client's scopes, and the roles that are mapped to clients and scopes.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_api::import::ImportedScope;

use super::model::{Client, ClientScope, OIDC_PROTOCOL, Realm, non_empty};
use super::roles::RoleId;
use crate::representable::STANDARD_SCOPES;

/// Built-in scopes that a node accepts in any request, without a definition.
pub(crate) const BUILT_IN_SCOPES: [&str; 7] =
    ["acr", "basic", "role_list", "roles", "saml_organization", "service_account", "web-origins"];
/// The node's limit.
const MAX_NAME_BYTES: usize = 128;

/// The realm's client scopes and role scope mappings.
#[derive(Default)]
pub(crate) struct RealmScopes<'a> {
    pub definitions: BTreeMap<&'a str, &'a ClientScope>,
    /// The roles that are mapped to each client, by client ID.
    pub client_roles: BTreeMap<&'a str, Vec<RoleId<'a>>>,
    /// The roles that are mapped to each scope. Such a scope applies only to users who have one of them.
    pub scope_roles: BTreeMap<&'a str, Vec<RoleId<'a>>>,
}

/// A scope of one client.
pub(crate) struct AssignedScope<'a> {
    pub definition: &'a ClientScope,
    pub is_default: bool,
    /// Whether the `scope` claim lists it.
    pub is_listed: bool,
    /// Whether it applies to every token.
    pub is_unconditional: bool,
}

impl AssignedScope<'_> {
    /// The name in Symbolon. Keycloak also replaces spaces.
    pub(crate) fn name(&self) -> String {
        let plain = |char: char| if char.is_ascii_graphic() && !"\"\\".contains(char) { char } else { '_' };
        self.definition.name.chars().take(MAX_NAME_BYTES).map(plain).collect()
    }

    /// Whether its mappers become the app's own. A node would list a standard scope in tokens.
    pub(crate) fn is_inlined(&self) -> bool {
        self.is_unconditional && !self.is_listed && STANDARD_SCOPES.contains(&&*self.definition.name)
    }
}

impl Client {
    /// The names of the scopes, and whether each is a default scope.
    pub(crate) fn scope_names(&self) -> BTreeMap<&str, bool> {
        let lists = [(&self.optional_client_scopes, false), (&self.default_client_scopes, true)].into_iter();
        lists
            .flat_map(|(list, is_default)| {
                list.iter().flat_map(|it| it.iter()).map(move |name| (&**name, is_default))
            })
            .collect()
    }
}

impl<'a> RealmScopes<'a> {
    pub(crate) fn new(realm: &'a Realm) -> Self {
        let definitions = realm.scopes().iter().map(|scope| (&*scope.name, scope)).collect();
        let mut scopes = RealmScopes { definitions, ..RealmScopes::default() };
        let of_clients = realm.client_scope_mappings.iter().flatten().map(|(owner, all)| (Some(owner.as_str()), all));
        for (owner, mappings) in of_clients.chain([(None, &realm.scope_mappings)]) {
            for mapping in mappings.iter().filter(|mapping| !mapping.roles.is_empty()) {
                let entry = match (mapping.client.as_deref(), mapping.client_scope.as_deref()) {
                    (Some(client), _) => scopes.client_roles.entry(client),
                    (None, scope) => scopes.scope_roles.entry(scope.unwrap_or_default()),
                };
                entry.or_default().extend(mapping.roles.iter().map(|role| (owner, &**role)));
            }
        }
        scopes
    }

    /// Keycloak ignores a scope that is undefined, or that does not state this protocol.
    pub(crate) fn usable_scope(&self, name: &str) -> Option<&'a ClientScope> {
        self.definitions.get(name).copied().filter(|scope| scope.protocol.as_deref() == Some(OIDC_PROTOCOL))
    }

    pub(crate) fn assigned_to(&self, client: &Client) -> Vec<AssignedScope<'a>> {
        let assigned = |(name, is_default): (&str, bool)| {
            let definition = self.usable_scope(name)?;
            let is_listed = definition.attributes.flag("include.in.token.scope") != Some(false);
            let is_unconditional = is_default && !self.scope_roles.contains_key(name);
            Some(AssignedScope { definition, is_default, is_listed, is_unconditional })
        };
        client.scope_names().into_iter().filter_map(assigned).collect()
    }

    /// The records for those scopes that Symbolon does not define.
    pub(crate) fn scope_records(&self, names: BTreeSet<String>) -> Vec<ImportedScope> {
        let record = |name: String| {
            let description = self.definitions.get(&*name).and_then(|scope| non_empty(scope.description.as_ref()));
            let description = description.unwrap_or(&name).replace(char::is_control, " ");
            ImportedScope { name, description, ..ImportedScope::default() }
        };
        names.into_iter().filter(|name| !STANDARD_SCOPES.contains(&&**name)).map(record).collect()
    }
}
