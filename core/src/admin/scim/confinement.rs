//! The part of `authorize` that confines a source's token to the source's own users and groups.

use super::links::approved_user;
use crate::admin::authorize::permissions_for;
use crate::request::{Change, is_revocation};
use crate::state::{
    Alias, AliasOwner, ApiToken, AppDenial, AppRule, CellId, CollectionValue, Group, Membership, Namespace,
    OffboardingSchedule, Permission, PossibleLeaver, Profile, RevocationMark, ScimFact, ScimMark, ScimRecord,
    ScimSource, Sub, SubjectOwner, TokenDenial, UserMerge, Value, View, status,
};

struct Confinement<'a> {
    state: &'a View,
    source: &'a ScimSource,
    /// The cells of the records that the request writes or removes.
    records: Vec<(&'a str, Option<&'a ScimRecord>)>,
}

/// Checks that a source may make these changes.
pub(in crate::admin) fn check_confined(state: &View, source: &str, changes: &[Change]) -> Result<(), TokenDenial> {
    let source = &state.scim_source(source).ok_or(TokenDenial::Inactive)?;
    let records = changes.iter().filter_map(cell_write).filter(|(cell, _)| cell.collection == ScimRecord::COLLECTION);
    let records = records.map(|(cell, value)| (&*cell.id, value.and_then(Value::read))).collect();
    let confinement = Confinement { state, source, records };
    let mut has_subject = false;
    for change in changes {
        has_subject |= confinement.check(change)?;
    }
    if has_subject || changes.is_empty() { Ok(()) } else { Err(TokenDenial::Role) }
}

fn cell_write(change: &Change) -> Option<(&CellId, Option<&Value>)> {
    Some((change.cell()?, if let Change::Put(_, value) = change { Some(value) } else { None }))
}

/// The user or group of an alias or a record.
fn owner_of(id: &str) -> Option<(Namespace, &str)> {
    [Namespace::Users, Namespace::Groups].into_iter().find_map(|kind| Some((kind, kind.split_id(id)?.0)))
}

