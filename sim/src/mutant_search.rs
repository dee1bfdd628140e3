//! Searches for a run that detects a mutant (a deliberately injected bug): a seed or scenario that fails with the
//! mutant enabled and passes without it.

use std::time::Duration;

use symbolon_engine::mutant_search::{self, mutant_failure, thread_cpu_time};
use symbolon_engine::shrink::{ShrinkLimits, ShrinkResult, shrink_with};

use crate::checks::Failure;
use crate::mutants::{CatalogueEntry, DetectionMethod};
use crate::plan::Plan;
use crate::simulation::{Simulation, SimulationMode};

/// A run that detected a mutant.
#[derive(Clone, Debug)]
pub struct Detection {
    /// The seed or the file of the plan, as `replay` takes it.
    pub found: String,
    pub plan: Plan,
    pub failure: Failure,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct SearchOutcome {
    /// The first run that detected the mutant, or `None` if none did within the time limit.
    pub catch: Option<Detection>,
    pub runs: u64,
    /// The CPU time that the search took.
    pub spent: Duration,
}

/// Runs seeds until one detects the mutant or the CPU time limit is reached. The search starts at `first`, or else at
/// the seed that is known to detect it. If the mutant has a dedicated scenario, only that is run.
pub fn find_mutant(mutant: &CatalogueEntry, first: Option<u64>, cpu_limit: Duration) -> SearchOutcome {
    let known = match mutant.shown {
        DetectionMethod::BySeeds(known) | DetectionMethod::ByTurmoilSeeds(known) => known,
        DetectionMethod::ByPlan(scenario) | DetectionMethod::InTurmoil(scenario) => {
            let (before, plan) = (thread_cpu_time(), scenario.plan());
            let failure = mutant_failure(&mutant.simulation(), &plan);
            let catch = failure.map(|failure| Detection { found: scenario.file.to_owned(), plan, failure });
            return SearchOutcome { catch, runs: 1, spent: thread_cpu_time().saturating_sub(before) };
        }
    };
    let mutant_search::SearchOutcome { catch, runs, spent } =
        mutant_search::find_mutant(&mutant.simulation(), first.unwrap_or(known), cpu_limit);
    let catch = catch.map(|mutant_search::Detection { seed, plan, failure }| Detection {
        found: seed.to_string(),
        plan,
        failure,
    });
    SearchOutcome { catch, runs, spent }
}

impl CatalogueEntry {
    /// A simulation with this mutant enabled, in the mode that can detect it.
    pub fn simulation(&self) -> Simulation {
        let is_turmoil = matches!(self.shown, DetectionMethod::InTurmoil(_) | DetectionMethod::ByTurmoilSeeds(_));
        if is_turmoil { SimulationMode::Turmoil } else { SimulationMode::Core }.with_mutant(Some(self.planted))
    }
}

impl Detection {
    /// The smallest plan in which the same check detects the mutant.
    pub fn shrink(&self, mutant: &CatalogueEntry, bound: ShrinkLimits) -> Option<ShrinkResult<Plan>> {
        shrink_with(&self.plan, bound, |plan| mutant_failure(&mutant.simulation(), plan))
    }
}
