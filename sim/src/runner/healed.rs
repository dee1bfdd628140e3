//! The last phase of a run, in which checks wait for logout tokens, audit entries and other deliveries.

use std::sync::Arc;

use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_core::wire::audit_copy::AuditKey;

use super::phases::converging_members;
use super::{SimulatedCluster, steps};
use crate::checks::audit::accountability;
use crate::checks::integrations::{backchannel_logout, deliveries, logout_deadline};
use crate::checks::{HealedCluster, Violation};
use crate::coverage::Situation;
use crate::plan::action::{Kill, Perform, TrueFlag};
use crate::plan::{KeyedRng, Plan, Span};
use crate::workload::Workload;

pub(super) fn await_background_work(cluster: &mut dyn SimulatedCluster) {
    let outage_end_ms = cluster.run().app_outages.end_ms();

    // The same wait lets a requested key rotation complete.
    let pending = cluster.run().checks.pending_delivery();
    let awaits_logout = pending.is_some_and(|it| std::ptr::eq(it.invariant, &backchannel_logout::INVARIANT));
    let has_arrived = logout_deadline::await_delivery(&mut Healed(cluster), outage_end_ms);
    cluster.run_mut().coverage.hit_if(Situation::LogoutRetried, awaits_logout && has_arrived);

    accountability::await_audit_repair(&mut Healed(cluster));
    deliveries::await_deliveries(&mut Healed(cluster));
}

struct Healed<'a>(&'a mut dyn SimulatedCluster);

impl HealedCluster for Healed<'_> {
    fn plan(&self) -> &Plan {
        self.0.plan()
    }

    fn workload(&self) -> Workload {
        self.0.run().names.workload.clone()
    }

    fn add_verdicts(&self, invariant: &str, count: usize) {
        self.0.run().tally.add_verdicts(invariant, count as u64);
    }

    fn rng(&self) -> KeyedRng {
        self.0.run().chance
    }

    fn at_ms(&self) -> u64 {
        self.0.at_ms()
    }

    fn members(&self) -> Vec<usize> {
        converging_members(&*self.0).collect()
    }

    fn view(&self, node: usize) -> Option<Arc<View>> {
        self.0.view(node)
    }

    fn now(&self, node: usize) -> Now {
        self.0.now(node)
    }

    fn answers(&self, node: usize) -> bool {
        self.0.answers(node)
    }

    fn audit_keys(&self, node: usize, since_ms: i64) -> Option<Vec<AuditKey>> {
        self.0.audit_keys(node, since_ms)
    }

    fn pending_delivery(&self) -> Option<Violation> {
        self.0.run().checks.pending_delivery()
    }

    fn pass_until(&mut self, end_ms: u64) -> bool {
        self.0.pass_until(end_ms)
    }

    fn perform(&mut self, nodes: &[usize], operation: &str) -> bool {
        let last_call = self.0.run().calls;
        steps::start_step(self.0, nodes, &Perform { name: operation.to_owned(), ..Perform::default() }.into());

        while self.0.run().open.keys().any(|call| *call > last_call) {
            if !self.0.pass_until(self.0.at_ms() + self.0.look_ms()) {
                return false;
            }
        }
        true
    }

    fn restart(&mut self, node: usize) {
        steps::start_step(self.0, &[node], &Kill { yes: TrueFlag, lasts: Some(Span::default()) }.into());
    }

    fn is_passing(&self) -> bool {
        self.0.run().is_passing()
    }

    fn fail(&mut self, violation: Violation) {
        self.0.fail(violation);
    }
}
