//! Reports this node's readiness and alarms to another member, whose console shows them.

use serde::{Deserialize, Serialize};
use symbolon_api::readiness::Readiness;
use symbolon_server_base::acme::READINESS_QUERY;

use crate::app::App;
use crate::ops;

/// The name of this kind of query.
pub const KIND: &str = READINESS_QUERY;

/// The response. Older builds send and read only the readiness.
#[derive(Serialize, Deserialize)]
pub struct NodeReport {
    #[serde(flatten)]
    pub readiness: Readiness,
    pub last_backup_ms: Option<u64>,
    /// Whether the node can serve the clients of a peer that is waiting for its ACME certificate.
    #[serde(default)]
    pub trusted_certificate: bool,
}

pub(crate) fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    let report = NodeReport {
        readiness: ops::readiness(app),
        last_backup_ms: ops::backups::last_backup_time(app).map(|time| time.0),
        trusted_certificate: app.tls.as_ref().is_some_and(|tls| tls.load().has_trusted_certificate(app.now())),
    };
    serde_json::to_vec(&report).map_err(|problem| problem.to_string())
}
