//! The two traits through which the engine drives the system under test. A [`Plan`] is a test scenario of steps and
//! faults, and a [`World`] is a simulation that generates and runs plans.

pub(crate) mod exploration;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{AddAssign, Range};

use serde::{Deserialize, Serialize};

use self::exploration::{Branch, Exploration, PlanOutline};
use crate::failure::{Failure, FailureRecord};
use crate::history::{History, RunDetails};
use crate::report::describe::DisturbedConvergence;
use crate::report::story::{Sentence, explain_with_writes};
use crate::rng::KeyedRng;

/// A simulation of the system under test, optionally with a mutant enabled. Within one build, the same plan must
/// produce the same run on every machine.
pub trait World: Clone + Send + Sync {
    /// The type of the plans that this world runs.
    type Plan: Plan;

    /// The name of the program that runs this world, as typed in a shell.
    fn program(&self) -> &str;

    /// The name of the world in reports.
    fn name(&self) -> &str;

    /// The mutants (deliberate bugs) that can be enabled.
    fn bugs(&self) -> Vec<Bug>;

    /// The name of the enabled mutant, if any.
    fn bug(&self) -> Option<&str>;

    /// A copy of this world with the named mutant enabled, or with none. Returns `None` if the name is unknown.
    fn with_bug(&self, name: Option<&str>) -> Option<Self>;

    /// The command-line arguments that select this world and its enabled mutant.
    fn arguments(&self) -> Vec<String> {
        self.bug().map_or(Vec::new(), |bug| vec!["--bug".into(), bug.into()])
    }

    /// The build. Results of different builds are never merged.
    fn build(&self) -> Build {
        Build::default()
    }

    /// The names of rare situations that a long run should reach now and then.
    fn situations(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// What the named check requires, in one sentence. `replay` prints it under a failure of that check.
    fn invariant(&self, check: &str) -> Option<&'static str> {
        let _ = check;
        None
    }

    /// The names of the main checks that applied to a passing run. `replay` lists each with its [`World::invariant`].
    fn checked_invariants(&self, plan: &Self::Plan, verdict: &Verdict) -> Vec<&'static str> {
        let _ = (plan, verdict);
        Vec::new()
    }

    /// The kind of a plan in a few words, unless its story names it.
    fn plan_kind(&self, plan: &Self::Plan) -> Option<&'static str> {
        let _ = plan;
        None
    }

    /// Introduces the names that the plan's timeline uses, for the header of `replay`. The default is `None`.
    fn actors(&self, plan: &Self::Plan) -> Option<&'static str> {
        let _ = plan;
        None
    }

    /// The kind of the plan's fault that has this title in the history. `replay` counts the faults of each kind.
    ///
    /// The default is the first word of the title.
    fn fault_kind<'a>(&self, plan: &Self::Plan, title: &'a str) -> &'a str {
        let _ = plan;
        title.split([' ', ':', ',']).next().unwrap_or(title)
    }

    /// The limits on runs and events for shrinking one plan.
    fn bound(&self) -> ShrinkLimits {
        ShrinkLimits::QUICK
    }

    /// Generates the plan for a seed.
    fn draw(&self, seed: u64) -> Self::Plan;

    /// Ties a plan to this world, before it runs from a file or is saved to one. If a program has several worlds, this
    /// must store the world's name in the plan, so that the file replays in the same one.
    fn adopt(&self, plan: &mut Self::Plan) {
        let _ = plan;
    }

    /// The reason why a plan could only fail in this world, if there is one. Commands refuse such a plan, whereas
    /// those that replay a plan only warn about [`World::unsupported`].
    fn refusal(&self, file: &str, plan: &Self::Plan) -> Option<String> {
        let _ = (file, plan);
        None
    }

    /// The reason why this world cannot run a plan as it is written, if there is one. `file` is used only in the
    /// message.
    fn unsupported(&self, file: &str, plan: &Self::Plan) -> Option<String> {
        let _ = (file, plan);
        None
    }

    /// Probable mistakes in a plan file, as complete lines for standard error. They do not prevent a run.
    fn warnings(&self, file: &str, plan: &Self::Plan) -> Vec<String> {
        let _ = (file, plan);
        Vec::new()
    }

    /// Runs a plan.
    fn run(&self, plan: &Self::Plan, how: RunMode) -> Verdict;

    /// Runs a plan, and records its history and details. With `reseed`, this is the run of [`RunMode::Reseeded`].
    ///
    /// The default records no details, and no history of a reseeded run.
    fn inspect(&self, plan: &Self::Plan, reseed: Option<Reseed>) -> Inspection {
        Inspection::new(self.run(plan, reseed.map_or(RunMode::WithHistory, RunMode::Reseeded)), RunDetails::default())
    }

    /// Runs a plan for [guided search](crate::search), and records its coverage. Recording must not change the run.
    ///
    /// The default derives coverage from [`Verdict::reached`].
    fn explore(&self, plan: &Self::Plan) -> Exploration {
        Exploration::from_verdict(self.run(plan, RunMode::Plain))
    }

    /// Derives a new plan from a run that the search kept, typically by adding a fault right after one of its writes or
    /// sends. A correct system must pass the new plan, and [`Plan::read`] must accept its text. With `None`, the
    /// search starts from a fresh seed instead.
    ///
    /// The default keeps the steps and replaces the seed.
    fn branch(&self, from: &Branch<'_, Self::Plan>) -> Option<Self::Plan> {
        let mut plan = from.plan.clone();
        plan.reseed(from.rng.to_u64() >> 32);
        Some(plan)
    }

    /// Describes a plan without running it. If plans have features, the search generates several candidates for each
    /// run, and runs the one with the most rare features for its cost.
    ///
    /// The default has no features, so the search runs every plan that it generates.
    fn outline(&self, plan: &Self::Plan) -> PlanOutline {
        let _ = plan;
        PlanOutline::new(1)
    }

    /// Generates a candidate for a run of the search that branches from no earlier run. The candidates that compete
    /// for one run have the same `seed` and a different `rng`.
    ///
    /// The default is the plan that [`World::draw`] generates from a random seed.
    fn candidate(&self, seed: u64, rng: KeyedRng) -> Self::Plan {
        let _ = seed;
        self.draw(rng.to_u64() >> 32)
    }
}

