//! The API types for renaming users and groups, and for resolving duplicate users.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The request body that renames a user or a group.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewName {
    /// The new name.
    pub name: String,
}

/// A new name that does not find its owner, because another user or group got the same name concurrently.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NameConflict {
    /// `user` or `group`.
    pub kind: String,
    /// The original name of the renamed user or group.
    pub owner: String,
    /// The name that is in conflict.
    pub name: String,
}

/// The request body that merges a duplicate into a user.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserMerge {
    /// The username of the duplicate, which is disabled.
    pub duplicate: String,
}

/// The request body that marks a user as separate.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserSeparation {
    /// The other user's username. Without it, the current reports that a SCIM source should manage the user end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other: Option<String>,
}
