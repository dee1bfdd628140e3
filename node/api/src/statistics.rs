//! Data and gossip statistics, `GET /api/gossip/stats`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The statistics of one node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Statistics {
    /// The node ID.
    pub node_id: String,
    /// A counter that increases when the replicated data changes.
    pub crdt_generation: u64,
    /// The number of entries in each collection.
    pub counts: BTreeMap<String, usize>,
    /// The number of peers.
    pub peers: PeerCounts,
    /// Whether the node has published its encryption key.
    pub kem_enrolled: bool,
    /// Whether the node has published its signing key.
    pub gossip_signing_enrolled: bool,
    /// A digest of the collections. Unlike `state_digest`, it excludes node records and expiring entries, such as
    /// token revocations.
    pub digest: String,
    /// A digest of all replicated data, including revocations. Converged nodes have equal digests.
    pub state_digest: String,
    /// Whether the node is waiting for a peer to confirm its database.
    #[schemars(with = "bool")]
    pub unconfirmed: Option<bool>,
    /// The other members. Returned only to administrators.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<MemberAddress>>,
    /// Further details for administrators.
    #[serde(flatten)]
    pub details: Map<String, Value>,
}

/// The number of a node's peers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeerCounts {
    /// The number of pinned peers.
    pub configured: usize,
    /// The number of other nodes whose records have replicated.
    pub discovered: usize,
}

/// A member and its URL.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberAddress {
    /// The node ID.
    pub node_id: String,
    /// The node's name.
    pub name: String,
    /// The node's URL.
    pub address: String,
}
