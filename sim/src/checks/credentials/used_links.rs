//! Checks that a password link is single-use: no node that has learned of its use lets it set another password.
//! If two nodes each set a password before they synchronize, neither password works.

use anyhow::{Result, bail};
use symbolon_core::login::LogIn;

use super::disruptions::link_owner;
use crate::checks::{CallLog, Check, Evidence, FinalState, Invariant, LoggedCall, RunEnd};
use crate::client::{PasswordLink, Probe};
use crate::observation::Moment;
use crate::plan::StepAction;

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
        let Some(link) = last.used_link() else { return Ok(()) };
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
            check_conflicting_passwords(end, log, link)?;
        }
        Ok(())
    }
}

/// "Of two new passwords, neither works." This applies if the link's uses are all that could change the password.
fn check_conflicting_passwords(end: &RunEnd<'_>, log: &CallLog, link: &PasswordLink) -> Result<()> {
    let mut passwords = Vec::new();
    let mut creations = 0;
    for step in end.plan.steps() {
        match &step.verb {
            StepAction::UseLink(used) if used.link == link.name => passwords.push(&used.password),
            StepAction::UseLink(used) if link_owner(end.plan, &used.link).is_none_or(|it| it == link.user) => {
                return Ok(());
            }
            StepAction::SetPassword(set) if set.user == link.user => return Ok(()),
            StepAction::AddUser(add) if add.user == link.user => creations += 1,
            _ => {}
        }
    }

    let uses = Vec::from_iter(log.calls().filter(|it| it.used_link().is_some_and(|used| used.value == link.value)));
    let are_all_known = uses.len() == passwords.len() && uses.iter().all(|it| log.is_replicated(end, it.node));
    if !are_all_known || creations > 1 || passwords.iter().all(|password| *password == passwords[0]) {
        return Ok(());
    }

    let accepts_one = |state: &FinalState<'_>| {
        let probe = Probe::new(state.view.clone(), state.now(), state.crypto.clone());
        let sign_in =
            |password: &str| LogIn { username: link.user.as_str().into(), password: password.to_owned().into() };
        passwords.iter().any(|password| probe.evaluate(sign_in(password)).is_ok())
    };
    if let Some(node_name) = end.find_node(accepts_one) {
        bail!("link {} set different passwords on two nodes, but {node_name} accepts one of them", link.name);
    }
    Ok(())
}
