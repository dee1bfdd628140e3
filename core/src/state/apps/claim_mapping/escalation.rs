//! Prevents privilege escalation through claim mappings. Apps recognize users and administrators by their identity
//! claims. A caller who may not change an administrator's address, name or groups must not achieve the same through a
//! mapping, or through the data that a mapping reads. Only apps matter here, because a scope cannot map these claims.

use std::collections::BTreeSet;

use super::{ClaimMapping, ClaimSource};
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::state::attributes::{Attributes, CLIENT_ROLES, GROUP_NAME, GROUP_PATH, REALM_ROLES, SERVICE_GROUPS};
use crate::state::{Client, View};

pub(crate) const IDENTITY_CLAIMS: [&str; 4] = ["email", "email_verified", "preferred_username", "groups"];
/// The properties that users cannot choose freely.
const IDENTITY_PROPERTIES: [&str; 4] = ["username", "id", "email", "email_verified"];

/// An attribute's name and one of its values.
type AttributePair<'a> = (&'a str, &'a String);
/// A mapping with its name. Mappings merge by name, so a renamed one can be lost to a concurrent edit.
type NamedMapping<'a> = (&'a String, &'a ClaimMapping);

impl ClaimMapping {
    /// Whether the mapping gives an identity claim a value other than its usual one.
    pub(crate) fn redefines_identity(&self) -> bool {
        use ClaimSource::{ClientRoles, Groups, Omit, Property, RealmRoles};
        let claim = self.claim.as_deref().unwrap_or_default();
        let is_usual = match (self.source, self.from.as_deref()) {
            (Omit, _) => true,
            (Property, Some("username")) => claim == "preferred_username",
            (Property, from) => from == Some(claim),
            (Groups | RealmRoles | ClientRoles, _) => claim == "groups",
            _ => false,
        };
        let is_rewritten = self.prefix.is_some() || self.json_type == Some(super::ClaimType::Json);
        claim.split('.').next().is_some_and(|name| IDENTITY_CLAIMS.contains(&name)) && (!is_usual || is_rewritten)
    }

    pub(super) fn check_identity_source(&self) -> Result<(), Invalid> {
        let is_checked = self.from.as_deref().is_some_and(|from| IDENTITY_PROPERTIES.contains(&from));
        // A user could set any other property to another user's name or address, and impersonate them at the app.
        if self.source == ClaimSource::Property && self.redefines_identity() && !is_checked {
            return Err(Invalid::new("from", "apps identify users by this claim: read it from an attribute instead"));
        }
        Ok(())
    }
}

impl Client {
    /// The attributes and custom claims by which this app identifies a user.
    pub(crate) fn identity_attributes(&self) -> impl Iterator<Item = &str> {
        let mappings = self.claim_mappings.values().filter(|it| it.redefines_identity());
        mappings.filter(|it| it.source == ClaimSource::Attribute).filter_map(|it| it.from.as_deref())
    }

    /// The attributes whose values appear in this app's `groups` claim as the names of groups.
    fn group_attributes(&self) -> impl Iterator<Item = &'static str> {
        let names = |mapping: &ClaimMapping| -> &'static [&'static str] {
            match mapping.source {
                ClaimSource::Groups if mapping.full_path.is_some() => &[GROUP_PATH, GROUP_NAME],
                ClaimSource::RealmRoles => &[REALM_ROLES],
                ClaimSource::ClientRoles => &[CLIENT_ROLES],
                _ => &[],
            }
        };
        self.claim_mappings.values().filter(|it| it.claim.as_deref() == Some("groups")).flat_map(names).copied()
    }
}

impl View {
    /// Whether some app identifies users or their groups by the attribute or custom claim with this name.
    pub fn is_identity_attribute(&self, name: &str) -> bool {
        self.mapping_apps().flat_map(Client::identity_attributes).chain(self.name_id_claims()).any(|it| it == name)
            || self.mapping_apps().flat_map(Client::group_attributes).any(|it| it == name)
    }

    /// Whether an app could take this group path or role for a role group.
    fn resembles_role_group(&self, value: &str) -> bool {
        // A mapping or an app may drop the group's path or the role's client prefix, so every suffix counts.
        let suffixes = value.match_indices(['/', ':']).map(|(at, _)| &value[at + 1..]);
        suffixes.chain([value]).any(|name| self.confers_role(self.group_key(name)))
    }

    /// Whether a mapping would send a group of this name as a role group.
    pub(crate) fn maps_to_role_group(&self, group: &str) -> bool {
        self.mapping_apps().flat_map(Client::group_attributes).any(|name| name == GROUP_PATH)
            && self.resembles_role_group(group)
    }

    /// Whether an edit of a user or a group changes an identity claim at some app.
    pub(in crate::state) fn changes_mapped_identity(&self, before: Attributes<'_>, after: Attributes<'_>) -> bool {
        if before == after {
            return false;
        }
        let changes_role_group = |name: &str| {
            let [before, after] = [before, after].map(|it| it.all_values(name).collect_tree::<BTreeSet<_>>());
            before.symmetric_difference(&after).any(|value| self.resembles_role_group(value))
        };
        // A custom claim that an attribute hides takes effect when the attribute is removed.
        let is_changed = |name: &str| before.values_by_source(name) != after.values_by_source(name);
        self.mapping_apps().flat_map(Client::identity_attributes).any(is_changed)
            || self
                .mapping_apps()
                .flat_map(Client::group_attributes)
                .collect_tree::<BTreeSet<_>>()
                .into_iter()
                .any(changes_role_group)
    }

    /// The parts of an app that redefine identity claims, for its users or for its service account.
    pub(in crate::state) fn mapped_identity<'a>(
        &self,
        app: &'a Client,
    ) -> (Vec<NamedMapping<'a>>, Vec<AttributePair<'a>>) {
        let service = Attributes::for_service(app);
        let inputs = |name: &'a str| service.get(name).iter().map(move |value| (name, value));
        let sends_roles = app.group_attributes().any(|name| name == REALM_ROLES || name == CLIENT_ROLES);
        let roles = app.keycloak_service_roles.iter().flatten().filter(|_| sends_roles);
        let groups = inputs(SERVICE_GROUPS).chain(roles.map(|role| (REALM_ROLES, role)));
        let mut all = Vec::from_iter(groups.filter(|(_, group)| self.resembles_role_group(group)));
        let is_of_user = |name: &str| self.find_by_username(name).is_some() || self.is_address_in_use(name);
        all.extend(inputs("username").chain(inputs("email")).filter(|(_, name)| is_of_user(name)));
        all.extend(app.identity_attributes().flat_map(inputs));
        // Any other mapping of a redefined claim can replace its value, even one with the usual source.
        let claim = |mapping: &ClaimMapping| mapping.claim_path().into_iter().next();
        let redefined =
            app.claim_mappings.values().filter(|it| it.redefines_identity()).map(claim).collect_tree::<BTreeSet<_>>();
        let sending = app.claim_mappings.iter().filter(|it| it.1.source != ClaimSource::Omit);
        (sending.filter(|it| redefined.contains(&claim(it.1))).collect(), all)
    }
}
