//! A deliberately naive reference implementation of the replicated store, against which simulated nodes are checked.
//! It keeps every operation, with those that its author had seen, and computes each value from that set alone. It has
//! no compact causal contexts, deltas or garbage collection.

pub mod batch;
pub mod delivery;
pub mod entries;
mod logical_state;
pub(crate) mod names;
pub mod postcondition;

use std::collections::HashMap;

use foldhash::fast::FixedState;
use symbolon_core::crdt::{Cell, Dot, MAX_SEQ, NodeId, ReplicaId, VersionVector};
use symbolon_core::replica::Row;
use symbolon_core::state::{CellId, View};

pub use batch::Batch;
pub use logical_state::{IntrospectionResult, LogicalClient, LogicalOutcome, LogicalState};

use self::names::describe_cell;

/// One op as its author made it.
struct Op {
    dot: Dot,
    /// The version vector of the op's author when it made the op.
    context: VersionVector,
    is_value: bool,
}

#[derive(Default)]
pub(crate) struct ReferenceModel {
    ops: HashMap<CellId, Vec<Op>, FixedState>,
    /// The ops that their author lost. They return if it restores a backup that contains them.
    lost: HashMap<CellId, Vec<Op>, FixedState>,
    durable: HashMap<ReplicaId, u64, FixedState>,
}

impl ReferenceModel {
    /// Adds the new ops in a batch that their author starts to write. `pending` is the version vector that all earlier
    /// batches for the same disk add up to.
    pub(crate) fn record_write(&mut self, author: ReplicaId, pending: &mut VersionVector, batch: &Batch<'_>) {
        let before = pending.clone();
        for (replica, seq) in batch::vector_updates(batch.rows()) {
            pending.raise(replica, seq);
            if seq == MAX_SEQ && replica.node == author.node && before.get(replica) < MAX_SEQ {
                self.record_closing(replica, &before, batch);
            }
        }
        for (key, cell) in batch.cells() {
            for op in cell.ops().iter().filter(|op| !before.knows(op.dot)) {
                let ops = self.ops.entry(key.clone()).or_default();
                if ops.iter().all(|known| known.dot != op.dot) {
                    // A batch can merge a peer's values after the author's own op.
                    let is_merged =
                        |replica| cell.siblings().any(|it| it.dot.replica == replica && !before.knows(it.dot));
                    let saw = pending
                        .iter()
                        .map(|(replica, seq)| (replica, if is_merged(replica) { before.get(replica) } else { seq }));
                    ops.push(Op { dot: op.dot, context: saw.collect(), is_value: op.value.is_some() });
                }
            }
        }
        // If no peer has to learn of a removal, the batch may drop the cell at once, without an op that removes it.
        let last = pending.get(author);
        for key in batch::deleted_keys(batch.rows()).filter(|_| last > before.get(author)) {
            let ops = self.ops.entry(key).or_default();
            ops.push(Op { dot: author.dot(last), context: pending.clone(), is_value: false });
        }
    }

    /// Forgets the ops that a node lacks when it closes their incarnation: it lost them in a crash or with its disk.
    /// They count as seen from now on, so a peer that still has one fails [`check_cell`](Self::check_cell).
    fn record_closing(&mut self, last: ReplicaId, stored: &VersionVector, batch: &Batch<'_>) {
        // After losing data, a node can receive its own earlier closing from a peer, together with the cells.
        if batch::has_received_closing(batch.rows(), last) {
            return;
        }

        for (key, lost) in &mut self.lost {
            let restored = lost.extract_if(.., |op| op.is_restored(last.node, stored));
            self.ops.entry(key.clone()).or_default().extend(restored);
        }

        // The same batch can merge the missing ops, and the closing hides the vector entries that show this. Each op
        // in a cell implies the earlier ones of its author, and the GC floor covers those of dropped cells.
        let mut received = batch::gc_floor(batch.rows());
        for op in batch.cells().iter().flat_map(|(_, cell)| cell.ops()) {
            received.raise(op.dot.replica, op.dot.seq);
        }

        let is_lost = |dot: Dot| {
            let is_closed = dot.replica.node == last.node && dot.replica.incarnation <= last.incarnation;
            is_closed && !stored.knows(dot) && !received.knows(dot)
        };
        for (key, ops) in &mut self.ops {
            for op in ops.extract_if(.., |op| is_lost(op.dot)) {
                self.lost.entry(key.clone()).or_default().push(op);
            }
        }
    }

