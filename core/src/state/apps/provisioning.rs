//! The ledger of outbound SCIM: what each app has confirmed. Every cell ID starts with its target's generation.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};

use crate::codec;
use crate::compact::CollectTree;
use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{Collection, CollectionValue, ProfileSource, Sub, SubjectOwnership, View};
use crate::time::Wall;

/// The maximum length of an ID that an app assigns.
const MAX_REMOTE_ID_BYTES: usize = 256;
/// The space for a record's unfinished restorations, which is enough for about 1,200 UUIDs.
const MAX_RESTORATION_BYTES: usize = 48 << 10;
/// The number of current and former names and addresses that a record keeps.
const MAX_KNOWN_NAMES: usize = 16;
pub(crate) const SEPARATOR: char = '\u{1f}';
/// Stands for an account's deactivation among the groups from which it is removed. No remote ID is empty.
pub(crate) const ACCOUNT_STATUS: &str = "";

/// The name of the mark that records the approval of a target's first run.
pub(crate) const STARTED_MARK: &str = "started";

/// Whether an account is active in the app, or is a member of a group there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(crate) enum Presence {
    #[default]
    #[n(0)]
    Absent,
    #[n(1)]
    Present,
    /// A request may have been sent, or nodes disagree.
    #[n(2)]
    InDoubt,
    /// In doubt, after a removal that the ledger does not explain. A partitioned member may have sent it.
    #[n(3)]
    Lost,
}

/// A user's account in one app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ProvisionedUser {
    #[n(0)]
    pub(crate) remote_id: Option<String>,
    /// This and `user_name` find an account whose creation was never confirmed, even after the user's deletion.
    #[n(1)]
    pub(crate) external_id: String,
    #[n(2)]
    pub(crate) user_name: String,
    #[n(3)]
    pub(crate) active: Presence,
    /// A hash of the confirmed attributes. `None` if they are in doubt.
    #[n(4)]
    pub(crate) digest: Option<u64>,
    /// Whether an email address was sent. Only such an address is ever removed.
    #[n(5)]
    pub(crate) has_email: bool,
    /// The memberships that are not absent, by the group's remote ID.
    #[n(6)]
    pub(crate) groups: BTreeMap<String, Presence>,
    /// When the app last confirmed `active`.
    #[n(7)]
    pub(crate) confirmed_at: Option<Wall>,
    /// Why the last attempt failed.
    #[n(8)]
    pub(crate) problem: Option<String>,
    /// Set if the app has accepted a removal, but refuses the reads that would confirm it.
    #[n(9)]
    pub(crate) unverified: Option<bool>,
    /// Set while an existing account with the user's name waits for an approval.
    #[n(10)]
    pub(crate) awaits_adoption: Option<bool>,
    /// Set if the user chose `user_name`. It is stored, because the search can follow the user's deletion.
    #[n(11)]
    pub(crate) has_chosen_name: Option<bool>,
    /// Set once a creation was sent, until the account is known: 409 after a conflict, and otherwise 0.
    #[n(12)]
    pub(crate) creation_status: Option<u16>,
    /// The verified address in a creation that caused a conflict. It may identify the existing account.
    #[n(13)]
    pub(crate) conflict_email: Option<String>,
    /// The fingerprints of the attributes that the app does not return as they were sent.
    #[n(14)]
    pub(crate) tolerated: Option<Vec<u64>>,
    /// The external ID that the account had before Symbolon's. Some apps keep it.
    #[n(15)]
    pub(crate) former_external_id: Option<String>,
    /// What interrupted removals of this account must still restore, by the group's remote ID.
    #[n(16)]
    pub(crate) restorations: Option<BTreeMap<String, Restoration>>,
    /// Set with `awaits_adoption` if only a conflict has shown the account, so that it must be removed by hand.
    #[n(17)]
    pub(crate) is_unlisted: Option<bool>,
    /// The groups that the account left while it may have been inactive. Some apps only hide such members.
    #[n(18)]
    pub(crate) groups_to_recheck: Option<BTreeSet<String>>,
    /// Set if the app has shown the account as active after its deactivation, so that a new one must be verified.
    #[n(19)]
    pub(crate) is_contradicted: Option<bool>,
    /// The hashes of the names and addresses that the user or the account has had, the latest last.
    #[n(20)]
    pub(crate) known_names: Option<Vec<u64>>,
    /// What `unverified` refers to: the remote IDs of groups, or [`ACCOUNT_STATUS`].
    #[n(21)]
    pub(crate) unverified_parts: Option<BTreeSet<String>>,
    /// The name in the app of the account that waits for its adoption.
    #[n(22)]
    pub(crate) found_name: Option<String>,
}

