//! Counts the pairs of a cleanup and a concurrent operation: one that another node has committed, and that the cleaning
//! node has not received. A premature cleanup does no harm without such an operation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use symbolon_core::crdt::VersionVector;
use symbolon_core::replica::Fact;
use symbolon_core::state::{EntryId, View};
use symbolon_core::time::Wall;

use crate::coverage::{Cleanup, NamedCounters};
use crate::model::has_deletion_marker;
use crate::observation::Observation;

/// What the commit of an operation added to its node's state.
struct Operation {
    name: &'static str,
    node: usize,
    changes: VersionVector,
    entries: Vec<(Wall, EntryId)>,
}

/// A node's two latest views.
struct Transition {
    before: Arc<View>,
    after: Arc<View>,
}

#[derive(Default)]
pub(super) struct CleanupTracker {
    latest: BTreeMap<usize, Transition>,
    operations: Vec<Operation>,
    /// Each pair counts once in a run.
    counted: BTreeSet<(Cleanup, &'static str)>,
}

impl Operation {
    fn is_missing_from(&self, view: &View) -> bool {
        let is_missing =
            |(expiry, id): &(Wall, EntryId)| *expiry > view.entries.purge_mark() && !view.entries.contains(id);
        !view.cells.vector().covers(&self.changes) || self.entries.iter().any(is_missing)
    }
}

impl CleanupTracker {
    pub(super) fn observe(&mut self, node: usize, observation: &Observation<'_>, counters: &NamedCounters) {
        match observation {
            Observation::Published { before, after, .. } => {
                self.latest.insert(node, Transition { before: Arc::clone(before), after: Arc::clone(after) });
                if has_closed_incarnations(before, after) {
                    self.count_pairs(node, Cleanup::Incarnations, counters);
                }
                if has_purged_entries(before, after) {
                    self.count_pairs(node, Cleanup::ExpiredEntries, counters);
                }
            }
            Observation::Wrote(batch) => {
                let Some(Transition { after: view, .. }) = self.latest.get(&node) else { return };
                let mut emptied = batch.cells().iter().filter(|(_, cell)| !cell.is_live());
                if emptied.any(|(key, _)| has_deletion_marker(view, key)) {
                    self.count_pairs(node, Cleanup::DeletionMarkers, counters);
                }
            }
            Observation::Noted(Fact::Dropped { .. }) => self.count_pairs(node, Cleanup::Tombstones, counters),
            Observation::Noted(Fact::Changed { request, .. }) => self.record_operation(node, request),
            _ => {}
        }
    }

    /// A node logs an operation right after it publishes the view that contains it.
    fn record_operation(&mut self, node: usize, name: &'static str) {
        let Some(Transition { before, after }) = self.latest.get(&node) else { return };
        let changes = after.cells.vector().changes_since(before.cells.vector()).into_iter().collect();
        let (entries, _) = after.entries.arrivals_since(before.entries.arrivals_end());
        let entries = entries.into_iter().map(|(expiry, id, _)| (expiry, id)).collect();
        self.operations.push(Operation { name, node, changes, entries });
    }

    fn count_pairs(&mut self, node: usize, cleanup: Cleanup, counters: &NamedCounters) {
        let Some(Transition { after: view, .. }) = self.latest.get(&node) else { return };
        for operation in self.operations.iter().filter(|operation| operation.node != node) {
            if operation.is_missing_from(view) && self.counted.insert((cleanup, operation.name)) {
                counters.increment(cleanup.name(), operation.name);
            }
        }
    }
}

/// Only the closing of incarnations removes entries from a version vector.
pub(super) fn has_closed_incarnations(before: &View, after: &View) -> bool {
    after.cells.vector().iter().count() < before.cells.vector().iter().count()
}

fn has_purged_entries(before: &View, after: &View) -> bool {
    let mark = after.entries.purge_mark();
    before.entries.purge_mark() < mark && before.entries.iter().any(|(expiry, _, _)| expiry < mark)
}
