//! A session that was ended stays ended on every node, and a session that nobody ended is accepted everywhere. Ending
//! all sessions of a user ends those that were opened before, on any node. Nobody can sign in on a node that has
//! disabled or deleted them.

use symbolon_core::testkit::PASSWORD;

use super::{Check, End, Log, Logged, Moment, Result, bail};
use crate::plan::{Plan, Verb};
use crate::worlds::simulated::FILE_PASSWORD;
use crate::worlds::{Call, Heard, Session};

pub(super) struct Sessions;

impl Check for Sessions {
    fn heard(&mut self, moment: Moment<'_>, last: &Logged, log: &Log) -> Result<()> {
        let Some((user, _)) = opened(last) else { return Ok(()) };
        let shut = log.kept_by(moment.node).rfind(|logged| logged.shuts_out() == Some(user));
        match shut.map(|shut| shut.at_ms).filter(|shut_ms| *shut_ms < last.asked_ms) {
            Some(shut_ms) if !is_let_in(moment.plan, user) => {
                bail!("user {user} signed in after being disabled or deleted on this node at {shut_ms} ms")
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        let is_calm = end.converged_ms.is_some() && is_calm(end.plan);
        // A node that nobody invited is a cluster of its own, and no other node knows its sessions.
        for logged in log.calls().filter(|logged| end.plan.invites(logged.node)) {
            let Some((user, session)) = opened(logged) else { continue };
            let at_ms = logged.at_ms;
            match log.calls().find(|later| ends(end.plan, later, logged, user, session)) {
                Some(ending) => {
                    let is_known = log.is_known(end, ending.node);
                    if let Some(here) = end.find(|one| is_known && one.opens(session)) {
                        let there = end.name(ending.node);
                        bail!(
                            "{there} ended the session that user {user} started at {at_ms} ms, \
                             but {here} still accepts it"
                        );
                    }
                }
                None => {
                    if let Some(here) = end.find(|one| is_calm && !one.opens(session)) {
                        bail!(
                            "the session that user {user} started at {at_ms} ms was never ended, but {here} rejects it"
                        );
                    }
                }
            }
        }
        Ok(())
    }
}

/// The session that a call opened, and its user.
fn opened(logged: &Logged) -> Option<(&str, &Session)> {
    match &logged.heard {
        Heard::Session(session) => Some((logged.call.signs_in()?, session)),
        _ => None,
    }
}

/// Whether a call ended the session that `opening` opened for this user.
fn ends(plan: &Plan, logged: &Logged, opening: &Logged, user: &str, session: &Session) -> bool {
    match &logged.call {
        Call::Logout(_) => logged.signs_out(session),
        Call::EndEverything => opening.at_ms < logged.asked_ms,
        Call::SetPassword { password, .. } if may_be_current(plan, password) => false,
        other => other.ends_sessions_of() == Some(user) && opening.at_ms < logged.asked_ms,
    }
}

/// Whether a user may already have the password that a step sets. Setting it again ends no session.
fn may_be_current(plan: &Plan, password: &str) -> bool {
    let sets = |verb: &Verb| match verb {
        Verb::AddUser(add) => add.password.as_deref() == Some(password),
        Verb::SetPassword(set) => set.password == password,
        Verb::UseLink(used) => used.password == password,
        _ => false,
    };
    [PASSWORD, FILE_PASSWORD].contains(&password) || plan.steps().filter(|step| sets(&step.verb)).count() > 1
}

/// Whether a step of the plan adds this user, or enables them again.
fn is_let_in(plan: &Plan, user: &str) -> bool {
    plan.steps().any(|step| match &step.verb {
        Verb::EnableUser(enable) => enable.user == user,
        Verb::AddUser(add) => add.user == user,
        _ => false,
    })
}

/// Whether no step of the plan can end a session, so that all sessions have to stay open.
fn is_calm(plan: &Plan) -> bool {
    // A call without an answer may have been carried out all the same. When an operator confirms a clock, that may end all sessions.
    let ends = |verb: &Verb| {
        matches!(verb, Verb::Logout(_) | Verb::EndSessions(_) | Verb::EndEverything(_))
            || matches!(verb, Verb::SetPassword(_) | Verb::DisableUser(_) | Verb::DeleteUser(_))
            || matches!(verb, Verb::UseLink(_) | Verb::AddFactor(_))
            || matches!(verb, Verb::AcceptClock(_) | Verb::StepClock(_) | Verb::FreezeClock(_))
            || matches!(verb, Verb::BootClock(_) | Verb::SkipTime(_))
            || verb.loses_data()
    };
    plan.heals.is_empty() && !plan.steps().any(|step| ends(&step.verb))
}
