//! Matches sign-ins at a provider with the users that a SCIM source has provisioned, and keeps these users' mapped
//! groups in line with the source's groups.

use std::collections::BTreeSet;

use super::membership_origin::{OriginMark, Origins, stored_mappings};
use super::{ExternalIdentity, UpstreamFault};
use crate::compact::CollectTree;
use crate::config::Upstream;
use crate::request::{Change, EarlyExit};
use crate::state::{
    CellId, CollectionValue, Group, Membership, NameClaimant, Namespace, PossibleLeaver, ScimFact, ScimLookup,
    ScimMark, ScimRecord, SectionName, StoredSection, Sub, View, status,
};

/// What the sources of a provider know about an account that signs in there.
#[derive(Default)]
pub(super) struct ProvisionedAccount<'a> {
    /// The key and the subject of the user whose `externalId` equals the account's link claim.
    pub user: Option<(&'a str, Sub)>,
    /// Records the link claim, so that a source finds the account later.
    pub changes: Vec<Change>,
}

impl<'a> ProvisionedAccount<'a> {
    /// Refuses the account if its provisioned user is disabled or deleted, whichever user it is linked to.
    pub fn find(
        state: &'a View,
        identity: &ExternalIdentity,
        upstream: &Upstream,
        account: &str,
    ) -> Result<ProvisionedAccount<'a>, EarlyExit<UpstreamFault>> {
        let mut found = ProvisionedAccount::default();
        let mut deleted_in = None;
        // This sign-in may be the first evidence that an unmanaged user is a person whom the source has provisioned.
        let unmanaged = state.upstream_identity(account).filter(|owner| state.is_unmanaged(&owner.user));

        for source in state.scim_sources().filter(|source| source.provider == upstream.name) {
            let Some(value) = identity.link_value(upstream, &source.link_claim) else {
                // Without the claim, a deleted user could return as a new one.
                state.upstream_identity(account).ok_or(UpstreamFault::Stranger)?;
                continue;
            };
            let mark = ScimFact::Account.id(&source.name, &format!("{} {value}", source.link_claim), account);
            found.changes.extend((!state.has_scim_mark(&mark)).then(|| Change::scim_mark(mark)));

            match state.scim_matches(&source.name, Namespace::Users, ScimLookup::ExternalId, &value).first() {
                Some(&(key, record)) if state.is_denied(status::USERS, key) => {
                    let leaver = unmanaged.zip(record.sub).filter(|_| state.is_disabled_by_scim(key));
                    let report = leaver.map(|(owner, provisioned)| {
                        PossibleLeaver { source: &source.name, user: &owner.user, sub: owner.sub, provisioned }
                            .mark_id()
                    });
                    return Err(found.refuse(state, report));
                }
                Some(&(key, record)) => found.user = found.user.or(record.sub.map(|sub| (key, sub))),
                None if state.has_scim_mark(&ScimFact::Deleted.id(&source.name, &value, "")) => {
                    deleted_in = Some(source.name.clone());
                }
                None => {}
            }
        }

        let Some(source) = deleted_in.filter(|_| found.user.is_none()) else { return Ok(found) };
        let orphan = unmanaged.filter(|owner| !state.has_scim_mark(&ScimMark::unmanaged_id(owner.sub)));
        let report = orphan.and_then(|owner| state.local_user_mark(ScimFact::Orphan, &source, &owner.user));
        Err(found.refuse(state, report))
    }

    /// Refuses the sign-in. `report` is the mark that raises an alarm about the account's unmanaged user, who may still
    /// have other sign-in methods.
    fn refuse(mut self, state: &View, report: Option<String>) -> EarlyExit<UpstreamFault> {
        let Some(mark) = report.filter(|mark| !state.has_scim_mark(mark)) else {
            return UpstreamFault::Disabled.into();
        };
        self.changes.push(Change::scim_mark(mark));
        EarlyExit::RefusedWithChanges(UpstreamFault::Disabled, self.changes)
    }
}

