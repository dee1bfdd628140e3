//! Checks that a password link is single-use: no node that has learned of its use lets it set another password.

use anyhow::{Result, bail};

use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::observation::Moment;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "used-links",
    statement: "No node that knows that a password link was used lets it set another password.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(UsedLinkCheck)),
    only_in: None,
};

struct UsedLinkCheck;

impl Check for UsedLinkCheck {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let Some(link) = last.used_link().filter(|_| log.no_disk_lost()) else { return Ok(()) };
        let is_same = |logged: &LoggedCall| logged.used_link().is_some_and(|used| used.value == link.value);
        let mut known = log.durable_on(moment.node).filter(|logged| logged.at_ms < last.asked_ms);
        known.find(|logged| is_same(logged)).map_or(Ok(()), |LoggedCall { at_ms, .. }| {
            bail!("link {} set a password on this node at {at_ms} ms, and was accepted again", link.name)
        })
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        for logged in log.calls().filter(|logged| log.is_replicated(end, logged.node)) {
            let Some(link) = logged.used_link() else { continue };
            if let Some(node_name) = end.find_node(|state| state.accepts_password_link(link)) {
                let (name, origin, at_ms) = (&link.name, end.name(logged.node), logged.at_ms);
                bail!("link {name} set a password on {origin} at {at_ms} ms, but {node_name} still accepts it");
            }
        }
        Ok(())
    }
}
