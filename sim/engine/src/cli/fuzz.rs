//! The command `fuzz`: runs the plans of many seeds, or this machine's share of them, and prints each failure as soon as it is found.

use std::io::Write;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::thread;

use anyhow::Result;
use clap::Args;

use super::shrink::{ShrinkOptions, parse_budget};
use super::source::{PlanCommand, PlanFile};
use super::{CommandStatus, UsageError, enforce_minimums, require_all_reproduced};
use crate::report::{out, print_note};
use crate::seed_runner::{
    Confirmation, FailedSeed, Header, Interrupt, Minimums, OutputLine, Progress, RunnerConfig, SavedPlan, Scenario,
    SeedResult, Seeds, Shard, StopReason, format_summary, run,
};
use crate::span::Span;
use crate::world::World;

/// A larger thread count is assumed to be a typo.
const MAX_JOBS: usize = 1024;

/// The seeds to run, and when to stop.
#[derive(Args)]
pub struct FuzzCommand {
    /// A scenario to run with each seed, such as plan.toml. Without it, each seed generates a plan.
    #[arg(value_name = "FILE")]
    scenario: Option<PlanFile>,
    /// The range of seeds, written as `A..B`. B is excluded.
    #[arg(long, default_value = "0..1000")]
    seeds: Seeds,
    /// The number of threads. Defaults to the number of CPU cores.
    #[arg(long, value_name = "N", value_parser = parse_jobs)]
    jobs: Option<NonZeroUsize>,
    /// Starts no new seeds after this much time, such as 60s or 10m.
    #[arg(long, value_parser = parse_budget)]
    budget: Option<Span>,
    /// Runs one of N equal shards of the seeds: 1/N on the first machine, N/N on the last.
    #[arg(long, value_name = "I/N", default_value = "1/1")]
    shard: Shard,
    /// Starts no new seeds after this many failures.
    #[arg(long, value_name = "MAX", default_value = "10", value_parser = clap::value_parser!(u64).range(1..))]
    failures: u64,
    /// Shrinks the plan of each failing seed, and writes it to this directory as SEED-CHECK.toml, or as
    /// SCENARIO-SEED-CHECK.toml for a scenario. The full plan is written beside it, with the extension .full.toml.
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    #[command(flatten)]
    shrink: ShrinkOptions,
    #[command(flatten)]
    minimums: Minimums,
    /// Prints the results as JSON lines, which `merge` can combine.
    #[arg(long)]
    json: bool,
    /// Also prints rates, averages and the table of coverage counters. JSON output always includes the counters.
    #[arg(long)]
    counters: bool,
}

pub(super) fn parse_jobs(text: &str) -> Result<NonZeroUsize, String> {
    let jobs = text.parse().ok().filter(|jobs: &NonZeroUsize| jobs.get() <= MAX_JOBS);
    jobs.ok_or_else(|| format!("the number of threads must be between 1 and {MAX_JOBS}"))
}

impl PlanCommand for FuzzCommand {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.scenario.as_ref()
    }
}

impl FuzzCommand {
    /// Runs the seeds in this world. It starts no process, so any program or test can call it.
    pub fn run<W: World>(&self, world: &W) -> Result<CommandStatus> {
        self.run_config(&self.runner_config(world, false)?)
    }

    /// Runs the seeds in this world, and replays each failure in a fresh process. A failure that does not reproduce is
    /// reported as a simulator bug.
    ///
    /// The running program must offer [`ReplayCommand`](super::ReplayCommand) as its subcommand `replay`, followed by
    /// [`World::arguments`]. A test binary does not: use [`FuzzCommand::run`] there.
    pub fn run_and_confirm<W: World>(&self, world: &W) -> Result<CommandStatus> {
        self.run_config(&self.runner_config(world, true)?)
    }

    fn runner_config<W: World>(&self, world: &W, confirms: bool) -> Result<RunnerConfig<W>, UsageError> {
        if let Some(name) = self.minimums.invariants().find(|name| world.invariant(name).is_none()) {
            return Err(UsageError(format!("unknown invariant `{name}`; use a name from the summary of `fuzz`")));
        }

        let read = |file: &PlanFile| Scenario::new(world, &file.path, file.text()?).map_err(UsageError);
        let scenario = self.scenario.as_ref().map(read).transpose()?;
        if let Some(dir) = &self.keep {
            std::fs::create_dir_all(dir).map_err(|error| {
                UsageError(format!("--keep requires a directory, but cannot create {}: {error}", dir.display()))
            })?;
        }
        let cores = || thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Ok(RunnerConfig {
            world: world.clone(),
            scenario,
            seeds: self.seeds,
            shard: self.shard,
            jobs: self.jobs.map_or_else(cores, NonZeroUsize::get),
            budget: self.budget.map(|Span(budget)| budget),
            failures: self.failures,
            confirms,
            keep: self.keep.clone(),
            shrink: self.shrink.limits(world),
        })
    }

    fn run_config<W: World>(&self, config: &RunnerConfig<W>) -> Result<CommandStatus> {
        let mut progress = Progress::new(config.shard.count(config.seeds), config.budget)?;
        let interrupt = Interrupt::listen()?;
        let header = Header::new(config);
        if self.json {
            print_json_line(&OutputLine::Head(header.clone()))?;
        }
        let mut all_failed = Vec::new();
        let totals = run(config, &interrupt, |result, totals| {
            if let Some(result) = result {
                let Some(failed) = FailedSeed::from_result(result, config) else { return Ok(()) };
                progress.suspend(|| self.print_failure(result, &failed))?;
                all_failed.push(failed);
            }
            progress.update(totals);
            Ok(())
        })?;
        progress.end();
        if self.json {
            print_json_line(&OutputLine::Sum(totals.clone()))?;
        } else {
            // Threads finish in any order, so sorting keeps the summary reproducible.
            all_failed.sort();
            write!(out(), "{}", format_summary(&header, &all_failed, &totals, self.counters))?;
        }
        require_all_reproduced(&all_failed)?;

        Ok(match totals.ended {
            _ if totals.failed > 0 => CommandStatus::Badly,
            StopReason::Interrupted => CommandStatus::Interrupted,
            StopReason::All | StopReason::Budget | StopReason::Failures => enforce_minimums(&self.minimums, &totals),
        })
    }

    /// Prints a failure that was just found.
    fn print_failure(&self, result: &SeedResult, failed: &FailedSeed) -> Result<()> {
        if self.json {
            print_json_line(&OutputLine::Failed(failed.clone()))?;
        } else {
            writeln!(out(), "{}\n  {}", failed.replay, failed.describe())?;
            failed.simulator_bug().iter().try_for_each(|line| writeln!(out(), "  {line}"))?;
        }
        if let Some(Confirmation::Unavailable(reason)) = &result.confirmation {
            print_note(&format!("  the failure could not be confirmed in a fresh process: {reason}"));
        }
        match &result.kept {
            Some(Ok(SavedPlan { file, limit })) => {
                let limit = limit.map_or(String::new(), |limit| format!(", {limit}"));
                print_note(&format!("  saved the plan to {}{limit}", file.display()));
            }
            Some(Err(problem)) => print_note(&format!("  cannot save the plan: {problem}")),
            None => {}
        }
        Ok(())
    }
}

/// Prints one line of JSON.
pub(super) fn print_json_line(line: &OutputLine) -> Result<()> {
    Ok(writeln!(out(), "{}", serde_json::to_string(line)?)?)
}
