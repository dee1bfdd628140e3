//! Recovers from a wrong system clock without a restart. Once the clock is corrected, this module repairs the
//! timestamps and purged entries that it affected.
//!
//! If most clocks are wrong in the same way, they confirm each other. Nodes with correct clocks accept their writes,
//! but those writes lose every conflict until real time reaches their timestamps.
//!
//! A purge mark that is more than twice `max_clock_drift` ahead of a confirmed clock is reset. The node restores the
//! entries of the last day from its own disk, and peers resend older ones.

use std::time::Duration;

use super::parts::{Gap, is_confirmed_by_majority};
use crate::config::FRAME_WINDOW;
use crate::crdt::{Epoch, NodeId};
use crate::gossip::Peer;
use crate::replica::Replica;
use crate::replica::replication::parts::MAX_ENTRY_AHEAD;
use crate::replica::startup::boot::fresh_incarnation;
use crate::request::Revocation;
use crate::time::{Now, Wall};

impl Replica {
    /// Sets the time for the current event.
    pub(in crate::replica) fn advance_time(&mut self, now: Now) {
        let may_have_been_suspended = now.gain_since(self.clock.now()) > self.max_drift();
        // The wall clock has jumped, so it is compared with the peers' clocks before it is trusted again.
        if self.clock.advance(now, self.max_drift()) {
            if may_have_been_suspended {
                self.begin_catch_up(Gap::Suspension);
            }
            self.gossip.doubt_clock();
            self.gossip.peers.values_mut().for_each(|peer| peer.schedule_urgent_round(false, now.tick));
            self.update_readiness();
        } else if !self.clock.is_doubtful() {
            self.journal.set_clock_reading(now);
        }
    }

    pub(in crate::replica) fn max_drift(&self) -> Duration {
        self.journal.head().config.gossip.max_clock_drift
    }

    /// Returns true if only a clock that was ahead can have purged up to `mark`.
    pub(in crate::replica) fn is_purge_mark_in_future(&self, mark: Wall) -> bool {
        mark > self.clock.wall().after(self.max_drift() * 2)
    }

    /// Re-evaluates whether the system clock can be trusted, and repairs the state once it can.
    pub(in crate::replica) fn update_clock_trust(&mut self) {
        let (before, config) = (self.clock.doubts(), self.journal.head().config.clone());
        self.gossip.expire_clock_votes(&config.gossip, self.clock.tick());
        self.clock.update_doubts(&self.gossip, self.max_drift());
        if before.outvoted && !self.clock.doubts().outvoted {
            self.require_resync();
        }
        self.recover_from_early_purge();
        self.clock.set_deleted_early(self.is_purge_mark_in_future(self.journal.deleted_until()));
        if self.clock.is_doubtful() {
            return;
        }
        if before != self.clock.doubts() || self.clock.last_timestamp().wall() > self.journal.head().latest_stamp() {
            self.reset_hybrid_clock();
        }
        if !self.journal.has_failed() {
            self.repair_after_correction();
        }
        self.correct_boot_time();
    }

    /// Handles the operator's confirmation that the clock is right. If a fast clock has deleted revocations, every
    /// credential that they may have covered is revoked.
    pub(in crate::replica) fn accept_clock(&mut self) {
        self.clock.accept();
        self.reset_hybrid_clock();
        self.gossip.peers.values_mut().for_each(|peer| peer.refuse_clock(false));
        if !self.journal.has_failed() && self.is_purge_mark_in_future(self.journal.deleted_until()) {
            self.restore_purged_entries(self.purge_horizon());
            self.apply_revocation(Revocation::Everything);
        }
        self.update_readiness();
    }

    fn restore_purged_entries(&mut self, purge_mark: Wall) {
        self.journal.lower_purge_mark(purge_mark);
        self.convert_cutoffs(); // An earlier release may have purged some.
    }

    fn repair_after_correction(&mut self) {
        if self.is_purge_mark_in_future(self.journal.head().entries.purge_mark()) {
            self.restore_purged_entries(self.purge_horizon().max(self.journal.deleted_until()));
            self.require_resync(); // Entries below the mark were refused when peers sent them.
        }
        let set_back = self.clock.take_correction();
        // Peers that shared the fast clock reject this incarnation's earlier timestamps as possible replays. And its next
        // write of a revocation mark would have to follow the one that the fast clock has dated.
        if set_back > FRAME_WINDOW / 2 {
            let next = fresh_incarnation(self.journal.replica_id().incarnation, self.clock.wall(), &self.crypto);
            self.switch_incarnation(next);
        }
    }

