//! Runs a plan from start to verdict in turmoil mode. The result is a pure function of the plan.

use symbolon_engine::{Reseed, RunMode};

use super::event_loop::TurmoilWorld;
use crate::active_mutant::ActiveMutant;
use crate::checks::execution::WORLD;
use crate::checks::{Check, Invariant};
use crate::model::LogicalOutcome;
use crate::modes::TraceStep;
use crate::plan::Plan;
use crate::runner::phases::{self, Verdict};

#[derive(Clone, Debug)]
pub struct Outcome {
    pub verdict: Verdict,
    /// The result in terms of the plan's names, for comparing modes.
    pub sense: LogicalOutcome,
    /// Every step of the trace, if they were asked for.
    pub steps: Vec<TraceStep>,
    /// The number of the plan's calls that a node answered, with success or not.
    pub answered: u64,
    /// The number of frames that peers answered over a replica link, and not over HTTP.
    pub linked: u64,
    pub lasted_ms: u64,
}

pub fn run(plan: &Plan) -> Outcome {
    run_with_mutant(plan, None)
}

pub fn run_with_mutant(plan: &Plan, mutant: Option<ActiveMutant>) -> Outcome {
    run_in_mode(plan, mutant, RunMode::Plain)
}

/// Runs a plan with an additional check and an optional mutant.
pub(crate) fn run_with_check(
    plan: &Plan,
    mutant: Option<ActiveMutant>,
    invariant: &'static Invariant,
    check: Box<dyn Check>,
) -> Verdict {
    let mut world = TurmoilWorld::new(plan, mutant, RunMode::Plain);
    world.run.checks.add(invariant, check);
    let ended = phases::run_all_phases(&mut world, mutant);
    phases::build_verdict(&mut world.run, ended, world.record.hash())
}

/// Runs a plan only until its nodes have converged, and passes the observations to this observer.
pub(crate) fn run_measurement(plan: &Plan, observer: Box<dyn Check>) -> Verdict {
    let mut world = TurmoilWorld::new(plan, None, RunMode::Plain);
    world.run.checks.add(&WORLD, observer);
    world.run.checks_invariants = false;
    let ended = phases::run_all_phases(&mut world, None);
    phases::build_verdict(&mut world.run, ended, world.record.hash())
}

/// Runs a plan, perhaps reseeded, and records its history and details.
pub fn inspect(plan: &Plan, mutant: Option<ActiveMutant>, reseed: Option<Reseed>) -> Verdict {
    let mut world = TurmoilWorld::new(plan, mutant, reseed.map_or(RunMode::Plain, RunMode::Reseeded));
    world.record_history();
    world.with_recorder(|recorder| recorder.record_details());
    let ended = phases::run_all_phases(&mut world, mutant);
    phases::build_verdict(&mut world.run, ended, world.record.hash())
}

/// Runs a plan with an optional mutant. Reseeding does not change TCP segment latencies, which come from turmoil's
/// own generator.
pub fn run_in_mode(plan: &Plan, mutant: Option<ActiveMutant>, run_mode: RunMode) -> Outcome {
    let mut world = TurmoilWorld::new(plan, mutant, run_mode);
    let ended = phases::run_all_phases(&mut world, mutant);
    let verdict = phases::build_verdict(&mut world.run, ended, world.record.hash());
    let (sense, steps, lasted_ms) = (phases::logical_outcome(&world), world.record.steps(), world.at_ms);
    Outcome { sense, steps, answered: world.answered, linked: world.linked, lasted_ms, verdict }
}
