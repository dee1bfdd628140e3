//! The cluster's status as one node sees it, `GET /api/admin/status`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::names::NameConflict;
use crate::readiness::{Condition, Readiness};

/// The status of the responding node and its peers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterStatus {
    /// The responding node's time, in Unix seconds.
    pub now: f64,
    /// The issuer URL.
    #[schemars(with = "String")]
    pub issuer: Option<String>,
    /// When the responding node was last backed up, in Unix seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup: Option<u64>,
    /// The nodes.
    pub nodes: Vec<NodeStatus>,
    /// Problems with the cluster-wide settings: `settings_differ`, `settings_conflict`, `mail_missing` or
    /// `policy_recommended`. Up to 20 objects with conflicting edits are listed as `edit_conflict`, and groups whose
    /// names differ only in case as `similar_groups`. `backup_incomplete` means that the scheduled backups cannot
    /// rebuild the cluster, and `ca_key_on_one_node` that only one member has the CA key.
    /// `duplicate_users`, `user_awaiting_approval`, `users_detached`, `membership_unreviewed`,
    /// `scim_users_unmanaged` and `users_file_collision` name users who need a decision.
    /// `provider_admission` names a provider that admits no one, or everyone without confirmation.
    /// `gateway_address` means that requests arrive from the node's gateway, which hides their clients' addresses.
    /// `shared_role_claim` means that a role in one app applies to another.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Condition>,
    /// The users, apps and sources behind the responding node's alarms. Each entry has the name of its alarm.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alarm_details: Vec<Condition>,
    /// The first 100 names that were given to two users or two groups concurrently.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub name_conflicts: Vec<NameConflict>,
}

/// The status of one node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeStatus {
    /// The node ID.
    pub node_id: String,
    /// The node's name, or its ID if the name is unknown.
    pub name: String,
    /// The node's URL.
    pub address: String,
    /// Whether this is the responding node.
    #[serde(rename = "self")]
    pub is_self: bool,
    /// Whether the issuer URL points only to this node.
    #[schemars(with = "bool")]
    pub owns_issuer: Option<bool>,
    /// The membership status.
    #[schemars(extend("enum" = ["member", "left", "expelled", "unknown"]))]
    pub status: String,
    /// The readiness of the responding node, or `null` for other nodes.
    #[serde(deserialize_with = "Option::deserialize")]
    pub ready: Option<Readiness>,
    /// The state of replication with this node, if known.
    #[serde(deserialize_with = "Option::deserialize")]
    pub peer: Option<PeerStatus>,
}

/// The state of replication with one peer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeerStatus {
    /// The time of the last exchange, in Unix seconds.
    #[serde(deserialize_with = "Option::deserialize")]
    pub last_exchange: Option<f64>,
    /// The offset of the peer's clock.
    #[serde(deserialize_with = "Option::deserialize")]
    pub clock_offset_ms: Option<i64>,
    /// The part of `lag_changes` that excludes expiring entries, such as token revocations.
    pub lag_ops: u64,
    /// The number of changes that the peer has not acknowledged, including revocations.
    pub lag_changes: u64,
    /// Whether the peer runs another wire version, so that nothing replicates between it and this node.
    #[serde(default)]
    pub version_mismatch: bool,
    /// Further counters.
    #[serde(flatten)]
    pub counters: Map<String, Value>,
}
