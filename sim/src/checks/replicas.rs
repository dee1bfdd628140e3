//! What checks may read from the replicas and their hosts, besides observations.

use symbolon_core::crdt::NodeId;
use symbolon_core::state::View;
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;

use crate::coverage::NamedCounters;
use crate::environment::conditions::FaultConditions;
use crate::plan::Plan;

/// A node trusts a corrected clock after a minute. It then fetches the entries that it had taken for expired.
const CLOCK_RECOVERY_MS: u64 = 90_000;

/// The state of the hosts that run the replicas.
pub trait ReplicaHosts {
    fn id(&self, node: usize) -> NodeId;
    /// The view that the node published last.
    fn view(&self, node: usize) -> Option<&View>;
    /// The number of published views that changed the node's set of peers.
    fn peer_changes(&self, node: usize) -> u64;
    /// The reading of the node's wall clock at this true time.
    fn wall(&self, node: usize, at_ms: u64) -> Wall;
    /// The reading of that clock when the process started.
    fn started_at(&self, node: usize) -> Wall;

    /// The durable rows.
    fn rows(&self, node: usize) -> &Disk;
    /// Whether no write is waiting or under way.
    fn is_disk_idle(&self, node: usize) -> bool;
    /// Whether a commit of the running process has failed.
    fn has_failed_disk(&self, node: usize) -> bool;
    /// Whether the replica regards its commit as overdue.
    fn is_store_stalled(&self, node: usize) -> bool;

    /// The resolution of time. The clocks of two hosts, and a timer and its deadline, may differ by this much.
    fn step_ms(&self) -> u64 {
        0
    }
}

/// The run at the instant when a node handles an event.
pub struct Scene<'a> {
    pub plan: &'a Plan,
    pub conditions: &'a FaultConditions,
    pub hosts: &'a dyn ReplicaHosts,
    pub tally: &'a NamedCounters,
    pub node: usize,
    pub at_ms: u64,
}

impl Scene<'_> {
    pub(super) fn name(&self, node: usize) -> &str {
        &self.plan.nodes[node]
    }

    pub(super) fn wall(&self) -> Wall {
        self.hosts.wall(self.node, self.at_ms)
    }

    /// Whether nodes may disagree about which entries have expired, because a clock is or recently was wrong.
    pub(super) fn has_recent_clock_fault(&self) -> bool {
        self.conditions.has_clock_fault_since(self.at_ms.saturating_sub(CLOCK_RECOVERY_MS))
    }
}
