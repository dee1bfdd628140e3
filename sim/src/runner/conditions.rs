//! Updates the record of the injected faults, and applies the faults of hosts and of the calendar.

use super::nodes::Nodes;
use super::{SimulatedCluster, serving};
use crate::environment::conditions::HostFaults;
use crate::plan::FaultProfile;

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
        serving::check_serving(stage);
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
pub fn with_fault_tracking(stage: &mut dyn SimulatedCluster, action: impl FnOnce(&mut dyn SimulatedCluster)) {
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
