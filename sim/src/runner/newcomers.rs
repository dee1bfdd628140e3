//! Prepares a newcomer's request to join, and starts the node once it has been admitted.

use super::SimulatedCluster;
use crate::client::{Admission, Applicant};
use crate::coverage::Situation;

/// Whether this node has yet to join. Until then it has no process and no disk that a step could act on.
pub fn is_waiting(stage: &dyn SimulatedCluster, node: usize) -> bool {
    stage.plan().is_newcomer(node) && stage.incarnation(node) == 0
}

pub fn applicant(stage: &dyn SimulatedCluster, name: &str) -> Option<Applicant> {
    let node = stage.plan().place(name)?;
    let (member, link_secrets) = (stage.member(node), stage.link_secrets(node));
    Some(Applicant { keys: member.keys, config: member.config, crypto: member.crypto, link_secrets })
}

/// Starts a node that was admitted. The response to a repeated request changes nothing.
pub fn admit(stage: &mut dyn SimulatedCluster, name: &str, admission: Admission) {
    let Some(node) = stage.plan().place(name).filter(|node| is_waiting(stage, *node)) else { return };
    stage.run_mut().coverage.hit(Situation::JoinedByInvitation);
    stage.store_admission(node, admission);
    stage.start(node);
}
