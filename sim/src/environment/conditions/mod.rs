//! The record of the injected faults: which are active now, and when each last affected a node or a link. It is the
//! same in all simulated modes, and checks consult it to decide whether a fault explains what a node did.

mod attacks;
mod message_faults;
mod period;
mod periods;

use std::num::NonZeroU64;

use self::attacks::Attacks;
use self::message_faults::MessageFaultLog;
pub(crate) use self::message_faults::{FaultyMessage, MessageFault};
pub(crate) use self::period::{ActivePeriod, TOLERANCE_MS};
pub(crate) use self::periods::FaultPeriods;
use super::EPOCH_MS;
use super::targeted_messages::TargetedMessages;
use crate::plan::{InitialMembership, Plan, StepAction};

/// While no fault changes, the readiness of the nodes is checked at this interval.
const SAMPLE_INTERVAL_MS: u64 = 100;

/// The key of the link between two nodes, in either direction.
fn pair(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

/// The faults of a node's machine. Steps set them here, and both modes read them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HostFaults {
    /// Requests that cannot reach the node time out instead of failing at once.
    pub is_silent: bool,
    pub has_silent_address: bool,
    /// Peers' requests and probes do not reach the node, but their replies do.
    pub blocks_inbound: bool,
    /// The port in the node's address, once a step has changed that address.
    pub changed_port: Option<u16>,
    /// The node that receives requests to this node's address while this node is down or partitioned.
    pub address_fallback: Option<usize>,
    pub kib_per_s: Option<NonZeroU64>,
    pub is_disk_full: bool,
    /// The error of the wall clock at the next start.
    pub boot_error_ms: Option<i64>,
}

/// The time that slow links add to a message between two hosts.
pub(crate) fn transfer_ms(hosts: &[HostFaults], (from, to): (usize, usize), bytes: usize) -> u64 {
    let slowest = [from, to].into_iter().filter_map(|node| hosts.get(node)?.kib_per_s).min();
    slowest.map_or(0, |kib_per_s| bytes as u64 * 1000 / 1024 / kib_per_s)
}

/// The faults that are injected into one node at one instant.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeFaults {
    /// The number of the process, if one runs and was not asked to stop.
    pub process: Option<u64>,
    pub is_paused: bool,
    pub has_slow_disk: bool,
    /// No commit completes.
    pub has_stalled_disk: bool,
    /// The next commit will fail.
    pub has_failing_disk: bool,
    /// A commit has failed, and none has succeeded in this process since.
    pub has_failed_disk: bool,
    /// The number of the latest fault of the wall clock, while it lasts.
    pub clock_fault: Option<u64>,
    /// The nodes to which the link is cut, clogged or silently dead, whose new address is unknown, or that block
    /// inbound requests.
    pub blocked: Vec<usize>,
    /// Those of `blocked` with which only an open connection is dead, so that a new one still succeeds.
    pub reconnectable: Vec<usize>,
}

#[derive(Clone, Default)]
struct NodeConditions {
    faults: NodeFaults,
    periods: FaultPeriods,
    started_ms: u64,
    highest_wall_ms: u64,
}

/// The faults of a run so far. The record is current whenever a step or a scheduled callback runs.
#[derive(Clone, Default)]
pub struct FaultConditions {
    nodes: Vec<NodeConditions>,
    pub hosts: Vec<HostFaults>,
    pub(crate) sampled_ms: u64,
    /// The time and the length of each skip of the calendar.
    pub(crate) time_skips: Vec<(u64, u64)>,
    /// The largest error of a wall clock that no peer rejects.
    harmless_clock_error_ms: u64,
    largest_clock_error_ms: u64,
    pub(crate) changed_ms: u64,
    pub(crate) is_lossy: bool,
    pub(crate) messages: TargetedMessages,
    pub(crate) message_faults: MessageFaultLog,
    pub(crate) attacks: Attacks,
    /// Whether some node is not a member for another from the beginning.
    starts_with_strangers: bool,
}

impl FaultConditions {
    pub(crate) fn new(plan: &Plan) -> FaultConditions {
        FaultConditions {
            nodes: vec![NodeConditions::default(); plan.nodes.len()],
            hosts: vec![HostFaults::default(); plan.nodes.len()],
            // Two clocks that are each within a third of the allowed drift accept each other, even over a slow link.
            harmless_clock_error_ms: plan.gossip.config().max_clock_drift.as_millis() as u64 / 3,
            starts_with_strangers: !plan.uninvited.is_empty()
                || !plan.allowed_nodes.is_empty()
                || plan.start == InitialMembership::Strangers,
            ..FaultConditions::default()
        }
    }

    /// The true Unix time at this time of the run, in milliseconds.
    pub(crate) fn calendar_ms(&self, at_ms: u64) -> u64 {
        let skips = self.time_skips.iter().filter(|(skipped_at_ms, _)| *skipped_at_ms <= at_ms);
        EPOCH_MS + at_ms + skips.map(|(_, span_ms)| span_ms).sum::<u64>()
    }

