//! Checks that an ended session is rejected on every node, and that any other session is accepted on every node.
//! Ending all sessions of a user ends those that were opened earlier on any node. A user cannot sign in on a node
//! that has disabled or deleted that user.

use anyhow::{Result, bail};
use symbolon_core::testkit::PASSWORD;

use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::client::api::Session;
use crate::client::{Call, CallResult};
use crate::environment::FILE_PASSWORD;
use crate::observation::Moment;
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "sessions",
    statement: "Once nodes agree, every node rejects an ended session and accepts any other.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(SessionCheck)),
    only_in: None,
};

struct SessionCheck;

impl Check for SessionCheck {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let Some((user, _)) = opened_session(last) else { return Ok(()) };
        let block = log.durable_on(moment.node).rfind(|logged| logged.blocked_user() == Some(user));
        match block.map(|block| block.at_ms).filter(|blocked_ms| *blocked_ms < last.asked_ms) {
            Some(blocked_ms) if !is_added_or_enabled(moment, user) => {
                bail!("user {user} signed in after being disabled or deleted on this node at {blocked_ms} ms")
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let must_stay_open = end.converged_ms.is_some() && keeps_sessions(end.plan);
        // An uninvited node forms its own cluster, so no other node knows its sessions.
        for logged in log.calls().filter(|logged| end.plan.is_member(logged.node)) {
            let Some((user, session)) = opened_session(logged) else { continue };
            let at_ms = logged.at_ms;
            match log.calls().find(|later| ends_session(end.plan, later, logged, user, session)) {
                Some(ending) => {
                    let is_replicated = log.is_replicated(end, ending.node);
                    if let Some(node_name) = end.find_node(|state| is_replicated && state.accepts_session(session)) {
                        let origin = end.name(ending.node);
                        bail!(
                            "{origin} ended the session that user {user} started at {at_ms} ms, \
                             but {node_name} still accepts it"
                        );
                    }
                }
                None => {
                    if let Some(node_name) = end.find_node(|state| must_stay_open && !state.accepts_session(session))
                    {
                        bail!(
                            "the session that user {user} started at {at_ms} ms was never ended, but {node_name} rejects it"
                        );
                    }
                }
            }
        }
        Ok(())
    }
}

/// The session that a call opened, and its user.
fn opened_session(logged: &LoggedCall) -> Option<(&str, &Session)> {
    match &logged.heard {
        CallResult::Session(session) => Some((logged.call.signed_in_user()?, session)),
        _ => None,
    }
}

/// Whether a call ended the session that `opening` opened for this user.
fn ends_session(plan: &Plan, logged: &LoggedCall, opening: &LoggedCall, user: &str, session: &Session) -> bool {
    match &logged.call {
        Call::Logout(_) => logged.is_logout_of(session),
        Call::EndEverything => opening.at_ms < logged.asked_ms,
        Call::SetPassword { password, .. } if may_be_current_password(plan, password) => false,
        other => other.ends_sessions_of() == Some(user) && opening.at_ms < logged.asked_ms,
    }
}

/// Whether a user may already have the password that a step sets. Setting it again ends no session.
fn may_be_current_password(plan: &Plan, password: &str) -> bool {
    let sets = |action: &StepAction| match action {
        StepAction::AddUser(add) => add.password.as_deref() == Some(password),
        StepAction::SetPassword(set) => set.password == password,
        StepAction::UseLink(used) => used.password == password,
        _ => false,
    };
    [PASSWORD, FILE_PASSWORD].contains(&password) || plan.steps().filter(|step| sets(&step.verb)).count() > 1
}

/// Whether a step that has begun adds this user, or enables them again.
fn is_added_or_enabled(moment: Moment<'_>, user: &str) -> bool {
    let mut begun = moment.plan.steps().filter(|step| step.at.is_none_or(|at| at.ms() <= moment.at_ms));
    begun.any(|step| match &step.verb {
        StepAction::EnableUser(enable) => enable.user == user,
        StepAction::AddUser(add) => add.user == user,
        _ => false,
    })
}

/// Whether no step of the plan can end a session, so that all sessions have to stay open.
fn keeps_sessions(plan: &Plan) -> bool {
    // A call that got no response may still have taken effect. Accepting a clock may also end all sessions.
    let ends = |action: &StepAction| {
        matches!(action, StepAction::Logout(_) | StepAction::EndSessions(_) | StepAction::EndEverything(_))
            || matches!(action, StepAction::SetPassword(_) | StepAction::DisableUser(_) | StepAction::DeleteUser(_))
            || matches!(action, StepAction::UseLink(_) | StepAction::AddFactor(_))
            || matches!(action, StepAction::AcceptClock(_) | StepAction::StepClock(_) | StepAction::FreezeClock(_))
            || matches!(action, StepAction::BootClock(_) | StepAction::SkipTime(_))
            || action.loses_data()
    };
    plan.heals.is_empty() && !plan.steps().any(|step| ends(&step.verb))
}
