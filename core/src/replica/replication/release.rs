//! Handles completed disk writes. Once a write is durable, this module publishes the new state to readers, and sends
//! the responses and messages that were waiting for it, in order.

use std::sync::Arc;

use super::parts::{AckRequirement, ChangeScope, Continuation, DeferredEffect, PendingWrite, WaitingCaller};
use crate::crdt::{ArrivalCursor, NodeId, VersionVector};
use crate::fault::Reject;
use crate::gossip::BATCHED_PUSH_DELAY;
use crate::replica::{CallId, Effect, Fact, Replica, WriteId};
use crate::request::{AnyResponse, Receipt, RequiredAcks, Unavailable, WriteConcern};

impl Replica {
    pub(in crate::replica) fn on_write_durable(&mut self, id: WriteId) {
        if self.journal.is_stalled() {
            // The peers' changes were discarded during the stall.
            self.require_resync();
        }

        for PendingWrite { id, view, triggers, deferred } in self.journal.take_durable(id) {
            self.journal.publish(id, view, self.clock.now());
            // The state is published before any response is sent, so that a caller can read its own write.
            self.out.push(Effect::Publish(self.journal.durable().clone()));
            if triggers.local || (triggers.merged && self.gossip.must_relay()) {
                self.gossip.push_within(self.journal.durable().config.gossip.debounce, self.clock.tick());
            } else if triggers.lazy {
                self.gossip.push_within(BATCHED_PUSH_DELAY, self.clock.tick());
            }
            if triggers.upkeep {
                self.upkeep.schedule(self.clock.tick());
            }
            deferred.into_iter().for_each(|deferred| self.release_effect(deferred));
        }
        self.stop_awaiting_former_peers();
        self.update_readiness();
    }

    /// Ends the waits for peers whose departure is durable.
    fn stop_awaiting_former_peers(&mut self) {
        let durable = self.journal.durable();
        // An expelled node can lose its peers too, which must not make its writes count as replicated.
        if !durable.roster.is_member(self.keys.node()) {
            return;
        }

        let is_peer = |node: &NodeId| durable.pinned.contains_key(node) || self.gossip.peers.contains_key(node);
        if self.questions.retain_required_peers(is_peer) {
            self.send_replicated_responses();
        }
    }

    /// Handles a disk failure. This incarnation ends, and everything that waited is refused. No caller had been promised anything.
    pub(in crate::replica) fn on_write_failed(&mut self, reason: &str) {
        let Some(deferred) = self.journal.record_disk_failure(reason) else { return };
        self.gossip.stats.persist_errors += 1;
        self.note(Fact::StoreFailed { reason: reason.into() });
        deferred.into_iter().for_each(|deferred| self.fail_effect(deferred));
        self.questions.take_deferred_responses().into_iter().for_each(|waiting| self.respond_to_waiting(waiting));
        self.update_readiness();
    }

    /// Performs a deferred effect whose write is now durable.
    pub(in crate::replica) fn release_effect(&mut self, deferred: DeferredEffect) {
        match deferred {
            DeferredEffect::Answer { call, answer, concern, basis: scope } => {
                self.respond_or_wait(call, answer, concern, scope)
            }
            DeferredEffect::RoundReply { call, peer, nonce, comparison } => {
                self.send_round_reply(call, peer, nonce, &comparison)
            }
            DeferredEffect::RoundEnd { peer, exchange, comparison } => self.end_round(peer, exchange, &comparison),
            DeferredEffect::LogEvent(fact) => self.note(fact),
            DeferredEffect::ExpulsionNotice(expelled) => self.notify_expelled(expelled),
        }
    }

    /// Refuses something that waited for a write which can no longer become durable.
    pub(in crate::replica) fn fail_effect(&mut self, deferred: DeferredEffect) {
        let reason = self.journal.failure().cloned().unwrap_or_else(|| "the database failed".into());
        self.fail_effect_with(deferred, reason);
    }

    /// Refuses something that waited for a write. A caller receives `reason`.
    pub(in crate::replica) fn fail_effect_with(&mut self, deferred: DeferredEffect, reason: Arc<str>) {
        match deferred {
            DeferredEffect::Answer { call, .. } => {
                self.send_response(call, Err(Unavailable::Down(reason)), Receipt::default())
            }
            DeferredEffect::RoundReply { call, peer, .. } => {
                self.gossip.peers.entry(peer).and_modify(|peer| peer.record_response());
                self.out.push(Effect::Reply { call, outcome: Err(Reject::Unavailable) });
            }
            DeferredEffect::RoundEnd { peer, .. } => {
                let config = self.journal.durable().config.clone();
                self.gossip.fail_round(peer, &config.gossip, self.clock.tick());
            }
            DeferredEffect::LogEvent(_) | DeferredEffect::ExpulsionNotice(_) => {}
        }
    }

