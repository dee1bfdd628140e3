//! Decides how current a node's state is, before it grants access in another system.
//!
//! A stale node could reactivate a disabled user, so it first queries the reachable peers for their version vectors,
//! and waits until gossip has brought those changes. A peer that is not ready to validate, or lacks the query, does not
//! count. A change that only a minority has, or that is made after the query, is delivered when it arrives.

use crate::crdt::{NodeId, VersionVector};
use crate::state::View;

/// The members whose changes a node is known to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Freshness {
    /// At most half of the members.
    Alone,
    /// More than half of the members, including this node.
    Majority,
    /// All members. This always applies to a node without peers.
    All,
}

impl Freshness {
    /// Compares a view with the version vectors that distinct peers have just reported.
    pub fn of(view: &View, reports: &[(NodeId, VersionVector)]) -> Freshness {
        let covered = reports
            .iter()
            .filter(|(peer, vector)| view.pinned.contains_key(peer) && view.cells.vector().covers(vector));
        Freshness::with_peers(view, covered.count())
    }

    /// The freshness of a node that has all changes of this many peers.
    pub fn with_peers(view: &View, count: usize) -> Freshness {
        match view.pinned.len() {
            peers if count >= peers => Freshness::All,
            peers if (count + 1) * 2 > peers + 1 => Freshness::Majority,
            _ => Freshness::Alone,
        }
    }
}
