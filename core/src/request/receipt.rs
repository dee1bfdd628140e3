//! Write concerns and receipts: how many peers must store a change before the response is sent, and which ones did.

use std::time::Duration;

use crate::crdt::NodeId;

/// How many peers must store a change before the response is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteConcern {
    /// The required number of acknowledgements.
    pub holders: RequiredAcks,
    /// The timeout. When it expires, the response is sent anyway and lists the peers that have acknowledged.
    pub within: Duration,
}

/// A required number of acknowledgements from peers, not counting the node that handles the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequiredAcks {
    /// At least this many peers.
    AtLeast(usize),
    /// Enough peers to form a quorum together with this node.
    Majority,
    /// All peers.
    All,
    /// All peers except those with which a round has failed since their last message, and those behind a one-way link.
    Reachable,
}

/// The replication status of a write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Receipt {
    /// Whether anything changed at all.
    pub changed: bool,
    /// The peers that acknowledged the change, of those that were waited for.
    pub held_by: Vec<NodeId>,
    /// How many peers this node has.
    pub peers: usize,
    /// Whether the write concern, if there was one, was met.
    pub concern_met: bool,
    /// Whether the change [is a revocation](super::is_revocation). The node's HTTP interface sets this for requests with
    /// a write concern; without one, `held_by` is always empty.
    pub is_revocation: bool,
    /// The greatest timestamp among the change's writes of revocation marks, or 0.
    pub last_revocation: u64,
    /// Whether this node has left or was expelled. Members that know this reject its changes.
    pub is_former_member: bool,
    /// If the change [overrides a wildcard](super::overrides_wildcard), the names of the peers that have not
    /// acknowledged it. The node's HTTP interface sets this.
    pub wildcard_nodes: Vec<String>,
}

impl Receipt {
    /// Returns true if the change is a revocation, and there are other nodes, of which none has acknowledged it.
    pub fn is_unreplicated_revocation(&self) -> bool {
        self.is_revocation && self.changed && (self.peers > 0 || self.is_former_member) && self.held_by.is_empty()
    }
}
