//! Expands Keycloak's composite roles, and formats role names as Symbolon stores them.

use std::collections::{BTreeMap, BTreeSet};

use super::attributes::{Attributes, CLIENT_ROLES, REALM_ROLES, is_storable};
use super::clients::is_imported;
use super::files::{Export, MASTER_REALM};
use super::model::{ClientRoles, Composites, User};

pub(crate) const MANAGEMENT_CLIENT: &str = "realm-management";
/// The node's limit for an entry in an app's role lists.
const MAX_ROLE_BYTES: usize = 512;

/// A role name, with its client's ID unless it is a realm role.
pub type RoleId<'a> = (Option<&'a str>, &'a str);
pub(crate) type RoleSet<'a> = BTreeSet<RoleId<'a>>;

pub(crate) struct RoleGraph<'a> {
    defined: BTreeMap<RoleId<'a>, Option<&'a Composites>>,
    apps: BTreeSet<&'a str>,
    is_master: bool,
}

impl<'a> RoleGraph<'a> {
    pub(crate) fn new(export: &'a Export<'_>) -> Self {
        let mut defined = BTreeMap::new();
        if let Some(roles) = &export.realm.roles {
            let of_clients = roles.client.iter().flatten().map(|(client, roles)| (Some(client.as_str()), roles));
            for (client, roles) in of_clients.chain([(None, &roles.realm)]) {
                defined.extend(roles.iter().map(|role| ((client, &*role.name), role.composites.as_ref())));
            }
        }
        for role in export.all_users().flat_map(User::roles) {
            defined.entry(role).or_default();
        }
        let apps = export.realm.clients.iter().filter(|client| is_imported(export, client));
        RoleGraph {
            defined,
            apps: apps.map(|client| &*client.client_id).collect(),
            is_master: export.name == MASTER_REALM,
        }
    }

    pub(crate) fn all_roles(&self) -> impl Iterator<Item = RoleId<'a>> {
        self.defined.keys().copied()
    }

    pub(crate) fn roles_of_client(&self, client: Option<&'a str>) -> impl Iterator<Item = RoleId<'a>> {
        self.defined.range((client, "")..).map(|(role, _)| *role).take_while(move |role| role.0 == client)
    }

    pub(crate) fn expand_composites(&self, assigned: impl Iterator<Item = RoleId<'a>>) -> RoleSet<'a> {
        let (mut roles, mut pending) = (BTreeSet::new(), Vec::from_iter(assigned));
        while let Some(role) = pending.pop() {
            if roles.insert(role)
                && let Some(&Some(parts)) = self.defined.get(&role)
            {
                pending.extend(role_ids(&parts.realm, &parts.client));
            }
        }
        roles
    }

    pub(crate) fn has_full_control(&self, roles: &RoleSet<'_>) -> bool {
        roles.contains(&administrator_role(self.is_master))
    }

    pub(crate) fn administers_keycloak(&self, (client, _): RoleId<'_>) -> bool {
        client.is_some_and(|client| is_management_client(client, self.is_master))
    }

    /// Whether a node reads the result of [`format_role`] as this role, not as a wildcard or another client's role.
    pub(crate) fn is_representable(&self, role: RoleId<'_>) -> bool {
        let text = format_role(role);
        let colon = text.rmatch_indices(':').map(|(at, _)| at).find(|at| self.apps.contains(&text[..*at]));
        let has_owner = role.0.is_none_or(|client| colon.or_else(|| text.find(':')) == Some(client.len()));
        has_owner && !matches!(role.1, "" | "*") && is_storable(&text, MAX_ROLE_BYTES)
    }

    /// The attributes that store a user's or a group's roles.
    pub(crate) fn role_attributes(&self, roles: &RoleSet<'_>) -> Attributes {
        let mut attributes = Attributes::new();
        for role in roles.iter().filter(|role| self.is_representable(**role)) {
            let (name, value) =
                if role.0.is_some() { (CLIENT_ROLES, format_role(*role)) } else { (REALM_ROLES, role.1.into()) };
            attributes.entry(name.to_owned()).or_default().push(value);
        }
        attributes
    }
}

/// A role as an app's lists name it.
pub(crate) fn format_role((client, role): RoleId<'_>) -> String {
    match client {
        None if !role.contains(':') && role != "*" => role.to_owned(),
        _ => format!("{}:{role}", client.unwrap_or_default()),
    }
}

pub(crate) fn administrator_role(is_master: bool) -> RoleId<'static> {
    if is_master { (None, "admin") } else { (Some(MANAGEMENT_CLIENT), "realm-admin") }
}

/// Whether the client exists only for the roles that administer a realm.
pub(crate) fn is_management_client(id: &str, is_master: bool) -> bool {
    id == MANAGEMENT_CLIENT || is_master && id.ends_with("-realm")
}

impl User {
    /// The roles that are assigned to the user directly.
    pub fn roles(&self) -> impl Iterator<Item = RoleId<'_>> {
        role_ids(&self.realm_roles, &self.client_roles)
    }
}

pub(crate) fn role_ids<'a>(realm: &'a [String], clients: &'a ClientRoles) -> impl Iterator<Item = RoleId<'a>> {
    let clients = clients.iter().flatten();
    let of_clients = clients.flat_map(|(client, names)| names.iter().map(move |name| (Some(&**client), &**name)));
    realm.iter().map(|name| (None, &**name)).chain(of_clients)
}
