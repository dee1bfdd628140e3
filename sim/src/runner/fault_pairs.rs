//! Counts which kind of fault follows which on the same node. Only steps that had an effect count.

use std::collections::BTreeMap;

use super::{RunState, SimulatedCluster, anchors};
use crate::plan::{AnchorEvent, Span, StepAction};

/// The groups of counters for all pairs, and for those that overlap.
pub(crate) const PAIR_COUNTER: &str = "fault pair";
pub(crate) const OVERLAP_COUNTER: &str = "overlapping fault pair";

/// A fault also overlaps one that ended this recently, because the node is still recovering.
const RECOVERY_MS: u64 = 100;

/// The latest fault of each node.
#[derive(Default)]
pub(super) struct FaultPairs(BTreeMap<usize, LatestFault>);

struct LatestFault {
    kind: &'static str,
    ends_ms: u64,
}

/// The name of a pair's counter.
pub(crate) fn pair_name(first: &str, second: &str) -> String {
    format!("{first}, then {second}")
}

/// Records an action that has had its effect on a node, or on the whole cluster if it happens once.
pub(super) fn record_effect(cluster: &mut dyn SimulatedCluster, node: usize, action: &StepAction) {
    let ends_fault = matches!(action, StepAction::Heal(_) | StepAction::Restart(_) | StepAction::Resume(_));
    for node in affected_nodes(&cluster.plan().nodes, node, action) {
        if ends_fault {
            cluster.run().anchors.record(node, AnchorEvent::FaultEnd);
        } else if action.is_fault() {
            let at_ms = cluster.at_ms();
            cluster.run_mut().count_pair(at_ms, node, action);
            anchors::record_fault(cluster, node, action.duration());
        }
    }
}

fn affected_nodes(names: &[String], node: usize, action: &StepAction) -> Vec<usize> {
    let all = 0..names.len();
    match action {
        StepAction::Heal(_) | StepAction::SkipTime(_) => all.collect(),
        // Every node loses a link, but only those without a majority are cut off.
        StepAction::Partition(partition) => {
            let majority = Vec::from_iter(partition.groups.iter().filter(|group| 2 * group.len() > names.len()));
            all.filter(|node| !majority.iter().any(|group| group.contains(&names[*node]))).collect()
        }
        _ => vec![node],
    }
}

impl RunState {
    fn count_pair(&mut self, at_ms: u64, node: usize, action: &StepAction) {
        let kind = action.fault_kind();
        let fault = LatestFault { kind, ends_ms: at_ms + action.duration().map_or(0, Span::ms) };
        let Some(previous) = self.fault_pairs.0.insert(node, fault) else { return };

        let name = pair_name(previous.kind, kind);
        self.tally.increment(PAIR_COUNTER, &name);
        if at_ms < previous.ends_ms + RECOVERY_MS {
            self.tally.increment(OVERLAP_COUNTER, &name);
        }
    }
}
