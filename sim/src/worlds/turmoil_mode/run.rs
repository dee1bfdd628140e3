//! Runs a plan from start to verdict in turmoil mode. The result is a pure function of the plan.

use symbolon_engine::{Reseed, RunMode};

use super::world::TurmoilWorld;
use crate::checks::Check;
use crate::model::Sense;
use crate::plan::Plan;
use crate::worlds::Step;
use crate::worlds::planted::Planted;
use crate::worlds::stage::end::{self, Verdict};

#[derive(Clone, Debug)]
pub struct Outcome {
    pub verdict: Verdict,
    /// The result in the names of the plan, by which two worlds can be compared.
    pub sense: Sense,
    /// Every step of the trace, if they were asked for.
    pub steps: Vec<Step>,
    /// The number of the plan's calls that a node answered, with success or not.
    pub answered: u64,
    /// The number of frames that peers answered over a replica link, and not over HTTP.
    pub linked: u64,
    pub lasted_ms: u64,
}

pub fn run(plan: &Plan) -> Outcome {
    run_planted(plan, None)
}

pub fn run_planted(plan: &Plan, planted: Option<Planted>) -> Outcome {
    play(plan, planted, RunMode::Plain)
}

/// Runs a plan with an additional check, perhaps with a planted bug.
pub fn run_with_check(plan: &Plan, planted: Option<Planted>, name: &'static str, check: Box<dyn Check>) -> Verdict {
    let mut world = TurmoilWorld::new(plan, planted, RunMode::Plain);
    world.run.checks.add(name, check);
    let ended = end::play(&mut world, planted);
    end::verdict(&mut world.run, ended, world.record.hash())
}

/// Runs a plan, perhaps reseeded, and records its history and details.
pub fn inspect(plan: &Plan, planted: Option<Planted>, reseed: Option<Reseed>) -> Verdict {
    let mut world = TurmoilWorld::new(plan, planted, reseed.map_or(RunMode::Plain, RunMode::Reseeded));
    world.record_history();
    world.told(|recorder| recorder.record_details());
    let ended = end::play(&mut world, planted);
    end::verdict(&mut world.run, ended, world.record.hash())
}

/// Runs a plan in the mode `how`, perhaps with a planted bug. Reseeding does not change the latency of TCP segments,
/// because turmoil draws that itself.
pub fn play(plan: &Plan, planted: Option<Planted>, how: RunMode) -> Outcome {
    let mut world = TurmoilWorld::new(plan, planted, how);
    let ended = end::play(&mut world, planted);
    let verdict = end::verdict(&mut world.run, ended, world.record.hash());
    let (sense, steps, lasted_ms) = (end::sense(&world), world.record.steps(), world.at_ms);
    Outcome { sense, steps, answered: world.answered, linked: world.linked, lasted_ms, verdict }
}
