//! Expands composite roles.

use std::collections::{BTreeMap, BTreeSet};

use super::files::{Export, MASTER};
use super::model::{ClientRoles, Composites, User};

const MANAGEMENT: &str = "realm-management";

/// A role name, with its client's ID unless it is a realm role.
pub type RoleId<'a> = (Option<&'a str>, &'a str);

pub struct RoleGraph<'a> {
    composites: BTreeMap<RoleId<'a>, &'a Composites>,
    is_master: bool,
}

/// The effective roles of a user or a group.
#[derive(Default)]
pub struct EffectiveRoles<'a> {
    /// The roles that apps use.
    pub roles: BTreeSet<RoleId<'a>>,
    /// Whether they give full control of the realm.
    pub is_administrator: bool,
    /// Whether they include any role that administers Keycloak.
    pub has_management_roles: bool,
}

impl<'a> RoleGraph<'a> {
    pub fn new(export: &'a Export<'_>) -> Self {
        let mut composites = BTreeMap::new();
        if let Some(roles) = &export.realm.roles {
            let of_clients = roles.client.iter().flatten().map(|(client, roles)| (Some(client.as_str()), roles));
            for (client, roles) in of_clients.chain([(None, &roles.realm)]) {
                let named = roles.iter().filter_map(|role| Some(((client, &*role.name), role.composites.as_ref()?)));
                composites.extend(named);
            }
        }
        RoleGraph { composites, is_master: export.name == MASTER }
    }

    pub fn expand<'b>(&'b self, assigned: impl Iterator<Item = RoleId<'b>>) -> EffectiveRoles<'b> {
        let (mut roles, mut pending) = (BTreeSet::new(), Vec::from_iter(assigned));
        while let Some(role) = pending.pop() {
            if roles.insert(role)
                && let Some(parts) = self.composites.get(&role)
            {
                pending.extend(ids(&parts.realm, &parts.client));
            }
        }
        let administrator = if self.is_master { (None, "admin") } else { (Some(MANAGEMENT), "realm-admin") };
        let (is_administrator, count) = (roles.contains(&administrator), roles.len());
        roles.retain(|(client, _)| !client.is_some_and(|client| is_management_client(client, self.is_master)));
        EffectiveRoles { has_management_roles: roles.len() < count, roles, is_administrator }
    }
}

/// Whether the client exists only for the roles that administer a realm.
pub fn is_management_client(id: &str, is_master: bool) -> bool {
    id == MANAGEMENT || is_master && id.ends_with("-realm")
}

impl User {
    /// The roles that are assigned to the user directly.
    pub fn roles(&self) -> impl Iterator<Item = RoleId<'_>> {
        ids(&self.realm_roles, &self.client_roles)
    }
}

pub fn ids<'a>(realm: &'a [String], clients: &'a ClientRoles) -> impl Iterator<Item = RoleId<'a>> {
    let clients = clients.iter().flatten();
    let of_clients = clients.flat_map(|(client, names)| names.iter().map(move |name| (Some(&**client), &**name)));
    realm.iter().map(|name| (None, &**name)).chain(of_clients)
}
