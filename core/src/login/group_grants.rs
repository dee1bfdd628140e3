//! Writes the memberships that providers, the directory and SCIM sources grant, and records the mapped memberships that
//! an administrator has removed. Each of these *grantors* is named after its settings section.
//!
//! Only an administrator ends such a removal. A grantor that stops listing the user does not, because a renamed group, a
//! mistyped mapping or a second account looks the same.

use std::collections::{BTreeMap, BTreeSet};

use crate::compact::CollectTree;
use crate::config::Upstream;
use crate::fault::Invalid;
use crate::request::Change;
use crate::state::{
    CellId, CollectionValue, Credential, GrantRule, Group, Membership, MembershipGrant, MembershipOrigin,
    NameClaimant, Namespace, ScimMark, ScimRecord, SectionName, Sub, View,
};

/// The most grants of one grantor that a membership records. The others count again at the next synchronization.
const MAX_GRANTS_PER_GRANTOR: usize = 8;

/// Grants by the key of their group.
pub(super) type Grants = BTreeMap<String, Vec<MembershipGrant>>;

/// What a provider or the directory reports about a user.
pub(super) struct Listing<'a> {
    pub grantor: SectionName,
    pub grants: Grants,
    /// The groups whose members the grantor decides, also if an administrator added them.
    pub managed: BTreeSet<&'a str>,
    /// The description of the groups that have to be created.
    pub description: String,
}

/// The mapped groups of one user.
#[derive(Clone, Copy)]
pub(super) struct MappedGroups<'a> {
    state: &'a View,
    /// The state before the present request. A grant that was unbacked there must not return with its mapping or account.
    before: &'a View,
    user: &'a str,
    sub: Sub,
}

/// The section that configures a provider or the directory.
pub(super) fn grantor_of(state: &View, upstream: &Upstream) -> SectionName {
    match state.directory().is_some_and(|directory| directory.issuer == upstream.issuer) {
        true => SectionName::Directory,
        false => SectionName::Upstream(upstream.name.clone()),
    }
}

/// Whether a group with this key exists or can be created.
pub(super) fn is_usable_group(state: &View, name: &str, claimant: NameClaimant<'_>) -> bool {
    state.get::<Group>(name).is_some() || state.claim_name(Namespace::Groups, name, claimant).is_ok()
}

