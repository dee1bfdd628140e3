//! An index for user searches. It selects the ranges of the user list that may contain a match, and the search then
//! scans them. It may have false positives but no false negatives, so outdated names in it are harmless.
//!
//! The index is not stored, and replicas do not need it. Its owner updates it with each new view while it is in use.

use std::sync::Arc;

use super::member_index::MemberIndex;
use super::search::{searchable_names, word_suffixes};
use crate::crdt::VersionVector;
use crate::state::name::normalize_name;
use crate::state::prefix_index::{PrefixIndex, named_object};
use crate::state::{CollectionValue, Namespace, Profile, UserRange, View};

/// The user search index. It needs about 110 bytes for each user with a name and an email address, and less for
/// others.
pub struct UserIndex {
    /// The changes that the index includes.
    indexed_version: VersionVector,
    users: PrefixIndex,
    /// A search for users also suggests groups.
    groups: PrefixIndex,
    /// The member index of the latest view, with which it shares its memory.
    members: MemberIndex,
}

impl UserIndex {
    /// Indexes all users in a view.
    pub fn from_view(view: &View) -> UserIndex {
        let build = |namespace| view.build_prefix_index(namespace, |key| search_terms(view, namespace, key));
        UserIndex {
            indexed_version: view.cells.vector().clone(),
            users: build(Namespace::Users),
            groups: build(Namespace::Groups),
            members: view.aliases.member_index().clone(),
        }
    }

    /// Updates the index to a newer view. The cost depends on the number of changes.
    pub fn update(&mut self, view: &View) {
        let now = view.cells.vector();
        if self.indexed_version.covers(now) {
            return;
        }
        // The view lacks changes that the index includes, which means that a database was lost.
        if !now.covers(&self.indexed_version) {
            *self = UserIndex::from_view(view);
            return;
        }
        for (namespace, key) in view.cells.uncovered_keys(&self.indexed_version).iter().filter_map(named_object) {
            let index = if namespace == Namespace::Users { &mut self.users } else { &mut self.groups };
            index.add_names(&key, &search_terms(view, namespace, &key));
        }
        (self.indexed_version, self.members) = (now.clone(), view.aliases.member_index().clone());
    }

    /// Whether there were so many updates that the owner should replace the index with a new one.
    pub fn needs_rebuild(&self) -> bool {
        self.users.needs_rebuild() || self.groups.needs_rebuild()
    }

    /// Returns the ranges after the login name `after` that may contain users with this name in this group. An empty
    /// string matches all users.
    pub fn candidate_ranges(&self, typed: &str, group: &str, after: &str) -> Vec<UserRange> {
        if typed.is_empty() && group.is_empty() {
            return vec![UserRange::after(after)];
        }
        let has_member = |range: &UserRange| group.is_empty() || self.members.users_in(group, range).next().is_some();
        self.users.search(&[normalize_name(typed)]).ranges_after(after, has_member)
    }

    /// The keys of the groups in whose names a word may begin with this text, in order.
    pub fn candidate_groups(&self, typed: &str) -> Vec<Arc<str>> {
        self.groups.search(&[normalize_name(typed)]).keys_after("").collect()
    }
}

/// The normalized names of a user or a group, from each of their words on.
fn search_terms(view: &View, namespace: Namespace, key: &str) -> Vec<String> {
    let mut names = view.stored_aliases(namespace, key);
    match view.cell(Profile::COLLECTION, key).filter(|_| namespace == Namespace::Users) {
        Some(profile) => names.extend(searchable_names(key, profile)),
        None => names.push(key),
    }
    let mut terms = Vec::new();
    for name in names {
        terms.extend(word_suffixes(&normalize_name(name)).map(str::to_owned));
    }
    terms
}
