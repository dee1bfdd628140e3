//! After the faults, waits until the SCIM apps and the webhook receivers have everything that is due to them.

use super::phases::converging_members;
use super::{SimulatedCluster, deprovisioning};
use crate::checks::Failure;

/// Allows for a request that times out, a takeover and a comparison with the app.
pub(super) const BASE_TIMEOUT_MS: u64 = 75_000;
const POLL_MS: u64 = 500;

pub(super) fn await_deliveries(cluster: &mut dyn SimulatedCluster) {
    let Some(node) = converging_members(cluster).next() else {
        return;
    };
    let Some(view) = cluster.view(node).filter(|_| cluster.run().is_passing()) else { return };
    let workload = cluster.run().names.workload.clone();
    workload.receivers().state().outages.clear();
    if !deprovisioning::await_alarms_and_repair(cluster, node) {
        return;
    }
    let since_ms = cluster.now(node).wall.0 as i64 - view.audit_retention().as_millis() as i64;
    let log = view.webhooks().next().and_then(|_| cluster.audit_keys(node, since_ms)).unwrap_or_default();
    // An exponential backoff is at most as long as the failures before it.
    let mut deadline_ms = 2 * cluster.at_ms() + BASE_TIMEOUT_MS;
    let mut may_approve = true;
    while let Some((check, what)) = workload.find_undelivered(cluster.plan(), node, cluster.now(node), &log) {
        let at_ms = cluster.at_ms();
        if at_ms >= deadline_ms {
            let may_be_held = check == "provisioning" && std::mem::take(&mut may_approve);
            if !(may_be_held && deprovisioning::approve_removals(cluster)) {
                return cluster.run_mut().checks.record_failure(Failure { check, at_ms, node: None, what });
            }
            deadline_ms = cluster.at_ms() + BASE_TIMEOUT_MS;
        }
        if !cluster.pass_until(cluster.at_ms() + POLL_MS) {
            return;
        }
    }
    deprovisioning::await_clear_reports(cluster, node, deadline_ms);
}
