//! The log of a run's successful calls, in order. Checks about users and apps use it to find who created a session or
//! grant, and what ended it.

use std::collections::BTreeMap;
use std::slice::Iter;

use symbolon_core::oauth::UserInfo;
use symbolon_core::request::try_from_view;

use super::{FinalState, RunEnd};
use crate::client::api::{Client, Session};
use crate::client::{Call, CallResult, PasswordLink, PasswordLinkCall, refresh_form};
use crate::observation::Moment;
use crate::plan::action::Authorize;

/// The calls that succeeded so far.
#[derive(Default)]
pub struct CallLog {
    calls: Vec<LoggedCall>,
    /// Nodes whose disk was lost or restored, each with the number of calls before the loss. Such a node may have lost
    /// what it acknowledged before any peer had it.
    disk_losses: BTreeMap<usize, usize>,
}

/// A call that succeeded, and its answer.
pub struct LoggedCall {
    pub call: Call,
    pub heard: CallResult,
    pub node: usize,
    pub asked_ms: u64,
    /// When the caller got the answer.
    pub at_ms: u64,
}

/// An authorization code that an app received for a user.
pub(super) struct LoggedCode<'a> {
    pub value: &'a str,
    pub client: &'a Client,
    pub session: &'a Session,
    pub how: &'a Authorize,
    /// The node that issued the code.
    pub by: usize,
    pub at_ms: u64,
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
        });
    }

    /// Notes that a node starts on an older disk, or on an empty one.
    pub(super) fn record_disk_loss(&mut self, node: usize) {
        self.disk_losses.insert(node, self.calls.len());
    }

    pub(super) fn calls(&self) -> Iter<'_, LoggedCall> {
        self.calls.iter()
    }

    /// The calls to a node whose effects are still on its disk.
    pub(super) fn durable_on(&self, node: usize) -> impl DoubleEndedIterator<Item = &LoggedCall> {
        let lost = self.disk_losses.get(&node).copied().unwrap_or(0);
        self.calls[lost..].iter().filter(move |logged| logged.node == node)
    }

    /// Whether this node's disk was lost or replaced at some time.
    pub(super) fn has_lost_disk(&self, node: usize) -> bool {
        self.disk_losses.contains_key(&node)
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
                Some(LoggedCode { value, client, session, how, by: logged.node, at_ms: logged.at_ms })
            }
            _ => None,
        })
    }

    pub(super) fn find_code(&self, value: &str) -> Option<LoggedCode<'_>> {
        self.codes().rfind(|code| code.value == value)
    }

    pub(super) fn grants(&self) -> impl Iterator<Item = LoggedGrant<'_>> {
        self.calls().filter_map(|logged| match (&logged.call, &logged.heard) {
            (Call::Redeem { client, code }, CallResult::Tokens { access, refresh, id }) => {
                let (refresh, id) = (refresh.as_deref(), id.as_deref());
                Some(LoggedGrant { code, client, access, refresh, id, by: logged.node })
            }
            _ => None,
        })
    }
}

impl LoggedCall {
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
        let request = UserInfo::new(self.access.to_owned());
        try_from_view(&request, node.view, node.now(), node.crypto).is_some_and(|result| result.is_ok())
    }

    /// Whether a node exchanges the refresh token for new tokens.
    pub(super) fn refresh_succeeds(&self, node: &FinalState<'_>) -> bool {
        self.refresh.is_some_and(|token| node.issues_tokens(self.client, refresh_form(token)))
    }
}
