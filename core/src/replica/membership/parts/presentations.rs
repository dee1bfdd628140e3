//! The state of presentations, by which a member proves its membership to a node that does not know it: those that this
//! node has sent, those that wait here, and the rate limit. This module verifies nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::rejected_invitees::RejectedInvitees;
use crate::config::MAX_MEMBERS;
use crate::crdt::NodeId;
use crate::crypto::PublicPoint;
use crate::fault::Reject;
use crate::gossip::ExchangeId;
use crate::replica::membership::expulsion_notice::ExpelledPeer;
use crate::state::NodeRecord;
use crate::time::Tick;
use crate::wire::message::WireEntry;

/// The verification work that may be spent at once. Afterwards, it is spent no faster than time passes.
const BURST: Duration = Duration::from_secs(2);
/// The charges are about twenty times the actual work, so that unauthenticated senders can use little of the CPU.
const PRESENTATION_COST: Duration = Duration::from_millis(50);
const STATEMENT_COST: Duration = Duration::from_millis(5);

/// A verified presentation that waits for the statements of the known peers.
pub(crate) struct Presenter {
    pub record: Arc<NodeRecord>,
    pub statements: Vec<WireEntry>,
    /// The key with which the statements were verified.
    pub cluster_key: PublicPoint,
    /// True if this node knew of the admission, and lacked only the record.
    pub was_member: bool,
}

/// A request outside a round, whose refusal this node acts on.
pub(crate) enum SentRequest {
    Presentation(NodeId),
    ExpulsionNotice(ExpelledPeer),
}

#[derive(Default)]
pub(crate) struct Presentations {
    /// The time at which the work spent so far is paid off.
    paid_at: Tick,
    waiting: BTreeMap<NodeId, Presenter>,
    /// The peers that the waiting presenters wait for, each with whether a round that asks it is open.
    awaited_peers: BTreeMap<NodeId, bool>,
    sent: BTreeMap<ExchangeId, SentRequest>,
    pub rejected: RejectedInvitees,
}

impl Presentations {
    /// Charges for one presentation. Returns false if the rate limit is exhausted.
    pub(crate) fn try_begin(&mut self, now: Tick) -> bool {
        let is_allowed = self.paid_at <= now.after(BURST);
        if is_allowed {
            self.paid_at = self.paid_at.max(now).after(PRESENTATION_COST);
        }
        is_allowed
    }

    /// Charges for the verification of one statement.
    pub(crate) fn charge_statement(&mut self) {
        self.paid_at = self.paid_at.after(STATEMENT_COST);
    }

    /// Lets a presenter wait until these peers have been asked. A repeated presentation does not prolong its wait.
    pub(crate) fn add_waiting(&mut self, presenter: Presenter, peers: impl Iterator<Item = NodeId>) {
        if self.waiting.len() < MAX_MEMBERS && self.waiting.insert(presenter.record.node, presenter).is_none() {
            self.awaited_peers = peers.map(|peer| (peer, false)).collect();
        }
    }

    pub(crate) fn awaits(&self, peer: NodeId) -> bool {
        self.awaited_peers.contains_key(&peer)
    }

    /// Records that a round with this peer begins. Returns true if it must ask for the peer's statements.
    pub(crate) fn begin_asking(&mut self, peer: NodeId) -> bool {
        self.awaited_peers.get_mut(&peer).map(|is_asked| *is_asked = true).is_some()
    }

    pub(crate) fn is_asking(&self, peer: NodeId) -> bool {
        self.awaited_peers.get(&peer) == Some(&true)
    }

    /// Handles a failed round. The peer is asked again if the round predates the wait, or if the peer is running and
    /// could answer later.
    pub(crate) fn record_failure(&mut self, peer: NodeId, reason: Option<Reject>) {
        if matches!(reason, Some(Reject::Busy | Reject::Stale | Reject::ClockDrift | Reject::Replayed)) {
            self.awaited_peers.entry(peer).and_modify(|is_asked| *is_asked = false);
        } else if self.is_asking(peer) {
            self.stop_awaiting(peer);
        }
    }

    /// Ends the wait for a peer that has answered, cannot be reached, or was removed.
    pub(crate) fn stop_awaiting(&mut self, peer: NodeId) {
        self.awaited_peers.remove(&peer);
    }

    /// Removes and returns a presenter whose wait is over.
    pub(crate) fn take_due(&mut self) -> Option<Presenter> {
        self.awaited_peers.is_empty().then(|| self.waiting.pop_first())?.map(|(_, presenter)| presenter)
    }

    pub(crate) fn record_sent(&mut self, exchange: ExchangeId, request: SentRequest) {
        // The outcome of a request can be lost.
        if self.sent.len() >= MAX_MEMBERS {
            self.sent.pop_first();
        }
        self.sent.insert(exchange, request);
    }

    pub(crate) fn take_sent(&mut self, exchange: ExchangeId) -> Option<SentRequest> {
        self.sent.remove(&exchange)
    }
}
