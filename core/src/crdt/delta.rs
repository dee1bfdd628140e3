//! Computes deltas: the changes that a peer lacks. A delta is computed ("cut") from one immutable snapshot of the
//! store, sent in parts and merged atomically. This module is independent of the transport.

use std::ops::Bound;

use super::cell::Cell;
use super::digest::Fingerprint;
use super::dot::MAX_SEQ;
use super::fault::DeltaFault;
use super::store::DottedStore;
use super::vector::VersionVector;

/// A cut of at most this many cells always lists their keys.
const SMALL_CUT_CELLS: usize = 512;

/// A delta for one peer, cut from one view of the store. The cut keeps that view, so it can produce its parts, also
/// repeatedly, while the store changes. Cloning is O(1) except for the list of changed keys.
#[derive(Clone)]
pub struct DeltaCut<K: Ord + Clone, V: Clone> {
    view: DottedStore<K, V>,
    selection: KeySelection<K>,
    base: VersionVector,
    /// The last key of each part produced so far; `None` for the part that ends the cut.
    part_ends: Vec<Option<K>>,
}

#[derive(Clone)]
enum KeySelection<K> {
    /// These cells, sorted by key: the peer's vector does not cover their contexts.
    Listed(Vec<K>),
    /// The same cells as `Listed`, when they are most of the store. Skipping the others is then cheaper than a list.
    Uncovered { count: usize },
    /// Every cell (a full sync). The peer has not seen some removals whose cells were dropped here since, so the
    /// changed cells alone would not convey these removals.
    Everything,
}

/// A part of a cut, small enough to send in one message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CutPart<K, V> {
    /// The position in the cut, from 0.
    pub index: usize,
    /// The cells, sorted by key.
    pub cells: Vec<(K, Cell<V>)>,
    /// True for the part that ends the cut.
    pub last: bool,
}

/// A whole delta, ready to be merged: the cells of all parts and the vector of the view that they were cut from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delta<K, V> {
    /// The cells of all parts, in any order.
    pub cells: Vec<(K, Cell<V>)>,
    /// The sender's version vector at the time of the cut.
    pub vector: VersionVector,
    /// The sender's GC floor: the join of the contexts of all cells that it has dropped.
    pub floor: VersionVector,
    /// True for a full sync: `cells` are all that the sender has.
    pub full: bool,
}

/// The effect of a merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changes<K> {
    /// Keys whose cell is new or has changed, each once. These rows must be written.
    pub put: Vec<K>,
    /// The keys of `put` that had no sibling before and have one now.
    pub born: Vec<K>,
    /// The keys of `put` that had a sibling before and have none now.
    pub died: Vec<K>,
    /// True if the version vector or the GC floor rose.
    pub advanced: bool,
}

impl<K: Ord + Clone, V: Clone> DeltaCut<K, V> {
    pub(super) fn new(view: DottedStore<K, V>, peer: &VersionVector) -> DeltaCut<K, V> {
        let is_incremental = peer.covers(view.floor());
        let selection = if is_incremental { Self::select_uncovered(&view, peer) } else { KeySelection::Everything };
        DeltaCut { view, selection, base: peer.clone(), part_ends: Vec::new() }
    }

    fn select_uncovered(view: &DottedStore<K, V>, peer: &VersionVector) -> KeySelection<K> {
        let max_listed = SMALL_CUT_CELLS.max(view.len() / 2);
        if view.vector().count_ops_beyond(peer) > max_listed as u64 {
            let count = view.iter().filter(|(_, cell)| !cell.is_covered_by(peer)).count();
            if count > max_listed {
                return KeySelection::Uncovered { count };
            }
        }
        KeySelection::Listed(view.uncovered_keys(peer))
    }

    /// The peer's vector that this delta was cut for. The cut leaves out every op that this vector covers. A receiver
    /// that no longer holds all of them, for example because its disk was restored, must not merge the cut.
    pub fn base(&self) -> &VersionVector {
        &self.base
    }

    /// The version vector of the view.
    pub fn vector(&self) -> &VersionVector {
        self.view.vector()
    }

    /// The GC floor of the view.
    pub fn floor(&self) -> &VersionVector {
        self.view.floor()
    }

    /// Returns true for a full sync: the peer lacks removals whose cells were dropped, and therefore gets every cell.
    pub fn is_full(&self) -> bool {
        matches!(self.selection, KeySelection::Everything)
    }

    /// Returns true if the peer already has everything in the view.
    pub fn is_empty(&self) -> bool {
        self.base.covers(self.view.vector())
    }

    /// The number of cells in all parts together.
    pub fn cell_count(&self) -> usize {
        match &self.selection {
            KeySelection::Listed(keys) => keys.len(),
            KeySelection::Uncovered { count } => *count,
            KeySelection::Everything => self.view.len(),
        }
    }

