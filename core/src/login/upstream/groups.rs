//! Synchronizes a user's groups with their upstream account. For a group that the configuration maps, the provider
//! decides the user's membership, unless an administrator has removed it. A group named after a directory group may
//! have other members too: the directory removes only those that it added.

use std::collections::BTreeSet;

use super::{ExternalIdentity, is_directory};
use crate::compact::CollectTree;
use crate::config::{Upstream, UpstreamProtocol};
use crate::login::membership_origin::{OriginMark, Origins, grantor_of};
use crate::request::Change;
use crate::state::{Group, Membership, NameClaimant, Namespace, Sub, UpstreamIdentity, View};

impl ExternalIdentity {
    /// The changes that put a user into the groups that the provider names, and take them out of the other groups that
    /// the provider manages. If there are too many groups for the provider to name, nothing changes.
    pub(in crate::login) fn membership_changes(
        &self,
        state: &View,
        upstream: &Upstream,
        user: &str,
        sub: Option<Sub>,
    ) -> Vec<Change> {
        // The claim is incomplete, so a group's absence from it does not mean that the user has left the group.
        if self.has_group_overage(upstream) {
            return Vec::new();
        }
        let is_member = |group: &str| state.is_member(user, group);
        let managed = upstream.groups.iter().map(|(_, group)| group).chain(&upstream.managed_groups);
        let mapped: BTreeSet<&str> = managed.map(|group| state.group_key(group)).collect_tree();
        let account = UpstreamIdentity::id(upstream.account_issuer(), &self.subject);
        let granted = sub.map(|sub| state.groups_from_account(&account, user, sub)).unwrap_or_default();
        // A group that has become a role group keeps the members that the directory added before.
        let is_kept = |group: &str| granted.contains(group) && is_member(group) && !mapped.contains(group);
        let own = self.directory_groups(state, upstream, is_kept);
        let mut wanted: BTreeSet<String> =
            own.iter().cloned().chain(self.mapped_groups(state, upstream)).collect_tree();
        let origins = sub.map(|sub| Origins::read(state, user, sub));
        let marks = origins.as_ref().map(|it| it.marks_by(&grantor_of(state, upstream))).unwrap_or_default();
        let mark_changes =
            origins.map(|it| self.mark_changes(state, upstream, user, &it, &wanted)).unwrap_or_default();
        for mark in marks.iter().filter(|mark| mark.is_removal() && !is_member(&mark.group)) {
            wanted.remove(&mark.group);
        }

        // A user who was in one of the directory's groups before the directory listed it for them stays a member when
        // the directory stops listing it.
        let grants =
            |group: &&String| !mapped.contains(group.as_str()) && (granted.contains(*group) || !is_member(group));
        let grants: BTreeSet<String> = own.iter().filter(grants).cloned().collect_tree();

        let mut changes = create_missing_groups(state, upstream, user, &wanted);
        let joins = wanted.iter().filter(|group| !is_member(group));
        changes.extend(joins.filter_map(|group| Change::put(Membership::id(user, group), &Membership { sub }).ok()));
        let marked = marks.iter().filter(|mark| !mark.is_removal()).map(|mark| &mark.group);
        let owned = mapped.into_iter().chain(granted.iter().chain(marked).map(String::as_str));
        let owned = owned.collect_tree::<BTreeSet<_>>().into_iter();
        let leaves = owned.filter(|group| !wanted.contains(*group) && is_member(group));
        changes.extend(leaves.map(|group| Change::remove::<Membership>(&Membership::id(user, group))));
        if grants != granted {
            // Without a record of the memberships that the directory added, they could never be removed.
            let Some(record) = sub.and_then(|sub| record_groups(upstream, &account, user, sub, grants)) else {
                return Vec::new();
            };
            changes.push(record);
        }
        changes.extend(mark_changes);
        changes
    }

    /// The changes that record which mappings grant the `listed` groups, and that end an administrator's removal from
    /// a group that the provider no longer lists.
    fn mark_changes(
        &self,
        state: &View,
        upstream: &Upstream,
        user: &str,
        origins: &Origins<'_>,
        listed: &BTreeSet<String>,
    ) -> Vec<Change> {
        let (grantor, claimed) = (grantor_of(state, upstream), self.list_claim(&upstream.groups_claim));
        let old = origins.marks_by(&grantor);
        // A locked account has no claims, which does not show that it has left a group.
        let lasts =
            |mark: &&OriginMark| mark.is_removal() && (listed.contains(&mark.group) || self.claims.is_empty());
        let mut new: BTreeSet<OriginMark> = old.iter().filter(lasts).cloned().collect_tree();
        for (value, group) in upstream.groups.iter().filter(|(value, _)| contains_group(upstream, &claimed, value)) {
            let group = state.group_key(group);
            let joins = !state.is_member(user, group) && !old.contains(&OriginMark::removal(&grantor, group));
            // A membership that an administrator added stays unmarked, so it outlasts the mapping.
            let is_marked = old.iter().any(|mark| mark.group == group && !mark.is_removal())
                || origins.is_granted_upstream(group)
                || origins.is_granted_by_source(group);
            if listed.contains(group) && (joins || is_marked) {
                new.insert(OriginMark::grant(state, &grantor, value, group));
            }
        }
        let removed = old.difference(&new).map(|mark| origins.remove(mark));
        removed.chain(new.difference(&old).map(|mark| origins.add(mark))).collect()
    }

