//! The interface through which checks wait for a cluster's background work after the faults.

use std::sync::Arc;

use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_core::wire::audit_copy::AuditKey;

use super::Violation;
use crate::plan::{KeyedRng, Plan};
use crate::workload::Workload;

/// A cluster whose faults have ended. A check may let time pass, and act as the operator.
pub(crate) trait HealedCluster {
    fn plan(&self) -> &Plan;
    fn workload(&self) -> Workload;
    fn rng(&self) -> KeyedRng;
    fn at_ms(&self) -> u64;

    /// The members that must agree at the end.
    fn members(&self) -> Vec<usize>;
    /// The view that a node publishes, while it runs.
    fn view(&self, node: usize) -> Option<Arc<View>>;
    fn now(&self, node: usize) -> Now;
    /// Whether the node runs and is not paused.
    fn answers(&self, node: usize) -> bool;
    /// The replicated audit entries in a node's database since this time. `None` without a real database.
    fn audit_keys(&self, node: usize, since_ms: i64) -> Option<Vec<AuditKey>>;
    /// The first delivery that an observer still waits for.
    fn pending_delivery(&self) -> Option<Violation>;

    /// Lets time pass up to this instant. Returns false once the run has failed.
    fn pass_until(&mut self, end_ms: u64) -> bool;
    /// Runs an operation on these nodes, and waits for its end. Returns false once the run has failed.
    fn perform(&mut self, nodes: &[usize], operation: &str) -> bool;
    /// Kills a node, and starts it again at once.
    fn restart(&mut self, node: usize);
    fn is_passing(&self) -> bool;
    /// Counts cases in which an invariant could have failed.
    fn add_verdicts(&self, invariant: &str, count: usize);
    fn fail(&mut self, violation: Violation);
}
