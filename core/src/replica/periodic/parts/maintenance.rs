//! Schedules periodic maintenance, such as purging tombstones, and remembers what the last run checked so that
//! unchanged data is skipped.

use std::sync::{Arc, Weak};

use crate::crdt::VersionVector;
use crate::replica::readiness::conditions::{DataFlags, HealthFlags};
use crate::state::View;
use crate::time::Tick;

/// The schedule of maintenance.
pub(crate) struct MaintenanceSchedule {
    next_run_at: Tick,
    /// The obstacles to serving that the last check found.
    last_health_flags: Option<HealthFlags>,
    /// The view that the last check read, and its flags. The weak reference keeps any other view from that address.
    last_data_flags: Option<(Weak<View>, DataFlags)>,
    /// The ops that this node and all peers were known to have when empty cells were last checked.
    last_purge_vector: Option<VersionVector>,
    /// True if an empty cell was merged since empty cells were last checked.
    has_new_tombstones: bool,
}

impl MaintenanceSchedule {
    /// Schedules the first maintenance run at this time.
    pub(crate) fn new(at: Tick) -> MaintenanceSchedule {
        MaintenanceSchedule {
            next_run_at: at,
            last_health_flags: None,
            last_data_flags: None,
            last_purge_vector: None,
            has_new_tombstones: false,
        }
    }

    /// When it is due next.
    pub(crate) fn next_run_at(&self) -> Tick {
        self.next_run_at
    }

    /// Schedules the next maintenance run at this time.
    pub(crate) fn schedule(&mut self, at: Tick) {
        self.next_run_at = at;
    }

    /// The flags of a view, which are computed only once.
    pub(crate) fn data_flags(&mut self, view: &Arc<View>, compute: fn(&View) -> DataFlags) -> DataFlags {
        self.last_data_flags.take_if(|(checked, _)| checked.as_ptr() != Arc::as_ptr(view));
        self.last_data_flags.get_or_insert_with(|| (Arc::downgrade(view), compute(view))).1.clone()
    }

    /// Stores the health flags. Returns false if they have not changed since the last check.
    pub(crate) fn update_health_flags(&mut self, flags: &HealthFlags) -> bool {
        self.last_health_flags.replace(flags.clone()).as_ref() != Some(flags)
    }

    /// A removed cell was merged.
    pub(crate) fn record_removal(&mut self) {
        self.has_new_tombstones = true;
    }

    /// Returns true if there may be empty cells that every peer has acknowledged. `acked_by_all` is what all nodes have. The caller then
    /// drops such cells.
    pub(crate) fn try_start_tombstone_purge(&mut self, acked_by_all: &VersionVector) -> bool {
        let is_due =
            std::mem::take(&mut self.has_new_tombstones) || self.last_purge_vector.as_ref() != Some(acked_by_all);
        if is_due {
            self.last_purge_vector = Some(acked_by_all.clone());
        }
        is_due
    }
}
