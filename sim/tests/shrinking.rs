//! Tests that a shrunk scenario still fails for its original reason, and not because its expectation has become
//! impossible to meet, and that the result is repeatable and easy to read.

use symbolon_engine::shrink::{Limit, ShrinkLimits, shrink};
use symbolon_engine::{RunMode, World as _};
use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::plan::Plan;
use symbolon_sim::simulation::SimulationMode;

/// The beginning of each plan: all nodes know the client `shop` and its token `t`.
const SETUP: &str = r#"story = "s"
nodes = 3
[[expect]]
within = "10s"
ready = true
[[step]]
on = "n1"
do = { create-client = "shop", auth = "client_secret_post" }
[[step]]
on = "n1"
do = { token = "t", client = "shop" }
[[expect]]
within = "5s"
token = { id = "t", is = "active" }
"#;

const INACTIVE_ON_N3: &str = "[[expect]]\nwithin = \"1s\"\non = \"n3\"\ntoken = { id = \"t\", is = \"inactive\" }\n";
const ISOLATE_N3: &str = r#"partition = [["n1", "n2"], ["n3"]]"#;

/// Shrinks a plan with these steps on n1 and a last act, and returns the actions that remain after those of [`SETUP`].
fn actions_after_shrink(steps: &[&str], last: &str) -> Vec<&'static str> {
    let steps: String = steps.iter().map(|step| format!("[[step]]\non = \"n1\"\ndo = {{ {step} }}\n")).collect();
    let plan = Plan::parse("p.toml", &format!("{SETUP}{steps}{last}")).expect("the plan is valid");
    let shrunk = shrink(&SimulationMode::Core.with_mutant(None), &plan, ShrinkLimits::QUICK).expect("the plan fails");
    assert!(!shrunk.plan.forgiving, "a lenient plan could skip the steps that it keeps");
    let actions = shrunk.plan.steps().map(|step| step.verb.key());
    actions.filter(|action| !["create-client", "token"].contains(action)).collect()
}

#[test]
fn the_revocation_and_the_fault_that_delays_it_are_kept() {
    let steps = ["define-scope = \"unrelated\"", ISOLATE_N3, "token = \"u\", client = \"shop\"", "revoke = \"t\""];
    assert_eq!(actions_after_shrink(&steps, INACTIVE_ON_N3), ["partition", "revoke"]);
}

#[test]
fn a_step_that_ends_a_token_through_its_client_is_kept() {
    assert_eq!(
        actions_after_shrink(&[ISOLATE_N3, "delete-client = \"shop\""], INACTIVE_ON_N3),
        ["partition", "delete-client"]
    );
}

#[test]
fn the_fault_is_not_replaced_by_a_lack_of_time() {
    let steps = [ISOLATE_N3, "define-scope = \"read\"", "wait = \"2s\""];
    let at_once = "[[expect]]\non = \"n3\"\nscope = { id = \"read\", is = \"visible\" }\n";
    assert_eq!(actions_after_shrink(&steps, at_once), ["partition", "define-scope", "wait"]);
}

#[test]
fn a_failure_to_converge_keeps_its_fault() {
    let steps = [ISOLATE_N3, "define-scope = \"read\"", "wait = \"2s\""];
    assert!(actions_after_shrink(&steps, "[[expect]]\nconverged = true\n").contains(&"partition"));
}

#[test]
fn the_reason_for_an_expected_refusal_is_kept() {
    let refused = "[[step]]\non = \"n3\"\nrefused = true\ndo = { token = \"u\", client = \"shop\" }\n";
    let steps = [ISOLATE_N3, "delete-client = \"shop\"", "wait = \"1s\""];
    assert_eq!(actions_after_shrink(&steps, refused), ["partition", "delete-client", "wait"]);
}

#[test]
fn shrinking_that_reaches_its_limit_of_events_is_repeatable() {
    let world = SimulationMode::Core.with_mutant(Some(ActiveMutant::GiveUpOnPeers));
    let plan = world.draw(18);
    let events = world.run(&plan, RunMode::Plain).counts.events;
    let shrink_within = |events| {
        let shrunk = shrink(&world, &plan, ShrinkLimits { events, ..ShrinkLimits::QUICK }).expect("the plan fails");
        assert_eq!(shrunk.limit, Some(Limit::Events(events)));
        (shrunk.runs, shrunk.plan.to_toml())
    };

    assert_eq!(shrink_within(events), (1, plan.to_toml()), "the first run uses up this limit");

    let (runs, text) = shrink_within(5 * events);
    assert!(runs > 1 && text != plan.to_toml());
    assert_eq!(shrink_within(5 * events), (runs, text));
}

#[test]
fn shrunk_seed_has_round_times_and_no_needless_options() {
    let world = SimulationMode::Core.with_mutant(Some(ActiveMutant::GiveUpOnPeers));
    let plan = world.draw(18);
    let shrunk = shrink(&world, &plan, world.bound()).expect("the plan fails").plan;

    for needless in ["wait-permille", "auth ="] {
        assert!(plan.to_toml().contains(needless) && !shrunk.to_toml().contains(needless), "{}", shrunk.to_toml());
    }
    let mut times = shrunk.steps().filter_map(|step| step.at).chain([shrunk.until]);
    assert!(times.all(|time| time.ms().is_multiple_of(1_000)), "{}", shrunk.to_toml());
}
