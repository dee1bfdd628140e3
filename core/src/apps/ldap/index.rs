//! The index for equality searches. It may list a key that no longer matches, but never lacks one that does, so every
//! key that it returns is checked against the view.
//!
//! The index is not stored, and only a node that serves LDAP searches builds it.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;
use std::sync::Arc;

use imbl::OrdSet;

use crate::codec;
use crate::crdt::{Cell, VersionVector};
use crate::state::name::normalize_name;
use crate::state::{
    Alias, CellId, CollectionValue, FormerSubjects, Group, Membership, Namespace, Profile, Sub, Value, View,
};

/// Outdated postings are never removed, so the index is rebuilt when it has doubled and grown by this many.
const MIN_GROWTH: usize = 1024;

/// What a term is about.
#[derive(Clone, Copy, Hash)]
pub(super) enum Field {
    UserName,
    FullName,
    Mail,
    UserUuid,
    /// Leads from the key of a group to its members.
    Members,
    GroupName,
    GroupUuid,
}

/// The hash of a field and its normalized value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Term(u64);

impl Term {
    pub(super) fn of(field: Field, value: &str) -> Term {
        let mut hasher = DefaultHasher::new();
        (field, value).hash(&mut hasher);
        Term(hasher.finish())
    }
}

/// An index from attribute values to the keys of users and groups, shared by all apps. Cloning is O(1).
#[derive(Clone, Default)]
pub struct LdapIndex {
    /// The changes that the index includes.
    seen: VersionVector,
    postings: OrdSet<(Term, Arc<str>)>,
    /// The number of postings after the last full build.
    built_len: usize,
}

impl LdapIndex {
    /// Whether the index can be used with this view.
    pub fn is_current(&self, view: &View) -> bool {
        self.seen == *view.cells.vector()
    }

    /// The index for a later view. The cost depends on the number of changes, except for an occasional rebuild.
    #[must_use]
    pub fn updated(&self, view: &View) -> LdapIndex {
        let seen = view.cells.vector().clone();
        // A view lacks earlier changes after the node has lost its database.
        if self.built_len == 0 || !seen.covers(&self.seen) || self.postings.len() > 2 * self.built_len + MIN_GROWTH {
            let mut index = LdapIndex { seen, ..LdapIndex::default() };
            view.cells.iter().for_each(|(id, cell)| index.add(view, id, cell));
            return LdapIndex { built_len: index.postings.len(), ..index };
        }
        let mut index = LdapIndex { seen, ..self.clone() };
        for id in view.cells.uncovered(&self.seen) {
            if let Some(cell) = view.cells.get(&id) {
                index.add(view, &id, cell);
            }
        }
        index
    }

    /// The keys under a term that follow `after`, in order.
    pub(super) fn keys(&self, term: Term, after: &Arc<str>) -> impl Iterator<Item = Arc<str>> + Send + use<'_> {
        let postings = self.postings.range((Bound::Excluded((term, after.clone())), Bound::Unbounded));
        postings.take_while(move |(other, _)| *other == term).map(|(_, key)| key.clone())
    }

    /// Indexes all concurrent values, because the clock decides which of them counts. They are decoded here because the
    /// view would keep them in memory.
    fn add(&mut self, view: &View, CellId { collection, id }: &CellId, cell: &Cell<Value>) {
        let mut post = |field, value: &str, key: &Arc<str>| {
            self.postings.insert((Term::of(field, value), key.clone()));
        };
        for raw in cell.siblings().map(|sibling| sibling.value.raw()) {
            match *collection {
                Profile::COLLECTION => {
                    post(Field::UserName, &normalize_name(id), id);
                    let Profile { name, email, .. } = codec::from_cbor(raw).unwrap_or_default();
                    name.into_iter().for_each(|name| post(Field::FullName, &normalize_name(&name), id));
                    email.into_iter().for_each(|address| post(Field::Mail, &normalize_name(&address), id));
                }
                Sub::COLLECTION => {
                    codec::from_cbor(raw)
                        .into_iter()
                        .for_each(|sub: Sub| post(Field::UserUuid, &sub.to_string(), id));
                }
                FormerSubjects::COLLECTION => {
                    if let Ok(FormerSubjects { public, by_app, .. }) = codec::from_cbor(raw) {
                        public
                            .iter()
                            .chain(by_app.values())
                            .for_each(|sub| post(Field::UserUuid, &normalize_name(sub), id));
                    }
                }
                Membership::COLLECTION => {
                    if let Some((user, group)) = Membership::parse(id) {
                        post(Field::Members, group, &user.into());
                    }
                }
                Group::COLLECTION => {
                    post(Field::GroupName, &normalize_name(id), id);
                    post(Field::GroupUuid, &group_uuid(view, id), id);
                }
                Alias::COLLECTION => {
                    for (names, field) in [(Namespace::Users, Field::UserName), (Namespace::Groups, Field::GroupName)]
                    {
                        if let Some((key, name)) = names.parse(id) {
                            post(field, name, &key.into());
                        }
                    }
                }
                _ => return,
            }
        }
    }
}

/// Groups have no stored identifier, so this is a version 8 UUID (RFC 9562) of the key, which a rename does not change.
pub(super) fn group_uuid(view: &View, key: &str) -> String {
    Sub::derived("symbolon 2026 entryUUID of a group", &[&view.config.cluster, key]).to_string()
}
