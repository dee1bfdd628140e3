//! Tracks which injected faults are active, so that invariants can allow for them. It also applies host faults, such
//! as a full disk, and skips simulated time.

use symbolon_engine::report::describe::{TIME_SKIP_PREFIX, span};

use super::convergence::EndedFault;
use super::nodes::Nodes;
use super::{SimulatedCluster, addresses, inspection};
use crate::checks::availability::serving::ClusterSample;
use crate::environment::conditions::HostFaults;
use crate::history::{HistoryEvent, Severity};
use crate::plan::FaultProfile;

/// Brings the record up to date, and checks the readiness of the nodes against it.
pub fn update(cluster: &mut dyn SimulatedCluster) {
    record_faults(cluster);
    check_serving_if_due(cluster);
}

/// Brings the record up to date.
pub(crate) fn record_faults(cluster: &mut dyn SimulatedCluster) {
    let at_ms = cluster.at_ms();
    let mut ended = Vec::new();
    for node in 0..cluster.plan().nodes.len() {
        if cluster.run().conditions.hosts[node].is_disk_full {
            cluster.fail_disk(node, true);
        }
        let wall = cluster.now(node).wall;
        let mut faults = cluster.faults(node);
        faults.blocked.extend(addresses::peers_with_unknown_address(cluster, node));
        let hosts = &cluster.run().conditions.hosts;
        faults.blocked.extend((0..hosts.len()).filter(|peer| *peer != node && hosts[*peer].blocks_inbound));
        faults.blocked.sort_unstable();
        faults.blocked.dedup();

        ended.extend(EndedFault::between(node, cluster.run().conditions.faults(node), &faults));
        inspection::sample_faults(cluster, node, &faults);
        cluster.run_mut().conditions.record(at_ms, node, faults, wall.0);
    }
    let run = cluster.run_mut();
    let FaultProfile { slow, lost_requests, lost_replies, corrupt, truncated, bandwidth, .. } = run.plan.faults;
    let is_lossy =
        !run.healed && [slow.permille, lost_requests, lost_replies, corrupt, truncated, bandwidth] != [0; 6];
    let is_lossy = is_lossy || run.conditions.hosts.iter().any(|host| host.kib_per_s.is_some());
    if std::mem::replace(&mut run.conditions.is_lossy, is_lossy) != is_lossy {
        run.conditions.changed_ms = at_ms;
        ended.extend((!is_lossy).then_some(EndedFault::Network));
    }
    run.update_convergence(at_ms, ended);
}

pub(crate) fn check_serving_if_due(cluster: &mut dyn SimulatedCluster) {
    let at_ms = cluster.at_ms();
    let run = cluster.run_mut();
    if run.conditions.changed_ms == at_ms || run.conditions.is_sample_due(at_ms) {
        run.conditions.sampled_ms = at_ms;
        if run.checks_invariants {
            check_serving(cluster);
            super::probes::probe_revocations(cluster);
        }
    } else if run.checks_invariants && run.serving.has_unchecked_gap() {
        check_serving(cluster);
    }
}

fn check_serving(cluster: &mut dyn SimulatedCluster) {
    let at_ms = cluster.at_ms();
    let nodes = 0..cluster.plan().nodes.len();
    let views = nodes.clone().map(|node| cluster.shown(node)).collect();
    let walls_ms = nodes.map(|node| cluster.now(node).wall.0).collect();

    let run = cluster.run_mut();
    let sample = ClusterSample::new(at_ms, &run.plan, &run.conditions, views, walls_ms);
    if let Err(violation) = sample.check(&mut run.serving, &run.tally) {
        cluster.fail(violation);
    }
}

/// Changes the faults of a simulated node's machine.
pub(crate) fn set_host_faults(nodes: &mut dyn Nodes, node: usize, change: impl FnOnce(&mut HostFaults)) {
    if let Some(cluster) = nodes.stage() {
        change(&mut cluster.run_mut().conditions.hosts[node]);
    }
}

/// Frees space on the node's disk, if it is full.
pub(crate) fn free_disk_space(cluster: &mut dyn SimulatedCluster, node: usize) {
    if std::mem::take(&mut cluster.run_mut().conditions.hosts[node].is_disk_full) {
        cluster.fail_disk(node, false);
        cluster.retry_disk(node);
    }
}

/// Runs an action that may read the record or change the faults.
pub(crate) fn with_fault_tracking(
    cluster: &mut dyn SimulatedCluster,
    action: impl FnOnce(&mut dyn SimulatedCluster),
) {
    update(cluster);
    action(cluster);
    update(cluster);
}

/// Stops the running nodes, advances the calendar, and starts them again.
pub(crate) fn skip_time(cluster: &mut dyn SimulatedCluster, span_ms: u64) {
    let (at_ms, nodes) = (cluster.at_ms(), 0..cluster.plan().nodes.len());
    let running: Vec<usize> = nodes.clone().filter(|node| cluster.faults(*node).process.is_some()).collect();
    cluster.with_recorder(|recorder| {
        let what = format!("{TIME_SKIP_PREFIX}all running nodes restart {} later", span(span_ms));
        recorder.add_entry(None, HistoryEvent::Noted { what, weight: Severity::News });
    });
    for node in nodes {
        if running.contains(&node) || cluster.runs(node) {
            cluster.kill(node);
        }
    }
    update(cluster);
    cluster.run_mut().conditions.time_skips.push((at_ms, span_ms));
    cluster.advance_calendar(span_ms);
    running.into_iter().for_each(|node| cluster.start(node));
}
