//! Lists this node's scheduled backups for another member, which is counting those that a change would delete.

use crate::app::App;
use crate::ops;

/// The name of this query kind. The response is a JSON array of the backups' times, in milliseconds.
pub(crate) const KIND: &str = "backups";

pub(super) async fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    let times_ms = Vec::from_iter(ops::backups::list_scheduled(app).await?.into_iter().map(|time| time.0));
    serde_json::to_vec(&times_ms).map_err(|problem| problem.to_string())
}
