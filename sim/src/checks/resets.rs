//! Checks that setting a password through a link revokes the user's other links, sessions and refresh tokens.

use super::{CallLog, Check, FinalState, LoggedCall, Result, RunEnd, bail};
use crate::client::{Call, CallResult, refresh_form};

pub(super) struct PasswordResetCheck;

/// A link, a session or a refresh token of a user.
struct UserCredential<'a> {
    user: &'a str,
    what: String,
    /// Whether a node still accepts this link, session or refresh token.
    is_accepted: Box<dyn Fn(&FinalState<'_>) -> bool + 'a>,
}

impl Check for PasswordResetCheck {
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        for logged in log.calls() {
            let Some(UserCredential { user, what, is_accepted }) = created_credential(log, logged) else { continue };
            let ends = |later: &&LoggedCall| {
                later.used_link().is_some_and(|link| link.user == user) && logged.at_ms < later.asked_ms
            };
            let Some(reset) = log.calls().find(ends).filter(|reset| log.is_replicated(end, reset.node)) else {
                continue;
            };
            if let Some(here) = end.find_node(is_accepted) {
                let (there, at_ms) = (end.name(reset.node), logged.at_ms);
                bail!(
                    "user {user} set a password with a link on {there}, but {here} still accepts \
                     {what} created at {at_ms} ms"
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
            what: "a session".into(),
            is_accepted: Box::new(|on| on.accepts_session(session)),
        },
        (_, CallResult::Link(link)) => {
            let what = format!("link {}", link.name);
            UserCredential { user: &link.user, what, is_accepted: Box::new(|on| on.accepts_password_link(link)) }
        }
        (Call::Redeem { client, code }, CallResult::Tokens { refresh: Some(token), .. }) => {
            let user = log.session_user(log.find_code(code)?.session)?;
            let is_accepted = Box::new(|on: &FinalState<'_>| on.issues_tokens(client, refresh_form(token)));
            UserCredential { user, what: "a refresh token".into(), is_accepted }
        }
        _ => return None,
    })
}
