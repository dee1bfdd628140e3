//! The `unconfirmed` mark of a node whose database may lack changes that the cluster has made. The mark is part of the
//! node's signed record, which makes it durable and visible to peers. If no peer can repair the
//! database, a replicated cell asks administrators to review it.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::crdt::{Hlc, NodeId};
use crate::fault::Invalid;
use crate::state::{Collection, CollectionValue, RevocationMark, Statement, View};
use crate::time::Wall;

/// Why a node's database is unconfirmed. A marked node never confirms another node's database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecoveryMark {
    /// The database was lost or damaged, and the node started with an empty one.
    Lost,
    /// The database was restored from a backup, or replaced by an older copy.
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

/// An accepted database whose contents no administrator has reviewed yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PendingReview {
    /// When the database was accepted.
    #[n(0)]
    pub(crate) since: Wall,
}

impl PendingReview {
    /// The ID of the review that an acceptance requests.
    pub(crate) const RESTORED: &'static str = "restored";
    /// The ID under which releases before 0.2.0 recorded the rollback of a single node, without revoking anything.
    pub(crate) const ROLLED_BACK: &'static str = "rolled_back";
    /// Every ID that can be stored.
    pub(crate) const IDS: [&'static str; 2] = [Self::RESTORED, Self::ROLLED_BACK];
}

impl CollectionValue for PendingReview {
    const COLLECTION: Collection = Collection(93);
    const NAME: &'static str = "pending_reviews";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl View {
    /// Since when a loss of data has awaited a review, if one does.
    pub fn pending_review(&self) -> Option<Wall> {
        PendingReview::IDS.into_iter().filter_map(|id| Some(self.get::<PendingReview>(id)?.since)).max()
    }

    /// Whether an earlier release recorded a rollback that has been neither accepted nor reviewed.
    pub(crate) fn has_stored_rollback(&self) -> bool {
        self.get::<PendingReview>(PendingReview::ROLLED_BACK).is_some()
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

    /// When an operator last accepted an unconfirmed database. Timestamps from a clock that is far ahead are ignored.
    pub(crate) fn last_acceptance(&self) -> Option<Wall> {
        let acceptances = self.revocations(RevocationMark::Acceptance).0;
        let stamps = acceptances.iter().map(|(_, stamp)| Hlc(stamp).wall());
        stamps.filter(|at| *at <= self.latest_stamp()).max()
    }

    /// A hash of the known acceptances, which a new node invitation records.
    pub(crate) fn acceptance_digest(&self) -> [u8; 16] {
        let hash = blake3::hash(&self.revocations(RevocationMark::Acceptance).to_bytes());
        std::array::from_fn(|at| hash.as_bytes()[at])
    }

    /// Whether a database was accepted without the knowledge of the member that signed this node invitation.
    pub(crate) fn is_revoked_by_acceptance(&self, statement: &Statement) -> bool {
        match statement.invitation {
            // The inviter may have an acceptance that this node lacks.
            Some(known) => {
                !self.revocations(RevocationMark::Acceptance).0.is_empty() && known != self.acceptance_digest()
            }
            // An older build records none, so timestamps are compared, although the two clocks may differ.
            None => self.last_acceptance().is_some_and(|accepted| statement.made <= accepted),
        }
    }
}
