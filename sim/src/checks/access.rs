//! Once an operator has shut a user out of an app and all nodes have received the change, no node gives the app a code
//! or tokens for that user, refreshes its tokens, or answers the app at the userinfo endpoint.

use std::collections::BTreeMap;

use super::log::LoggedGrant;
use super::{Check, End, FinalState, Log, Result, bail};
use crate::plan::{Plan, Verb};
use crate::worlds::client::api::Client;
use crate::worlds::{Call, Heard, Session};

/// A call may still be under way this long after its step began.
const PATIENCE_MS: u64 = 5_000;

pub(super) struct Access;

impl Check for Access {
    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        for logged in log.calls().filter(|logged| log.is_known(end, logged.node)) {
            let (app, out) = match &logged.call {
                Call::SetDenial { client, user, denied: true } => (client, Some(user.as_str())),
                Call::Restrict { client, groups: Some(groups) } if groups.is_empty() => (client, None),
                _ => continue,
            };
            if !stays(end.plan, out, logged.asked_ms) {
                continue;
            }
            let client = log.client(app);
            for (user, sessions) in sessions(log).iter().filter(|(user, _)| out.is_none_or(|out| out == **user)) {
                let grants = grants(log, app, sessions);
                // A node of an older build does not support access rules, and lets everybody in. Newer nodes set no
                // rules while they know of such a member.
                for one in end.nodes.iter().filter(|one| !end.plan.is_older(one.node)) {
                    if let Some(what) = what_it_gives(one, client, sessions, &grants) {
                        let (there, here) = (end.name(logged.node), end.name(one.node));
                        bail!("{user} lost access to an app on {there}, but {here} {what}");
                    }
                }
            }
        }
        Ok(())
    }
}

/// The sessions of each user.
fn sessions(log: &Log) -> BTreeMap<&str, Vec<&Session>> {
    let mut sessions: BTreeMap<&str, Vec<&Session>> = BTreeMap::new();
    for logged in log.calls() {
        if let Heard::Session(session) = &logged.heard {
            sessions.entry(logged.call.signs_in().unwrap_or_default()).or_default().push(session);
        }
    }
    sessions
}

/// The tokens that an app got for the user of these sessions.
fn grants<'a>(log: &'a Log, app: &str, sessions: &[&Session]) -> Vec<LoggedGrant<'a>> {
    let is_theirs = |session: &Session| sessions.iter().any(|one| one.cookie == session.cookie);
    let grants = log.grants().filter(|grant| grant.client.id == app);
    grants.filter(|grant| log.code(grant.code).is_some_and(|code| is_theirs(code.session))).collect()
}

/// Describes what this node still gives an app for the user of these sessions. `None` if it gives nothing.
fn what_it_gives(
    on: &FinalState<'_>,
    client: Option<&Client>,
    sessions: &[&Session],
    grants: &[LoggedGrant<'_>],
) -> Option<&'static str> {
    if client.is_some_and(|client| sessions.iter().any(|session| on.gives_code(client, session))) {
        return Some("still issues a code for that user");
    }
    if grants.iter().any(|grant| grant.is_refreshed(on)) {
        return Some("still refreshes the app's tokens for that user");
    }
    grants.iter().any(|grant| grant.is_served(on)).then_some("still accepts the app's access token for that user")
}

/// True if no step of the plan lets the user, or everybody, in again after this time, or deletes the user, so that
/// another person could get their login name.
fn stays(plan: &Plan, user: Option<&str>, shut_ms: u64) -> bool {
    !plan.steps().any(|step| {
        let may_follow = step.at.is_none_or(|at| at.ms() + PATIENCE_MS > shut_ms);
        match &step.verb {
            Verb::AllowApp(_) => may_follow && user.is_some(),
            // A later rule for the same app replaces this one, even if it was set on the other side of a partition.
            Verb::RestrictApp(restrict) => {
                may_follow && user.is_none() && restrict.groups.as_ref().is_none_or(|groups| !groups.is_empty())
            }
            Verb::DeleteUser(delete) => user == Some(&delete.user),
            _ => false,
        }
    })
}