    /// The groups that this user would receive at their first sign-in.
    pub(crate) fn initial_groups(&self, state: &View, upstream: &Upstream) -> BTreeSet<String> {
        self.directory_groups(state, upstream, |_| false)
            .into_iter()
            .chain(self.mapped_groups(state, upstream))
            .collect_tree()
    }

    /// Whether this account is in one of the provider's allowed groups, if there are any.
    pub(super) fn is_in_allowed_group(&self, upstream: &Upstream) -> bool {
        if upstream.admits_no_one {
            return false;
        }

        let claimed = self.list_claim(&upstream.groups_claim);
        upstream.allowed_groups.is_empty()
            || upstream.allowed_groups.iter().any(|group| contains_group(upstream, &claimed, group))
    }

    /// The groups here to which the configuration maps those of the provider.
    fn mapped_groups(&self, state: &View, upstream: &Upstream) -> Vec<String> {
        let claimed = self.list_claim(&upstream.groups_claim);
        let mapped = upstream.groups.iter().filter(|(value, _)| contains_group(upstream, &claimed, value));
        let keys = mapped.map(|(_, group)| state.group_key(group));
        keys.filter(|group| is_usable_group(state, group, NameClaimant::Automation)).map(str::to_owned).collect()
    }

    /// Returns the local groups named after the user's directory groups. A name without an exact match resolves to
    /// its lowercase form if that group exists. A matching name must not grant the administrator or help desk role,
    /// so a role group is included only if `is_kept`. FreeIPA, for example, has its own group called `admins`.
    pub(in crate::login) fn directory_groups(
        &self,
        state: &View,
        upstream: &Upstream,
        is_kept: impl Fn(&str) -> bool,
    ) -> BTreeSet<String> {
        if !is_directory(state, upstream) {
            return BTreeSet::new();
        }
        let local_name = |name: &str| {
            let lower = name.to_lowercase();
            let use_lower = state.get::<Group>(name).is_none() && state.get::<Group>(&lower).is_some();
            if use_lower { lower } else { name.to_owned() }
        };
        let role_groups = [state.admin_group(), state.helper_group()].map(|group| group.to_lowercase());
        let is_role_group = |name: &String| role_groups.contains(&name.to_lowercase()) && !is_kept(name);
        // A claim mapping may send `x/admins` as `admins`, so only an administrator creates such a group.
        let is_lookalike =
            |name: &str| state.get::<Group>(name).is_none() && state.maps_to_role_group(name) && !is_kept(name);
        let is_ordinary = |name: &String| {
            !is_role_group(name) && !is_lookalike(name) && is_usable_group(state, name, NameClaimant::Provider(None))
        };
        // A directory group with the same name must not bypass the HBAC rules.
        let hbac = upstream.hbac_group().map(|group| state.group_key(group));
        let own = self.list_claim(ExternalIdentity::OWN_GROUPS).into_iter().map(local_name).filter(is_ordinary);
        own.filter(|name| Some(name.as_str()) != hbac).collect_tree()
    }
}

/// Whether a group with this key exists or can be created.
fn is_usable_group(state: &View, name: &str, claimant: NameClaimant<'_>) -> bool {
    state.get::<Group>(name).is_some() || state.claim_name(Namespace::Groups, name, claimant).is_ok()
}

/// Whether a provider's list of groups contains this one. Only GitHub's names are case-insensitive.
fn contains_group(upstream: &Upstream, groups: &[&str], wanted: &str) -> bool {
    match upstream.protocol {
        UpstreamProtocol::GitHub => groups.iter().any(|group| group.eq_ignore_ascii_case(wanted)),
        UpstreamProtocol::OpenId | UpstreamProtocol::OAuth2 => groups.contains(&wanted),
    }
}

/// The changes that create those of a user's groups that do not exist. Members whom former groups of these names left
/// behind are removed.
fn create_missing_groups(state: &View, upstream: &Upstream, user: &str, wanted: &BTreeSet<String>) -> Vec<Change> {
    let missing: Vec<&str> =
        wanted.iter().map(String::as_str).filter(|group| state.get::<Group>(group).is_none()).collect();
    let group = Group { description: Some(format!("From {}", upstream.name)), ..Group::default() };
    let created = missing.iter().filter_map(|name| Change::put(*name, &group).ok());
    let own = Membership::id_prefix(user);
    let orphaned = state.memberships_in(&missing).filter(|id| !id.starts_with(&own));
    let aliases = missing.iter().flat_map(|name| state.alias_cells(Namespace::Groups, name)).map(Change::Remove);
    created.chain(orphaned.map(Change::remove::<Membership>)).chain(aliases).collect()
}

/// The change that records which groups an account gave its owner.
fn record_groups(
    upstream: &Upstream,
    account: &str,
    user: &str,
    sub: Sub,
    groups: BTreeSet<String>,
) -> Option<Change> {
    let granted =
        UpstreamIdentity { groups: Some(groups), ..UpstreamIdentity::new(user, sub, upstream.account_issuer()) };
    Change::put(UpstreamIdentity::groups_cell_id(account), &granted).ok()
}
