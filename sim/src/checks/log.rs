//! The log of a run's successful calls, in order. Checks about users and apps use it to find who created a session or
//! grant, and what ended it.

use std::collections::BTreeMap;
use std::slice::Iter;
use std::sync::{Arc, OnceLock};

use symbolon_core::crdt::Dot;
use symbolon_core::state::{CellId, EntryId, EntryKind, EntryValue, RevocationMark, View};

use super::{FinalState, ReplicationLog, RunEnd};
use crate::client::api::{Client, Session};
use crate::client::{Call, CallResult, PasswordLink, PasswordLinkCall, refresh_form};
use crate::model::entries::includes;
use crate::observation::Moment;
use crate::plan::action::Authorize;

/// A call that takes longer than this has no record of its node's earlier state.
const VIEW_RETENTION_MS: u64 = 5_000;

/// The calls that succeeded so far.
#[derive(Default)]
pub struct CallLog {
    calls: Vec<LoggedCall>,
    /// The latest loss of each node whose disk was lost or restored. Such a node may have lost what it acknowledged
    /// before any peer had it.
    disk_losses: BTreeMap<usize, DiskLoss>,
    views: ReplicationLog,
}

struct DiskLoss {
    /// When the node started again.
    at_ms: u64,
    earlier_calls: usize,
}

/// A call that succeeded, and its answer.
pub struct LoggedCall {
    pub call: Call,
    pub heard: CallResult,
    pub node: usize,
    pub asked_ms: u64,
    /// When the caller got the answer.
    pub at_ms: u64,
    /// The node's state before the call, and when the caller got the answer.
    pub(super) before: Option<Arc<View>>,
    after: Option<Arc<View>>,
    changed_entries: OnceLock<Vec<(EntryId, EntryValue)>>,
}

/// An authorization code that an app received for a user.
pub(super) struct LoggedCode<'a> {
    pub value: &'a str,
    pub client: &'a Client,
    pub session: &'a Session,
    pub how: &'a Authorize,
    pub at_ms: u64,
    pub logged: &'a LoggedCall,
}

/// The tokens that an app got for a code.
pub(super) struct LoggedGrant<'a> {
    pub code: &'a str,
    pub client: &'a Client,
    pub access: &'a str,
    pub refresh: Option<&'a str>,
    pub id: Option<&'a str>,
    /// The node that issued the tokens.
    pub by: usize,
}

impl CallLog {
    pub(super) fn record_call(&mut self, moment: Moment<'_>, call: &Call, result: &CallResult, requested_ms: u64) {
        let (call, result) = (call.clone(), result.clone());
        self.calls.push(LoggedCall {
            call,
            heard: result,
            node: moment.node,
            asked_ms: requested_ms,
            at_ms: moment.at_ms,
            before: self.views.view_at(moment.node, requested_ms.saturating_sub(1)).cloned(),
            after: self.views.view_at(moment.node, moment.at_ms).cloned(),
            changed_entries: OnceLock::new(),
        });
    }

    pub(super) fn record_view(&mut self, moment: Moment<'_>, view: &Arc<View>) {
        self.views.record(moment.at_ms, moment.node, Some(Arc::clone(view)));
        self.views.discard_before(moment.at_ms.saturating_sub(VIEW_RETENTION_MS));
    }

    /// Notes that a node starts on an older disk, or on an empty one.
    pub(super) fn record_disk_loss(&mut self, moment: Moment<'_>) {
        self.disk_losses.insert(moment.node, DiskLoss { at_ms: moment.at_ms, earlier_calls: self.calls.len() });
    }

