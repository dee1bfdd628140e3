//! An index from operation IDs (dots) to the keys that they changed. Given a peer's version vector, it finds the keys
//! to send without scanning the store.
//!
//! It keeps only each replica's most recent ops. A peer that lacks an older op lacks so many that
//! scanning the store costs little compared with sending them.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::ops::Bound;

use imbl::{OrdMap, OrdSet};

use super::dot::{Dot, Incarnation, MAX_SEQ, ReplicaId};
use super::vector::VersionVector;

/// The number of ops of each replica that the index keeps, however small the store is. It is low enough that
/// simulations evict ops too.
const MIN_POSTINGS: usize = 32;
/// A larger store keeps one op of each replica for this many cells. That bounds the cells scanned per missing op.
const CELLS_PER_POSTING: usize = 64;

/// For each replica, the keys that it changed, sorted by the sequence number of its *latest* op on each key.
///
/// Earlier ops need no entry: a vector fails to cover a context exactly if, for some replica, it is below that
/// replica's greatest sequence number in the context.
#[derive(Clone)]
pub(super) struct DotIndex<K: Ord> {
    postings: OrdMap<ReplicaId, OrdSet<Posting<K>>>,
    /// Ops that this vector covers may be missing from `postings`.
    evicted: VersionVector,
}

/// Sorted by sequence number, then by key. The key matters only if a malicious peer puts one dot into two cells: both
/// must still be found.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Posting<K> {
    seq: u64,
    key: K,
}

/// Lets a range start after a sequence number without naming a key. Comparing sequence numbers alone agrees with the
/// order of postings, except that postings with the same number are equal. So `Excluded` never skips a greater
/// number.
impl<K> Borrow<u64> for Posting<K> {
    fn borrow(&self) -> &u64 {
        &self.seq
    }
}

impl<K: Ord> Default for DotIndex<K> {
    fn default() -> Self {
        DotIndex { postings: OrdMap::new(), evicted: VersionVector::new() }
    }
}

impl<K: Ord + Clone> DotIndex<K> {
    /// Indexes an op, and evicts its replica's oldest one if there are too many for a store of `cell_count` cells.
    pub(super) fn insert(&mut self, dot: Dot, key: &K, cell_count: usize) {
        if self.is_evicted(dot) {
            return;
        }
        let postings = self.postings.entry(dot.replica).or_default();
        postings.insert(Posting { seq: dot.seq, key: key.clone() });
        if postings.len() > MIN_POSTINGS.max(cell_count / CELLS_PER_POSTING)
            && let Some(oldest) = postings.remove_min()
        {
            self.evicted.raise(dot.replica, oldest.seq);
        }
    }

    /// Returns true if this op is too old to be indexed.
    pub(super) fn is_evicted(&self, dot: Dot) -> bool {
        self.evicted.knows(dot)
    }

    pub(super) fn remove(&mut self, dot: Dot, key: &K) {
        let Some(postings) = self.postings.get_mut(&dot.replica) else { return };
        postings.remove(&Posting { seq: dot.seq, key: key.clone() });
        if postings.is_empty() {
            self.postings.remove(&dot.replica);
        }
    }

    /// The keys whose context `peer` does not cover, sorted. `local` is the vector of the store. Only replicas for
    /// which it is ahead of `peer` can have such keys, so the others are skipped. `None` if `peer` lacks an
    /// evicted op.
    pub(super) fn uncovered_keys(&self, local: &VersionVector, peer: &VersionVector) -> Option<Vec<K>> {
        if !peer.covers(&self.evicted) {
            return None;
        }
        let mut keys = BTreeSet::new();
        for (replica, seq) in local.changes_since(peer) {
            // An entry that closes an incarnation stands for all earlier ones, too.
            let first = if seq == MAX_SEQ { Incarnation(0) } else { replica.incarnation };
            for (replica, postings) in self.postings.range(ReplicaId { incarnation: first, ..replica }..=replica) {
                let beyond = (Bound::Excluded(peer.get(*replica)), Bound::Unbounded);
                keys.extend(postings.range::<_, u64>(beyond).map(|posting| posting.key.clone()));
            }
        }
        Some(keys.into_iter().collect())
    }

    /// Every dot that is not evicted, with its key, to compare the index with the cells.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Dot, &K)> + '_ {
        self.postings
            .iter()
            .flat_map(|(replica, postings)| postings.iter().map(|posting| (replica.dot(posting.seq), &posting.key)))
            .filter(|(dot, _)| !self.is_evicted(*dot))
    }
}
