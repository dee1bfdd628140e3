//! Given a failing simulation run, finds the passing run that shares the longest prefix of events with it, for
//! comparison. Unlike [`explain`](crate::explain), which measures how often a failure recurs, it needs one run that
//! passes all checks.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::failure::Failure;
use crate::panics::without_panic_output;
use crate::world::{Inspection, Plan, Reseed, RunMode, ShrinkLimits, World};

/// The search may use this fraction of the runs and of the events that the world allows for shrinking.
const SHRINK_BUDGET_DIVISOR: usize = 4;

/// A passing run that is close to a failing one.
pub(crate) struct PassingBranch {
    pub difference: BranchOrigin,
    /// The passing run. It always has a history.
    pub run: Inspection,
}

/// How a branch was derived from the failing run.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum BranchOrigin {
    /// The plan is the same, and random choices differ from some moment on.
    Reseeded(Reseed),
    /// One step was deleted from the plan. These are its lines in the plan's text.
    Deleted(String),
}

/// The result of a search.
pub(crate) struct BranchSearchResult {
    pub branch: Option<PassingBranch>,
    /// The number of runs that were tried.
    pub runs: usize,
    /// Whether the search reached its limit before it had tried all candidates.
    pub is_incomplete: bool,
}

struct BranchSearcher<'a, W> {
    world: &'a W,
    limits: ShrinkLimits,
    runs: usize,
    events: u64,
    is_incomplete: bool,
}

/// Searches for the latest moment from which other random choices pass. If there is none, searches for the latest step
/// without which the plan passes.
pub(crate) fn nearest_passing<W: World>(world: &W, plan: &W::Plan, failure: &Failure) -> BranchSearchResult {
    let ShrinkLimits { runs, events } = world.bound();
    let bound = ShrinkLimits { runs: runs / SHRINK_BUDGET_DIVISOR, events: events / SHRINK_BUDGET_DIVISOR as u64 };
    let mut searcher = BranchSearcher { world, limits: bound, runs: 0, events: 0, is_incomplete: false };
    let branch = without_panic_output(|| {
        searcher.find_by_reseeding(plan, failure).or_else(|| searcher.find_by_deleting_step(plan, failure))
    });
    BranchSearchResult { branch, runs: searcher.runs, is_incomplete: searcher.is_incomplete }
}

impl<W: World> BranchSearcher<'_, W> {
    /// Bisects the time before the failure, down to one millisecond. A moment from which few draws pass can be missed;
    /// the result is then an earlier moment.
    fn find_by_reseeding(&mut self, plan: &W::Plan, failure: &Failure) -> Option<PassingBranch> {
        let salts = (self.limits.runs as u64 / 25).clamp(4, 8);
        // If no draw passes, half of the events remain for deleting steps.
        let mut best = (1..=salts)
            .map(|salt| Reseed { at_ms: 0, salt })
            .find(|reseed| self.events <= self.limits.events / 2 && self.passes(plan, RunMode::Reseeded(*reseed)))?;
        let mut failing_ms = failure.at_ms + 1;
        while failing_ms - best.at_ms > 1 && !self.is_incomplete {
            let at_ms = best.at_ms + (failing_ms - best.at_ms) / 2;
            // The salt that passed last is the most likely to pass again.
            let others = (1..=salts).filter(|salt| *salt != best.salt);
            match self.find_passing_reseed(plan, at_ms, std::iter::once(best.salt).chain(others)) {
                Some(later) => best = later,
                None => failing_ms = at_ms,
            }
        }
        Some(PassingBranch { difference: BranchOrigin::Reseeded(best), run: self.record_run(plan, Some(best))? })
    }

    fn find_passing_reseed(
        &mut self,
        plan: &W::Plan,
        at_ms: u64,
        salts: impl Iterator<Item = u64>,
    ) -> Option<Reseed> {
        salts.map(|salt| Reseed { at_ms, salt }).find(|reseed| self.passes(plan, RunMode::Reseeded(*reseed)))
    }

    /// Never deletes a step on which the failure depends: a plan without its failed expectation passes trivially.
    fn find_by_deleting_step(&mut self, original: &W::Plan, failure: &Failure) -> Option<PassingBranch> {
        let mut lenient = original.clone();
        lenient.forgive();
        let base = if lenient.keeps_dependencies(original, failure) { &lenient } else { original };
        let until_failure = |plan: &W::Plan| {
            let mut plan = plan.clone();
            plan.end_at(failure.at_ms);
            plan.acts()
        };
        let steps_before_failure = until_failure(base);
        for step in (0..base.acts()).rev() {
            let mut plan = base.clone();
            plan.delete(step..step + 1);
            let is_candidate = until_failure(&plan) < steps_before_failure;
            if is_candidate && plan.keeps_dependencies(original, failure) && self.passes(&plan, RunMode::Plain) {
                let difference = BranchOrigin::Deleted(deleted_lines(&base.text(), &plan.text()));
                return Some(PassingBranch { difference, run: self.record_run(&plan, None)? });
            }
            if self.is_incomplete {
                break;
            }
        }
        None
    }

    /// Whether a run passes. Once the bound is reached, nothing runs and nothing passes.
    fn passes(&mut self, plan: &W::Plan, mode: RunMode) -> bool {
        self.is_incomplete |= self.runs >= self.limits.runs || self.events >= self.limits.events;
        if self.is_incomplete {
            return false;
        }
        self.runs += 1;
        let Ok(verdict) = catch_unwind(AssertUnwindSafe(|| self.world.run(plan, mode))) else { return false };
        self.events += verdict.counts.events;
        verdict.failure.is_none()
    }

    /// `None` if the world records no history of this run, as the default [`World::inspect`] does for a reseeded one.
    fn record_run(&self, plan: &W::Plan, reseed: Option<Reseed>) -> Option<Inspection> {
        let run = self.world.inspect(plan, reseed);
        (run.verdict.failure.is_none() && run.verdict.history.is_some()).then_some(run)
    }
}

/// The lines that `after` lacks, without blank lines and TOML table headers.
fn deleted_lines(before: &str, after: &str) -> String {
    let (before, after): (Vec<&str>, Vec<&str>) = (before.split("\n\n").collect(), after.split("\n\n").collect());
    let same = |(one, other): &(&&str, &&str)| one.trim() == other.trim();
    let prefix = before.iter().zip(&after).take_while(same).count();
    let suffix = before[prefix..].iter().rev().zip(after[prefix..].iter().rev()).take_while(same).count();
    let kept: Vec<&str> = after[prefix..after.len() - suffix].iter().flat_map(|block| block.lines()).collect();
    let lines = before[prefix..before.len() - suffix].iter().flat_map(|block| block.lines());
    let deleted = lines.filter(|line| !line.is_empty() && !line.starts_with("[[") && !kept.contains(line));
    deleted.collect::<Vec<_>>().join("\n")
}
