//! What a run records in addition to its [`History`](super::History): node states, disk writes and client operations.
//! The debugger, the explanation of a failure and the export of client histories read it.

use serde_json::Value;

use super::observations::Observations;
use super::{HistoryWriter, Index, MAX_ENTRIES};

/// A position in a history. Many events can share a millisecond, so the counts determine the order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryPosition {
    /// The true time.
    pub at_ms: u64,
    /// The number of entries in the history at this moment.
    pub entries: Index,
    /// The number of messages in the history at this moment.
    pub messages: Index,
}

/// A node's state as named values, such as `("term", "4")`.
pub type Fields = Vec<(String, String)>;

/// The details of one run. Every list is in chronological order.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RunDetails {
    /// The changes to the nodes' states.
    pub states: Vec<StateChange>,
    /// The disk writes.
    pub writes: Vec<DiskWrite>,
    /// The client operations.
    pub operations: Vec<Operation>,
    pub(crate) observations: Observations,
    /// The present fields of each node.
    fields: Vec<Fields>,
}

/// The fields of one node that changed at one moment.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StateChange {
    /// The node.
    pub node: usize,
    /// When the fields changed.
    pub at: HistoryPosition,
    /// Each changed field with its new value, or with `None` if the node no longer has the field.
    pub changed: Vec<(String, Option<String>)>,
}

/// A write that a node requested.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DiskWrite {
    /// The node.
    pub node: usize,
    /// A short description of the data.
    pub what: String,
    /// The subjects of the data, if the world sets them: indices into [`History::subjects`](super::History::subjects).
    pub about: Vec<Index>,
    /// When the node requested the write.
    pub requested: HistoryPosition,
    /// When and how the write ended. `None` if it was pending at the end of the run.
    pub ended: Option<(HistoryPosition, WriteOutcome)>,
}

/// How a write ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WriteOutcome {
    /// The write reached the disk.
    Durable,
    /// The node crashed before the write reached the disk, or the disk discarded the write without an error.
    Lost,
    /// The node crashed, and only a part of the write reached the disk.
    Torn,
    /// The disk reported an error.
    Failed,
}

/// A client's request, with its response.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Operation {
    /// The node that received the request.
    pub node: usize,
    /// The request.
    pub input: Value,
    /// When the client sent the request.
    pub called: HistoryPosition,
    /// When the client received the response, and the response. Without one, the request may or may not have taken
    /// effect.
    pub returned: Option<(HistoryPosition, Value)>,
}

impl HistoryWriter {
    /// The present position in the history.
    pub fn moment(&self) -> HistoryPosition {
        HistoryPosition {
            at_ms: self.now_ms,
            entries: self.history.entries.len(),
            messages: self.history.messages.len(),
        }
    }
}

impl RunDetails {
    /// Records all fields of a node; a node that is down has none. Returns the change, if there is one.
    pub fn set_state(&mut self, node: usize, at: HistoryPosition, fields: Fields) -> Option<&StateChange> {
        self.fields.resize_with(self.fields.len().max(node + 1), Fields::new);
        let before = &self.fields[node];
        if *before == fields || self.states.len() == MAX_ENTRIES {
            return None;
        }
        let set = fields.iter().filter(|field| !before.contains(field));
        let removed = before.iter().filter(|(name, _)| fields.iter().all(|(other, _)| other != name));
        let changed: Vec<_> = set
            .map(|(name, value)| (name.clone(), Some(value.clone())))
            .chain(removed.map(|(name, _)| (name.clone(), None)))
            .collect();
        self.fields[node] = fields;
        if changed.is_empty() {
            return None;
        }
        self.states.push(StateChange { node, at, changed });
        self.states.last()
    }

    /// Records that a node requests a write. Returns its index in [`RunDetails::writes`].
    pub fn begin_write(&mut self, node: usize, requested: HistoryPosition, what: String) -> Index {
        if self.writes.len() == MAX_ENTRIES {
            return MAX_ENTRIES;
        }
        self.writes.push(DiskWrite { node, what, about: Vec::new(), requested, ended: None });
        self.writes.len() - 1
    }

    /// Records how a write ended.
    pub fn end_write(&mut self, write: Index, at: HistoryPosition, outcome: WriteOutcome) {
        if let Some(write) = self.writes.get_mut(write) {
            write.ended.get_or_insert((at, outcome));
        }
    }

    /// Records that a client sends a request. Returns its index in [`RunDetails::operations`].
    pub fn begin_operation(&mut self, node: usize, called: HistoryPosition, input: Value) -> Index {
        // Unlike the other lists, this one has no limit: a consistency checker needs every operation.
        self.operations.push(Operation { node, input, called, returned: None });
        self.operations.len() - 1
    }

    /// Records the response to a request.
    pub fn end_operation(&mut self, operation: Index, at: HistoryPosition, output: Value) {
        if let Some(operation) = self.operations.get_mut(operation) {
            operation.returned.get_or_insert((at, output));
        }
    }
}
