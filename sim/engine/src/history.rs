//! The history of a run: its events in order, its messages, the items that were replicated, and the states that nodes
//! passed through. It is plain data that is independent of the simulation mode, is recorded only on request, and
//! never affects the run.

mod details;
mod export;
mod observations;
mod writer;

use std::collections::BTreeSet;
use std::sync::Arc;

pub use details::{DiskWrite, Fields, HistoryPosition, Operation, RunDetails, StateChange, WriteOutcome};
pub use export::{Format, ReturnBeforeCall, export};
pub(crate) use observations::{Convergence, DigestChange, FaultPeriod, ObjectChange};
pub use writer::HistoryWriter;

/// The maximum number of entries, and of messages, in a history. Later ones are only counted.
pub const MAX_ENTRIES: usize = 200_000;

/// The index of an entry, a message or an item in its list.
pub type Index = usize;

/// The history of one run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The names of the nodes.
    pub nodes: Vec<String>,
    /// The wall clock at time 0, in milliseconds since the Unix epoch. `None` for a run that has only a time of its own.
    pub since_ms: Option<u64>,
    /// All events, in order.
    pub entries: Vec<Entry>,
    /// All messages between nodes.
    pub messages: Vec<Message>,
    /// All changes and records that are replicated from node to node.
    pub items: Vec<ReplicatedItem>,
    /// The names of everything that items and entries are about.
    pub subjects: Vec<String>,
    /// The items that the failure is about.
    pub failed: Vec<Index>,
    /// The number of entries and messages that did not fit into the history.
    pub left_out: usize,
}

/// An event.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The true time.
    pub at_ms: u64,
    /// The node, if the event happened at one.
    pub node: Option<usize>,
    /// The kind of event, with its details.
    pub kind: HistoryEvent,
    /// The subjects of the event: indices into [`History::subjects`].
    pub about: Vec<Index>,
    /// The state of each node after the event. States are numbered in the order in which they first appear. `None`
    /// means that the node is down.
    pub states: Arc<[Option<usize>]>,
}

/// The kind of an event, with its details. Its texts use the names from the plan.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each kind's description documents its fields")]
pub enum HistoryEvent {
    /// A step of the plan: a fault, a request that a node is asked to carry out and may refuse, or neither.
    Step { title: String, fault: bool, asked: bool },
    /// The result of a step. `step` is the index of the step's entry, if it is known.
    Answer { what: String, step: Option<Index> },
    /// A step had no effect, for the reason `why`. `step` is the index of the step's entry.
    Vain { what: String, why: String, step: Index },
    /// A process started. `kept` is true if it has the same disk as before.
    Up { kept: bool },
    /// A process ended.
    Down,
    /// A process was paused.
    Paused,
    /// A paused process resumed.
    Resumed,
    /// A change that a client requested is durable. `step` is the entry of the step that requested it. The setup
    /// changes at the start of every run are marked `routine`.
    Changed { what: String, step: Option<Index>, routine: bool },
    /// The node merged changes from the peer `from`, and they are durable. `what` describes the merge, as in `merge 3`.
    /// `full` is true if the peer sent its whole state. `way` is the replication channel: the merge brought only items
    /// with the same [`ReplicatedItem::way`].
    Merged { from: usize, what: String, full: bool, way: u8 },
    /// A log event that the node reported and that has no variant of its own.
    Noted { what: String, weight: Severity },
    /// A frame was refused. `from` is its sender, if known. The reason is a stable name.
    Refused { from: Option<usize>, reason: &'static str },
    /// A gossip round with the peer `with` failed. `reason` is the peer's reason, if it gave one.
    RoundFailed { with: usize, reason: Option<&'static str> },
    /// Links are cut, each from a sender to a receiver. The event that ends the cut has the same number.
    Cut { cut: u64, links: Vec<(usize, usize)> },
    /// The cut with this number ends; `None` ends all cuts.
    Mended { cut: Option<u64> },
    /// The clock of a node is ahead of the true time by this much, or behind it if the number is negative. Either it
    /// jumped just now, or its error was only measured.
    Clock { offset_ms: i64, jumped: bool },
    /// An expectation of the plan was checked. `held` is true if it was met.
    Expected { title: String, held: bool },
    /// A scene of the plan begins, under this heading.
    Scene { title: String },
    /// The fault phase of the run is over: faults end.
    Heal,
    /// All nodes that healed have the same state. They caught up this long after the heal, or before it if this is 0.
    Converged { after_ms: u64 },
    /// A check failed, which ends the run.
    Failed { check: &'static str, what: String },
}

/// The severity of a log event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Every node reports this event at startup or periodically.
    Routine,
    /// The event is informative, and appears in the default timeline.
    News,
    /// The event indicates a problem.
    Alarm,
}

/// A summary of the content of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageSummary {
    /// The content, in words.
    pub what: String,
    /// The purpose of the message.
    pub cargo: MessagePurpose,
    /// The items that the message carries: indices into [`History::items`].
    pub items: Vec<Index>,
}

/// The purpose of a message, by which the page colours and filters it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessagePurpose {
    /// The message carries changes.
    Changes,
    /// The message is a request, or the refusal of a request.
    Question,
    /// The message carries keys that are needed to read other messages.
    Keys,
    /// The message is a heartbeat: it only reports that its sender is alive.
    Beat,
}

