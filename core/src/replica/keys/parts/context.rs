//! The state outside its own that a part reads when it plans changes to keys.

use crate::crdt::NodeId;
use crate::gossip::{Gossip, Peer};
use crate::state::{NodeRecord, View};
use crate::time::{Now, Tick};

/// The state that one part of the replica may read from the other parts when it plans.
pub(crate) struct ReplicaContext<'a> {
    /// The time of this event.
    pub now: Now,
    /// When this incarnation began.
    pub started_at: Tick,
    /// The newest state, including pending changes.
    pub head: &'a View,
    /// The state that is on disk.
    pub durable: &'a View,
    /// The peers.
    pub gossip: &'a Gossip,
}

impl ReplicaContext<'_> {
    /// This node's id.
    pub(crate) fn node_id(&self) -> NodeId {
        self.head.identity.node
    }

    /// This node's record, if it is durable.
    pub(crate) fn durable_record(&self) -> Option<&NodeRecord> {
        self.durable.nodes.get(&self.node_id()).map(|own| &**own)
    }

    /// Returns true if the last three rounds that this node opened with each peer have failed.
    pub(crate) fn do_all_rounds_fail(&self) -> bool {
        self.gossip.peers.values().all(|peer| peer.stats.failures > 2)
    }

    /// Returns true if no peer has been reachable for so long that it makes no sense to wait.
    pub(crate) fn is_isolated(&self) -> bool {
        let timeout = self.head.config.gossip.heartbeat * 2;
        let last_contact = |peer: &Peer| {
            let last_message = peer.last_exchange.unwrap_or(self.started_at);
            peer.unavailable_since().map_or(last_message, |since| since.min(last_message))
        };
        let is_lost = |peer: &Peer| !peer.is_reachable() && self.now.tick.since(last_contact(peer)) >= timeout;
        self.gossip.peers.values().all(is_lost)
    }
}