    /// Treats the database as lost if a fast clock has deleted entries that a peer still has. The node then serves only
    /// after such a peer has confirmed its state.
    fn recover_from_early_purge(&mut self) {
        // A peer that has never purged may share a slow clock, because no purge mark contradicts it.
        let is_intact = |peer: &Peer| {
            peer.confirms_clock()
                && peer.purge_mark().is_some_and(|mark| mark > Wall(0) && !self.is_purge_mark_in_future(mark))
                && self.journal.head().recovery_mark_of(peer.node).is_none()
        };
        let is_needed = self.is_purge_mark_in_future(self.journal.deleted_until()) && !self.journal.has_failed();
        if is_needed && is_confirmed_by_majority(&self.gossip) && self.gossip.peers.values().any(is_intact) {
            self.restore_purged_entries(self.purge_horizon());
            self.recovery.mark_as_lost(self.clock.tick());
            self.journal.rewrite_record(0);
            self.require_resync();
        }
    }

    /// Stops validating until this node has compared its data with its peers again, and discards earlier confirmations.
    pub(in crate::replica) fn require_resync(&mut self) {
        self.begin_catch_up(Gap::Interruption);
        self.gossip.peers.values_mut().for_each(Peer::forget_agreement);
    }

    /// Sets the hybrid clock to the greatest timestamp that a correct clock could have produced. Later timestamps
    /// come from this node's clock before its correction, or from an impersonator.
    fn reset_hybrid_clock(&mut self) {
        self.journal.set_clock_reading(self.clock.now());
        let until = self.journal.head().latest_stamp();
        let stamps = self.journal.head().cells.iter().flat_map(|(_, cell)| cell.ops()).map(|op| op.hlc);
        let latest = stamps.filter(|stamp| stamp.wall() <= until).max();
        self.clock.reset_to(latest.unwrap_or_default());
    }

    /// Recomputes the boot time if the clock was ahead at boot, because frames sent before that time are rejected. The
    /// clock must be proven first: one that is behind would admit replays of frames from before the boot. No peer need
    /// confirm it, because a peer that has moved can announce its address only in the frames that are rejected. An error
    /// within `max_clock_drift` passes by itself.
    fn correct_boot_time(&mut self) {
        if let Some(booted) = self.corrected_boot_time().filter(|_| self.clock.is_proven()) {
            self.journal.correct_boot_time(booted, self.clock.now());
        }
    }

    /// The boot time by the current clock, if the clock was ahead at boot.
    fn corrected_boot_time(&self) -> Option<Wall> {
        let booted = self.clock.wall().before(self.clock.tick().since(self.clock.started_at()));
        (booted.after(self.max_drift()) < self.journal.head().booted).then_some(booted)
    }

    /// Whether only a membership round can make this peer confirm the corrected clock. A peer that verifies its restored
    /// members refuses other rounds, while this node rejects its requests as older than the boot.
    pub(in crate::replica) fn needs_clock_confirmation_from(&self, node: NodeId) -> bool {
        let is_refusing = |peer: &Peer| peer.unavailable_since().is_some() && !peer.confirms_clock();
        self.corrected_boot_time().is_some() && self.gossip.peers.get(&node).is_some_and(is_refusing)
    }

    /// The end of the last epoch that is over by every clock within `max_clock_drift`. Nodes purge whole epochs, so
    /// that they all purge the same entries.
    pub(in crate::replica) fn purge_horizon(&self) -> Wall {
        let over = self.clock.wall().before(self.max_drift() * 2);
        Wall(Epoch::containing(over).start().0.saturating_sub(1))
    }

    /// Purges expired entries. A clock that is far ahead would delete entries that are still needed, so a majority must
    /// have confirmed it first.
    pub(in crate::replica) fn purge_expired(&mut self) {
        if is_confirmed_by_majority(&self.gossip) {
            self.journal.limit_expiries(self.journal.head().latest_stamp().after(MAX_ENTRY_AHEAD));
            self.journal.purge_entries(self.purge_horizon());
        }
    }
}
