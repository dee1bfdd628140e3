//! An app that has to ask for consent gets no code before the person has allowed it on some node. A withdrawn consent
//! is gone on every node. A person who withdrew nothing is not asked again.

use std::collections::BTreeMap;

use super::peace::keeps_access;
use super::{Check, End, Log, Logged, Moment, Result, bail};
use crate::plan::verb::Authorize;
use crate::plan::{Plan, Step, Verb};
use crate::worlds::Call;

/// A person may still be on the way through the pages this long after their step began.
const PATIENCE_MS: u64 = 5_000;

pub(super) struct Consents;

impl Check for Consents {
    fn heard(&mut self, moment: Moment<'_>, last: &Logged, _: &Log) -> Result<()> {
        let Call::Authorize { how, .. } = &last.call else { return Ok(()) };
        let allows = |step: &Step| {
            let is_past = step.at.is_none_or(|at| at.ms() <= moment.at_ms);
            is_past && matches!(&step.verb, Verb::Authorize(one) if one.allows && one.client == how.client)
        };
        if how.allows || !asks(moment.plan, how) || moment.plan.steps().any(allows) {
            return Ok(());
        }
        bail!("client {} received code {} without the user's consent", how.client, how.code)
    }

    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        // The consents that people gave, each by the plan's name of the code that the app got with it.
        let mut allowed = BTreeMap::new();
        for logged in log.calls() {
            if let Call::Authorize { client, session, how } = &logged.call
                && how.allows
                && asks(end.plan, how)
            {
                allowed.insert(how.code.as_str(), (logged, client, session));
            }
        }
        for logged in log.calls().filter(|logged| log.is_known(end, logged.node)) {
            let Call::TakeBack { client, session } = &logged.call else { continue };
            let user = log.user(session).unwrap_or_default();
            let is_before = |code: &str| allowed.get(code).is_some_and(|(given, ..)| given.at_ms < logged.asked_ms);
            let holds = end.find(|one| one.view.consent(user, client).is_some());
            if let Some(here) = holds.filter(|_| !may_be_allowed_since(end.plan, logged.asked_ms, is_before)) {
                let there = end.name(logged.node);
                bail!("{user} revoked consent on {there}, but {here} still treats it as granted");
            }
        }
        for (code, (logged, client, session)) in allowed {
            let user = log.user(session).unwrap_or_default();
            let is_kept = log.is_known(end, logged.node) && keeps_access(end.plan, code);
            if let Some(here) = end.find(|one| is_kept && one.view.consent(user, &client.id).is_none()) {
                bail!("{user} gave consent for code {code}, but {here} asks for it again");
            }
        }
        Ok(())
    }
}

/// Whether the app that this code is for has to ask for consent.
fn asks(plan: &Plan, how: &Authorize) -> bool {
    let is_it =
        |verb: &Verb| matches!(verb, Verb::CreateClient(create) if create.client == how.client && create.asks);
    plan.steps().any(|step| is_it(&step.verb))
}

/// Whether anybody may have given a consent after this time. `is_before` tells whether the consent for a code is older.
fn may_be_allowed_since(plan: &Plan, since_ms: u64, is_before: impl Fn(&str) -> bool) -> bool {
    plan.steps().any(|step| match &step.verb {
        Verb::Authorize(how) if how.allows && !is_before(&how.code) => {
            step.at.is_none_or(|at| at.ms() + PATIENCE_MS > since_ms)
        }
        _ => false,
    })
}
