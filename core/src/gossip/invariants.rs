//! The invariants of the gossip state. Debug builds check them after every event, so that a simulation fails at the
//! cause of a fault.

use super::peer::REMEMBERED_VECTORS;
use super::schedule::MAX_OPEN_ROUNDS;
use super::{Gossip, Peer};
use crate::state::View;

impl Gossip {
    pub(crate) fn debug_assert_invariants(&self, durable: &View) {
        if !cfg!(debug_assertions) {
            return;
        }

        let mut open_rounds = 0;
        for peer in self.peers.values() {
            peer.debug_assert_invariants(durable);
            open_rounds += usize::from(peer.open_round.is_some());
        }
        debug_assert!(open_rounds <= MAX_OPEN_ROUNDS, "{open_rounds} rounds are open");
    }
}

impl Peer {
    fn debug_assert_invariants(&self, durable: &View) {
        let known = &self.known;
        debug_assert!(self.node != durable.identity.node, "a node is its own peer");
        debug_assert!(!self.hedge.is_open() || self.open_round.is_some(), "a hedged request has no round");
        debug_assert!(self.confirmed_at.is_none() || self.has_synchronized, "a witness has not synchronized");

        debug_assert!(known.arrivals_acked <= known.arrivals, "unsent entries were acknowledged");
        debug_assert!(known.arrivals <= durable.entries.arrivals_end(), "entries were sent before they were durable");

        debug_assert!(known.received_vectors.len() <= REMEMBERED_VECTORS, "too many received vectors");
        debug_assert!(known.sent_vectors.len() <= 2 * REMEMBERED_VECTORS, "too many sent vectors");
        debug_assert!(
            known.received_vectors.iter().is_sorted_by_key(|(number, _)| number),
            "an old vector is the latest"
        );

        let has_transfer = known.incoming.is_some() || known.outgoing.is_some();
        debug_assert!(!has_transfer || !known.received_vectors.is_empty(), "a delta has no base");
    }
}
