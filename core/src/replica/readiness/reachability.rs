//! Tracks when peers become unreachable or return, and whether this node is isolated from its cluster. This module
//! starts no rounds.

use std::sync::Arc;

use crate::crdt::NodeId;
use crate::fault::Reject;
use crate::gossip::Peer;
use crate::replica::{Fact, Replica};

impl Replica {
    /// Records how a round failed, and reports if the peer counts as lost from now on.
    pub(in crate::replica) fn record_round_failure(&mut self, node: NodeId, reason: Option<Reject>) {
        let (heartbeat, now) = (self.journal.head().config.gossip.heartbeat, self.clock.tick());
        let peer = self.gossip.peers.get_mut(&node);
        if let Some(downtime) = peer.and_then(|peer| peer.record_failure(reason, heartbeat, now)) {
            let name = self.peer_name(node);
            self.note(Fact::PeerLost { peer: node, name, reason, silent_ms: downtime.as_millis() as u64 });
        }

        if let Some(peer) = self.gossip.peers.get_mut(&node) {
            peer.record_link_failure(reason.is_some(), &self.journal.head().config.gossip, now);
        }
    }

    /// Records that a round with this peer succeeded, and reports if the peer was lost before.
    pub(in crate::replica) fn record_round_success(&mut self, node: NodeId) {
        let now = self.clock.tick();
        if let Some(away) = self.gossip.peers.get_mut(&node).and_then(|peer| peer.record_success(now)) {
            let name = self.peer_name(node);
            self.note(Fact::PeerBack { peer: node, name, away_ms: away.as_millis() as u64 });
        }
    }

    /// Returns true if every peer that answers refuses this node, because this node is not pinned at that peer or not
    /// on the allowlist.
    pub(in crate::replica) fn is_rejected_by_peers(&self) -> bool {
        self.gossip.peers.values().any(|peer| peer.rejects_us(self.clock.tick()))
            && !self.gossip.peers.values().any(Peer::accepts_us)
    }

    /// Returns true if a reachable peer's link secret differs from this node's.
    pub(in crate::replica) fn has_secret_mismatch(&self) -> bool {
        self.gossip.peers.values().any(Peer::has_other_secret)
    }

    /// The peers with which nothing replicates, because they have another wire version.
    pub(in crate::replica) fn peers_with_other_version(&self) -> impl Iterator<Item = NodeId> {
        self.gossip.peers.values().filter(|peer| peer.has_other_version()).map(|peer| peer.node)
    }

    /// Returns true if some peer answers, but no message was ever accepted from any peer in this incarnation, which
    /// began at least a heartbeat ago.
    pub(in crate::replica) fn has_never_synced(&self) -> bool {
        let had_time =
            self.clock.tick().since(self.clock.started_at()) >= self.journal.head().config.gossip.heartbeat;
        let answers = |peer: &Peer| peer.did_respond() && !peer.refuses_clock();
        had_time && self.gossip.peers.values().any(answers) && !self.gossip.peers.values().any(Peer::has_sent_message)
    }

    /// The name of a peer, or its address while its record is unknown.
    pub(in crate::replica) fn peer_name(&self, node: NodeId) -> Arc<str> {
        let name = self.journal.head().nodes.get(&node).map(|record| record.name.clone());
        name.or_else(|| Some(self.gossip.peers.get(&node)?.address.clone())).unwrap_or_default()
    }
}
