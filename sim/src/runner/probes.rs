//! Periodically probes the simulated nodes while the mixed workload runs, and checks their responses against its
//! model.

use super::SimulatedCluster;
use super::nodes::Nodes;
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