/// A message from one node to another.
#[derive(Clone, Debug)]
pub struct Message {
    /// The sender.
    pub from: usize,
    /// The receiver.
    pub to: usize,
    /// The true time at which the message was sent.
    pub sent_ms: u64,
    /// The number of entries in the history when the message was sent.
    pub sent_after: Index,
    /// A summary of its content.
    pub carried: MessageSummary,
    /// The request that this message answers, if it is a reply.
    pub answers: Option<Index>,
    /// The outcome: delivered, rejected, lost or still in flight.
    pub fate: DeliveryOutcome,
    /// True if a byte was altered on the way.
    pub corrupt: bool,
    /// True if the message is a copy that the network or an attacker sent again.
    pub again: bool,
}

/// The outcome of sending a message. A delivery has its true time, and the number of history entries before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each outcome's description documents its fields")]
pub enum DeliveryOutcome {
    /// The run ended before the message arrived.
    UnderWay,
    /// The message was delivered.
    Arrived { at_ms: u64, after: Index },
    /// The message was delivered, and its receiver refused it. The reason is a stable name.
    Refused { at_ms: u64, after: Index, reason: &'static str },
    /// The message was never delivered.
    Lost(LossReason),
}

/// The reason why a message was never delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossReason {
    /// The network dropped the message at random.
    Weather,
    /// The link was cut.
    Cut,
    /// The receiver was down.
    Down,
    /// The sender's own transport discarded the message. No fault explains this.
    Discarded,
}

/// A change or a node record that is replicated between nodes.
#[derive(Clone, Debug)]
pub struct ReplicatedItem {
    /// The node that made the item.
    pub author: usize,
    /// The true time at which the item was made.
    pub at_ms: u64,
    /// The entry of the step that caused the item. `None` if the node made it by itself.
    pub step: Option<Index>,
    /// A description in words.
    pub what: String,
    /// True if the item is a version of a node's record about itself. Only the latest version counts.
    pub is_record: bool,
    /// The replication channel of the item. A world that replicates several kinds of data separately gives each kind a
    /// number, so that an item can be matched with the [`HistoryEvent::Merged`] entry that brought it.
    pub way: u8,
    /// The subjects of the item: indices into [`History::subjects`].
    pub about: Vec<Index>,
    /// Each time that a node gained or lost the item, in order.
    pub spread: Vec<ItemEvent>,
}

/// An event in which a node gains or loses a replicated item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ItemEvent {
    /// The node.
    pub node: usize,
    /// The true time.
    pub at_ms: u64,
    /// The number of entries in the history at that moment.
    pub after: Index,
    /// The message that brought the item to the node, if one did.
    pub message: Option<Index>,
    /// True if the node gained the item, and false if it lost it.
    pub held: bool,
}

impl History {
    /// The entries that are redundant in a report: steps whose result has an entry of its own, cuts that a step caused,
    /// and entries that end all cuts.
    pub fn redundant_entries(&self) -> BTreeSet<Index> {
        let mut redundant = BTreeSet::new();
        for (index, entry) in self.entries.iter().enumerate() {
            match &entry.kind {
                HistoryEvent::Changed { step, .. } | HistoryEvent::Answer { step, .. } => redundant.extend(step),
                HistoryEvent::Vain { step, .. } => redundant.extend([*step]),
                HistoryEvent::Mended { cut: None } => redundant.extend([index]),
                HistoryEvent::Cut { .. }
                    if index.checked_sub(1).is_some_and(|before| self.is_fault(before, entry.at_ms)) =>
                {
                    redundant.extend([index]);
                }
                _ => {}
            }
        }
        redundant
    }

    fn is_fault(&self, index: Index, at_ms: u64) -> bool {
        let entry = &self.entries[index];
        entry.at_ms == at_ms && matches!(entry.kind, HistoryEvent::Step { fault: true, .. })
    }

    /// The name of a node.
    pub fn node(&self, node: usize) -> &str {
        self.nodes.get(node).map_or("?", String::as_str)
    }

    /// The failure, if the run ended with one.
    pub fn failure(&self) -> Option<&Entry> {
        self.entries.iter().rfind(|entry| matches!(entry.kind, HistoryEvent::Failed { .. }))
    }

    /// The true time of the last event.
    pub fn end_ms(&self) -> u64 {
        let arrivals = self.messages.iter().filter_map(|message| message.fate.arrived_ms());
        self.entries.last().map(|entry| entry.at_ms).into_iter().chain(arrivals).max().unwrap_or(0)
    }
}

impl DeliveryOutcome {
    /// The time of delivery, also of a message that was refused.
    pub fn arrived_ms(self) -> Option<u64> {
        match self {
            DeliveryOutcome::Arrived { at_ms, .. } | DeliveryOutcome::Refused { at_ms, .. } => Some(at_ms),
            DeliveryOutcome::UnderWay | DeliveryOutcome::Lost(_) => None,
        }
    }

    /// The number of entries in the history when the message was delivered.
    pub fn arrived_after(self) -> Option<Index> {
        match self {
            DeliveryOutcome::Arrived { after, .. } | DeliveryOutcome::Refused { after, .. } => Some(after),
            DeliveryOutcome::UnderWay | DeliveryOutcome::Lost(_) => None,
        }
    }
}

impl ReplicatedItem {
    /// Whether the node stores the item after this many entries.
    pub fn is_stored_on(&self, node: usize, at: Index) -> bool {
        let mut is_stored = false;
        for event in self.spread.iter().filter(|event| event.node == node && event.after <= at) {
            is_stored = event.held;
        }
        is_stored
    }
}
