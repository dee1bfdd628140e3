//! Names of cells: a collection and an id. Nothing here says what a cell holds.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use equivalent::{Comparable, Equivalent};

use crate::config::MAX_CELL_ID_BYTES;
use crate::crdt::Fingerprint;
use crate::state::{Collection, CollectionValue};

/// The name of one cell.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct CellId {
    /// Which collection.
    pub collection: Collection,
    /// Which member of it.
    pub id: Arc<str>,
}

impl CellId {
    /// The cell of `id` in `collection`.
    pub fn new(collection: Collection, id: impl Into<Arc<str>>) -> CellId {
        CellId { collection, id: id.into() }
    }

    /// The cell of a member of this type.
    pub fn of<T: CollectionValue>(id: impl Into<Arc<str>>) -> CellId {
        CellId::new(T::COLLECTION, id)
    }

    /// Whether peers accept this ID.
    pub(crate) fn is_within_limit(&self) -> bool {
        self.id.len() <= MAX_CELL_ID_BYTES
    }
}

/// A borrowed [`CellId`] with the same order, so that a lookup allocates nothing.
pub(in crate::state) struct CellName<'a>(pub Collection, pub &'a str);

impl Equivalent<CellId> for CellName<'_> {
    fn equivalent(&self, key: &CellId) -> bool {
        self.compare(key).is_eq()
    }
}

impl Comparable<CellId> for CellName<'_> {
    #[inline]
    fn compare(&self, key: &CellId) -> Ordering {
        // Most IDs differ in their first byte, which saves a call of `memcmp`.
        let head = |collection, id: &str| (collection, id.as_bytes().first().copied());
        head(self.0, self.1).cmp(&head(key.collection, &key.id)).then_with(|| self.1.cmp(&key.id))
    }
}

impl Ord for CellId {
    #[inline]
    fn cmp(&self, other: &CellId) -> Ordering {
        CellName(self.collection, &self.id).compare(other)
    }
}

impl PartialOrd for CellId {
    fn partial_cmp(&self, other: &CellId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for CellId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.collection.name(), self.id)
    }
}

impl Fingerprint for CellId {
    fn fingerprint(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&[self.collection.0]);
        sink(&(self.id.len() as u64).to_le_bytes());
        sink(self.id.as_bytes());
    }
}
