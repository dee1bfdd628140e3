//! Records when each kind of fault affected a node.

use super::{ActivePeriod, HostFaults, NodeFaults};
use crate::plan::StepAction;

/// The latest period of each kind of fault on one node.
#[derive(Clone, Default)]
pub(crate) struct FaultPeriods {
    /// The process does not run, or was asked to stop.
    pub down: ActivePeriod,
    pub paused: ActivePeriod,
    /// The node cannot send to some peer, or peers cannot reach it.
    pub blocked: ActivePeriod,

    pub slow_disk: ActivePeriod,
    /// A stalled disk also counts as slow.
    pub stalled_disk: ActivePeriod,
    /// From a failed write until the next durable one, or the end of the process.
    pub disk_failed: ActivePeriod,
    /// The database was lost, replaced or found damaged.
    pub data_loss: ActivePeriod,
    /// The list of members was restored from a backup.
    pub members_restored: ActivePeriod,

    /// The wall clock is stepped or frozen, or booted wrong.
    pub clock_fault: ActivePeriod,
    /// The wall clock is so far from the calendar that a peer may reject it.
    pub clock_error: ActivePeriod,

    // The instants at which a step began, whether or not it had an effect.
    /// The node sends false messages, or is a clone.
    pub hostile: ActivePeriod,
    /// The node leaves, or is expelled.
    pub removed: ActivePeriod,
    pub trust_file_lost: ActivePeriod,
    /// A link secret is changed, lost or attacked.
    pub link_secret: ActivePeriod,
    pub key_withdrawn: ActivePeriod,
    pub wrapping_keys_replaced: ActivePeriod,
    pub clock_accepted: ActivePeriod,
}

impl FaultPeriods {
    pub(super) fn record_sample(&mut self, at_ms: u64, faults: &NodeFaults, host: &HostFaults) {
        self.down.set_active(faults.process.is_none(), at_ms);
        self.paused.set_active(faults.is_paused, at_ms);
        self.blocked.set_active(!faults.blocked.is_empty() || host.has_silent_address || host.blocks_inbound, at_ms);
        self.slow_disk.set_active(faults.has_slow_disk || faults.has_stalled_disk, at_ms);
        self.stalled_disk.set_active(faults.has_stalled_disk, at_ms);
        self.disk_failed.set_active(faults.has_failed_disk, at_ms);
        self.clock_fault.set_active(faults.clock_fault.is_some(), at_ms);
    }

    /// Records a step that begins on this node.
    pub(super) fn record_step(&mut self, at_ms: u64, action: &StepAction) {
        if action.is_hostile() {
            self.hostile.record_instant(at_ms);
        }
        if action.needs_replica_link() && action.key() != "blackhole-links" {
            self.link_secret.record_instant(at_ms);
        }

        match action.key() {
            "leave" => self.removed.record_instant(at_ms),
            "lose-file" => self.trust_file_lost.record_instant(at_ms),
            "withdraw-key" => self.key_withdrawn.record_instant(at_ms),
            "end-everything" => self.wrapping_keys_replaced.record_instant(at_ms),
            "accept-clock" => self.clock_accepted.record_instant(at_ms),
            "operation" | "perform" => {
                self.key_withdrawn.record_instant(at_ms);
                self.wrapping_keys_replaced.record_instant(at_ms);
            }
            _ => {}
        }
    }

    pub(crate) fn had_wrong_clock(&self) -> bool {
        self.clock_fault.has_occurred() || self.clock_error.has_occurred()
    }

    /// Whether the node's gossip rounds may have failed or been late at some instant between `from_ms` and now.
    pub(crate) fn may_have_delayed_gossip(&self, from_ms: u64) -> bool {
        let periods = [self.down, self.paused, self.blocked, self.slow_disk, self.disk_failed];
        periods.iter().any(|period| period.maybe_active_since(from_ms))
    }
}
