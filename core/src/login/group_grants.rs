//! Writes the memberships that providers, the directory and SCIM sources grant, and records the mapped memberships that
//! an administrator has removed. Each of these *grantors* is named after its settings section.

use std::collections::{BTreeMap, BTreeSet};

use crate::compact::CollectTree;
use crate::config::Upstream;
use crate::request::Change;
use crate::state::{
    CellId, CollectionValue, Credential, GrantRule, Group, Membership, MembershipGrant, MembershipOrigin,
    NameClaimant, Namespace, ScimMark, SectionName, StoredSection, Sub, UserMerge, View,
};

/// Separates the parts of a mark's ID. No name contains a control character.
const SEPARATOR: char = '\u{1f}';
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
    /// A locked account has no claims, which does not show that it has left a group.
    pub is_locked: bool,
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

/// Names a user in the IDs of marks. Hashing bounds their length, and keeps personal data out of them.
pub(super) fn user_hash(user: &str, sub: Sub) -> String {
    blake3::hash(format!("{user}{SEPARATOR}{sub}").as_bytes()).to_hex()[..24].to_owned()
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
        let (source, by_source) = self.source_grants().unzip();
        let by_source = by_source.unwrap_or_default();
        let mut reports = Vec::from_iter(source.as_ref().map(|source| (source, &by_source)));
        reports.extend(listing.map(|listing| (&listing.grantor, &listing.grants)));

        let removals = self.removals();
        let mut changes = Vec::new();
        let mut wanted = Grants::new();
        for (grantor, grants) in reports {
            for (group, own) in grants.iter().filter(|it| removals.iter().all(|(_, removed)| removed != it.0)) {
                wanted.entry(group.clone()).or_default().extend(own.iter().take(MAX_GRANTS_PER_GRANTOR).cloned());
            }

            for (_, group) in removals.iter().filter(|(by, _)| by == grantor) {
                changes.extend(self.update_removal(grantor, group, grants.contains_key(*group), listing));
            }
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

    /// Ends an administrator's removal once the user has left the grantor's group. A mapping that was edited, or that no
    /// longer matches a renamed group, does not show that.
    fn update_removal(
        &self,
        grantor: &SectionName,
        group: &str,
        is_listed: bool,
        listing: Option<&Listing<'_>>,
    ) -> Option<Change> {
        let id = self.removal_id(grantor, group);
        let Some(listing) = listing.filter(|listing| listing.grantor == *grantor) else {
            return (!is_listed && self.has_left_source_group(group)).then(|| Change::remove::<ScimMark>(&id));
        };

        // A listing names only local groups, so the user must first have been listed under the present mappings.
        let last_write = |collection, id: &str| {
            self.state.cells.get(&CellId::new(collection, id))?.ops().iter().map(|op| op.hlc).max()
        };
        if last_write(StoredSection::COLLECTION, &grantor.to_string()) > last_write(ScimMark::COLLECTION, &id) {
            return is_listed.then(|| Change::scim_mark(id));
        }
        let is_mapped = listing.managed.contains(group) || *grantor == SectionName::Directory;
        (!is_listed && is_mapped && !listing.is_locked).then(|| Change::remove::<ScimMark>(&id))
    }

    /// Whether the present request removes the user from a source's group that is mapped to this one.
    fn has_left_source_group(&self, group: &str) -> bool {
        let earlier = MappedGroups::new(self.before, self.user, self.sub).source_grants();
        let grants = earlier.and_then(|(_, mut grants)| grants.remove(group)).unwrap_or_default();
        grants.iter().any(|grant| !self.state.is_manual_member(self.user, self.sub, &grant.basis))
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
        if origin == MembershipOrigin::Manual && !has_left_upstream {
            return None;
        }

        // After the user has left an upstream group, other accounts' grants may be outdated too, and must be repeated.
        let values = self.state.membership_values(self.user, self.sub, group);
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

    /// The user's SCIM source, and what its mappings grant.
    pub fn source_grants(&self) -> Option<(SectionName, Grants)> {
        let MappedGroups { state, user, sub, .. } = *self;
        let source = &state.scim_record(Namespace::Users, user)?.source;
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
        Some((grantor, grants))
    }

    fn removal_prefix(&self) -> String {
        format!("/removed/{}", user_hash(self.user, self.sub))
    }

    /// The ID of the mark that keeps all mappings from restoring a removed membership, until this grantor ends it.
    pub fn removal_id(&self, grantor: &SectionName, group: &str) -> String {
        format!("{}{grantor}{SEPARATOR}{group}", self.removal_prefix())
    }

    fn removals(&self) -> BTreeSet<(SectionName, &'a str)> {
        let prefix = self.removal_prefix();
        let marks = self.state.ids(ScimMark::COLLECTION, &prefix).map_while(|id| id.strip_prefix(&prefix));
        let parts = marks.filter_map(|mark| mark.split_once(SEPARATOR));
        parts.filter_map(|(grantor, group)| Some((SectionName::parse(grantor)?, group))).collect_tree()
    }

    /// The changes that end an administrator's removals from the selected groups.
    pub fn forget_removals(&self, is_selected: impl Fn(&str) -> bool) -> Vec<Change> {
        let selected = self.removals().into_iter().filter(|(_, group)| is_selected(group));
        selected.map(|(grantor, group)| Change::remove::<ScimMark>(&self.removal_id(&grantor, group))).collect()
    }

    /// The grantors that could restore this membership.
    fn possible_grantors(&self, group: &str) -> BTreeSet<SectionName> {
        let MappedGroups { state, user, .. } = *self;
        // A source edits its own groups through the same request as an administrator.
        let source_of = |kind: Namespace, key: &str| state.scim_record(kind, key).map(|record| &record.source);
        if source_of(Namespace::Groups, group).is_some_and(|it| Some(it) == source_of(Namespace::Users, user)) {
            return BTreeSet::new();
        }

        let mut grantors = BTreeSet::new();
        if let MembershipOrigin::Granted(grants) = self.origin(group) {
            grantors.extend(grants.iter().filter_map(|grant| SectionName::parse(&grant.grantor)));
        }
        let maps = |upstream: &&Upstream| upstream.groups.iter().any(|(_, ours)| state.group_key(ours) == group);
        for (_, account) in state.upstream_identities(user) {
            let providers = state.upstreams().filter(|it| it.account_issuer() == account.issuer).filter(maps);
            grantors.extend(providers.map(|provider| grantor_of(state, provider)));
        }
        if state.credential(user).is_some_and(Credential::is_in_directory) {
            grantors.extend(state.directory().filter(maps).map(|_| SectionName::Directory));
        }
        grantors.extend(self.source_grants().filter(|(_, grants)| grants.contains_key(group)).map(|it| it.0));
        grantors
    }
}

/// The changes that record an administrator's change of a membership. A removal lasts until an administrator adds the
/// user again, or a grantor stops listing the user and later lists them again.
pub(crate) fn record_manual_change(state: &View, user: &str, sub: Sub, group: &str, belongs: bool) -> Vec<Change> {
    let groups = MappedGroups::new(state, user, sub);
    if belongs {
        return groups.forget_removals(|removed| removed == group);
    }
    let grantors = groups.possible_grantors(group);
    let removals = grantors.iter().map(|grantor| groups.removal_id(grantor, group));
    let withdrawal = (!grantors.is_empty()).then(|| ScimMark::withdrawal_id(sub));
    removals.chain(withdrawal).map(Change::scim_mark).collect()
}

/// The changes that apply an administrator's removals of a merged duplicate to the user who remains.
pub(crate) fn inherit_removals(state: &View, user: &str, merge: &UserMerge) -> Vec<Change> {
    let own = MappedGroups::new(state, user, merge.sub);
    let mut changes = Vec::new();
    for (grantor, group) in MappedGroups::new(state, &merge.duplicate, merge.duplicate_sub).removals() {
        changes.push(Change::scim_mark(own.removal_id(&grantor, group)));

        let MembershipOrigin::Granted(grants) = own.origin(group) else { continue };
        if !grants.is_empty() {
            changes.push(Change::remove::<Membership>(&Membership::id(user, group)));
        }
    }
    // Twins share the mark, and writing it would make their merge stale again.
    changes.extend(
        (!changes.is_empty() && merge.sub != merge.duplicate_sub)
            .then(|| Change::scim_mark(ScimMark::withdrawal_id(merge.sub))),
    );
    changes
}

impl View {
    /// The mapped groups from which an administrator has removed a user, and to which a mapping could add them again.
    pub fn overridden_mapped_groups(&self, user: &str) -> BTreeSet<String> {
        let removals = MappedGroups::of_user(self, user).into_iter().flat_map(|groups| groups.removals());
        removals.filter(|(_, group)| !self.is_member(user, group)).map(|(_, group)| group.to_owned()).collect_tree()
    }
}