    /// Whether some wall clock was stepped, frozen or booted wrong at some instant from `at_ms` until now.
    pub(crate) fn has_clock_fault_since(&self, at_ms: u64) -> bool {
        self.on_any_node(|faults| faults.clock_fault.was_active_since(at_ms))
    }

    /// When each kind of fault last affected a node.
    pub(crate) fn periods(&self, node: usize) -> &FaultPeriods {
        &self.nodes[node].periods
    }

    /// For the faults that begin or end with an event, which a sample would miss or date too late.
    pub(crate) fn periods_mut(&mut self, node: usize) -> &mut FaultPeriods {
        &mut self.nodes[node].periods
    }

    pub(crate) fn on_any_node(&self, is_affected: impl Fn(&FaultPeriods) -> bool) -> bool {
        self.nodes.iter().any(|node| is_affected(&node.periods))
    }

    /// Whether any node has had this kind of fault so far.
    pub(crate) fn has_occurred(&self, kind: fn(&FaultPeriods) -> ActivePeriod) -> bool {
        self.on_any_node(|faults| kind(faults).has_occurred())
    }

    /// Whether some node is not a member, or may have ceased to be one.
    pub(crate) fn may_have_nonmembers(&self) -> bool {
        self.starts_with_strangers
            || self.has_occurred(|faults| faults.removed)
            || self.has_occurred(|faults| faults.trust_file_lost)
    }

    /// The largest difference so far between a wall clock and the calendar, including the plan's offsets and drift.
    pub(crate) fn largest_clock_error_ms(&self) -> u64 {
        self.largest_clock_error_ms
    }

    /// The highest reading so far of the node's wall clock.
    pub(crate) fn highest_wall_ms(&self, node: usize) -> u64 {
        self.nodes.get(node).map_or(0, |node| node.highest_wall_ms)
    }

    /// The latest time at which a fault or a process began or ended.
    pub(crate) fn changed_ms(&self) -> u64 {
        self.changed_ms
    }

    /// Whether both nodes run unpaused with working disks, and the links between them are open in both directions.
    pub(crate) fn can_communicate(&self, a: usize, b: usize) -> bool {
        [(a, b), (b, a)].into_iter().all(|(from, to)| {
            let faults = &self.nodes[from].faults;
            faults.process.is_some()
                && !faults.is_paused
                && !self.has_disk_fault(from)
                && !faults.blocked.contains(&to)
        })
    }

    /// Whether the node's disk is slow or stalled, has failed, or will fail its next commit.
    pub(crate) fn has_disk_fault(&self, node: usize) -> bool {
        let faults = &self.nodes[node].faults;
        faults.has_slow_disk || faults.has_stalled_disk || faults.has_failing_disk || faults.has_failed_disk
    }

    /// Whether the network is set to lose, damage or seriously delay messages. `message_faults` records what it did.
    pub(crate) fn is_lossy(&self) -> bool {
        self.is_lossy
    }

    /// The current faults of a node.
    pub fn faults(&self, node: usize) -> &NodeFaults {
        &self.nodes[node].faults
    }

    /// The time at which the node's running process started.
    pub(crate) fn started_ms(&self, node: usize) -> u64 {
        self.nodes[node].started_ms
    }

    /// Whether the record must be updated although no fault has changed.
    pub(crate) fn is_sample_due(&self, at_ms: u64) -> bool {
        at_ms >= self.sampled_ms + SAMPLE_INTERVAL_MS
    }

    /// Records a step that begins on a node.
    pub(crate) fn record_step(&mut self, plan: &Plan, at_ms: u64, node: usize, action: &StepAction) {
        self.attacks.record_step(plan, at_ms, node, action);
        self.periods_mut(node).record_step(at_ms, action);
        if let StepAction::Expel(expel) = action
            && let Some(expelled) = plan.node_index(&expel.node)
        {
            self.periods_mut(expelled).removed.record_instant(at_ms);
        }
    }

    pub(crate) fn record(&mut self, at_ms: u64, node: usize, faults: NodeFaults, wall_ms: u64) {
        let calendar_ms = self.calendar_ms(at_ms);
        let host = &self.hosts[node];
        let node = &mut self.nodes[node];

        // A restart can stop and start the process between two samples.
        if node.faults.process != faults.process {
            node.started_ms = at_ms;
            node.periods.down.set_active(true, at_ms);
        }
        node.periods.record_sample(at_ms, &faults, host);
        node.periods.clock_error.set_active(wall_ms.abs_diff(calendar_ms) > self.harmless_clock_error_ms, at_ms);

        if faults.process.is_some() {
            node.highest_wall_ms = node.highest_wall_ms.max(wall_ms);
            self.largest_clock_error_ms = self.largest_clock_error_ms.max(wall_ms.abs_diff(calendar_ms));
        }
        if node.faults != faults {
            (node.faults, self.changed_ms) = (faults, at_ms);
        }
    }
}
