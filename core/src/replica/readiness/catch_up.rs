//! Decides when a node that was offline has received enough of the changes that it missed to serve requests again.
//!
//! After an ordinary restart, syncing with a peer whose database is unconfirmed is not enough, unless the node has
//! synced with every reachable peer. A peer that was in contact within two heartbeats counts as reachable.

use std::time::Duration;

use crate::config::MAX_SHORT_STOP;
use crate::crdt::NodeId;
use crate::gossip::Peer;
use crate::mutants::{Mutant, trigger};
use crate::replica::Replica;
use crate::replica::parts::Downtime;
use crate::time::Wall;

/// The interval at which an idle node records that it is running. Purges also record this, at a shorter interval.
const ACTIVITY_INTERVAL: Duration = Duration::from_secs(11 * 60);

impl Replica {
    /// A node has caught up when an up-to-date peer has had the same data at some time since the node started, or when
    /// no peer has more to offer. A node with users to import also waits for that import.
    pub(in crate::replica) fn check_caught_up(&mut self) {
        if self.journal.head().is_caught_up || self.journal.view_number() == 0 || self.is_recovering() {
            return;
        }
        let (view, is_supported) = (self.journal.durable(), self.supports_recovery());
        // A peer that has recovered has more data than when it agreed, so it is a source only through a confirmation.
        let is_stale = |peer: &Peer| peer.was_stale || (is_supported && view.recovery_mark_of(peer.node).is_some());
        let agrees = |peer: &Peer| (peer.has_agreed() || peer.has_synchronized()) && !peer.is_ahead(view);
        let is_source = |peer: &Peer| match self.recovery.awaiting_confirmation_since() {
            Some(_) if is_supported => false,
            _ => (agrees(peer) && !is_stale(peer)) || peer.has_confirmed(self.clock.started_at()),
        };
        // On a slow link, rounds time out although the transfer makes progress.
        let is_sending =
            |peer: &Peer| trigger(Mutant::SlowTransferCountsAsDone, peer.has_recent_contact(view, self.clock.tick()));
        let is_exhausted = |peer: &Peer| match agrees(peer) {
            true => is_stale(peer) || !peer.is_reachable(),
            false => !peer.is_reachable() && !is_sending(peer) && !peer.was_request_duplicated(),
        };
        let peers = || self.gossip.peers.values();
        // The peers that did not know a presenter are as outdated as this node.
        let is_pending =
            |peer: &Peer| self.presentations.is_pinned_presenter(peer.node) && !agrees(peer) && !is_exhausted(peer);
        if peers().any(is_pending) || self.is_removing_peer() {
            return;
        }
        if peers().any(is_source) || (peers().all(is_exhausted) && !self.awaits_initial_sync()) {
            self.presentations.record_caught_up();
            self.journal.mark_caught_up(self.clock.now());
            self.advance_recovery();
            self.update_readiness();
        }
    }

    /// Returns true while the removal of a peer is not durable. A crash would undo it, so it cannot end a wait yet.
    fn is_removing_peer(&self) -> bool {
        self.journal.durable().pinned.keys().any(|node| !self.journal.head().pinned.contains_key(node))
    }

    /// Returns true if this node was invited into a cluster, and has none of its data yet.
    fn awaits_initial_sync(&self) -> bool {
        let (view, own) = (self.journal.durable(), self.keys.node());
        view.roster.invitation_of(own).is_some()
            && view.cells.vector().iter().all(|(replica, _)| replica.node == own)
            && view.last_acceptance().is_none()
            && !view.pinned.is_empty()
    }

    /// Returns true while this node waits for its peers after a long absence.
    pub(in crate::replica) fn is_stale_after_downtime(&self) -> bool {
        let limit = self.journal.head().config.gossip.max_absence;
        let is_long = self.absence.duration(self.clock.now()).is_some_and(|length| length > limit);
        // A single node cannot have missed any changes.
        trigger(Mutant::AbsenceIgnored, is_long && (!self.gossip.peers.is_empty() || self.is_removing_peer()))
    }

    /// Returns true if a message from this node must not confirm the peer. This cannot deadlock, because catching up
    /// never waits for a peer's mark to clear.
    pub(in crate::replica) fn withholds_confirmation(&self, peer: NodeId) -> bool {
        let is_marked = self.supports_recovery() && self.journal.durable().recovery_mark_of(peer).is_some();
        self.is_stale_after_downtime() || (is_marked && !self.journal.head().is_caught_up)
    }

    /// Ends the absence once peers have brought this node up to date.
    pub(in crate::replica) fn check_downtime(&mut self) {
        let (view, now) = (self.journal.durable(), self.clock.tick());
        // The other peers may have been absent too, and the one that is still sending may have their revocations.
        let is_sending = |peer: &Peer| {
            // A peer that was itself absent when it synchronized may have caught up since.
            let has_confirmed = peer.has_confirmed(self.clock.started_at());
            peer.has_pending_changes(view, now) && !has_confirmed && !peer.has_persistent_one_way_link(view, now)
        };
        let must_wait = self.is_stale_after_downtime() && self.gossip.peers.values().any(is_sending);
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
        let has_contact = |peer: &Peer| peer.is_reachable() || peer.did_respond() || peer.has_sent_message();
        self.absence.duration(self.clock.now()).is_some_and(|length| length <= MAX_SHORT_STOP)
            && self.journal.head().is_caught_up
            && trigger(Mutant::ShortStopWaits, !self.gossip.peers.values().any(has_contact))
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
