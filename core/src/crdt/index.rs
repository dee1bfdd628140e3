//! The index from dots to keys. It finds the cells that a vector does not cover without looking at any other cell.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::ops::Bound;

use imbl::{OrdMap, OrdSet};

use super::dot::{Dot, Incarnation, MAX_SEQ, ReplicaId};
use super::vector::VersionVector;

/// For each replica, the keys that it changed, sorted by the sequence number of its *latest* op on each key.
///
/// Earlier ops need no entry: a vector fails to cover a context exactly if, for some replica, it is below that
/// replica's greatest sequence number in the context.
#[derive(Clone)]
pub(super) struct DotIndex<K: Ord> {
    postings: OrdMap<ReplicaId, OrdSet<Posting<K>>>,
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
        DotIndex { postings: OrdMap::new() }
    }
}

impl<K: Ord + Clone> DotIndex<K> {
    pub(super) fn insert(&mut self, dot: Dot, key: K) {
        self.postings.entry(dot.replica).or_default().insert(Posting { seq: dot.seq, key });
    }

    /// All ops of one replica, each with its key.
    pub(super) fn load_replica(&mut self, replica: ReplicaId, ops: impl Iterator<Item = (u64, K)>) {
        self.postings.insert(replica, ops.map(|(seq, key)| Posting { seq, key }).collect());
    }

    pub(super) fn remove(&mut self, dot: Dot, key: &K) {
        let Some(postings) = self.postings.get_mut(&dot.replica) else { return };
        postings.remove(&Posting { seq: dot.seq, key: key.clone() });
        if postings.is_empty() {
            self.postings.remove(&dot.replica);
        }
    }

    /// The keys whose context `peer` does not cover, sorted. `held` is the vector of the store. Only replicas for
    /// which it is ahead of `peer` can have such keys, so the others are skipped.
    pub(super) fn uncovered_keys(&self, held: &VersionVector, peer: &VersionVector) -> Vec<K> {
        let mut keys = BTreeSet::new();
        for (replica, seq) in held.changes_since(peer) {
            // An entry that closes an incarnation stands for all earlier ones, too.
            let first = if seq == MAX_SEQ { Incarnation(0) } else { replica.incarnation };
            for (replica, postings) in self.postings.range(ReplicaId { incarnation: first, ..replica }..=replica) {
                let beyond = (Bound::Excluded(peer.get(*replica)), Bound::Unbounded);
                keys.extend(postings.range::<_, u64>(beyond).map(|posting| posting.key.clone()));
            }
        }
        keys.into_iter().collect()
    }

    /// Every dot with its key, to compare the index with the cells.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Dot, &K)> + '_ {
        self.postings
            .iter()
            .flat_map(|(replica, postings)| postings.iter().map(|posting| (replica.dot(posting.seq), &posting.key)))
    }
}
