//! The readiness probe, `GET /readyz`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether a node can serve requests and, if not, why.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Readiness {
    /// Whether the node can serve requests.
    pub ready: bool,
    /// Why the node is not ready.
    pub reasons: Vec<Condition>,
    /// Problems that require attention.
    pub alarms: Vec<Condition>,
    /// The node's version.
    pub version: String,
}

/// A problem that a node reports.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Condition {
    /// A stable name for programs, such as `store`.
    pub name: String,
    /// A description for operators.
    pub detail: String,
}
