//! Runs every periodic task at intervals. It also renews this node's record, closes its old incarnations and purges
//! tombstones.

use std::time::Duration;

use crate::config::RECORD_RENEWAL;
use crate::crdt::{Hlc, ReplicaId, VersionVector};
use crate::crypto::JwsAlgorithm;
use crate::mutants::{Mutant, trigger};
use crate::replica::replication::parts::DeferredEffect;
use crate::replica::startup::boot::incarnation_start;
use crate::replica::{Fact, Replica};
use crate::time::Wall;

/// The interval between two runs of maintenance: keys, purges and other slow duties.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(2);
/// The maintenance interval while keys are being distributed or the node does not serve.
const FAST_MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a full batch of tombstones, in which other writes get their turn.
const TOMBSTONE_BATCH_PAUSE: Duration = Duration::from_millis(200);
/// With this multiple of the usual number of incarnations, a node closes the old ones without waiting for absent peers.
const FORCED_CLOSING_FACTOR: usize = 8;
/// The most open incarnations of all members together, so that a version vector takes at most half of a frame.
const MAX_OPEN_INCARNATIONS: usize = 8192;
/// The clock readings in the published view are renewed at least this often. Otherwise a wall clock that is corrected
/// gradually would in time look like one that has jumped.
const CLOCK_REFRESH_INTERVAL: Duration = Duration::from_secs(60);

impl Replica {
    /// Maintenance: signing keys, wrapping keys, purges and the removal of empty cells.
    pub(in crate::replica) fn run_maintenance(&mut self) {
        let needs_signer = self.journal.head().signer.is_none() && !self.journal.has_failed();
        if self.clock.tick() < self.upkeep.next_run_at() && !needs_signer {
            return;
        }
        let pause = if self.is_in_steady_state() { MAINTENANCE_INTERVAL } else { FAST_MAINTENANCE_INTERVAL };
        self.upkeep.schedule(self.clock.tick().after(pause));
        self.update_readiness();
        // The tasks below write to disk. An isolated clone must not act in the name of the other copy.
        if self.journal.has_failed() || self.journal.is_stalled() || self.recovery.is_cloned() {
            return self.check_caught_up();
        }
        // Only an ordinary round can repair what a fast clock has deleted.
        self.finish_verifying_members();
        // The remaining tasks act on expiry times.
        if self.clock.is_doubtful() {
            return self.check_caught_up();
        }
        self.advance_recovery();
        self.convert_accounts();
        self.renew_notices();
        self.check_caught_up();
        self.record_activity();
        self.close_incarnations();
        if self.clock.tick().since(self.journal.durable().read.tick) >= CLOCK_REFRESH_INTERVAL {
            self.journal.republish(self.clock.now());
        }
        self.maintain_node_records();
        self.advance_key_lifecycle();
        self.maintain_wrapping_keys();
        self.maintain_roster();
        self.start_policy_grace_periods();
        self.maintain_role_groups();
        self.mark_app_hosts();
        self.run_due_offboardings();
        self.purge_expired();
        self.purge_deletion_markers();
        self.purge_tombstones();
        let (vector, now) = (self.journal.durable().cells.vector(), self.clock.tick());
        self.gossip.peers.values_mut().for_each(|peer| peer.abort_stuck_transfers(vector, now));
        for from in self.gossip.peers.keys().copied().collect::<Vec<_>>() {
            self.log_aborted_delta(from);
        }
    }

    /// Drops records of former incarnations that are no longer needed, and signs this node's own record again before its lease
    /// ends.
    fn maintain_node_records(&mut self) {
        let now = self.clock.wall();
        if !self.journal.head().former.is_empty() {
            self.journal.prune_previous_records(None, now);
            self.adopt_orphaned_keys();
        }
        let signed = self.journal.own_record().map_or(now, |own| own.signed);
        let is_from_future = signed > now.after(self.journal.head().config.gossip.max_clock_drift);
        if signed.after(RECORD_RENEWAL) <= now || is_from_future {
            self.journal.rewrite_record_lazily();
        }
    }

