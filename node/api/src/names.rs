//! The API types for renaming users and groups.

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
