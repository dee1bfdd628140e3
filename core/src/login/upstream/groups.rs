//! Synchronizes a user's groups with their upstream account. For a group that the configuration maps, the provider
//! decides the user's membership, unless an administrator has removed it. A group named after a directory group may
//! have other members too: the directory removes only those that it added.

use std::collections::BTreeSet;

use super::{ExternalIdentity, is_directory};
use crate::compact::CollectTree;
use crate::config::{Upstream, UpstreamProtocol};
use crate::login::group_grants::{Grants, Listing, MappedGroups, grantor_of, is_usable_group};
use crate::request::Change;
use crate::state::{GrantRule, Group, GroupMapping, MembershipGrant, NameClaimant, Sub, UpstreamIdentity, View};

impl ExternalIdentity {
    /// The changes that put a user into the groups that the provider names, and take them out of the other groups that
    /// the provider manages.
    pub(in crate::login) fn membership_changes(
        &self,
        state: &View,
        upstream: &Upstream,
        user: &str,
        sub: Sub,
    ) -> Vec<Change> {
        // With too many groups for the provider to name, a group's absence does not mean that the user has left it.
        let listing = (!self.has_group_overage(upstream)).then(|| self.listing(state, upstream, user, sub));
        MappedGroups::new(state, user, sub).set_grants(listing.as_ref())
    }

    fn listing<'a>(&self, state: &'a View, upstream: &'a Upstream, user: &str, sub: Sub) -> Listing<'a> {
        let grantor = grantor_of(state, upstream);
        let account = UpstreamIdentity::id(upstream.account_issuer(), &self.subject);
        let mut grants = Grants::new();
        let mut grant = |group: String, rule: GrantRule| {
            let grant = MembershipGrant { grantor: grantor.to_string(), rule, basis: account.clone() };
            grants.entry(group).or_default().push(grant);
        };

        let is_local = state.is_overridden(&grantor);
        for (value, group) in self.matching_mappings(state, upstream) {
            grant(
                group,
                if is_local { GrantRule::LocalMapping } else { GrantRule::Mapping(GroupMapping::id(value)) },
            );
        }

        let managed = upstream.groups.iter().map(|(_, group)| group).chain(&upstream.managed_groups);
        let managed: BTreeSet<&str> = managed.map(|group| state.group_key(group)).collect_tree();
        // A group that has become a role group keeps the members that the directory added before.
        let is_kept = |group: &str| !managed.contains(group) && state.is_in_directory_namesake(user, sub, group);
        self.directory_groups(state, upstream, is_kept)
            .into_iter()
            .for_each(|it| grant(it, GrantRule::same_name(state)));

        let description = format!("From {}", upstream.name);
        Listing { grantor, grants, managed, description }
    }

    /// The groups that this user would receive at their first sign-in.
    pub(crate) fn initial_groups(&self, state: &View, upstream: &Upstream) -> BTreeSet<String> {
        self.directory_groups(state, upstream, |_| false)
            .into_iter()
            .chain(self.matching_mappings(state, upstream).into_iter().map(|(_, group)| group))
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

    /// The account's groups that the configuration maps, each with the key of the local group.
    fn matching_mappings<'a>(&self, state: &View, upstream: &'a Upstream) -> Vec<(&'a str, String)> {
        let claimed = self.list_claim(&upstream.groups_claim);
        let mapped = upstream.groups.iter().filter(|(value, _)| contains_group(upstream, &claimed, value));
        let pairs = mapped.map(|(value, group)| (value.as_str(), state.group_key(group).to_owned()));
        pairs.filter(|(_, group)| is_usable_group(state, group, NameClaimant::Automation)).collect()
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

/// Whether a provider's list of groups contains this one. Only GitHub's names are case-insensitive.
fn contains_group(upstream: &Upstream, groups: &[&str], wanted: &str) -> bool {
    match upstream.protocol {
        UpstreamProtocol::GitHub => groups.iter().any(|group| group.eq_ignore_ascii_case(wanted)),
        UpstreamProtocol::OpenId | UpstreamProtocol::OAuth2 => groups.contains(&wanted),
    }
}
