//! Checks that a link alone is not enough to set the password of an account that has a second factor.

use anyhow::{Result, bail};

use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::client::{Call, CallResult, PasswordLinkCall};
use crate::observation::Moment;
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "second-factors",
    statement: "A link alone cannot set the password of an account that has a second factor.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(SecondFactorCheck)),
    only_in: None,
};

struct SecondFactorCheck;

impl Check for SecondFactorCheck {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let Call::PasswordLink(PasswordLinkCall::Use { link, code: None, .. }) = &last.call else { return Ok(()) };
        let (name, user) = (&link.name, &link.user);
        match find_enrollment(moment.plan, log, user) {
            Some(enrollment)
                if enrollment.node == moment.node
                    && enrollment.at_ms < last.asked_ms
                    && !log.has_lost_disk_since(moment.node, enrollment.asked_ms) =>
            {
                bail!("link {name} set the password of user {user} without their second factor")
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        for logged in log.calls() {
            let CallResult::Link(link) = &logged.heard else { continue };
            let (name, user) = (&link.name, &link.user);
            let has_factor = find_enrollment(end.plan, log, user)
                .is_some_and(|enrollment| log.is_replicated(end, enrollment.node));
            if let Some(node_name) = end.find_node(|state| has_factor && state.accepts_password_link(link)) {
                bail!("user {user} has a second factor, but {node_name} does not require it for link {name}");
            }
        }
        Ok(())
    }
}

/// The call that enrolled this user's second factor. Returns `None` if the plan may reuse the login name, because a
/// later user with that name would have no second factor.
fn find_enrollment<'a>(plan: &Plan, log: &'a CallLog, name: &str) -> Option<&'a LoggedCall> {
    let added =
        plan.steps().filter(|step| matches!(&step.verb, StepAction::AddUser(add) if add.user == name)).count();
    let is_deleted = |action: &StepAction| matches!(action, StepAction::DeleteUser(delete) if delete.user == name);
    if added > 1 || plan.steps().any(|step| is_deleted(&step.verb)) {
        return None;
    }
    log.calls().find(
        |logged| matches!(&logged.call, Call::PasswordLink(PasswordLinkCall::AddFactor { user, .. }) if user == name),
    )
}
