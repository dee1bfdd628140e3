//! Raft's durable state, as the records of a write-ahead log.

use raft::prelude::Entry;
use symbolon_engine::KeyedRng;

/// The contents of a disk, or of one write. The commit index is not stored; a node learns it from the leader.
#[derive(Clone, Default)]
pub struct Records {
    /// The current term.
    pub term: u64,
    /// The node that received this node's vote in that term, or 0.
    pub vote: u64,
    /// Consecutive log entries.
    pub entries: Vec<Entry>,
}

impl Records {
    /// Applies a write. Its entries replace those with the same or a higher index.
    pub(crate) fn apply(mut self, write: Records) -> Records {
        if let Some(first) = write.entries.first() {
            self.entries.truncate(first.index as usize - 1);
        }
        self.entries.extend(write.entries);
        Records { entries: self.entries, ..write }
    }

    /// The part of a write that survives a crash: its header, and some of its entries.
    pub(crate) fn tear(mut self, rng: KeyedRng) -> Option<Records> {
        if self.entries.is_empty() {
            return None;
        }
        self.entries.truncate(rng.below(self.entries.len() as u64) as usize);
        Some(self)
    }

    pub(crate) fn describe(&self) -> String {
        let header = format!("term {}, vote {}", self.term, name(self.vote));
        match self.entries.as_slice() {
            [] => header,
            [only] => format!("{header}, entry {}", only.index),
            [first, .., last] => format!("{header}, entries {} to {}", first.index, last.index),
        }
    }
}

/// The engine's name for a Raft node ID.
pub(crate) fn name(id: u64) -> String {
    if id == raft::INVALID_ID { "none".into() } else { format!("n{id}") }
}
