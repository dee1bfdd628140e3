//! Adds nodes to a simulated cluster during a run: builds a new node's join request, and starts the node once it has
//! been admitted.

use super::SimulatedCluster;
use crate::client::{Admission, Applicant};
use crate::coverage::Situation;

/// Whether this node has yet to join. Until then it has no process and no disk that a step could act on.
pub(crate) fn is_waiting_to_join(cluster: &dyn SimulatedCluster, node: usize) -> bool {
    cluster.plan().is_newcomer(node) && cluster.incarnation(node) == 0
}

pub(crate) fn build_applicant(cluster: &dyn SimulatedCluster, name: &str) -> Option<Applicant> {
    let node = cluster.plan().node_index(name)?;
    let (member, link_secrets) = (cluster.member(node), cluster.link_secrets(node));
    Some(Applicant { keys: member.keys, config: member.config, crypto: member.crypto, link_secrets })
}

/// Starts a node that was admitted. The response to a repeated request changes nothing.
pub(crate) fn start_admitted_node(cluster: &mut dyn SimulatedCluster, name: &str, admission: Admission) {
    let Some(node) = cluster.plan().node_index(name).filter(|node| is_waiting_to_join(cluster, *node)) else {
        return;
    };
    cluster.run_mut().coverage.hit(Situation::JoinedByInvitation);
    cluster.store_admission(node, admission);
    cluster.start(node);
}
