//! Applies the catch-up rule of [`CatchUp`]: declares gaps, reports the outcomes of rounds, asks the awaited peers
//! again, and ends the wait.
//!
//! A database that is lost, restored, new or long absent also needs a witness: a peer with an intact database, all of
//! whose data this node has. The modules `recovery` and `absence` wait for it.

use super::parts::{CatchUp, Downtime, Gap, RoundFailure, WaitContext, WaitEvent};
use crate::crdt::NodeId;
use crate::gossip::{Announcement, ExchangeId, Peer, VectorAge};
use crate::replica::Replica;
use crate::replica::replication::parts::Journal;
use crate::time::Tick;

pub(super) fn wait_context(journal: &Journal, now: Tick) -> WaitContext<'_> {
    WaitContext {
        now,
        config: &journal.head().config.gossip,
        durable: journal.durable().cells.vector(),
        merged: journal.head().cells.vector(),
    }
}

impl Replica {
    /// Stops validating until every peer is covered or given up.
    pub(in crate::replica) fn begin_catch_up(&mut self, gap: Gap) {
        if self.gossip.peers.is_empty() {
            return;
        }

        // A jump of the clock must not weaken the conditions of a wait that is under way.
        let has_other_gap = !self.journal.head().is_caught_up && self.catch_up.gap() != Gap::Suspension;
        let gap = if has_other_gap { Gap::Interruption } else { gap };
        let mut catch_up = CatchUp::after(gap, self.gossip.next_exchange_id(), self.clock.tick());
        if !self.journal.head().is_caught_up {
            catch_up.continue_transfers(&self.catch_up, &wait_context(&self.journal, self.clock.tick()));
        }

        self.catch_up = catch_up;
        self.journal.mark_behind(self.clock.now());
    }

    /// Gives all peers another chance, because this node has removed an obstacle to its own rounds.
    pub(in crate::replica) fn restart_catch_up(&mut self) {
        if !self.journal.head().is_caught_up {
            self.begin_catch_up(self.catch_up.gap());
        }
    }

    /// Runs after every event.
    pub(in crate::replica) fn advance_catch_up(&mut self) {
        let context = wait_context(&self.journal, self.clock.tick());
        self.catch_up.record_for_all(WaitEvent::Review, &context);

        // During a long absence, the peers that were given up may return together with the witness.
        let is_waiting = !self.journal.head().is_caught_up || self.is_stale_after_downtime();
        if !is_waiting || self.recovery.is_verifying_members() {
            return self.catch_up.end();
        }

        for node in self.catch_up.update_peers(&self.gossip.peers) {
            self.gossip.peers.entry(node).and_modify(|peer| peer.schedule_urgent_round(false, context.now));
        }
        if self.awaits_any_peer() && self.catch_up.take_due_retry(&context) {
            // A peer that this node has asked to pause has nothing to add until the other transfer ends or stalls.
            let is_paused =
                |node: &NodeId| self.gossip.should_pause_delta(*node, self.journal.durable(), context.now);
            let paused = Vec::from_iter(self.gossip.peers.keys().copied().filter(is_paused));

            let awaited = self.gossip.peers.values_mut().filter(|peer| self.catch_up.awaits(peer.node, &context));
            let idle = awaited.filter(|peer| peer.open_exchange().is_none() && !paused.contains(&peer.node));
            idle.for_each(|peer| peer.schedule_urgent_round(false, context.now));
        }
        self.schedule_end_of_wait();
    }

    fn schedule_end_of_wait(&mut self) {
        if !self.awaits_any_peer() && self.catch_up.stop_retrying() {
            self.upkeep.schedule(self.clock.tick());
        }
    }

    pub(super) fn awaits_any_peer(&self) -> bool {
        let context = wait_context(&self.journal, self.clock.tick());
        self.gossip.peers.keys().any(|node| self.catch_up.awaits(*node, &context))
    }

    /// Records a reply that is merged, and waits for the disk. It also counts if another gap occurred on its way.
    pub(in crate::replica) fn record_merge_for_catch_up(&mut self, node: NodeId, exchange: ExchangeId) {
        if self.catch_up.is_during_wait(exchange) {
            self.catch_up.record_merged_reply(node, &wait_context(&self.journal, self.clock.tick()));
        }
    }

    /// Records the durable reply that has ended a round.
    pub(in crate::replica) fn record_reply_for_catch_up(
        &mut self,
        node: NodeId,
        exchange: ExchangeId,
        mut reply: Announcement,
    ) {
        // A peer discards its delta when this node restarts, so none is older than the start.
        if self.catch_up.gap() == Gap::Start && matches!(reply.age, VectorAge::Delta(_)) {
            reply.age = VectorAge::Current;
        }
        if self.catch_up.is_after_gap(exchange) {
            self.record_for_catch_up(node, WaitEvent::Reply(&reply));
        }
        self.retry_awaited_peer(node);
    }

