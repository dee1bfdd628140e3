//! Checks app access rules. Once all nodes have learned that a user is denied access to an app, no node issues that
//! app a code or tokens for the user, refreshes its tokens, or answers its userinfo requests.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use crate::checks::log::LoggedGrant;
use crate::checks::{CallLog, Check, Evidence, FinalState, Invariant, RunEnd};
use crate::client::api::{Client, Session};
use crate::client::{Call, CallResult};
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "access",
    statement: "Once all nodes know that a user is denied an app, no node issues that app a code or token for the \
                user.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(AppAccessCheck)),
    only_in: None,
};

/// A call may still be under way this long after its step began.
const MAX_CALL_MS: u64 = 5_000;

struct AppAccessCheck;

impl Check for AppAccessCheck {
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        for logged in log.calls().filter(|logged| log.is_replicated(end, logged.node)) {
            let (app, denied_user) = match &logged.call {
                Call::SetDenial { client, user, denied: true } => (client, Some(user.as_str())),
                Call::Restrict { client, groups: Some(groups) } if groups.is_empty() => (client, None),
                _ => continue,
            };
            if !stays_denied(end.plan, denied_user, logged.asked_ms) {
                continue;
            }
            let client = log.find_client(app);
            for (user, sessions) in sessions_by_user(log)
                .iter()
                .filter(|(user, _)| denied_user.is_none_or(|denied_user| denied_user == **user))
            {
                let grants = grants_for_sessions(log, app, sessions);
                for one in end.nodes {
                    if let Some(what) = remaining_access(one, client, sessions, &grants) {
                        let (origin, node_name) = (end.name(logged.node), end.name(one.node));
                        bail!("{user} lost access to an app on {origin}, but {node_name} {what}");
                    }
                }
            }
        }
        Ok(())
    }
}

/// The sessions of each user.
fn sessions_by_user(log: &CallLog) -> BTreeMap<&str, Vec<&Session>> {
    let mut sessions: BTreeMap<&str, Vec<&Session>> = BTreeMap::new();
    for logged in log.calls() {
        if let CallResult::Session(session) = &logged.heard {
            sessions.entry(logged.call.signed_in_user().unwrap_or_default()).or_default().push(session);
        }
    }
    sessions
}

/// The tokens that an app got for the user of these sessions.
fn grants_for_sessions<'a>(log: &'a CallLog, app: &str, sessions: &[&Session]) -> Vec<LoggedGrant<'a>> {
    let is_theirs = |session: &Session| sessions.iter().any(|one| one.cookie == session.cookie);
    let grants = log.grants().filter(|grant| grant.client.id == app);
    grants.filter(|grant| log.find_code(grant.code).is_some_and(|code| is_theirs(code.session))).collect()
}

/// Describes what this node still gives an app for the user of these sessions. `None` if it gives nothing.
fn remaining_access(
    node: &FinalState<'_>,
    client: Option<&Client>,
    sessions: &[&Session],
    grants: &[LoggedGrant<'_>],
) -> Option<&'static str> {
    if client.is_some_and(|client| sessions.iter().any(|session| node.issues_code(client, session))) {
        return Some("still issues a code for that user");
    }
    if grants.iter().any(|grant| grant.refresh_succeeds(node)) {
        return Some("still refreshes the app's tokens for that user");
    }
    grants
        .iter()
        .any(|grant| grant.userinfo_succeeds(node))
        .then_some("still accepts the app's access token for that user")
}

/// Whether the denial is final: no later step restores access for the user (or for all users), and no step deletes
/// the user, which would free the login name for another one.
fn stays_denied(plan: &Plan, user: Option<&str>, denied_ms: u64) -> bool {
    !plan.steps().any(|step| {
        let may_follow = step.at.is_none_or(|at| at.ms() + MAX_CALL_MS > denied_ms);
        match &step.verb {
            StepAction::AllowApp(_) => may_follow && user.is_some(),
            // A later rule for the same app replaces this one, even if it was set on the other side of a partition.
            StepAction::RestrictApp(restrict) => {
                may_follow && user.is_none() && restrict.groups.as_ref().is_none_or(|groups| !groups.is_empty())
            }
            StepAction::DeleteUser(delete) => user == Some(&delete.user),
            _ => false,
        }
    })
}
