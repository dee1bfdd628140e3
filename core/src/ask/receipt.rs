//! Receipts: which nodes hold a change, and how many shall hold it before its caller is answered.

use std::time::Duration;

use crate::crdt::NodeId;

/// How many peers shall hold a change before its caller is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteConcern {
    /// The peers.
    pub holders: Holders,
    /// After this time the answer goes out anyway, and names the peers that hold the change.
    pub within: Duration,
}

/// A number of peers; the node that is asked holds the change anyway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holders {
    /// At least so many.
    AtLeast(usize),
    /// Enough peers that a majority of all nodes holds the change.
    Majority,
    /// All of them.
    All,
    /// All peers that answered when they were last asked.
    Reachable,
}

/// Who holds a change.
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
    /// The greatest number among the cutoffs that the change wrote, or 0. Later cutoffs have greater numbers.
    pub last_cutoff: u64,
}

impl Receipt {
    /// Returns true if the change is a revocation, and the node has peers of which none has acknowledged it.
    pub fn is_unreplicated_revocation(&self) -> bool {
        self.is_revocation && self.changed && self.peers > 0 && self.held_by.is_empty()
    }
}
