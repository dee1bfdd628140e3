//! Records of merged users, and the conflicts that suspend a user until an administrator decides.
//!
//! A merge copies the duplicate's restrictions, and records the restricting writes that it saw. Any other such write was
//! concurrent with the merge. Nothing repairs that: reads treat the remaining user as disabled. The same applies to
//! *twins*, the users that separated nodes created for one external account.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdSet;
use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use super::scim_records::parse_id_entry;
use crate::compact::CollectTree;
use crate::crdt::{Cell, Dot, VersionVector};
use crate::fault::Invalid;
use crate::state::text::check_name;
use crate::state::{
    AppDenial, CellId, Collection, CollectionValue, Membership, Namespace, OffboardingSchedule, RevocationMark,
    ScimFact, ScimLookup, ScimMark, Sub, SubjectOwner, UpstreamIdentity, Value, View, WriteVector, status,
};

/// Separates the parts of the IDs of merges, denials and memberships. No name contains a control character.
const SEPARATOR: char = '\u{1f}';

const WITHDRAWAL_PREFIX: &str = "/withdrawn/";

/// The merge of a duplicate into a user, whose key begins the cell's ID. It outlasts both users. A user whom a SCIM
/// source has deleted counts as a duplicate of the one that it creates in their place.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct UserMerge {
    /// The subject identifier of the user who remains.
    #[n(0)]
    pub(crate) sub: Sub,
    /// The duplicate's key.
    #[n(1)]
    pub(crate) duplicate: String,
    #[n(2)]
    pub(crate) duplicate_sub: Sub,
    /// The duplicate's restricting writes that are accounted for, as a [`WriteVector`].
    #[n(3)]
    seen: ByteVec,
    /// The groups of a SCIM source that the user received from the duplicate.
    #[n(4)]
    pub(crate) groups: BTreeSet<String>,
}

/// Why a user is suspended.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UserConflict {
    /// The user with this key has the same external account. A merge resolves that.
    Twin(String),
    /// Another user with the same external account was deleted.
    DeletedTwin,
    /// The duplicate with this key was restricted on a node that had not received its merge.
    RestrictedDuplicate(String),
}

/// Finds the users who may have a conflict. Entries are never dropped, so each is checked against the cells.
#[derive(Clone, Debug, Default)]
pub(in crate::state) struct ConflictIndex {
    users: OrdSet<Arc<str>>,
    /// Users, each with an account that has had concurrent owners.
    shared_accounts: OrdSet<(Arc<str>, Arc<str>)>,
    /// The keys and subject identifiers of duplicates, each with the ID of a merge.
    duplicates: OrdSet<(Arc<str>, Arc<str>)>,
}

impl CollectionValue for UserMerge {
    const COLLECTION: Collection = Collection(122);
    const NAME: &'static str = "user_merges";

    fn check(&self) -> Result<(), Invalid> {
        check_name("duplicate", &self.duplicate)
    }
}

impl ScimMark {
    /// The ID of the mark that is rewritten whenever an administrator, a provider or the directory withdraws one of a
    /// user's mapped groups. The membership's own deletion marker does not last, so a merge could not rely on it.
    pub(crate) fn withdrawal_id(sub: Sub) -> String {
        format!("{WITHDRAWAL_PREFIX}{sub}")
    }
}

impl UserMerge {
    /// A merge that accounts for none of the duplicate's restrictions.
    pub fn new(sub: Sub, duplicate: &str, duplicate_sub: Sub) -> UserMerge {
        let duplicate = duplicate.to_owned();
        UserMerge { sub, duplicate, duplicate_sub, seen: Vec::new().into(), groups: BTreeSet::new() }
    }

    /// Whether the merge accounts for no restriction yet.
    pub(crate) fn is_new(&self) -> bool {
        self.seen.is_empty()
    }

    /// The same merge, into the user with this subject identifier.
    pub(crate) fn with_user(self, sub: Sub) -> UserMerge {
        UserMerge { sub, ..self }
    }

    /// The ID of the merge into the user with this key. Two keys may not fit in one ID.
    pub(crate) fn id(&self, user: &str) -> String {
        let hash = blake3::hash(format!("{} {} {}", self.sub, self.duplicate_sub, self.duplicate).as_bytes());
        format!("{user}{SEPARATOR}{}", &hash.to_hex()[..24])
    }

    fn seen(&self) -> VersionVector {
        WriteVector::from_bytes(&self.seen).unwrap_or_default().0
    }

