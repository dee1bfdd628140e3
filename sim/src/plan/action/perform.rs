//! The scenario action `perform`, which runs one operation of the mixed workload: the random mix of requests to all
//! features.

use serde::{Deserialize, Serialize};

use crate::plan::is_default;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Perform {
    #[serde(rename = "perform")]
    pub name: String,
    #[serde(skip_serializing_if = "is_default")]
    pub user: String,
    #[serde(skip_serializing_if = "is_default")]
    pub app: String,
    /// The sender of an administrative request. Empty for the operator on the node's host.
    #[serde(skip_serializing_if = "is_default")]
    pub by: String,
    /// The seed of the operation's other choices, such as the console or the API.
    #[serde(skip_serializing_if = "is_default")]
    pub variant: u64,
    /// Repeats the operation, to fill tables and quotas.
    pub times: Option<u32>,
}
