//! Records the details of an inspected run: node states, disk writes and client operations. Nothing here changes the
//! history, so it is the same with and without details.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde_json::Value;
use symbolon_core::crdt::{Dot, NodeId, ReplicaId};
use symbolon_core::replica::{Fact, Row};
use symbolon_core::state::View;
use symbolon_engine::history::{HistoryPosition, RunDetails, WriteOutcome};

use super::Recorder;
use crate::history::Index;

/// The maximum length in characters of a field of a node's state, and of the description of a write.
pub const MAX_TEXT_CHARS: usize = 320;

/// The details so far, and the bookkeeping that is needed to continue them.
#[derive(Default)]
pub(super) struct Inspector {
    details: RunDetails,
    /// The time of the latest detail.
    latest_ms: u64,
    pub nodes: Vec<InspectedNode>,
    /// The node of each incarnation, and the number of the incarnation on that node, counted from 1.
    pub incarnations: BTreeMap<ReplicaId, (usize, usize)>,
    /// The operations that await a response, by the number of their call.
    operations: BTreeMap<u64, Index>,
    /// The version number of each content that an object has had, by the object's name.
    versions: BTreeMap<String, BTreeMap<Vec<Dot>, usize>>,
}

#[derive(Default)]
pub(super) struct InspectedNode {
    /// The pending writes, oldest first.
    pending: VecDeque<Index>,
    /// True if a write has failed in this incarnation. The disk then rejects all later ones.
    has_failed_write: bool,
    /// The peers that this incarnation has reported as unreachable.
    pub unreachable: BTreeSet<NodeId>,
}

impl Recorder {
    /// Makes this recorder record details too.
    pub(crate) fn record_details(&mut self) {
        let nodes = self.nodes.iter().map(|_| InspectedNode::default()).collect();
        self.inspector = Some(Inspector { nodes, ..Inspector::default() });
    }

    /// Ends the recording of details, and returns them. They are empty without [`Recorder::record_details`].
    pub(crate) fn take_details(&mut self) -> RunDetails {
        self.inspector.take().map(|inspector| inspector.details).unwrap_or_default()
    }

    pub(crate) fn has_details(&self) -> bool {
        self.inspector.is_some()
    }

    pub(crate) fn details_mut(&mut self) -> Option<&mut RunDetails> {
        self.inspector.as_mut().map(|inspector| &mut inspector.details)
    }

    pub(crate) fn inspect_faults(&mut self, node: usize, at_ms: u64, keys: Vec<String>) {
        let now = HistoryPosition { at_ms, ..self.writer.moment() };
        if let Some(details) = self.details_mut() {
            details.set_faults(node, now, keys);
        }
    }

    /// Records a node's new digest, and the objects that it now stores.
    pub(super) fn inspect_replicated_state(&mut self, node: usize, view: &View, digest: [u8; 32]) {
        let Some(inspector) = &self.inspector else { return };
        let objects = super::state::stored_objects(self, inspector, node, view);
        let Some((inspector, now)) = self.active_inspector() else { return };
        inspector.details.record_digest(node, now.at_ms, digest);

        for name in inspector.versions.keys().filter(|name| !objects.contains_key(*name)) {
            inspector.details.set_object(node, now.at_ms, name, RunDetails::ABSENT, None);
        }
        for (name, object) in objects {
            let versions = inspector.versions.entry(name.clone()).or_default();
            let next = versions.len() + 1;
            let version = *versions.entry(object.dots).or_insert(next);
            inspector.details.set_object(node, now.at_ms, &name, &object.state, Some(version));
        }
    }

    /// The inspector with the present moment, if details are recorded.
    fn active_inspector(&mut self) -> Option<(&mut Inspector, HistoryPosition)> {
        let (inspector, now) = (self.inspector.as_mut()?, self.writer.moment());
        // Turmoil runs its hosts one after the other within a step of time, so their timestamps overlap.
        inspector.latest_ms = inspector.latest_ms.max(now.at_ms);
        let now = HistoryPosition { at_ms: inspector.latest_ms, ..now };
        Some((inspector, now))
    }

    /// Records the state of a node, from the view that it published last.
    pub(super) fn inspect_state(&mut self, node: usize) {
        let (Some(inspector), Some(view)) = (&self.inspector, &self.nodes[node].view) else { return };
        let fields = super::state::fields(self, inspector, node, view);
        if let Some((inspector, now)) = self.active_inspector() {
            inspector.details.set_state(node, now, fields);
        }
    }

    pub(super) fn inspect_start(&mut self, node: usize, id: ReplicaId) {
        let number = self.nodes[node].incarnations;
        self.end_pending_writes(node, WriteOutcome::Lost);
        if let Some(inspector) = &mut self.inspector {
            inspector.nodes[node] = InspectedNode::default();
            inspector.incarnations.insert(id, (node, number));
        }
    }