    /// Notes that a batch has become durable on a node's disk. The node's own ops that the batch covers count as
    /// durable from now on.
    pub(crate) fn record_durable(&mut self, node: NodeId, rows: &[Row]) {
        for (replica, seq) in batch::vector_updates(rows).filter(|(replica, _)| replica.node == node) {
            let durable = self.durable.entry(replica).or_default();
            *durable = seq.max(*durable);
        }
    }

    /// Notes an op that a hostile member signed with the stolen key of its author. It counts as durable, though no disk
    /// of its author has it.
    pub(crate) fn record_forgery(&mut self, dot: Dot) {
        let durable = self.durable.entry(dot.replica).or_default();
        *durable = dot.seq.max(*durable);
    }

    /// The highest sequence number of this replica that was ever durable at the replica itself.
    pub(crate) fn durable_seq(&self, replica: ReplicaId) -> u64 {
        self.durable.get(&replica).copied().unwrap_or(0)
    }

    /// The ids of all cells that an op ever touched, in no particular order.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &CellId> {
        self.ops.keys()
    }

    /// The dots of the values that a cell must have in a view. A value survives unless another op that the view's
    /// version vector covers had seen it.
    fn live_dots<'a>(&'a self, key: &CellId, view: &'a View) -> impl Iterator<Item = Dot> + 'a {
        let stored = view.cells.vector();
        let [kept, lost] = [&self.ops, &self.lost].map(|ops| ops.get(key).map_or(&[][..], Vec::as_slice));
        let restored = lost.iter().filter(|op| op.is_restored(view.identity.node, stored));
        let ops = kept.iter().filter(|op| stored.knows(op.dot)).chain(restored);
        let others = ops.clone();
        ops.filter(move |op| op.is_value && !others.clone().any(|other| other.has_seen(op.dot))).map(|op| op.dot)
    }

    /// Checks that a view holds exactly the values in a cell that its version vector implies.
    ///
    /// # Errors
    /// The error lists the values that the view holds, and those that it should hold.
    pub(crate) fn check_cell(&self, view: &View, key: &CellId) -> Result<(), String> {
        let found = view.cells.get(key);
        let stored = || found.into_iter().flat_map(|cell| cell.siblings().map(|sibling| sibling.dot));
        let expected = || self.live_dots(key, view);
        let is_held = |dot: Dot| found.is_some_and(|cell| cell.sibling(dot).is_some());
        let common = expected().try_fold(0, |count, dot| is_held(dot).then_some(count + 1));
        if common == Some(stored().count()) {
            return Ok(());
        }
        let mut expected: Vec<Dot> = expected().collect();
        expected.sort_unstable();
        let names = |dots: &[Dot]| dots.iter().map(Dot::to_string).collect::<Vec<_>>().join(", ");
        let stored: Vec<Dot> = stored().collect();
        Err(format!(
            "{} is [{}], but the node's operations should yield [{}]",
            describe_cell(key),
            names(&stored),
            names(&expected)
        ))
    }
}

impl Op {
    /// Whether this node wrote the op, and has a disk that contains it and predates the closing of its incarnation.
    fn is_restored(&self, node: NodeId, stored: &VersionVector) -> bool {
        self.dot.replica.node == node && stored.knows(self.dot) && !stored.knows(self.dot.replica.dot(MAX_SEQ))
    }

    /// Whether the author of this op had seen another op: an earlier one of its own, or one in its version vector.
    fn has_seen(&self, dot: Dot) -> bool {
        if dot.replica == self.dot.replica { dot.seq < self.dot.seq } else { self.context.knows(dot) }
    }
}

/// Whether a cell is stored, but its object is deleted.
pub(crate) fn has_deletion_marker(view: &View, key: &CellId) -> bool {
    view.cells.get(key).is_some_and(Cell::is_live) && view.value(key.collection, &key.id).is_none()
}
