//! Tracks pending writes and the effects that wait for them. Effects are released in order as writes become durable.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::config::MAX_WAITING;
use crate::crdt::{ArrivalCursor, NodeId, VersionVector};
use crate::gossip::{ExchangeId, Gossip, Peer, PeerDigests};
use crate::replica::membership::expulsion_notice::ExpelledPeer;
use crate::replica::requests::decide::UndecidedRequest;
use crate::replica::{CallId, Fact, WriteId};
use crate::request::{AnyResponse, WriteConcern};
use crate::state::View;
use crate::time::Tick;
use crate::wire::message::Nonce;

/// An effect that must not happen before a write is durable.
pub enum DeferredEffect {
    /// A request to answer or to decide again, possibly after peers have also stored the change.
    Answer { call: CallId, answer: Continuation, concern: Option<WriteConcern>, basis: ChangeScope },
    /// The reply to a peer's round.
    RoundReply { call: CallId, peer: NodeId, nonce: Nonce, comparison: PeerDigests },
    /// The end of a round that we opened.
    RoundEnd { peer: NodeId, exchange: ExchangeId, comparison: PeerDigests },
    /// A fact that reports the change, for logs and metrics.
    LogEvent(Fact),
    /// The final message to a node that the change expels.
    ExpulsionNotice(ExpelledPeer),
}

/// What happens once enough nodes have stored a change.
pub enum Continuation {
    /// This response is sent to the caller.
    Answer(AnyResponse),
    /// The request is evaluated again.
    Decide(Box<UndecidedRequest>),
}

/// The reasons to contact peers, or to run maintenance, after a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WriteTriggers {
    /// A change that was made here.
    pub local: bool,
    /// A change that was merged.
    pub merged: bool,
    /// Cells or entries from a peer, which may include revocations.
    pub peer_changes: bool,
    /// A local change whose replication is not urgent.
    pub lazy: bool,
    /// Keys, their metadata, node records or hosts changed, so maintenance may be due at once.
    pub upkeep: bool,
}

/// A write that is under way, and what waits for it.
pub(crate) struct PendingWrite {
    pub id: WriteId,
    pub view: Arc<View>,
    pub triggers: WriteTriggers,
    pub deferred: Vec<DeferredEffect>,
}

/// The pending writes, oldest first.
#[derive(Default)]
pub struct WriteQueue {
    last_id: WriteId,
    in_flight: VecDeque<PendingWrite>,
    deferred_count: usize,
}

impl WriteQueue {
    /// The ID that the next write gets.
    pub fn next_id(&self) -> WriteId {
        WriteId(self.last_id.0 + 1)
    }

    /// Adds a write, with everything that waits for it.
    pub fn push(&mut self, view: Arc<View>, triggers: WriteTriggers, deferred: Vec<DeferredEffect>) -> WriteId {
        self.last_id = self.next_id();
        self.deferred_count += deferred.len();
        self.in_flight.push_back(PendingWrite { id: self.last_id, view, triggers, deferred });
        self.last_id
    }

    /// Lets answers wait for the last open write, because they were decided on data that is not durable yet. If no write is
    /// open, it returns them.
    pub(crate) fn attach_to_last(&mut self, deferred: Vec<DeferredEffect>) -> Vec<DeferredEffect> {
        match self.in_flight.back_mut() {
            Some(entry) => {
                self.deferred_count += deferred.len();
                entry.deferred.extend(deferred);
                Vec::new()
            }
            None => deferred,
        }
    }

    /// Removes and returns the writes up to this one, because they are durable, the oldest first.
    ///
    /// # Panics
    /// If this write was never asked for.
    pub(crate) fn take_durable(&mut self, id: WriteId) -> Vec<PendingWrite> {
        assert!(id <= self.last_id, "a write is reported that was never asked for");
        let mut done = Vec::new();
        while let Some(entry) = self.in_flight.pop_front_if(|entry| entry.id <= id) {
            self.deferred_count -= entry.deferred.len();
            done.push(entry);
        }
        self.check_invariants();
        done
    }

