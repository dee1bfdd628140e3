//! Setting a password by a link ends everything that the user had open before: other links, sessions, and the refresh
//! tokens of apps.

use super::{Check, End, FinalState, Log, Logged, Result, bail};
use crate::worlds::{Call, Heard, refreshing};

pub(super) struct Resets;

/// A link, a session or a refresh token of a user.
struct UserHolding<'a> {
    user: &'a str,
    what: String,
    /// Whether a node still accepts this link, session or refresh token.
    is_taken: Box<dyn Fn(&FinalState<'_>) -> bool + 'a>,
}

impl Check for Resets {
    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        for logged in log.calls() {
            let Some(UserHolding { user, what, is_taken }) = opened(log, logged) else { continue };
            let ends = |later: &&Logged| {
                later.used_link().is_some_and(|link| link.user == user) && logged.at_ms < later.asked_ms
            };
            let Some(reset) = log.calls().find(ends).filter(|reset| log.is_known(end, reset.node)) else { continue };
            if let Some(here) = end.find(is_taken) {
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
fn opened<'a>(log: &'a Log, logged: &'a Logged) -> Option<UserHolding<'a>> {
    Some(match (&logged.call, &logged.heard) {
        (call, Heard::Session(session)) => UserHolding {
            user: call.signs_in()?,
            what: "a session".into(),
            is_taken: Box::new(|on| on.opens(session)),
        },
        (_, Heard::Link(link)) => {
            let what = format!("link {}", link.name);
            UserHolding { user: &link.user, what, is_taken: Box::new(|on| on.sets_password_by(link)) }
        }
        (Call::Redeem { client, code }, Heard::Tokens { refresh: Some(token), .. }) => {
            let user = log.user(log.code(code)?.session)?;
            let is_taken = Box::new(|on: &FinalState<'_>| on.gives_tokens(client, refreshing(token)));
            UserHolding { user, what: "a refresh token".into(), is_taken }
        }
        _ => return None,
    })
}
