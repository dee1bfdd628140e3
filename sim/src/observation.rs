//! The events that the simulation modes report to checks and models during a run.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use foldhash::quality::FixedState;
use symbolon_core::crdt::{Dot, Incarnation, NodeId, ReplicaId};
use symbolon_core::replica::{CallId, Fact, Row};
use symbolon_core::state::{CellId, EntryId, EntryKind, RevocationNotice, View};
use symbolon_core::time::Wall;

use crate::client::{Call, CallResult};
use crate::environment::conditions::FaultConditions;
use crate::model::Batch;
use crate::plan::{Plan, StepAction};

/// The time and the node of an observation.
#[derive(Clone, Copy)]
pub struct Moment<'a> {
    /// True time.
    pub at_ms: u64,
    pub node: usize,
    pub plan: &'a Plan,
    pub conditions: &'a FaultConditions,
}

impl<'a> Moment<'a> {
    pub fn name(&self) -> &'a str {
        &self.plan.nodes[self.node]
    }
}

/// An event that checks can observe. Times in it are readings of the node's own clock.
pub enum Observation<'a> {
    /// A node started a new incarnation from the state on its disk.
    Booted {
        view: &'a Arc<View>,
        disk: DiskContinuity,
    },
    Ended,
    /// A step begins on this node. It may still be refused, or have no effect.
    StepBegan(&'a StepAction),
    /// The operator replaces the node's database, or asks the node to accept it.
    Recovery(RecoveryStep),
    /// A node starts to write this batch to its disk.
    Wrote(Batch<'a>),
    /// A batch is durable.
    Durable(&'a [Row]),
    Published {
        before: &'a Arc<View>,
        after: &'a Arc<View>,
        wall: Wall,
    },
    /// The node sends these bytes to a peer.
    Sent(&'a [u8]),
    /// The node sends a request to a peer. `name` is a hash of all bytes of the request.
    Requested {
        name: u64,
        wall: Wall,
    },
    /// The node accepted a request of a peer. `name` is a hash of the bytes as they arrived, and `began` is the time at
    /// which the node's incarnation began.
    RequestAccepted {
        name: u64,
        wall: Wall,
        began: Wall,
    },
    Asked(CallId),
    /// The replica responded to a call. `view` is its published view at that moment, and `changed` is true if the
    /// response acknowledges a change.
    Answered {
        call: CallId,
        changed: bool,
        view: &'a Arc<View>,
    },
    /// A call of the plan succeeded, and its caller got the answer.
    CallSucceeded {
        call: &'a Call,
        asked_ms: u64,
        heard: &'a CallResult,
    },
    /// A node notifies an app, given by its client id, that a session ended (OpenID Connect Back-Channel Logout). The
    /// logout token has no signature here.
    LogoutTokenSent {
        app: &'a str,
        token: &'a str,
    },
    Noted(&'a Fact),
    Issued(&'a MintedToken),
    /// A node answered an introspection by a client that may introspect the token. The node decided on this view.
    Introspected {
        token: &'a MintedToken,
        active: bool,
        view: &'a Arc<View>,
        wall: Wall,
    },
    /// A client introspected a token that it is not allowed to introspect.
    IntrospectedUnauthorized {
        token: &'a MintedToken,
        active: bool,
    },
    /// A forged token was presented to a node. `what` describes the forgery, and completes the phrase "a token that
    /// …".
    Forged {
        what: &'static str,
        accepted: bool,
    },
    /// A Byzantine member signed a forged message for this node, in the frame with this hash. The frame has not
    /// arrived yet.
    MessageForged {
        name: u64,
        lie: &'a ForgedChange,
    },
    /// This node started as a clone, with the identity of another node that is still running.
    Cloned,
    /// The link secrets that this node has from now on. They may be unchanged.
    LinkSecretsSet(LinkSecretState),
    /// This node accepted a frame or a connection from another node, or from an attacker with that node's identity.
    /// The request was made at `asked_ms`.
    PeerAdmitted {
        from: usize,
        asked_ms: u64,
        way: PeerChannel,
    },
    /// The node, which has this view, sends a request to a peer's former address.
    Misaddressed {
        view: &'a View,
        peer: NodeId,
        used: &'a str,
        current: &'a str,
    },
    /// The node keeps a dead replica link open, on which it sent a request at this true time.
    DeadLink {
        peer: usize,
        requested_ms: u64,
    },
    /// The SQLite store failed, or contradicts the simulated disk, in this way.
    StoreMismatch(&'a str),
    /// Secrets that a node generated. They must never appear in clear text.
    Secrets(&'a [[u8; 32]]),
}

/// Whether a node starts again with the disk that it had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskContinuity {
    /// The node kept its disk. Writes that were never acknowledged may be missing.
    Kept,
    /// The node's disk is an older copy, or empty.
    Broken,
}

/// What an operator does to the database of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryStep {
    /// Replaces it with an older copy, in a way that the node cannot detect.
    Copied,
    /// Replaces it with an older copy, and leaves a position file that is ahead of it.
    RolledBack,
    /// Replaces it with `symbolon restore`.
    Restored,
    /// Starts `symbolon node accept-database`, which may still fail.
    Accepting,
    /// Accepts the clock, which revokes all credentials if the node has purged revocations too early.
    AcceptingClock,
    /// Starts `symbolon node clear-clone`.
    ClearingClone,
}

/// A token that was issued.
#[derive(Clone, Debug)]
pub struct MintedToken {
    pub token: String,
    pub name: String,
    pub client: String,
    /// The index of the node that issued the token.
    pub issuer: usize,
    pub kid: Arc<str>,
    /// When the token expires, by the issuer's clock.
    pub expires: Wall,
    pub id: EntryId,
}

/// A forged message from a Byzantine member.
#[derive(Clone, Debug)]
pub struct ForgedChange {
    /// Describes the forgery for failure messages. It completes the phrase "a frame that …".
    pub what: String,
    pub key: CellId,
    pub dot: Dot,
    pub shows: Detectability,
    /// The incarnation of the receiver that the forgery targets. It has no effect on any other.
    pub to: Incarnation,
}

/// Whether a node can detect a hostile member's false message on arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detectability {
    /// Every node can detect the forgery on arrival.
    Always,
    /// No node can detect the forgery from this message alone. Only its later effects reveal it.
    Never,
}

/// A node's settings for the shared secret that members prove to each other on the replica link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkSecretState {
    /// Whether the node accepts only peers that prove the secret.
    pub requires: bool,
    /// The numbers of the secrets that the node accepts.
    pub secrets: [Option<u64>; 2],
}

/// The channel over which a node accepted a peer or an attacker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerChannel {
    /// The node answered a frame that came over HTTP.
    Http,
    /// The node answered a frame that came over an open link.
    Link,
    /// The node opened a link through an attacker between the two nodes, and messages passed on it.
    Relay,
    /// The node opened a link for an attacker who has the identity keys of a node, but not the link secret.
    Intruder,
    /// The node opened a link for an attacker who has the identity keys and the link secret, but swaps the IDs of the
    /// two nodes.
    Swapped,
}

/// Whether the node has the notice of a revocation, but not the write that it announces.
pub(crate) fn has_pending_notice(view: &View) -> bool {
    let [first, last] = [0, u8::MAX].map(|byte| EntryId::new(EntryKind::REVOCATION_NOTICE, [byte; 16]));
    let mut notices =
        view.entries.range(first..=last).filter_map(|(id, _)| RevocationNotice::read(view.entries.get(id)?));
    notices.any(|notice| !view.cells.vector().knows(notice.dot))
}

/// Whether the node reports one of the conditions in which, according to the manual, it validates nothing.
pub(crate) fn is_missing_changes(view: &View) -> bool {
    !view.is_caught_up
        || view.readiness.reasons.iter().any(|(reason, _)| match *reason {
            "store" => !view.pinned.is_empty(),
            reason => ["unconfirmed", "long_absence", "clock_outvoted", "not_a_member", "cloned"].contains(&reason),
        })
}

/// The replica under which the node of this view writes.
pub(crate) fn own_replica(view: &View) -> ReplicaId {
    ReplicaId { node: view.identity.node, incarnation: view.identity.incarnation }
}

/// Whether the first write of the view's process is durable. Earlier views lack everything that a start derives.
pub(crate) fn has_written(view: &View) -> bool {
    view.nodes.get(&view.identity.node).is_some_and(|own| own.incarnation == view.identity.incarnation)
}

/// Whether the node reports that a write has failed, after which it loads its state again.
pub(crate) fn has_failed_disk(view: &View) -> bool {
    view.readiness.reasons.iter().any(|(reason, _)| *reason == "store")
}

/// The hash by which checks identify a frame. It covers all bytes and is fast. It is not collision resistant, which
/// simulated attackers do not exploit.
pub fn frame_hash(frame: &[u8]) -> u64 {
    FixedState::with_seed(0).hash_one(frame)
}
