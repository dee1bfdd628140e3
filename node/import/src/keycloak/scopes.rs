//! Determines which scopes a client has, and which roles appear in its tokens.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_api::import::ImportedScope;

use super::model::{Client, ClientScope, List, Realm, filled};
use super::roles::RoleId;

/// Scopes that Symbolon defines itself.
const STANDARD: [&str; 7] = ["openid", "profile", "email", "phone", "address", "offline_access", "groups"];
/// Scopes that only carry Keycloak's built-in mappers.
const INTERNAL: [&str; 7] =
    ["acr", "basic", "role_list", "roles", "saml_organization", "service_account", "web-origins"];
/// Optional scopes that Keycloak gives to every client, and that are not imported.
const UNSUPPORTED: [&str; 2] = ["microprofile-jwt", "organization"];

/// The realm's client scopes and role scope mappings.
pub struct Scopes<'a> {
    realm: &'a Realm,
    pub definitions: BTreeMap<&'a str, &'a ClientScope>,
    /// The roles that are mapped to each client, by client ID.
    pub client_roles: BTreeMap<&'a str, Vec<RoleId<'a>>>,
    /// Scopes that Keycloak grants only to users with certain roles.
    restricted: BTreeSet<&'a str>,
}

/// The scopes of one client.
#[derive(Default)]
pub struct ClientScopes<'a> {
    pub default: Vec<&'a str>,
    pub optional: Vec<&'a str>,
    /// Scopes that are left out, because all users would receive them here.
    pub restricted: Vec<&'a str>,
}

impl<'a> Scopes<'a> {
    pub fn new(realm: &'a Realm) -> Self {
        let (mut client_roles, mut restricted) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
        let of_clients = realm.client_scope_mappings.iter().flatten().map(|(owner, all)| (Some(owner.as_str()), all));
        for (owner, mappings) in of_clients.chain([(None, &realm.scope_mappings)]) {
            for mapping in mappings.iter().filter(|mapping| !mapping.roles.is_empty()) {
                restricted.extend(mapping.client_scope.as_deref());
                if let Some(client) = mapping.client.as_deref() {
                    client_roles.entry(client).or_default().extend(mapping.roles.iter().map(|role| (owner, &**role)));
                }
            }
        }
        // Its role is one of the default roles.
        restricted.remove("offline_access");
        let definitions = realm.client_scopes.iter().map(|scope| (&*scope.name, scope)).collect();
        Scopes { realm, definitions, client_roles, restricted }
    }

    /// Handwritten files and old exports list no scopes, so their clients get Keycloak's defaults.
    pub fn of(&self, client: &'a Client) -> ClientScopes<'a> {
        let names = |own: &'a Option<List<String>>, shared: &'a [String], built_in: [&'a str; 3]| match own {
            Some(own) => own.iter().map(String::as_str).collect(),
            None if shared.is_empty() => built_in.to_vec(),
            None => shared.iter().map(String::as_str).collect(),
        };
        let (default, optional) = (["profile", "email", "roles"], ["address", "phone", "offline_access"]);
        let mut default = names(&client.default_client_scopes, &self.realm.default_default_client_scopes, default);
        let mut optional =
            names(&client.optional_client_scopes, &self.realm.default_optional_client_scopes, optional);
        optional.retain(|name| !UNSUPPORTED.contains(name));
        let mut restricted = Vec::new();
        for list in [&mut default, &mut optional] {
            restricted.extend(list.extract_if(.., |name| self.restricted.contains(name)));
        }
        ClientScopes { default, optional, restricted }
    }

    /// The records for those scopes that Symbolon does not define.
    pub fn records(&self, names: BTreeSet<&str>) -> Vec<ImportedScope> {
        let record = |name: &str| {
            let description = self.definitions.get(name).and_then(|scope| filled(scope.description.as_ref()));
            ImportedScope {
                name: name.to_owned(),
                description: description.unwrap_or(name).replace(char::is_control, " "),
            }
        };
        names.into_iter().filter(|name| !STANDARD.contains(name)).map(record).collect()
    }
}

/// Whether apps are granted the scope by this name.
pub fn is_grantable(name: &&str) -> bool {
    !INTERNAL.contains(name)
}
