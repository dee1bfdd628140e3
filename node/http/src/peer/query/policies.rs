//! Reports this node's `[policies]` section to another member, which is testing a change of the cluster's policies.

use crate::app::App;

/// The name of this query kind. The response is the section as JSON, or `null`.
pub(crate) const KIND: &str = "policies";
/// The body of the query: the version of the set of policy keys. It is part of the wire format, and is not read.
pub(crate) const QUERY: &[u8] = &[4];

pub(super) fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    serde_json::to_vec(&app.handle.view().config.policies).map_err(|problem| problem.to_string())
}
