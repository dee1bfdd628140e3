//! What checks may read from the bare replicas of core mode, besides observations.

use symbolon_core::crdt::NodeId;
use symbolon_core::state::View;
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;

use crate::environment::conditions::FaultConditions;
use crate::plan::Plan;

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
}

/// The run at the instant when a node handles an event.
pub struct Scene<'a> {
    pub plan: &'a Plan,
    pub conditions: &'a FaultConditions,
    pub hosts: &'a dyn ReplicaHosts,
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
}