    /// Returns true if this node serves and none of its keys is still being made or distributed.
    fn is_in_steady_state(&self) -> bool {
        let view = self.journal.head();
        let lacks = |algorithm: &JwsAlgorithm| {
            view.config.tokens.signs_with(*algorithm) && view.jws_signer(*algorithm).is_none()
        };
        let has_all_keys = !self.signing.has_upcoming_key() && !JwsAlgorithm::OPTIONAL.iter().any(lacks);
        view.readiness.is_ready() && self.wrapping.is_idle() && has_all_keys
    }

    /// Closes old incarnations of this node once there are many, so that version vectors stay short however often it boots. Only the node
    /// itself can do this, because it signs the mark.
    fn close_incarnations(&mut self) {
        let own: Vec<ReplicaId> = self.journal.head().cells.vector().incarnations(self.keys.node()).collect();
        let thresholds = self.journal.head().config.gossip.thresholds;
        if own.len() <= thresholds.incarnations || !self.journal.head().is_caught_up {
            return;
        }

        let share = MAX_OPEN_INCARNATIONS / (self.gossip.peers.len() + 1);
        let limit = share.clamp(thresholds.incarnations, FORCED_CLOSING_FACTOR * thresholds.incarnations);
        // After losing its database, the node takes its incarnation from the clock. A mark in the future, which a fast
        // clock leaves behind, would cover that incarnation, and peers would discard its changes.
        let last = own[own.len() - 1 - thresholds.open_incarnations()];
        if incarnation_start(last.incarnation) < self.clock.wall() && self.has_all_own_changes() {
            self.journal.close_incarnations(last);
        } else if own.len() > limit {
            // This may discard a change that only a peer has, so only the oldest incarnations are closed.
            self.journal.close_incarnations(own[own.len() - limit]);
        }
    }

    /// Whether every peer has shown that it has no change of this node that is missing here, as one may be after a lost
    /// or restored database. A change of a closed incarnation counts as received, so it would never be replicated.
    fn has_all_own_changes(&self) -> bool {
        let own = self.keys.node();
        let stored = self.journal.head().cells.vector();
        let is_covered =
            |theirs: &VersionVector| theirs.changes_since(stored).iter().all(|(replica, _)| replica.node != own);
        self.gossip.peers.values().all(|peer| peer.vector().is_some_and(is_covered))
    }

    /// Drops empty cells that every peer has acknowledged, or that are older than the horizon. The acknowledgements
    /// are checked only if they have changed since the last time, or if empty cells were merged.
    fn purge_tombstones(&mut self) {
        let has_empty = self.journal.head().cells.live_len() < self.journal.head().cells.len();
        if !trigger(Mutant::TombstonesKept, has_empty) {
            return;
        }
        // Dropping a tombstone that is newer than a transfer in progress would force the peer into a full sync
        // afterward. A large delta would be sent twice, and a slow full sync could repeat indefinitely.
        let (timeout, now) = (self.journal.head().config.gossip.round_timeout, self.clock.tick());
        let horizon = match self.gossip.peers.values().any(|peer| peer.is_receiving_bulk_transfer(timeout, now)) {
            true => Wall(0),
            false => self.clock.wall().before(self.journal.head().config.gossip.remove_horizon),
        };
        let vector = self.stable_vector().filter(|vector| self.upkeep.try_start_tombstone_purge(vector));
        let batch = self.journal.head().config.gossip.thresholds.tombstone_batch;
        let cells = self.journal.drop_tombstones(Hlc::at(horizon), vector.as_ref(), batch);
        if cells == batch {
            // More may be due. The next round continues soon, even if the vector stays the same.
            self.upkeep.record_removal();
            self.upkeep.schedule(now.after(TOMBSTONE_BATCH_PAUSE));
        }
        if cells > 0 {
            self.journal.defer(DeferredEffect::LogEvent(Fact::Dropped { cells }));
        }
    }

    /// The ops that this replica and all of its peers are known to have, or `None` while some peer has never sent its
    /// vector.
    pub(in crate::replica) fn stable_vector(&self) -> Option<VersionVector> {
        let mut vector = self.journal.head().cells.vector().clone();
        for peer in self.gossip.peers.values() {
            vector.meet(peer.vector()?);
        }
        Some(vector)
    }
}
