//! Builds a store from the cells that are read from disk, one by one.

use std::collections::{BTreeMap, VecDeque};

use super::cell::Cell;
use super::delta::check_bounds;
use super::digest::{BucketSums, Digest, Fingerprint, KeyHash};
use super::dot::{MAX_SEQ, ReplicaId};
use super::fault::DeltaFault;
use super::store::DottedStore;
use super::vector::VersionVector;

/// A store that is being loaded.
pub struct StoreLoader<K: Ord + Clone, V: Clone> {
    store: DottedStore<K, V>,
    order: DenseInsertOrder<(K, Cell<V>)>,
    /// For each replica its ops, with the keys that they changed.
    dots: BTreeMap<ReplicaId, Vec<(u64, K)>>,
    has_duplicate_key: bool,
}

impl<K: Ord + Clone, V: Clone> Default for StoreLoader<K, V> {
    fn default() -> Self {
        StoreLoader {
            store: DottedStore::new(),
            order: DenseInsertOrder::default(),
            dots: BTreeMap::new(),
            has_duplicate_key: false,
        }
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> StoreLoader<K, V> {
    /// Adds one cell. Cells that come sorted by key take the least memory.
    pub fn add_cell(&mut self, key: K, cell: Cell<V>) {
        for dot in cell.context() {
            self.dots.entry(dot.replica).or_default().push((dot.seq, key.clone()));
        }
        if let Some((key, cell)) = self.order.next((key, cell)) {
            self.insert(key, cell);
        }
    }

    fn insert(&mut self, key: K, cell: Cell<V>) {
        self.has_duplicate_key |= !self.store.restore_cell(key, cell);
    }

    /// The number of cells added so far.
    pub fn len(&self) -> usize {
        self.store.len() + self.order.deferred.len()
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
        check_bounds(&vector, &floor)?;
        while let Some((key, cell)) = self.order.deferred.pop_front() {
            self.insert(key, cell);
        }
        if self.has_duplicate_key {
            return Err(DeltaFault::RepeatedKey);
        }
        let mut store = self.store;
        for (replica, mut dots) in self.dots {
            dots.sort_unstable_by_key(|(seq, _)| *seq);
            if dots.last().is_some_and(|(last, _)| !vector.knows(replica.dot(*last))) {
                return Err(DeltaFault::ContextBeyondVector);
            }
            if dots.windows(2).any(|pair| pair[0].0 == pair[1].0) {
                return Err(DeltaFault::RepeatedDot);
            }
            store.restore_index(replica, DenseInsertOrder::reorder(dots));
        }
        store.restore_vector(&vector, &floor);
        Ok(store)
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> FromIterator<(K, Cell<V>)> for StoreLoader<K, V> {
    fn from_iter<T: IntoIterator<Item = (K, Cell<V>)>>(cells: T) -> StoreLoader<K, V> {
        let mut loader = StoreLoader::default();
        cells.into_iter().for_each(|(key, cell)| loader.add_cell(key, cell));
        loader
    }
}

/// Reorders sorted items so that inserting them fills the leaves of a B-tree. In sorted order, each full leaf is split, and its first half
/// never grows again. So every other item is held back until its leaf has been split.
struct DenseInsertOrder<T> {
    deferred: VecDeque<T>,
    defer_next: bool,
}

impl<T> Default for DenseInsertOrder<T> {
    fn default() -> Self {
        DenseInsertOrder { deferred: VecDeque::new(), defer_next: false }
    }
}

impl<T> DenseInsertOrder<T> {
    /// How many items are held back: more than a leaf of [`imbl::OrdMap`] holds.
    const MAX_DEFERRED: usize = 24;

    /// Takes the next item in sorted order, and returns the item to insert now, if any.
    fn next(&mut self, item: T) -> Option<T> {
        self.defer_next = !self.defer_next;
        if self.defer_next {
            return Some(item);
        }
        self.deferred.push_back(item);
        if self.deferred.len() > Self::MAX_DEFERRED { self.deferred.pop_front() } else { None }
    }

    /// All items of a sorted list, in the order in which to insert them.
    fn reorder(sorted: Vec<T>) -> impl Iterator<Item = T> {
        let (mut order, mut sorted) = (DenseInsertOrder::default(), sorted.into_iter());
        std::iter::from_fn(move || {
            loop {
                let Some(item) = sorted.next() else { return order.deferred.pop_front() };
                if let Some(next) = order.next(item) {
                    return Some(next);
                }
            }
        })
    }
}

/// Computes the digest and the context of a store from its cells, without keeping the cells.
#[derive(Default)]
pub struct DigestBuilder {
    digest: BucketSums,
    context: VersionVector,
}

impl DigestBuilder {
    /// Adds one cell.
    pub fn add<K: Fingerprint, V: Fingerprint>(&mut self, key: &K, cell: &Cell<V>) {
        let hash = KeyHash::new(key);
        cell.siblings().for_each(|sibling| self.digest.add(&hash, hash.hash_sibling(sibling)));
        cell.context().for_each(|dot| self.context.raise(dot.replica, dot.seq));
    }

    /// The digest that a store with these cells has.
    pub fn root(&self) -> Digest {
        self.digest.root()
    }

    /// The join of the contexts of these cells.
    pub fn context(&self) -> &VersionVector {
        &self.context
    }
}
