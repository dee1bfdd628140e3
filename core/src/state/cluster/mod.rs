//! What the cluster stores about its nodes: their records, the member list, node invitations, keys and recovery.
//!
//! The rule for what a node may do in its current condition is here too.

mod availability;
mod failover;
mod key_replacement;
mod key_wait;
mod mail_queue;
mod node;
mod node_invitation;
mod recent_audit;
mod recovery;
mod retired_key;
pub(super) mod roster;
mod wrapping;

pub use availability::{Activity, WriteKind};
pub(crate) use failover::MAX_FAILOVER_NODES;
pub use failover::{FailoverEvidence, FailoverRecord};
pub(crate) use key_replacement::{find_replacement, is_expelled_by_successor, successor_keys};
pub use key_wait::KeyWait;
pub use mail_queue::MailQueueRecord;
pub use node::{KeyStage, NodeRecord, PinnedPeer, PublishedKey};
pub(crate) use node_invitation::{NodeInvitation, NodeInviter};
pub use recent_audit::{RecentAuditEntries, TimedAuditEntry};
pub use recovery::{PendingReview, RecoveryMark};
pub use roster::{Roster, Statement, StatementKind};
pub use wrapping::{WrappingKey, WrappingKeyId, WrappingKeyMeta, WrappingKeys};
