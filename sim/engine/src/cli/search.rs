//! The command `search`: runs a guided search on several threads, and saves the plan of each failure as a file.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context as _, Error, Result};
use clap::{Args, value_parser};
use serde::Serialize;

use super::fuzz::parse_jobs;
use super::shrink::{ShrinkOptions, parse_budget};
use super::source::{PlanCommand, PlanFile};
use super::{CommandStatus, NotReproduced, UsageError};
use crate::failure::describe_failure;
use crate::mutant_search::thread_cpu_time;
use crate::report::{out, print_note};
use crate::rng::KeyedRng;
use crate::search::Explorer;
use crate::seed_runner::{
    Confirmation, Interrupt, Run, RunTotals, Scenario, confirm_file, count, describe_runs, failure_text,
    full_plan_file, replay_saved_failure, run_plan, shrink_safely, without_panic_output, write_failure,
};
use crate::span::Span;
use crate::world::{Plan, Verdict, World};

/// The time limit if neither `--budget` nor `--runs` is given.
const DEFAULT_BUDGET: Duration = Duration::from_secs(60);
/// The time between two progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Where to start, and when to stop.
#[derive(Args)]
pub struct SearchCommand {
    /// A scenario to search around, such as plan.toml. Without it, the search starts from generated plans.
    #[arg(value_name = "FILE")]
    scenario: Option<PlanFile>,
    /// The seed of the search. With one job, the same seed gives the same sequence of plans.
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    from: u64,
    /// The number of threads, each with its own search. Defaults to the number of CPU cores.
    #[arg(long, value_name = "N", value_parser = parse_jobs)]
    jobs: Option<NonZeroUsize>,
    /// Starts no new runs after this much time, such as 60s or 10m. Defaults to 60s unless --runs is given.
    #[arg(long, value_parser = parse_budget)]
    budget: Option<Span>,
    /// Starts no new runs after this many.
    #[arg(long, value_name = "MAX", value_parser = value_parser!(u64).range(1..))]
    runs: Option<u64>,
    /// Stops after this many different invariants have failed. Only the first failure of each is saved.
    #[arg(long, value_name = "MAX", default_value_t = 1, value_parser = value_parser!(u64).range(1..))]
    failures: u64,
    /// The directory for the plans of failures: the shrunk CHECK-HASH.toml, and CHECK-HASH.full.toml.
    #[arg(long, value_name = "DIR", default_value = "target/search")]
    keep: PathBuf,
    #[command(flatten)]
    shrink: ShrinkOptions,
    /// Prints the results as JSON lines.
    #[arg(long)]
    json: bool,
    /// Also prints rates, averages and the table of coverage counters.
    #[arg(long, conflicts_with = "json")]
    counters: bool,
}

/// A line of the JSON output.
#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
enum JsonLine<'a> {
    Found(&'a SavedFailure),
    Searched { world: &'a str, from: u64, runs: u64, failed_runs: u64, points: u64, cpu_ms: u64, interrupted: bool },
}

/// A failure and its file.
#[derive(Serialize)]
struct SavedFailure {
    check: &'static str,
    at_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<String>,
    what: String,
    kept: String,
    steps: usize,
    replay: String,
    /// Absent if no fresh process replayed the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    reproduced: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    divergence: Option<String>,
    /// Warnings for standard error.
    #[serde(skip)]
    remarks: Vec<String>,
}

/// What the threads of a search share.
struct SearchState<'a, W> {
    options: &'a SearchCommand,
    world: &'a W,
    /// The text of the scenario. Plans cannot be shared between threads.
    scenario: Option<String>,
    confirms_failures: bool,
    started: Instant,
    deadline: Option<Instant>,
    interrupt: Interrupt,
    stop: AtomicBool,
    runs: AtomicU64,
    /// The totals of the finished runs, without times.
    totals: Mutex<RunTotals>,
    /// The most coverage points that one thread has reached.
    coverage_points: AtomicU64,
    /// The CPU time of the search, without shrinking and replays.
    cpu_us: AtomicU64,
    /// The checks that have failed.
    failed_checks: Mutex<BTreeSet<&'static str>>,
}

