//! Checks that a node that has ended a session issues no further code for it, and refreshes no tokens that were
//! obtained with it. Only apps with `offline_access` may continue to refresh.

use anyhow::{Result, bail};

use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall};
use crate::client::{Call, CallResult};
use crate::observation::Moment;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "ended-sessions",
    statement: "A node that has ended a session issues no code for it, and refreshes only offline tokens.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(EndedSessionCheck)),
    only_in: None,
};

struct EndedSessionCheck;

impl Check for EndedSessionCheck {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let (session, issued) = match (&last.call, &last.heard) {
            (Call::Authorize { session, .. }, CallResult::Code(_)) => (session, "a code"),
            (Call::Refresh { how, .. }, CallResult::Tokens { .. }) => {
                match log.codes().rfind(|code| code.how.code == how.code && !code.how.offline) {
                    Some(code) => (code.session, "new tokens"),
                    None => return Ok(()),
                }
            }
            _ => return Ok(()),
        };
        match log.durable_on(moment.node).find(|logged| logged.is_logout_of(session)).map(|logout| logout.at_ms) {
            Some(ended_ms) if ended_ms < last.asked_ms => {
                bail!("{} ended a session at {ended_ms} ms, but still issues {issued} for it", moment.name())
            }
            Some(_) | None => Ok(()),
        }
    }
}
