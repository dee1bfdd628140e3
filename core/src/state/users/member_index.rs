//! Finds the members of a group. Membership cells are sorted by user, so they alone can only list a user's groups.
//!
//! Every view has this index, at 16 bytes per membership, because the replica needs it to create and delete groups and
//! to find administrators. Access checks read the cells instead.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;

use crate::crdt::{Cell, DottedStore};
use crate::state::merge::is_deleted;
use crate::state::store::chunked_set::ChunkedSet;
use crate::state::{CellId, CollectionValue, Membership, Profile, UserRange, Value, View};

/// The IDs of the membership cells of each group, whether the group exists or not. It shares the IDs with the cells, so
/// it takes 16 bytes for each membership.
#[derive(Clone, Default)]
pub(in crate::state) struct MemberIndex(OrdMap<Arc<str>, ChunkedSet<Arc<str>>>);

impl MemberIndex {
    pub(in crate::state) fn from_cells(cells: &DottedStore<CellId, Value>) -> MemberIndex {
        let mut by_group: BTreeMap<&str, Vec<&Arc<str>>> = BTreeMap::new();
        let from_first = cells.range(CellId::of::<Membership>("")..);
        for (key, cell) in from_first.take_while(|(key, _)| key.collection == Membership::COLLECTION) {
            if let Some((_, group)) = Membership::parse(&key.id).filter(|_| has_membership(cell)) {
                by_group.entry(group).or_default().push(&key.id);
            }
        }
        let mut index = MemberIndex::default();
        for (group, ids) in by_group {
            index.0.insert(group.into(), ChunkedSet::from_sorted(&ids));
        }
        index
    }

    /// Updates the index after a cell changed.
    pub(super) fn update_for_cell(&mut self, cells: &DottedStore<CellId, Value>, changed: &CellId) {
        if changed.collection != Membership::COLLECTION {
            return;
        }
        let Some((_, group)) = Membership::parse(&changed.id) else { return };
        if cells.get(changed).is_some_and(has_membership) {
            self.0.entry(group.into()).or_default().insert(changed.id.clone());
        } else if let Some(ids) = self.0.get_mut(group) {
            ids.remove(&changed.id);
            if ids.is_empty() {
                self.0.remove(group);
            }
        }
    }

    /// The IDs of a group's memberships whose login names sort after `after`, in order.
    pub(in crate::state) fn ids_after<'a>(
        &'a self,
        group: &str,
        after: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let bound: Arc<str> = Membership::id(after, group).into();
        self.0.get(group).map(|ids| ids.iter_after(&bound)).into_iter().flatten().map(|id| &**id)
    }

    /// The login names in a group's memberships within a range, in order.
    pub(super) fn users_in<'a>(&'a self, group: &str, range: &UserRange) -> impl Iterator<Item = &'a str> + use<'a> {
        let range = range.clone();
        let users = self.ids_after(group, &range.after).filter_map(Membership::parse).map(|(user, _)| user);
        users.take_while(move |user| !range.ends_before(user))
    }
}

fn has_membership(cell: &Cell<Value>) -> bool {
    cell.is_live() && !is_deleted(Membership::COLLECTION, cell)
}

impl View {
    /// The number of a group's memberships, including any that former owners of login names have left behind.
    pub fn membership_count(&self, group: &str) -> usize {
        self.aliases.member_index().0.get(group).map_or(0, ChunkedSet::len)
    }

    /// The login names after `after` that have a membership cell for this group, in order. Only [`View::is_member`]
    /// determines whether such a cell counts.
    pub(crate) fn possible_members<'a>(
        &'a self,
        group: &str,
        after: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        self.aliases.member_index().users_in(group, &UserRange::after(after))
    }

    /// The users in a group whose login names sort after `after`, in order.
    pub fn members_after<'a>(&'a self, group: &str, after: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.members_of(group, &UserRange::after(after))
            .filter(move |user| self.value(Profile::COLLECTION, user).is_some())
    }

    /// The users with a role who have a membership cell for this group. A user with both roles occurs twice.
    pub(crate) fn role_holders_in<'a>(&'a self, group: &'a str) -> impl Iterator<Item = &'a str> {
        let roles = [self.admin_group(), self.helper_group()].into_iter();
        let holders = roles.flat_map(move |role| self.members_of(role, &UserRange::after("")));
        holders.filter(move |user| self.value(Membership::COLLECTION, &Membership::id(user, group)).is_some())
    }
}
