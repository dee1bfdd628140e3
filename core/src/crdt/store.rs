//! The replicated key-value store. Each write is identified by a dot (its author and sequence number), and concurrent
//! writes to a key are kept as siblings in one cell. The store's indexes are used to compute deltas, garbage-collect
//! removed cells and compare replicas. Conflict resolution and peers are handled elsewhere.
//!
//! Whether an op was seen is decided by the whole version vector, because its cell and context may have been dropped.
//! If the vector covers a write that is not in the store, that write was deleted.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::{Bound, RangeBounds};

use imbl::OrdSet;

use super::cell::{Cell, Op};
use super::clock::Hlc;
use super::compact_map::CompactMap;
use super::delta::{Changes, Delta};
use super::digest::{BUCKETS, BucketSums, Digest, Fingerprint, KeyHash};
use super::dot::{Dot, MAX_SEQ, ReplicaId};
use super::fault::DeltaFault;
use super::index::DotIndex;
use super::vector::VersionVector;
use crate::mutants::mutate;

/// A replicated map with removal. Cloning is O(1), and a clone is an immutable view.
///
/// Invariant: the version vector covers the GC floor and the context of every cell.
#[derive(Clone)]
pub struct DottedStore<K: Ord + Clone, V: Clone> {
    vector: VersionVector,
    gc_floor: VersionVector,
    cells: CompactMap<K, Cell<V>>,
    index: DotIndex<K>,
    /// The cells without siblings, sorted by the timestamp of their latest op, so that garbage collection scans only
    /// these.
    tombstones: OrdSet<(Hlc, K)>,
    digest: BucketSums,
}

impl<K: Ord + Clone, V: Clone> DottedStore<K, V> {
    /// An empty store.
    pub fn new() -> DottedStore<K, V> {
        DottedStore {
            vector: VersionVector::new(),
            gc_floor: VersionVector::new(),
            cells: CompactMap::new(),
            index: DotIndex::default(),
            tombstones: OrdSet::new(),
            digest: BucketSums::default(),
        }
    }

    /// The version vector: every op that this store has seen.
    pub fn vector(&self) -> &VersionVector {
        &self.vector
    }

    /// The GC floor: the join of the contexts of all dropped cells. A peer whose vector does not cover it needs a
    /// full sync.
    pub fn floor(&self) -> &VersionVector {
        &self.gc_floor
    }

    /// The cell of a key. It may be empty.
    pub fn get<Q>(&self, key: &Q) -> Option<&Cell<V>>
    where
        Q: Ord + ?Sized,
        K: std::borrow::Borrow<Q>,
    {
        self.cells.get(key)
    }

    /// Like `get`, for a key that cannot be borrowed from `K`.
    pub(crate) fn find(&self, key: &impl equivalent::Comparable<K>) -> Option<&Cell<V>> {
        self.cells.get(key)
    }

    /// The stored key that equals this one.
    pub(super) fn stored_key(&self, key: &K) -> Option<&K> {
        self.cells.get_entry(key).map(|(stored, _)| stored)
    }

