//! Accepting or resuming a database that no peer has confirmed, under `/api/admin/database`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What the operator must review after accepting a database.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DatabaseReview {
    /// The usernames of the enabled administrators.
    pub administrators: Vec<String>,
    /// The upstream providers and directories.
    pub providers: Vec<String>,
}

/// A request to stop waiting for unreachable peers.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResumeRequest {
    /// After a restore: the name or ID of the member to synchronize with. Omit it after a long absence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
}
