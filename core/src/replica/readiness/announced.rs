//! Finds the unreachable peers whose announced changes this node lacks. The changes are stored with each write, so
//! that a restart does not clear the `changes_missing` alarm.

use super::catch_up::wait_context;
use crate::crdt::{NodeId, ReplicaId, VersionVector};
use crate::replica::Replica;

impl Replica {
    /// The peers that have long been unreachable, and have changes that they announced to this node or an earlier
    /// process of it. Also those whose transfer stalled while this node was catching up.
    pub(in crate::replica) fn peers_with_lost_changes(&self) -> impl Iterator<Item = NodeId> {
        let (view, now) = (self.journal.durable(), self.clock.tick());
        let lost = self.gossip.peers.values().filter(move |peer| {
            let is_author = || self.changes_announced_before_boot().any(|(author, _)| author.node == peer.node);
            let is_gone = !peer.is_reachable() && !peer.has_recent_contact(view, now);
            let has_stalled = self.catch_up.has_abandoned_changes(peer.node, &wait_context(&self.journal, now));
            (is_gone && (peer.is_ahead(view) || is_author())) || (has_stalled && !peer.has_sent_all(view))
        });
        lost.map(|peer| peer.node)
    }

    /// The last change of each author that unreachable peers have announced, and that this node lacks.
    pub(in crate::replica) fn announced_changes(&self) -> Vec<(ReplicaId, u64)> {
        let ours = self.journal.head().cells.vector();
        let unreachable = self.gossip.peers.values().filter(|peer| !peer.is_reachable());
        let announced = unreachable.filter_map(|peer| peer.vector()).flat_map(|theirs| theirs.iter());
        let missing = announced.filter(|(author, seq)| ours.get(*author) < *seq);
        let mut latest = VersionVector::new();
        missing.chain(self.changes_announced_before_boot()).for_each(|(author, seq)| latest.raise(author, seq));
        latest.iter().collect()
    }

    /// An author's own vector replaces what was stored, because it may have lost those changes with its database.
    fn changes_announced_before_boot(&self) -> impl Iterator<Item = (ReplicaId, u64)> {
        let ours = self.journal.head().cells.vector();
        self.announced_at_boot.iter().copied().filter(move |(author, seq)| {
            let is_silent = self.gossip.peers.get(&author.node).is_some_and(|peer| peer.vector().is_none());
            is_silent && ours.get(*author) < *seq
        })
    }
}
