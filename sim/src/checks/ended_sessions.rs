//! From the moment at which a node ends a session, that node gives no code for it, and refreshes no tokens that an app
//! got by it. Only apps with `offline_access` may go on refreshing.

use super::{Check, Log, Logged, Moment, Result, bail};
use crate::worlds::{Call, Heard};

pub(super) struct EndedSessions;

impl Check for EndedSessions {
    fn heard(&mut self, moment: Moment<'_>, last: &Logged, log: &Log) -> Result<()> {
        let (session, gives) = match (&last.call, &last.heard) {
            (Call::Authorize { session, .. }, Heard::Code(_)) => (session, "a code"),
            (Call::Refresh { how, .. }, Heard::Tokens { .. }) => {
                match log.codes().rfind(|code| code.how.code == how.code && !code.how.offline) {
                    Some(code) => (code.session, "new tokens"),
                    None => return Ok(()),
                }
            }
            _ => return Ok(()),
        };
        match log.kept_by(moment.node).find(|logged| logged.signs_out(session)).map(|logout| logout.at_ms) {
            Some(ended_ms) if ended_ms < last.asked_ms => {
                bail!("{} ended a session at {ended_ms} ms, but still issues {gives} for it", moment.name())
            }
            Some(_) | None => Ok(()),
        }
    }
}
