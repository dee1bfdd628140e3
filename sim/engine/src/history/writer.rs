//! Records the history of a run in progress, without affecting the run.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{DeliveryOutcome, Entry, History, HistoryEvent, Index, LossReason, MAX_ENTRIES, Message, MessageSummary};

/// Each entry stores the state of every node, so a cluster of more than 100 nodes records fewer than [`MAX_ENTRIES`] entries.
const MAX_STATES: usize = 100 * MAX_ENTRIES;

/// Appends entries and messages to a history, up to its size limit.
pub struct HistoryWriter {
    /// What is written so far.
    pub history: History,
    /// The true time of the next event that is recorded.
    pub now_ms: u64,
    states: Arc<[Option<usize>]>,
    /// The states that nodes were in, by a hash. They are numbered in the order in which they first appeared.
    state_numbers: BTreeMap<[u8; 32], usize>,
    cuts: u64,
}

impl HistoryWriter {
    /// An empty history of these nodes, which are all down.
    pub fn new(nodes: Vec<String>) -> HistoryWriter {
        let states = vec![None; nodes.len()].into();
        let history = History { nodes, ..History::default() };
        HistoryWriter { history, now_ms: 0, states, state_numbers: BTreeMap::new(), cuts: 0 }
    }

    /// Records an event, and the subjects that it is about.
    pub fn record(&mut self, node: Option<usize>, kind: HistoryEvent, about: Vec<Index>) -> Index {
        if self.history.entries.len() >= MAX_ENTRIES.min(MAX_STATES / self.states.len().max(1)) {
            self.history.left_out += 1;
            // No entry ever has this index, so it cannot refer to an unrelated event.
            return MAX_ENTRIES;
        }
        self.history.entries.push(Entry { at_ms: self.now_ms, node, kind, about, states: self.states.clone() });
        self.history.entries.len() - 1
    }

    /// Whether the process of a node runs.
    pub fn is_up(&self, node: usize) -> bool {
        self.states[node].is_some()
    }

    /// Records that a node now has the state with this hash, or is down. Returns whether this is a change.
    pub fn set_state(&mut self, node: usize, state: Option<[u8; 32]>) -> bool {
        let next = self.state_numbers.len();
        let number = state.map(|state| *self.state_numbers.entry(state).or_insert(next));
        let is_new = self.states[node] != number;
        if is_new {
            Arc::make_mut(&mut self.states)[node] = number;
        }
        is_new
    }

    /// Records that links are cut, each in one direction. Returns the number of the cut.
    pub fn record_cut(&mut self, node: Option<usize>, links: Vec<(usize, usize)>) -> u64 {
        self.cuts += 1;
        self.record(node, HistoryEvent::Cut { cut: self.cuts, links }, Vec::new());
        self.cuts
    }

    /// Records that a node sends a message, which may answer another one.
    pub fn record_send(
        &mut self,
        (from, to): (usize, usize),
        summary: MessageSummary,
        answers: Option<Index>,
    ) -> Index {
        let (sent_ms, sent_after, outcome) = (self.now_ms, self.history.entries.len(), DeliveryOutcome::UnderWay);
        self.push_message(Message {
            from,
            to,
            sent_ms,
            sent_after,
            carried: summary,
            answers,
            fate: outcome,
            corrupt: false,
            again: false,
        })
    }

    /// Records that a message is sent once more, perhaps to another node.
    pub fn record_duplicate(&mut self, message: Index, to: usize) -> Index {
        let Some(first) = self.history.messages.get(message).cloned() else { return MAX_ENTRIES };
        let (sent_ms, sent_after, outcome) = (self.now_ms, self.history.entries.len(), DeliveryOutcome::UnderWay);
        self.push_message(Message { to, sent_ms, sent_after, fate: outcome, again: true, ..first })
    }

    fn push_message(&mut self, message: Message) -> Index {
        if self.history.messages.len() == MAX_ENTRIES {
            self.history.left_out += 1;
            return MAX_ENTRIES;
        }
        self.history.messages.push(message);
        self.history.messages.len() - 1
    }

    /// Records that a message is lost.
    pub fn record_loss(&mut self, message: Index, loss: LossReason) {
        if let Some(message) = self.history.messages.get_mut(message) {
            message.fate = DeliveryOutcome::Lost(loss);
        }
    }

    /// Records that a message is delivered.
    pub fn record_arrival(&mut self, message: Index) {
        let (at_ms, after) = (self.now_ms, self.history.entries.len());
        if let Some(message) = self.history.messages.get_mut(message) {
            message.fate = DeliveryOutcome::Arrived { at_ms, after };
        }
    }
}
