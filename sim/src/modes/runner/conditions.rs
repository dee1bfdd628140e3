//! Records the injected faults in a form that depends neither on the mode nor on the state of the product.

use std::num::NonZeroU64;

use super::{SimulatedCluster, serving};
use crate::modes::Nodes;
use crate::modes::simulated::EPOCH_MS;
use crate::plan::{FaultProfile, Plan};

/// While no fault changes, the readiness of the nodes is checked at this interval.
const SAMPLE_MS: u64 = 100;

/// The faults of a node's machine. Steps set them here, and both modes read them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HostFaults {
    /// Requests that cannot reach the node time out instead of failing at once.
    pub is_silent: bool,
    pub has_silent_address: bool,
    pub kib_per_s: Option<NonZeroU64>,
    pub is_disk_full: bool,
    /// The error of the wall clock at the next start.
    pub boot_error_ms: Option<i64>,
}

/// The time that slow links add to a message between two hosts.
pub fn transfer_ms(hosts: &[HostFaults], (from, to): (usize, usize), bytes: usize) -> u64 {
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
    /// The next commit will fail.
    pub has_failing_disk: bool,
    /// A commit has failed, and none has succeeded in this process since.
    pub has_failed_disk: bool,
    /// The number of the latest fault of the wall clock, while it lasts.
    pub clock_fault: Option<u64>,
    /// The nodes to which the link is cut or clogged.
    pub blocked: Vec<usize>,
}

#[derive(Clone, Default)]
struct NodeConditions {
    faults: NodeFaults,
    /// The calendar time at which the process ended, while it is down.
    stopped_ms: Option<u64>,
    started_ms: u64,
}

/// The faults of a run so far. The record is current whenever a step or a scheduled callback runs.
#[derive(Clone, Default)]
pub struct Conditions {
    nodes: Vec<NodeConditions>,
    pub hosts: Vec<HostFaults>,
    sampled_ms: u64,
    /// The time and the length of each skip of the calendar.
    skips: Vec<(u64, u64)>,
    longest_stop_ms: u64,
    /// The latest time at which some clock had a fault.
    clock_fault_ms: Option<u64>,
    largest_clock_error_ms: u64,
    changed_ms: u64,
    is_lossy: bool,
}

impl Conditions {
    pub(super) fn new(plan: &Plan) -> Conditions {
        Conditions {
            nodes: vec![NodeConditions::default(); plan.nodes.len()],
            hosts: vec![HostFaults::default(); plan.nodes.len()],
            ..Conditions::default()
        }
    }

    /// The true Unix time at this time of the run, in milliseconds.
    pub fn calendar_ms(&self, at_ms: u64) -> u64 {
        let skips = self.skips.iter().filter(|(skipped_at_ms, _)| *skipped_at_ms <= at_ms);
        EPOCH_MS + at_ms + skips.map(|(_, span_ms)| span_ms).sum::<u64>()
    }

    /// The longest calendar time so far for which any node was continuously down.
    pub fn longest_stop_ms(&self) -> u64 {
        self.longest_stop_ms
    }

    /// Whether some wall clock was stepped, frozen or booted wrong at some instant from `at_ms` until now.
    pub fn has_clock_fault_since(&self, at_ms: u64) -> bool {
        self.clock_fault_ms.is_some_and(|latest_ms| latest_ms >= at_ms)
    }

    /// The largest difference so far between a wall clock and the calendar, including the plan's offsets and drift.
    pub fn largest_clock_error_ms(&self) -> u64 {
        self.largest_clock_error_ms
    }

    /// The latest time at which a fault or a process began or ended.
    pub fn changed_ms(&self) -> u64 {
        self.changed_ms
    }

    /// Whether both nodes run unpaused with working disks, and the links between them are open in both directions.
    pub fn reaches(&self, a: usize, b: usize) -> bool {
        [(a, b), (b, a)].into_iter().all(|(from, to)| {
            let faults = &self.nodes[from].faults;
            faults.process.is_some()
                && !faults.is_paused
                && !self.has_disk_fault(from)
                && !faults.blocked.contains(&to)
        })
    }

    /// Whether the node's disk is slow, has failed, or will fail its next commit.
    pub fn has_disk_fault(&self, node: usize) -> bool {
        let faults = &self.nodes[node].faults;
        faults.has_slow_disk || faults.has_failing_disk || faults.has_failed_disk
    }

