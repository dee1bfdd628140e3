//! Identifiers of nodes, replicas and write operations (ops). The ID of an op is called a dot, as in the CRDT
//! literature. An identifier carries no authority; other modules check who may use it.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

use crate::hex;

/// The greatest sequence number that is accepted. A replica with a million writes a second would need two thousand
/// years to reach it, so a greater number must be forged. A vector entry of this number closes the incarnation.
pub const MAX_SEQ: u64 = 1 << 56;

/// The permanent id of a node, derived from its gossip key. Displayed as 32 hex digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct NodeId(pub [u8; 16]);

/// One incarnation of a node. Every boot that writes takes a new, greater number, so that a node whose disk was
/// restored from a backup never uses a dot twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u64);

/// One incarnation of a node, as the author of ops.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplicaId {
    /// The node.
    pub node: NodeId,
    /// The incarnation of that node.
    pub incarnation: Incarnation,
}

/// The unique ID of an op: its author and sequence number. Authors number their ops from 1 without gaps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Dot {
    /// The author.
    pub replica: ReplicaId,
    /// The sequence number, from 1 to [`MAX_SEQ`].
    pub seq: u64,
}

/// The text is not a node id, which has exactly 32 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeIdError;

/// Sorted by bytes. Ids are compared very often, and comparing them as integers avoids a function call.
impl Ord for NodeId {
    fn cmp(&self, other: &NodeId) -> Ordering {
        u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
    }
}

impl PartialOrd for NodeId {
    fn partial_cmp(&self, other: &NodeId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex::write_id(&self.0, f)
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeId({self})")
    }
}

impl Serialize for NodeId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for NodeId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NodeId, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(|NodeIdError| D::Error::custom("a node ID must be 32 hexadecimal digits"))
    }
}

impl FromStr for NodeId {
    type Err = NodeIdError;

    fn from_str(text: &str) -> Result<NodeId, NodeIdError> {
        hex::decode(text).map(NodeId).ok_or(NodeIdError)
    }
}

impl fmt::Display for NodeIdError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a node ID must be 32 hexadecimal digits")
    }
}

impl std::error::Error for NodeIdError {}

impl fmt::Display for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.node, self.incarnation.0)
    }
}

impl fmt::Display for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.replica, self.seq)
    }
}

impl ReplicaId {
    /// The op of this replica with the sequence number `seq`.
    pub fn dot(self, seq: u64) -> Dot {
        Dot { replica: self, seq }
    }
}