    /// Records a failed round. `exchange` is `None` if no request could be sent.
    pub(in crate::replica) fn record_failure_for_catch_up(
        &mut self,
        node: NodeId,
        exchange: Option<ExchangeId>,
        failure: RoundFailure,
    ) {
        if exchange.is_some_and(|exchange| !self.catch_up.is_after_gap(exchange)) {
            return self.retry_awaited_peer(node);
        }
        self.record_for_catch_up(node, WaitEvent::Failed(failure));
    }

    pub(in crate::replica) fn record_for_catch_up(&mut self, node: NodeId, event: WaitEvent<'_>) {
        let context = wait_context(&self.journal, self.clock.tick());

        // A long absence is a gap that lasts until a witness appears. A peer that was absent too may catch up meanwhile.
        if let WaitEvent::Request(message) | WaitEvent::Reply(message) = event
            && self.is_stale_after_downtime()
            && !Downtime::has_caught_up(&self.gossip)
        {
            self.catch_up.reopen_if_ahead(node, message, &context);
        }
        self.catch_up.record(node, event, &context);
        // Timeouts, and replies that require no write, end their rounds after `advance_catch_up` has run.
        self.schedule_end_of_wait();
    }

    /// Records that the peer has delivered another part of its delta, which may also contain other peers' changes.
    pub(in crate::replica) fn record_part_for_catch_up(&mut self, node: NodeId) {
        let context = wait_context(&self.journal, self.clock.tick());

        // A transfer that this node has paused in favor of another has not stalled. The pause has its own time limit.
        let is_paused = |peer: &Peer| {
            peer.is_reachable() && self.gossip.should_pause_delta(peer.node, self.journal.durable(), context.now)
        };
        let senders = self.gossip.peers.values().filter(|peer| peer.node == node || is_paused(peer));
        for vector in senders.filter_map(Peer::staged_vector) {
            self.catch_up.record_for_all(WaitEvent::Part(vector), &context);
        }
    }

    /// Opens another round at once with a peer that is awaited and likely to reply.
    pub(in crate::replica) fn retry_awaited_peer(&mut self, node: NodeId) {
        let context = wait_context(&self.journal, self.clock.tick());
        let Some(peer) = self.gossip.peers.get_mut(&node) else { return };

        let has_round = peer.open_exchange().is_some() || (peer.urgent && peer.can_open_round(context.now));
        if !has_round && self.catch_up.take_immediate_retry(node, &context) {
            peer.schedule_urgent_round(false, context.now);
        }
    }

    /// Resumes validation once the wait is over.
    pub(in crate::replica) fn check_caught_up(&mut self) {
        if self.journal.head().is_caught_up || !self.speaks() || self.awaits_any_peer() || self.is_removing_peer() {
            return;
        }
        // During a stall, a peer is given up only because its replies are discarded.
        if self.journal.is_stalled() {
            return;
        }
        // A node keeps validating under a clock that has jumped, but does not begin to validate under a doubtful one.
        let awaits_clock = self.clock.is_doubtful() && self.catch_up.gap() != Gap::Suspension;
        if awaits_clock || self.is_recovering() || self.awaits_initial_sync() || self.awaits_users_import() {
            return;
        }

        self.journal.mark_caught_up(self.clock.now());
        if !self.clock.is_doubtful() {
            self.advance_recovery();
        }
        self.update_readiness();
    }

    /// Returns true while a peer is about to confirm this node's state, after which the users file is imported.
    fn awaits_users_import(&self) -> bool {
        let view = self.journal.durable();
        let mut unmarked = self.gossip.peers.values().filter(|peer| view.recovery_mark_of(peer.node).is_none());
        self.recovery.awaiting_confirmation_since().is_some()
            && self.clock.tick().since(self.catch_up.gap_at()) < view.config.gossip.heartbeat * 2
            && unmarked.any(|peer| peer.is_reachable() && !peer.has_synchronized())
    }

    /// Returns true while the removal of a peer is not durable. A crash would undo it, so it cannot end a wait yet.
    pub(super) fn is_removing_peer(&self) -> bool {
        self.journal.durable().pinned.keys().any(|node| !self.journal.head().pinned.contains_key(node))
    }

    /// Returns true if this node was invited into a cluster, and has none of its data yet.
    fn awaits_initial_sync(&self) -> bool {
        let (view, own) = (self.journal.durable(), self.keys.node());
        view.roster.invitation_of(own).is_some()
            && view.cells.vector().iter().all(|(replica, _)| replica.node == own)
            && view.last_acceptance().is_none()
            && !view.pinned.is_empty()
            && !self.gossip.peers.values().any(Peer::has_synchronized)
    }
}