/// The other members of a group, which some apps remove together with the requested one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub(crate) struct Restoration {
    /// The remote IDs that were not added again yet.
    #[n(0)]
    pub members: Vec<String>,
    /// Whether a read has shown that the app removed them.
    #[n(1)]
    pub is_emptied: bool,
}

/// A group in one app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ProvisionedGroup {
    #[n(0)]
    pub(crate) remote_id: Option<String>,
    /// The confirmed name. `None` if it is in doubt.
    #[n(1)]
    pub(crate) name: Option<String>,
    /// Why the last attempt failed.
    #[n(2)]
    pub(crate) problem: Option<String>,
    /// The remote ID that the group had before it was deleted in the app.
    #[n(3)]
    pub(crate) lost_id: Option<String>,
}

impl ProvisionedGroup {
    /// The record of a group that the app no longer has.
    pub(crate) fn lost(remote_id: &str) -> ProvisionedGroup {
        ProvisionedGroup { lost_id: Some(remote_id.to_owned()), ..ProvisionedGroup::default() }
    }
}

/// An approval, a request or a status of a whole target. The cell's ID gives its meaning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ProvisioningMark {
    #[n(0)]
    pub(crate) at: Wall,
    /// The ID of the node that wrote it.
    #[n(1)]
    pub(crate) node: String,
    /// The number of approved removals.
    #[n(2)]
    pub(crate) removals: usize,
}

impl Presence {
    fn merge(self, other: Presence) -> Presence {
        match (self, other) {
            _ if self == other => self,
            (Presence::Lost, _) | (_, Presence::Lost) => Presence::Lost,
            _ => Presence::InDoubt,
        }
    }

    pub(crate) fn doubted(self) -> Presence {
        self.merge(Presence::InDoubt)
    }
}

impl ProvisionedUser {
    /// The ID has the login name, to find the records of a changed user, and the subject, because names are reused.
    pub(crate) fn id(generation: u64, user: &str, sub: Sub) -> String {
        format!("{}{sub}", ProvisionedUser::id_prefix(generation, user))
    }

    pub(crate) fn id_prefix(generation: u64, user: &str) -> String {
        format!("{}{SEPARATOR}", ledger_id(generation, user))
    }

    pub(crate) fn parse_id(id: &str) -> Option<(&str, Sub)> {
        let (user, sub) = id.split_once(SEPARATOR)?.1.split_once(SEPARATOR)?;
        Some((user, Sub::parse(sub)?))
    }

    pub(crate) fn membership(&self, group: &str) -> Presence {
        self.groups.get(group).copied().unwrap_or_default()
    }

    pub(crate) fn set_membership(&mut self, group: &str, presence: Presence) {
        match presence {
            Presence::Absent => self.groups.remove(group),
            _ => self.groups.insert(group.to_owned(), presence),
        };
        if matches!(presence, Presence::Absent | Presence::Present) {
            self.set_restoration(group, &Restoration::default());
        }
        if presence == Presence::Present {
            self.set_unverified(group, false);
        }
    }

    /// The removals that the app has accepted, but not shown. Earlier releases did not record which they are.
    pub(crate) fn unverified_removals(&self) -> BTreeSet<String> {
        match self.unverified {
            Some(true) => self.unverified_parts.clone().unwrap_or_else(|| [ACCOUNT_STATUS.to_owned()].collect_tree()),
            _ => BTreeSet::new(),
        }
    }

    /// Records whether the removal from a group, or [`ACCOUNT_STATUS`], is unverified.
    pub(crate) fn set_unverified(&mut self, part: &str, is_unverified: bool) {
        let mut parts = self.unverified_removals();
        let has_changed = if is_unverified { parts.insert(part.to_owned()) } else { parts.remove(part) };
        if has_changed {
            self.unverified = (!parts.is_empty()).then_some(true);
            self.unverified_parts = self.unverified.map(|_| parts);
        }
    }

