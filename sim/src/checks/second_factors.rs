//! If an account has a second factor, a link alone is not enough to set its password.

use super::{Check, End, Log, Logged, Moment, Result, bail};
use crate::plan::{Plan, Verb};
use crate::worlds::{Call, Heard, PasswordLinkCall};

pub(super) struct SecondFactors;

impl Check for SecondFactors {
    fn heard(&mut self, moment: Moment<'_>, last: &Logged, log: &Log) -> Result<()> {
        let Call::PasswordLink(PasswordLinkCall::Use { link, code: None, .. }) = &last.call else { return Ok(()) };
        let (name, user) = (&link.name, &link.user);
        match set_up(moment.plan, log, user) {
            Some(set) if set.node == moment.node && set.at_ms < last.asked_ms && log.is_whole() => {
                bail!("link {name} set the password of user {user} without their second factor")
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        for logged in log.calls() {
            let Heard::Link(link) = &logged.heard else { continue };
            let (name, user) = (&link.name, &link.user);
            let has_factor = set_up(end.plan, log, user).is_some_and(|set| log.is_known(end, set.node));
            if let Some(here) = end.find(|one| has_factor && one.sets_password_by(link)) {
                bail!("user {user} has a second factor, but {here} does not require it for link {name}");
            }
        }
        Ok(())
    }
}

/// The call by which somebody set up their second factor. `None` if the login name belongs to several people in this
/// plan, because another person with the same name would have no second factor.
fn set_up<'a>(plan: &Plan, log: &'a Log, name: &str) -> Option<&'a Logged> {
    let added = plan.steps().filter(|step| matches!(&step.verb, Verb::AddUser(add) if add.user == name)).count();
    let is_deleted = |verb: &Verb| matches!(verb, Verb::DeleteUser(delete) if delete.user == name);
    if added > 1 || plan.steps().any(|step| is_deleted(&step.verb)) {
        return None;
    }
    log.calls().find(
        |logged| matches!(&logged.call, Call::PasswordLink(PasswordLinkCall::AddFactor { user, .. }) if user == name),
    )
}