impl<'a> MappedGroups<'a> {
    pub fn new(state: &'a View, user: &'a str, sub: Sub) -> MappedGroups<'a> {
        MappedGroups { state, before: state, user, sub }
    }

    /// `None` if the user does not exist.
    pub fn of_user(state: &'a View, user: &'a str) -> Option<MappedGroups<'a>> {
        Some(MappedGroups::new(state, user, *state.get::<Sub>(user)?))
    }

    /// The same groups, in the state after a request that began with `before`.
    pub fn since(self, before: &'a View) -> MappedGroups<'a> {
        MappedGroups { before, ..self }
    }

    /// The changes that bring all of the user's grants up to date. Those of a SCIM source follow from the state, and
    /// those of a provider or the directory from its listing.
    pub fn set_grants(&self, listing: Option<&Listing<'_>>) -> Vec<Change> {
        let by_source = self.source_grants();
        let removals = self.state.removed_groups(self.sub);
        let mut changes = Vec::new();
        let mut wanted = Grants::new();
        let reported = by_source.iter().chain(listing.into_iter().flat_map(|listing| &listing.grants));
        for (group, own) in reported.filter(|(group, _)| !removals.contains(group.as_str())) {
            wanted.entry(group.clone()).or_default().extend(own.iter().take(MAX_GRANTS_PER_GRANTOR).cloned());
        }

        let stored = self.state.possible_groups(self.user).filter(|group| self.state.get::<Group>(group).is_some());
        stored.for_each(|group| _ = wanted.entry(group.to_owned()).or_default());
        let mut is_withdrawn = false;
        for (group, grants) in wanted {
            let is_new = self.state.get::<Group>(&group).is_none();
            if is_new {
                let description =
                    listing.filter(|it| it.grants.contains_key(&group)).map(|it| it.description.clone());
                changes.extend(Change::put(group.as_str(), &Group { description, ..Group::default() }).ok());
                changes.extend(Change::clear_previous_groups(self.state, &[&group]));
            }

            let origin = if is_new { MembershipOrigin::Granted(Vec::new()) } else { self.origin(&group) };
            is_withdrawn |= !is_new && self.is_withdrawn_by(listing, &group, &origin);
            changes.extend(self.update_membership(&group, origin, grants, listing, by_source.contains_key(&group)));
        }
        changes.extend(is_withdrawn.then(|| Change::scim_mark(ScimMark::withdrawal_id(self.sub))));
        changes
    }

    /// Whether a listing omits a group that its grantor had granted.
    fn is_withdrawn_by(&self, listing: Option<&Listing<'_>>, group: &str, origin: &MembershipOrigin<'_>) -> bool {
        let (Some(listing), MembershipOrigin::Granted(grants)) = (listing, origin) else { return false };
        !listing.grants.contains_key(group) && grants.iter().any(|it| it.grantor == listing.grantor.to_string())
    }

    /// The change that gives a membership the `reported` grants, and those of other grantors that remain.
    fn update_membership(
        &self,
        group: &str,
        origin: MembershipOrigin<'_>,
        reported: Vec<MembershipGrant>,
        listing: Option<&Listing<'_>>,
        is_listed_by_source: bool,
    ) -> Option<Change> {
        let current = match &origin {
            MembershipOrigin::Manual => &[][..],
            MembershipOrigin::Granted(grants) => grants,
        };
        let upstream = listing.map(|listing| listing.grantor.to_string());
        let is_by_upstream = |grant: &MembershipGrant| Some(&grant.grantor) == upstream.as_ref();
        let has_left_upstream = listing.is_some_and(|listing| {
            let is_managed = listing.managed.contains(group) || current.iter().any(|grant| is_by_upstream(grant));
            is_managed && !listing.grants.contains_key(group)
        });
        let values = self.state.membership_values(self.user, self.sub, group);
        let stays_manual = reported.is_empty() || values.iter().any(|value| value.is_permanently_manual());
        if origin == MembershipOrigin::Manual && stays_manual && !has_left_upstream {
            return None;
        }

        // After the user has left an upstream group, other accounts' grants may be outdated too, and must be repeated.
        let has_left = has_left_upstream || !is_listed_by_source && self.was_granted_by_source(group, &values);
        let kept = current.iter().filter(|grant| !has_left && !grant.is_by_source() && !is_by_upstream(grant));
        let grants = Vec::from_iter(kept.map(|it| (*it).clone()).chain(reported).collect_tree::<BTreeSet<_>>());

        let id = Membership::id(self.user, group);
        if grants.is_empty() {
            return (!values.is_empty()).then(|| Change::remove::<Membership>(&id));
        }
        // Concurrent values are replaced, because one of them may hide a grant.
        if matches!(values[..], [only] if only.grants() == Some(&grants)) && current.len() == grants.len() {
            return None;
        }

        let mut value = Membership::granted(self.sub, grants);
        if origin == MembershipOrigin::Manual || !current.is_empty() {
            value = self.state.continued_membership(self.user, group, value);
        }
        Change::put(id, &value).ok()
    }

    fn origin(&self, group: &str) -> MembershipOrigin<'a> {
        let cell = CellId::of::<Membership>(Membership::id(self.user, group));
        let mut origin = self.state.membership_origin(self.user, self.sub, group);
        if let MembershipOrigin::Granted(grants) = &mut origin
            && !std::ptr::eq(self.before, self.state)
            && self.before.cells.get(&cell) == self.state.cells.get(&cell)
        {
            grants.retain(|grant| self.before.is_backed(self.user, self.sub, group, grant));
        }
        origin
    }

    /// Whether a membership has the grant of a source that still maps a group to it.
    fn was_granted_by_source(&self, group: &str, values: &[&Membership]) -> bool {
        let grants = values.iter().filter_map(|value| value.grants()).flatten().filter(|grant| grant.is_by_source());
        grants.filter_map(|grant| SectionName::parse(&grant.grantor)).any(|source| {
            self.state.group_mappings(&source).iter().any(|mapping| self.state.group_key(&mapping.group) == group)
        })
    }

    /// What the mappings of the user's SCIM source grant.
    pub fn source_grants(&self) -> Grants {
        let MappedGroups { state, user, sub, .. } = *self;
        let Some(ScimRecord { source, .. }) = state.scim_record(Namespace::Users, user) else { return Grants::new() };
        let grantor = SectionName::ScimSource(source.clone());
        let mappings = state.group_mappings(&grantor);

        let mut grants = Grants::new();
        for basis in state.possible_groups(user).filter(|_| !mappings.is_empty()) {
            let Some(record) = state.scim_record(Namespace::Groups, basis) else { continue };
            for mapping in mappings.iter().filter(|mapping| record.matches_mapping(&mapping.upstream)) {
                let group = state.group_key(&mapping.group);
                if state.meets_mapping(source, mapping, user, sub, basis)
                    && is_usable_group(state, group, NameClaimant::Automation)
                {
                    let rule = GrantRule::Mapping(mapping.id);
                    let grant = MembershipGrant { grantor: grantor.to_string(), rule, basis: basis.to_owned() };
                    grants.entry(group.to_owned()).or_default().push(grant);
                }
            }
        }
        grants
    }

    /// Whether a mapping could restore this membership.
    fn may_be_granted(&self, group: &str) -> bool {
        let MappedGroups { state, user, .. } = *self;
        if self.origin(group).is_granted() {
            return true;
        }
        // A source edits its own groups through the same request as an administrator.
        let source_of = |kind: Namespace, key: &str| state.scim_record(kind, key).map(|record| &record.source);
        if source_of(Namespace::Groups, group).is_some_and(|it| Some(it) == source_of(Namespace::Users, user)) {
            return false;
        }

        let maps = |upstream: &Upstream| upstream.groups.iter().any(|(_, ours)| state.group_key(ours) == group);
        let is_mapped_for = |issuer: &str| state.upstreams().any(|it| it.account_issuer() == issuer && maps(it));
        // Any subtree may have a group with this name.
        let may_have_namesake = || !state.lacks_directory_subtrees() && !state.confers_role(group);

        state.upstream_identities(user).iter().any(|(_, account)| is_mapped_for(&account.issuer))
            || state.credential(user).is_some_and(Credential::is_in_directory)
                && state.directory().is_some_and(|directory| maps(directory) || may_have_namesake())
            || self.source_grants().contains_key(group)
    }
}

