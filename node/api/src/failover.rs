//! The results of the failover drill, under `/api/admin/failover`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The path of the results.
pub const PATH: &str = "/api/admin/failover";

/// Which machines have passed the drill at the current issuer URL.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FailoverReport {
    /// The issuer URL.
    pub issuer: String,
    /// Whether every member has passed.
    pub verified: bool,
    /// The members, sorted by name.
    pub nodes: Vec<DrilledNode>,
}

/// A member and its latest result.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DrilledNode {
    /// The node ID.
    pub node_id: String,
    /// The node's name, or its ID if the name is unknown.
    pub name: String,
    /// The node's URL.
    pub address: String,
    /// When the drill ran, in Unix seconds. Absent if the member has no valid result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tested_at: Option<u64>,
    /// The longest gap in service while the member's machine was down. Present only if it passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap_ms: Option<u32>,
}

/// What a drill measured while one machine was down.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillResult {
    /// The URL that was tested. The result counts only while this is the issuer URL.
    pub issuer: String,
    /// The IDs of the members on that machine.
    pub nodes: Vec<String>,
    /// The IDs of the members that answered meanwhile.
    pub survivors: Vec<String>,
    /// The longest gap in service, or `null` if the drill failed.
    #[serde(deserialize_with = "Option::deserialize")]
    pub gap_ms: Option<u32>,
    /// True if the machine served no requests before it went down. Failover is verified only if some machine did.
    #[serde(default)]
    pub was_standby: bool,
}