/// A run with everything that was recorded about it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Inspection {
    /// The result, with the history.
    pub verdict: Verdict,
    /// Node states, disk writes and client operations.
    pub details: RunDetails,
    /// The events that led to the failure. Empty if the run passed.
    pub story: Vec<Sentence>,
    /// Probable mistakes in the plan that the run revealed, such as steps without an effect, each after its line.
    pub warnings: Vec<(usize, String)>,
}

impl Inspection {
    /// Combines the records of a run, and derives the story of its failure from the history and the writes.
    pub fn new(verdict: Verdict, details: RunDetails) -> Inspection {
        let history = verdict.history.as_deref();
        let story = history.map(|history| explain_with_writes(history, &details.writes)).unwrap_or_default();
        Inspection { verdict, details, story, warnings: Vec::new() }
    }
}

/// The script of a run: nodes, network and disk conditions, and a sequence of steps, which this API calls acts. A
/// plan can be written to a file and shrunk.
pub trait Plan: Clone + PartialEq + Sized + 'static {
    /// Reads a plan. `file` is used only in error messages.
    ///
    /// # Errors
    /// What is wrong in the text, and where.
    fn read(file: &str, text: &str) -> Result<Self, String>;

    /// The plan as text, which [`Plan::read`] reads.
    fn text(&self) -> String;

    /// How the plan failed when it was saved. [`Plan::text`] and [`Plan::read`] must preserve it.
    fn recorded_failure(&self) -> Option<&FailureRecord>;

    /// Replaces the recorded failure. It must not affect a run.
    fn record_failure(&mut self, record: FailureRecord);

    /// A description of the plan, in a few sentences.
    fn story(&self) -> &str;

    /// The size of the plan, in a few words.
    fn size(&self) -> String;

    /// Describes the fault profile, with one line each for the network, disks and clocks.
    fn weather(&self) -> Vec<String>;

    /// The names of the nodes.
    fn nodes(&self) -> &[String];

    /// The number of steps.
    fn acts(&self) -> usize;

    /// Deletes the steps in this range.
    fn delete(&mut self, acts: Range<usize>);

    /// Deletes the steps that begin after this time.
    fn end_at(&mut self, at_ms: u64);

    /// Makes the plan lenient: a step that depends on a deleted step is skipped.
    fn forgive(&mut self);

    /// Changes that make a plan simpler or its faults milder. Shrinking tries each of them alone.
    fn simplifications() -> &'static [fn(&mut Self)];

    /// Variants of this plan in which one step is easier to read, such as with a round time or fewer options.
    /// Shrinking keeps the first that fails in the same way, and asks again, so each must be strictly simpler.
    fn with_simpler_step(&self, step: usize) -> Vec<Self> {
        let _ = step;
        Vec::new()
    }

    /// Deletes a node, with every step that names it.
    fn leave(&mut self, node: usize);

    /// Replaces the seed for all random choices that the plan does not fix.
    fn reseed(&mut self, seed: u64);

    /// Whether this plan, a smaller version of `original`, still has the acts on which the original's failure depends.
    ///
    /// An expectation that a token is revoked also fails, with the same message, in a plan that never revokes it.
    /// Shrinking does not try plans for which this returns false.
    fn keeps_dependencies(&self, original: &Self, failure: &Failure) -> bool {
        let _ = (original, failure);
        true
    }

    /// Control experiments for a failure of one of the plan's own expectations: variants of this plan in which the
    /// expectation should be met, such as one without faults. Empty for any other failure.
    ///
    /// Each control that passes for the original plan must pass for a smaller one, so every plan returns its controls
    /// in the same order.
    fn controls(&self, failure: &Failure) -> Vec<Self> {
        let _ = failure;
        Vec::new()
    }
}

