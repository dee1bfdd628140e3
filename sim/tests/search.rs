//! Tests guided search on Symbolon: its plans are valid and pass, recording coverage changes no run, and each failure
//! replays from its file in a fresh process.

use std::process::Command;

use serde_json::Value;
use symbolon_engine::search::{Branch, Explorer};
use symbolon_engine::{KeyedRng, RunMode, World as _};
use symbolon_sim::plan::{Plan, PlanItem};
use symbolon_sim::simulation::SimulationMode;

const SCENARIO: &str = r#"
story = "A client reaches the other node."
nodes = 2
start = "acquainted"

[[expect]]
within = "5s"
ready = true

[[step]]
on = "n1"
do = { create-client = "shop" }

[[expect]]
within = "5s"
client = { id = "shop", is = "visible" }
"#;

/// Runs the simulator, and returns its exit code and its lines of JSON.
fn simulator(arguments: &[&str]) -> (Option<i32>, Vec<Value>) {
    let output = Command::new(env!("CARGO_BIN_EXE_symbolon-sim")).args(arguments).output().expect("it runs");
    let text = String::from_utf8(output.stdout).expect("the output is text");
    (output.status.code(), text.lines().flat_map(serde_json::from_str).collect())
}

fn assert_round_trips(plan: &Plan) {
    let text = plan.to_toml();
    let read = Plan::parse("plan.toml", &text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    assert!(read.steps().eq(plan.steps()) && read.to_toml() == text, "{text}");
}

#[test]
fn a_failure_replays_from_its_file_in_a_fresh_process() {
    for (world, bug) in [("core", "lose-writes"), ("turmoil", "panic-in-task")] {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let keep = dir.path().to_str().expect("the path is text");
        let mode = ["--world", world, "--bug", bug, "--json"];
        let search = ["search", "--jobs", "1", "--runs", "30", "--shrink-runs", "2", "--keep", keep];
        let (code, lines) = simulator(&[&search[..], &mode].concat());
        let found = &lines[0];
        assert_eq!((code, &found["reproduced"]), (Some(1), &Value::Bool(true)), "{lines:?}");
        let (_, replayed) = simulator(&["replay", found["kept"].as_str().expect("a file"), "--json"]);
        for field in ["check", "at_ms", "what"] {
            assert_eq!(replayed[0]["failed"][field], found[field], "{world}");
        }
    }
}

#[test]
fn candidates_and_their_branches_are_valid_in_their_mode() {
    for world in [SimulationMode::Core, SimulationMode::Turmoil].map(|world| world.with_mutant(None)) {
        for turn in 0..13 {
            let rng = KeyedRng::new(turn, 0);
            let plan = world.candidate(turn, rng);
            let branch = world.branch(&Branch::new(&plan, 0, &[], rng)).expect("every plan has branches");
            for plan in [plan, branch] {
                assert_round_trips(&plan);
                assert_eq!(world.unsupported("plan.toml", &plan), None);
            }
        }
    }
}

#[test]
fn a_branch_repeats_its_run_up_to_the_branch_and_passes() {
    let world = SimulationMode::Core.with_mutant(None);
    let plan = world.candidate(0, KeyedRng::new(1, 0));
    let exploration = world.explore(&plan);
    assert_eq!(exploration.verdict.trace, world.run(&plan, RunMode::Plain).trace);
    let at_ms = plan.until.ms() / 2;
    let early = |points: Vec<(u64, u64)>| points.into_iter().filter(|point| point.1 < at_ms).collect::<Vec<_>>();
    let mut departures = 0;
    for number in 0..4 {
        let from = Branch::new(&plan, at_ms, exploration.crash_points(), KeyedRng::new(number, 0));
        let branch = world.branch(&from).expect("every plan has branches");
        assert_round_trips(&branch);
        let branched = world.explore(&branch);
        assert_eq!(branched.verdict.failure, None);
        assert_eq!(early(branched.points().collect()), early(exploration.points().collect()));
        departures += usize::from(branched.verdict.trace != exploration.verdict.trace);
    }
    assert!(departures > 0 && !early(exploration.points().collect()).is_empty());
}

#[test]
fn branches_of_a_scenario_keep_its_steps_and_drop_its_expectations() {
    let (world, scenario) =
        (SimulationMode::Core.with_mutant(None), Plan::parse("plan.toml", SCENARIO).expect("a valid scenario"));
    let mut explorer = Explorer::from_scenario(&world, 0, scenario.clone());
    let mut with_faults = 0;
    for _ in 0..8 {
        let (plan, verdict) = explorer.run_next();
        assert_eq!(verdict.failure, None, "{}", plan.to_toml());
        assert_round_trips(&plan);
        assert!(scenario.steps().all(|step| plan.steps().any(|kept| kept == step)));
        if plan.steps().any(|step| step.verb.is_fault()) {
            with_faults += 1;
            assert!(plan.acts.iter().all(|act| matches!(act.what, PlanItem::Step(_))));
        }
    }
    assert!(with_faults > 0);
}
