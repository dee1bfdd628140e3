//! Checks that setting a password through a link revokes the user's other links, sessions and refresh tokens.

use anyhow::{Result, bail};

use crate::checks::{CallLog, Check, Evidence, FinalState, Invariant, LoggedCall, RunEnd};
use crate::client::{Call, CallResult, refresh_form};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "resets",
    statement: "Setting a password through a link revokes the user's other links, sessions and refresh tokens.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(PasswordResetCheck)),
    only_in: None,
};

struct PasswordResetCheck;

/// A link, a session or a refresh token of a user.
struct UserCredential<'a> {
    user: &'a str,
    description: String,
    /// Whether a node still accepts this link, session or refresh token.
    is_accepted: Box<dyn Fn(&FinalState<'_>) -> bool + 'a>,
}

impl Check for PasswordResetCheck {
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        for logged in log.calls() {
            let Some(UserCredential { user, description, is_accepted }) = created_credential(log, logged) else {
                continue;
            };
            let is_later_reset = |later: &&LoggedCall| {
                later.used_link().is_some_and(|link| link.user == user) && logged.at_ms < later.asked_ms
            };
            let Some(reset) = log.calls().find(is_later_reset).filter(|reset| log.is_replicated(end, reset.node))
            else {
                continue;
            };
            if let Some(node_name) = end.find_node(is_accepted) {
                let (origin, at_ms) = (end.name(reset.node), logged.at_ms);
                bail!(
                    "user {user} set a password with a link on {origin}, but {node_name} still accepts \
                     {description} created at {at_ms} ms"
                );
            }
        }
        Ok(())
    }
}

/// The link, session or refresh token that a call created for a user, if any.
fn created_credential<'a>(log: &'a CallLog, logged: &'a LoggedCall) -> Option<UserCredential<'a>> {
    Some(match (&logged.call, &logged.heard) {
        (call, CallResult::Session(session)) => UserCredential {
            user: call.signed_in_user()?,
            description: "a session".into(),
            is_accepted: Box::new(|state| state.accepts_session(session)),
        },
        (_, CallResult::Link(link)) => {
            let description = format!("link {}", link.name);
            UserCredential {
                user: &link.user,
                description,
                is_accepted: Box::new(|state| state.accepts_password_link(link)),
            }
        }
        (Call::Redeem { client, code }, CallResult::Tokens { refresh: Some(token), .. }) => {
            let user = log.session_user(log.find_code(code)?.session)?;
            let is_accepted = Box::new(|state: &FinalState<'_>| state.issues_tokens(client, refresh_form(token)));
            UserCredential { user, description: "a refresh token".into(), is_accepted }
        }
        _ => return None,
    })
}
