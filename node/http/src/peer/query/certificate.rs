//! Issues a new certificate to a member. The query names the key and the CA. The subject comes from this node's
//! record of the member. Also reports this node's CA, and receives a copy of its key.

use std::sync::Arc;

pub(super) use symbolon_base::certificate::{CA_KEY_QUERY, CA_QUERY, QUERY_KIND as KIND};
use symbolon_base::certificate::{CertificateOwner, CertificateRequest};
use symbolon_core::query::Query;

use crate::app::App;
use crate::ops::redundancy::KeyReport;

/// Signs the certificate, if this node has the CA key.
pub(super) fn handle_query(app: &Arc<App>, query: &Query) -> Result<Vec<u8>, String> {
    let request: CertificateRequest =
        serde_json::from_slice(&query.question).map_err(|e| format!("invalid request: {e}"))?;
    let view = app.handle.view();
    let record = view.nodes.get(&query.from).ok_or("this node has not received the requesting node's record yet")?;
    let owner = CertificateOwner { name: &record.name, address: &record.address, issuer: &view.config.issuer };
    let ca_files = app.cluster_ca_files().ok_or("TLS is not enabled on this node")?;
    let issued = ca_files.issue(&request, &owner, &[], app.now())?;
    tracing::info!(
        node = %query.from,
        name = %record.name,
        address = %record.address,
        "issued a certificate to a member"
    );
    serde_json::to_vec(&issued).map_err(|e| e.to_string())
}

pub(super) fn report_ca(app: &App) -> Result<Vec<u8>, String> {
    let report = KeyReport::of_this_node(app);
    serde_json::to_vec(&report).map_err(|e| e.to_string())
}

pub(super) fn receive_ca_key(app: &App, query: &Query) -> Result<Vec<u8>, String> {
    app.cluster_ca_files().ok_or("TLS is not enabled on that node")?.receive_ca_key(&query.question)?;
    tracing::info!(node = %query.from, "received the cluster CA's key from a member");
    Ok(Vec::new())
}
