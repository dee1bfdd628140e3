//! The index for equality and prefix searches. It may list a key that no longer matches, but never lacks one that does, so every
//! key that it returns is checked against the view.
//!
//! The index is not stored, and only a node that serves LDAP searches builds it.
//!
//! Equality uses it for `uid`, `cn`, `displayName`, `mail`, `entryUUID`, `uniqueIdentifier`, `entryDN`, `memberOf`,
//! `member` and `uniqueMember`, also inside `&` and `|`. Prefixes use it for `uid`, `cn`, `displayName`, `givenName`,
//! `sn` and `mail`.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;
use std::sync::Arc;

use imbl::OrdSet;

use super::entry::LdapEntryKind;
use crate::codec;
use crate::crdt::{Cell, VersionVector};
use crate::state::name::normalize_name;
use crate::state::prefix_index::{PrefixIndex, named_object};
use crate::state::{Alias, CellId, CollectionValue, FormerSubjects, Group, Namespace, Profile, Sub, Value, View};

/// Outdated postings are never removed, so the index is rebuilt when it has doubled and grown by this many.
const MIN_GROWTH_FOR_REBUILD: usize = 1024;

/// The field that an index term refers to.
#[derive(Clone, Copy, Hash)]
pub(super) enum IndexedField {
    UserName,
    FullName,
    Mail,
    UserUuid,
    GroupName,
    GroupUuid,
}

/// The hash of a field and its normalized value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct IndexTerm(u64);

impl IndexTerm {
    pub(super) fn new(field: IndexedField, value: &str) -> IndexTerm {
        let mut hasher = DefaultHasher::new();
        (field, value).hash(&mut hasher);
        IndexTerm(hasher.finish())
    }
}

/// A field whose values can be found by their prefixes.
#[derive(Clone, Copy)]
pub(super) enum PrefixField {
    /// The key and the aliases of a user or a group.
    Name,
    FullName,
    GivenName,
    FamilyName,
    Mail,
}

impl PrefixField {
    /// Puts the field's tag before a normalized value or prefix, so that all fields can share an index.
    pub(super) fn tag_value(self, value: &str) -> String {
        format!("{}{value}", self as u8)
    }
}

/// An index from attribute values to the keys of users and groups, shared by all apps. Cloning is O(1).
#[derive(Clone, Default)]
pub struct LdapIndex {
    /// The changes that the index includes.
    indexed_version: VersionVector,
    postings: OrdSet<(IndexTerm, Arc<str>)>,
    /// The number of postings after the last full build.
    built_len: usize,
    user_prefixes: PrefixIndex,
    group_prefixes: PrefixIndex,
}

impl LdapIndex {
    /// Whether the index can be used with this view.
    pub fn is_current(&self, view: &View) -> bool {
        self.indexed_version == *view.cells.vector()
    }

    /// The index for a later view. The cost depends on the number of changes, except for an occasional rebuild.
    #[must_use]
    pub fn updated(&self, view: &View) -> LdapIndex {
        let seen = view.cells.vector().clone();
        let has_grown = self.postings.len() > 2 * self.built_len + MIN_GROWTH_FOR_REBUILD
            || self.user_prefixes.needs_rebuild()
            || self.group_prefixes.needs_rebuild();
        // A view lacks earlier changes after the node has lost its database.
        if self.built_len == 0 || !seen.covers(&self.indexed_version) || has_grown {
            let [user_prefixes, group_prefixes] = [Namespace::Users, Namespace::Groups]
                .map(|namespace| view.build_prefix_index(namespace, |key| prefix_terms(view, namespace, key)));
            let mut index =
                LdapIndex { indexed_version: seen, user_prefixes, group_prefixes, ..LdapIndex::default() };
            view.cells.iter().for_each(|(id, cell)| index.index_cell(view, id, cell));
            return LdapIndex { built_len: index.postings.len(), ..index };
        }
        let mut index = LdapIndex { indexed_version: seen, ..self.clone() };
        for id in view.cells.uncovered_keys(&self.indexed_version) {
            if let Some(cell) = view.cells.get(&id) {
                index.index_cell(view, &id, cell);
            }
            if let Some((namespace, key)) = named_object(&id) {
                let is_user = namespace == Namespace::Users;
                let prefixes = if is_user { &mut index.user_prefixes } else { &mut index.group_prefixes };
                prefixes.add_names(&key, &prefix_terms(view, namespace, &key));
            }
        }
        index
    }