/// The local groups to which the source's mappings assign a provisioned user.
pub(super) fn mapped_source_groups(state: &View, user: &str, record: &ScimRecord) -> BTreeSet<String> {
    let mappings = state.scim_source(&record.source).map(|source| source.groups).unwrap_or_default();
    let granted = state.scim_marks(ScimFact::Granted, &record.source, &record.id);
    // A mapped membership satisfies no other mapping, or two mappings could sustain each other.
    let direct = state.groups_of(user).filter(|group| !mappings.is_empty() && !granted.contains(group));
    let mut groups = Vec::from_iter(direct.filter_map(|group| state.scim_record(Namespace::Groups, group)));
    groups.retain(|group| group.source == record.source);
    let matching = mappings.iter().filter(|(theirs, _)| groups.iter().any(|group| group.matches_mapping(theirs)));
    matching.map(|(_, ours)| state.group_key(ours).to_owned()).collect_tree()
}

/// Adds the changes that bring a provisioned user's mapped groups up to date. Only memberships that a mapping added
/// are removed, and those that an administrator removed are not restored.
pub(crate) fn sync_mapped_groups(state: &View, user: &str, changes: &mut Vec<Change>) {
    let Some(record) = state.scim_record(Namespace::Users, user) else { return };
    let Some(origins) = Origins::of_user(state, user) else { return };
    let granted = state.scim_marks(ScimFact::Granted, &record.source, &record.id);
    let mark = |group: &str| ScimFact::Granted.id(&record.source, &record.id, group);
    let wanted = mapped_source_groups(state, user, record);
    for &group in granted.iter().filter(|group| !wanted.contains(**group)) {
        // If the user has left the source's group, a provider's grant may be outdated too, so it must be repeated.
        let mut mappings = state.scim_source(&record.source).into_iter().flat_map(|source| source.groups);
        let is_withdrawn =
            mappings.any(|(_, ours)| state.group_key(&ours) == group) || !origins.is_granted_upstream(group);
        // Copies of a user share their grants. Without its grant, another copy's membership would outlast the mapping.
        let copies = state.scim_matches(&record.source, Namespace::Users, ScimLookup::Id, &record.id);
        let is_shared = copies.iter().any(|&(copy, _)| copy != user && state.is_member(copy, group));

        if is_withdrawn && (!is_shared || state.is_member(user, group)) {
            changes.push(Change::remove::<Membership>(&Membership::id(user, group)));
        }
        if !is_shared {
            changes.push(Change::remove::<ScimMark>(&mark(group)));
        }
    }
    let grantor = SectionName::ScimSource(record.source.clone());
    let removals = origins.marks_by(&grantor);
    changes.extend(removals.iter().filter(|it| !wanted.contains(&it.group)).map(|it| origins.remove(it)));
    for group in wanted.iter().map(String::as_str) {
        let id = Membership::id(user, group);
        if state.is_member(user, group) {
            if !granted.contains(&group) {
                // A membership that an administrator added stays unmarked, so it outlasts the mapping.
                if !origins.is_granted_upstream(group) {
                    continue;
                }
                changes.push(Change::scim_mark(mark(group)));
            }
            // The provider may map the same group, and must not undo the source's mapping at each sign-in.
            let removal = Change::remove::<Membership>(&id);
            changes.retain(|change| !matches!(change, Change::Remove(_)) || change.cell() != removal.cell());
            continue;
        }
        if removals.contains(&OriginMark::removal(&grantor, group)) {
            continue;
        }
        if state.get::<Group>(group).is_none() {
            if state.claim_name(Namespace::Groups, group, NameClaimant::Automation).is_err() {
                continue;
            }
            changes.extend(Change::put(group, &Group::default()).ok());
            changes.extend(Change::clear_previous_groups(state, &[group]));
        }
        changes.extend(Change::put(id, &Membership { sub: record.sub }).ok());
        changes.push(Change::scim_mark(mark(group)));
    }
}

/// Adds what follows from group mappings to the changes of any request.
pub(crate) fn follow_group_mappings(before: &View, changes: &mut Vec<Change>) {
    let derived = derive_mapped_changes(before, changes);
    changes.extend(derived);
}

