//! The request and response of `POST /api/admin/directory/recheck`, which checks users against the directory again.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The request to recheck all directory users now.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecheckBody {
    /// Sign out missing users even if they exceed the safety limit, provided that there are at most this many.
    /// Deferred removals from groups are applied if this number covers `missing` plus `removals_deferred`.
    #[serde(default)]
    pub accept_missing: usize,
}

/// The result of a recheck.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RecheckResult {
    /// If false, the recheck continues in the background, and the other fields are empty.
    pub finished: bool,
    /// The number of users who were checked, without those who are disabled or whose access was already revoked.
    pub checked: usize,
    /// How many of them the directory did not return.
    pub missing: usize,
    /// Whether the missing users exceed the safety limit. Only users with locked accounts were signed out then.
    pub stopped: bool,
    /// The number of users who were not removed from their groups, because the directory returned no memberships.
    pub removals_deferred: usize,
    /// The number of users who were signed out.
    pub revoked: usize,
    /// The number of other users who were changed, for example in their groups.
    pub updated: usize,
    /// The entries of `directory.groups` that do not exist, or that the bind account cannot read.
    pub missing_groups: Vec<String>,
    /// Why the recheck is incomplete, or `null`.
    #[serde(deserialize_with = "Option::deserialize")]
    pub problem: Option<String>,
}
