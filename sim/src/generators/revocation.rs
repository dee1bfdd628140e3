//! Adds a revocation to the generated plans that would otherwise have none, so that `revocation` judges their faults.

use super::generate::step;
use super::mixed::with_steps;
use super::sequences::pick;
use crate::plan::action::{Auth, CreateClient, Introspect, Revoke, StepAction, Token, Wait};
use crate::plan::{KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step};

const RNG_KEY: u64 = 1241;
const CLIENT: &str = "canary";
const TOKEN: &str = "canary-token";
/// In a plan with timed steps, the client is created when the cluster has formed, and before the first fault.
const FIRST_STEP_MS: u64 = 1_200;
const STEP_INTERVAL_MS: u64 = 200;

pub(crate) fn with_revocation(mut plan: Plan) -> Plan {
    let is_promise = plan.promise.is_some();
    let revokes = |step: &Step| {
        matches!(
            step.verb,
            StepAction::Revoke(_) | StepAction::Logout(_) | StepAction::EndSessions(_) | StepAction::DeleteClient(_)
        )
    };
    if !is_promise && (plan.patterns || plan.has_workload() || plan.steps().any(revokes)) {
        return plan;
    }

    let is_lasting = |node: &usize| plan.starts_first(*node) && plan.is_member(*node) && plan.is_in_healed_set(*node);
    let members = Vec::from_iter((0..plan.nodes.len()).filter(is_lasting));
    if members.is_empty() {
        return plan;
    }

    let rng = KeyedRng::new(plan.seed, RNG_KEY);
    let requests = requests(pick(rng.at(0), &members) as u64, pick(rng.at(1), &members) as u64);
    let is_timed = |entry: &PlanEntry| matches!(&entry.what, PlanItem::Step(step) if step.at.is_some());
    if !is_promise && plan.acts.iter().all(is_timed) {
        let times_ms = (0..).map(|number| FIRST_STEP_MS + number * STEP_INTERVAL_MS);
        let steps = times_ms.zip(requests).map(|(at_ms, (node, action))| step(at_ms, node, action));
        return with_steps(plan, steps.collect());
    }

    // Expectations may count writes or rounds, so the requests follow them. A step with `at` may fail, and
    // starts at once if that time has passed.
    let past_ms = plan.steps().filter_map(|step| step.at).max().map_or(0, Span::ms);
    for (node, action) in requests {
        let pause = Step::new(None, NodeSelector::default(), Wait { span: Span::from_ms(STEP_INTERVAL_MS) }.into());
        let steps = [step(past_ms, node, action), pause];
        plan.acts.extend(steps.map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }));
    }
    plan
}

/// The requests with their nodes. `other` accepts the token first, so that a cached response would show.
fn requests(revoker: u64, other: u64) -> [(u64, StepAction); 5] {
    let create = CreateClient { client: CLIENT.into(), auth: Auth::ClientSecretPost, ..CreateClient::default() };
    let introspect = || Introspect { token: TOKEN.into(), by: None }.into();
    [
        (revoker, create.into()),
        (revoker, Token { token: TOKEN.into(), client: CLIENT.into(), scope: None }.into()),
        (other, introspect()),
        (revoker, Revoke { token: TOKEN.into() }.into()),
        (other, introspect()),
    ]
}
