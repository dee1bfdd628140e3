//! The scenario action `operation`, which runs a sequence of workload operations on a converged cluster.

use serde::{Deserialize, Serialize};

/// Waits for convergence, creates the missing users and apps, and then runs one sequence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RunSequence {
    /// The name of the sequence.
    #[serde(rename = "operation")]
    pub name: String,
    pub person: String,
    pub app: String,
    /// The seed of the choices within the operations, such as the scopes that the app requests.
    #[serde(skip_serializing_if = "crate::plan::is_default")]
    pub variant: u64,
}

impl Default for RunSequence {
    fn default() -> RunSequence {
        RunSequence { name: String::new(), person: "jan".into(), app: "wiki".into(), variant: 0 }
    }
}