impl PlanCommand for SearchCommand {
    fn plan_file(&self) -> Option<&PlanFile> {
        self.scenario.as_ref()
    }
}

impl SearchCommand {
    /// Searches in this world. It starts no process, so any program or test can call it.
    pub fn run<W: World>(&self, world: &W) -> Result<CommandStatus> {
        self.run_search(world, false)
    }

    /// Searches in this world, and replays the file of each failure in a fresh process. The running program must
    /// offer `replay`, as for [`FuzzCommand::run_and_confirm`](super::FuzzCommand::run_and_confirm).
    pub fn run_and_confirm<W: World>(&self, world: &W) -> Result<CommandStatus> {
        self.run_search(world, true)
    }

    fn run_search<W: World>(&self, world: &W, confirms: bool) -> Result<CommandStatus> {
        let read = |file: &PlanFile| {
            let text = file.text()?;
            Scenario::new(world, &file.path, text.clone()).map(|_| text).map_err(UsageError)
        };
        let scenario = self.scenario.as_ref().map(read).transpose()?;
        fs::create_dir_all(&self.keep).map_err(|error| UsageError(format!("{}: {error}", self.keep.display())))?;
        let budget = self.budget.map(|Span(budget)| budget).or(self.runs.is_none().then_some(DEFAULT_BUDGET));
        let shared = SearchState {
            options: self,
            world,
            scenario,
            confirms_failures: confirms,
            started: Instant::now(),
            deadline: budget.map(|budget| Instant::now() + budget),
            interrupt: Interrupt::listen()?,
            stop: AtomicBool::default(),
            runs: AtomicU64::default(),
            totals: Mutex::new(RunTotals::new(0, &world.situations())),
            coverage_points: AtomicU64::default(),
            cpu_us: AtomicU64::default(),
            failed_checks: Mutex::default(),
        };
        let found = without_panic_output(|| shared.run_jobs())?;
        shared.print_totals()?;
        match found.iter().filter(|found| found.reproduced == Some(false)).count() {
            0 if !found.is_empty() => Ok(CommandStatus::Badly),
            0 if shared.interrupt.is_set() => Ok(CommandStatus::Interrupted),
            0 => Ok(CommandStatus::Well),
            count => Err(NotReproduced(count).into()),
        }
    }

    fn print_failure(&self, found: &SavedFailure) -> Result<()> {
        if self.json {
            writeln!(out(), "{}", serde_json::to_string(&JsonLine::Found(found))?)?;
        } else {
            let failure = describe_failure(found.check, found.at_ms, found.node.as_deref(), &found.what);
            writeln!(out(), "{}\n  {failure}", found.replay)?;
            if let Some(difference) = &found.divergence {
                writeln!(out(), "  SIMULATOR BUG: this failure does not reproduce in a fresh process: {difference}")?;
            }
        }
        found.remarks.iter().for_each(|line| print_note(&format!("  {line}")));
        Ok(())
    }
}