/// The name and description of a mutant: a deliberate bug that the checks must detect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug {
    /// The name on the command line.
    pub name: &'static str,
    /// What the bug does, in a sentence.
    pub does: &'static str,
}

/// How a plan is run, and what is kept of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunMode {
    /// Nothing but the verdict is kept.
    Plain,
    /// The history is kept.
    WithHistory,
    /// Every step of the trace is kept.
    Stepwise,
    /// From a certain time on, other random numbers are drawn.
    Reseeded(Reseed),
}

/// Switches to different random numbers for the network, disks and crashes from a given time on. The plan is
/// unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reseed {
    /// The true time from which other random numbers are drawn. All earlier draws stay as they were.
    pub at_ms: u64,
    /// A salt that makes the new random numbers differ from those of other repetitions.
    pub salt: u64,
}

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct Verdict {
    /// The check that failed, if one did.
    pub failure: Option<Failure>,
    /// A hash over everything that happened.
    pub trace: [u8; 32],
    /// The amount of work.
    pub counts: WorkCounts,
    /// The longest time from the end of a fault until the nodes agreed. It is 0 if there is no such time, as when
    /// nothing differed, and `None` if the nodes did not converge.
    pub converged_ms: Option<u64>,
    /// The measurements that `converged_ms` omits, if the world distinguishes them.
    pub disturbed_convergence: DisturbedConvergence,
    /// How often each rare situation was reached. Those that were not may be left out. A name such as `faults:kill`
    /// instead counts the injected faults of one kind, which summaries list.
    pub reached: Vec<(&'static str, u32)>,
    /// The samples of each invariant that counts them. One that is missing was not exercised.
    pub samples: BTreeMap<String, SampleCounts>,
    /// Everything that happened, if the run was made with [`RunMode::WithHistory`].
    pub history: Option<Box<History>>,
    /// Every step of the trace, if the run was made with [`RunMode::Stepwise`].
    pub steps: Vec<TraceStep>,
}

/// The occasions on which an invariant applied, in one run or in several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampleCounts {
    /// The number of verdicts: samples in which the invariant required something, and could have failed.
    pub judged: u64,
    /// The number of samples in which it required nothing, by the event that exempted them.
    pub exempt: BTreeMap<String, u64>,
}

impl SampleCounts {
    /// The number of exempt samples, whatever their reason.
    pub(crate) fn exempt_total(&self) -> u64 {
        self.exempt.values().sum()
    }

    /// Lists the reasons for exemptions, the most frequent first. `None` if no sample was exempt.
    pub(crate) fn describe_exemptions(&self) -> Option<String> {
        let mut reasons = Vec::from_iter(&self.exempt);
        reasons.sort_by_key(|(_, count)| Reverse(**count));

        let reasons = Vec::from_iter(reasons.iter().map(|(reason, count)| format!("{reason} ×{count}")));
        (!reasons.is_empty()).then(|| format!("exempt: {}", reasons.join(", ")))
    }
}

/// The prefix of the names in [`Verdict::reached`] that count injected faults.
pub(crate) const FAULTS_PREFIX: &str = "faults:";

/// A step of a trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceStep {
    /// What happened, with its time and node.
    pub what: String,
    /// The hash of the trace so far.
    pub hash: [u8; 32],
}

/// The amount of work in one run or in several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkCounts {
    /// Messages that were delivered.
    pub delivered: u64,
    /// Calls from outside.
    pub calls: u64,
    /// Faults that were injected.
    pub faults: u64,
    /// Events that nodes handled.
    pub events: u64,
    /// The number of events that were only timer ticks.
    #[serde(skip)]
    pub ticks: u64,
}

impl AddAssign for WorkCounts {
    fn add_assign(&mut self, other: WorkCounts) {
        let WorkCounts { delivered, calls, faults, events, ticks } = other;
        self.delivered += delivered;
        self.calls += calls;
        self.faults += faults;
        self.events += events;
        self.ticks += ticks;
    }
}

/// The commit and the lock file of a build: a seed gives the same run only if both are the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    /// The commit, or `unknown`.
    pub commit: String,
    /// A hash of the lock file, or `unknown`.
    pub lock: String,
}

impl Default for Build {
    fn default() -> Build {
        Build { commit: "unknown".into(), lock: "unknown".into() }
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "commit {}, lock {}", self.commit, self.lock)
    }
}

/// The limits for shrinking one plan. No run begins once either limit is reached. Neither depends on the speed of the
/// machine, so a plan always shrinks to the same result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShrinkLimits {
    /// The maximum number of runs, including the first one.
    pub runs: usize,
    /// The maximum total of [`WorkCounts::events`] in all runs, which leaves fewer runs for a costly plan.
    pub events: u64,
}

impl ShrinkLimits {
    /// Limits that are more than enough for shrinking in a world whose runs take milliseconds.
    pub const QUICK: ShrinkLimits = ShrinkLimits { runs: 800, events: 50_000_000 };
    /// Lower limits, for worlds whose runs take seconds.
    pub const SLOW: ShrinkLimits = ShrinkLimits { runs: 200, events: 250_000 };
}
