//! Guided search: keeps the runs that reach new coverage points, and branches new plans from them.
//!
//! Each run is either a fresh plan ([`World::candidate`]) or a branch from a kept run ([`World::branch`]), which
//! replays that run up to a rare coverage point and then departs from it. If the world describes its plans
//! ([`World::outline`]), several candidates compete for each run. Every result is an ordinary plan.
//!
//! The search reads no clock, so the same world and start give the same sequence of plans.

mod corpus;
mod counts;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use self::corpus::Corpus;
use self::counts::FingerprintCounts;
use crate::failure::Failure;
use crate::mutant_search::{Detection, SearchOutcome, thread_cpu_time};
use crate::rng::KeyedRng;
pub use crate::world::exploration::{Branch, CrashPoint, Exploration, PlanOutline, fingerprint};
use crate::world::{Plan as _, RunMode, Verdict, World};

/// The number of candidates that compete for a fresh run, and for a branch.
const FRESH_CANDIDATES: u64 = 12;
const BRANCH_CANDIDATES: u64 = 4;
/// The share of fresh runs that have a single candidate, in thousandths. They test what a [`PlanOutline`]
/// undervalues.
const SINGLE_CANDIDATE_PERMILLE: u64 = 250;
/// The share of runs that branch from a kept run approaches this limit, in thousandths. It starts at zero, because
/// independent plans cover more than branches as long as most of them are still new.
const BRANCH_PERMILLE: u64 = 500;
/// After this many runs, the share of branches is half of its limit.
const BRANCH_RAMP_UP_RUNS: u64 = 1_000;
/// The share of runs that branch from a kept run if the search began with a scenario, in thousandths. The others run
/// the scenario with another seed.
const SCENARIO_BRANCH_PERMILLE: u64 = 900;

/// A guided search in one world, on one thread.
pub struct Explorer<'a, W: World> {
    world: &'a W,
    scenario: Option<W::Plan>,
    rng: KeyedRng,
    corpus: Corpus<W::Plan>,
    /// How many runs had each feature of a [`PlanOutline`].
    features: FingerprintCounts,
    runs: u64,
    /// The number of runs that did not branch from another.
    fresh_count: u64,
}

impl<'a, W: World> Explorer<'a, W> {
    /// A search that begins with generated plans. `start` determines all its random choices.
    pub fn new(world: &'a W, start: u64) -> Self {
        let (corpus, features) = (Corpus::default(), FingerprintCounts::default());
        Explorer { world, scenario: None, rng: KeyedRng::new(start, 0), corpus, features, runs: 0, fresh_count: 0 }
    }

    /// A search in which every plan derives from this scenario. Its first run is the scenario itself.
    pub fn from_scenario(world: &'a W, start: u64, scenario: W::Plan) -> Self {
        Explorer { scenario: Some(scenario), ..Explorer::new(world, start) }
    }

    /// The number of distinct coverage points that the runs have reached.
    pub fn points(&self) -> u64 {
        self.corpus.point_count()
    }

    /// Chooses the next plan and runs it. A run that panics has failed.
    pub fn run_next(&mut self) -> (W::Plan, Verdict) {
        let rng = self.rng.at(self.runs);
        let (plan, outline) = self.branched_plan(rng.at(0)).unwrap_or_else(|| self.fresh_plan(rng.at(1)));
        self.runs += 1;
        outline.features.iter().for_each(|feature| self.features.add(*feature));
        let exploration = catch_unwind(AssertUnwindSafe(|| self.world.explore(&plan))).unwrap_or_else(|_| {
            let what = "the simulation panicked; replay the plan to see where".into();
            let failure = Some(Failure { check: "panic", at_ms: 0, node: None, what });
            Exploration::from_verdict(Verdict { failure, ..Verdict::default() })
        });
        if exploration.verdict.failure.is_none() {
            self.corpus.record_run(&plan, &exploration, rng.at(2));
        }
        (plan, exploration.verdict)
    }

