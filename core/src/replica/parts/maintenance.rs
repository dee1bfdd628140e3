//! The schedule of maintenance, and the results of its last run, so that nothing is checked twice.

use crate::crdt::VersionVector;
use crate::replica::readiness::HealthFlags;
use crate::time::{Tick, Wall};

const HOUR_MS: u64 = 3600 * 1000;

/// The schedule of maintenance.
pub struct MaintenanceSchedule {
    at: Tick,
    /// The obstacles to serving that the last check found.
    last_obstacles: Option<HealthFlags>,
    /// The ops that this node and all peers were known to have when empty cells were last checked.
    purged_at: Option<VersionVector>,
    /// True if an empty cell was merged since empty cells were last checked.
    has_removed: bool,
    /// The hour in which stored credentials were last checked.
    swept_hour: Option<u64>,
    /// The hour in which cutoffs were last renewed.
    renewed_hour: Option<u64>,
}

impl MaintenanceSchedule {
    /// Schedules the first maintenance run at this time.
    pub fn new(at: Tick) -> MaintenanceSchedule {
        MaintenanceSchedule {
            at,
            last_obstacles: None,
            purged_at: None,
            has_removed: false,
            swept_hour: None,
            renewed_hour: None,
        }
    }

    /// When it is due next.
    pub fn next_run_at(&self) -> Tick {
        self.at
    }

    /// Schedules the next maintenance run at this time.
    pub fn schedule(&mut self, at: Tick) {
        self.at = at;
    }

    /// Stores the health flags. Returns false if they have not changed since the last check.
    pub fn update_health_flags(&mut self, flags: &HealthFlags) -> bool {
        self.last_obstacles.replace(flags.clone()).as_ref() != Some(flags)
    }

    /// Returns true once in each hour. The caller then permanently revokes the credentials that a cutoff revokes.
    pub fn may_sweep(&mut self, now: Wall) -> bool {
        let hour = Some(now.0 / HOUR_MS);
        std::mem::replace(&mut self.swept_hour, hour) != hour
    }

    /// Returns true once in each hour. The caller then renews the cutoffs that a peer may lack.
    pub fn may_renew_cutoffs(&mut self, now: Wall) -> bool {
        self.renewed_hour.replace(now.0 / HOUR_MS) != Some(now.0 / HOUR_MS)
    }

    /// A removed cell was merged.
    pub fn record_removal(&mut self) {
        self.has_removed = true;
    }

    /// Returns true if there may be empty cells that every peer has acknowledged. `held` is what all nodes have. The caller then
    /// drops such cells.
    pub fn may_purge_tombstones(&mut self, held: &VersionVector) -> bool {
        let is_due = std::mem::take(&mut self.has_removed) || self.purged_at.as_ref() != Some(held);
        if is_due {
            self.purged_at = Some(held.clone());
        }
        is_due
    }
}
