//! The command `explore`: runs every plan of a scope, or this machine's share of them, and saves those that fail.

use std::fs::{self, File};
use std::io::Write;
use std::num::NonZeroUsize;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Args;

use super::fuzz::parse_jobs;
use super::{CommandStatus, UsageError, read_text};
use crate::failure::Failure;
use crate::report::{out, print_note};
use crate::scope::{PlanResult, Results, Scope, run_plans};
use crate::seed_runner::{Interrupt, Shard, failure_text, replay_saved_failure};
use crate::world::{Plan, World};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The scopes to explore, and which of their plans to run.
#[derive(Args)]
pub struct ExploreCommand {
    /// The scope files, which are explored in this order.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Prints each scope and its number of plans, and runs none.
    #[arg(long, conflicts_with_all = ["plan", "sample", "shard", "state"])]
    count: bool,
    /// Prints the plan with this number as a scenario, and runs none.
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["sample", "shard", "state"])]
    plan: Option<u64>,
    /// Runs only this many plans, spread evenly over each scope.
    #[arg(long, value_name = "N")]
    sample: Option<NonZeroUsize>,
    /// Runs one of N equal shards of the plans: 1/N on the first machine, N/N on the last.
    #[arg(long, value_name = "I/N", default_value = "1/1")]
    shard: Shard,
    /// Records passed plans in this directory, and skips those that any shard of the same scope and binary recorded.
    #[arg(long, value_name = "DIR")]
    state: Option<PathBuf>,
    /// The number of threads. Defaults to the number of CPU cores.
    #[arg(long, value_name = "N", value_parser = parse_jobs)]
    jobs: Option<NonZeroUsize>,
    /// Stops a scope after this many failures.
    #[arg(long, value_name = "MAX", default_value = "10", value_parser = clap::value_parser!(u64).range(1..))]
    failures: u64,
    /// Writes each failing plan to this directory as SCOPE-NUMBER-CHECK.toml.
    #[arg(long, value_name = "DIR", default_value = "failures")]
    keep: PathBuf,
}

struct ScopeFile<'a, S> {
    path: &'a Path,
    /// The file's name without its extension.
    name: String,
    text: String,
    scope: S,
}

impl ExploreCommand {
    /// Explores the scopes in this world. All files are read first, so that a mistake in the last one wastes no time.
    pub fn run<W: World, S: Scope<W>>(&self, world: &W) -> Result<CommandStatus> {
        let mut files = Vec::new();
        for path in &self.files {
            let text = read_text(path)?;
            let scope = S::read(world, &path.display().to_string(), &text).map_err(UsageError)?;
            let name = path.file_stem().unwrap_or_default().display().to_string();
            files.push(ScopeFile { path, name, text, scope });
        }
        if let Some(number) = self.plan {
            return print_plan(world, &files, number);
        }

        let interrupt = Interrupt::listen()?;
        let mut failed = 0;
        for file in files.iter().take_while(|_| !interrupt.is_set()) {
            print_scope::<W>(file)?;
            if !self.count {
                failed += self.explore(world, file, &interrupt)?;
            }
        }
        Ok(match failed {
            0 if interrupt.is_set() => CommandStatus::Interrupted,
            0 => CommandStatus::Well,
            _ => CommandStatus::Badly,
        })
    }

