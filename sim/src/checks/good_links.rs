//! A valid password link works on every node that is up to date. A link is valid as long as nobody has used it, and
//! nothing has happened since to the account of its owner or of the administrator who made it.

use super::peace::{is_peaceful, owner, user_behind};
use super::{Check, End, Log, Logged, Result, bail};
use crate::plan::{Plan, Verb};
use crate::worlds::{Call, Heard, PasswordLinkCall};

pub(super) struct GoodLinks;

impl Check for GoodLinks {
    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        if end.converged_ms.is_none() || !is_peaceful(end.plan) {
            return Ok(());
        }
        for made in log.calls() {
            let Call::PasswordLink(PasswordLinkCall::Make { maker, .. }) = &made.call else { continue };
            let Heard::Link(link) = &made.heard else { continue };
            let is_good = knows_all(end.plan, log, made, [&link.user, maker]);
            if let Some(here) = end.find(|one| is_good && !one.shows_page_of(link)) {
                let name = &link.name;
                bail!("{here} rejects link {name}, which was neither used nor revoked");
            }
        }
        Ok(())
    }
}

/// Whether the node that made a link had received every change that the plan makes to the link's owner and creator.
fn knows_all(plan: &Plan, log: &Log, made: &Logged, users: [&str; 2]) -> bool {
    let is_known = |done: &&Logged| {
        let user = match &done.call {
            // It does not matter which node added the user: a node that makes a link for a user already has that user.
            Call::AddUser { user, .. } => Some(user.as_str()),
            Call::SetDisabled { user, .. } if done.node == made.node => Some(user.as_str()),
            other => other.ends_sessions_of().filter(|_| done.node == made.node),
        };
        user.is_some_and(|user| users.contains(&user)) && done.at_ms < made.asked_ms
    };
    let steps = plan.steps().filter(|step| touched(plan, &step.verb).is_some_and(|user| users.contains(&user)));
    log.calls().filter(is_known).count() == steps.count()
}

/// The user whose links this step may end: links to their account, and links that they made as an administrator.
fn touched<'p>(plan: &'p Plan, verb: &'p Verb) -> Option<&'p str> {
    match verb {
        Verb::AddUser(add) => Some(&add.user),
        Verb::SetPassword(set) => Some(&set.user),
        Verb::DisableUser(disable) => Some(&disable.user),
        Verb::EnableUser(enable) => Some(&enable.user),
        Verb::DeleteUser(delete) => Some(&delete.user),
        Verb::EndSessions(end) => Some(&end.user),
        Verb::UseLink(use_link) => owner(plan, &use_link.link),
        Verb::AddFactor(add) => user_behind(plan, &add.session),
        _ => None,
    }
}
