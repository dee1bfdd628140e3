//! The `good-links` check: a valid password link works on every node that is up to date. A link is valid while it is
//! unused and neither its owner's account nor its creator's has changed since it was created.

use anyhow::{Result, bail};

use super::disruptions::{has_no_disruptions, link_owner, session_user};
use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::client::{Call, CallResult, PasswordLinkCall};
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "good-links",
    statement: "A valid password link works on every node that is up to date.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(ValidLinkCheck)),
    only_in: None,
};

struct ValidLinkCheck;

impl Check for ValidLinkCheck {
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        if end.converged_ms.is_none() || !has_no_disruptions(end.plan) {
            return Ok(());
        }
        for creation in log.calls() {
            let Call::PasswordLink(PasswordLinkCall::Make { maker, .. }) = &creation.call else { continue };
            let CallResult::Link(link) = &creation.heard else { continue };
            let is_valid = had_all_changes(end.plan, log, creation, [&link.user, maker]);
            if let Some(node_name) = end.find_node(|state| is_valid && !state.accepts_link(link)) {
                let name = &link.name;
                bail!("{node_name} rejects link {name}, which was neither used nor revoked");
            }
        }
        Ok(())
    }
}

/// Whether the node that made a link had received every change that the plan makes to the link's owner and creator.
fn had_all_changes(plan: &Plan, log: &CallLog, creation: &LoggedCall, users: [&str; 2]) -> bool {
    let is_known = |logged: &&LoggedCall| {
        let user = match &logged.call {
            // It does not matter which node added the user: a node that makes a link for a user already has that user.
            Call::AddUser { user, .. } => Some(user.as_str()),
            Call::SetDisabled { user, .. } if logged.node == creation.node => Some(user.as_str()),
            other => other.ends_sessions_of().filter(|_| logged.node == creation.node),
        };
        user.is_some_and(|user| users.contains(&user)) && logged.at_ms < creation.asked_ms
    };
    let steps = plan.steps().filter(|step| affected_user(plan, &step.verb).is_some_and(|user| users.contains(&user)));
    log.calls().filter(is_known).count() == steps.count()
}

/// The user whose links this step may end: links to their account, and links that they made as an administrator.
fn affected_user<'p>(plan: &'p Plan, action: &'p StepAction) -> Option<&'p str> {
    match action {
        StepAction::AddUser(add) => Some(&add.user),
        StepAction::SetPassword(set) => Some(&set.user),
        StepAction::DisableUser(disable) => Some(&disable.user),
        StepAction::EnableUser(enable) => Some(&enable.user),
        StepAction::DeleteUser(delete) => Some(&delete.user),
        StepAction::EndSessions(end) => Some(&end.user),
        StepAction::UseLink(use_link) => link_owner(plan, &use_link.link),
        StepAction::AddFactor(add) => session_user(plan, &add.session),
        _ => None,
    }
}
