//! The machine-readable output of the seed runner, with one JSON object per line: a header, each failure as soon as
//! it is found, and finally the totals. Readers reject other format versions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::confirm::Confirmation;
use super::histogram::Histogram;
use super::samples::SampleTotals;
use super::scenario::{Scenario, ScenarioId, replay_file};
use super::seeds::{Seeds, Shard};
use super::steps::StepTotals;
use super::workers::{RunnerConfig, SeedResult};
use crate::failure::describe_failure;
use crate::world::{Build, Verdict, WorkCounts, World};

/// The version of this format.
pub const FORMAT_VERSION: u32 = 1;

/// One line of the output.
#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum OutputLine {
    Head(Header),
    Failed(FailedSeed),
    Sum(RunTotals),
}

/// The first line of the JSON output: the build, and what it was asked to run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Header {
    /// The version of the format, [`FORMAT_VERSION`].
    pub form: u32,
    #[serde(flatten)]
    pub build: Build,
    pub world: String,
    /// The enabled mutant, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planted: Option<String>,
    /// The scenario that was run with each seed, if the seeds did not generate plans.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<ScenarioId>,
    /// The seeds: one range, unless ranges were merged.
    pub seeds: Vec<Seeds>,
    /// The share of the seeds that this machine runs.
    pub shard: Shard,
    /// The shares of the seeds whose results were missing in a merge.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
}

/// A seed that failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FailedSeed {
    pub seed: u64,
    pub check: String,
    /// The true time of the failure.
    pub at_ms: u64,
    /// The node, if the failure is about a single one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    pub what: String,
    /// The command that runs the seed again.
    pub replay: String,
    /// Whether a fresh process reproduced the failure. Absent if the failure was not replayed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reproduced: Option<bool>,
    /// How the replay differed, if it did not reproduce the failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub divergence: Option<String>,
    /// The file to which `--keep` wrote the plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<String>,
}

/// The totals over all seeds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunTotals {
    pub ended: StopReason,
    /// Seeds that were asked for.
    pub planned: u64,
    /// Seeds that were run.
    pub seeds: u64,
    /// Seeds that failed.
    pub failed: u64,
    /// Processor time.
    pub cpu_ms: u64,
    /// Elapsed time. After a merge, the longest of any machine.
    pub wall_ms: u64,
    #[serde(flatten)]
    pub counts: WorkCounts,
    /// The steps that were begun and skipped, if the world reports them.
    #[serde(default, skip_serializing_if = "StepTotals::is_empty")]
    pub steps: StepTotals,
    /// The longest convergence time of each run that converged, as pairs of milliseconds and count.
    pub converged_ms: Histogram,
    /// Likewise for the times that overlapped another fault.
    #[serde(default)]
    pub overlapped_ms: Histogram,
    /// How often each rare situation was reached. Those that were never reached are listed too. Names such as
    /// `faults:kill` count the injected faults of one kind.
    pub coverage: BTreeMap<String, HitCounts>,
    /// The runs with a verdict, and the judged and exempt samples, of each invariant that counts them.
    #[serde(default)]
    pub invariants: SampleTotals,
}

/// The number of runs that reached a rare situation, and how often they reached it in total.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct HitCounts {
    pub runs: u64,
    pub times: u64,
}

/// The reason why the seed runner stopped, ordered from best to worst. A merge keeps the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopReason {
    /// All seeds were run.
    #[default]
    All,
    /// The time budget was used up.
    Budget,
    /// The allowed number of failures was reached.
    Failures,
    /// A signal was received.
    Interrupted,
}

impl Header {
    pub fn new(config: &RunnerConfig<impl World>) -> Header {
        let RunnerConfig { world, scenario, seeds, shard, .. } = config;
        let (build, mutant) = (world.build(), world.bug().map(str::to_owned));
        let (world, scenario) = (world.name().to_owned(), scenario.as_ref().map(Scenario::id));
        Header {
            form: FORMAT_VERSION,
            build,
            world,
            planted: mutant,
            scenario,
            seeds: vec![*seeds],
            shard: *shard,
            missing: Vec::new(),
        }
    }
}

