//! Delays a plan with `start = "converged"` until the cluster has formed, so that its steps do not race with startup.

use super::scheduler::POLL_MS;
use super::{SimulatedCluster, expectations};
use crate::checks::execution::EXPECTATION;
use crate::history::HistoryEvent;
use crate::plan::{Expect, InitialMembership, RECONNECT_MS};

/// Whether the plan's first entry may begin. If not, this schedules another attempt, or fails the run.
pub(super) fn poll_start(cluster: &mut dyn SimulatedCluster) -> bool {
    if cluster.plan().start != InitialMembership::Converged {
        return true;
    }

    let Err(problem) = check_cluster_formed(cluster) else {
        let event = HistoryEvent::Expected { title: "at the start: ready, nodes have converged".into(), held: true };
        cluster.with_recorder(|recorder| recorder.add_entry(None, event));
        return true;
    };

    let at_ms = cluster.at_ms();
    if at_ms < RECONNECT_MS + cluster.plan().settle_ms() {
        cluster.wake(at_ms + POLL_MS);
    } else {
        let what = format!("the cluster did not form, which `start = \"converged\"` requires: {problem}");
        cluster.run_mut().checks.record_violation(at_ms, EXPECTATION.violation(what));
    }
    false
}

fn check_cluster_formed(cluster: &dyn SimulatedCluster) -> Result<(), String> {
    let plan = cluster.plan();
    let members =
        Vec::from_iter((0..plan.nodes.len()).filter(|node| plan.starts_first(*node) && plan.is_member(*node)));

    let formed = Expect { ready: Some(true), converged: Some(true), ..Expect::default() };
    expectations::check_views(cluster, &formed, &members)?;

    // A view shows only durable changes, so a pending write would end the agreement.
    match members.into_iter().find(|node| !cluster.disk_is_idle(*node)) {
        Some(node) => Err(format!("{} is still writing", plan.nodes[node])),
        None => Ok(()),
    }
}
