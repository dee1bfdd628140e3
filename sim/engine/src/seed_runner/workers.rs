//! The seed runner's worker threads. Each claims the next seed, runs it to completion and sends the result to the
//! main thread. Nothing is printed here.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::time::{ClockId, clock_gettime};

use super::confirm::{Confirmation, confirm};
use super::interrupt::Interrupt;
use super::json_lines::{RunTotals, StopReason};
use super::save::{SavedPlan, save_plan};
use super::scenario::{Scenario, plan_for_seed};
use super::seeds::{Seeds, Shard};
use crate::failure::Failure;
use crate::panics::without_panic_output;
use crate::shrink::ShrinkLimits;
use crate::world::{Plan, RunMode, Verdict, World};

/// How often the main thread reports progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// The number of results per worker that may queue for the main thread.
const QUEUE_PER_WORKER: usize = 64;

/// The seed runner's configuration: the world, the seeds to run, and the limits.
pub struct RunnerConfig<W> {
    pub world: W,
    /// The scenario that is run with each seed. Without one, each seed generates a plan.
    pub scenario: Option<Scenario>,
    pub seeds: Seeds,
    /// This machine's share of the seeds.
    pub shard: Shard,
    /// The number of worker threads.
    pub jobs: usize,
    /// No seed starts after this time.
    pub budget: Option<Duration>,
    /// No seed starts after this many failures.
    pub failures: u64,
    /// Whether each failure is replayed by this program's `replay` command, in a fresh process.
    pub confirms: bool,
    /// The directory for the plans of failed seeds. Without one, no plan is kept.
    pub keep: Option<PathBuf>,
    /// The limits for shrinking the plans of failed seeds.
    pub shrink: ShrinkLimits,
}

/// The run of one seed.
pub struct Run {
    pub seed: u64,
    /// The name of the node at which the run failed, if it failed at a single one.
    pub node: Option<String>,
    pub verdict: Verdict,
}

/// The result of one seed, and its plan if that was saved to a file.
pub struct SeedResult {
    pub run: Run,
    /// The result of replaying a failure in a fresh process. `None` if nothing failed or failures are not replayed.
    pub confirmation: Option<Confirmation>,
    /// The kept plan of a failed seed, or the reason why it could not be written. `None` if nothing failed or no
    /// plans are kept.
    pub kept: Option<Result<SavedPlan, String>>,
}

/// Runs a seed. A panic fails this seed without affecting the others.
pub fn run_one(world: &impl World, seed: u64) -> Run {
    run_plan(world, seed, || world.draw(seed))
}

/// Builds the plan of a seed and runs it. A panic in either is reported as a failure.
pub fn run_plan<W: World>(world: &W, seed: u64, plan: impl FnOnce() -> W::Plan) -> Run {
    let run = catch_unwind(AssertUnwindSafe(|| {
        let plan = plan();
        let mut verdict = world.run(&plan, RunMode::Plain);
        verdict.failure = verdict.failure.map(|failure| resolve_names(world, &plan, failure));
        let node = verdict.failure.as_ref().and_then(|failure| plan.nodes().get(failure.node?)).cloned();
        Run { seed, node, verdict }
    }));
    run.unwrap_or_else(|_| {
        let what = "the simulation panicked; replay the seed to see where".into();
        let failure = Some(Failure { check: "panic", at_ms: 0, node: None, what });
        Run { seed, node: None, verdict: Verdict { failure, ..Verdict::default() } }
    })
}

/// Returns the failure with the names of the plan instead of ids. Only a recorded history knows these names, so the
/// plan runs once more.
pub fn resolve_names<W: World>(world: &W, plan: &W::Plan, failure: Failure) -> Failure {
    let history = world.run(plan, RunMode::WithHistory).history;
    history.map_or(failure.clone(), |history| failure.with_plan_names(&history))
}

/// Runs all configured seeds, or as many as the limits allow. `watch` is called with each result, and periodically
/// with only the totals so far. An error from `watch` stops the run.
pub fn run<W: World>(
    config: &RunnerConfig<W>,
    interrupt: &Interrupt,
    mut watch: impl FnMut(Option<&SeedResult>, &RunTotals) -> Result<()>,
) -> Result<RunTotals> {
    without_panic_output(|| run_workers(config, interrupt, &mut watch))
}

