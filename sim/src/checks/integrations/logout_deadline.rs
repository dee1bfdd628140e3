//! The deadline of the invariant `visits`: waits until the apps have received their logout tokens.
//!
//! Retries back off exponentially, so the deadline grows with the time during which attempts may have failed.

use crate::checks::{HealedCluster, Violation};

/// The time allowed for delivery once apps and nodes are reachable, in addition to the backoff.
const BASE_DELIVERY_TIMEOUT_MS: u64 = 60_000;
/// The additional time allowed for each node that never returns, and whose turn the others wait for.
const PER_MISSING_NODE_MS: u64 = 30_000;
/// The most time allowed for backoff.
const MAX_BACKOFF_MS: u64 = 2 * 3_600_000;
/// A run does not wait for an app that stays down for longer than this after the nodes have converged.
const MAX_OUTAGE_MS: u64 = 600_000;
const POLL_MS: u64 = 500;

/// Returns whether a token that was still due has arrived. All apps are reachable from `outage_end_ms`.
pub(crate) fn await_delivery(cluster: &mut dyn HealedCluster, outage_end_ms: u64) -> bool {
    let now_ms = cluster.at_ms();
    let reachable_ms = outage_end_ms.max(now_ms);
    if !cluster.is_passing() || cluster.pending_delivery().is_none() || reachable_ms - now_ms > MAX_OUTAGE_MS {
        return false;
    }

    let plan = cluster.plan();
    let missing = (0..plan.nodes.len()).filter(|node| cluster.view(*node).is_none() || !plan.is_in_healed_set(*node));
    let allowed_ms =
        BASE_DELIVERY_TIMEOUT_MS + reachable_ms.min(MAX_BACKOFF_MS) + PER_MISSING_NODE_MS * missing.count() as u64;

    while let Some(pending) = cluster.pending_delivery() {
        let at_ms = cluster.at_ms();
        if at_ms >= reachable_ms + allowed_ms {
            let what = format!("{}, although it has been reachable for {allowed_ms} ms", pending.what);
            cluster.fail(Violation { what, ..pending });
            return false;
        }
        if !cluster.pass_until(at_ms + POLL_MS) {
            return false;
        }
    }
    true
}
