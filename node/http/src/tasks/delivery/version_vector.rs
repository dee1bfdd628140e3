//! Reports which changes this node has, so that another member can confirm that it lacks none of them.

use symbolon_base::cluster::members::PeerQueryClient;
use symbolon_core::crdt::{Incarnation, NodeId, ReplicaId, VersionVector};
use symbolon_core::state::Activity;

use crate::app::App;

/// The name of this kind of query.
pub(crate) const KIND: &str = "version_vector";

#[derive(serde::Serialize, serde::Deserialize)]
struct VectorReport {
    vector: Vec<(NodeId, Incarnation, u64)>,
}

pub(crate) fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    let view = app.handle.view();
    // A restored or rebuilt node may have lost changes that it once acknowledged.
    if !view.may(Activity::Validate) {
        return Err("this node is not ready".to_owned());
    }
    let vector = view.cells.vector().iter().map(|(replica, seq)| (replica.node, replica.incarnation, seq)).collect();
    serde_json::to_vec(&VectorReport { vector }).map_err(|problem| problem.to_string())
}

/// A peer's current version vector, if it reports one.
pub(crate) async fn fetch(members: &PeerQueryClient, peer: NodeId) -> Option<VersionVector> {
    let report: VectorReport = serde_json::from_slice(&members.send_query(peer, KIND, b"{}").await.ok()?).ok()?;
    Some(report.vector.into_iter().map(|(node, incarnation, seq)| (ReplicaId { node, incarnation }, seq)).collect())
}