    pub(super) fn inspect_end(&mut self, node: usize) {
        self.end_pending_writes(node, WriteOutcome::Lost);
        if let Some((inspector, now)) = self.active_inspector() {
            inspector.details.set_state(node, now, Vec::new());
        }
    }

    /// Tracks which peers a node can reach, because its view does not contain that.
    pub(super) fn inspect_fact(&mut self, node: usize, fact: &Fact) {
        let Some(inspector) = &mut self.inspector else { return };
        match fact {
            Fact::PeerLost { peer, .. } => inspector.nodes[node].unreachable.insert(*peer),
            Fact::PeerBack { peer, .. } => inspector.nodes[node].unreachable.remove(peer),
            _ => return,
        };
        self.inspect_state(node);
    }

    pub(super) fn inspect_write(&mut self, node: usize, rows: &[Row]) {
        let Some(write) = self.begin_write(node, rows, super::rows::describe_write) else { return };
        let Some((inspector, now)) = self.active_inspector() else { return };
        match inspector.nodes[node].has_failed_write {
            true => inspector.details.end_write(write, now, WriteOutcome::Failed),
            false => inspector.nodes[node].pending.push_back(write),
        }
    }

    fn begin_write(&mut self, node: usize, rows: &[Row], describe: super::rows::DescribeRowsFn) -> Option<Index> {
        self.inspector.as_ref()?;
        let (what, about) = describe(self, node, rows);
        let (inspector, now) = self.active_inspector()?;
        let write = inspector.details.begin_write(node, now, what);
        inspector.details.writes.get_mut(write)?.about = about;
        Some(write)
    }

    /// Records the outcome of a node's oldest pending write.
    pub(crate) fn write_ended(&mut self, node: usize, outcome: WriteOutcome) {
        if let Some((inspector, now)) = self.active_inspector()
            && let Some(write) = inspector.nodes[node].pending.pop_front()
        {
            inspector.details.end_write(write, now, outcome);
        }
    }

    /// Records a disk error. It fails the pending writes, and all later writes of this incarnation.
    pub(crate) fn writes_failed(&mut self, node: usize) {
        self.end_pending_writes(node, WriteOutcome::Failed);
        if let Some(inspector) = &mut self.inspector {
            inspector.nodes[node].has_failed_write = true;
        }
    }

    fn end_pending_writes(&mut self, node: usize, outcome: WriteOutcome) {
        let Some((inspector, now)) = self.active_inspector() else { return };
        for write in inspector.nodes[node].pending.drain(..) {
            inspector.details.end_write(write, now, outcome);
        }
    }

    /// Records that a crash left half of a stored row on the disk, as a torn write of that row.
    pub(crate) fn row_torn(&mut self, node: usize, row: &Row) {
        if let Some(write) = self.begin_write(node, std::slice::from_ref(row), super::rows::describe_stored)
            && let Some((inspector, now)) = self.active_inspector()
        {
            inspector.details.end_write(write, now, WriteOutcome::Torn);
        }
    }

    /// Records that a client sends the call with this number to a node.
    pub(crate) fn operation_began(&mut self, number: u64, node: usize, input: impl FnOnce() -> Value) {
        if let Some((inspector, now)) = self.active_inspector() {
            inspector.operations.insert(number, inspector.details.begin_operation(node, now, input()));
        }
    }

    /// Records the response to a call.
    pub(crate) fn operation_returned(&mut self, number: u64, output: impl FnOnce(&Recorder) -> Value) {
        let Some(operation) = self.forget_operation(number) else { return };
        let output = output(self);
        if let Some((inspector, now)) = self.active_inspector() {
            inspector.details.end_operation(operation, now, output);
        }
    }

    /// Records that a call ended without a response. Its operation stays open, because it may have taken effect.
    pub(crate) fn operation_abandoned(&mut self, number: u64) {
        self.forget_operation(number);
    }

    fn forget_operation(&mut self, number: u64) -> Option<Index> {
        self.inspector.as_mut()?.operations.remove(&number)
    }
}

/// Joins as many parts as fit into [`MAX_TEXT_CHARS`], and counts the others.
pub(super) fn join_bounded(parts: impl ExactSizeIterator<Item = String>, separator: &str) -> String {
    /// The room for the separator and the count of the omitted parts.
    const SUFFIX_CHARS: usize = 20;
    let (total, room) = (parts.len(), MAX_TEXT_CHARS - SUFFIX_CHARS);
    let (mut text, mut chars) = (String::new(), 0);
    for (index, part) in parts.enumerate() {
        chars += part.chars().count() + separator.len();
        if index == 0 {
            text.extend(part.chars().take(room));
        } else if chars <= room {
            text.extend([separator, &part]);
        } else {
            return format!("{text}{separator}{} more", total - index);
        }
    }
    text
}
