//! Checks consent. An app that requires consent gets no code until the user has granted it on some node. A revocation
//! applies on every node, and a user who has revoked nothing is not asked again.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use super::disruptions::keeps_access;
use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::client::Call;
use crate::observation::Moment;
use crate::plan::action::Authorize;
use crate::plan::{Plan, Step, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "consents",
    statement: "An app that requires consent gets a code only while the user's consent is in effect.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(ConsentCheck)),
    only_in: None,
};

/// A user may still be on the consent pages this long after the step began.
const MAX_CALL_MS: u64 = 5_000;

struct ConsentCheck;

impl Check for ConsentCheck {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        let Call::Authorize { how: authorize, .. } = &last.call else { return Ok(()) };
        let allows = |step: &Step| {
            let is_past = step.at.is_none_or(|at| at.ms() <= moment.at_ms);
            is_past
                && matches!(&step.verb, StepAction::Authorize(one) if one.allows && one.client == authorize.client)
        };
        if authorize.allows || !requires_consent(moment.plan, authorize) || moment.plan.steps().any(allows) {
            return Ok(());
        }
        bail!("client {} received code {} without the user's consent", authorize.client, authorize.code)
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        // The consents that users gave, keyed by the plan's name for the resulting code.
        let mut allowed = BTreeMap::new();
        for logged in log.calls() {
            if let Call::Authorize { client, session, how: authorize } = &logged.call
                && authorize.allows
                && requires_consent(end.plan, authorize)
            {
                allowed.insert(authorize.code.as_str(), (logged, client, session));
            }
        }
        for logged in log.calls().filter(|logged| log.is_replicated(end, logged.node)) {
            let Call::TakeBack { client, session } = &logged.call else { continue };
            let user = log.session_user(session).unwrap_or_default();
            let is_before = |code: &str| allowed.get(code).is_some_and(|(given, ..)| given.at_ms < logged.asked_ms);
            let stale_node = end.find_node(|one| one.view.consent(user, client).is_some());
            if let Some(node_name) =
                stale_node.filter(|_| !may_have_consented_since(end.plan, logged.asked_ms, is_before))
            {
                let origin = end.name(logged.node);
                bail!("{user} revoked consent on {origin}, but {node_name} still treats it as granted");
            }
        }
        for (code, (logged, client, session)) in allowed {
            let user = log.session_user(session).unwrap_or_default();
            let is_kept = log.is_replicated(end, logged.node) && keeps_access(end.plan, code);
            if let Some(node_name) = end.find_node(|one| is_kept && one.view.consent(user, &client.id).is_none()) {
                bail!("{user} gave consent for code {code}, but {node_name} asks for it again");
            }
        }
        Ok(())
    }
}

/// Whether the app that this code is for has to ask for consent.
fn requires_consent(plan: &Plan, authorize: &Authorize) -> bool {
    let is_match = |action: &StepAction| matches!(action, StepAction::CreateClient(create) if create.client == authorize.client && create.asks);
    plan.steps().any(|step| is_match(&step.verb))
}

/// Whether a user may have granted consent after this time. `is_before` returns whether the consent for a code is
/// older.
fn may_have_consented_since(plan: &Plan, since_ms: u64, is_before: impl Fn(&str) -> bool) -> bool {
    plan.steps().any(|step| match &step.verb {
        StepAction::Authorize(authorize) if authorize.allows && !is_before(&authorize.code) => {
            step.at.is_none_or(|at| at.ms() + MAX_CALL_MS > since_ms)
        }
        _ => false,
    })
}
