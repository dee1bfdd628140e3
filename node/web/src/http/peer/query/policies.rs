//! Reports this node's `[policies]` section to another member, which is testing a change of the cluster's policies.

use crate::http::App;

/// The name of this query kind. The response is the section as JSON, or `null`.
pub(crate) const KIND: &str = "policies";

pub(super) fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    serde_json::to_vec(&app.handle.view().config.policies).map_err(|problem| problem.to_string())
}
