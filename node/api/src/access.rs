//! The API response that explains whether a user has access to an app.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether a user may access an app, and why.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AccessVerdict {
    /// The username.
    pub username: String,
    /// The app's client ID.
    pub client_id: String,
    /// Whether the user has access.
    pub may_use: bool,
    /// An explanation for administrators.
    pub because: String,
    /// Why access is denied, or `null` if it is allowed.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schemars(extend("enum" = [
        "unknown_user", "disabled", "ended_in_directory", "directory_silent", "denied", "unreadable_rule",
        "in_no_group", "out_of_use", "no_second_factor", "unusable_passkeys", "no_factor_left", "password_conflict",
        "app_passwords_suspended", "ambiguous_name", "origin_conflict", "no_certificate", "no_name_id",
    ]))]
    pub reason: Option<String>,
    /// For `in_no_group`, the groups that have access.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// For `denied`, the actor who denied access.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// For `denied`, when access was denied, in Unix seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
}
