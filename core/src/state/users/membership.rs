//! Memberships, and the grants on which a mapped one depends. Each membership is a separate cell, so that two
//! administrators can add users to one group concurrently.
//!
//! A membership contains its grants, and every read checks that one of them is still *backed*. Removing a mapping, an
//! account or a source's group therefore ends the membership on each node that receives the removal, whatever was
//! written concurrently.

use std::collections::BTreeSet;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use crate::codec;
use crate::compact::CollectTree;
use crate::crdt::{Dot, Hlc};
use crate::fault::Invalid;
use crate::state::{
    Collection, CollectionValue, Credential, Group, GroupMapping, Namespace, ScimFact, ScimLookup, ScimMark,
    ScimRecord, SectionName, StoredSection, Sub, View, WriteVector,
};
use crate::time::Wall;

/// Separates user and group in the id of a membership. Neither name can contain it, since both are free of control
/// characters.
const SEPARATOR: char = '\u{1f}';

/// The membership of a user in a group. The id of the cell names both.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Membership {
    /// The subject identifier of the member. Memberships of older builds have none, and belong to the present owner of the login
    /// name.
    #[n(0)]
    pub sub: Option<Sub>,
    /// The grants, in order. A membership without this field is manual.
    #[n(1)]
    grants: Option<Vec<MembershipGrant>>,
    /// When the user joined, if an earlier write added them.
    #[n(2)]
    since: Option<Wall>,
    /// The earlier writes that added the user to a role group, as a [`WriteVector`]. Their links depend on these.
    #[n(3)]
    first_writes: Option<ByteVec>,
    /// True in a manual membership, unless an earlier release wrote it. That may have lost a mapped one's origin.
    #[n(4)]
    is_known_manual: Option<bool>,
    /// True in a manual membership that has ended an administrator's removal. The next grant replaces it.
    #[n(5)]
    is_reinstated: Option<bool>,
}

/// One reason for which a provider, the directory or a SCIM source has added a user to a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) struct MembershipGrant {
    /// The name of the grantor's settings section.
    #[n(0)]
    pub grantor: String,
    #[n(1)]
    pub rule: GrantRule,
    /// The ID of the user's external account, or the key of the source's group.
    #[n(2)]
    pub basis: String,
}

/// The rule by which a grantor assigns a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub(crate) enum GrantRule {
    /// The [`GroupMapping`] with this ID in the cluster's settings.
    #[n(0)]
    Mapping(#[n(0)] u64),
    /// A mapping in a node's own configuration. Other nodes cannot tell whether it still exists.
    #[n(1)]
    LocalMapping,
    /// A directory group in a mapped subtree has the same name.
    #[n(2)]
    SameName,
    /// Likewise, but the subtree is in a node's own configuration.
    #[n(3)]
    LocalSameName,
}

impl GrantRule {
    /// The rule by which this node's subtree mappings grant a group.
    pub fn same_name(state: &View) -> GrantRule {
        if state.is_overridden(&SectionName::Directory) { GrantRule::LocalSameName } else { GrantRule::SameName }
    }
}

/// Why a user belongs to a group.
#[derive(PartialEq, Eq)]
pub(crate) enum MembershipOrigin<'a> {
    Manual,
    /// The backed grants. Without any, the user is not a member.
    Granted(Vec<&'a MembershipGrant>),
}

impl Membership {
    /// A membership that does not depend on a mapping.
    pub fn manual(sub: Sub) -> Membership {
        Membership { sub: Some(sub), is_known_manual: Some(true), ..Membership::default() }
    }

    pub(crate) fn reinstated(sub: Sub) -> Membership {
        Membership { is_reinstated: Some(true), ..Membership::manual(sub) }
    }

    /// Whether a grant leaves this value unchanged.
    pub(crate) fn is_permanently_manual(&self) -> bool {
        self.grants.is_none() && self.is_reinstated.is_none()
    }

    pub(crate) fn granted(sub: Sub, grants: Vec<MembershipGrant>) -> Membership {
        Membership { sub: Some(sub), grants: Some(grants), ..Membership::default() }
    }

    pub(crate) fn grants(&self) -> Option<&[MembershipGrant]> {
        self.grants.as_deref()
    }

    /// The id of the cell of this user in this group.
    pub fn id(user: &str, group: &str) -> String {
        format!("{user}{SEPARATOR}{group}")
    }

    /// The common prefix of a user's membership IDs.
    pub(crate) fn id_prefix(user: &str) -> String {
        format!("{user}{SEPARATOR}")
    }

    /// Splits a cell ID into the user and the group.
    pub fn parse(id: &str) -> Option<(&str, &str)> {
        id.split_once(SEPARATOR)
    }
}

impl MembershipOrigin<'_> {
    /// Whether the user is a member, and only through grants.
    pub fn is_granted(&self) -> bool {
        matches!(self, MembershipOrigin::Granted(grants) if !grants.is_empty())
    }
}

impl ScimMark {
    /// The ID of the mark that keeps all mappings from restoring a removed membership. Twins share it.
    pub(crate) fn removal_id(sub: Sub, group: &str) -> String {
        format!("/removed/{sub}/{group}")
    }
}

