//! Keeps a node from serving after a long absence, until a peer that was not absent, a majority of the members or the
//! operator vouches for its data.

use std::time::Duration;

use super::parts::Downtime;
use crate::config::MAX_SHORT_STOP;
use crate::crdt::NodeId;
use crate::gossip::Peer;
use crate::replica::Replica;
use crate::time::Wall;

/// The interval at which an idle node records that it is running. Purges also record this, at a shorter interval.
const ACTIVITY_INTERVAL: Duration = Duration::from_secs(11 * 60);

impl Replica {
    /// Returns true while this node waits for its peers after a long absence.
    pub(in crate::replica) fn is_stale_after_downtime(&self) -> bool {
        let limit = self.journal.head().config.gossip.max_absence;
        let is_long = self.absence.duration(self.clock.now()).is_some_and(|length| length > limit);
        // A single node cannot have missed any changes.
        is_long && (!self.gossip.peers.is_empty() || self.is_removing_peer())
    }

    /// Returns true if a message from this node must not confirm the peer. This cannot deadlock, because catching up
    /// never waits for a peer's mark to clear.
    pub(in crate::replica) fn withholds_confirmation(&self, peer: NodeId) -> bool {
        let is_marked = self.journal.durable().recovery_mark_of(peer).is_some();
        self.is_stale_after_downtime() || (is_marked && !self.journal.head().is_caught_up)
    }

    /// Ends the absence once peers have brought this node up to date.
    pub(in crate::replica) fn check_downtime(&mut self) {
        // The peers that form a majority may have been absent too, and another one may have their revocations.
        let must_wait = self.is_stale_after_downtime() && self.awaits_any_peer();
        let has_caught_up = !must_wait && Downtime::has_caught_up(&self.gossip);
        if !self.clock.is_doubtful() && !self.is_recovering() && has_caught_up && !self.is_removing_peer() {
            self.end_downtime();
        }
    }

    fn end_downtime(&mut self) {
        if self.is_stale_after_downtime() {
            self.journal.mark_meta_dirty();
        }
        self.absence.end(self.clock.now());
    }

    /// Carries out the operator's decision to stop waiting for unreachable peers.
    pub(in crate::replica) fn stop_waiting_for_peers(&mut self, peer: Option<NodeId>) {
        match peer {
            Some(peer) => self.recovery.trust_statements_of(peer),
            None => self.end_downtime(),
        }
        self.upkeep.schedule(self.clock.tick());
    }

    /// Returns true if this node has caught up after a stop so short that waiting for its unreachable peers would cost
    /// more than it protects.
    pub(in crate::replica) fn had_only_short_downtime(&self) -> bool {
        let has_contact = |peer: &Peer| {
            peer.is_reachable()
                || peer.did_respond()
                || (peer.has_sent_message() && peer.unavailable_since().is_none())
        };
        self.absence.duration(self.clock.now()).is_some_and(|length| length <= MAX_SHORT_STOP)
            && self.journal.head().is_caught_up
            && !self.gossip.peers.values().any(has_contact)
    }

    /// The time from which the next process measures its absence, so that a wait survives restarts.
    pub(in crate::replica) fn last_active_at(&self) -> Option<Wall> {
        match self.absence.start() {
            start if self.is_stale_after_downtime() => start,
            // A start that ends before the node has served does not interrupt an absence.
            Some(start) if !self.signing.has_signed() => Some(start),
            // The operator may have ended an absence since the clock jumped.
            Some(start) if self.clock.is_doubtful() => Some(start.max(self.clock.last_trusted())),
            None if !self.signing.has_signed() => None,
            _ => Some(self.clock.last_trusted()),
        }
    }

    /// Writes the time of activity if no other write has done so recently.
    pub(in crate::replica) fn record_activity(&mut self) {
        let [stored, current] = [self.journal.active_at(), self.last_active_at()].map(Option::unwrap_or_default);
        // A stored time in the future comes from a clock that has since been set back.
        if current.since(stored) >= ACTIVITY_INTERVAL || stored.since(current) > self.max_drift() {
            self.journal.mark_meta_dirty();
        }
    }
}
