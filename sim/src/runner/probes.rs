//! Periodically probes the simulated nodes: with the credentials that steps have revoked, and with those of the mixed
//! workload, whose model predicts the responses.

use super::SimulatedCluster;
use super::nodes::Nodes;
use crate::checks::FinalState;
use crate::checks::credentials::revocation::ProbeScene;
use crate::checks::workload::{self, ProbedNode};
use crate::plan::Span;

/// How often responses are checked and nodes are probed.
const PROBE_INTERVAL: Span = Span::from_ms(100);

/// Prepares the model for an operation, and starts the periodic checks unless they are running.
pub(super) fn start(cluster: &mut dyn SimulatedCluster) {
    // An operation can end before the next tick, and must be judged by the faults that preceded it.
    let run = cluster.run();
    run.names.workload.record_conditions(&run.conditions);

    if run.names.workload.mark_started() {
        tick(cluster);
    }
}

/// Presents the credentials that steps have revoked to the running nodes. The record of faults must be current.
pub(super) fn probe_revocations(cluster: &mut dyn SimulatedCluster) {
    let mut probes = std::mem::take(&mut cluster.run_mut().revocations);
    let run = cluster.run();
    let scene = ProbeScene {
        at_ms: cluster.at_ms(),
        plan: &run.plan,
        log: run.checks.log(),
        conditions: &run.conditions,
        tally: &run.tally,
    };

    let nodes = if probes.read_calls(&scene) { run.plan.nodes.len() } else { 0 };
    let outcome = (0..nodes).filter(|node| cluster.answers(*node)).try_for_each(|node| {
        let Some(view) = &cluster.shown(node) else { return Ok(()) };
        let now = cluster.now(node);
        let crypto = cluster.crypto(node);
        probes.sample(&scene, &FinalState { node, view, wall: now.wall, tick: now.tick, crypto, latest: view })
    });

    cluster.run_mut().revocations = probes;
    if let Err(violation) = outcome {
        cluster.fail(violation);
    }
}

fn tick(nodes: &mut dyn Nodes) {
    let Some(cluster) = nodes.stage() else { return };
    let probed = (0..cluster.plan().nodes.len()).filter(|node| cluster.answers(*node)).filter_map(|node| {
        Some(ProbedNode {
            node,
            view: cluster.shown(node)?,
            now: cluster.now(node),
            is_disk_idle: cluster.disk_is_idle(node),
        })
    });
    let is_all_down = (0..cluster.plan().nodes.len()).all(|node| !cluster.runs(node));
    let run = cluster.run();
    let (workload, log) = (&run.names.workload, &run.serving.log);
    match workload::check(workload, cluster.plan(), &run.conditions, log, cluster.at_ms(), probed) {
        // Between sequences, all nodes can be down for days. The next operation starts the checks again.
        Ok(()) if is_all_down && cluster.plan().has_sequences() => workload.mark_stopped(),
        Ok(()) => cluster.schedule(PROBE_INTERVAL, Box::new(tick)),
        Err(violation) => cluster.fail(violation),
    }
}
