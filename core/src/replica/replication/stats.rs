//! Builds the gossip statistics, with the figures that only the replica knows.

use crate::gossip::{Stats, joint};
use crate::replica::Replica;

impl Replica {
    pub(in crate::replica) fn stats(&self) -> Stats {
        let view = self.journal.durable();
        let mut stats = self.gossip.stats.clone();
        stats.generation = view.cells.vector().get(self.journal.replica_id());
        stats.digest = view.cells.root().to_string();
        stats.state = joint(view.cells.root(), self.journal.record_digest(), self.journal.expiring_digest());
        for peer in self.gossip.peers.values() {
            let mut peer_stats = peer.stats.clone();
            peer_stats.lag_ops = peer.lag(view);
            peer_stats.lag_entries = peer.entry_lag(view);
            peer_stats.failures_unheard = peer.failures_since_contact();
            peer_stats.has_other_version = peer.has_other_version();
            // `is_equal` presumes that our last reply has arrived, which is not enough to report the peer as in sync.
            if peer.is_equal(view, self.journal.record_digest()) && peer.has_acknowledged_view(view) {
                peer_stats.state = Some(stats.state);
            }
            if let Some(record) = view.nodes.get(&peer.node) {
                peer_stats.name = Some(record.name.clone());
            }
            stats.peers.insert(peer.node, peer_stats);
        }
        stats
    }
}
