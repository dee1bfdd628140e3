//! The worker threads of a fleet. Each takes the next seed, runs it to its end and sends the result to the main
//! thread. Nothing is printed here.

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
use super::keep::{Kept, keep};
use super::line::{Sum, Why};
use super::scenario::{Scenario, plan_of};
use super::seeds::{Seeds, Shard};
use crate::failure::Failure;
use crate::panics::quietly;
use crate::shrink::Bound;
use crate::world::{Plan, RunMode, Verdict, World};

/// How often the main thread reports progress.
const TURN: Duration = Duration::from_millis(100);
/// The number of results per worker that may queue for the main thread.
const WAITING: usize = 64;

/// The job of a fleet: the world, the seeds to run, and the limits.
pub struct Order<W> {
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
    pub shrink: Bound,
}

/// The run of one seed.
pub struct Run {
    pub seed: u64,
    /// The name of the node at which the run failed, if it failed at a single one.
    pub node: Option<String>,
    pub verdict: Verdict,
}

/// The result of one seed, and its plan if that was saved to a file.
pub struct Done {
    pub run: Run,
    /// The result of replaying a failure in a fresh process. `None` if nothing failed or failures are not replayed.
    pub confirmation: Option<Confirmation>,
    /// The kept plan of a failed seed, or the reason why it could not be written. `None` if nothing failed or no
    /// plans are kept.
    pub kept: Option<Result<Kept, String>>,
}

/// Runs a seed. If the run panics, this seed has failed, and the other seeds go on.
pub fn run_one(world: &impl World, seed: u64) -> Run {
    run_plan(world, seed, || world.draw(seed))
}

/// Builds the plan of a seed and runs it. A panic in either is reported as a failure.
pub fn run_plan<W: World>(world: &W, seed: u64, plan: impl FnOnce() -> W::Plan) -> Run {
    let run = catch_unwind(AssertUnwindSafe(|| {
        let plan = plan();
        let mut verdict = world.run(&plan, RunMode::Plain);
        verdict.failure = verdict.failure.map(|failure| named(world, &plan, failure));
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
pub fn named<W: World>(world: &W, plan: &W::Plan, failure: Failure) -> Failure {
    let history = world.run(plan, RunMode::WithHistory).history;
    history.map_or(failure.clone(), |history| failure.in_names(&history))
}

/// Runs all seeds of an order, or as many as its limits allow. `watch` sees each result, and at regular intervals only
/// the totals so far. The fleet ends if `watch` fails.
pub fn run<W: World>(
    order: &Order<W>,
    interrupt: &Interrupt,
    mut watch: impl FnMut(Option<&Done>, &Sum) -> Result<()>,
) -> Result<Sum> {
    quietly(|| crew(order, interrupt, &mut watch))
}

fn crew<W: World>(
    order: &Order<W>,
    interrupt: &Interrupt,
    watch: &mut dyn FnMut(Option<&Done>, &Sum) -> Result<()>,
) -> Result<Sum> {
    let begun = Instant::now();
    let (next, failed, stop) = (AtomicU64::new(0), AtomicU64::new(0), AtomicBool::new(false));
    thread::scope(|scope| {
        let (out, results) = mpsc::sync_channel(WAITING * order.jobs);
        for _ in 0..order.jobs {
            let out = out.clone();
            scope.spawn(|| work(order, &next, &failed, &stop, out));
        }
        drop(out);
        let mut sum = Sum::new(order.shard.count(order.seeds), &order.world.situations());
        let mut looked = begun;
        let told = loop {
            let mut told = match results.recv_timeout(TURN) {
                Ok(done) => {
                    sum.join(&Sum::of(&done.run.verdict));
                    watch(Some(&done), &sum)
                }
                Err(RecvTimeoutError::Timeout) => Ok(()),
                Err(RecvTimeoutError::Disconnected) => break Ok(()),
            };
            if sum.ended == Why::All
                && let Some(why) = reason(order, interrupt, &sum, begun)
            {
                sum.ended = why;
                stop.store(true, Ordering::Relaxed);
            }
            if told.is_ok() && looked.elapsed() >= TURN {
                looked = Instant::now();
                time(&mut sum, begun);
                told = watch(None, &sum);
            }
            if told.is_err() {
                break told;
            }
        };
        stop.store(true, Ordering::Relaxed);
        drop(results);
        time(&mut sum, begun);
        if sum.seeds == sum.planned {
            sum.ended = Why::All;
        }
        told.map(|()| sum)
    })
}

fn time(sum: &mut Sum, begun: Instant) {
    sum.wall_ms = begun.elapsed().as_millis() as u64;
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    sum.cpu_ms = (cpu.tv_sec * 1000 + cpu.tv_nsec / 1_000_000) as u64;
}

/// The reason why no further seed may start. `None` while seeds may start.
fn reason<W>(order: &Order<W>, interrupt: &Interrupt, sum: &Sum, begun: Instant) -> Option<Why> {
    if interrupt.came() {
        Some(Why::Interrupted)
    } else if sum.failed >= order.failures {
        Some(Why::Failures)
    } else if order.budget.is_some_and(|budget| begun.elapsed() >= budget) {
        Some(Why::Budget)
    } else {
        None
    }
}

fn work<W: World>(order: &Order<W>, next: &AtomicU64, failed: &AtomicU64, stop: &AtomicBool, out: SyncSender<Done>) {
    while !stop.load(Ordering::Relaxed) {
        let place = next.fetch_add(1, Ordering::Relaxed);
        let Some(seed) = order.shard.seed(order.seeds, place) else { return };
        let (scenario, begun) = (order.scenario.as_ref(), Instant::now());
        let run = run_plan(&order.world, seed, || plan_of(&order.world, scenario, seed));
        let failure = run.verdict.failure.as_ref();
        if failure.is_some() && failed.fetch_add(1, Ordering::Relaxed) + 1 >= order.failures {
            stop.store(true, Ordering::Relaxed);
        }
        let confirms = failure.is_some() && order.confirms;
        let confirmation = confirms.then(|| confirm(&order.world, scenario, &run, begun.elapsed()));
        let is_reproducible = !matches!(confirmation, Some(Confirmation::Diverged(_)));
        let kept = failure.zip(order.keep.as_ref());
        let kept = kept.map(|(failure, dir)| keep(order, dir, (seed, failure), is_reproducible));
        if out.send(Done { run, confirmation, kept }).is_err() {
            return;
        }
    }
}