impl Confinement<'_> {
    /// Whether the request writes, or else removes, a record of this user or group.
    fn changes_record(&self, kind: Namespace, key: &str, is_written: bool) -> bool {
        self.records.iter().any(|(id, record)| owner_of(id) == Some((kind, key)) && record.is_some() == is_written)
    }

    fn manages(&self, kind: Namespace, key: &str) -> bool {
        let state = self.state;
        let is_new = || self.changes_record(kind, key, true);
        state.scim_record(kind, key).is_some_and(|record| record.source == self.source.name)
            || match kind {
                Namespace::Users if state.user(key).is_none() => is_new(),
                Namespace::Users => {
                    let mut written = self.records.iter().filter_map(|(_, record)| *record);
                    state.is_adoptable_by_id(self.source, key)
                        || written.any(|record| approved_user(state, self.source, record) == Some(key))
                }
                Namespace::Groups => state.get::<Group>(key).is_none() && is_new(),
            }
    }

    /// Returns true for a change to one of the source's users or groups, and false for an index entry or a revocation,
    /// which may only accompany such a change.
    fn check(&self, change: &Change) -> Result<bool, TokenDenial> {
        let state = self.state;
        let needs_grant = || {
            let needed = permissions_for(state, std::slice::from_ref(change));
            needed.iter().any(|permission| matches!(permission, Permission::Granted(_) | Permission::Never))
        };
        let Some((cell, value)) = cell_write(change) else {
            return (is_revocation(std::slice::from_ref(change), state) && !needs_grant())
                .then_some(false)
                .ok_or(TokenDenial::Role);
        };
        let (id, is_removal) = (&*cell.id, value.is_none());
        let is_allowed = match cell.collection {
            Profile::COLLECTION | Sub::COLLECTION | status::USERS if !self.manages(Namespace::Users, id) => false,
            Profile::COLLECTION if !is_removal && needs_grant() => {
                self.check_identity_change(id)?;
                state.has_role(id)
            }
            Profile::COLLECTION | Sub::COLLECTION => true,
            status::USERS => {
                // A deletion clears the status of the name.
                let is_deleted = self.changes_record(Namespace::Users, id, false);
                if value != Some(&status::denied_value()) && !is_deleted && state.is_disabled_locally(id) {
                    return Err(TokenDenial::DisabledByAdministrator);
                }
                true
            }
            AppRule::COLLECTION => self.only_drops_deleted_group(id, value.and_then(Value::read)),
            Group::COLLECTION => self.manages(Namespace::Groups, id) && !needs_grant(),
            Membership::COLLECTION if !is_removal && self.is_own_role_group(id) => {
                return Err(TokenDenial::RoleGroup);
            }
            Membership::COLLECTION => Membership::parse(id).is_some_and(|(user, group)| {
                let (own_user, own_group) =
                    (self.manages(Namespace::Users, user), self.manages(Namespace::Groups, group));
                if is_removal {
                    own_user || own_group && !state.affects_role_directly(user, group)
                } else {
                    own_user && own_group && !state.confers_role(group)
                }
            }),
            Alias::COLLECTION => owner_of(id)
                .is_some_and(|(kind, key)| self.manages(kind, key) && (kind == Namespace::Users || !needs_grant())),
            ScimRecord::COLLECTION => self.may_write_record(id, value.and_then(Value::read))?,
            // A new user inherits the restrictions of the one whom they replace.
            UserMerge::COLLECTION | AppDenial::COLLECTION | OffboardingSchedule::COLLECTION => return Ok(false),
            // A repeated deactivation may change nothing else.
            ScimMark::COLLECTION if id.starts_with(&ScimFact::Leaver.id(&self.source.name, "", "")) => true,
            ScimMark::COLLECTION if id.starts_with(PossibleLeaver::PREFIX) => true,
            ScimMark::COLLECTION
            | AliasOwner::COLLECTION
            | SubjectOwner::COLLECTION
            | RevocationMark::COLLECTION
            | status::APP_PASSWORDS
            | status::API_TOKENS => return Ok(false),
            other if is_removal || other == ApiToken::COLLECTION && !needs_grant() => return Ok(false),
            _ => false,
        };
        is_allowed.then_some(true).ok_or(TokenDenial::Role)
    }

    /// Whether an app's new rule differs only by a group of the source that this request deletes.
    fn only_drops_deleted_group(&self, client: &str, new: Option<&AppRule>) -> bool {
        let ([Some(old)], Some(new)) = (&self.state.app_rules(client)[..], new) else { return false };
        let mut expected = (*old).clone();
        let is_deleted = |group: &str| {
            self.manages(Namespace::Groups, group) && self.changes_record(Namespace::Groups, group, false)
        };
        expected.groups.iter_mut().for_each(|groups| groups.retain(|group| !is_deleted(group)));
        expected != **old && expected == *new
    }

    fn is_own_role_group(&self, membership: &str) -> bool {
        Membership::parse(membership)
            .is_some_and(|(_, group)| self.state.confers_role(group) && self.manages(Namespace::Groups, group))
    }

    fn may_write_record(&self, id: &str, new: Option<&ScimRecord>) -> Result<bool, TokenDenial> {
        let Some((kind, key)) = owner_of(id) else { return Ok(false) };
        let old = self.state.get::<ScimRecord>(id);
        // The `externalId` decides who signs in as the user.
        if kind == Namespace::Users && old.zip(new).is_some_and(|(old, new)| old.external_id() != new.external_id()) {
            self.check_identity_change(key)?;
        }
        Ok(self.manages(kind, key) && new.is_none_or(|record| record.source == self.source.name))
    }

    fn check_identity_change(&self, user: &str) -> Result<(), TokenDenial> {
        let is_allowed = self.source.change_privileged_email || !self.state.has_role(user);
        is_allowed.then_some(()).ok_or(TokenDenial::PrivilegedUser)
    }
}
