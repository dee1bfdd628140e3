//! The `void-links` check: a password link is invalid once its user has been disabled or deleted, even if the user is
//! later enabled again. It is also invalid once the administrator who created it has been disabled or deleted.

use anyhow::{Result, bail};

use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::client::{Call, CallResult, PasswordLink, PasswordLinkCall};
use crate::observation::Moment;
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "void-links",
    statement: "A password link stays invalid once its user or its creator has been disabled or deleted.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(RevokedLinkCheck)),
    only_in: None,
};

struct RevokedLinkCheck;

impl Check for RevokedLinkCheck {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let Some(link) = last.used_link() else { return Ok(()) };
        let mut created = created_links(log).filter(|(_, created, _)| created.value == link.value);
        let is_known = |block: &LoggedCall| {
            let is_kept = !log.has_lost_disk_since(moment.node, block.asked_ms);
            block.node == moment.node && block.at_ms < last.asked_ms && is_kept
        };
        match created.next().and_then(|created| revocation_reason(moment.plan, log, created, is_known)) {
            Some(reason) => bail!("link {} set a password, although {reason} earlier on this node", link.name),
            None => Ok(()),
        }
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        for created in created_links(log) {
            let Some(reason) = revocation_reason(end.plan, log, created, |block| log.is_replicated(end, block.node))
            else {
                continue;
            };
            if let Some(node_name) = end.find_node(|state| state.accepts_password_link(created.1)) {
                bail!("{node_name} still accepts link {}, although {reason}", created.1.name);
            }
        }
        Ok(())
    }
}

/// A password link, with the call and the administrator that created it.
type CreatedLink<'a> = (&'a LoggedCall, &'a PasswordLink, &'a str);

fn created_links(log: &CallLog) -> impl Iterator<Item = CreatedLink<'_>> {
    log.calls().filter_map(|logged| match (&logged.call, &logged.heard) {
        (Call::PasswordLink(PasswordLinkCall::Make { maker, .. }), CallResult::Link(link)) => {
            Some((logged, link, maker.as_str()))
        }
        _ => None,
    })
}

/// The reason why a link must be invalid on nodes that have learned of the calls that `is_known` selects.
fn revocation_reason(
    plan: &Plan,
    log: &CallLog,
    (created, link, maker): CreatedLink<'_>,
    is_known: impl Fn(&LoggedCall) -> bool,
) -> Option<String> {
    log.calls().filter(|block| is_known(block)).find_map(|block| {
        let user = block.blocked_user()?;
        let is_owner = user == link.user && created.at_ms < block.asked_ms;
        let is_maker = user == maker && stays_blocked(plan, log, user, block.asked_ms);
        let role = if is_owner { "owner" } else { "creator" };
        (is_owner || is_maker).then(|| format!("its {role} {user} was disabled or deleted"))
    })
}

/// Whether a disabled or deleted user cannot have regained access since, because all steps that add or enable the
/// user completed earlier.
fn stays_blocked(plan: &Plan, log: &CallLog, blocked: &str, blocked_ms: u64) -> bool {
    let restores = |logged: &&LoggedCall| match &logged.call {
        Call::SetDisabled { user, disabled: false } | Call::AddUser { user, .. } => user == blocked,
        _ => false,
    };
    let before = log.calls().filter(restores).filter(|logged| logged.at_ms < blocked_ms);
    let steps = plan.steps().filter(|step| match &step.verb {
        StepAction::AddUser(add) => add.user == blocked,
        StepAction::EnableUser(enable) => enable.user == blocked,
        _ => false,
    });
    before.count() == steps.count()
}