/// The further changes that these ones cause through the group mappings of sources, providers and the directory.
pub(crate) fn derive_mapped_changes(before: &View, changes: &[Change]) -> Vec<Change> {
    let (mut users, mut groups, mut sections, mut derived) = (BTreeSet::new(), Vec::new(), Vec::new(), Vec::new());
    for change in changes {
        let Some(cell) = change.cell() else { continue };
        match cell.collection {
            Membership::COLLECTION => {
                let is_provisioned = |it: &(&str, &str)| before.scim_record(Namespace::Groups, it.1).is_some();
                users.extend(Membership::parse(&cell.id).filter(is_provisioned).map(|(user, _)| user.to_owned()));
            }
            ScimRecord::COLLECTION => {
                users.extend(Namespace::Users.split_id(&cell.id).map(|(user, _)| user.to_owned()));
                groups.extend(Namespace::Groups.split_id(&cell.id).map(|(group, _)| group));
            }
            StoredSection::COLLECTION => match SectionName::parse(&cell.id) {
                Some(SectionName::ScimSource(name)) => {
                    users.extend(before.scim_entries(&name, Namespace::Users).into_iter().map(|it| it.1.to_owned()));
                }
                section => sections.extend(section.filter(|it| !stored_mappings(before, it).is_empty())),
            },
            Sub::COLLECTION if matches!(change, Change::Remove(_)) => {
                derived.extend(Origins::of_user(before, &cell.id).iter().flat_map(Origins::remove_all));
            }
            _ => {}
        }
    }
    if users.is_empty() && groups.is_empty() && sections.is_empty() {
        return derived;
    }
    let mut after = before.clone();
    changes.iter().chain(&derived).for_each(|change| change.preview(&mut after));
    for section in &sections {
        let removed =
            stored_mappings(before, section).iter().filter(|it| !stored_mappings(&after, section).contains(it));
        groups.extend(removed.map(|(_, group)| before.group_key(group)));
    }
    users.extend(groups.into_iter().flat_map(|group| after.members_after(group, "")).map(str::to_owned));
    for user in users {
        // In this order, a source's mapping can replace a provider's in one request.
        for update in MAPPING_UPDATES {
            let mut own = update(&after, &user);
            own.iter().for_each(|change| change.preview(&mut after));
            derived.append(&mut own);
        }
    }
    derived
}

/// The updates of a user's mapped groups that need no response from a provider or the directory.
const MAPPING_UPDATES: [fn(&View, &str) -> Vec<Change>; 2] = [
    |state, user| Origins::of_user(state, user).map(|it| it.withdraw_obsolete()).unwrap_or_default(),
    |state, user| {
        let mut changes = Vec::new();
        sync_mapped_groups(state, user, &mut changes);
        changes
    },
];

/// Removes the memberships that no mapping grants any longer, because nodes changed mappings, memberships or
/// linked accounts concurrently. It checks these users and all users with a role.
///
/// While `awaits_merge`, a grant without its membership may be that of a copy, so it stays. Removing it would undo the
/// merge on other nodes.
pub(crate) fn withdraw_unmapped_memberships(state: &View, users: &[&str], awaits_merge: bool) -> Vec<Change> {
    let holders = [state.admin_group(), state.helper_group()].into_iter().flat_map(|it| state.members_after(it, ""));
    let is_membership = |cell: &CellId| cell.collection == Membership::COLLECTION;
    let is_absent = |cell: &CellId| is_membership(cell) && state.value(cell.collection, &cell.id).is_none();

    let mut withdrawals = Vec::new();
    for user in holders.chain(users.iter().copied()).collect_tree::<BTreeSet<_>>() {
        for update in MAPPING_UPDATES {
            let mut changes = update(state, user);
            changes.retain(|change| matches!(change, Change::Remove(_)));
            if awaits_merge && changes.iter().filter_map(Change::cell).any(is_absent) {
                changes.retain(|change| change.cell().is_some_and(|cell| is_membership(cell) && !is_absent(cell)));
            }
            withdrawals.append(&mut changes);
        }
    }
    withdrawals
}
