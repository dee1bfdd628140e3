//! Cases for the invariants of a run itself, whose wrong input is a plan that cannot succeed.

use symbolon_sim::modes::core_mode;
use symbolon_sim::plan::{Plan, Span};

use super::{Input, Violated, plan};

fn run(plan: &Plan) -> Violated {
    core_mode::run(plan).failure.map(|failure| failure.check)
}

pub(super) fn unmet_expectation(input: Input) -> Violated {
    let is_ready = input == Input::Correct;
    run(&plan(&format!("expect = [{{ on = 'n1', ready = {is_ready} }}]")))
}

pub(super) fn step_that_is_not_rejected(input: Input) -> Violated {
    let is_refused = input == Input::Wrong;
    run(&plan(&format!("step = [{{ on = 'n1', do = {{ create-client = 'shop' }}, refused = {is_refused} }}]")))
}

/// The workload's model does not learn of a revocation by a step, so it expects the session to stay valid.
pub(super) fn session_ended_outside_the_model(input: Input) -> Violated {
    let user = if input == Input::Wrong { "jan" } else { "jana" };
    run(&plan(&format!(
        "step = [
            {{ on = 'n1', do = {{ perform = 'populate' }} }},
            {{ on = 'n1', do = {{ perform = 'sign-in', user = 'jan' }} }},
            {{ on = 'n1', do = {{ end-sessions = '{user}' }} }},
        ]"
    )))
}

pub(super) fn member_added_outside_the_model(input: Input) -> Violated {
    let user = if input == Input::Wrong { "mara" } else { "rene" };
    run(&plan(&format!(
        "step = [
            {{ on = 'n1', do = {{ perform = 'connect-accounts' }} }},
            {{ on = 'n1', do = {{ edit = {{ 'users/{user}/groups/crew' = true }} }} }},
            {{ do = {{ wait = '5s' }} }},
        ]"
    )))
}

/// The variant chooses to disable rene.
pub(super) fn user_enabled_outside_the_model(input: Input) -> Violated {
    let disabled = input == Input::Correct;
    run(&plan(&format!(
        "step = [
            {{ on = 'n1', do = {{ perform = 'connect-accounts' }} }},
            {{ on = 'n1', do = {{ perform = 'restrict-duplicate', variant = 2 }} }},
            {{ on = 'n1', do = {{ edit = {{ 'users/rene/disabled' = {disabled} }} }} }},
            {{ do = {{ wait = '5s' }} }},
        ]"
    )))
}

pub(super) fn node_that_cannot_start(input: Input) -> Violated {
    let mut plan = plan("");
    if input == Input::Wrong {
        plan.gossip.round_timeout = Some(Span(std::time::Duration::ZERO));
    }
    run(&plan)
}
