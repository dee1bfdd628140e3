//! Assertions for `cargo test`. They run on the calling thread, and start no process.

use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use crate::mutant_search::find_mutant;
use crate::seed_runner::{command_line, without_panic_output};
use crate::shrink::{replayable_text, shrink};
use crate::text;
use crate::world::{Plan, RunMode, World};

/// Runs the plan of each seed.
///
/// # Panics
/// If a run fails. The message has the command that replays it, the shrunk plan, and the explanation of its failure.
#[track_caller]
pub fn assert_seeds_pass<W: World>(world: &W, seeds: Range<u64>) {
    for seed in seeds {
        let plan = world.draw(seed);
        if let Some(report) = without_panic_output(|| failure_report(world, &plan)) {
            let replay = command_line(world, "replay", &seed.to_string());
            panic!("seed {seed} failed; if the program has this test's settings, `{replay}` replays it\n{report}");
        }
    }
}

/// Runs the plan in a file, such as the shrunk plan of a bug that has been fixed.
///
/// # Panics
/// If the file is not a valid plan, or the run fails.
#[track_caller]
pub fn assert_plan_passes<W: World>(world: &W, file: impl AsRef<Path>) {
    let name = file.as_ref().display().to_string();
    let plan = match text::read(file.as_ref()).and_then(|text| W::Plan::read(&name, &text)) {
        Ok(plan) => plan,
        Err(problem) => panic!("{problem}"),
    };
    if let Some(report) = without_panic_output(|| failure_report(world, &plan)) {
        panic!("{name} failed; replay it with `{}`\n{report}", command_line(world, "replay", &name));
    }
}

/// Searches for a failing seed for each mutant, with this much CPU time for each.
///
/// # Panics
/// If no check catches a mutant.
#[track_caller]
pub fn assert_mutants_caught<W: World>(world: &W, cpu_time: Duration) {
    let is_missed = |name: &&str| {
        world
            .with_bug(Some(name))
            .is_none_or(|mutant| without_panic_output(|| find_mutant(&mutant, 0, cpu_time)).catch.is_none())
    };
    let missed: Vec<&str> = world.bugs().iter().map(|bug| bug.name).filter(is_missed).collect();
    assert!(missed.is_empty(), "no check caught these mutants within {cpu_time:?}: {}", missed.join(", "));
}

/// The failure of a plan with its explanation, after shrinking. `None` if the plan passes.
fn failure_report<W: World>(world: &W, plan: &W::Plan) -> Option<String> {
    let failure = world.run(plan, RunMode::Plain).failure?;
    let mut report = format!("{}\n", failure.describe(plan.nodes()));
    let Some(shrunk) = shrink(world, plan, world.bound()) else {
        return Some(report + "\nA second run passed, so the system is not deterministic; run `determinism`.");
    };
    write!(
        report,
        "\nShrunk plan\n\n{}\nEvents that led to its failure\n",
        replayable_text(&shrunk.plan).unwrap_or_else(|problem| problem)
    )
    .ok();
    for sentence in world.inspect(&shrunk.plan, None).story {
        writeln!(report, "  {}", sentence.text).ok();
    }
    Some(report)
}