    /// Runs the selected plans of one scope. Returns the number of failures.
    fn explore<W: World>(
        &self,
        world: &W,
        file: &ScopeFile<'_, impl Scope<W>>,
        interrupt: &Interrupt,
    ) -> Result<u64> {
        let enumeration = file.scope.enumeration();
        let sample = enumeration.spread().take(self.sample.map_or(usize::MAX, NonZeroUsize::get));
        let mut numbers = Vec::from_iter(sample.skip(self.shard.number as usize - 1).step_by(self.shard.of as usize));
        let selected = numbers.len();

        let mut results = Results::new(&numbers);
        if let Some(dir) = &self.state {
            let prefix = format!("{}-{}", file.name, fingerprint(world, &file.text)?);
            let shard = format!("{}of{}", self.shard.number, self.shard.of);
            results
                .resume(dir, &prefix, &shard)
                .map_err(|error| UsageError(format!("{}: {error}", dir.display())))?;
            numbers.retain(|number| results.pending.contains(number));
        }
        writeln!(out(), "running {} plans; {} passed earlier", numbers.len(), results.passed)?;

        let jobs = self.jobs.or_else(|| thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        let started = Instant::now();
        let mut printed = started;
        let mut finished = 0;
        let mut failed = 0;
        run_plans(world, &file.scope, &numbers, jobs, |result| {
            finished += 1;
            match result {
                PlanResult::Passed(plan) => results.record(plan).context("cannot write to the --state directory")?,
                PlanResult::Failed { number, case, failure } => {
                    failed += 1;
                    self.report_failure(
                        world,
                        &format!("{}-{number}", file.name),
                        &file.scope.plan(&case),
                        &failure,
                    )?;
                }
            }

            if printed.elapsed() >= PROGRESS_INTERVAL {
                printed = Instant::now();
                let rate = finished as f64 / started.elapsed().as_secs_f64();
                let left_s = (numbers.len() - finished) as f64 / rate;
                let done = results.passed + failed;
                print_note(&format!("{done}/{selected} plans  {rate:.1}/s  {left_s:.0} s left  {failed} failed"));
            }
            let stops = failed >= self.failures || interrupt.is_set();
            Ok(if stops { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;

        print_summary(&results, failed, enumeration.count())?;
        Ok(failed)
    }

    fn report_failure<W: World>(&self, world: &W, name: &str, plan: &W::Plan, failure: &Failure) -> Result<()> {
        writeln!(out(), "plan {name}: {}", failure.describe(plan.nodes()))?;

        let path = self.keep.join(format!("{name}-{}.toml", failure.check));
        let text = failure_text(world, plan, failure).map_err(anyhow::Error::msg)?;
        fs::create_dir_all(&self.keep)
            .and_then(|()| fs::write(&path, text))
            .with_context(|| format!("cannot save {}; choose another directory with --keep", path.display()))?;
        Ok(writeln!(out(), "  {}", replay_saved_failure(world, &path))?)
    }
}

/// Identifies everything on which a result depends. The commit would not do, because it omits uncommitted changes.
fn fingerprint(world: &impl World, scope: &str) -> Result<String> {
    let mut hasher = blake3::Hasher::new();
    let program = std::env::current_exe().and_then(File::open).context("cannot read this program's binary")?;
    hasher.update_reader(program)?;
    hasher.update(&serde_json::to_vec(&(world.arguments(), scope))?);
    Ok(hasher.finalize().to_hex()[..16].to_owned())
}

fn print_plan<W: World>(world: &W, files: &[ScopeFile<'_, impl Scope<W>>], number: u64) -> Result<CommandStatus> {
    let [ScopeFile { path, scope, .. }] = files else {
        return Err(UsageError("--plan requires exactly one scope file".into()).into());
    };
    let case = scope.enumeration().case(number).ok_or_else(|| {
        let count = scope.enumeration().count();
        UsageError(format!("{} has no plan {number}; choose a number below {count}", path.display()))
    })?;

    let mut plan = scope.plan(&case);
    world.adopt(&mut plan);
    write!(out(), "{}", plan.text())?;
    Ok(CommandStatus::Well)
}

fn print_scope<W: World>(file: &ScopeFile<'_, impl Scope<W>>) -> Result<()> {
    writeln!(out(), "scope {}", file.path.display())?;
    for line in file.scope.describe() {
        writeln!(out(), "  {line}")?;
    }

    let count = file.scope.enumeration().count();
    let [operations, schedules, messages] = file.scope.enumeration().factors();
    let factors =
        format!("operations: {operations}, fault schedules: {schedules}, sets of message faults: {messages}");
    Ok(writeln!(out(), "  plans: {count} ({factors})")?)
}

fn print_summary(results: &Results, failed: u64, count: u64) -> Result<()> {
    let passed = results.passed;
    let not_run = count - passed - failed;
    let status = match (failed, not_run) {
        (0, 0) => "PASSED",
        (0, _) => "PARTIAL",
        _ => "FAILED",
    };

    writeln!(out(), "{status}: {passed} of {count} plans passed, {failed} failed, {not_run} not run")?;
    writeln!(out(), "{:>9} distinct traces", results.traces.len())?;
    for (name, plans) in &results.exercised {
        writeln!(out(), "{plans:>9} plans with {name}")?;
    }
    Ok(())
}