    pub(in crate::replica) fn send_response(
        &mut self,
        call: CallId,
        answer: Result<AnyResponse, Unavailable>,
        receipt: Receipt,
    ) {
        let receipt = Receipt { is_former_member: self.journal.durable().is_former_member(), ..receipt };
        self.out.push(Effect::Answer { call, answer, receipt });
    }

    /// Sends a response that is durable here, or defers it until its write concern is met. For a read-only response,
    /// peers must store all of the state that it was decided on.
    fn respond_or_wait(
        &mut self,
        call: CallId,
        answer: Continuation,
        concern: Option<WriteConcern>,
        scope: ChangeScope,
    ) {
        let (changed, last_revocation) = (scope.has_changes(), scope.last_revocation);
        let peers = self.gossip.peers.len();
        let wanted = concern.map_or(0, |concern| self.required_acks(concern.holders));
        let Some(concern) = concern.filter(|_| peers > 0) else {
            // Without peers, no acknowledgment can arrive, so waiting would be pointless.
            let concern_met = wanted == 0;
            return self.run_continuation(
                call,
                answer,
                Receipt { changed, held_by: Vec::new(), peers, concern_met, last_revocation, ..Receipt::default() },
            );
        };
        let (view, all) = (self.journal.durable(), !changed);
        let own = self.journal.replica_id();
        let mut vector = VersionVector::new();
        match all {
            true => vector = view.cells.vector().clone(),
            false if scope.cells => vector.raise(own, view.cells.vector().get(own)),
            false => {}
        }
        let arrivals = if all || scope.entries { view.entries.arrivals_end() } else { ArrivalCursor(0) };
        let record = view.nodes.get(&own.node).filter(|_| all || scope.record).map_or(0, |record| record.version);
        let until = self.clock.tick().after(concern.within);
        let needs_peer_entries = matches!(answer, Continuation::Decide(_));
        // A quorum for a sign-in does not wait for the entries of earlier changes.
        let audit = if needs_peer_entries { 0 } else { view.recent_audit.last_number() };
        let needed = AckRequirement { vector, arrivals, record, audit, needs_peer_entries };
        // `All` and `Reachable` name their peers, because a count is wrong once a peer has joined or left.
        let (required_acks, required_peers) = match concern.holders {
            RequiredAcks::All => (0, self.gossip.peers.keys().copied().collect()),
            RequiredAcks::Reachable => (0, self.serving_peers().collect()),
            RequiredAcks::AtLeast(_) | RequiredAcks::Majority => (wanted, Vec::new()),
        };
        self.gossip.retry_returned_peers(self.clock.tick());
        if !matches!(concern.holders, RequiredAcks::Reachable) {
            self.gossip.retry_failed_peers(self.clock.tick());
        }
        self.questions.defer_response(WaitingCaller {
            call,
            answer,
            last_revocation,
            required_acks,
            required_peers,
            requires_new_peers: concern.holders == RequiredAcks::All,
            changed,
            deadline: until,
            requirement: needed,
        });
        self.send_replicated_responses();
    }

    /// Sends the responses whose write concern is met or has timed out.
    pub(in crate::replica) fn send_replicated_responses(&mut self) {
        let done = self.questions.take_ready_responses(&self.gossip, self.clock.tick());
        done.into_iter().for_each(|waiting| self.respond_to_waiting(waiting));
    }

    fn respond_to_waiting(&mut self, waiting: WaitingCaller) {
        let held_by = waiting.requirement.acked_peers(&self.gossip);
        let concern_met = waiting.is_concern_met(&held_by, self.gossip.peers.len());
        let WaitingCaller { call, answer, last_revocation, changed, .. } = waiting;
        let receipt = Receipt {
            changed,
            held_by,
            peers: self.gossip.peers.len(),
            concern_met,
            last_revocation,
            ..Receipt::default()
        };
        self.run_continuation(call, answer, receipt);
    }

    fn run_continuation(&mut self, call: CallId, next: Continuation, receipt: Receipt) {
        match next {
            Continuation::Answer(answer) => self.send_response(call, Ok(answer), receipt),
            Continuation::Decide(pending) => self.resume_after_quorum_write(call, *pending, receipt.concern_met),
        }
    }

    fn required_acks(&self, holders: RequiredAcks) -> usize {
        // A former member is not a cluster of one, even if it has no peers left.
        let min_peers = usize::from(self.journal.durable().is_former_member());
        let peers = self.gossip.peers.len().max(min_peers);

        match holders {
            RequiredAcks::AtLeast(count) => count,
            // This node also stores the change, so half of its peers, rounded up, complete a majority.
            RequiredAcks::Majority => peers.div_ceil(2),
            RequiredAcks::All => peers,
            RequiredAcks::Reachable => self.serving_peers().count(),
        }
    }

    /// The peers that may receive the caller's next request.
    fn serving_peers(&self) -> impl Iterator<Item = NodeId> {
        self.gossip.peers.values().filter(|peer| peer.may_be_serving()).map(|peer| peer.node)
    }
}