impl<W: World> SearchState<'_, W> {
    /// Runs the threads, and prints each failure as soon as it is saved.
    fn run_jobs(&self) -> Result<Vec<SavedFailure>> {
        let jobs = self.options.jobs.or(thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get);
        thread::scope(|scope| {
            let (sender, results) = mpsc::channel();
            for job in 0..jobs as u64 {
                let sender = sender.clone();
                scope.spawn(move || self.run_worker(job, &sender));
            }
            // The loop below ends when the channel disconnects, which requires that only the workers have senders.
            drop(sender);
            let mut all = Vec::new();
            loop {
                match results.recv_timeout(PROGRESS_INTERVAL) {
                    Ok(found) => {
                        let printed = found.and_then(|found| self.options.print_failure(&found).map(|()| found));
                        // The scope waits for its threads, so they must be told to stop before an error is returned.
                        all.push(printed.inspect_err(|_| self.stop.store(true, Relaxed))?);
                    }
                    Err(RecvTimeoutError::Timeout) => print_note(&self.format_progress()),
                    Err(RecvTimeoutError::Disconnected) => return Ok(all),
                }
            }
        })
    }

    fn run_worker(&self, job: u64, results: &Sender<Result<SavedFailure>>) {
        let from = self.options.from;
        let start = if job == 0 { from } else { KeyedRng::new(from, job).to_u64() };
        let mut explorer = match self.scenario.as_ref().and_then(|text| W::Plan::read("", text).ok()) {
            Some(mut scenario) => {
                self.world.adopt(&mut scenario);
                Explorer::from_scenario(self.world, start, scenario)
            }
            None => Explorer::new(self.world, start),
        };
        while self.try_start_run() {
            let (before, started) = (thread_cpu_time(), Instant::now());
            let (plan, verdict) = explorer.run_next();
            self.cpu_us.fetch_add(thread_cpu_time().saturating_sub(before).as_micros() as u64, Relaxed);
            self.coverage_points.fetch_max(explorer.points(), Relaxed);
            self.totals.lock().unwrap_or_else(PoisonError::into_inner).merge(&RunTotals::from_verdict(&verdict));
            if let Some(check) = verdict.failure.as_ref().map(|failure| failure.check)
                && self.register_failure(check)
                && results.send(self.save_failure(check, plan, verdict, started.elapsed())).is_err()
            {
                return;
            }
        }
    }

    /// Counts another run, unless a limit is reached.
    fn try_start_run(&self) -> bool {
        let is_late = self.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        let next = |runs: u64| (runs < self.options.runs.unwrap_or(u64::MAX)).then_some(runs + 1);
        !(is_late || self.stop.load(Relaxed) || self.interrupt.is_set())
            && self.runs.try_update(Relaxed, Relaxed, next).is_ok()
    }

    /// Records that a check failed. Returns whether the run is to be saved.
    fn register_failure(&self, check: &'static str) -> bool {
        let mut checks = self.failed_checks.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = (checks.len() as u64) < self.options.failures && checks.insert(check);
        self.stop.fetch_or(checks.len() as u64 >= self.options.failures, Relaxed);
        is_new
    }

    /// Saves the plan of a failed run that took `elapsed`. The full plan is written first, so that a second
    /// Ctrl-C does not lose it. A failure that does not reproduce is not shrunk.
    fn save_failure(
        &self,
        check: &'static str,
        plan: W::Plan,
        verdict: Verdict,
        elapsed: Duration,
    ) -> Result<SavedFailure> {
        let name = format!("{check}-{:.8}.toml", blake3::hash(plan.text().as_bytes()).to_hex());
        let shrunk_file = self.options.keep.join(name);
        let mut file = full_plan_file(&shrunk_file);
        let mut run = Run { seed: 0, node: None, verdict };
        let mut confirmation = self.write_and_confirm(&file, &plan, &run, elapsed)?;
        let mut steps = plan.acts();
        let mut warnings = Vec::new();

        if !matches!(confirmation, Some(Confirmation::Diverged(_)))
            && let Some(shrunk) = shrink_safely(self.world, &plan, self.options.shrink.limits(self.world))
        {
            let limit = shrunk.limit.map_or(String::new(), |limit| format!(" ({limit})"));
            warnings.push(format!("shrunk from {steps} to {} steps{limit}", shrunk.plan.acts()));

            // The plan as it is read back, so that the failure names the lines of the file.
            let text = failure_text(self.world, &shrunk.plan, &shrunk.failure).map_err(Error::msg)?;
            let written = W::Plan::read("", &text).map_err(Error::msg)?;
            let rerun = run_plan(self.world, 0, || written);
            if rerun.verdict.failure.is_some() {
                run = rerun;
            }
            file = shrunk_file;
            steps = shrunk.plan.acts();
            confirmation = self.write_and_confirm(&file, &shrunk.plan, &run, elapsed)?;
        }

        let (reproduced, divergence) = match confirmation {
            Some(Confirmation::Reproduced) => (Some(true), None),
            Some(Confirmation::Diverged(difference)) => (Some(false), Some(difference)),
            Some(Confirmation::Unavailable(reason)) => {
                warnings.push(format!("the failure could not be confirmed in a fresh process: {reason}"));
                (None, None)
            }
            None => (None, None),
        };
        let failure = run.verdict.failure.context("the run has failed")?;
        Ok(SavedFailure {
            check: failure.check,
            at_ms: failure.at_ms,
            node: run.node,
            what: failure.what,
            kept: file.display().to_string(),
            steps,
            replay: replay_saved_failure(self.world, &file),
            reproduced,
            divergence,
            remarks: warnings,
        })
    }

    /// Writes the plan of a run, and replays the file in a fresh process if failures are confirmed.
    fn write_and_confirm(
        &self,
        file: &Path,
        plan: &W::Plan,
        run: &Run,
        elapsed: Duration,
    ) -> Result<Option<Confirmation>> {
        let failure = run.verdict.failure.as_ref().context("the run has failed")?;
        write_failure(self.world, file, plan, failure).map_err(Error::msg)?;
        Ok(self.confirms_failures.then(|| confirm_file(file, run, elapsed)))
    }

    fn current_totals(&self) -> RunTotals {
        let totals = self.totals.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let (wall_ms, cpu_ms) = (self.started.elapsed().as_millis() as u64, self.cpu_us.load(Relaxed) / 1000);
        RunTotals { wall_ms, cpu_ms, ..totals }
    }

    fn format_progress(&self) -> String {
        let RunTotals { seeds, failed, .. } = self.current_totals();
        let limit = self.options.runs.map_or(String::new(), |limit| format!("/{limit}"));
        let left = self.deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        let left = left.map_or(String::new(), |left| format!("{:.0} s left  ", left.as_secs_f64()));
        format!("{seeds}{limit} runs  {} coverage points  {left}{failed} failed", self.coverage_points.load(Relaxed))
    }

    fn format_summary(&self, totals: &RunTotals, interrupted: bool) -> String {
        let (runs, failed, passed) = (count(totals.seeds, "run"), totals.failed, totals.seeds - totals.failed);
        let (scenario, plans) = match &self.options.scenario {
            Some(file) => (format!(" for {}", file.name()), "variation"),
            None => (String::new(), "generated plan"),
        };
        let (mode, stop_note) = (self.world.name(), if interrupted { "; interrupted" } else { "" });
        let checks = self.failed_checks.lock().unwrap_or_else(PoisonError::into_inner);
        let mut text = format!("{runs} of guided search{scenario}, {mode} mode: ");
        text += &format!("{passed} passed, {failed} failed{stop_note}\n");
        text += &describe_runs(totals, plans, &checks, self.options.counters);
        if self.options.counters {
            text += &format!("  {}\n", count(self.coverage_points.load(Relaxed), "coverage point"));
        }
        text
    }

    fn print_totals(&self) -> Result<()> {
        let (totals, interrupted) = (self.current_totals(), self.interrupt.is_set());
        if !self.options.json {
            return Ok(write!(out(), "{}", self.format_summary(&totals, interrupted))?);
        }
        let line = JsonLine::Searched {
            world: self.world.name(),
            from: self.options.from,
            runs: self.runs.load(Relaxed),
            failed_runs: totals.failed,
            points: self.coverage_points.load(Relaxed),
            cpu_ms: totals.cpu_ms,
            interrupted,
        };
        Ok(writeln!(out(), "{}", serde_json::to_string(&line)?)?)
    }
}
