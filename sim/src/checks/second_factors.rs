//! Checks that a link alone is not enough to set the password of an account that has a second factor.

use super::{CallLog, Check, LoggedCall, Moment, Result, RunEnd, bail};
use crate::client::{Call, CallResult, PasswordLinkCall};
use crate::plan::{Plan, StepAction};

pub(super) struct SecondFactors;

impl Check for SecondFactors {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let Call::PasswordLink(PasswordLinkCall::Use { link, code: None, .. }) = &last.call else { return Ok(()) };
        let (name, user) = (&link.name, &link.user);
        match find_enrollment(moment.plan, log, user) {
            Some(set) if set.node == moment.node && set.at_ms < last.asked_ms && log.no_disk_lost() => {
                bail!("link {name} set the password of user {user} without their second factor")
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        for logged in log.calls() {
            let CallResult::Link(link) = &logged.heard else { continue };
            let (name, user) = (&link.name, &link.user);
            let has_factor = find_enrollment(end.plan, log, user).is_some_and(|set| log.is_replicated(end, set.node));
            if let Some(here) = end.find_node(|one| has_factor && one.accepts_password_link(link)) {
                bail!("user {user} has a second factor, but {here} does not require it for link {name}");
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
