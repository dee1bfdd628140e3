//! Cluster membership, under `/api/admin/members`.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The current and former members of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberList {
    /// The public cluster key in base64url, or `null` if there is none yet.
    #[serde(deserialize_with = "Option::deserialize")]
    pub cluster_key: Option<String>,
    /// The current members.
    pub members: Vec<Member>,
    /// The nodes that left.
    pub left: Vec<Member>,
    /// The nodes that were expelled.
    pub expelled: Vec<Member>,
    /// Running nodes that the responding node rejects, because a former member invited them without its knowledge.
    /// Their names and addresses are unverified.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejected: Vec<Member>,
    /// The date for a new statement, in Unix milliseconds: the node's time, or the last renewal's if that is later.
    #[schemars(with = "u64")]
    pub statement_time_ms: Option<u64>,
}

/// A current or former member.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Member {
    /// The node ID.
    pub node_id: String,
    /// The name that the node chose, or its ID if the name is unknown.
    pub name: String,
    /// The node's URL, if known.
    #[serde(deserialize_with = "Option::deserialize")]
    pub address: Option<String>,
    /// Whether this is the responding node.
    #[serde(rename = "self")]
    pub is_self: bool,
    /// Whether the node is currently a member.
    pub member: bool,
    /// The membership status.
    #[schemars(extend("enum" = ["member", "left", "expelled", "unknown"]))]
    pub status: String,
    /// Whether overviews still show the node.
    #[schemars(with = "bool")]
    pub listed: Option<bool>,
    /// The names of the nodes that admitted it, or `cluster key`.
    pub brought_in_by: BTreeSet<String>,
    /// Whether its membership is signed with the cluster key.
    pub by_cluster_key: bool,
    /// Whether it trusts another cluster key than the responding node, because a replacement is unfinished.
    #[serde(default)]
    pub has_other_cluster_key: bool,
    /// The date of its latest admission, in Unix milliseconds. It outlasts any renewal with an earlier date.
    pub admitted_at_ms: Option<u64>,
}

/// The request body that sets the cluster key of a standalone node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Founding {
    /// The first statement signed with the new key, in base64url. It makes the node a member.
    pub statement: String,
}

/// Signed membership statements. The signature authenticates each, so the sender does not matter.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Statements {
    /// The statements, in base64url.
    pub statements: Vec<String>,
}

/// The result of a request to replace the cluster key.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KeyReplacementResult {
    /// The IDs of the members that the new key has neither admitted nor expelled. The key was replaced only if there
    /// are none.
    pub undecided: Vec<String>,
}

/// An invitation for a new node.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct NodeInvitation {
    /// The argument for `symbolon serve --join`.
    pub invitation: String,
    /// The ID under which the invitation is listed.
    #[schemars(with = "String")]
    pub id: Option<String>,
}

/// The node invitations that have not expired.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeInvitationList {
    /// The invitations, in the order of their expiry.
    pub invitations: Vec<ListedNodeInvitation>,
}

/// A node invitation, without its secret.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedNodeInvitation {
    /// The invitation's ID.
    pub id: String,
    /// The name of the member that created it.
    pub created_on: String,
    /// When it expires, in Unix seconds.
    pub expires: u64,
    /// Whether a node can join with it, and if not, why.
    #[schemars(extend("enum" = ["open", "used_up", "revoked", "invalidated"]))]
    pub status: String,
    /// The names of the nodes that joined with it. A revoked invitation has one if the node joined concurrently.
    pub joined: Vec<String>,
}

/// The result of a request to leave the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeaveResult {
    /// Whether the node left, is waiting for other members, or requires the cluster key.
    #[schemars(extend("enum" = ["left", "waits", "needs_key"]))]
    pub state: String,
    /// The IDs of the members whose membership depends on this node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resting_on_it: Option<Vec<String>>,
    /// The handover of the node's audit log to a peer: `complete`, `failed`, or `in_progress`, in which case you
    /// repeat the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit_log: Option<String>,
}

/// The nodes that have the key of the CA that signed the responding node's certificate.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CaKeyHolders {
    /// The key's path on the responding node, or `null` if that node does not have it.
    #[serde(deserialize_with = "Option::deserialize")]
    pub path: Option<String>,
    /// The names of the other members that have it and are reachable.
    pub others: Vec<String>,
    /// Whether members renew the responding node's certificate with that key. False with `tls.offline_ca`.
    #[schemars(with = "bool")]
    pub uses_cluster_ca: Option<bool>,
}

/// The request body that copies the CA key to another member.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CaKeyRecipient {
    /// The member's node ID.
    pub node_id: String,
}
