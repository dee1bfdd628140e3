//! The `unconfirmed` mark of a node whose database may lack changes that the cluster has made. The mark is part of the
//! node's signed record, which makes it durable and visible to peers.

use serde::{Deserialize, Serialize};

use super::{CutoffSubject, View};
use crate::crdt::{Hlc, NodeId};
use crate::time::Wall;

/// Why a node's database is unconfirmed. A marked node never confirms another node's database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecoveryMark {
    /// The database was lost or damaged, and the node started with an empty one.
    Lost,
    /// The database was restored from a backup.
    Restored,
    /// The node was created to join an existing cluster, and has not synchronized with a member yet.
    Joining,
}

impl RecoveryMark {
    /// Whether the mark keeps the node from serving. A joining node has lost nothing, and must answer the requests
    /// that introduce it to its peers.
    pub fn blocks_serving(self) -> bool {
        self != RecoveryMark::Joining
    }
}

impl View {
    /// The mark of this node's database, if it has one.
    pub fn own_recovery_mark(&self) -> Option<RecoveryMark> {
        self.recovery_mark_of(self.identity.node)
    }

    /// The mark in the latest known record of a node.
    pub fn recovery_mark_of(&self, node: NodeId) -> Option<RecoveryMark> {
        self.nodes.get(&node)?.unconfirmed
    }

    /// Whether this node's database was lost or restored, and is still unconfirmed.
    pub fn is_recovering(&self) -> bool {
        self.own_recovery_mark().is_some_and(RecoveryMark::blocks_serving)
    }

    /// When an operator last accepted an unconfirmed database, as long as that cutoff is kept. Timestamps from a clock
    /// that is far ahead are ignored.
    pub fn last_acceptance(&self) -> Option<Wall> {
        let cutoffs = self.cutoffs(&[CutoffSubject::Acceptance]);
        let stamps = cutoffs.0.iter().flat_map(|names| names.0.iter()).map(|(_, stamp)| Hlc(stamp).wall());
        stamps.filter(|at| *at <= self.latest_stamp()).max()
    }
}
