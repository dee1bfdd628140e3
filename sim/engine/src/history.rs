//! The history of a run: events in order, messages, items that spread from node to node, and the states that nodes
//! passed through. It is plain data that belongs to no world. It is recorded only on request, and decides nothing.

mod details;
mod export;
mod scribe;

use std::collections::BTreeSet;
use std::sync::Arc;

pub use details::{Details, DiskWrite, Fields, Moment, Operation, StateChange, WriteOutcome};
pub use export::{Format, ReturnBeforeCall, export};
pub use scribe::Scribe;

/// The most entries, and the most messages, that a history keeps. Later ones are only counted.
pub const MOST: usize = 200_000;

/// The index of an entry, a message or an item in its list.
pub type Place = usize;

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
    pub items: Vec<Item>,
    /// The names of everything that items and entries are about.
    pub subjects: Vec<String>,
    /// The items that the failure is about.
    pub failed: Vec<Place>,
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
    pub kind: Kind,
    /// The subjects of the event: indices into [`History::subjects`].
    pub about: Vec<Place>,
    /// The state of each node after the event. States are numbered in the order in which they first appear. `None`
    /// means that the node is down.
    pub states: Arc<[Option<usize>]>,
}

/// The kind of an event, with its details. Its texts use the names from the plan.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each kind's description documents its fields")]
pub enum Kind {
    /// A step of the plan: a fault, a request that a node is asked to carry out and may refuse, or neither.
    Step { title: String, fault: bool, asked: bool },
    /// The result of a step. `step` is the index of the step's entry, if it is known.
    Answer { what: String, step: Option<Place> },
    /// A step had no effect, for the reason `why`. `step` is the index of the step's entry.
    Vain { what: String, why: String, step: Place },
    /// A process started. `kept` is true if it has the same disk as before.
    Up { kept: bool },
    /// A process ended.
    Down,
    /// A process was paused.
    Paused,
    /// A paused process goes on.
    Resumed,
    /// A change that a caller asked for is durable. `step` is the entry of the step that asked for it. Every run begins
    /// with some changes that are marked `routine`.
    Changed { what: String, step: Option<Place>, routine: bool },
    /// The node merged changes from the peer `from`, and they are durable. `what` describes the merge, as in `merge 3`.
    /// `full` is true if the peer sent its whole state. `way` is the replication channel: the merge brought only items
    /// with the same [`Item::way`].
    Merged { from: usize, what: String, full: bool, way: u8 },
    /// A fact that the node reported and that has no kind of its own.
    Noted { what: String, weight: Weight },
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
    /// An expectation of the plan was checked.
    Expected { title: String, held: bool },
    /// A scene of the plan begins, under this heading.
    Scene { title: String },
    /// The fault phase of the run is over: faults end.
    Heal,
    /// All nodes that healed hold the same state, this long after the heal.
    Converged { after_ms: u64 },
    /// A check failed, which ends the run.
    Failed { check: &'static str, what: String },
}

/// How much a fact matters to a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weight {
    /// Every node reports the fact when it starts, or from time to time.
    Routine,
    /// The fact is worth a line in the usual timeline.
    News,
    /// The fact indicates a problem.
    Alarm,
}

/// A summary of the content of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Carried {
    /// The content, in words.
    pub what: String,
    /// The purpose of the message.
    pub cargo: Cargo,
    /// The items that the message carries: indices into [`History::items`].
    pub items: Vec<Place>,
}

/// The purpose of a message, by which the page colours and filters it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cargo {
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
    pub sent_after: Place,
    /// A summary of its content.
    pub carried: Carried,
    /// The request that this message answers, if it is a reply.
    pub answers: Option<Place>,
    /// The outcome: delivered, refused, lost or still under way.
    pub fate: Fate,
    /// True if a byte was altered on the way.
    pub corrupt: bool,
    /// True if the message is a copy that the network or an attacker sent again.
    pub again: bool,
}

