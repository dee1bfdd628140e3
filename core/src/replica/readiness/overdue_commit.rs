//! Keeps a node safe while its disk neither completes a commit nor reports an error.
//!
//! The node adds no writes meanwhile, which bounds its memory: it refuses changes, skips maintenance and merges nothing.
//! It still reads its peers' messages and polls them, to learn whether its durable view is outdated. Each such round
//! fails as if a message had been lost, so nothing is acknowledged, and the peer sends its data again.

use crate::crdt::{Incarnation, NodeId};
use crate::fault::Reject;
use crate::gossip::IncomingMessage;
use crate::replica::replication::parts::Stall;
use crate::replica::{CallId, Effect, Replica};
use crate::state::EntryId;
use crate::wire::message::{DeltaPart, Message};

/// The error for a request that was waiting for an overdue commit. Its change may still become durable.
const UNKNOWN_OUTCOME_MESSAGE: &str = "timed out waiting for the disk";

impl Replica {
    /// Returns true while a commit is overdue. Requests and frames then add no writes and do not wait for the disk, so
    /// the caller must keep delivering them, however many writes are pending.
    pub fn is_store_stalled(&self) -> bool {
        self.journal.is_stalled()
    }

    /// Makes the node unready if a commit is overdue, and fails everything that waits for the disk.
    pub(in crate::replica) fn check_overdue_commit(&mut self) {
        let now = self.clock.tick();
        if !self.journal.check_commit_timer(now) {
            return;
        }

        if !self.journal.is_stalled() {
            self.gossip.peers.values_mut().for_each(|peer| peer.schedule_urgent_round(false, now));
        }
        self.journal.record_stall(if self.lacks_known_changes() { Stall::Behind } else { Stall::Current });
        self.update_readiness();

        for waiter in self.journal.take_waiters() {
            self.fail_effect_with(waiter, UNKNOWN_OUTCOME_MESSAGE.into());
        }

        // Peers back off from a node that rejects their rounds, so their announcements alone would come late.
        if self.journal.stall() == Some(Stall::Current) {
            self.gossip.retry_failed_peers(now);
        }
    }

    /// Reads a peer's request during a stall, and rejects it.
    pub(in crate::replica) fn reject_round_while_stalled(
        &mut self,
        call: CallId,
        from: NodeId,
        incarnation: Incarnation,
        message: Message,
    ) {
        self.read_announcement(from, incarnation, message);
        self.out.push(Effect::Reply { call, outcome: Err(Reject::Unavailable) });
    }

    /// Reads a peer's reply during a stall, and abandons the round.
    pub(in crate::replica) fn abandon_round_while_stalled(
        &mut self,
        from: NodeId,
        incarnation: Incarnation,
        message: Message,
    ) {
        self.read_announcement(from, incarnation, message);
        self.gossip.fail_round(from, &self.journal.durable().config.gossip, self.clock.tick());
    }

    /// Records what a message reports about its sender, and discards its data.
    fn read_announcement(&mut self, from: NodeId, incarnation: Incarnation, mut message: Message) {
        let has_new_entries = self.announces_new_entries(&message);

        if let Some(peer) = self.gossip.peers.get_mut(&from).filter(|_| !message.is_membership_only) {
            message.part = message.part.map(|_| DeltaPart::placeholder());
            message.audit_entries.clear();
            let own = self.journal.durable().identity.incarnation;
            // Only a part of a delta can be invalid, and the sender's vector is recorded before that is checked.
            peer.receive(IncomingMessage { incarnation, own, message, now: self.clock.tick() }).ok();
        }

        if has_new_entries || self.lacks_known_changes() {
            self.journal.record_stall(Stall::Behind);
        }
        self.update_readiness();
    }

    /// Returns true if the sender has expiring entries that the durable view lacks. No version vector shows those.
    fn announces_new_entries(&self, message: &Message) -> bool {
        // The rest of a backlog never arrives, because its start is not acknowledged.
        if message.has_more_arrivals && message.expiring != self.journal.expiring_digest() {
            return true;
        }

        let view = self.journal.durable();
        let mut entries = view.entries.clone();
        message.arrivals.iter().filter(|entry| !entry.kind.is_best_effort()).any(|entry| {
            let is_known_kind = view.entry_kinds() & entry.kind.bit() != 0;
            let id = EntryId::for_received(entry.kind, entry.id, &entry.value, is_known_kind);
            entries.insert(entry.expiry, id, entry.value.clone())
        })
    }

    fn lacks_known_changes(&self) -> bool {
        let view = self.journal.durable();
        !view.is_caught_up
            || self.journal.has_pending_peer_changes()
            || self.gossip.peers.values().any(|peer| peer.is_ahead(view))
    }
}
