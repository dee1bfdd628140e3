//! Searches for a run that notices a planted bug: a seed or a plan that fails with the bug and holds without it.

use std::time::Duration;

use symbolon_engine::hunt::{self, noticed, spent};
use symbolon_engine::shrink::{Bound, Shrunk, shrink_with};

use crate::checks::Failure;
use crate::mutants::{CatalogueEntry, Noticed};
use crate::plan::Plan;
use crate::simulation::{Simulation, World};

/// A run that noticed a bug.
#[derive(Clone, Debug)]
pub struct Catch {
    /// The seed or the file of the plan, as `replay` takes it.
    pub found: String,
    pub plan: Plan,
    pub failure: Failure,
}

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Hunt {
    /// The first run that noticed the bug. `None` if none did in time.
    pub catch: Option<Catch>,
    pub runs: u64,
    /// The CPU time that the search took.
    pub spent: Duration,
}

/// Runs seeds until one notices the bug or the CPU time is used up. The search begins at `first`, or at the seed that
/// is known to notice the bug. If the bug has a plan of its own, only that plan is run.
pub fn hunt(member: &CatalogueEntry, first: Option<u64>, most: Duration) -> Hunt {
    let known = match member.shown {
        Noticed::BySeeds(known) | Noticed::ByTurmoilSeeds(known) => known,
        Noticed::ByPlan(directed) | Noticed::InWhole(directed) => {
            let (before, plan) = (spent(), directed.plan());
            let failure = noticed(&member.world(), &plan);
            let catch = failure.map(|failure| Catch { found: directed.file.to_owned(), plan, failure });
            return Hunt { catch, runs: 1, spent: spent().saturating_sub(before) };
        }
    };
    let hunt::Hunt { catch, runs, spent } = hunt::hunt(&member.world(), first.unwrap_or(known), most);
    let catch = catch.map(|hunt::Catch { seed, plan, failure }| Catch { found: seed.to_string(), plan, failure });
    Hunt { catch, runs, spent }
}

impl CatalogueEntry {
    /// The world in which the bug can be detected, with the bug planted.
    pub fn world(&self) -> Simulation {
        let is_whole = matches!(self.shown, Noticed::InWhole(_) | Noticed::ByTurmoilSeeds(_));
        if is_whole { World::Whole } else { World::Quick }.with(Some(self.planted))
    }
}

impl Catch {
    /// The smallest plan that notices the bug by the same check.
    pub fn shrink(&self, member: &CatalogueEntry, bound: Bound) -> Option<Shrunk<Plan>> {
        shrink_with(&self.plan, bound, |plan| noticed(&member.world(), plan))
    }
}
