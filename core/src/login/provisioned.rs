//! Matches sign-ins at a provider with the users that a SCIM source has provisioned, and keeps these users' mapped
//! groups in line with the source's groups.

use std::collections::BTreeSet;

use super::{ExternalIdentity, UpstreamFault};
use crate::compact::CollectTree;
use crate::config::Upstream;
use crate::request::Change;
use crate::state::{
    CollectionValue, Group, Membership, NameClaimant, Namespace, ScimFact, ScimLookup, ScimMark, ScimRecord,
    SectionName, StoredSection, Sub, View, status,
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
    ) -> Result<ProvisionedAccount<'a>, UpstreamFault> {
        let (mut found, mut was_deleted) = (ProvisionedAccount::default(), false);
        for source in state.scim_sources().filter(|source| source.provider == upstream.name) {
            let Some(value) = identity.link_value(upstream, &source.link_claim) else {
                // Without the claim, a deleted user could return as a new one.
                state.upstream_identity(account).ok_or(UpstreamFault::Stranger)?;
                continue;
            };
            match state.scim_matches(&source.name, Namespace::Users, ScimLookup::ExternalId, &value).first() {
                Some(&(key, _)) if state.is_denied(status::USERS, key) => return Err(UpstreamFault::Disabled),
                Some(&(key, record)) => found.user = found.user.or(record.sub.map(|sub| (key, sub))),
                None => was_deleted |= state.has_scim_mark(&ScimFact::Deleted.id(&source.name, &value, "")),
            }
            let mark = ScimFact::Account.id(&source.name, &format!("{} {value}", source.link_claim), account);
            found.changes.extend((!state.has_scim_mark(&mark)).then(|| Change::scim_mark(mark)));
        }
        if was_deleted && found.user.is_none() { Err(UpstreamFault::Disabled) } else { Ok(found) }
    }
}

/// Adds the changes that bring a provisioned user's mapped groups up to date. Only memberships that a mapping added
/// are removed.
pub(crate) fn sync_mapped_groups(state: &View, user: &str, changes: &mut Vec<Change>) {
    let Some(record) = state.scim_record(Namespace::Users, user) else { return };
    let mappings = state.scim_source(&record.source).map(|source| source.groups).unwrap_or_default();
    let granted = state.scim_marks(ScimFact::Granted, &record.source, &record.id);
    let mark = |group: &str| ScimFact::Granted.id(&record.source, &record.id, group);
    // A mapped membership satisfies no other mapping, or two mappings could sustain each other.
    let direct = state.groups_of(user).filter(|group| !mappings.is_empty() && !granted.contains(group));
    let mut groups = Vec::from_iter(direct.filter_map(|group| state.scim_record(Namespace::Groups, group)));
    groups.retain(|group| group.source == record.source);
    let matching = mappings.iter().filter(|(theirs, _)| groups.iter().any(|group| group.matches_mapping(theirs)));
    let wanted = matching.map(|(_, ours)| state.group_key(ours)).collect_tree::<BTreeSet<_>>();
    for &group in granted.iter().filter(|group| !wanted.contains(**group)) {
        changes.push(Change::remove::<Membership>(&Membership::id(user, group)));
        changes.push(Change::remove::<ScimMark>(&mark(group)));
    }
    for group in wanted {
        let id = Membership::id(user, group);
        if state.is_member(user, group) {
            // The provider may map the same group, and must not undo the source's mapping at each sign-in.
            let removal = Change::remove::<Membership>(&id);
            changes.retain(|change| !granted.contains(&group) || change.cell() != removal.cell());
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

/// Adds what follows from the sources' group mappings to the changes of any request. An administrator authorized
/// these memberships by saving the mappings, so the request's caller needs no permission for them.
pub(crate) fn follow_group_mappings(before: &View, changes: &mut Vec<Change>) {
    if changes.is_empty() || before.ids(ScimRecord::COLLECTION, "").next().is_none() {
        return;
    }
    let (mut users, mut groups) = (BTreeSet::new(), Vec::new());
    for cell in changes.iter().filter_map(Change::cell) {
        match cell.collection {
            Membership::COLLECTION => {
                let is_provisioned = |it: &(&str, &str)| before.scim_record(Namespace::Groups, it.1).is_some();
                users.extend(Membership::parse(&cell.id).filter(is_provisioned).map(|(user, _)| user.to_owned()));
            }
            ScimRecord::COLLECTION => {
                users.extend(Namespace::Users.split_id(&cell.id).map(|(user, _)| user.to_owned()));
                groups.extend(Namespace::Groups.split_id(&cell.id).map(|(group, _)| group));
            }
            StoredSection::COLLECTION => {
                if let Some(SectionName::ScimSource(name)) = SectionName::parse(&cell.id) {
                    users.extend(before.scim_entries(&name, Namespace::Users).into_iter().map(|it| it.1.to_owned()));
                }
            }
            _ => {}
        }
    }
    if users.is_empty() && groups.is_empty() {
        return;
    }
    let mut after = before.clone();
    changes.iter().for_each(|change| change.preview(&mut after));
    users.extend(groups.into_iter().flat_map(|group| after.members_after(group, "")).map(str::to_owned));
    for user in users {
        let mut own = Vec::new();
        sync_mapped_groups(&after, &user, &mut own);
        own.iter().for_each(|change| change.preview(&mut after));
        changes.append(&mut own);
    }
}

/// Removes the roles that no mapping grants any longer, because one node granted them while another node removed the
/// mapping or the membership.
pub(crate) fn withdraw_unmapped_roles(state: &View) -> Vec<Change> {
    let mut changes = Vec::new();
    if state.ids(ScimRecord::COLLECTION, "").next().is_some() {
        let roles = [state.admin_group(), state.helper_group()].into_iter();
        for user in roles.flat_map(|group| state.members_after(group, "")) {
            sync_mapped_groups(state, user, &mut changes);
        }
    }
    changes.retain(|change| matches!(change, Change::Remove(_)));
    changes
}