/// The outcome of sending a message. A delivery has its true time, and the number of history entries before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each outcome's description documents its fields")]
pub enum Fate {
    /// The run ended before the message arrived.
    UnderWay,
    /// The message was delivered.
    Arrived { at_ms: u64, after: Place },
    /// The message was delivered, and its receiver refused it. The reason is a stable name.
    Refused { at_ms: u64, after: Place, reason: &'static str },
    /// The message was never delivered.
    Lost(Loss),
}

/// The reason why a message was never delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The network dropped the message at random.
    Weather,
    /// The link was cut.
    Cut,
    /// The receiver was down.
    Down,
}

/// A change or a record, which spreads from node to node.
#[derive(Clone, Debug)]
pub struct Item {
    /// The node that made the item.
    pub author: usize,
    /// The true time at which the item was made.
    pub at_ms: u64,
    /// The entry of the step that caused the item. `None` if the node made it by itself.
    pub step: Option<Place>,
    /// A description in words.
    pub what: String,
    /// True if the item is a version of a node's record about itself. Only the latest version counts.
    pub is_record: bool,
    /// The replication channel of the item. A world that replicates several kinds of data separately gives each kind a
    /// number, so that an item can be matched with the [`Kind::Merged`] entry that brought it.
    pub way: u8,
    /// The subjects of the item: indices into [`History::subjects`].
    pub about: Vec<Place>,
    /// The moments at which nodes came to hold the item or lost it, in order.
    pub spread: Vec<Holding>,
}

/// A node comes to hold an item, or loses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holding {
    /// The node.
    pub node: usize,
    /// The true time.
    pub at_ms: u64,
    /// The number of entries in the history at that moment.
    pub after: Place,
    /// The message that brought the item to the node, if one did.
    pub message: Option<Place>,
    /// True if the node holds the item from now on, false if it has lost it.
    pub held: bool,
}

impl History {
    /// The entries that are redundant in a report: steps whose result has an entry of its own, cuts that a step caused,
    /// and entries that end all cuts.
    pub fn told_by_others(&self) -> BTreeSet<Place> {
        let mut told = BTreeSet::new();
        for (place, entry) in self.entries.iter().enumerate() {
            match &entry.kind {
                Kind::Changed { step, .. } | Kind::Answer { step, .. } => told.extend(step),
                Kind::Vain { step, .. } => told.extend([*step]),
                Kind::Mended { cut: None } => told.extend([place]),
                Kind::Cut { .. } if place.checked_sub(1).is_some_and(|before| self.is_fault(before, entry.at_ms)) => {
                    told.extend([place]);
                }
                _ => {}
            }
        }
        told
    }

    fn is_fault(&self, place: Place, at_ms: u64) -> bool {
        let entry = &self.entries[place];
        entry.at_ms == at_ms && matches!(entry.kind, Kind::Step { fault: true, .. })
    }

    /// The name of a node.
    pub fn node(&self, node: usize) -> &str {
        self.nodes.get(node).map_or("?", String::as_str)
    }

    /// The failure, if the run ended with one.
    pub fn failure(&self) -> Option<&Entry> {
        self.entries.iter().rfind(|entry| matches!(entry.kind, Kind::Failed { .. }))
    }

    /// The true time of the last event.
    pub fn end_ms(&self) -> u64 {
        let arrivals = self.messages.iter().filter_map(|message| message.fate.arrived_ms());
        self.entries.last().map(|entry| entry.at_ms).into_iter().chain(arrivals).max().unwrap_or(0)
    }
}

impl Fate {
    /// The time of delivery, also of a message that was refused.
    pub fn arrived_ms(self) -> Option<u64> {
        match self {
            Fate::Arrived { at_ms, .. } | Fate::Refused { at_ms, .. } => Some(at_ms),
            Fate::UnderWay | Fate::Lost(_) => None,
        }
    }

    /// The number of entries in the history when the message was delivered.
    pub fn arrived_after(self) -> Option<Place> {
        match self {
            Fate::Arrived { after, .. } | Fate::Refused { after, .. } => Some(after),
            Fate::UnderWay | Fate::Lost(_) => None,
        }
    }
}

impl Item {
    /// True if the node holds the item after this many entries.
    pub fn is_held(&self, node: usize, at: Place) -> bool {
        let mut held = false;
        for holding in self.spread.iter().filter(|holding| holding.node == node && holding.after <= at) {
            held = holding.held;
        }
        held
    }
}
