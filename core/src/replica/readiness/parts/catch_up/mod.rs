//! The catch-up rule: after a gap, a node validates nothing until every peer is covered or given up.
//!
//! A node cannot know whether any one peer is current, so it asks all of them. It then has every change that any peer
//! had stored at the gap, provided that this peer stays reachable and its transfer progresses. [`PeerWait`] defines
//! when a peer is covered, and when it is given up.

mod peer_wait;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use peer_wait::PeerWait;
pub(crate) use peer_wait::{RoundFailure, WaitContext, WaitEvent};

use crate::crdt::NodeId;
use crate::gossip::{Announcement, ExchangeId, Peer};
use crate::time::Tick;

/// Awaited peers are asked again this often within one round timeout.
const RETRIES_PER_TIMEOUT: u32 = 5;
/// In addition, this many rounds with each peer may begin at once. Healthy peers need no more to compare their data.
const IMMEDIATE_RETRIES: u8 = 6;

/// The reason why a node may have missed changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gap {
    /// The process has started.
    Start,
    /// The wall clock of a node that had caught up has jumped forward, as it does when the machine resumes.
    Suspension,
    /// The node could not replicate for another reason, such as an outvoted clock or an unknown member.
    Interruption,
}

struct AwaitedPeer {
    wait: PeerWait,
    immediate_retries: u8,
    /// Set by a reply that `wait` does not reflect, because it is not durable yet or predates the gap.
    reply_deadline: Option<Tick>,
}

impl AwaitedPeer {
    fn new(reply_deadline: Option<Tick>) -> AwaitedPeer {
        AwaitedPeer { wait: PeerWait::Asking, immediate_retries: IMMEDIATE_RETRIES, reply_deadline }
    }

    /// Until when the peer is awaited because it has replied, even if later rounds fail.
    fn transfer_deadline(&self, context: &WaitContext<'_>) -> Option<Tick> {
        let deadline = self.wait.transfer_deadline(context).or(self.reply_deadline)?;
        (self.wait != PeerWait::Covered && context.now < deadline).then_some(deadline)
    }

    fn is_awaited(&self, context: &WaitContext<'_>) -> bool {
        self.wait.is_awaited(context) || self.transfer_deadline(context).is_some()
    }
}

/// The wait after the latest gap.
pub(crate) struct CatchUp {
    gap: Gap,
    gap_at: Tick,
    /// Exchanges with greater IDs began after the gap.
    last_exchange: ExchangeId,
    /// Exchanges with greater IDs began after the node last validated, though perhaps before the latest gap.
    last_exchange_before_wait: ExchangeId,
    /// After the wait, only the peers whose announced changes are still missing remain.
    peers: BTreeMap<NodeId, AwaitedPeer>,
    /// `None` while no peer is awaited.
    retry_at: Option<Tick>,
}

impl CatchUp {
    pub(crate) fn after(gap: Gap, last_exchange: ExchangeId, now: Tick) -> CatchUp {
        CatchUp {
            gap,
            gap_at: now,
            last_exchange,
            last_exchange_before_wait: last_exchange,
            peers: BTreeMap::new(),
            retry_at: None,
        }
    }

    /// Keeps waiting for the transfers that this gap interrupted, so that one lost round cannot end the wait for them.
    pub(crate) fn continue_transfers(&mut self, interrupted: &CatchUp, context: &WaitContext<'_>) {
        self.last_exchange_before_wait = interrupted.last_exchange_before_wait;
        for (node, peer) in &interrupted.peers {
            if let Some(deadline) = peer.transfer_deadline(context) {
                self.peers.insert(*node, AwaitedPeer::new(Some(deadline)));
            }
        }
    }

    pub(crate) fn gap(&self) -> Gap {
        self.gap
    }

    pub(crate) fn gap_at(&self) -> Tick {
        self.gap_at
    }

    pub(crate) fn is_after_gap(&self, exchange: ExchangeId) -> bool {
        exchange > self.last_exchange
    }