    /// Adds hashes to `known_names`, and drops the oldest beyond the limit.
    pub(crate) fn remember_names(&mut self, names: Vec<u64>) {
        for name in names {
            let known = self.known_names.get_or_insert_default();
            if !known.contains(&name) {
                known.push(name);
                known.drain(..known.len().saturating_sub(MAX_KNOWN_NAMES));
            }
        }
    }

    /// Stores as many of the members as fit, starting with the first. Without members, it removes the entry.
    pub(crate) fn set_restoration(&mut self, group: &str, restoration: &Restoration) {
        let mut all = self.restorations.take().unwrap_or_default();
        all.retain(|other, _| other != group && self.groups.contains_key(other));
        // The header of a CBOR string has up to three bytes.
        let size = |id: &String| id.len() + 3;
        let mut bytes: usize = all.values().flat_map(|other| &other.members).map(size).sum();
        let fitting = restoration.members.iter().take_while(|id| {
            bytes += size(id);
            bytes <= MAX_RESTORATION_BYTES
        });
        let members = Vec::from_iter(fitting.cloned());
        if !members.is_empty() {
            all.insert(group.to_owned(), Restoration { members, is_emptied: restoration.is_emptied });
        }
        self.restorations = Some(all).filter(|all| !all.is_empty());
    }

    /// Records the status that the app has shown for the account.
    pub(crate) fn confirm(&mut self, active: Presence, now: Wall) {
        (self.active, self.confirmed_at) = (active, Some(now));
        self.set_unverified(ACCOUNT_STATUS, false);
        self.is_contradicted = None;
        for group in self.groups_to_recheck.take_if(|_| active == Presence::Present).into_iter().flatten() {
            self.groups.entry(group).or_insert(Presence::InDoubt);
        }
    }

    /// Removes what was stored to find the account.
    pub(crate) fn end_search(&mut self) {
        (self.awaits_adoption, self.creation_status, self.conflict_email) = (None, None, None);
        self.is_unlisted = None;
        self.found_name = None;
    }

    /// Records that the app no longer has the account.
    pub(crate) fn forget_account(&mut self) {
        (self.remote_id, self.digest, self.tolerated, self.former_external_id) = (None, None, None, None);
        self.groups.clear();
        (self.restorations, self.groups_to_recheck) = (None, None);
        (self.unverified, self.unverified_parts) = (None, None);
        if self.active == Presence::Present {
            self.active = Presence::Lost;
        }
    }

    /// Combines the records of two senders. The order in which the app applied their requests is unknown, so
    /// everything on which they disagree is in doubt.
    pub(crate) fn merge(mut self, mut other: ProvisionedUser) -> ProvisionedUser {
        self.remember_names(other.known_names.take().unwrap_or_default());
        other.unverified_removals().iter().for_each(|part| self.set_unverified(part, true));

        let is_same = self.remote_id == other.remote_id;
        let is_unknown = is_same && self.remote_id.is_none();
        let merge = |one: Presence, other| if is_same { one.merge(other) } else { one.merge(other).doubted() };
        let groups = self.groups.keys().chain(other.groups.keys());
        ProvisionedUser {
            groups: groups.map(|id| (id.clone(), merge(self.membership(id), other.membership(id)))).collect_tree(),
            active: merge(self.active, other.active),
            digest: self.digest.filter(|_| is_same && self.digest == other.digest),
            unverified: self.unverified,
            unverified_parts: self.unverified_parts,
            known_names: self.known_names,
            awaits_adoption: self.awaits_adoption.max(other.awaits_adoption).filter(|_| is_unknown),
            is_unlisted: self.is_unlisted.max(other.is_unlisted).filter(|_| is_unknown),
            found_name: self.found_name.max(other.found_name).filter(|_| is_unknown),
            groups_to_recheck: self
                .groups_to_recheck
                .into_iter()
                .chain(other.groups_to_recheck)
                .reduce(|a, b| &a | &b),
            is_contradicted: self.is_contradicted.max(other.is_contradicted),
            has_chosen_name: self.has_chosen_name.max(other.has_chosen_name),
            creation_status: self.creation_status.max(other.creation_status).filter(|_| is_unknown),
            conflict_email: self.conflict_email.max(other.conflict_email).filter(|_| is_unknown),
            tolerated: self.tolerated.max(other.tolerated),
            former_external_id: self.former_external_id.max(other.former_external_id),
            restorations: self.restorations.max(other.restorations),
            has_email: self.has_email || other.has_email,
            confirmed_at: self.confirmed_at.max(other.confirmed_at),
            remote_id: self.remote_id.max(other.remote_id),
            problem: self.problem.or(other.problem),
            external_id: self.external_id.max(other.external_id),
            user_name: self.user_name.max(other.user_name),
        }
    }
}