    fn union(mut self, other: UserMerge) -> UserMerge {
        let mut seen = self.seen();
        seen.join(&other.seen());
        self.groups.extend(other.groups);
        UserMerge { seen: WriteVector(seen).to_bytes().into(), ..self }
    }
}

fn values_for<'a>(pairs: &'a OrdSet<(Arc<str>, Arc<str>)>, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let first: (Arc<str>, Arc<str>) = (key.into(), "".into());
    let key = first.0.clone();
    pairs.range(first..).take_while(move |(own, _)| *own == key).map(|(_, value)| &**value)
}

fn first_part(id: &str) -> &str {
    id.split_once(SEPARATOR).map_or(id, |(first, _)| first)
}

/// The key or the subject identifier of the user whom a write to this cell can restrict.
fn restricted_user(cell: &CellId) -> Option<&str> {
    match cell.collection {
        status::USERS | OffboardingSchedule::COLLECTION | AppDenial::COLLECTION | Membership::COLLECTION => {
            Some(first_part(&cell.id))
        }
        ScimMark::COLLECTION => cell.id.strip_prefix(WITHDRAWAL_PREFIX),
        _ => match RevocationMark::from_cell(cell)? {
            RevocationMark::User(user) => Some(user),
            _ => None,
        },
    }
}

impl View {
    /// Whether a user counts as disabled, because of a [conflict](UserConflict) or a
    /// [contested subject](View::contested_subject).
    pub(crate) fn is_contested(&self, user: &str, sub: Sub) -> bool {
        self.contested_subject(user, sub).is_some() || !self.user_conflicts(user).is_empty()
    }

    /// The conflicts that suspend a user.
    pub fn user_conflicts(&self, user: &str) -> BTreeSet<UserConflict> {
        let mut conflicts = BTreeSet::new();
        let is_listed = self.merges.user_conflicts.users.contains(user);
        let Some(&sub) = is_listed.then(|| self.get::<Sub>(user)).flatten() else { return conflicts };

        for account in self.shared_accounts(user) {
            conflicts.extend(self.account_conflicts(user, sub, account));
        }
        if let Some(record) = self.scim_record(Namespace::Users, user) {
            let copies = self.scim_matches(&record.source, Namespace::Users, ScimLookup::Id, &record.id);
            let twins = copies.into_iter().filter(|(key, _)| *key != user);
            conflicts.extend(twins.map(|(key, _)| UserConflict::Twin(key.to_owned())));
            conflicts.extend(self.is_retired(record).then_some(UserConflict::DeletedTwin));
        }
        let stale = self.merges_into(user, sub).into_iter().filter(|merge| self.is_stale(user, merge));
        conflicts.extend(stale.map(|merge| UserConflict::RestrictedDuplicate(merge.duplicate)));
        conflicts
    }