/// The command that runs a seed again. If the build is known, a shell comment after the command names it.
pub fn replay_command(world: &impl World, scenario: Option<&Scenario>, seed: u64) -> String {
    let command = match scenario {
        Some(scenario) => {
            [&[replay_file(world, &scenario.file, Some(seed))][..], &scenario.overrides].concat().join(" ")
        }
        None => command_line(world, "replay", &seed.to_string()),
    };
    let build = world.build();
    if build == Build::default() { command } else { format!("{command}  # {build}") }
}

/// The command line that runs a subcommand of the world's program on a seed or a file.
pub fn command_line(world: &impl World, subcommand: &str, target: &str) -> String {
    let arguments: String = world.arguments().iter().map(|argument| format!(" {argument}")).collect();
    format!("{} {subcommand} {target}{arguments}", world.program())
}

impl FailedSeed {
    /// The JSON line that reports a failed run. `None` if the run did not fail.
    pub fn from_result(result: &SeedResult, config: &RunnerConfig<impl World>) -> Option<FailedSeed> {
        let SeedResult { run, confirmation, kept: saved } = result;
        let failure = run.verdict.failure.clone()?;
        let (reproduced, divergence) = match confirmation {
            Some(Confirmation::Reproduced) => (Some(true), None),
            Some(Confirmation::Diverged(difference)) => (Some(false), Some(difference.clone())),
            Some(Confirmation::Unavailable(_)) | None => (None, None),
        };
        Some(FailedSeed {
            seed: run.seed,
            check: failure.check.to_owned(),
            at_ms: failure.at_ms,
            node: run.node.clone(),
            what: failure.what,
            replay: replay_command(&config.world, config.scenario.as_ref(), run.seed),
            reproduced,
            divergence,
            kept: saved.as_ref().and_then(|saved| Some(saved.as_ref().ok()?.file.display().to_string())),
        })
    }

    /// The line that reports this failure as a simulator bug, if a fresh process did not reproduce it.
    pub fn simulator_bug(&self) -> Option<String> {
        let difference = self.divergence.as_ref()?;
        Some(format!("SIMULATOR BUG: this failure does not reproduce in a fresh process: {difference}"))
    }

    /// The failure in one sentence.
    pub fn describe(&self) -> String {
        describe_failure(&self.check, self.at_ms, self.node.as_deref(), &self.what)
    }
}

impl RunTotals {
    /// The totals before the first run.
    pub fn new(planned: u64, situations: &[&str]) -> RunTotals {
        let coverage = situations.iter().map(|name| ((*name).to_owned(), HitCounts::default())).collect();
        RunTotals { planned, coverage, ..RunTotals::default() }
    }

    /// The totals of a single run.
    pub fn from_verdict(verdict: &Verdict) -> RunTotals {
        let reached = verdict.reached.iter().filter(|(name, count)| *count > 0 && !StepTotals::is_reserved(name));
        let reached =
            reached.map(|(name, count)| ((*name).to_owned(), HitCounts { runs: 1, times: u64::from(*count) }));
        RunTotals {
            seeds: 1,
            failed: u64::from(verdict.failure.is_some()),
            counts: verdict.counts,
            steps: StepTotals::from_verdict(verdict),
            converged_ms: verdict.converged_ms.map_or(Histogram::default(), Histogram::from_sample),
            overlapped_ms: Histogram::from_sample(verdict.disturbed_convergence.overlapped_ms).without_zeros(),
            coverage: reached.collect(),
            invariants: SampleTotals::from_verdict(verdict),
            ..RunTotals::default()
        }
    }

    /// Adds the totals of another machine, or of a run.
    pub fn merge(&mut self, other: &RunTotals) {
        let RunTotals {
            ended,
            planned,
            seeds,
            failed,
            cpu_ms,
            wall_ms,
            counts,
            steps,
            converged_ms,
            overlapped_ms,
            coverage,
            invariants,
        } = other;
        self.ended = self.ended.max(*ended);
        self.planned += planned;
        self.seeds += seeds;
        self.failed += failed;
        self.cpu_ms += cpu_ms;
        self.wall_ms = self.wall_ms.max(*wall_ms);
        self.counts += *counts;
        self.steps.add(steps);
        self.invariants.add(invariants);
        self.converged_ms.merge(converged_ms);
        self.overlapped_ms.merge(overlapped_ms);
        for (situation, other) in coverage {
            let own = self.coverage.entry(situation.clone()).or_default();
            own.runs += other.runs;
            own.times += other.times;
        }
    }
}
