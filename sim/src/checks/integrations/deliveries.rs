//! After the faults, waits until the SCIM apps and the webhook receivers have everything that is due to them.

use symbolon_core::time::Now;
use symbolon_core::wire::audit_copy::AuditKey;

use super::{deprovisioning, identity, provisioning, webhooks};
use crate::checks::{HealedCluster, Violation};
use crate::plan::Plan;
use crate::workload::Workload;

/// Allows for a request that times out, a takeover and a comparison with the app.
pub(super) const BASE_TIMEOUT_MS: u64 = 75_000;
const POLL_MS: u64 = 500;

pub(crate) fn await_deliveries(cluster: &mut dyn HealedCluster) {
    let Some(node) = cluster.members().into_iter().next() else {
        return;
    };
    let Some(view) = cluster.view(node).filter(|_| cluster.is_passing()) else { return };
    let workload = cluster.workload();
    workload.receivers().state().outages.clear();
    if !deprovisioning::await_alarms_and_repair(cluster, node) {
        return;
    }
    let since_ms = cluster.now(node).wall.0 as i64 - view.audit_retention().as_millis() as i64;
    let log = view.webhooks().next().and_then(|_| cluster.audit_keys(node, since_ms)).unwrap_or_default();
    cluster.add_verdicts(webhooks::INVARIANT.name, log.len());

    // An exponential backoff is at most as long as the failures before it.
    let mut deadline_ms = 2 * cluster.at_ms() + BASE_TIMEOUT_MS;
    let mut may_approve = true;
    while let Some(violation) = find_undelivered(&workload, cluster.plan(), node, cluster.now(node), &log) {
        let at_ms = cluster.at_ms();
        if at_ms >= deadline_ms {
            let may_be_held =
                violation.invariant.name == provisioning::INVARIANT.name && std::mem::take(&mut may_approve);
            if !(may_be_held && deprovisioning::approve_removals(cluster)) {
                return cluster.fail(violation);
            }
            deadline_ms = cluster.at_ms() + BASE_TIMEOUT_MS;
        }
        if !cluster.pass_until(cluster.at_ms() + POLL_MS) {
            return;
        }
    }
    deprovisioning::await_clear_reports(cluster, node, deadline_ms);
}

/// The first difference between a converged node, which has this audit log, and the external systems.
fn find_undelivered(workload: &Workload, plan: &Plan, node: usize, now: Now, log: &[AuditKey]) -> Option<Violation> {
    let model = workload.model();
    let view = model.nodes.get(node)?.view.as_ref()?;

    identity::find_violation(&model, view)
        .or_else(|| provisioning::find_violation(&model, plan, node, now))
        .or_else(|| webhooks::find_missing_event(&model, view, log))
}
