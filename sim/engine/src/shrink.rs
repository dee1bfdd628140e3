//! Shrinking: finds a smaller plan that still fails in the same way, by deleting parts and running what is left (delta
//! debugging). It never changes what a check demands, and never trades one failure for another.
//!
//! Random numbers are keyed by the event that uses them, so deleting a step leaves the random choices of the rest of
//! the run unchanged.

use std::collections::BTreeSet;
use std::fmt;

use crate::failure::Failure;
pub use crate::world::ShrinkLimits;
use crate::world::{Plan, RunMode, Verdict, World};

/// Pairs of steps are deleted together only in plans with at most this many steps, because the number of pairs grows
/// quadratically.
const MAX_STEPS_FOR_PAIRS: usize = 14;
/// How many other seeds are tried at the end of shrinking.
const RESEED_ATTEMPTS: u64 = 12;
/// A plan with at most this many steps is not tried with other seeds.
const SMALL_PLAN_STEPS: usize = 3;

/// The limit that stopped shrinking before all reductions were tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// The search reached this maximum number of runs.
    Runs(usize),
    /// The runs reached this maximum total of events.
    Events(u64),
}

impl ShrinkLimits {
    fn exceeded_limit(self, runs: usize, events: u64) -> Option<Limit> {
        if runs >= self.runs {
            return Some(Limit::Runs(self.runs));
        }
        (events >= self.events).then_some(Limit::Events(self.events))
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Limit::Runs(runs) => write!(f, "may not be minimal: reached the limit of {runs} runs"),
            Limit::Events(events) => write!(f, "may not be minimal: reached the limit of {events} simulated events"),
        }
    }
}

/// The smallest plan that was found.
#[derive(Clone, Debug)]
pub struct ShrinkResult<P> {
    /// The plan.
    pub plan: P,
    /// The failure of this plan.
    pub failure: Failure,
    /// The failure of the plan that was shrunk.
    pub original_failure: Failure,
    /// How many runs the search took.
    pub runs: usize,
    /// The limit that ended the search, if it did not end by itself.
    pub limit: Option<Limit>,
}

/// Shrinks a plan; `None` if it does not fail in this world.
pub fn shrink<W: World>(world: &W, plan: &W::Plan, limits: ShrinkLimits) -> Option<ShrinkResult<W::Plan>> {
    let baseline = world.bug().and_then(|_| world.with_bug(None));
    let without_bug = baseline.as_ref().map(|baseline| move |plan: &W::Plan| baseline.run(plan, RunMode::Plain));
    let without_bug = without_bug.as_ref().map(|run| run as Runner<'_, W::Plan>);
    minimize_plan(plan, limits, |plan| world.run(plan, RunMode::Plain), without_bug)
}

/// Shrinks a plan; `run` runs a candidate and returns its failure. `None` if the plan does not fail. Such runs report
/// no events, so only the limit on runs applies.
pub fn shrink_with<P: Plan>(
    plan: &P,
    limits: ShrinkLimits,
    mut run: impl FnMut(&P) -> Option<Failure>,
) -> Option<ShrinkResult<P>> {
    minimize_plan(plan, limits, |plan| Verdict { failure: run(plan), ..Verdict::default() }, None)
}

/// A function that runs a plan.
type Runner<'a, P> = &'a dyn Fn(&P) -> Verdict;

fn minimize_plan<P: Plan>(
    plan: &P,
    limits: ShrinkLimits,
    mut run: impl FnMut(&P) -> Verdict,
    without_bug: Option<Runner<'_, P>>,
) -> Option<ShrinkResult<P>> {
    let verdict = run(plan);
    let failure = verdict.failure?;
    let events = verdict.counts.events;
    let symptom = FailureSignature::from_failure(plan, &failure);
    let best = ShrinkResult {
        plan: plan.clone(),
        failure: failure.clone(),
        original_failure: failure.clone(),
        runs: 1,
        limit: None,
    };
    let mut shrinker = Shrinker { best, original: plan, failure, symptom, controls: Vec::new(), limits, events, run };
    shrinker.choose_controls(without_bug);
    // Try a lenient plan, which skips steps that depend on deleted ones. If the failure is itself a step that cannot be
    // done, the lenient plan does not reproduce it, and the plan stays strict.
    shrinker.try_change(P::forgive);
    // Steps that begin after the failure cannot have caused it.
    let at_ms = shrinker.best.failure.at_ms;
    shrinker.try_change(|plan| plan.end_at(at_ms));
    shrinker.reduce_to_fixpoint();
    shrinker.delete_step_pairs();
    shrinker.try_other_seeds();
    shrinker.simplify_steps();
    Some(shrinker.best)
}

/// An experiment which shows that a plan fails for the original reason, and not because its expectation has become
/// impossible to meet.
enum ControlExperiment<'a, P> {
    /// The variant with this index in [`Plan::controls`] passes.
    Variant(usize),
    /// The failure does not occur without the mutant.
    WithoutBug(Runner<'a, P>),
}

struct Shrinker<'a, P, R> {
    best: ShrinkResult<P>,
    original: &'a P,
    /// The failure of the original plan.
    failure: Failure,
    /// The controls that the original plan passes.
    controls: Vec<ControlExperiment<'a, P>>,
    /// The symptom of the first run's failure. Every smaller plan must fail with the same symptom.
    symptom: FailureSignature,
    limits: ShrinkLimits,
    /// The total of events in all runs so far.
    events: u64,
    run: R,
}

