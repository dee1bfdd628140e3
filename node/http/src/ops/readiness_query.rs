//! Reports this node's readiness and alarms to another member, whose console shows them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use symbolon_api::readiness::Readiness;
use symbolon_base::acme::READINESS_QUERY;

use crate::app::App;
use crate::ops;

/// The name of this kind of query.
pub const KIND: &str = READINESS_QUERY;
/// Bounds the size of a report. Several members may notify the causes that it omits.
const MAX_REPORTED_CAUSES: usize = 500;

/// The response.
#[derive(Serialize, Deserialize)]
pub struct NodeReport {
    #[serde(flatten)]
    pub readiness: Readiness,
    pub last_backup_ms: Option<u64>,
    /// Whether the node can serve the clients of a peer that is waiting for its ACME certificate.
    #[serde(default)]
    pub trusted_certificate: bool,
    /// The keys of the causes of its alarms.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<u64>,
    /// The error of each webhook that did not accept its latest alarm, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failing_webhooks: BTreeMap<String, String>,
}

pub(crate) fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    let readiness = ops::readiness(app);
    let causes = ops::causes::observe(app, &app.handle.view(), &readiness);
    let report = NodeReport {
        readiness,
        causes: causes.iter().take(MAX_REPORTED_CAUSES).map(|cause| cause.key).collect(),
        failing_webhooks: ops::dependencies::failing_webhooks(app),
        last_backup_ms: ops::backups::last_backup_time(app).map(|time| time.0),
        trusted_certificate: app.tls.as_ref().is_some_and(|tls| tls.load().has_trusted_certificate(app.now())),
    };
    serde_json::to_vec(&report).map_err(|problem| problem.to_string())
}
