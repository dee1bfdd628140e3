//! The last phase of a run: waits until the apps have received the logout tokens that are still due to them.
//!
//! Retries back off exponentially, so the deadline grows with the time during which attempts may have failed.

use super::SimulatedCluster;
use crate::checks::Failure;
use crate::coverage::Situation;

/// The time allowed for delivery once apps and nodes are reachable, in addition to the backoff.
const BASE_DELIVERY_TIMEOUT_MS: u64 = 60_000;
/// The additional time allowed for each node that never returns, and whose turn the others wait for.
const PER_MISSING_NODE_MS: u64 = 30_000;
/// The most time allowed for backoff.
const MAX_BACKOFF_MS: u64 = 2 * 3_600_000;
/// A run does not wait for an app that stays down for longer than this after the nodes have converged.
const MAX_OUTAGE_MS: u64 = 600_000;
const POLL_MS: u64 = 500;

pub(crate) fn await_delivery(cluster: &mut dyn SimulatedCluster) {
    let (run, now_ms) = (cluster.run(), cluster.at_ms());
    let reachable_ms = run.app_outages.end_ms().max(now_ms);
    if !run.is_passing() || run.checks.pending_delivery().is_none() || reachable_ms - now_ms > MAX_OUTAGE_MS {
        return;
    }
    let missing =
        (0..run.plan.nodes.len()).filter(|node| cluster.view(*node).is_none() || !run.plan.is_in_healed_set(*node));
    let allowed_ms =
        BASE_DELIVERY_TIMEOUT_MS + reachable_ms.min(MAX_BACKOFF_MS) + PER_MISSING_NODE_MS * missing.count() as u64;
    while let Some((check, message)) = cluster.run().checks.pending_delivery() {
        let at_ms = cluster.at_ms();
        if at_ms >= reachable_ms + allowed_ms {
            let message = format!("{message}, although it has been reachable for {allowed_ms} ms");
            return cluster.run_mut().checks.record_failure(Failure { check, at_ms, node: None, what: message });
        }
        if !cluster.pass_until(at_ms + POLL_MS) {
            return;
        }
    }
    cluster.run_mut().coverage.hit(Situation::LogoutRetried);
}