    /// The index of the values that [`PrefixField::tag_value`] returns.
    pub(super) fn prefix_index(&self, kind: LdapEntryKind) -> &PrefixIndex {
        if kind == LdapEntryKind::User { &self.user_prefixes } else { &self.group_prefixes }
    }

    /// The keys under a term that follow `after`, in order.
    pub(super) fn keys_after(
        &self,
        term: IndexTerm,
        after: &Arc<str>,
    ) -> impl Iterator<Item = Arc<str>> + Send + use<'_> {
        let postings = self.postings.range((Bound::Excluded((term, after.clone())), Bound::Unbounded));
        postings.take_while(move |(other, _)| *other == term).map(|(_, key)| key.clone())
    }

    /// Indexes all concurrent values, because the clock decides which of them counts. They are decoded here because the
    /// view would keep them in memory.
    fn index_cell(&mut self, view: &View, CellId { collection, id }: &CellId, cell: &Cell<Value>) {
        let mut add_posting = |field, value: &str, key: &Arc<str>| {
            self.postings.insert((IndexTerm::new(field, value), key.clone()));
        };
        for raw in cell.siblings().map(|sibling| sibling.value.raw()) {
            match *collection {
                Profile::COLLECTION => {
                    add_posting(IndexedField::UserName, &normalize_name(id), id);
                    let Profile { name, email, .. } = codec::from_cbor(raw).unwrap_or_default();
                    name.into_iter().for_each(|name| add_posting(IndexedField::FullName, &normalize_name(&name), id));
                    email
                        .into_iter()
                        .for_each(|address| add_posting(IndexedField::Mail, &normalize_name(&address), id));
                }
                Sub::COLLECTION => {
                    codec::from_cbor(raw)
                        .into_iter()
                        .for_each(|sub: Sub| add_posting(IndexedField::UserUuid, &sub.to_string(), id));
                }
                FormerSubjects::COLLECTION => {
                    if let Ok(FormerSubjects { public, by_app, .. }) = codec::from_cbor(raw) {
                        public
                            .iter()
                            .chain(by_app.values())
                            .for_each(|sub| add_posting(IndexedField::UserUuid, &normalize_name(sub), id));
                    }
                }
                Group::COLLECTION => {
                    add_posting(IndexedField::GroupName, &normalize_name(id), id);
                    add_posting(IndexedField::GroupUuid, &group_uuid(view, id), id);
                }
                Alias::COLLECTION => {
                    for (names, field) in
                        [(Namespace::Users, IndexedField::UserName), (Namespace::Groups, IndexedField::GroupName)]
                    {
                        if let Some((key, name)) = names.split_id(id) {
                            add_posting(field, name, &key.into());
                        }
                    }
                }
                _ => return,
            }
        }
    }
}

/// The tagged values that the entry of a user or a group can have, at any app and with any concurrent profile.
fn prefix_terms(view: &View, namespace: Namespace, key: &str) -> Vec<String> {
    let mut terms = Vec::new();
    let mut add = |field: PrefixField, values: &[&str]| {
        terms.extend(values.iter().map(|value| field.tag_value(&normalize_name(value))));
    };
    let mut names = view.stored_aliases(namespace, key);
    names.push(key);
    add(PrefixField::Name, &names);
    let cell = view.cells.get(&CellId::of::<Profile>(key)).filter(|_| namespace == Namespace::Users);
    for sibling in cell.into_iter().flat_map(Cell::siblings) {
        let profile: Profile = codec::from_cbor(sibling.value.raw()).unwrap_or_default();
        add(PrefixField::FullName, profile.name.as_deref().as_slice());
        add(PrefixField::GivenName, profile.given_name.as_deref().as_slice());
        add(PrefixField::FamilyName, profile.family_name.as_deref().as_slice());
        add(PrefixField::Mail, profile.email.as_deref().as_slice());
    }
    terms
}

/// Groups have no stored identifier, so this is a version 8 UUID (RFC 9562) of the key, which a rename does not change.
pub(super) fn group_uuid(view: &View, key: &str) -> String {
    Sub::derive_uuid("symbolon 2026 entryUUID of a group", &[&view.config.cluster, key]).to_string()
}
