//! A password link is void once its user was disabled or deleted, even if the user is enabled again later. It is also
//! void once the administrator who made it was disabled or deleted.

use super::{Check, End, Log, Logged, Moment, Result, bail};
use crate::plan::{Plan, Verb};
use crate::worlds::{Call, Heard, PasswordLink, PasswordLinkCall};

pub(super) struct VoidLinks;

impl Check for VoidLinks {
    fn heard(&mut self, moment: Moment<'_>, last: &Logged, log: &Log) -> Result<()> {
        let Some(link) = last.used_link().filter(|_| log.is_whole()) else { return Ok(()) };
        let mut made = made(log).filter(|(_, made, _)| made.value == link.value);
        let is_known = |shut: &Logged| shut.node == moment.node && shut.at_ms < last.asked_ms;
        match made.next().and_then(|made| why(moment.plan, log, made, is_known)) {
            Some(why) => bail!("link {} set a password, although {why} earlier on this node", link.name),
            None => Ok(()),
        }
    }

    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        for made in made(log) {
            let Some(why) = why(end.plan, log, made, |shut| log.is_known(end, shut.node)) else { continue };
            if let Some(here) = end.find(|one| one.sets_password_by(made.1)) {
                bail!("{here} still accepts link {}, although {why}", made.1.name);
            }
        }
        Ok(())
    }
}

/// A link that was made, with the call and the administrator who made it.
type MadeLink<'a> = (&'a Logged, &'a PasswordLink, &'a str);

fn made(log: &Log) -> impl Iterator<Item = MadeLink<'_>> {
    log.calls().filter_map(|logged| match (&logged.call, &logged.heard) {
        (Call::PasswordLink(PasswordLinkCall::Make { maker, .. }), Heard::Link(link)) => {
            Some((logged, link, maker.as_str()))
        }
        _ => None,
    })
}

/// The reason why a link must be void on nodes that know of these disabled and deleted users.
fn why(
    plan: &Plan,
    log: &Log,
    (made, link, maker): MadeLink<'_>,
    is_known: impl Fn(&Logged) -> bool,
) -> Option<String> {
    log.calls().filter(|shut| is_known(shut)).find_map(|shut| {
        let user = shut.shuts_out()?;
        let is_owner = user == link.user && made.at_ms < shut.asked_ms;
        let is_maker = user == maker && stays_out(plan, log, user, shut.asked_ms);
        let whose = if is_owner { "owner" } else { "creator" };
        (is_owner || is_maker).then(|| format!("its {whose} {user} was disabled or deleted"))
    })
}

/// Whether a user who was shut out cannot have been let in again since: all steps that add or enable them were answered
/// before.
fn stays_out(plan: &Plan, log: &Log, out: &str, shut_ms: u64) -> bool {
    let lets_in = |logged: &&Logged| match &logged.call {
        Call::SetDisabled { user, disabled: false } | Call::AddUser { user, .. } => user == out,
        _ => false,
    };
    let before = log.calls().filter(lets_in).filter(|logged| logged.at_ms < shut_ms);
    let steps = plan.steps().filter(|step| match &step.verb {
        Verb::AddUser(add) => add.user == out,
        Verb::EnableUser(enable) => enable.user == out,
        _ => false,
    });
    before.count() == steps.count()
}