impl<'a, P: Plan, R: FnMut(&P) -> Verdict> Shrinker<'a, P, R> {
    /// Finds the controls that the original plan passes.
    fn choose_controls(&mut self, without_bug: Option<Runner<'a, P>>) {
        let variants = self.original.controls(&self.failure).len();
        let without_bug = without_bug.filter(|_| variants > 0).map(ControlExperiment::WithoutBug);
        for control in (0..variants).map(ControlExperiment::Variant).chain(without_bug) {
            if self.passes_control(self.original, &control) {
                self.controls.push(control);
            }
        }
    }

    /// Runs a control for a plan. Returns false without running it if a limit is reached.
    fn passes_control(&mut self, plan: &P, control: &ControlExperiment<'a, P>) -> bool {
        if self.limit_reached() {
            return false;
        }
        match control {
            ControlExperiment::Variant(index) => {
                plan.controls(&self.failure).get(*index).is_some_and(|variant| self.run_candidate(variant).is_none())
            }
            ControlExperiment::WithoutBug(run) => {
                !self.count_run(run(plan)).is_some_and(|failure| self.symptom.matches(plan, &failure))
            }
        }
    }

    fn run_candidate(&mut self, plan: &P) -> Option<Failure> {
        let verdict = (self.run)(plan);
        self.count_run(verdict)
    }

    /// Counts a run toward the limits, and returns its failure.
    fn count_run(&mut self, verdict: Verdict) -> Option<Failure> {
        self.best.runs += 1;
        self.events += verdict.counts.events;
        verdict.failure
    }

    fn passes_controls(&mut self, plan: &P) -> bool {
        let controls = std::mem::take(&mut self.controls);
        let passed = controls.iter().all(|control| self.passes_control(plan, control));
        self.controls = controls;
        passed
    }

    /// Changes a copy of the best plan, and keeps the copy if it fails in the same way. Returns whether it was kept.
    fn try_change(&mut self, change: impl FnOnce(&mut P)) -> bool {
        let mut candidate = self.best.plan.clone();
        change(&mut candidate);
        let is_smaller = candidate != self.best.plan && candidate.keeps_dependencies(self.original, &self.failure);
        if !is_smaller || !is_replayable(&candidate) || self.limit_reached() {
            return false;
        }
        match self.run_candidate(&candidate) {
            Some(failure) if self.symptom.matches(&candidate, &failure) && self.passes_controls(&candidate) => {
                (self.best.plan, self.best.failure) = (candidate, failure);
                true
            }
            Some(_) | None => false,
        }
    }

    fn limit_reached(&mut self) -> bool {
        self.best.limit = self.best.limit.or_else(|| self.limits.exceeded_limit(self.best.runs, self.events));
        self.best.limit.is_some()
    }

    /// Applies all reductions repeatedly, until none makes the plan smaller.
    fn reduce_to_fixpoint(&mut self) {
        loop {
            let before = self.best.plan.clone();
            self.delete_steps();
            for simpler in P::simplifications() {
                self.try_change(simpler);
            }
            self.remove_nodes();
            if self.best.plan == before {
                return;
            }
        }
    }

    /// Deletes steps in pairs: one may undo the other, so that neither can be removed alone.
    fn delete_step_pairs(&mut self) {
        if self.best.plan.acts() > MAX_STEPS_FOR_PAIRS {
            return;
        }
        let mut first = 0;
        while first < self.best.plan.acts() {
            let steps = self.best.plan.acts();
            let both = |second: usize| {
                move |plan: &mut P| {
                    // Delete the later step first, so that the index of the earlier one stays valid.
                    plan.delete(second..second + 1);
                    plan.delete(first..first + 1);
                }
            };
            let deleted = (first + 1..steps).rev().any(|second| self.try_change(both(second)));
            first = if deleted { 0 } else { first + 1 };
        }
    }