fn run_workers<W: World>(
    config: &RunnerConfig<W>,
    interrupt: &Interrupt,
    watch: &mut dyn FnMut(Option<&SeedResult>, &RunTotals) -> Result<()>,
) -> Result<RunTotals> {
    let started = Instant::now();
    let (next, failed, stop) = (AtomicU64::new(0), AtomicU64::new(0), AtomicBool::new(false));
    thread::scope(|scope| {
        let (sender, results) = mpsc::sync_channel(QUEUE_PER_WORKER * config.jobs);
        for _ in 0..config.jobs {
            let sender = sender.clone();
            scope.spawn(|| run_worker(config, &next, &failed, &stop, sender));
        }
        // Only the workers may keep senders, so that the channel disconnects when the last one exits.
        drop(sender);
        let mut totals = RunTotals::new(config.shard.count(config.seeds), &config.world.situations());
        let mut last_report = started;
        let result = loop {
            let mut result = match results.recv_timeout(PROGRESS_INTERVAL) {
                Ok(done) => {
                    totals.merge(&RunTotals::from_verdict(&done.run.verdict));
                    watch(Some(&done), &totals)
                }
                Err(RecvTimeoutError::Timeout) => Ok(()),
                Err(RecvTimeoutError::Disconnected) => break Ok(()),
            };
            if totals.ended == StopReason::All
                && let Some(reason) = stop_reason(config, interrupt, &totals, started)
            {
                totals.ended = reason;
                stop.store(true, Ordering::Relaxed);
            }
            if result.is_ok() && last_report.elapsed() >= PROGRESS_INTERVAL {
                last_report = Instant::now();
                update_times(&mut totals, started);
                result = watch(None, &totals);
            }
            if result.is_err() {
                break result;
            }
        };
        stop.store(true, Ordering::Relaxed);
        // Dropping the receiver wakes workers that are blocked on a full channel, so that the scope can join them.
        drop(results);
        update_times(&mut totals, started);
        // A limit that was reached during the last seeds did not cut the run short.
        if totals.seeds == totals.planned {
            totals.ended = StopReason::All;
        }
        result.map(|()| totals)
    })
}

fn update_times(totals: &mut RunTotals, started: Instant) {
    totals.wall_ms = started.elapsed().as_millis() as u64;
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    totals.cpu_ms = (cpu.tv_sec * 1000 + cpu.tv_nsec / 1_000_000) as u64;
}

/// The reason why no further seed may start. `None` while seeds may start.
fn stop_reason<W>(
    config: &RunnerConfig<W>,
    interrupt: &Interrupt,
    totals: &RunTotals,
    started: Instant,
) -> Option<StopReason> {
    if interrupt.is_set() {
        Some(StopReason::Interrupted)
    } else if totals.failed >= config.failures {
        Some(StopReason::Failures)
    } else if config.budget.is_some_and(|budget| started.elapsed() >= budget) {
        Some(StopReason::Budget)
    } else {
        None
    }
}

fn run_worker<W: World>(
    config: &RunnerConfig<W>,
    next: &AtomicU64,
    failed: &AtomicU64,
    stop: &AtomicBool,
    sender: SyncSender<SeedResult>,
) {
    while !stop.load(Ordering::Relaxed) {
        let index = next.fetch_add(1, Ordering::Relaxed);
        let Some(seed) = config.shard.seed(config.seeds, index) else { return };
        let (scenario, started) = (config.scenario.as_ref(), Instant::now());
        let run = run_plan(&config.world, seed, || plan_for_seed(&config.world, scenario, seed));
        let failure = run.verdict.failure.as_ref();
        if failure.is_some() && failed.fetch_add(1, Ordering::Relaxed) + 1 >= config.failures {
            // Stop the other workers now: confirming and shrinking delay this result's arrival at the main thread.
            stop.store(true, Ordering::Relaxed);
        }
        let confirms = failure.is_some() && config.confirms;
        let confirmation = confirms.then(|| confirm(&config.world, scenario, &run, started.elapsed()));
        let is_reproducible = !matches!(confirmation, Some(Confirmation::Diverged(_)));
        let saved = failure.zip(config.keep.as_ref());
        let saved = saved.map(|(failure, dir)| save_plan(config, dir, (seed, failure), is_reproducible));
        if sender.send(SeedResult { run, confirmation, kept: saved }).is_err() {
            return;
        }
    }
}
