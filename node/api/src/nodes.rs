//! Known and pinned nodes, under `/api/admin/nodes`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The nodes that the responding node knows.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeList {
    /// The nodes.
    pub nodes: Vec<KnownNode>,
}

/// A node that is pinned, or whose record has replicated.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KnownNode {
    /// The node ID.
    pub node_id: String,
    /// The node's name. Absent until its record has replicated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The node's URL.
    pub address: String,
    /// The incarnation number, as a string because it is too large for many JSON parsers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<String>,
    /// Whether the node's keys are pinned.
    pub pinned: bool,
    /// Whether this is the responding node.
    #[serde(rename = "self")]
    pub is_self: bool,
}

/// A peer as its `/api/gossip/kem-info` describes it. Unknown fields are ignored.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = true))]
pub struct Peer<C = Value> {
    /// The node ID.
    #[schemars(extend("pattern" = "^[0-9a-f]{32}$"))]
    pub node_id: String,
    /// The SubjectPublicKeyInfo of its ML-KEM-768 key, in base64url.
    pub kem_public_key_der: String,
    /// The SubjectPublicKeyInfo of its P-256 key, in base64url.
    pub gossip_signing_pub_key_der: String,
    /// The peer's URL.
    pub address: String,
    /// The peer's cluster name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// The peer's issuer URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
    /// The fingerprint in a joining node's invitation.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub inviter: Option<String>,
    /// A joining node's request for a TLS certificate. The server defines its type.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub certificate: Option<C>,
    /// Whether a joining node accepts only responses that prove the link secret.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub requires_secret: bool,
}
