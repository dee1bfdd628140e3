//! Tests the simulator's core mode, which runs replicas without HTTP: seeds pass all checks, runs are deterministic,
//! injected bugs (mutants) are detected, and failing plans shrink.

use std::cell::Cell;
use std::process::Command;

use symbolon_engine::World as _;
use symbolon_engine::shrink::{Limit, ShrinkLimits, shrink, shrink_with};
use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::generators::generate;
use symbolon_sim::modes::core_mode::{run, run_with_mutant};
use symbolon_sim::plan::{Plan, PlanItem};
use symbolon_sim::simulation::SimulationMode;

use crate::common::sample::sample_or_full;

/// Few enough seeds for a developer who waits. `symbolon-sim fuzz` runs more.
const SEEDS: u64 = 25;

#[test]
fn the_first_seeds_pass_all_checks() {
    for seed in 0..sample_or_full(10, SEEDS) {
        let verdict = run(&generate(seed));
        assert_eq!(verdict.failure, None, "symbolon-sim replay {seed}");
    }
}

#[test]
fn generated_plans_have_the_expected_size() {
    let plans: Vec<Plan> = (0..200).map(generate).collect();
    let calls = |plan: &Plan| plan.steps().filter(|step| !step.verb.is_fault()).count();
    assert!(plans.iter().all(|plan| calls(plan) >= 60));
    let faults: usize = plans.iter().map(|plan| plan.acts.len() - calls(plan)).sum();
    assert!(faults >= 6 * plans.len(), "{faults} faults in {} plans", plans.len());
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    for seed in 0..sample_or_full(2, 5) {
        let plan = generate(seed);
        assert_eq!(run(&plan).trace, run(&plan).trace, "seed {seed}");
    }
}

#[test]
fn another_process_gives_the_same_trace() {
    let tell = || {
        let output = Command::new(env!("CARGO_BIN_EXE_symbolon-sim")).args(["replay", "3"]).output();
        let output = String::from_utf8(output.expect("the command runs").stdout).expect("the output is text");
        output.lines().find(|line| line.starts_with("trace ")).expect("the output contains the trace").to_owned()
    };
    let plan = SimulationMode::Core.with_mutant(None).draw(3);
    let here = data_encoding::HEXLOWER.encode(&run(&plan).trace[..8]);
    assert_eq!(tell(), tell());
    assert_eq!(tell(), format!("trace {here}"));
}

#[test]
fn mutants_are_detected_in_core_mode() {
    for planted in [ActiveMutant::SendBeforeDurable, ActiveMutant::LoseWrites, ActiveMutant::RewindEntropy] {
        let found = (0..400).find_map(|seed| run_with_mutant(&generate(seed), Some(planted)).failure);
        let found = found.unwrap_or_else(|| panic!("nothing found {planted:?}"));
        assert_ne!(found.check, "panic", "{planted:?}: {}", found.what);
    }
}

#[test]
fn plan_round_trips_through_toml() {
    for seed in 0..50 {
        let plan = generate(seed);
        let text = plan.to_toml();
        let mut read = Plan::parse("plan.toml", &text).unwrap_or_else(|error| panic!("{error}\n{text}"));
        read.acts.iter_mut().for_each(|act| act.line = 0);
        assert_eq!(read, plan);
        assert!(read.acts.iter().all(|act| matches!(act.what, PlanItem::Step(_))));
    }
}

#[test]
fn passing_plan_is_not_shrunk() {
    assert!(shrink(&SimulationMode::Core.with_mutant(None), &generate(3), ShrinkLimits::QUICK).is_none());
}

/// A step fails because its node is down. A lenient plan would skip it and pass.
const NODE_DOWN_PLAN: &str = r#"
story = "A step fails."
nodes = 3
[[step]]
at = "1s"
on = "n1"
do = { create-client = "shop" }
[[step]]
on = "n2"
do = { kill = true }
[[step]]
on = "n2"
do = { define-scope = "read" }
"#;

#[test]
fn a_plan_that_fails_at_a_step_is_shrunk_to_one_that_does() {
    let plan = Plan::parse("down.toml", NODE_DOWN_PLAN).expect("it is a plan");
    let shrunk = shrink(&SimulationMode::Core.with_mutant(None), &plan, ShrinkLimits::QUICK).expect("it fails");
    assert_eq!(shrunk.plan.acts.len(), 2, "{}", shrunk.plan.to_toml());
    let written = Plan::parse("least.toml", &shrunk.plan.to_toml()).expect("it is a plan");
    assert_eq!(run(&written).failure.map(|failure| failure.check), Some("step"));
}

#[test]
fn shrinking_stops_at_its_limit_and_reports_it() {
    let plan = generate(1);
    let evaluate = |plan: &Plan| run_with_mutant(plan, Some(ActiveMutant::LoseWrites)).failure;
    let bounded = |bound| shrink_with(&plan, bound, evaluate).expect("a disk that loses writes is noticed");
    let runs = bounded(ShrinkLimits { runs: 5, ..ShrinkLimits::QUICK });
    assert_eq!((runs.runs, runs.limit), (5, Some(Limit::Runs(5))));
    let tried = Cell::new(0);
    let whole = shrink_with(&plan, ShrinkLimits::QUICK, |plan| {
        tried.set(tried.get() + 1);
        evaluate(plan).filter(|_| !plan.acts.is_empty())
    });
    let whole = whole.expect("the plan fails");
    assert_eq!((whole.plan.acts.len(), whole.limit, whole.runs), (1, None, tried.get()));
}

#[test]
fn the_command_reports_the_limit_that_ended_shrinking() {
    let shrink = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        let output = command.args(["shrink", "1", "--bug", "lose-writes"]).args(arguments).output();
        String::from_utf8(output.expect("the command runs").stderr).expect("the output is text")
    };
    assert!(shrink(&["--shrink-runs", "3"]).contains("in 3 runs (may not be minimal: reached the limit of 3 runs)"));
}

#[cfg(not(feature = "mutants"))]
#[test]
fn build_without_mutants_prints_how_to_enable_them() {
    for arguments in [&["mutants"][..], &["replay", "1", "--bug", "tombstones-kept"]] {
        let output =
            Command::new(env!("CARGO_BIN_EXE_symbolon-sim")).args(arguments).output().expect("the command runs");
        let said = String::from_utf8(output.stderr).expect("the output is text");
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {said}");
        assert!(said.contains("--features mutants"), "{arguments:?}: {said}");
    }
}