    pub(super) fn calls(&self) -> Iter<'_, LoggedCall> {
        self.calls.iter()
    }

    /// The calls to a node whose effects are still on its disk.
    pub(super) fn durable_on(&self, node: usize) -> impl DoubleEndedIterator<Item = &LoggedCall> {
        let lost = self.disk_losses.get(&node).map_or(0, |loss| loss.earlier_calls);
        self.calls[lost..].iter().filter(move |logged| logged.node == node)
    }

    /// Whether this node's disk was lost or replaced at some time.
    pub(super) fn has_lost_disk(&self, node: usize) -> bool {
        self.disk_losses.contains_key(&node)
    }

    /// When this node last started on a disk that was lost or replaced.
    pub(super) fn disk_lost_ms(&self, node: usize) -> Option<u64> {
        self.disk_losses.get(&node).map(|loss| loss.at_ms)
    }

    /// Whether this node may have lost what it stored at or after this time.
    pub(super) fn has_lost_disk_since(&self, node: usize, at_ms: u64) -> bool {
        self.disk_lost_ms(node).is_some_and(|lost_ms| lost_ms >= at_ms)
    }

    /// Whether any node may have lost what it stored at or after this time.
    pub(super) fn is_any_disk_lost_since(&self, at_ms: u64) -> bool {
        self.disk_losses.values().any(|loss| loss.at_ms >= at_ms)
    }

    /// Whether every node still has the disk that it began with.
    pub(super) fn no_disk_lost(&self) -> bool {
        self.disk_losses.is_empty()
    }

    /// Whether all nodes must end up with the changes that this node acknowledged: the node healed and kept its disk,
    /// and the cluster converged.
    pub(super) fn is_replicated(&self, end: &RunEnd<'_>, node: usize) -> bool {
        end.converged_ms.is_some()
            && !self.disk_losses.contains_key(&node)
            && end.nodes.iter().any(|one| one.node == node)
    }

    /// Whether all nodes must end up with the effects of a call. Its own node may be gone, if they reached a peer.
    pub(super) fn has_survived(&self, end: &RunEnd<'_>, logged: &LoggedCall) -> bool {
        let is_kept = |state: &FinalState<'_>| {
            let is_origin = state.node == logged.node && !self.has_lost_disk_since(state.node, logged.asked_ms);
            is_origin || logged.is_stored_in(state.view)
        };
        end.converged_ms.is_some() && end.nodes.iter().any(is_kept)
    }

    /// The user who opened a session.
    pub(super) fn session_user(&self, session: &Session) -> Option<&str> {
        let opened =
            |logged: &&LoggedCall| matches!(&logged.heard, CallResult::Session(one) if one.cookie == session.cookie);
        self.calls().rfind(opened)?.call.signed_in_user()
    }

    /// The client with this id, as it was created.
    pub(super) fn find_client(&self, id: &str) -> Option<&Client> {
        self.calls().rev().find_map(|logged| match &logged.heard {
            CallResult::Client(client) if client.id == id => Some(client),
            _ => None,
        })
    }

    /// The call by which the owner of a session signed out.
    pub(super) fn find_logout(&self, session: &Session) -> Option<&LoggedCall> {
        self.calls().rfind(|logged| logged.is_logout_of(session))
    }

    pub(super) fn codes(&self) -> impl DoubleEndedIterator<Item = LoggedCode<'_>> {
        self.calls().filter_map(|logged| match (&logged.call, &logged.heard) {
            (Call::Authorize { client, session, how }, CallResult::Code(value)) => {
                Some(LoggedCode { value, client, session, how, at_ms: logged.at_ms, logged })
            }
            _ => None,
        })
    }

    pub(super) fn find_code(&self, value: &str) -> Option<LoggedCode<'_>> {
        self.codes().rfind(|code| code.value == value)
    }

    pub(super) fn grants(&self) -> impl Iterator<Item = LoggedGrant<'_>> {
        self.calls().filter_map(LoggedCall::grant)
    }
}

impl LoggedCall {
    /// Whether a node with this durable state has received everything that changed on the call's node during the call.
    /// False if no expiring entry changed, because nothing then shows that the call had an effect of its own.
    pub(super) fn is_stored_in(&self, view: &View) -> bool {
        let (Some(before), Some(after)) = (&self.before, &self.after) else { return false };
        let changed = self.changed_entries.get_or_init(|| {
            let changed = after.entries.iter().filter(|(_, id, value)| before.entries.get(id) != Some(value));
            changed.map(|(_, id, value)| (*id, value.clone())).collect()
        });

        let is_included = |(id, value): &(EntryId, EntryValue)| {
            // A notice only announces a write, and expires long before the credentials that the write revokes.
            id.kind == EntryKind::REVOCATION_NOTICE
                || view.entries.get(id).is_some_and(|stored| includes(id.kind, stored, value))
        };
        // The vector also covers the lost writes of a closed incarnation, so the marks themselves are compared.
        let has_mark = |id: &Arc<str>| {
            let cell = CellId::new(RevocationMark::COLLECTION, id.clone());
            let [earlier, later, stored] = [&**before, &**after, view].map(|view| view.cells.get(&cell));
            let is_stored =
                |write: Dot| stored.and_then(|it| it.op_of(write.replica)).is_some_and(|op| op.dot >= write);
            earlier == later || later.is_none_or(|cell| cell.context().all(is_stored))
        };
        !changed.is_empty()
            && changed.iter().all(is_included)
            && view.cells.vector().covers(after.cells.vector())
            && after.ids(RevocationMark::COLLECTION, "").all(has_mark)
    }

    /// The tokens that this call obtained for a code.
    pub(super) fn grant(&self) -> Option<LoggedGrant<'_>> {
        let Call::Redeem { client, code } = &self.call else { return None };
        let CallResult::Tokens { access, refresh, id } = &self.heard else { return None };
        let (refresh, id) = (refresh.as_deref(), id.as_deref());
        Some(LoggedGrant { code, client, access, refresh, id, by: self.node })
    }

    pub(super) fn is_logout_of(&self, session: &Session) -> bool {
        matches!(&self.call, Call::Logout(ended) if ended.cookie == session.cookie)
    }

    /// The password link that set a password by this call.
    pub(super) fn used_link(&self) -> Option<&PasswordLink> {
        match &self.call {
            Call::PasswordLink(PasswordLinkCall::Use { link, .. }) => Some(link),
            _ => None,
        }
    }

    /// The user whom this call disabled or deleted.
    pub(super) fn blocked_user(&self) -> Option<&str> {
        match &self.call {
            Call::SetDisabled { user, disabled: true } | Call::DeleteUser(user) => Some(user),
            _ => None,
        }
    }
}

impl LoggedGrant<'_> {
    /// Whether a node answers the app's userinfo request for this grant.
    pub(super) fn userinfo_succeeds(&self, node: &FinalState<'_>) -> bool {
        node.returns_userinfo(self.access)
    }

    /// Whether a node exchanges the refresh token for new tokens.
    pub(super) fn refresh_succeeds(&self, node: &FinalState<'_>) -> bool {
        self.refresh.is_some_and(|token| node.issues_tokens(self.client, refresh_form(token)))
    }
}