impl MembershipGrant {
    pub fn is_by_source(&self) -> bool {
        self.grantor.starts_with("scim.")
    }
}

impl CollectionValue for Membership {
    const COLLECTION: Collection = Collection(12);
    const NAME: &'static str = "memberships";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }

    fn person(&self) -> Option<Sub> {
        self.sub
    }
}

impl View {
    /// Whether a user belongs to a group that exists.
    pub fn is_member(&self, user: &str, group: &str) -> bool {
        self.has_membership(user, group) && self.get::<Group>(group).is_some()
    }

    /// Like [`View::is_member`], but the group need not exist.
    pub(crate) fn has_membership(&self, user: &str, group: &str) -> bool {
        let origin = self.get::<Sub>(user).map(|sub| self.membership_origin(user, *sub, group));
        origin.is_some_and(|origin| origin != MembershipOrigin::Granted(Vec::new()))
    }

    /// The groups that a user belongs to and that exist, in order.
    pub fn groups_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.possible_groups(user).filter(move |group| self.is_member(user, group))
    }

    /// The groups for which a login name has a membership cell, whether that counts or not.
    pub(crate) fn possible_groups<'a>(&'a self, user: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let prefix = Membership::id_prefix(user);
        self.ids(Membership::COLLECTION, &prefix).map_while(move |id| id.strip_prefix(&prefix))
    }

    /// The concurrent values of a membership. There are none if one of them is a deletion marker.
    pub(crate) fn membership_values(&self, user: &str, sub: Sub, group: &str) -> Vec<&Membership> {
        let id = Membership::id(user, group);
        self.all_of_person::<Membership>(sub, &id).filter_map(|sibling| sibling.value.read()).collect()
    }

    /// Merges the concurrent values of a membership. A manual one wins.
    pub(crate) fn membership_origin(&self, user: &str, sub: Sub, group: &str) -> MembershipOrigin<'_> {
        let values = self.membership_values(user, sub, group);
        if values.iter().any(|value| value.grants.is_none()) {
            return MembershipOrigin::Manual;
        }
        if values.is_empty() || self.has_scim_mark(&ScimMark::removal_id(sub, group)) {
            return MembershipOrigin::Granted(Vec::new());
        }

        // A value that lacks a grant may have withdrawn it. But a source's groups are replicated, so the backing alone
        // decides about its grants.
        let lists = || values.iter().filter_map(|value| value.grants());
        let is_agreed = |grant: &MembershipGrant| grant.is_by_source() || lists().all(|list| list.contains(grant));
        let mut backed = Vec::new();
        for grant in lists().flatten() {
            if !backed.contains(&grant) && is_agreed(grant) && self.is_backed(user, sub, group, grant) {
                backed.push(grant);
            }
        }
        MembershipOrigin::Granted(backed)
    }

    /// Whether a grant's mapping exists, and the user still has its account, or is still in the source's group.
    pub(crate) fn is_backed(&self, user: &str, sub: Sub, group: &str, grant: &MembershipGrant) -> bool {
        let Some(grantor) = SectionName::parse(&grant.grantor) else { return false };
        let mapping = |id: u64| {
            self.group_mappings(&grantor).iter().find(|it| it.id == id && self.group_key(&it.group) == group)
        };

        match (&grantor, grant.rule) {
            (SectionName::ScimSource(source), GrantRule::Mapping(id)) => mapping(id).is_some_and(|mapping| {
                self.is_provisioned_by(source, user) && self.meets_mapping(source, mapping, user, sub, &grant.basis)
            }),
            (SectionName::ScimSource(_), _) => false,
            (_, GrantRule::Mapping(id)) if mapping(id).is_none() => false,
            (_, GrantRule::SameName) if self.lacks_directory_subtrees() => false,
            _ => self
                .last_upstream_identity(&grant.basis)
                .is_some_and(|link| !link.is_removed && link.user == user && link.sub == sub),
        }
    }

    /// Whether the cluster's directory was removed, or maps no subtree.
    pub(crate) fn lacks_directory_subtrees(&self) -> bool {
        match self.section(&SectionName::Directory) {
            Some(section) => section.settings.list("groups").iter().all(|item| item.contains(" = ")),
            None => self.cell(StoredSection::COLLECTION, &SectionName::Directory.to_string()).is_some(),
        }
    }

    /// The mappings that the cluster's settings have for a provider, the directory or a SCIM source.
    pub(crate) fn group_mappings(&self, grantor: &SectionName) -> &[GroupMapping] {
        self.section(grantor).map_or(&[], |section| &section.group_mappings)
    }

    /// Unlike [`View::scim_record`], this does not decode the record, which would then stay in memory.
    fn is_provisioned_by(&self, source: &str, user: &str) -> bool {
        let entry = |id: &str| ScimFact::Attribute(Namespace::Users, ScimLookup::Id).id(source, id, user);
        let ids = self.id_suffixes(ScimRecord::COLLECTION, Namespace::Users, user);
        ids.into_iter().any(|id| self.has_scim_mark(&entry(id)))
    }

    /// Whether a mapping names this group of its source, and the user belongs to that.
    pub(crate) fn meets_mapping(
        &self,
        source: &str,
        mapping: &GroupMapping,
        user: &str,
        sub: Sub,
        group: &str,
    ) -> bool {
        // A source's deletion leaves behind a concurrently created twin of the group.
        let is_named = |record: &ScimRecord| {
            record.source == source && record.matches_mapping(&mapping.upstream) && !self.is_retired(record)
        };
        self.is_manual_member(user, sub, group) && self.scim_record(Namespace::Groups, group).is_some_and(is_named)
    }

    /// A mapped membership meets no other mapping, because two mappings could then sustain each other.
    pub(crate) fn is_manual_member(&self, user: &str, sub: Sub, group: &str) -> bool {
        self.membership_values(user, sub, group).iter().any(|value| value.grants.is_none())
    }

    /// Whether a user belongs to a group because the directory has one with the same name.
    pub(crate) fn is_in_directory_namesake(&self, user: &str, sub: Sub, group: &str) -> bool {
        let MembershipOrigin::Granted(grants) = self.membership_origin(user, sub, group) else { return false };
        grants.iter().any(|grant| matches!(grant.rule, GrantRule::SameName | GrantRule::LocalSameName))
    }

    /// When a member joined a group.
    pub(crate) fn member_since(&self, user: &str, group: &str) -> Option<Wall> {
        let id = Membership::id(user, group);
        self.of_user::<Membership>(user, &id)?.since.or_else(|| self.written(Membership::COLLECTION, &id))
    }

    /// The writes that added a user to a group and are still in effect. Leaving and rejoining the group gives others.
    pub(crate) fn membership_writes(&self, user: &str, group: &str) -> Vec<Dot> {
        let id = Membership::id(user, group);
        let cell = self.cell(Membership::COLLECTION, &id).filter(|_| self.has_membership(user, group));

        let mut writes = Vec::new();
        for sibling in cell.into_iter().flat_map(|cell| cell.siblings()) {
            let first = sibling.value.read::<Membership>().and_then(|value| value.first_writes.as_ref());
            match first.and_then(|bytes| WriteVector::from_bytes(bytes)) {
                Some(first) => writes.extend(first.0.iter().map(|(replica, seq)| replica.dot(seq))),
                None => writes.push(sibling.dot),
            }
        }
        writes
    }

    /// Makes a new value continue the present membership, so that it restarts no grace period and ends no link.
    pub(crate) fn continued_membership(&self, user: &str, group: &str, value: Membership) -> Membership {
        let first_writes = self.confers_role(group).then(|| {
            let writes = self.membership_writes(user, group).into_iter();
            WriteVector(writes.map(|dot| (dot.replica, dot.seq)).collect()).to_bytes().into()
        });
        Membership { since: self.member_since(user, group), first_writes, ..value }
    }

    /// The users and groups of the memberships that need a review, because an earlier release wrote them as manual
    /// although a mapping may have granted them. Only those that no sign-in would end are listed.
    pub fn unreviewed_memberships(&self) -> impl Iterator<Item = (&str, &str)> {
        let groups = self.reviewed_groups().into_iter();
        let members = groups.flat_map(|group| self.possible_members(group, "").map(move |user| (user, group)));
        members.filter(|(user, group)| self.has_unknown_origin(user, group))
    }

    /// Whether this is one of the [`View::unreviewed_memberships`].
    pub(crate) fn needs_review(&self, user: &str, group: &str) -> bool {
        self.has_unknown_origin(user, group) && self.reviewed_groups().contains(group)
    }

    fn reviewed_groups(&self) -> BTreeSet<&str> {
        let sources = self.sections().filter(|(name, _)| matches!(name, SectionName::ScimSource(_)));
        let mapped = sources.flat_map(|(_, section)| &section.group_mappings).map(|it| self.group_key(&it.group));
        mapped.chain([self.admin_group(), self.helper_group()]).collect_tree()
    }

    /// Whether a mapping may have granted a membership that looks manual.
    fn has_unknown_origin(&self, user: &str, group: &str) -> bool {
        let Some(cell) = self.cell(Membership::COLLECTION, &Membership::id(user, group)) else { return false };
        // A listing must not keep every value in memory. Entries of the users file have the lowest timestamp.
        let values =
            || cell.siblings().filter_map(|it| Some((it.hlc, codec::from_cbor::<Membership>(it.value.raw()).ok()?)));
        let has_account = || {
            !self.upstream_identities(user).is_empty()
                || self.credential(user).is_some_and(Credential::is_in_directory)
                || self.scim_record(Namespace::Users, user).is_some()
        };

        values().any(|(_, value)| value.grants.is_none())
            && !values().any(|(hlc, value)| hlc == Hlc::LOWEST || value.is_known_manual.is_some())
            && self.is_member(user, group)
            && self.scim_record(Namespace::Groups, group).is_none()
            && has_account()
    }
}
