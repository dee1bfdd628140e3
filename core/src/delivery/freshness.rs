//! Decides how current a node's state is, before it grants access in another system.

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
