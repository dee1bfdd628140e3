//! The command `fuzz`: runs the plans of many seeds, or this machine's share of them, and prints each failure as soon as it is found.

use std::io::Write;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::thread;

use anyhow::Result;
use clap::Args;

use super::shrink::{Shrinking, budget};
use super::{Ended, Misasked, all_reproduced, text_of};
use crate::fleet::{
    Confirmation, Done, Failed, Head, Interrupt, Kept, Line, Order, Progress, Scenario, Seeds, Shard, Why, run,
    summary,
};
use crate::report::{out, remark};
use crate::span::Span;
use crate::world::World;

/// More threads than this are taken for a typing error.
const MAX_JOBS: usize = 1024;

/// The seeds to run, and when to stop.
#[derive(Args)]
pub struct Fuzz {
    /// A scenario to run with each seed, such as plan.toml. Without it, each seed generates a plan.
    #[arg(value_name = "FILE")]
    scenario: Option<PathBuf>,
    /// The range of seeds, written as `A..B`. B is excluded.
    #[arg(long, default_value = "0..1000")]
    seeds: Seeds,
    /// The number of threads. Defaults to the number of CPU cores.
    #[arg(long, value_name = "N", value_parser = jobs)]
    jobs: Option<NonZeroUsize>,
    /// Starts no new seeds after this much time, such as 60s or 10m.
    #[arg(long, value_parser = budget)]
    budget: Option<Span>,
    /// Runs one of N equal shards of the seeds: 1/N on the first machine, N/N on the last.
    #[arg(long, value_name = "I/N", default_value = "1/1")]
    shard: Shard,
    /// Starts no new seeds after this many failures.
    #[arg(long, value_name = "MAX", default_value = "10", value_parser = clap::value_parser!(u64).range(1..))]
    failures: u64,
    /// Shrinks the plan of each failing seed, and writes it to this directory as SEED-CHECK.toml, or as
    /// SCENARIO-SEED-CHECK.toml for a scenario.
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    #[command(flatten)]
    shrink: Shrinking,
    /// Prints the results as JSON lines, which `merge` can combine.
    #[arg(long)]
    json: bool,
}

pub(super) fn jobs(text: &str) -> Result<NonZeroUsize, String> {
    let jobs = text.parse().ok().filter(|jobs: &NonZeroUsize| jobs.get() <= MAX_JOBS);
    jobs.ok_or_else(|| format!("the number of threads must be between 1 and {MAX_JOBS}"))
}

impl Fuzz {
    /// Runs the seeds in this world. It starts no process, so any program or test can call it.
    pub fn run<W: World>(&self, world: &W) -> Result<Ended> {
        self.run_order(&self.order(world, false)?)
    }

    /// Runs the seeds in this world, and replays each failure in a fresh process. A failure that does not reproduce is
    /// reported as a simulator bug.
    ///
    /// The running program must offer [`Replay`](super::Replay) as its subcommand `replay`, followed by
    /// [`World::arguments`]. A test binary does not: use [`Fuzz::run`] there.
    pub fn run_and_confirm<W: World>(&self, world: &W) -> Result<Ended> {
        self.run_order(&self.order(world, true)?)
    }

    fn order<W: World>(&self, world: &W, confirms: bool) -> Result<Order<W>, Misasked> {
        let read = |file: &PathBuf| Scenario::new(world, file, text_of(file)?).map_err(Misasked);
        let scenario = self.scenario.as_ref().map(read).transpose()?;
        if let Some(dir) = &self.keep {
            std::fs::create_dir_all(dir).map_err(|error| Misasked(format!("{}: {error}", dir.display())))?;
        }
        let cores = || thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Ok(Order {
            world: world.clone(),
            scenario,
            seeds: self.seeds,
            shard: self.shard,
            jobs: self.jobs.map_or_else(cores, NonZeroUsize::get),
            budget: self.budget.map(|Span(budget)| budget),
            failures: self.failures,
            confirms,
            keep: self.keep.clone(),
            shrink: self.shrink.bound(world),
        })
    }

    fn run_order<W: World>(&self, order: &Order<W>) -> Result<Ended> {
        let mut progress = Progress::new(order.shard.count(order.seeds), order.budget)?;
        let interrupt = Interrupt::listen()?;
        let head = Head::new(order);
        if self.json {
            print(&Line::Head(head.clone()))?;
        }
        let mut all_failed = Vec::new();
        let sum = run(order, &interrupt, |done, sum| {
            if let Some(done) = done {
                let Some(failed) = Failed::of(done, order) else { return Ok(()) };
                progress.aside(|| self.tell(done, &failed))?;
                all_failed.push(failed);
            }
            progress.turn(sum);
            Ok(())
        })?;
        progress.end();
        let ended = match sum.ended {
            _ if sum.failed > 0 => Ended::Badly,
            Why::Interrupted => Ended::Interrupted,
            Why::All | Why::Budget | Why::Failures => Ended::Well,
        };
        if self.json {
            print(&Line::Sum(sum))?;
        } else {
            all_failed.sort();
            let head = Head { world: order.world.mode_name().to_owned(), ..head };
            write!(out(), "{}", summary(&head, &all_failed, &sum))?;
        }
        all_reproduced(&all_failed)?;
        Ok(ended)
    }

    /// Prints a failure that was just found.
    fn tell(&self, done: &Done, failed: &Failed) -> Result<()> {
        if self.json {
            print(&Line::Failed(failed.clone()))?;
        } else {
            writeln!(out(), "{}\n  {}", failed.replay, failed.sentence())?;
            failed.simulator_bug().iter().try_for_each(|line| writeln!(out(), "  {line}"))?;
        }
        if let Some(Confirmation::Unavailable(reason)) = &done.confirmation {
            remark(&format!("  the failure could not be confirmed in a fresh process: {reason}"));
        }
        match &done.kept {
            Some(Ok(Kept { file, limit })) => {
                let limit = limit.map_or(String::new(), |limit| format!(", {limit}"));
                remark(&format!("  saved the plan to {}{limit}", file.display()));
            }
            Some(Err(problem)) => remark(&format!("  cannot save the plan: {problem}")),
            None => {}
        }
        Ok(())
    }
}

/// Prints one line of JSON.
pub(super) fn print(line: &Line) -> Result<()> {
    Ok(writeln!(out(), "{}", serde_json::to_string(line)?)?)
}