/// The changes with which an administrator adds a user to a group. After an earlier removal, this returns the membership
/// to the mappings: at once if the user's SCIM source grants it, and otherwise with the next grant.
pub(crate) fn add_member(state: &View, user: &str, sub: Sub, group: &str) -> Result<Vec<Change>, Invalid> {
    let ending = Change::remove_if_present::<ScimMark>(state, &ScimMark::removal_id(sub, group));
    let grants = ending.as_ref().and_then(|_| MappedGroups::new(state, user, sub).source_grants().remove(group));
    let membership = match grants {
        Some(grants) => Membership::granted(sub, grants.into_iter().take(MAX_GRANTS_PER_GRANTOR).collect()),
        None if ending.is_some() => Membership::reinstated(sub),
        None => Membership::manual(sub),
    };
    Ok([Change::put(Membership::id(user, group), &membership)?].into_iter().chain(ending).collect())
}

/// The changes with which an administrator removes a member from a group.
pub(crate) fn remove_member(state: &View, user: &str, sub: Sub, group: &str) -> Vec<Change> {
    let mut changes = vec![Change::remove::<Membership>(&Membership::id(user, group))];
    if MappedGroups::new(state, user, sub).may_be_granted(group) {
        changes.extend([ScimMark::removal_id(sub, group), ScimMark::withdrawal_id(sub)].map(Change::scim_mark));
    }
    changes
}

/// Whether a user who is not a member may only be waiting for the sign-in that restores their groups after a merge.
pub(crate) fn may_regain_after_merge(state: &View, user: &str, sub: Sub, group: &str) -> bool {
    !state.merges_into(user, sub).is_empty()
        && !state.removed_groups(sub).contains(group)
        && MappedGroups::new(state, user, sub).may_be_granted(group)
}

/// The changes that apply an administrator's removals of a duplicate or a twin to the user who remains.
pub(crate) fn inherit_removals(state: &View, user: &str, sub: Sub, duplicate_sub: Sub) -> Vec<Change> {
    let removals = state.removed_groups(duplicate_sub);
    let granted = removals.iter().filter(|group| {
        state.membership_values(user, sub, group).iter().any(|value| value.grants().is_some())
            && !state.is_manual_member(user, sub, group)
    });
    let mut changes = Vec::from_iter(granted.map(|group| Change::remove::<Membership>(&Membership::id(user, group))));

    // Twins share the marks, and writing them would make their merge stale again.
    if sub != duplicate_sub && !removals.is_empty() {
        let marks = removals.iter().map(|group| ScimMark::removal_id(sub, group));
        changes.extend(marks.chain([ScimMark::withdrawal_id(sub)]).map(Change::scim_mark));
    }
    changes
}

impl View {
    /// The groups to which no mapping adds the users with this subject identifier.
    fn removed_groups(&self, sub: Sub) -> BTreeSet<&str> {
        let prefix = ScimMark::removal_id(sub, "");
        self.ids(ScimMark::COLLECTION, &prefix).map_while(|id| id.strip_prefix(&prefix)).collect_tree()
    }

    /// Whether an administrator has denied a user an app, removed them from a mapped group or scheduled their offboarding.
    pub(crate) fn has_restrictions(&self, user: &str) -> bool {
        self.get::<Sub>(user).is_some_and(|sub| {
            self.denied_clients(*sub).next().is_some()
                || !self.removed_groups(*sub).is_empty()
                || self.offboarding_schedule(user).is_some()
        })
    }

    /// The mapped groups from which an administrator has removed a user.
    pub fn overridden_mapped_groups(&self, user: &str) -> BTreeSet<String> {
        let removals = self.get::<Sub>(user).into_iter().flat_map(|sub| self.removed_groups(*sub));
        removals.filter(|group| !self.is_member(user, group)).map(str::to_owned).collect_tree()
    }
}