    /// Tries other seeds, because fewer steps may be enough with different random choices.
    fn try_other_seeds(&mut self) {
        for seed in 1..=RESEED_ATTEMPTS {
            if self.best.plan.acts() <= SMALL_PLAN_STEPS || self.best.limit.is_some() {
                return;
            }
            let (plan, failure) = (self.best.plan.clone(), self.best.failure.clone());
            if self.try_change(|plan| plan.reseed(seed)) {
                self.reduce_to_fixpoint();
            }
            // Keep the previous seed unless the new one allowed a shorter plan.
            if self.best.plan.acts() >= plan.acts() {
                (self.best.plan, self.best.failure) = (plan, failure);
            }
        }
    }

    /// Makes the remaining steps easier to read. This comes last, because it makes no later run cheaper.
    fn simplify_steps(&mut self) {
        for step in 0..self.best.plan.acts() {
            while self.best.limit.is_none() {
                let variants = self.best.plan.with_simpler_step(step);
                if !variants.into_iter().any(|variant| self.try_change(|plan| *plan = variant)) {
                    break;
                }
            }
        }
    }

    /// Deletes halves of the steps, then quarters, and finally single steps, until none can be deleted.
    fn delete_steps(&mut self) {
        let mut chunk = self.best.plan.acts().div_ceil(2);
        while chunk > 0 {
            let mut at = 0;
            let mut deleted = false;
            while at < self.best.plan.acts() {
                let end = (at + chunk).min(self.best.plan.acts());
                if self.try_change(|plan| plan.delete(at..end)) {
                    deleted = true;
                } else {
                    at += chunk;
                }
            }
            // Single steps are tried again after any deletion, because it may have made other steps unnecessary.
            if !deleted || chunk > 1 {
                chunk = if chunk == 1 { 0 } else { chunk / 2 };
            }
        }
    }

    /// Removes nodes, last first, with every step that refers to them. At least two nodes remain.
    fn remove_nodes(&mut self) {
        for index in (0..self.best.plan.nodes().len()).rev() {
            if self.best.plan.nodes().len() > 2 {
                self.try_change(|plan| plan.leave(index));
            }
        }
    }
}

/// The text of a plan, for a file that must replay it.
///
/// # Errors
/// The text cannot be read back.
pub(crate) fn replayable_text<P: Plan>(plan: &P) -> Result<String, String> {
    let text = plan.text();
    match P::read("plan", &text) {
        Ok(_) => Ok(text),
        Err(problem) => Err(format!(
            "the plan cannot be saved, because its text cannot be read back. Requests must have a TOML \
             representation; use an enum or a struct with fields.\n{problem}"
        )),
    }
}

/// Whether a plan can be written to a file and read back.
fn is_replayable<P: Plan>(plan: &P) -> bool {
    P::read("", &plan.text()).is_ok()
}

/// The symptom of a failure: what stays the same when a smaller plan fails for the same reason. The numbers and ids in its text
/// differ from run to run, and are left out.
#[derive(Clone, Debug, PartialEq, Eq)]
struct FailureSignature {
    check: &'static str,
    /// The node that failed, by name: its index changes when other nodes are taken out of the plan.
    node: Option<String>,
    /// The step or expectation that failed, by its line in the file, as in `line 25`.
    step: Option<String>,
    /// The remaining words of the failure's text, and the nodes that the text names.
    words: BTreeSet<String>,
}

impl FailureSignature {
    /// The symptom of this plan's failure.
    fn from_failure(plan: &impl Plan, failure: &Failure) -> FailureSignature {
        let node = failure.node.and_then(|node| plan.nodes().get(node)).cloned();
        let (step, what) = match failure.what.split_once(": ") {
            Some((step, what)) if step.starts_with("line ") => (Some(step.to_owned()), what),
            _ => (None, failure.what.as_str()),
        };
        let words = what.split(|c: char| !c.is_alphanumeric() && c != '-' && c != '_');
        let is_plain = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase());
        let is_node = |word: &str| plan.nodes().iter().any(|node| node == word);
        let words = words.filter(|word| is_plain(word) || is_node(word)).map(str::to_owned).collect();
        FailureSignature { check: failure.check, node, step, words }
    }

    /// Whether another failure shows this symptom, and nothing beside it.
    ///
    /// The other failure may mention less. A failure that lists three nodes which disagree is the same one when only
    /// two of them are left.
    fn matches(&self, plan: &impl Plan, failure: &Failure) -> bool {
        let other = FailureSignature::from_failure(plan, failure);
        (self.check, &self.node, &self.step) == (other.check, &other.node, &other.step)
            && other.words.is_subset(&self.words)
    }
}
