//! Version vectors: the ops that a replica has seen, as one sequence number for each author. A vector never claims an
//! op that the replica has not seen.
//!
//! A node is a new author after each boot, so its authors would pile up. An entry of [`MAX_SEQ`] closes an incarnation and all earlier ones of its
//! node: every op of them counts as seen, and they need no entries of their own.
//!
//! Closing needs no acknowledgment, because a node has its own writes. Data is lost only if the node loses its disk,
//! and then writes in eight more incarnations before it syncs with a peer that has the lost data.
//!
//! A vector is an array rather than a persistent map, because it is compared in every round and grows slowly. Copying
//! it on write costs 32 KB for a thousand authors.

use std::cmp::Ordering;
use std::sync::Arc;

use super::dot::{Dot, MAX_SEQ, NodeId, ReplicaId};

/// For each author, the sequence number up to which every op was seen. Cloning is O(1); changing a shared vector
/// copies it.
///
/// Vectors are compared far more often than they grow. So the entries lie in one array, sorted by author.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VersionVector {
    entries: Arc<Vec<(ReplicaId, u64)>>,
}

impl VersionVector {
    /// An empty vector.
    pub fn new() -> VersionVector {
        VersionVector::default()
    }

    /// The sequence number of one author, or 0 if no op of that author was seen.
    pub fn get(&self, replica: ReplicaId) -> u64 {
        match self.position(replica) {
            Ok(at) => self.entries[at].1,
            // A closed incarnation may have no entry of its own. The entry that closes it then sorts directly after
            // it.
            Err(next) => self.entries.get(next).map_or(0, |entry| implied_seq(entry, replica)),
        }
    }

    fn position(&self, replica: ReplicaId) -> Result<usize, usize> {
        self.entries.binary_search_by(|(known, _)| known.cmp(&replica))
    }

    /// Returns true if this vector covers the op.
    pub fn knows(&self, dot: Dot) -> bool {
        self.get(dot.replica) >= dot.seq
    }

    /// Returns true if this vector covers every op that `other` covers.
    pub fn covers(&self, other: &VersionVector) -> bool {
        Arc::ptr_eq(&self.entries, &other.entries) || other.zip_with(self).all(|(_, seq, ours)| ours >= seq)
    }

    /// Takes the greater sequence number for each author.
    pub fn join(&mut self, other: &VersionVector) {
        if self.covers(other) {
            return;
        }
        if other.covers(self) {
            // Sharing the allocation lets later comparisons of the two vectors finish with a pointer check.
            *self = other.clone();
            return;
        }
        self.entries = Arc::new(merge_sorted(&self.entries, &other.entries));
    }

    /// Takes the lesser sequence number for each author, so that only ops covered by both remain.
    pub fn meet(&mut self, other: &VersionVector) {
        if !other.covers(self) {
            *self = self.zip_with(other).map(|(replica, ours, theirs)| (replica, ours.min(theirs))).collect();
        }
    }

    /// Raises one author's sequence number to `seq` and never lowers it. Raising to 0 adds no entry.
    pub fn raise(&mut self, replica: ReplicaId, seq: u64) {
        if seq <= self.get(replica) {
            return;
        }
        match self.position(replica) {
            Ok(at) => Arc::make_mut(&mut self.entries)[at].1 = seq,
            Err(at) => Arc::make_mut(&mut self.entries).insert(at, (replica, seq)),
        }
        if seq == MAX_SEQ {
            drop_closed(Arc::make_mut(&mut self.entries));
        }
    }

