//! The `unconfirmed` mark of a node whose database may lack changes that the cluster has made. The mark is part of the
//! node's signed record, which makes it durable and visible to peers. If no peer can repair the
//! database, a replicated cell asks administrators to review it.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use super::{Collection, CollectionValue, CutoffSubject, Statement, View};
use crate::crdt::{Hlc, NodeId};
use crate::fault::Invalid;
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

/// How a cluster came to serve from data that may lack changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataLoss {
    /// A single node's database was replaced by an older copy, and nothing was revoked.
    RolledBack,
    /// A restored or otherwise incomplete database was accepted, which revoked all sessions and tokens.
    Restored,
}

impl DataLoss {
    /// All kinds, the most urgent first.
    pub(crate) const ALL: [DataLoss; 2] = [DataLoss::RolledBack, DataLoss::Restored];

    /// The ID of its [`PendingReview`].
    pub(crate) fn id(self) -> &'static str {
        match self {
            DataLoss::RolledBack => "rolled_back",
            DataLoss::Restored => "restored",
        }
    }
}

/// A [`DataLoss`] whose effects no administrator has reviewed yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PendingReview {
    /// When the database was accepted, or its rollback was detected.
    #[n(0)]
    pub(crate) since: Wall,
}

impl CollectionValue for PendingReview {
    const COLLECTION: Collection = Collection(93);
    const NAME: &'static str = "pending_reviews";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl View {
    /// The most urgent loss of data that awaits a review, and since when.
    pub fn pending_review(&self) -> Option<(DataLoss, Wall)> {
        DataLoss::ALL.into_iter().find_map(|loss| Some((loss, self.get::<PendingReview>(loss.id())?.since)))
    }

    /// Whether the database of a single node was rolled back, and has been neither accepted nor reviewed.
    pub(crate) fn is_rolled_back(&self) -> bool {
        self.get::<PendingReview>(DataLoss::RolledBack.id()).is_some()
    }

    /// Whether this node is isolated because another process has its identity.
    pub fn is_cloned(&self) -> bool {
        self.readiness.reasons.iter().any(|(reason, _)| *reason == "cloned")
    }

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
    pub(crate) fn last_acceptance(&self) -> Option<Wall> {
        let cutoffs = self.cutoffs(&[CutoffSubject::Acceptance]);
        let stamps = cutoffs.0.iter().flat_map(|names| names.0.iter()).map(|(_, stamp)| Hlc(stamp).wall());
        stamps.filter(|at| *at <= self.latest_stamp()).max()
    }

    /// A hash of the known acceptances, which a new node invitation records.
    pub(crate) fn acceptance_digest(&self) -> [u8; 16] {
        let hash = blake3::hash(&self.cutoff_names(CutoffSubject::Acceptance).to_bytes());
        std::array::from_fn(|at| hash.as_bytes()[at])
    }

    /// Whether a database was accepted without the knowledge of the member that signed this node invitation.
    pub(crate) fn is_revoked_by_acceptance(&self, statement: &Statement) -> bool {
        match statement.invitation {
            // The acceptances that the inviter knew may have expired since.
            Some(known) => {
                self.entries.contains(&CutoffSubject::Acceptance.entry()) && known != self.acceptance_digest()
            }
            // An older build records none, so timestamps are compared, although the two clocks may differ.
            None => self.last_acceptance().is_some_and(|accepted| statement.made <= accepted),
        }
    }
}
