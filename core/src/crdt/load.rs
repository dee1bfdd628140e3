//! Builds a store from the cells that are read from disk, one by one.

use std::collections::{BTreeMap, VecDeque};

use super::cell::Cell;
use super::delta::check_bounds;
use super::digest::{Buckets, Digest, Fingerprint, KeyHash};
use super::dot::{MAX_SEQ, ReplicaId};
use super::fault::DeltaFault;
use super::store::DottedStore;
use super::vector::VersionVector;

/// A store that is being loaded.
pub struct Loading<K: Ord + Clone, V: Clone> {
    store: DottedStore<K, V>,
    order: Filling<(K, Cell<V>)>,
    /// For each replica its ops, with the keys that they changed.
    dots: BTreeMap<ReplicaId, Vec<(u64, K)>>,
    repeats_a_key: bool,
}

impl<K: Ord + Clone, V: Clone> Default for Loading<K, V> {
    fn default() -> Self {
        Loading { store: DottedStore::new(), order: Filling::default(), dots: BTreeMap::new(), repeats_a_key: false }
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> Loading<K, V> {
    /// Adds one cell. Cells that come sorted by key take the least memory.
    pub fn take(&mut self, key: K, cell: Cell<V>) {
        for dot in cell.context() {
            self.dots.entry(dot.replica).or_default().push((dot.seq, key.clone()));
        }
        if let Some((key, cell)) = self.order.next((key, cell)) {
            self.insert(key, cell);
        }
    }

    fn insert(&mut self, key: K, cell: Cell<V>) {
        self.repeats_a_key |= !self.store.restore(key, cell);
    }

    /// How many cells it took.
    pub fn len(&self) -> usize {
        self.store.len() + self.order.late.len()
    }

    /// Returns true if no cell was added yet.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The store with all these cells.
    ///
    /// # Errors
    /// If no store could have held them beside this vector and this floor.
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
        while let Some((key, cell)) = self.order.late.pop_front() {
            self.insert(key, cell);
        }
        if self.repeats_a_key {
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
            store.restore_index(replica, Filling::of(dots));
        }
        store.restore_vector(&vector, &floor);
        Ok(store)
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> FromIterator<(K, Cell<V>)> for Loading<K, V> {
    fn from_iter<T: IntoIterator<Item = (K, Cell<V>)>>(cells: T) -> Loading<K, V> {
        let mut loading = Loading::default();
        cells.into_iter().for_each(|(key, cell)| loading.take(key, cell));
        loading
    }
}

/// Reorders sorted items so that inserting them fills the leaves of a B-tree. In sorted order, each full leaf is split, and its first half
/// never grows again. So every other item is held back until its leaf has been split.
struct Filling<T> {
    late: VecDeque<T>,
    is_late: bool,
}

impl<T> Default for Filling<T> {
    fn default() -> Self {
        Filling { late: VecDeque::new(), is_late: false }
    }
}

impl<T> Filling<T> {
    /// How many items are held back: more than a leaf of [`imbl::OrdMap`] holds.
    const BEHIND: usize = 24;

    /// Takes the next item in sorted order, and returns the item to insert now, if any.
    fn next(&mut self, thing: T) -> Option<T> {
        self.is_late = !self.is_late;
        if self.is_late {
            return Some(thing);
        }
        self.late.push_back(thing);
        if self.late.len() > Self::BEHIND { self.late.pop_front() } else { None }
    }

    /// All items of a sorted list, in the order in which to insert them.
    fn of(sorted: Vec<T>) -> impl Iterator<Item = T> {
        let (mut order, mut sorted) = (Filling::default(), sorted.into_iter());
        std::iter::from_fn(move || {
            loop {
                let Some(thing) = sorted.next() else { return order.late.pop_front() };
                if let Some(next) = order.next(thing) {
                    return Some(next);
                }
            }
        })
    }
}

/// Computes the digest and the context of a store from its cells, without keeping the cells.
#[derive(Default)]
pub struct Tally {
    digest: Buckets,
    context: VersionVector,
}

impl Tally {
    /// Adds one cell.
    pub fn add<K: Fingerprint, V: Fingerprint>(&mut self, key: &K, cell: &Cell<V>) {
        let hash = KeyHash::of(key);
        cell.siblings().for_each(|sibling| self.digest.add(&hash, hash.sibling(sibling)));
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