    /// The keys after `after` of the users who have a conflict, in order.
    pub fn users_with_conflicts<'a>(&'a self, after: &str) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
        self.users_with_possible_conflicts(after).filter(|user| !self.user_conflicts(user).is_empty())
    }

    pub(crate) fn users_with_possible_conflicts<'a>(
        &'a self,
        after: &str,
    ) -> impl Iterator<Item = &'a Arc<str>> + use<'a> {
        let after: Arc<str> = after.into();
        self.merges.user_conflicts.users.range(after.clone()..).filter(move |user| **user != after)
    }

    /// Whether a conflict suspends a user who is not disabled anyway.
    pub fn is_suspended_user(&self, user: &str) -> bool {
        !self.user_conflicts(user).is_empty() && !self.is_denied(status::USERS, user)
    }

    /// The IDs of a user's accounts that may have other owners.
    pub(crate) fn shared_accounts<'a>(&'a self, user: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        values_for(&self.merges.user_conflicts.shared_accounts, user)
    }

    /// The concurrent links of an account.
    pub(crate) fn account_links(&self, account: &str) -> Vec<&UpstreamIdentity> {
        let siblings = self.cell(UpstreamIdentity::COLLECTION, account).into_iter().flat_map(Cell::siblings);
        siblings.filter_map(|sibling| sibling.value.read::<UpstreamIdentity>()).filter(|it| !it.is_removed).collect()
    }

    /// The conflicts with the account's other owners, if it has created one of the two. Users who only link one account
    /// concurrently have none, and the earliest keeps it.
    pub(crate) fn account_conflicts(&self, user: &str, sub: Sub, account: &str) -> Vec<UserConflict> {
        let is_own = |link: &&UpstreamIdentity| link.user == user && link.sub == sub;
        let (own, others): (Vec<_>, Vec<_>) = self.account_links(account).into_iter().partition(is_own);
        if own.is_empty() {
            return Vec::new();
        }

        let has_absorbed = |user: &str, sub: Sub, other: Sub| {
            self.merges_into(user, sub).iter().any(|merge| merge.duplicate_sub == other)
        };
        let is_created = |user: &str, sub: Sub| !self.profile_source_records(account, user, sub).is_empty();
        let twins = others.into_iter().filter(|other| {
            other.sub == sub
                || is_created(user, sub)
                || is_created(&other.user, other.sub)
                || has_absorbed(user, sub, other.sub)
                || has_absorbed(&other.user, other.sub, sub)
        });
        let mut conflicts = Vec::from_iter(twins.map(|twin| match self.get::<Sub>(&twin.user) == Some(&twin.sub) {
            true => UserConflict::Twin(twin.user.clone()),
            false => UserConflict::DeletedTwin,
        }));

        // Twins with one key are one user, whose creation on one node survives a deletion on the other.
        conflicts.extend((own.len() > 1 && self.is_deleted_subject(sub)).then_some(UserConflict::DeletedTwin));
        conflicts
    }

    /// The merges into a user.
    pub(crate) fn merges_into(&self, user: &str, sub: Sub) -> Vec<UserMerge> {
        self.merge_ids(user).filter_map(|id| self.user_merge(id)).filter(|merge| merge.sub == sub).collect()
    }

    pub(in crate::state) fn merge_ids<'a>(&'a self, user: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let prefix = format!("{user}{SEPARATOR}");
        self.ids(UserMerge::COLLECTION, &prefix).map(|id| &**id).take_while(move |id| id.starts_with(&prefix))
    }

    fn user_merge(&self, id: &str) -> Option<UserMerge> {
        let siblings = self.cell(UserMerge::COLLECTION, id)?.siblings();
        siblings.filter_map(|sibling| sibling.value.read().cloned()).reduce(UserMerge::union)
    }

    /// The merges of which a user is the duplicate, each with the key of the user who remained.
    pub(crate) fn merges_of_duplicate<'a>(
        &'a self,
        duplicate: &'a str,
        sub: Sub,
    ) -> impl Iterator<Item = (&'a str, UserMerge)> {
        let ids = values_for(&self.merges.user_conflicts.duplicates, duplicate);
        let merges = ids.filter_map(|id| Some((first_part(id), self.user_merge(id)?)));
        merges.filter(move |(_, merge)| merge.duplicate == duplicate && merge.duplicate_sub == sub)
    }

    /// The enabled or disabled users into whom a twin was merged, and who have its subject identifier.
    pub(crate) fn surviving_twins<'a>(&'a self, duplicate: &'a str, sub: Sub) -> impl Iterator<Item = &'a str> {
        let twins = self.merges_of_duplicate(duplicate, sub).filter(move |(_, merge)| merge.sub == sub);
        twins.map(|(user, _)| user).filter(move |user| self.get::<Sub>(user) == Some(&sub))
    }

    /// Whether a user is disabled, and has left their subject identifier to a twin.
    pub(crate) fn is_merged_twin(&self, user: &str, sub: Sub) -> bool {
        self.surviving_twins(user, sub).next().is_some() && self.is_denied(status::USERS, user)
    }

    /// The cells whose writes restrict a merge's duplicate.
    fn restricting_cells(&self, merge: &UserMerge) -> Vec<CellId> {
        let duplicate = merge.duplicate.as_str();
        let mut cells = vec![RevocationMark::User(duplicate).cell(), CellId::of::<OffboardingSchedule>(duplicate)];
        cells.push(CellId::of::<ScimMark>(ScimMark::withdrawal_id(merge.duplicate_sub)));
        cells.extend(self.is_denied(status::USERS, duplicate).then(|| CellId::new(status::USERS, duplicate)));
        // Twins have one subject identifier, and so share their denials.
        if merge.duplicate_sub != merge.sub {
            let apps = self.denied_clients(merge.duplicate_sub);
            cells.extend(apps.map(|app| CellId::of::<AppDenial>(AppDenial::id(merge.duplicate_sub, app))));
        }
        cells
    }

    fn writes_of<'a>(&'a self, cell: &CellId) -> impl Iterator<Item = Dot> + use<'a> {
        self.live_writes(cell.collection, &cell.id)
    }

    /// Whether a cell has a write that a merge does not account for.
    pub(crate) fn is_unseen_by(&self, merge: &UserMerge, cell: &CellId) -> bool {
        let seen = merge.seen();
        self.writes_of(cell).any(|dot| !seen.knows(dot))
    }

    /// The groups that a user has from a duplicate who has since left them.
    pub(crate) fn groups_left_by_duplicate<'a>(&self, user: &str, merge: &'a UserMerge) -> Vec<&'a str> {
        let has_left = |group: &&str| {
            !self.is_manual_member(&merge.duplicate, merge.duplicate_sub, group) && self.is_member(user, group)
        };
        merge.groups.iter().map(String::as_str).filter(has_left).collect()
    }

    /// Whether a duplicate has a restriction that its merge into this user does not account for.
    pub(crate) fn is_stale(&self, user: &str, merge: &UserMerge) -> bool {
        self.restricting_cells(merge).iter().any(|cell| self.is_unseen_by(merge, cell))
            || !self.groups_left_by_duplicate(user, merge).is_empty()
    }

    /// The merge after accounting for all restrictions that the duplicate has now.
    pub(crate) fn renewed_merge(&self, mut merge: UserMerge) -> UserMerge {
        let mut seen = VersionVector::new();
        for dot in self.restricting_cells(&merge).iter().flat_map(|cell| self.writes_of(cell)) {
            seen.raise(dot.replica, dot.seq);
        }

        let is_kept = |group: &String| self.is_manual_member(&merge.duplicate, merge.duplicate_sub, group);
        merge.groups = merge.groups.iter().filter(|group| is_kept(group)).cloned().collect_tree();
        UserMerge { seen: WriteVector(seen).to_bytes().into(), ..merge }
    }

    /// The merges that a local change of this cell must renew, so that it does not look concurrent with them. Stale ones
    /// are left to an administrator. Call this before the change, and [`View::merge_renewal`] after it.
    pub(crate) fn merges_affected_by(&self, cell: &CellId) -> Vec<CellId> {
        let duplicates = &self.merges.user_conflicts.duplicates;
        let Some(duplicate) = (!duplicates.is_empty()).then(|| restricted_user(cell)).flatten() else {
            return Vec::new();
        };
        let is_current = |id: &&str| self.user_merge(id).is_some_and(|merge| !self.is_stale(first_part(id), &merge));
        values_for(duplicates, duplicate).filter(is_current).map(CellId::of::<UserMerge>).collect()
    }

    /// The value that renews a merge. `None` if nothing has changed.
    pub(crate) fn merge_renewal(&self, cell: &CellId) -> Option<Value> {
        let merge = self.user_merge(&cell.id)?;
        let renewed = self.renewed_merge(merge.clone());
        (renewed != merge).then(|| Value::of(&renewed).ok())?
    }

    /// Updates the index after a cell has changed.
    pub(in crate::state) fn index_user_conflicts(&mut self, cell: &CellId) {
        match cell.collection {
            UserMerge::COLLECTION => {
                let Some(merge) = self.user_merge(&cell.id) else { return };
                let index = &mut self.merges.user_conflicts;
                index.users.insert(first_part(&cell.id).into());
                for name in [merge.duplicate, merge.duplicate_sub.to_string()] {
                    index.duplicates.insert((name.into(), cell.id.clone()));
                }
            }
            // The collection's other cells have a control character in their IDs.
            UpstreamIdentity::COLLECTION if !cell.id.contains(SEPARATOR) => {
                if self.writes_of(cell).nth(1).is_none() {
                    return;
                }
                let users =
                    Vec::from_iter(self.account_links(&cell.id).into_iter().map(|it| Arc::<str>::from(&*it.user)));
                for user in users {
                    self.merges.user_conflicts.users.insert(user.clone());
                    self.merges.user_conflicts.shared_accounts.insert((user, cell.id.clone()));
                }
            }
            ScimMark::COLLECTION => {
                if let Some((source, id)) = parse_id_entry(&cell.id) {
                    self.index_scim_twins(source, id);
                }
            }
            // A peer that never had a deleted twin may not receive its removed index entry.
            SubjectOwner::COLLECTION => {
                let sources = Vec::from_iter(self.scim_source_names().map(str::to_owned));
                sources.iter().for_each(|source| self.index_scim_twins(source, &cell.id));
            }
            _ => {}
        }
    }

    fn index_scim_twins(&mut self, source: &str, id: &str) {
        let keys = self.scim_marks(ScimFact::Attribute(Namespace::Users, ScimLookup::Id), source, id);
        if keys.len() > 1 || !keys.is_empty() && self.has_scim_mark(&ScimFact::Retired.id(source, id, "")) {
            let keys = Vec::from_iter(keys.into_iter().map(Arc::<str>::from));
            self.merges.user_conflicts.users.extend(keys);
        }
    }
}
