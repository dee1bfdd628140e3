//! Converts the roles of 389 Directory Server to groups, and disables the members of locked roles.
//!
//! A search returns the computed attribute `nsRole`. A database export has only the definitions and `nsRoleDN`.

use std::collections::{BTreeMap, BTreeSet};

use super::dn::Dn;
use super::entry::Entry;
use super::groups::{MAX_MEMBERSHIPS, NAME_BYTES_PER_MEMBERSHIP};
use crate::collect::ImportCollector;
use crate::note_at;

/// The server locks the members of these roles.
const LOCKING_ROLES: [&str; 2] = ["nsDisabledRole", "nsManagedDisabledRole"];
const ROLE_CLASSES: [(&str, RoleKind); 3] = [
    ("nsManagedRoleDefinition", RoleKind::Managed),
    ("nsFilteredRoleDefinition", RoleKind::Filtered),
    ("nsNestedRoleDefinition", RoleKind::Nested),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RoleKind {
    Managed,
    Filtered,
    Nested,
}

/// All roles that the files define or name.
#[derive(Default)]
pub(super) struct RoleResolver {
    roles: Vec<Role>,
    /// The position in `roles`, by normalized DN.
    positions: BTreeMap<String, usize>,
    members: Vec<UserRoles>,
}

#[derive(Default)]
struct Role {
    location: String,
    name: String,
    path: String,
    description: Option<String>,
    /// `None` if the files lack the definition.
    kind: Option<RoleKind>,
    /// The role applies to entries whose normalized DN has this suffix.
    scope: String,
    is_lock: bool,
    /// Whether a user's `nsRole` names the role.
    is_computed: bool,
    parents: Vec<usize>,
    children: Vec<usize>,
}

struct UserRoles {
    /// The user's position in the result.
    position: usize,
    dn: String,
    assigned: Vec<usize>,
    computed: Vec<usize>,
}

impl RoleKind {
    pub(super) fn from_entry(entry: &Entry) -> Option<RoleKind> {
        ROLE_CLASSES.into_iter().find(|(class, _)| entry.has_any("objectclass", &[class])).map(|(_, kind)| kind)
    }
}

impl Role {
    fn becomes_group(&self) -> bool {
        !self.is_lock && (self.kind.is_some() || self.is_computed)
    }
}

impl RoleResolver {
    fn find_or_add_role(&mut self, dn: &Dn, location: &str) -> usize {
        *self.positions.entry(dn.key.clone()).or_insert_with(|| {
            let name = dn.first_rdn().map_or("", |(_, value)| value);
            self.roles.push(Role {
                location: location.to_owned(),
                name: name.to_owned(),
                path: dn.path(),
                scope: dn.key.find(',').map_or("", |at| &dn.key[at..]).to_owned(),
                is_lock: LOCKING_ROLES.iter().any(|lock| name.eq_ignore_ascii_case(lock)),
                ..Role::default()
            });
            self.roles.len() - 1
        })
    }

    fn referenced_roles(&mut self, entry: &Entry, attribute: &str) -> Result<Vec<usize>, String> {
        entry
            .text_values(attribute)
            .map(|dn| Ok(self.find_or_add_role(&parse_role_dn(dn)?, &entry.location)))
            .collect()
    }

    pub(super) fn add_role(&mut self, entry: &Entry, dn: &Dn, kind: RoleKind) -> Result<(), String> {
        let position = self.find_or_add_role(dn, &entry.location);
        let children = if kind == RoleKind::Nested { self.referenced_roles(entry, "nsroledn")? } else { Vec::new() };
        children.iter().for_each(|child| self.roles[*child].parents.push(position));
        let role = &mut self.roles[position];
        if role.kind.replace(kind).is_some() {
            return Err(format!("this entry has the same DN as the one at {}: remove one of them", role.location));
        }
        // References may spell the name in another case.
        role.name = dn.first_rdn().map_or("", |(_, value)| value).to_owned();
        if let Some(scope) = entry.first_text("nsrolescopedn") {
            role.scope = format!(",{}", parse_role_dn(scope)?.key);
        }
        (role.location, role.description, role.children) = (entry.location.clone(), entry.description(), children);
        Ok(())
    }

    pub(super) fn add_user(&mut self, entry: &Entry, dn: &Dn, position: usize) -> Result<(), String> {
        let (assigned, computed) =
            (self.referenced_roles(entry, "nsroledn")?, self.referenced_roles(entry, "nsrole")?);
        computed.iter().for_each(|role| self.roles[*role].is_computed = true);
        if !assigned.is_empty() || !computed.is_empty() {
            self.members.push(UserRoles { position, dn: format!(",{}", dn.key), assigned, computed });
        }
        Ok(())
    }

    /// Adds the roles to the result, which already has the groups.
    pub(super) fn assign_roles(mut self, collector: &mut ImportCollector) {
        let locked = self.locked_roles();
        self.report_unknown_members(&locked, collector);
        self.add_groups(collector);
        let mut memberships = 0;
        for UserRoles { position, dn, assigned, computed } in &self.members {
            let user = &mut collector.source.records.users[*position];
            user.disabled |= assigned.iter().chain(computed).any(|role| locked.contains(role));
            let is_in_scope = |role: &&usize| dn.ends_with(&self.roles[**role].scope);
            // Users may be able to edit their own `nsRoleDN`, which the server ignores for other kinds of roles.
            let managed = assigned.iter().filter(|role| self.roles[**role].kind == Some(RoleKind::Managed));
            let mut pending: Vec<usize> = managed.filter(is_in_scope).chain(computed).copied().collect();
            let mut seen = BTreeSet::new();
            while let Some(next) = pending.pop() {
                let role = &self.roles[next];
                if role.is_lock || !seen.insert(next) {
                    continue;
                }
                memberships += 1 + role.parents.len() + role.name.len() / NAME_BYTES_PER_MEMBERSHIP;
                if memberships > MAX_MEMBERSHIPS {
                    let message = format!("there are more than {MAX_MEMBERSHIPS} memberships: export fewer roles");
                    return collector.stop_with_error(note_at(&role.location, message));
                }
                user.groups.insert(role.name.clone());
                pending.extend(role.parents.iter().filter(is_in_scope));
            }
        }
    }

    /// The locks, and the roles that are nested in them.
    fn locked_roles(&self) -> BTreeSet<usize> {
        let mut pending: Vec<usize> = (0..self.roles.len()).filter(|role| self.roles[*role].is_lock).collect();
        let mut locked = BTreeSet::new();
        while let Some(next) = pending.pop() {
            if locked.insert(next) {
                pending.extend(&self.roles[next].children);
            }
        }
        locked
    }

    fn report_unknown_members(&self, locked: &BTreeSet<usize>, collector: &mut ImportCollector) {
        const REMEDY: &str = "export with ldapsearch, and request nsRole and nsAccountLock";
        let has_computed_roles = self.roles.iter().any(|role| role.is_computed);
        for (position, role) in self.roles.iter().enumerate().filter(|(_, role)| !role.is_computed) {
            let location = format!("{} ({})", role.location, role.name);
            match role.kind {
                Some(RoleKind::Filtered) if has_computed_roles => {}
                Some(RoleKind::Filtered) if locked.contains(&position) => {
                    let problem = "this role locks its members, but nsRoleFilter is not evaluated";
                    collector.add_error(note_at(location, format!("{problem}: {REMEDY}")));
                }
                Some(RoleKind::Filtered) => {
                    collector.add_note(
                        &location,
                        format!("nsRoleFilter is not evaluated, so the group is empty: {REMEDY}"),
                    );
                }
                None if !role.is_lock => {
                    collector.add_note(
                        &location,
                        format!("the files do not define this role, so it is not imported: {REMEDY}"),
                    );
                }
                _ => {}
            }
        }
    }

    /// A role never shares its name, which would give its members the access of another role or group.
    fn add_groups(&mut self, collector: &mut ImportCollector) {
        let groups = collector.source.records.groups.iter().map(|group| &group.name);
        let roles = self.roles.iter().filter(|role| role.becomes_group()).map(|role| &role.name);
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        groups.chain(roles).for_each(|name| *counts.entry(name.to_lowercase()).or_default() += 1);
        for role in self.roles.iter_mut().filter(|role| role.becomes_group()) {
            if counts[&role.name.to_lowercase()] > 1 {
                role.name = format!("roles/{}", role.path);
                let problem = "another role or group has the same name";
                match counts.insert(role.name.to_lowercase(), 1) {
                    None => {
                        collector.add_note(&role.location, format!("{problem}: this one becomes \"{}\"", role.name))
                    }
                    Some(_) => collector.add_error(note_at(&role.location, format!("{problem}: rename one of them"))),
                }
            }
            collector.add_group(&role.location, &role.name, role.description.as_deref());
        }
    }
}

fn parse_role_dn(dn: &str) -> Result<Dn, String> {
    Dn::parse(dn).ok_or_else(|| "the DN of a role or its scope is not valid (RFC 4514): correct it".to_owned())
}
