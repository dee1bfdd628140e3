//! Reports this node's readiness and alarms to another member, whose console shows them.

use crate::http::{App, ops};

/// The name of this kind of query.
pub(crate) const KIND: &str = "readiness";

pub(super) fn answer(app: &App) -> Result<Vec<u8>, String> {
    serde_json::to_vec(&ops::readiness(app)).map_err(|problem| problem.to_string())
}