    /// Whether the network currently loses, damages or seriously delays messages.
    pub fn is_lossy(&self) -> bool {
        self.is_lossy
    }

    /// The current faults of a node.
    pub fn faults(&self, node: usize) -> &NodeFaults {
        &self.nodes[node].faults
    }

    /// The time at which the node's running process started.
    pub fn started_ms(&self, node: usize) -> u64 {
        self.nodes[node].started_ms
    }

    /// Whether [`update`] has to run although no fault has changed.
    pub fn is_sample_due(&self, at_ms: u64) -> bool {
        at_ms >= self.sampled_ms + SAMPLE_MS
    }

    fn record(&mut self, at_ms: u64, node: usize, faults: NodeFaults, wall_ms: u64) {
        let calendar_ms = self.calendar_ms(at_ms);
        let node = &mut self.nodes[node];
        if faults.clock_fault.or(node.faults.clock_fault).is_some() {
            self.clock_fault_ms = Some(at_ms);
        }
        self.longest_stop_ms = self.longest_stop_ms.max(calendar_ms - node.stopped_ms.unwrap_or(calendar_ms));
        if faults.process.is_some() {
            node.stopped_ms = None;
            self.largest_clock_error_ms = self.largest_clock_error_ms.max(wall_ms.abs_diff(calendar_ms));
        } else if node.faults.process.is_some() {
            node.stopped_ms = Some(calendar_ms);
        }
        if node.faults.process != faults.process {
            node.started_ms = at_ms;
        }
        if node.faults != faults {
            (node.faults, self.changed_ms) = (faults, at_ms);
        }
    }
}

/// Brings the record up to date, and checks the readiness of the nodes against it.
pub fn update(stage: &mut dyn SimulatedCluster) {
    let at_ms = stage.at_ms();
    for node in 0..stage.plan().nodes.len() {
        if stage.run().conditions.hosts[node].is_disk_full {
            stage.fail_disk(node, true);
        }
        let (faults, wall) = (stage.faults(node), stage.now(node).wall);
        stage.run_mut().conditions.record(at_ms, node, faults, wall.0);
    }
    let run = stage.run_mut();
    let FaultProfile { slow, lost_requests, lost_replies, corrupt, truncated, bandwidth, .. } = run.plan.weather;
    let is_lossy =
        !run.healed && [slow.permille, lost_requests, lost_replies, corrupt, truncated, bandwidth] != [0; 6];
    let is_lossy = is_lossy || run.conditions.hosts.iter().any(|host| host.kib_per_s.is_some());
    if std::mem::replace(&mut run.conditions.is_lossy, is_lossy) != is_lossy {
        run.conditions.changed_ms = at_ms;
    }
    if run.conditions.changed_ms == at_ms || run.conditions.is_sample_due(at_ms) {
        run.conditions.sampled_ms = at_ms;
        serving::check(stage);
    }
}

/// Changes the faults of a simulated node's machine.
pub fn set_host(nodes: &mut dyn Nodes, node: usize, change: impl FnOnce(&mut HostFaults)) {
    if let Some(stage) = nodes.stage() {
        change(&mut stage.run_mut().conditions.hosts[node]);
    }
}

/// Frees space on the node's disk, if it is full.
pub fn free_disk(stage: &mut dyn SimulatedCluster, node: usize) {
    if std::mem::take(&mut stage.run_mut().conditions.hosts[node].is_disk_full) {
        stage.fail_disk(node, false);
        stage.retry_disk(node);
    }
}

/// Runs an action that may read the record or change the faults.
pub fn around(stage: &mut dyn SimulatedCluster, action: impl FnOnce(&mut dyn SimulatedCluster)) {
    update(stage);
    action(stage);
    update(stage);
}

/// Stops the running nodes, advances the calendar, and starts them again.
pub fn skip_time(stage: &mut dyn SimulatedCluster, span_ms: u64) {
    let (at_ms, nodes) = (stage.at_ms(), 0..stage.plan().nodes.len());
    let running: Vec<usize> = nodes.clone().filter(|node| stage.faults(*node).process.is_some()).collect();
    for node in nodes {
        if running.contains(&node) || stage.runs(node) {
            stage.kill(node);
        }
    }
    update(stage);
    stage.run_mut().conditions.skips.push((at_ms, span_ms));
    stage.advance_calendar(span_ms);
    running.into_iter().for_each(|node| stage.start(node));
}
