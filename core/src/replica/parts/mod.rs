//! The parts of which a replica consists. Each owns its fields and decides about them alone. A part never sees the replica: it gets
//! what it needs as arguments, and returns a plan or a result, which the replica carries out.

mod absence;
mod clock;
mod forwarded_claims;
mod frames;
mod journal;
mod members;
mod open_codes;
mod questions;
mod recovery;
mod signing;
mod upkeep;
mod wrapping;

pub use absence::Absence;
pub use clock::{Clock, Doubts, is_confirmed};
pub use forwarded_claims::ForwardedClaims;
pub use frames::{Frames, Freshness, OpenedFrame, Outbound, Rejected};
pub use journal::{
    Basis, Closed, Held, Journal, MAX_ENTRY_AHEAD, Needed, Next, PendingWrite, PurgedEntries, Rewrite, WaitingCaller,
    last_use,
};
pub use members::Members;
pub use open_codes::OpenCodes;
pub use questions::{Pull, PullResult, Questions};
pub use recovery::{Recovery, RestoredKeys};
pub use signing::{Signing, Stepped};
pub use upkeep::Upkeep;
pub use wrapping::{Fetch, Wrapping, sealing};

use crate::crdt::NodeId;
use crate::gossip::{Gossip, Peer};
use crate::state::{NodeRecord, View};
use crate::time::{Now, Tick};

/// The state that one part of the replica may read from the other parts when it plans.
pub struct Situation<'a> {
    /// The time of this event.
    pub now: Now,
    /// When this incarnation began.
    pub woke: Tick,
    /// Everything, with what is pending.
    pub head: &'a View,
    /// What the disk holds.
    pub durable: &'a View,
    /// The peers.
    pub gossip: &'a Gossip,
}

impl Situation<'_> {
    /// This node's id.
    pub fn own(&self) -> NodeId {
        self.head.identity.node
    }

    /// This node's record, if it is durable.
    pub fn durable_record(&self) -> Option<&NodeRecord> {
        self.durable.nodes.get(&self.own()).map(|own| &**own)
    }

    /// Returns true if no peer has been reachable for so long that it makes no sense to wait.
    pub fn is_alone(&self) -> bool {
        let patience = self.head.config.gossip.heartbeat * 2;
        let heard = |peer: &Peer| peer.last_exchange.unwrap_or(self.woke);
        let is_lost = |peer: &Peer| !peer.is_reachable() && self.now.tick.since(heard(peer)) >= patience;
        self.gossip.peers.values().all(is_lost)
    }
}
