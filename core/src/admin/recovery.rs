//! Recovery requests for a node whose database was lost or restored, and that no peer has confirmed yet. An operator
//! can accept the database, end the wait for peers, report a rollback, or clear a conflict with a clone. This module
//! also authenticates `node bootstrap` on a node that has not imported its users file yet.

use std::borrow::Cow;

use super::import_users;
use crate::crdt::{Hlc, NodeId, ReplicaId};
use crate::fault::{Invalid, Message};
use crate::request::{Change, Context, Decision, DecisionResult, Outcome, Question, Refusal, SubjectParts};
use crate::state::{PendingReview, RecoveryMark, View, WriteKind};

/// Accepts an unconfirmed database as the truth. Because revocations may be missing from it, everything that could
/// have been revoked is ended: sessions, grants, consents, links, API tokens, node invitations, signing keys and
/// wrapping keys.
#[derive(Debug)]
pub struct AcceptDatabase;

/// What an operator must review after accepting a database, because a removal may have been lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryReview {
    /// The login names of the active administrators.
    pub administrators: Vec<String>,
    /// The names of the upstream providers and of the directory.
    pub providers: Vec<String>,
}

impl RecoveryReview {
    /// The administrators and providers of this state.
    pub fn from_view(state: &View) -> RecoveryReview {
        let is_active = |name: &str| state.is_admin(name) && state.is_active_user(name);
        let administrators = state.members_after(state.admin_group(), "").filter(|name| is_active(name));
        let providers = state.upstreams().chain(state.directory());
        RecoveryReview {
            administrators: administrators.map(|name| name.to_string()).collect(),
            providers: providers.map(|provider| provider.name.clone()).collect(),
        }
    }
}

impl Decision for AcceptDatabase {
    type Value = RecoveryReview;
    type Fault = Refusal;

    const NAME: &'static str = "accept_database";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<RecoveryReview> {
        if on.state.own_recovery_mark().is_none() {
            let problem = "this node's database is already confirmed, so there is nothing to accept";
            return Err(Refusal::invalid("database", problem).into());
        }
        Ok((RecoveryReview::from_view(on.state), vec![Change::AcceptDatabase]))
    }
}

/// Reports a rollback that the node could not detect, such as the revert of its whole machine to a snapshot.
#[derive(Debug)]
pub struct MarkRolledBack;

impl Decision for MarkRolledBack {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "mark_rolled_back";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        if on.state.own_recovery_mark().is_some() {
            let message = Message::new(
                "database_already_unconfirmed",
                "this node's database is already marked as unconfirmed",
                &[],
            );
            return Err(Refusal::Invalid(Invalid::with_message("database", message)).into());
        }
        Ok(((), vec![Change::MarkRolledBack]))
    }
}

/// Returns a node that found its clone to the cluster, once the operator has stopped the other copy.
#[derive(Debug)]
pub struct ClearClone;

impl Decision for ClearClone {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "clear_clone";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        if !on.state.is_cloned() {
            let message = Message::new(
                "no_clone_detected",
                "this node has not detected a clone, so there is nothing to clear",
                &[],
            );
            return Err(Refusal::Invalid(Invalid::with_message("node", message)).into());
        }
        Ok(((), vec![Change::ClearClone]))
    }
}

/// Records that an administrator has reviewed what a restore or a rollback brought back.
#[derive(Debug)]
pub struct CompleteReview;

impl Decision for CompleteReview {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "review_restore";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let remove = |id: &str| Change::remove_if_present::<PendingReview>(on.state, id);
        Ok(((), PendingReview::IDS.into_iter().filter_map(remove).collect()))
    }
}

/// Ends the wait for peers that will not return. Unlike [`AcceptDatabase`], this revokes nothing.
#[derive(Debug)]
pub struct ResumeWithoutPeers {
    /// After a restore: the name or ID of the member to synchronize with. `None` after a long absence.
    pub peer: Option<String>,
}

impl Decision for ResumeWithoutPeers {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "resume_node";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn subject(&self) -> String {
        self.peer.clone().unwrap_or_default()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let problem = match (&self.peer, on.state.is_recovering()) {
            (Some(name), true) => return Ok(((), vec![Change::Resume(Some(find_peer(on.state, name.trim())?))])),
            (None, false) if on.state.has_stale_data() => return Ok(((), vec![Change::Resume(None)])),
            (None, true) => {
                "this node's database was lost or restored: name a current member with --from, or run `symbolon \
                 node accept-database`"
            }
            (Some(_), false) => "this node's database is confirmed, so --from does not apply",
            (None, false) => "this node is not waiting after a long absence",
        };
        Err(Refusal::invalid("resume", problem).into())
    }
}

fn find_peer(state: &View, name: &str) -> Result<NodeId, Refusal> {
    let has_name = |node: &NodeId| state.nodes.get(node).is_some_and(|record| record.name.eq_ignore_ascii_case(name));
    let mut found = state.pinned.keys().filter(|node| has_name(node) || node.to_string() == name);
    match (found.next(), found.next()) {
        (Some(node), None) => Ok(*node),
        (Some(_), Some(_)) => Err(Refusal::invalid("peer", "several peers have this name: use the node ID")),
        (None, _) => Err(Refusal::not_found("node", name)),
    }
}

/// Refuses an administrative request that changes nothing in stale data. It might change the current data, so success
/// would be misleading.
pub(super) fn refuse_stale_no_op<T>(
    state: &View,
    kind: WriteKind,
    outcome: Outcome<Result<T, Refusal>>,
) -> Outcome<Result<T, Refusal>> {
    let is_no_op = matches!(&outcome, Outcome::Done { answer: Ok(_), changes } if changes.is_empty());
    if !is_no_op || kind == WriteKind::Recovery || !state.has_stale_data() {
        return outcome;
    }
    let problem = "the request changes nothing in this node's data, which may be outdated: repeat it when \
                   the node is ready, or use another node";
    Outcome::answer(Err(Refusal::invalid("database", problem)))
}

/// The state on which the requests of `node bootstrap` are authenticated. On a joining node it also contains the
/// administrators of the users file; they are never stored or replicated. On any other node it is `state` itself.
pub fn bootstrap_view(state: &View) -> Cow<'_, View> {
    if state.own_recovery_mark() != Some(RecoveryMark::Joining) {
        return Cow::Borrowed(state);
    }
    let administrators = state.config.users.iter().filter(|user| user.groups.contains(state.admin_group()));
    let author = ReplicaId { node: state.identity.node, incarnation: state.identity.incarnation };
    let mut view = state.clone();
    for change in import_users(state, administrators, state.read.wall) {
        if let Change::Put(cell, value) = change {
            view.cells.write(author, cell.clone(), value, Hlc::LOWEST);
            view.update_user_name_index(&cell);
        }
    }
    Cow::Owned(view)
}

/// Decides a login or a session check on the [`bootstrap_view`].
#[derive(Debug)]
pub struct DuringBootstrap<Q>(pub Q);

impl<Q: Question> Question for DuringBootstrap<Q> {
    type Answer = Q::Answer;

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.0.subject_parts()
    }

    fn is_audited(answer: &Self::Answer) -> bool {
        Q::is_audited(answer)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.0.decide(&Context { state: &bootstrap_view(on.state), ..*on })
    }
}
