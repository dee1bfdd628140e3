//! Accepting an unconfirmed database, `POST /api/admin/database/accept`.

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
