//! Facts: events inside a replica that are reported in a log, a metric or a timeline. They carry no raw bytes and no secrets.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::recording;
use crate::crdt::{Incarnation, NodeId};
use crate::fault::Reject;
use crate::login::CredentialNotice;
use crate::request::Actor;
use crate::state::RecoveryMark;
use crate::time::Wall;

/// Something that happened and is worth reporting. Recordings keep it without the people and things that it concerned.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fact {
    /// The replica started, with this incarnation number.
    Booted {
        /// The fresh incarnation.
        incarnation: Incarnation,
        /// The number of cells in the store.
        cells: usize,
    },
    /// The memberships and merges of an earlier release were converted in memory.
    Converted {
        /// The changes that the next commit stores.
        changes: usize,
    },
    /// A caller changed replicated state.
    Changed {
        /// By whom.
        #[serde(skip, default = "recording::anonymous_actor")]
        actor: Actor,
        /// The request's name.
        request: &'static str,
        /// What it concerned.
        #[serde(skip)]
        subject: String,
        /// The ID of the HTTP request.
        #[serde(skip)]
        request_id: Option<String>,
    },
    /// A request changed a user's password or factors, and the user must be notified.
    CredentialsChanged {
        /// The notification.
        #[serde(skip)]
        notice: CredentialNotice,
    },
    /// A peer's delta was merged.
    Merged {
        /// From whom.
        from: NodeId,
        /// Cells that changed here.
        cells: usize,
        /// True if the delta was a full sync.
        full: bool,
    },
    /// A delta of a peer was given up before it was complete: the peer started another one, restarted, or was silent for too long.
    #[serde(rename = "broken_off")]
    DeltaAborted {
        /// From whom.
        from: NodeId,
        /// Parts that had come.
        parts: u32,
        /// The time since the first part arrived, in milliseconds.
        after_ms: u64,
    },
    /// A delta of a peer was not merged yet, because it has authors whose records are still missing here.
    #[serde(rename = "put_off")]
    DeltaDeferred {
        /// From whom.
        from: NodeId,
    },
    /// Revocations arrived from a peer.
    Learned {
        /// From whom.
        from: NodeId,
        /// How many were new.
        entries: usize,
    },
    /// A node is a member of the cluster from now on.
    Joined {
        /// Which.
        node: NodeId,
    },
    /// A node is no member any more: it left, or was expelled.
    #[serde(rename = "parted")]
    MemberRemoved {
        /// Which.
        node: NodeId,
    },
    /// Two members joined through one invitation, each on its side of a partition.
    InvitedTwice {
        /// The one.
        one: NodeId,
        /// The other.
        other: NodeId,
    },
    /// A frame was refused.
    Rejected {
        /// The peer that signed the frame, or `None` if no valid signature proves a sender.
        from: Option<NodeId>,
        /// Why.
        reason: Reject,
    },
    /// An exchange came to nothing.
    RoundFailed {
        /// With whom.
        with: NodeId,
        /// The peer's reason, if it gave one.
        reason: Option<Reject>,
    },
    /// A peer is lost: nothing has come from it for a heartbeat, and several rounds have failed in this time.
    PeerLost {
        /// Its id.
        peer: NodeId,
        /// The peer's name, or its address while the name is unknown.
        #[serde(with = "recording::text")]
        name: Arc<str>,
        /// The reason that the peer gave for refusing the last round. `None` if it did not answer.
        reason: Option<Reject>,
        /// The time since the peer's last message, in milliseconds.
        silent_ms: u64,
    },
    /// A round with a lost peer succeeded.
    PeerBack {
        /// Its id.
        peer: NodeId,
        /// The peer's name, or its address while the name is unknown.
        #[serde(with = "recording::text")]
        name: Arc<str>,
        /// The time between the peer's last message before the loss and now, in milliseconds.
        away_ms: u64,
    },
    /// A signing key changed its stage.
    KeyStage {
        /// Its kid.
        #[serde(with = "recording::text")]
        kid: Arc<str>,
        /// `upcoming`, `active`, `retiring`, `retired` or `withdrawn`.
        stage: &'static str,
    },
    /// A wrapping key was minted, set or fetched.
    WrappingKey {
        /// Its id.
        id: String,
        /// How it came.
        how: &'static str,
    },
    /// Empty cells were dropped; the GC floor rose.
    Dropped {
        /// How many.
        cells: usize,
    },
    /// A peer has the same version vector but another digest, which raises an alarm.
    Diverged {
        /// With whom.
        with: NodeId,
    },
    /// A peer sent changes of this node that are older than this process and that the node does not know. Either its database was
    /// restored from an older copy, and its own changes come back from the peers. Or somebody else has its identity, and backdates what
    /// they write.
    Restored {
        /// Who showed it.
        from: NodeId,
        /// Ops that were lost here.
        ops: u64,
    },
    /// The store was restored from a backup, and this is the first boot since.
    #[serde(rename = "put_back")]
    RestoredFromBackup {
        /// When the backup was made.
        made: Wall,
        /// Whether there is no peer that could send what changed since the backup. Then all sessions and grants have
        /// ended.
        is_alone: bool,
    },
    /// The database was replaced by an older copy, according to evidence outside it or to the operator.
    RolledBack {
        /// True if the node has no peer that could confirm it.
        is_alone: bool,
    },
    /// The replica started with a database that is marked as unconfirmed, or found that it predates its cluster.
    Unconfirmed {
        /// Why it is marked.
        cause: RecoveryMark,
        /// True if the node has no peer that could confirm it.
        is_alone: bool,
    },
    /// Synchronizing with an unmarked peer cleared this node's `unconfirmed` mark.
    Confirmed {
        /// That peer.
        by: NodeId,
    },
    /// Somebody else signed something in this node's name while this process ran: they have its identity.
    Impersonated {
        /// Who showed it.
        from: NodeId,
        /// What was signed, for people.
        what: &'static str,
    },
    /// A newer incarnation of this node is known: a clone runs, or the clock went back over a boot.
    Superseded {
        /// The newer one.
        by: Incarnation,
        /// True if it proves a running clone, so that this replica stops serving and gossip.
        stops: bool,
    },
    /// Readiness changed.
    Readiness {
        /// The current reasons why the node is not ready; empty means ready.
        #[serde(borrow)]
        reasons: Vec<&'static str>,
    },
    /// This node has stopped taking part in its cluster, or takes part again.
    #[serde(rename = "apart")]
    Isolated {
        /// `not_admitted` or `not_joined`; `None` if the node is part of its cluster, or alone.
        #[serde(borrow)]
        reason: Option<&'static str>,
    },
    /// The store failed; no write is acknowledged any more.
    StoreFailed {
        /// For people.
        reason: String,
    },
    /// The data on disk does not match its own digest; the node must come back empty.
    #[serde(rename = "unsound")]
    DigestMismatch,
    /// The `one_way_link` alarm was raised, has changed or has ended.
    OneWayLinks {
        /// The links and the remedy; `None` if the alarm has ended.
        problem: Option<String>,
    },
}