    pub fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    pub(crate) fn has_peer_changes(&self) -> bool {
        self.in_flight.iter().any(|write| write.triggers.peer_changes)
    }

    /// Removes and returns the effects for which a caller or a peer waits. The others are still due once their
    /// writes are durable.
    pub(crate) fn take_waiters(&mut self) -> Vec<DeferredEffect> {
        let mut waiters = Vec::new();
        for write in &mut self.in_flight {
            waiters.extend(write.deferred.extract_if(.., |effect| {
                !matches!(effect, DeferredEffect::LogEvent(_) | DeferredEffect::ExpulsionNotice(_))
            }));
        }

        self.deferred_count -= waiters.len();
        self.check_invariants();
        waiters
    }

    fn check_invariants(&self) {
        debug_assert_eq!(self.deferred_count, self.in_flight.iter().map(|write| write.deferred.len()).sum::<usize>());
        debug_assert!(
            self.in_flight.iter().rev().zip(0_u64..).all(|(write, age)| write.id.0 + age == self.last_id.0),
            "the pending writes are the latest ones, in order"
        );
    }

    /// Gives up all open writes after a disk failure. Returns everything that waited for them.
    pub fn abort_all(&mut self) -> Vec<DeferredEffect> {
        self.deferred_count = 0;
        self.in_flight.drain(..).flat_map(|entry| entry.deferred).collect()
    }

    /// Whether no more callers can wait.
    pub fn is_full(&self) -> bool {
        self.deferred_count >= MAX_WAITING
    }
}

/// The kinds of data that a change modified. It is replicated to a peer once the peer has the data of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChangeScope {
    /// Cells.
    pub cells: bool,
    /// Expiring entries.
    pub entries: bool,
    /// This node's own record.
    pub record: bool,
    /// Data that is never sent to peers.
    pub local: bool,
    /// The greatest timestamp among the change's writes of revocation marks, or 0.
    pub last_revocation: u64,
}

impl ChangeScope {
    /// Whether anything changed at all.
    pub fn has_changes(self) -> bool {
        self != ChangeScope::default()
    }
}

/// A caller that waits for its change to be replicated.
pub(crate) struct WaitingCaller {
    pub call: CallId,
    pub answer: Continuation,
    pub last_revocation: u64,
    /// The number of peers that must store the change.
    pub required_acks: usize,
    /// The peers that must store it, whatever that number is.
    pub required_peers: Vec<NodeId>,
    /// Whether peers that join during the wait must store it too.
    pub requires_new_peers: bool,
    pub changed: bool,
    pub deadline: Tick,
    pub requirement: AckRequirement,
}

impl WaitingCaller {
    /// Returns true if the acknowledgments of these peers meet the write concern.
    pub(crate) fn is_concern_met(&self, acked: &[NodeId], peer_count: usize) -> bool {
        let required_acks = if self.requires_new_peers { peer_count } else { self.required_acks };
        acked.len() >= required_acks && self.required_peers.iter().all(|peer| acked.contains(peer))
    }
}

/// The data that a peer must acknowledge before a change counts as replicated to it.
pub(crate) struct AckRequirement {
    /// These operations.
    pub vector: VersionVector,
    /// The peer must hold the expiring entries up to this cursor.
    pub arrivals: ArrivalCursor,
    /// The peer must hold this version of this node's record.
    pub record: u64,
    /// The peer must have this node's audit entries up to this number.
    pub audit: u64,
    /// True if the peer must also have sent all of its own expiring entries: one of them may invalidate the answer.
    pub needs_peer_entries: bool,
}

impl AckRequirement {
    /// The peers that acknowledged all of the needed data.
    pub(crate) fn acked_peers(&self, gossip: &Gossip) -> Vec<NodeId> {
        let has_acked = |peer: &&Peer| {
            let has_acked = peer.has_acknowledged(&self.vector, self.arrivals) && peer.our_record() >= self.record;
            has_acked && peer.has_audit_entries(self.audit) && !(self.needs_peer_entries && peer.has_more_arrivals())
        };
        gossip.peers.values().filter(has_acked).map(|peer| peer.node).collect()
    }
}
