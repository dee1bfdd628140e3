//! Builds a store from the cells that are read from disk, one by one.

use std::collections::BTreeMap;

use super::cell::Cell;
use super::delta::check_vector_bounds;
use super::digest::{BucketSums, Digest, Fingerprint, KeyHash};
use super::dot::{MAX_SEQ, ReplicaId};
use super::fault::DeltaFault;
use super::store::DottedStore;
use super::vector::VersionVector;

/// A store that is being loaded.
pub struct StoreLoader<K: Ord + Clone, V: Clone> {
    store: DottedStore<K, V>,
    /// The dots seen so far, as a sparse bitmap: one word for each replica and run of 64 sequence numbers.
    dots: BTreeMap<(ReplicaId, u64), u64>,
    /// The join of the cells' contexts.
    context: VersionVector,
    has_duplicate_dot: bool,
    has_duplicate_key: bool,
}

impl<K: Ord + Clone, V: Clone> Default for StoreLoader<K, V> {
    fn default() -> Self {
        StoreLoader {
            store: DottedStore::new(),
            dots: BTreeMap::new(),
            context: VersionVector::new(),
            has_duplicate_dot: false,
            has_duplicate_key: false,
        }
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> StoreLoader<K, V> {
    /// Adds one cell. Cells that come sorted by key take the least memory.
    pub fn add_cell(&mut self, key: K, cell: Cell<V>) {
        for dot in cell.context() {
            let (word, bit) = (self.dots.entry((dot.replica, dot.seq / 64)).or_default(), 1 << (dot.seq % 64));
            self.has_duplicate_dot |= *word & bit != 0;
            *word |= bit;
            self.context.raise(dot.replica, dot.seq);
        }
        self.has_duplicate_key |= !self.store.restore_cell(key, cell);
    }

    /// The key that equals this one, if it was added.
    pub(crate) fn stored_key(&self, key: &K) -> Option<&K> {
        self.store.stored_key(key)
    }

    /// The number of cells added so far.
    pub fn len(&self) -> usize {
        self.store.len()
    }

    /// Returns true if no cell was added yet.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Validates the cells and builds the store.
    ///
    /// # Errors
    /// Fails if a key or dot is repeated, or if the cells, vector and floor are inconsistent.
    pub fn finish(
        mut self,
        vector: VersionVector,
        mut floor: VersionVector,
    ) -> Result<DottedStore<K, V>, DeltaFault> {
        for (closed, _) in vector.iter().filter(|(_, seq)| *seq == MAX_SEQ) {
            // One entry is enough for the closed incarnations. It costs a full sync only for peers that do not know yet that they are closed.
            if floor.incarnations(closed.node).any(|replica| replica < closed) {
                floor.raise(closed, MAX_SEQ);
            }
        }
        check_vector_bounds(&vector, &floor)?;
        if self.has_duplicate_key {
            return Err(DeltaFault::RepeatedKey);
        }
        if !vector.covers(&self.context) {
            return Err(DeltaFault::ContextBeyondVector);
        }
        if self.has_duplicate_dot {
            return Err(DeltaFault::RepeatedDot);
        }
        self.store.restore_vector(&vector, &floor);
        Ok(self.store)
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> FromIterator<(K, Cell<V>)> for StoreLoader<K, V> {
    fn from_iter<T: IntoIterator<Item = (K, Cell<V>)>>(cells: T) -> StoreLoader<K, V> {
        let mut loader = StoreLoader::default();
        cells.into_iter().for_each(|(key, cell)| loader.add_cell(key, cell));
        loader
    }
}

/// Computes the digest and the context of a store from its cells, without keeping the cells.
#[derive(Default)]
pub(crate) struct DigestBuilder {
    digest: BucketSums,
    context: VersionVector,
}

impl DigestBuilder {
    /// Adds one cell.
    pub(crate) fn add<K: Fingerprint, V: Fingerprint>(&mut self, key: &K, cell: &Cell<V>) {
        let hash = KeyHash::new(key);
        cell.siblings().for_each(|sibling| self.digest.add(&hash, hash.hash_sibling(sibling)));
        cell.context().for_each(|dot| self.context.raise(dot.replica, dot.seq));
    }

    /// The digest that a store with these cells has.
    pub(crate) fn root(&self) -> Digest {
        self.digest.root()
    }

    /// The join of the contexts of these cells.
    pub(crate) fn context(&self) -> &VersionVector {
        &self.context
    }
}
