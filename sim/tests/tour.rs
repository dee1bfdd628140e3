//! Tests the example scenarios in `scenarios/tour`: the lab's scenario, and one that must fail as its description
//! states, and only because of its expectation.

mod example;
mod failing_seed;
mod lab;
mod strip;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use symbolon_engine::report::story::explain_failure;
use symbolon_engine::shrink::{ShrinkLimits, shrink};
use symbolon_sim::modes::core_mode;
use symbolon_sim::plan::{GossipSettings, NodeSelector, Plan, PlanItem};
use symbolon_sim::simulation::SimulationMode;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const GONE_TOO_EARLY: &str = "scenarios/tour/gone-too-early.toml";

fn read(file: &str) -> Plan {
    let text = std::fs::read_to_string(Path::new(ROOT).join(file)).expect("the file is there");
    Plan::parse(file, &text).unwrap_or_else(|error| panic!("{error}"))
}

fn symbolon_sim(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    command.current_dir(ROOT).args(arguments).output().expect("the command runs")
}

#[test]
fn every_scenario_of_the_tour_is_tested_here() {
    let files = std::fs::read_dir(Path::new(ROOT).join("scenarios/tour")).expect("the directory is there");
    let mut files: Vec<PathBuf> = files.map(|entry| entry.expect("it can be read").path()).collect();
    files.sort();
    assert_eq!(files.len(), 2, "{files:?}");
    assert!(files[1].ends_with("lab.toml"));
    assert!(files[0].ends_with(Path::new(GONE_TOO_EARLY).file_name().expect("it has a name")));
}

#[test]
fn tour_scenarios_use_default_timers_and_silent_loss() {
    for file in [GONE_TOO_EARLY, "scenarios/tour/lab.toml"] {
        let plan = read(file);
        assert_eq!((plan.gossip, plan.faults.silent), (GossipSettings::default(), 1000), "{file}");
    }
}

#[test]
fn expecting_an_unreplicated_deletion_fails() {
    let outcome = core_mode::run_with_history(&read(GONE_TOO_EARLY));
    let failure = outcome.failure.expect("the scenario fails on purpose");
    assert_eq!(failure.check, "expectation");
    assert!(
        failure.what.contains("expected client shop to be gone, but on n3 it is still present"),
        "{}",
        failure.what
    );
    let story = explain_failure(&outcome.history.expect("it was asked for"));
    let story: Vec<&str> = story.iter().map(|sentence| sentence.text.as_str()).collect();
    for words in ["partition n1 n2 | n3 n4", "n1: delete client shop", "n3 never receives", "dropped by a partition"]
    {
        assert!(story.iter().any(|sentence| sentence.contains(words)), "{words:?} is not in {story:#?}");
    }
}

#[test]
fn only_the_expectation_is_wrong() {
    let mut plan = read(GONE_TOO_EARLY);
    let Some(PlanItem::Expect(last)) = plan.acts.last_mut().map(|act| &mut act.what) else {
        panic!("the wrong promise comes last");
    };
    last.on = NodeSelector::Many(vec!["n1".into(), "n2".into()]);
    assert_eq!(core_mode::run(&plan).failure, None);
}

#[test]
fn tour_command_reports_and_renders_the_failure() {
    let page = Path::new(env!("CARGO_TARGET_TMPDIR")).join("tour.html");
    let output = symbolon_sim(&["replay", GONE_TOO_EARLY, "--html", &page.display().to_string()]);
    let outcome = String::from_utf8(output.stdout).expect("it prints text");
    assert_eq!(output.status.code(), Some(1), "{outcome}");
    let last = outcome.lines().last().expect("it prints something");
    assert!(last.starts_with("FAIL expectation at 5.") && last.contains("on n3 it is still present"), "{last}");
    assert!(outcome.contains(&page.display().to_string()), "{outcome}");
    let page = std::fs::read_to_string(page).expect("the page was written");
    assert!(page.contains("still present, after 2000 ms"));
}

#[test]
fn a_shrunk_plan_fails_at_the_expectation_that_failed_first() {
    let plan = read(GONE_TOO_EARLY);
    let shrunk = shrink(&SimulationMode::Core.with_mutant(None), &plan, ShrinkLimits::QUICK)
        .expect("the scenario fails on purpose");
    assert!(
        shrunk.failure.what.contains("expected client shop to be gone, but on n3 it is still present"),
        "{}",
        shrunk.failure.what
    );
    let acts: Vec<String> = shrunk.plan.acts.iter().map(title).collect();
    assert_eq!(acts, ["create public client shop", "partition n1 | n3", "delete client shop", "client shop is gone"]);
    let outcome = String::from_utf8(symbolon_sim(&["shrink", GONE_TOO_EARLY]).stderr).expect("it prints text");
    assert!(outcome.starts_with("shrunk from 5 to 4 steps in "), "{outcome}");
    assert!(outcome.contains(": expected client shop to be gone, but on n3 it is still present"), "{outcome}");
}

fn title(act: &symbolon_sim::plan::PlanEntry) -> String {
    match &act.what {
        PlanItem::Step(step) => step.verb.title(),
        PlanItem::Expect(expect) => expect.title(),
    }
}
