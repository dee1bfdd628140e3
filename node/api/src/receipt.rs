//! The replication receipt that responses to changes include.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Reports how far a change had replicated when the node responded.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Receipt {
    /// Whether the request changed any data.
    pub changed: bool,
    /// The IDs of the peers that have stored the change.
    pub held_by: Vec<String>,
    /// The number of peers of the responding node.
    pub peers: usize,
    /// Whether the change reached as many peers as the `wait` parameter requested.
    pub concern_met: bool,
    /// Present and true if the change revokes access, and no peer had stored it when the wait ended. The peers still grant
    /// that access, and the revocation is lost if this node is lost before it replicates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unreplicated_revocation: Option<bool>,
    /// Present and true if the responding node has left or was expelled, and no peer has stored the change. Repeat the
    /// request on a member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_a_member: Option<bool>,
    /// If the change adds a forward auth host below a wildcard, the names of the peers that had not stored it when the
    /// wait ended. They may still apply the wildcard's access rule to that host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub wildcard_nodes: Vec<String>,
    /// A consequence of the change that requires attention.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The result of a change and its receipt, as one JSON object. Clients decode each part separately.
#[derive(Clone, Debug, Serialize)]
pub struct WithReceipt<T> {
    /// The fields that are specific to the operation.
    #[serde(flatten)]
    pub result: T,
    /// The receipt.
    #[serde(flatten)]
    pub receipt: Receipt,
}