    /// All cells sorted by key, including empty ones.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &Cell<V>)> + '_ {
        self.cells.iter()
    }

    /// The cells of a range of keys.
    pub fn range<'a, Q>(&'a self, range: impl RangeBounds<Q> + 'a) -> impl Iterator<Item = (&'a K, &'a Cell<V>)> + 'a
    where
        Q: Ord + ?Sized + 'a,
        K: std::borrow::Borrow<Q>,
    {
        self.cells.range(range)
    }

    /// The number of cells, including empty ones.
    pub fn len(&self) -> usize {
        self.cells.len()
    }

    /// Returns true if there are no cells, not even empty ones.
    pub fn is_empty(&self) -> bool {
        self.cells.is_empty()
    }

    /// The number of keys that have a sibling.
    pub fn live_len(&self) -> usize {
        self.cells.len() - self.tombstones.len()
    }

    /// The digest of all live siblings.
    pub fn root(&self) -> Digest {
        self.digest.root()
    }

    /// The digests of the buckets, into which siblings fall by the hash of their key. Their sum is the root.
    pub fn buckets(&self) -> [Digest; BUCKETS] {
        self.digest.digests()
    }

    /// The keys that changed in a way that this vector does not cover, sorted. A cell that was dropped since is not among them.
    pub fn uncovered_keys(&self, peer: &VersionVector) -> Vec<K> {
        self.index.uncovered_keys(&self.vector, peer).unwrap_or_else(|| {
            self.iter().filter(|(_, cell)| !cell.is_covered_by(peer)).map(|(key, _)| key.clone()).collect()
        })
    }

    /// Drops the empty cells that every member has acknowledged, and raises the GC floor by their contexts.
    /// `acknowledged` must contain the vector of *each* other member: one that is left out could bring back a value
    /// whose removal it never saw.
    pub fn drop_empty(&mut self, acknowledged: &[&VersionVector]) -> Vec<K> {
        self.drop_where(Bound::Unbounded, usize::MAX, |cell| {
            acknowledged.iter().all(|vector| cell.is_covered_by(vector))
        })
    }

    /// Drops the empty cells whose latest op is older than `horizon`, even if some members have not acknowledged
    /// them. Those members are then below the GC floor and need a full sync.
    pub fn drop_before_horizon(&mut self, horizon: Hlc) -> Vec<K> {
        self.drop_where(Bound::Excluded(horizon), usize::MAX, |_| true)
    }

    /// Drops at most `limit` empty cells: first as [`Self::drop_before_horizon`] does, then as [`Self::drop_empty`].
    pub(crate) fn drop_empty_batch(
        &mut self,
        horizon: Hlc,
        acknowledged: Option<&VersionVector>,
        limit: usize,
    ) -> Vec<K> {
        let mut dropped = self.drop_where(Bound::Excluded(horizon), limit, |_| true);
        if let Some(vector) = acknowledged {
            let room = limit - dropped.len();
            dropped.extend(self.drop_where(Bound::Unbounded, room, |cell| cell.is_covered_by(vector)));
        }
        dropped
    }

    fn drop_where(&mut self, until: Bound<Hlc>, limit: usize, stable: impl Fn(&Cell<V>) -> bool) -> Vec<K> {
        let is_old = |modified: &Hlc| (Bound::Unbounded, until).contains(modified);
        let mut dropped = Vec::new();
        for (modified, key) in self.tombstones.iter().take_while(|(modified, _)| is_old(modified)) {
            if dropped.len() == limit {
                break;
            }
            let cell = self.cells.get(key).expect("an empty cell is a cell");
            if cell.is_covered_by(&self.vector) && stable(cell) {
                dropped.push((*modified, key.clone(), cell.clone()));
            }
        }
        for (modified, key, cell) in &dropped {
            self.cells.remove(key);
            self.tombstones.remove(&(*modified, key.clone()));
            for dot in cell.context() {
                self.index.remove(dot, key);
                self.gc_floor.raise(dot.replica, dot.seq);
            }
        }
        dropped.into_iter().map(|(_, key, _)| key).collect()
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> DottedStore<K, V> {
    /// Restores a cell from disk. Returns false if the key already had a cell; the store must then be discarded.
    pub(super) fn restore_cell(&mut self, key: K, cell: Cell<V>) -> bool {
        let len_before = self.len();
        self.replace_cell(key, None, cell);
        self.len() > len_before
    }

    /// Restores the version vector and the GC floor.
    pub(super) fn restore_vector(&mut self, vector: &VersionVector, floor: &VersionVector) {
        self.advance_vector(vector, Some(floor));
    }

    /// Adds a cell's new siblings to the digest.
    fn add_to_digest(&mut self, hash: &KeyHash, cell: &Cell<V>, is_new: impl Fn(Dot) -> bool) {
        cell.siblings().filter(|new| is_new(new.dot)).for_each(|new| self.digest.add(hash, hash.hash_sibling(new)));
    }

    /// Closes an incarnation and all earlier ones of its node. Their values stay; what they wrote and this store never saw counts as seen.
    pub fn close(&mut self, replica: ReplicaId) {
        self.vector.raise(replica, MAX_SEQ);
    }

    /// Writes a value as `replica`. The value replaces every sibling that this store has for the key.
    pub fn write(&mut self, replica: ReplicaId, key: K, value: V, hlc: Hlc) -> Dot {
        self.apply_local_op(replica, key, Some(value), hlc)
    }

    /// Removes all siblings of a key as `replica`. If there are none, it does nothing and uses no dot.
    pub fn remove(&mut self, replica: ReplicaId, key: &K, hlc: Hlc) -> Option<Dot> {
        self.get(key)?.is_live().then(|| self.apply_local_op(replica, key.clone(), None, hlc))
    }

    fn apply_local_op(&mut self, replica: ReplicaId, key: K, value: Option<V>, hlc: Hlc) -> Dot {
        let last = self.vector.get(replica);
        let dot = replica.dot(last + 1);
        let before = self.cells.get(&key).cloned();
        let cell = Cell::with_local_op(before.as_ref(), Op { dot, hlc, value });
        self.vector.raise(replica, dot.seq);
        self.replace_cell(key, before, cell);
        dot
    }

    /// Merges a whole delta, or refuses all of it. Afterwards this store's vector covers the delta's vector.
    ///
    /// The store must still contain every op in [`DeltaCut::base`](super::DeltaCut::base), because the delta omits
    /// those ops.
    pub fn merge(&mut self, delta: Delta<K, V>) -> Result<Changes<K>, DeltaFault> {
        delta.validate()?;
        let mut changes = Changes::default();
        // Growing these lists by doubling would raise the peak memory of a joining node.
        changes.put.reserve_exact(delta.cells.len());
        changes.born.reserve_exact(delta.cells.len());
        if delta.full {
            self.apply_implied_removals(&delta, &mut changes);
        }
        for (key, theirs) in delta.cells {
            self.merge_cell(key, &theirs, &delta.vector, &mut changes);
        }
        // Raise the vector last. Otherwise `merge_cell` would treat the delta's new values as already seen and
        // removed.
        changes.advanced = self.advance_vector(&delta.vector, delta.full.then_some(&delta.floor));
        for key in &changes.put {
            let covered = self.cells.get(key).is_some_and(|cell| cell.is_covered_by(&self.vector));
            assert!(covered, "no context runs ahead of the vector");
        }
        Ok(changes)
    }

    /// Applies the removals that a full delta implies. Such a delta has all cells of its sender, so an op that the
    /// sender has seen and does not send was removed. Keys that the delta carries are left to `merge_cell`, which
    /// follows the same rule.
    fn apply_implied_removals(&mut self, delta: &Delta<K, V>, changes: &mut Changes<K>) {
        let carried: BTreeSet<&K> = delta.cells.iter().map(|(key, _)| key).collect();
        let seen = |dot| delta.vector.knows(dot);
        let removals: Vec<_> = self
            .cells
            .iter()
            .filter(|(key, _)| !carried.contains(key))
            .filter_map(|(key, cell)| Some((key.clone(), cell.clone(), cell.without_siblings(seen)?)))
            .collect();
        for (key, before, after) in removals {
            changes.record_change(&key, true, after.is_live());
            self.replace_cell(key, Some(before), after);
        }
    }

    fn merge_cell(&mut self, key: K, theirs: &Cell<V>, peer_vector: &VersionVector, changes: &mut Changes<K>) {
        let before = self.cells.get(&key).cloned();
        let empty_vector = VersionVector::new();
        let own_vector = mutate!(SeenMayComeBack, &self.vector, { &empty_vector });
        let merged = Cell::merge(before.as_ref(), theirs, |dot| own_vector.knows(dot), |dot| peer_vector.knows(dot));
        match &before {
            Some(before) if before.same_dots(&merged) => return,
            // The empty cell was already dropped here, and the peer's copy adds nothing new.
            None if !merged.is_live() && merged.is_covered_by(own_vector) => return,
            Some(_) | None => {}
        }
        changes.record_change(&key, before.as_ref().is_some_and(Cell::is_live), merged.is_live());
        self.replace_cell(key, before, merged);
    }

    fn advance_vector(&mut self, vector: &VersionVector, floor: Option<&VersionVector>) -> bool {
        let advanced = !self.vector.covers(vector) || floor.is_some_and(|floor| !self.gc_floor.covers(floor));
        self.vector.join(vector);
        if let Some(floor) = floor {
            self.gc_floor.join(floor);
        }
        advanced
    }

    /// Replaces a cell. Every change of a cell goes through here, so that the index, the list of empty cells and the
    /// digest stay correct.
    fn replace_cell(&mut self, key: K, before: Option<Cell<V>>, after: Cell<V>) {
        let hash = KeyHash::new(&key);
        if let Some(before) = &before {
            before
                .siblings()
                .filter(|old| after.sibling(old.dot).is_none())
                .for_each(|old| self.digest.subtract(&hash, hash.hash_sibling(old)));
            if !before.is_live() {
                self.tombstones.remove(&(before.last_modified(), key.clone()));
            }
            for dot in before.context() {
                if after.op_of(dot.replica).is_none_or(|op| op.dot != dot) {
                    self.index.remove(dot, &key);
                }
            }
        }
        let had_sibling = |dot: Dot| before.as_ref().is_some_and(|before| before.sibling(dot).is_some());
        self.add_to_digest(&hash, &after, |dot| !had_sibling(dot));
        if !after.is_live() {
            self.tombstones.insert((after.last_modified(), key.clone()));
        }
        for dot in after.context() {
            if before.as_ref().and_then(|before| before.op_of(dot.replica)).is_none_or(|op| op.dot != dot) {
                self.index.insert(dot, &key, self.cells.len());
            }
        }
        self.cells.insert(key, after);
    }

    /// Computes the digests from the cells again, to compare them with [`buckets`](Self::buckets).
    pub fn recompute_digests(&self) -> [Digest; BUCKETS] {
        let mut digest = BucketSums::default();
        for (key, cell) in self.iter() {
            let hash = KeyHash::new(key);
            cell.siblings().for_each(|sibling| digest.add(&hash, hash.hash_sibling(sibling)));
        }
        digest.digests()
    }

    /// Checks every invariant of this store by a scan of all cells. Meant for tests, simulations and the scrub.
    ///
    /// # Panics
    /// If an invariant is broken.
    pub fn assert_invariants(&self) {
        assert!(self.vector.covers(&self.gc_floor), "the floor runs ahead of the vector");
        let mut postings: Vec<(Dot, &K)> = Vec::new();
        let mut empty: Vec<(Hlc, &K)> = Vec::new();
        for (key, cell) in self.iter() {
            assert!(cell.is_covered_by(&self.vector), "a context runs ahead of the vector");
            postings.extend(cell.context().filter(|dot| !self.index.is_evicted(*dot)).map(|dot| (dot, key)));
            if !cell.is_live() {
                empty.push((cell.last_modified(), key));
            }
        }
        postings.sort_unstable();
        empty.sort_unstable();
        assert!(self.index.iter().eq(postings), "the index differs from the contexts");
        assert!(self.tombstones.iter().map(|(modified, key)| (*modified, key)).eq(empty), "the empty keys differ");
        assert!(self.buckets() == self.recompute_digests(), "the digest differs from the siblings");
    }
}

/// Shows sizes only, because values may be secret and a store may be large.
impl<K: Ord + Clone, V: Clone> fmt::Debug for DottedStore<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DottedStore")
            .field("vector", &self.vector)
            .field("gc_floor", &self.gc_floor)
            .field("cells", &self.len())
            .field("live", &self.live_len())
            .finish_non_exhaustive()
    }
}

impl<K: Ord + Clone, V: Clone> Default for DottedStore<K, V> {
    fn default() -> Self {
        DottedStore::new()
    }
}

impl<K: Clone> Changes<K> {
    fn record_change(&mut self, key: &K, was_live: bool, is_live: bool) {
        self.put.push(key.clone());
        match (was_live, is_live) {
            (false, true) => self.born.push(key.clone()),
            (true, false) => self.died.push(key.clone()),
            (true, true) | (false, false) => {}
        }
    }
}