    /// A branch from a kept run, or `None` if this run is to be a fresh one.
    fn branched_plan(&mut self, rng: KeyedRng) -> Option<(W::Plan, PlanOutline)> {
        let share = match self.scenario {
            Some(_) => SCENARIO_BRANCH_PERMILLE,
            None => BRANCH_PERMILLE * self.runs / (self.runs + BRANCH_RAMP_UP_RUNS),
        };
        if !rng.at(0).permille(share) {
            return None;
        }
        let (entry, at_ms) = self.corpus.choose_branch_point(rng.at(1))?;
        let branch = |rng| self.world.branch(&Branch::new(&entry.plan, at_ms, &entry.moments, rng));
        best_candidate(self.world, &self.features, rng.at(2), BRANCH_CANDIDATES, branch)
    }

    /// A plan that derives from no earlier run.
    fn fresh_plan(&mut self, rng: KeyedRng) -> (W::Plan, PlanOutline) {
        self.fresh_count += 1;
        if let Some(mut plan) = self.scenario.clone() {
            if self.fresh_count > 1 {
                plan.reseed(rng.to_u64() >> 32);
            }
            let outline = plan_outline(self.world, &plan);
            return (plan, outline);
        }
        // Consecutive seeds, so that a world can alternate between its kinds of plans.
        let seed = (self.rng.to_u64() >> 32) + self.fresh_count;
        let count = if rng.at(u64::MAX).permille(SINGLE_CANDIDATE_PERMILLE) { 1 } else { FRESH_CANDIDATES };
        let best =
            best_candidate(self.world, &self.features, rng, count, |rng| Some(self.world.candidate(seed, rng)));
        best.expect("there is at least one candidate")
    }
}

/// The outline of a plan, with each feature once.
fn plan_outline<W: World>(world: &W, plan: &W::Plan) -> PlanOutline {
    let mut outline = world.outline(plan);
    outline.features.sort_unstable();
    outline.features.dedup();
    outline
}

/// Generates candidates, and returns the one with the most rare features for its cost.
fn best_candidate<W: World>(
    world: &W,
    seen: &FingerprintCounts,
    rng: KeyedRng,
    count: u64,
    generate: impl Fn(KeyedRng) -> Option<W::Plan>,
) -> Option<(W::Plan, PlanOutline)> {
    let mut best: Option<(f64, W::Plan, PlanOutline)> = None;
    for plan in (0..count).filter_map(|number| generate(rng.at(number))) {
        let outline = plan_outline(world, &plan);
        if outline.features.is_empty() {
            // Without features the candidates cannot be compared, so generating more would be wasted work.
            return Some((plan, outline));
        }
        let novelty: f64 = outline.features.iter().map(|feature| 1.0 / (1.0 + f64::from(seen.get(*feature)))).sum();
        let score = novelty / outline.cost as f64;
        if best.as_ref().is_none_or(|(best, ..)| score > *best) {
            best = Some((score, plan, outline));
        }
    }
    best.map(|(_, plan, outline)| (plan, outline))
}

/// The guided counterpart of [`mutant_search::find_mutant`](crate::mutant_search::find_mutant): searches until a plan
/// fails with the world's mutant and passes without it, or the CPU time is used up. [`Detection::seed`] is `start`,
/// which does not generate the plan.
pub fn find_mutant<W: World>(world: &W, start: u64, cpu_limit: Duration) -> SearchOutcome<W::Plan> {
    let before = thread_cpu_time();
    let mut explorer = Explorer::new(world, start);
    let passes_without_bug = |plan: &W::Plan| {
        world.with_bug(None).is_some_and(|baseline| baseline.run(plan, RunMode::Plain).failure.is_none())
    };
    loop {
        let (plan, verdict) = explorer.run_next();
        let failure = verdict.failure.filter(|_| passes_without_bug(&plan));
        let cpu_time = thread_cpu_time().saturating_sub(before);
        if failure.is_some() || cpu_time >= cpu_limit {
            let detection = failure.map(|failure| Detection { seed: start, plan, failure });
            return SearchOutcome { catch: detection, runs: explorer.runs, spent: cpu_time };
        }
    }
}
