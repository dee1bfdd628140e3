//! The ledger holds back everything that depends on a write until the write is durable. Then it is released in order.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::ask::{AnyAnswer, WriteConcern};
use crate::config::MAX_WAITING;
use crate::crdt::{Cursor, NodeId, VersionVector};
use crate::gossip::{Comparison, ExchangeId, Gossip, Peer};
use crate::replica::ask::OpenQuestion;
use crate::replica::expulsion_notice::Parting;
use crate::replica::{CallId, Fact, WriteId};
use crate::state::View;
use crate::time::Tick;
use crate::wire::message::Nonce;

/// Something that must not happen before a write is durable.
pub enum Held {
    /// An answer to a caller, which may also have to wait until peers hold the change. Or a question that is decided again
    /// then.
    Answer { call: CallId, answer: Next, concern: Option<WriteConcern>, basis: Basis },
    /// The reply to a peer's round.
    RoundReply { call: CallId, peer: NodeId, nonce: Nonce, comparison: Comparison },
    /// The end of a round that we opened.
    RoundEnd { peer: NodeId, exchange: ExchangeId, comparison: Comparison },
    /// A fact that reports the change, for logs and metrics.
    Note(Fact),
    /// The final message to a node that the change expels.
    LastWord(Parting),
}

/// What happens once enough nodes hold a change.
pub enum Next {
    /// The caller hears this.
    Answer(AnyAnswer),
    /// The question is decided again.
    Decide(Box<OpenQuestion>),
}

/// The reasons to contact peers, or to run maintenance, after a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct News {
    /// A change that was made here.
    pub local: bool,
    /// A change that was merged.
    pub merged: bool,
    /// A change that was made here, and that nobody waits for.
    pub unhurried: bool,
    /// Keys, their names or records changed: the slow duties may have something to do at once.
    pub duties: bool,
}

/// A write that is under way, and what waits for it.
pub struct PendingWrite {
    pub id: WriteId,
    pub view: Arc<View>,
    pub news: News,
    pub held: Vec<Held>,
}

/// Writes in their order.
#[derive(Default)]
pub struct Ledger {
    last: WriteId,
    under_way: VecDeque<PendingWrite>,
    waiting: usize,
}

impl Ledger {
    /// Adds a write, with everything that waits for it.
    pub fn enter(&mut self, view: Arc<View>, news: News, held: Vec<Held>) -> WriteId {
        self.last = WriteId(self.last.0 + 1);
        self.waiting += held.len();
        self.under_way.push_back(PendingWrite { id: self.last, view, news, held });
        self.last
    }

    /// Lets answers wait for the last open write, because they were decided on data that is not durable yet. If no write is
    /// open, it returns them.
    pub fn follow(&mut self, held: Vec<Held>) -> Vec<Held> {
        match self.under_way.back_mut() {
            Some(entry) => {
                self.waiting += held.len();
                entry.held.extend(held);
                Vec::new()
            }
            None => held,
        }
    }

    /// Removes and returns the writes up to this one, because they are durable, the oldest first.
    ///
    /// # Panics
    /// If this write was never asked for.
    pub fn written(&mut self, id: WriteId) -> Vec<PendingWrite> {
        assert!(id <= self.last, "a write is reported that was never asked for");
        let mut done = Vec::new();
        while let Some(entry) = self.under_way.pop_front_if(|entry| entry.id <= id) {
            self.waiting -= entry.held.len();
            done.push(entry);
        }
        done
    }

    /// Gives up all open writes after a disk failure. Returns everything that waited for them.
    pub fn fail(&mut self) -> Vec<Held> {
        self.waiting = 0;
        self.under_way.drain(..).flat_map(|entry| entry.held).collect()
    }

    /// Whether no more callers can wait.
    pub fn is_full(&self) -> bool {
        self.waiting >= MAX_WAITING
    }
}

/// The kinds of data that a change touched. A peer holds the change when it holds its data of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Basis {
    /// Cells.
    pub cells: bool,
    /// Expiring entries.
    pub entries: bool,
    /// This node's own record.
    pub record: bool,
    /// Data that is never sent to peers.
    pub local: bool,
    /// The greatest number among the cutoffs that the change wrote, or 0.
    pub last_cutoff: u64,
}

impl Basis {
    /// Whether anything changed at all.
    pub fn changed(self) -> bool {
        self != Basis::default()
    }
}

/// A caller that waits until peers hold their change.
pub struct WaitingCaller {
    pub call: CallId,
    pub answer: Next,
    pub last_cutoff: u64,
    /// How many peers shall hold the change.
    pub wanted: usize,
    pub changed: bool,
    pub until: Tick,
    pub needed: Needed,
}

/// The data that a peer must have acknowledged to count as holding a change.
pub struct Needed {
    /// These operations.
    pub vector: VersionVector,
    /// The peer must hold the expiring entries up to this cursor.
    pub arrivals: Cursor,
    /// The peer must hold this version of this node's record.
    pub record: u64,
    /// The peer must have this node's audit entries up to this number.
    pub audit: u64,
    /// True if the peer must also have sent all of its own expiring entries: one of them may invalidate the answer.
    pub told: bool,
}

impl Needed {
    /// The peers that acknowledged all of the needed data.
    pub fn holders(&self, gossip: &Gossip) -> Vec<NodeId> {
        let holds = |peer: &&Peer| {
            let holds = peer.acknowledged(&self.vector, self.arrivals) && peer.our_record() >= self.record;
            holds && peer.has_audit_entries(self.audit) && !(self.told && peer.has_more_arrivals())
        };
        gossip.peers.values().filter(holds).map(|peer| peer.node).collect()
    }
}