    /// The incarnations of one node that have an entry, from the earliest on.
    pub fn incarnations(&self, node: NodeId) -> impl Iterator<Item = ReplicaId> + '_ {
        let first = self.entries.partition_point(|(known, _)| known.node < node);
        self.entries[first..].iter().map(|(replica, _)| *replica).take_while(move |replica| replica.node == node)
    }

    /// The entries, sorted by author.
    pub fn iter(&self) -> impl Iterator<Item = (ReplicaId, u64)> + '_ {
        self.entries.iter().copied()
    }

    /// The number of authors with an entry.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns true if the vector covers no op.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The entries that are greater than those of `base`. Joined to `base`, they cover this vector.
    pub fn changes_since(&self, base: &VersionVector) -> Vec<(ReplicaId, u64)> {
        if Arc::ptr_eq(&self.entries, &base.entries) {
            return Vec::new();
        }
        self.zip_with(base).filter(|(_, seq, base)| seq > base).map(|(replica, seq, _)| (replica, seq)).collect()
    }

    /// An upper bound on the number of ops that this vector covers and `base` does not.
    pub(crate) fn count_ops_beyond(&self, base: &VersionVector) -> u64 {
        self.zip_with(base).map(|(_, seq, base)| seq.saturating_sub(base)).fold(0, u64::saturating_add)
    }

    /// Each entry of this vector with the other vector's sequence number for the same author. Takes one walk through
    /// both.
    fn zip_with<'a>(&'a self, other: &'a VersionVector) -> impl Iterator<Item = (ReplicaId, u64, u64)> + 'a {
        let mut others = &other.entries[..];
        self.entries.iter().map(move |(replica, seq)| {
            while let Some(((known, theirs), rest)) = others.split_first() {
                match known.cmp(replica) {
                    Ordering::Less => others = rest,
                    Ordering::Equal => return (*replica, *seq, *theirs),
                    Ordering::Greater => return (*replica, *seq, implied_seq(&(*known, *theirs), *replica)),
                }
            }
            (*replica, *seq, 0)
        })
    }
}

/// The sequence number that the next entry of a vector gives an incarnation without one of its own.
fn implied_seq((next, seq): &(ReplicaId, u64), replica: ReplicaId) -> u64 {
    if next.node == replica.node && *seq == MAX_SEQ { MAX_SEQ } else { 0 }
}

/// Drops the entries of closed incarnations from a sorted list.
fn drop_closed(entries: &mut Vec<(ReplicaId, u64)>) {
    let mut closed: Vec<ReplicaId> =
        entries.iter().filter(|(_, seq)| *seq == MAX_SEQ).map(|(replica, _)| *replica).collect();
    closed.dedup_by(|later, earlier| {
        let same = later.node == earlier.node;
        if same {
            *earlier = *later;
        }
        same
    });
    if !closed.is_empty() {
        let last = |replica: &ReplicaId| {
            let at = closed.binary_search_by_key(&replica.node, |last| last.node).ok()?;
            Some(closed[at])
        };
        entries.retain(|(replica, _)| last(replica).is_none_or(|last| *replica >= last));
    }
}

/// Merges two sorted lists. Each author keeps the greater sequence number.
fn merge_sorted(one: &[(ReplicaId, u64)], other: &[(ReplicaId, u64)]) -> Vec<(ReplicaId, u64)> {
    let mut entries = Vec::with_capacity(one.len().max(other.len()));
    let (mut one, mut other) = (one.iter().peekable(), other.iter().peekable());
    loop {
        let next = match (one.peek(), other.peek()) {
            (Some(ours), Some(theirs)) => match ours.0.cmp(&theirs.0) {
                Ordering::Less => one.next().copied(),
                Ordering::Greater => other.next().copied(),
                Ordering::Equal => one.next().copied().max(other.next().copied()),
            },
            (Some(_), None) => one.next().copied(),
            (None, _) => other.next().copied(),
        };
        let Some(entry) = next else {
            drop_closed(&mut entries);
            return entries;
        };
        entries.push(entry);
    }
}

impl FromIterator<(ReplicaId, u64)> for VersionVector {
    /// An author that occurs more than once keeps the greatest sequence number.
    fn from_iter<I: IntoIterator<Item = (ReplicaId, u64)>>(entries: I) -> VersionVector {
        let mut entries: Vec<_> = entries.into_iter().filter(|(_, seq)| *seq > 0).collect();
        if !entries.is_sorted_by(|before, after| before.0 < after.0) {
            // Sort in descending order, so that deduplication keeps each author's greatest sequence number.
            entries.sort_unstable_by(|one, other| other.cmp(one));
            entries.dedup_by_key(|(replica, _)| *replica);
            entries.reverse();
        }
        drop_closed(&mut entries);
        VersionVector { entries: Arc::new(entries) }
    }
}

impl Extend<(ReplicaId, u64)> for VersionVector {
    /// Inserts the first few entries one by one and joins the rest at once, because each insertion moves all later
    /// entries.
    fn extend<I: IntoIterator<Item = (ReplicaId, u64)>>(&mut self, entries: I) {
        const MAX_SINGLE_INSERTS: usize = 16;
        let mut entries = entries.into_iter();
        entries.by_ref().take(MAX_SINGLE_INSERTS).for_each(|(replica, seq)| self.raise(replica, seq));
        let rest: VersionVector = entries.collect();
        if !rest.is_empty() {
            self.join(&rest);
        }
    }
}