/// The ID of a target's cell. With an empty name, it is the prefix of all of them.
pub(crate) fn ledger_id(generation: u64, name: &str) -> String {
    format!("{generation:016x}{SEPARATOR}{name}")
}

/// Checks an ID from an app, which becomes a segment of a URL's path.
pub(crate) fn check_remote_id(id: &str) -> Result<(), Invalid> {
    if matches!(id, "" | "." | "..") {
        return Err(Invalid::new("id", "is required"));
    }
    check_text("id", id, MAX_REMOTE_ID_BYTES)
}

impl CollectionValue for ProvisionedUser {
    const COLLECTION: Collection = Collection(80);
    const NAME: &'static str = "provisioned_users";

    fn check(&self) -> Result<(), Invalid> {
        let groups = self.groups.keys().chain(self.groups_to_recheck.iter().flatten());
        self.remote_id.iter().chain(groups).try_for_each(|id| check_remote_id(id))
    }
}

impl CollectionValue for ProvisionedGroup {
    const COLLECTION: Collection = Collection(81);
    const NAME: &'static str = "provisioned_groups";

    fn check(&self) -> Result<(), Invalid> {
        self.remote_id.as_deref().map_or(Ok(()), check_remote_id)
    }
}

impl CollectionValue for ProvisioningMark {
    const COLLECTION: Collection = Collection(82);
    const NAME: &'static str = "provisioning_marks";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl View {
    pub(super) fn is_ledger_started(&self, generation: u64) -> bool {
        self.get::<ProvisioningMark>(&ledger_id(generation, STARTED_MARK)).is_some()
    }

    /// Whether a user chose their username: with an invitation, or at the provider whose sign-in created them.
    pub(crate) fn has_chosen_username(&self, name: &str) -> bool {
        self.user(name).is_some_and(|user| user.profile.has_chosen_username == Some(true))
            || self.creating_account(name).is_some()
                && !matches!(self.profile_source(name), Some(ProfileSource::Directory))
    }

    /// The merged record with this ID. It is decoded on every call, so that scans keep nothing in memory.
    pub(crate) fn provisioned_user(&self, id: &str) -> Option<ProvisionedUser> {
        let siblings = self.cell(ProvisionedUser::COLLECTION, id)?.siblings();
        let records = siblings.filter_map(|sibling| codec::from_cbor::<ProvisionedUser>(sibling.value.raw()).ok());
        let record = records.filter(|record| record.check().is_ok()).reduce(ProvisionedUser::merge)?;
        // After two copies of one person were merged, the remaining user must be able to adopt the other's account.
        let is_settled = record.active == Presence::Absent && record.groups.is_empty();
        let is_released = is_settled && self.is_merged_user(id);
        (!is_released).then_some(record)
    }

    /// Whether the user of this ledger ID was merged into another.
    pub(crate) fn is_merged_user(&self, id: &str) -> bool {
        ProvisionedUser::parse_id(id).is_some_and(|(user, sub)| {
            let is_replaced = || matches!(self.subject_ownership(&sub.to_string()), Some(SubjectOwnership::User(_)));
            if self.get::<Sub>(user) == Some(&sub) { self.is_merged_twin(user, sub) } else { is_replaced() }
        })
    }

    /// The merged record with this ID, or an empty one.
    pub(crate) fn provisioned_group(&self, id: &str) -> ProvisionedGroup {
        let siblings = self.cell(ProvisionedGroup::COLLECTION, id).into_iter().flat_map(Cell::siblings);
        let records = siblings.filter_map(|sibling| sibling.value.read::<ProvisionedGroup>()).cloned();
        let merged = records.reduce(|one, other| ProvisionedGroup {
            name: one.name.filter(|name| Some(name) == other.name.as_ref()),
            remote_id: one.remote_id.max(other.remote_id),
            problem: one.problem.or(other.problem),
            lost_id: one.lost_id.max(other.lost_id),
        });
        merged.unwrap_or_default()
    }
}
