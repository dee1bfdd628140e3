//! Correct raft-rs passes, and the simulation finds, shrinks and explains each mutant.

use std::time::Duration;

use raft_sim::Raft;
use symbolon_engine::cluster::Simulation;
use symbolon_engine::history::HistoryEvent;
use symbolon_engine::mutant_search::find_mutant;
use symbolon_engine::shrink::shrink;
use symbolon_engine::testing::{assert_mutants_caught, assert_plan_passes, assert_seeds_pass};
use symbolon_engine::{Inspection, Plan, World};

const CPU_TIME: Duration = Duration::from_secs(60);

fn world() -> Simulation<Raft> {
    Simulation::new(Raft::default())
}

#[test]
fn seeds_pass() {
    assert_seeds_pass(&world(), 0..2000);
}

#[test]
fn a_vote_survives_a_restart() {
    assert_plan_passes(&world(), "plans/double-vote.toml");
}

#[test]
fn mutants_are_caught() {
    assert_mutants_caught(&world(), CPU_TIME);
}

#[test]
fn failures_shrink_to_at_most_eight_steps() {
    for bug in world().bugs() {
        let (steps, _) = shrunk_failure(bug.name, 0);
        assert!(steps <= 8, "{}: {steps} steps", bug.name);
    }
}

/// The node at fault is derived from the run's record, and the story must point at its entry.
#[test]
fn the_story_names_the_node_that_voted_twice() {
    for first_seed in [0, 100_000, 200_000] {
        let (_, run) = shrunk_failure("forget-vote", first_seed);
        let history = run.verdict.history.as_deref().expect("a history");
        let votes = history.messages.iter().filter(|message| {
            message.carried.what.starts_with("MsgRequestVoteResponse") && !message.carried.what.contains("rejected")
        });
        let votes: Vec<_> = votes.map(|vote| (vote.from, &vote.carried.what, vote.to)).collect();
        let voted_twice = |node| {
            votes.iter().any(|one| {
                votes.iter().any(|other| (one.0, one.1) == (other.0, other.1) && one.0 == node && one.2 != other.2)
            })
        };
        let mut entries = run.story.iter().flat_map(|sentence| &sentence.entries).map(|at| &history.entries[*at]);
        assert!(
            entries.any(|entry| entry.kind == HistoryEvent::Down && entry.node.is_some_and(voted_twice)),
            "{:#?}",
            run.story
        );
    }
}

/// The number of steps in the shrunk plan of a mutant's first failing seed, and that plan's run.
fn shrunk_failure(bug: &str, first_seed: u64) -> (usize, Inspection) {
    let world = world().with_bug(Some(bug)).expect("a known mutant");
    let detection = find_mutant(&world, first_seed, CPU_TIME).catch.expect("a failing seed");
    let plan = shrink(&world, &detection.plan, world.bound()).expect("the plan fails again").plan;
    (plan.acts(), world.inspect(&plan, None))
}