    /// Returns true if the exchange began after the first of the gaps that this wait covers.
    pub(crate) fn is_during_wait(&self, exchange: ExchangeId) -> bool {
        exchange > self.last_exchange_before_wait
    }

    /// Applies an event to the wait for one peer.
    pub(crate) fn record(&mut self, node: NodeId, event: WaitEvent<'_>, context: &WaitContext<'_>) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.wait.advance(event, context);
        }
    }

    /// Awaits a peer whose reply is being stored, even if it was given up. Otherwise, the wait could end during the
    /// commit of that peer's revocations.
    pub(crate) fn record_merged_reply(&mut self, node: NodeId, context: &WaitContext<'_>) {
        // The reply may itself be the event that reveals the gap, before the wait has listed any peer.
        let peer = self.peers.entry(node).or_insert_with(|| AwaitedPeer::new(None));
        peer.reply_deadline = Some(context.now.after(context.config.heartbeat * 2));
    }

    /// Begins a new wait for a covered peer if its message announces further changes.
    pub(crate) fn reopen_if_ahead(&mut self, node: NodeId, message: &Announcement, context: &WaitContext<'_>) {
        let is_ahead = message.has_backlog || !context.durable.covers(&message.vector);
        if let Some(peer) = self.peers.get_mut(&node).filter(|peer| is_ahead && peer.wait == PeerWait::Covered) {
            peer.wait = PeerWait::Asking;
            peer.reply_deadline = None;
        }
    }

    /// Applies an event to the waits for all peers.
    pub(crate) fn record_for_all(&mut self, event: WaitEvent<'_>, context: &WaitContext<'_>) {
        self.peers.values_mut().for_each(|peer| peer.wait.advance(event, context));
    }

    /// Follows changes of the membership. Returns the peers that are new to this wait.
    pub(crate) fn update_peers(&mut self, peers: &BTreeMap<NodeId, Peer>) -> Vec<NodeId> {
        self.peers.retain(|node, _| peers.contains_key(node));

        let added: Vec<NodeId> = peers.keys().copied().filter(|node| !self.peers.contains_key(node)).collect();
        for node in &added {
            self.peers.insert(*node, AwaitedPeer::new(None));
        }
        added
    }

    /// Returns true unless the peer is covered or given up.
    pub(crate) fn awaits(&self, node: NodeId, context: &WaitContext<'_>) -> bool {
        self.peers.get(&node).is_none_or(|peer| peer.is_awaited(context))
    }

    /// Returns true if the peer was given up although changes that it had announced are missing.
    pub(crate) fn has_abandoned_changes(&self, node: NodeId, context: &WaitContext<'_>) -> bool {
        self.peers.get(&node).is_some_and(|peer| peer.wait.lacks_announced_changes() && !peer.is_awaited(context))
    }

    /// Returns true if the peer is awaited, and another round with it may begin at once.
    pub(crate) fn take_immediate_retry(&mut self, node: NodeId, context: &WaitContext<'_>) -> bool {
        let Some(peer) = self.peers.get_mut(&node) else { return false };
        let may_retry = peer.immediate_retries > 0 && peer.is_awaited(context);
        peer.immediate_retries -= u8::from(may_retry);
        may_retry
    }

    /// Keeps the retry timer running. Returns true if the awaited peers must be asked again now.
    pub(crate) fn take_due_retry(&mut self, context: &WaitContext<'_>) -> bool {
        let is_due = self.retry_at.take_if(|at| *at <= context.now).is_some();
        let next = context.now.after(context.config.round_timeout / RETRIES_PER_TIMEOUT);
        self.retry_at.get_or_insert(next.max(Tick(context.now.0.saturating_add(1))));
        is_due
    }

    /// Stops the retry timer. Returns true if it was running.
    pub(crate) fn stop_retrying(&mut self) -> bool {
        self.retry_at.take().is_some()
    }

    pub(crate) fn deadline(&self) -> Option<Tick> {
        self.retry_at
    }

    /// Discards the state that is not needed after the wait.
    pub(crate) fn end(&mut self) {
        self.retry_at = None;
        self.peers.retain(|_, peer| peer.wait.lacks_announced_changes());
    }
}