    /// The next part, or `None` after the last one. A part has at most `max_cells` cells and at most `max_bytes`
    /// bytes as counted by `size`, but at least one cell if any are left. An empty cut still produces one part, which
    /// is empty.
    pub fn next_part(
        &mut self,
        max_cells: usize,
        size: impl Fn(&K, &Cell<V>) -> usize,
        max_bytes: usize,
    ) -> Option<CutPart<K, V>> {
        if self.is_finished() {
            return None;
        }
        let mut cells: Vec<(K, Cell<V>)> = Vec::new();
        let mut bytes = 0;
        let mut last = true;
        for (key, cell) in self.cells_after(self.part_ends.last().and_then(Option::as_ref)) {
            bytes += size(key, cell);
            // A part always takes its first cell, so that an oversized cell cannot stall the sync.
            if !cells.is_empty() && (cells.len() >= max_cells || bytes > max_bytes) {
                last = false;
                break;
            }
            cells.push((key.clone(), cell.clone()));
        }
        let index = self.part_ends.len();
        self.part_ends.push(if last { None } else { cells.last().map(|(key, _)| key.clone()) });
        Some(CutPart { index, cells, last })
    }

    /// Produces a part again that was produced before.
    pub fn part(&self, index: usize) -> Option<CutPart<K, V>> {
        let end = self.part_ends.get(index)?.as_ref();
        let start = index.checked_sub(1).and_then(|before| self.part_ends[before].as_ref());
        let cells = self
            .cells_after(start)
            .take_while(|(key, _)| end.is_none_or(|end| *key <= end))
            .map(|(key, cell)| (key.clone(), cell.clone()))
            .collect();
        Some(CutPart { index, cells, last: end.is_none() })
    }

    /// Returns true if the last part was produced.
    pub fn is_finished(&self) -> bool {
        matches!(self.part_ends.last(), Some(None))
    }

    /// The whole cut as one delta, without parts.
    pub fn delta(&self) -> Delta<K, V> {
        Delta {
            cells: self.cells_after(None).map(|(key, cell)| (key.clone(), cell.clone())).collect(),
            vector: self.vector().clone(),
            floor: self.floor().clone(),
            full: self.is_full(),
        }
    }

    fn cells_after<'a>(&'a self, start: Option<&'a K>) -> Box<dyn Iterator<Item = (&'a K, &'a Cell<V>)> + 'a> {
        match &self.selection {
            KeySelection::Listed(keys) => {
                let from = start.map_or(0, |start| keys.partition_point(|key| key <= start));
                Box::new(keys[from..].iter().filter_map(|key| Some((key, self.view.get(key)?))))
            }
            KeySelection::Uncovered { .. } | KeySelection::Everything => {
                let from = start.map_or(Bound::Unbounded, Bound::Excluded);
                let cells = self.view.range::<K>((from, Bound::Unbounded));
                Box::new(cells.filter(move |(_, cell)| self.is_full() || !cell.is_covered_by(&self.base)))
            }
        }
    }
}

impl<K: Ord, V> Delta<K, V> {
    /// Checks that an honest peer could have cut this delta. The claims about other nodes' ops are not checked here:
    /// the replica verifies them against the signed marks of their authors.
    pub fn validate(&self) -> Result<(), DeltaFault> {
        check_vector_bounds(&self.vector, &self.floor)?;
        if self.cells.iter().any(|(_, cell)| !cell.is_covered_by(&self.vector)) {
            return Err(DeltaFault::ContextBeyondVector);
        }
        // An honest cut is sorted by key, which already proves that no key is repeated. Only other cuts need the slow
        // check.
        let keys = || self.cells.iter().map(|(key, _)| key);
        if !keys().is_sorted_by(|before, after| before < after) && has_duplicates(keys().collect()) {
            return Err(DeltaFault::RepeatedKey);
        }
        let mut dots = Vec::with_capacity(self.cells.len());
        dots.extend(self.cells.iter().flat_map(|(_, cell)| cell.context()));
        if has_duplicates(dots) {
            return Err(DeltaFault::RepeatedDot);
        }
        Ok(())
    }
}

/// Checks that the sequence numbers of a version vector are in range, and that the vector covers the GC floor.
pub(super) fn check_vector_bounds(vector: &VersionVector, floor: &VersionVector) -> Result<(), DeltaFault> {
    if vector.iter().any(|(_, seq)| seq > MAX_SEQ) {
        return Err(DeltaFault::SequenceOutOfRange);
    }
    match vector.covers(floor) {
        true => Ok(()),
        false => Err(DeltaFault::GcFloorBeyondVector),
    }
}

fn has_duplicates<T: Ord>(mut items: Vec<T>) -> bool {
    items.sort_unstable();
    items.windows(2).any(|pair| pair[0] == pair[1])
}

impl<K> Default for Changes<K> {
    fn default() -> Self {
        Changes { put: Vec::new(), born: Vec::new(), died: Vec::new(), advanced: false }
    }
}

impl<K> Changes<K> {
    /// Returns true if nothing has to be written.
    pub fn is_empty(&self) -> bool {
        self.put.is_empty() && !self.advanced
    }
}

impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> DottedStore<K, V> {
    /// Cuts the delta for a peer with the vector `peer`. The cost depends on the number of changes since, not on the
    /// size of the store.
    pub fn cut_delta(&self, peer: &VersionVector) -> DeltaCut<K, V> {
        DeltaCut::new(self.clone(), peer)
    }
}
