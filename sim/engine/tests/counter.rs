//! Tests the engine with the counter example: seeds pass, runs are deterministic, and mutants are detected, shrunk,
//! explained and reported.

mod output;

use std::time::Duration;

use symbolon_engine::cli::{CommandStatus, FuzzCommand};
use symbolon_engine::cluster::Simulation;
use symbolon_engine::explain::{ExplainBudget, explain};
use symbolon_engine::mutant_search::{Detection, find_mutant};
use symbolon_engine::report::html::{Page, render_page};
use symbolon_engine::report::story::explain_failure;
use symbolon_engine::report::timeline::{DetailLevel, timeline};
use symbolon_engine::shrink::{ShrinkLimits, shrink};
use symbolon_engine::{Plan as _, RunMode, World};

#[path = "../examples/counter.rs"]
#[allow(dead_code)]
mod counter;

use counter::CounterSystem;

fn with_bug(name: &str) -> Simulation<CounterSystem> {
    Simulation::new(CounterSystem).with_bug(Some(name)).expect("the bug has this name")
}

#[test]
fn seeds_pass_and_replay_identically() {
    let world = Simulation::new(CounterSystem);
    for seed in 0..200 {
        let plan = world.draw(seed);
        let (once, explanation) = (world.run(&plan, RunMode::Plain), world.run(&plan, RunMode::WithHistory));
        assert_eq!(once.failure, None, "seed {seed}");
        assert_eq!((once.trace, once.counts), (explanation.trace, explanation.counts), "seed {seed}");
    }
    let traces = [1, 2].map(|seed| world.run(&world.draw(seed), RunMode::Plain).trace);
    assert_ne!(traces[0], traces[1]);
}

#[test]
fn every_mutant_is_detected_and_its_plan_shrinks() {
    for bug in Simulation::new(CounterSystem).bugs() {
        let world = with_bug(bug.name);
        let Detection { plan, failure, .. } = find_mutant(&world, 0, Duration::from_secs(60))
            .catch
            .unwrap_or_else(|| panic!("{} is not noticed", bug.name));
        let shrunk = shrink(&world, &plan, ShrinkLimits::QUICK).expect("it fails again");
        assert_eq!(shrunk.failure.check, failure.check, "{}", bug.name);
        assert!(shrunk.plan.acts() <= 4, "{}: {}", bug.name, shrunk.plan.text());
        let read = <Simulation<CounterSystem> as World>::Plan::read("least.toml", &shrunk.plan.text());
        assert_eq!(read.as_ref(), Ok(&shrunk.plan), "{}", bug.name);
    }
}

#[test]
fn failure_is_explained_with_the_time_it_became_inevitable() {
    let world = with_bug("answer-too-early");
    let catch = find_mutant(&world, 0, Duration::from_secs(60)).catch.expect("it is noticed");
    let plan = shrink(&world, &catch.plan, ShrinkLimits::QUICK).expect("it fails again").plan;
    let history = world.run(&plan, RunMode::WithHistory).history.expect("it was asked for");
    let text = timeline(&history, DetailLevel::Usual);
    let positions = ["Add(", "write lost", "heal", "FAILS end: the counter is"].map(|needle| text.find(needle));
    assert!(positions.iter().all(Option::is_some) && positions.is_sorted(), "{text}");
    let explanation = explain_failure(&history);
    assert!(explanation.iter().any(|sentence| sentence.text.contains("crash for")), "{explanation:?}");
    let shown = render_page(&Page {
        title: "A lost sum",
        about: "",
        replay: "",
        weather: &[],
        history: &history,
        story: &explanation,
    });
    assert!(shown.contains("crash for"));
    let explained = explain(&world, &plan, ExplainBudget { points: 20, salts: 8 }).expect("it fails again");
    let certain_ms = explained.certain_ms.unwrap_or(explained.failure.at_ms);
    let lost = text.lines().find(|line| line.contains("write lost")).and_then(|line| line.split_whitespace().next());
    let lost_ms: u64 = lost.expect("only a crash loses a write").replace('.', "").parse().expect("a time");
    assert!(explained.open_ms.is_some_and(|open_ms| open_ms <= lost_ms) && certain_ms >= lost_ms, "{explained:?}");
}

#[test]
fn invalid_plan_is_rejected_with_its_location() {
    type Plan = <Simulation<CounterSystem> as World>::Plan;
    let plan =
        "nodes = [\"n1\"]\nuntil = \"1s\"\n[[step]]\nat = \"100ms\"\non = \"n1\"\ndo = { call = { add = 1 } }\n";
    assert!(Plan::read("plan.toml", plan).is_ok());
    for (from, to, why) in [
        ("on = \"n1\"", "on = \"n9\"", "unknown node \"n9\"; the nodes are n1"),
        ("100ms", "soon", "is not a time span"),
        ("add = 1", "take = 1", "unknown variant `take`"),
        ("[\"n1\"]", "[]", "a plan requires at least one node"),
    ] {
        let refused = Plan::read("plan.toml", &plan.replace(from, to)).expect_err(to);
        assert!(refused.starts_with("plan.toml: ") && refused.contains(why), "{refused}");
    }
}

/// A test binary has no `replay` command, so `FuzzCommand::run` must not start it again.
#[test]
fn fuzz_as_a_library_call_reports_a_failure_and_keeps_its_plan() {
    output::capture(|| {
        #[derive(clap::Parser)]
        struct Arguments {
            #[command(flatten)]
            fuzz: FuzzCommand,
        }
        let keep = format!("{}/kept-{}", env!("CARGO_TARGET_TMPDIR"), std::process::id());
        let arguments = ["test", "--seeds", "0..5000", "--jobs", "1", "--failures", "1", "--keep", &keep];
        let Arguments { fuzz } = clap::Parser::parse_from(arguments);
        assert!(matches!(fuzz.run(&with_bug("answer-too-early")), Ok(CommandStatus::Badly)));
        assert_eq!(std::fs::read_dir(&keep).expect("the directory was created").count(), 2, "full and shrunk");
        std::fs::remove_dir_all(&keep).expect("the directory exists");
    });
}
