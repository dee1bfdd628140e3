//! One run of a simulated cluster: its state and its event loop. A run is a pure function of the plan.

mod convergence;
mod coverage;
mod disk;
mod log;
mod network;
mod process;
mod recovery;
mod steps;

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{Arguments, Write as _};
use std::panic::{AssertUnwindSafe, catch_unwind};

pub(super) use log::{HandledEvent, Outage, RunRecorder, truncate_text};

use super::{CallOf, Check, Event, Machine, Request, Schedule, Simulation, System, Trigger};
use crate::event_queue::EventQueue;
use crate::failure::Failure;
use crate::faults::{Clock, Link, LinkFaults, Pause};
use crate::history::{HistoryEvent, Index};
use crate::rng::KeyedRng;
use crate::search::Exploration;
use crate::world::{Reseed, TraceStep, Verdict, WorkCounts};

/// Keys that keep the random draws for different purposes independent of each other.
const LINK_RNG_KEY: u64 = 10;
const DISK_RNG_KEY: u64 = 11;
const CRASH_RNG_KEY: u64 = 12;
const BOOT_RNG_KEY: u64 = 13;
const PROBE_RNG_KEY: u64 = 14;

/// What a run records besides its verdict.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RecordingMode {
    Nothing,
    History,
    Trace,
    Coverage,
}

/// The results of a run.
pub(super) struct RunResult {
    pub verdict: Verdict,
    pub log: Option<RunRecorder>,
    pub exploration: Option<Exploration>,
}

/// A future event. `incarnation` keeps the events of a crashed process from reaching its successor.
enum ScheduledEvent<M: Machine> {
    Step(usize),
    Start(usize),
    Timer { node: usize, incarnation: u32 },
    Arrival { to: usize, input: MachineInput<M> },
    Commit { node: usize, incarnation: u32, number: u64 },
    FaultEnd(steps::FaultEnd),
}

/// An event on its way to a machine.
struct MachineInput<M: Machine> {
    /// `None` is a failed write.
    event: Option<Event<M>>,
    origin: InputOrigin,
}

/// Where an input comes from.
#[derive(Clone, Copy, Default)]
struct InputOrigin {
    /// The handled event that caused it, as an index into [`RunRecorder::handled`].
    cause: Option<usize>,
    /// The message in the history.
    message: Option<Index>,
    /// A hash of the kind of message, for coverage.
    kind: u64,
}

/// Everything about a node except its machine.
struct Node<M: Machine> {
    incarnation: u32,
    started_ms: u64,
    disk: disk::Disk<M::Disk>,
    /// The end of the longest outage so far. The process does not restart earlier.
    down_until_ms: u64,
    /// The clock as it runs without a freeze.
    clock: Clock,
    /// The reading of the frozen clock, and the end of the longest freeze.
    frozen_clock: Option<(u64, u64)>,
    drift_ppm: i64,
    pause: Pause<MachineInput<M>>,
    /// The inputs that the machine handles next.
    inbox: VecDeque<MachineInput<M>>,
    /// The crashes that wait for an event, each with the index of its step and its length.
    armed_crashes: Vec<(Trigger, usize, u64)>,
    /// The last millisecond in which the node handled an event, and how many more events it handled then.
    events_this_ms: (u64, u64),
    has_answered_probe: bool,
}

impl<M: Machine> Node<M> {
    /// The time that the node reads at this true time.
    fn now_ms(&self, at_ms: u64) -> u64 {
        self.frozen_clock.map_or_else(|| self.clock.read(at_ms), |(reading_ms, _)| reading_ms)
    }
}

/// A request that has no response yet.
struct PendingCall<C> {
    request: Request<C>,
    is_probe: bool,
    /// The request's entry in the history, and its index among the operations.
    recorded: Option<(Index, Index)>,
}

struct Run<'a, S: System> {
    world: &'a Simulation<S>,
    plan: &'a Schedule<CallOf<S>>,
    rng: KeyedRng,
    reseed: Option<Reseed>,
    at_ms: u64,
    is_healed: bool,
    convergence: convergence::ConvergenceTimes,
    /// The machine of each node that is up.
    machines: Vec<Option<S::Machine>>,
    nodes: Vec<Node<S::Machine>>,
    event_queue: EventQueue<ScheduledEvent<S::Machine>>,
    cut_links: LinkFaults,
    /// The number of messages on each link in the present millisecond.
    messages_this_ms: BTreeMap<Link, u64>,
    pending_calls: BTreeMap<u64, PendingCall<CallOf<S>>>,
    has_successful_probe: bool,
    /// The longest time that a probe has waited for its response.
    slowest_probe_ms: u64,
    /// The number of events that pauses have queued so far.
    backlog: u64,
    check: Box<dyn Check<S::Machine>>,
    failure: Option<Failure>,
    counts: WorkCounts,
    trace: blake3::Hasher,
    /// The buffer for one line of the trace.
    line: String,
    steps: Option<Vec<TraceStep>>,
    recorder: Option<RunRecorder>,
    coverage: Option<coverage::Coverage>,
}

/// Runs a plan.
pub(super) fn run<S: System>(
    world: &Simulation<S>,
    plan: &Schedule<CallOf<S>>,
    record: RecordingMode,
    reseed: Option<Reseed>,
) -> RunResult {
    let mut run = Run::new(world, plan, record, reseed);
    let outcome = catch_unwind(AssertUnwindSafe(|| run.run_to_end()));
    let converged_ms = outcome.unwrap_or_else(|panic| {
        run.fail("panic", None, panic_message(&*panic));
        None
    });
    if let Some(Failure { check, node, what: message, .. }) = run.failure.clone() {
        run.record_event(node, || HistoryEvent::Failed { check, what: message });
    }
    let verdict = Verdict {
        trace: *run.trace.finalize().as_bytes(),
        counts: run.counts,
        converged_ms,
        history: run.recorder.as_mut().map(|log| Box::new(std::mem::take(&mut log.scribe.history))),
        steps: run.steps.unwrap_or_default(),
        failure: run.failure,
        ..Verdict::default()
    };
    RunResult { verdict, log: run.recorder, exploration: run.coverage.map(|coverage| coverage.exploration) }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "a panic without a message".into())
}

impl<'a, S: System> Run<'a, S> {
    fn new(
        world: &'a Simulation<S>,
        plan: &'a Schedule<CallOf<S>>,
        record: RecordingMode,
        reseed: Option<Reseed>,
    ) -> Self {
        let node = |_| Node {
            incarnation: 0,
            started_ms: 0,
            disk: disk::Disk::default(),
            down_until_ms: 0,
            clock: Clock::default(),
            frozen_clock: None,
            drift_ppm: 0,
            pause: Pause::default(),
            inbox: VecDeque::new(),
            armed_crashes: Vec::new(),
            events_this_ms: (0, 0),
            has_answered_probe: false,
        };
        Run {
            world,
            plan,
            rng: KeyedRng::new(plan.seed, 2),
            reseed,
            at_ms: 0,
            is_healed: false,
            convergence: convergence::ConvergenceTimes::default(),
            machines: plan.nodes.iter().map(|_| None).collect(),
            nodes: plan.nodes.iter().map(node).collect(),
            event_queue: EventQueue::default(),
            cut_links: LinkFaults::default(),
            messages_this_ms: BTreeMap::new(),
            pending_calls: BTreeMap::new(),
            has_successful_probe: false,
            slowest_probe_ms: 0,
            backlog: 0,
            check: world.system.check(),
            failure: None,
            counts: WorkCounts::default(),
            trace: blake3::Hasher::new(),
            line: String::new(),
            steps: (record == RecordingMode::Trace).then(Vec::new),
            recorder: (record == RecordingMode::History).then(|| RunRecorder::new(plan.nodes.clone())),
            coverage: (record == RecordingMode::Coverage).then(|| coverage::Coverage::new(plan.nodes.len())),
        }
    }

    /// Plays the plan to its end. Returns the longest convergence time of any fault, if the nodes converged.
    fn run_to_end(&mut self) -> Option<u64> {
        (0..self.nodes.len()).for_each(|node| self.event_queue.insert(0, ScheduledEvent::Start(node)));
        for (index, step) in self.plan.steps.iter().enumerate() {
            self.event_queue.insert(step.at.ms(), ScheduledEvent::Step(index));
        }
        self.run_until(self.plan.heal_time_ms())?;
        self.heal_all_faults();
        self.check_recovery()?;
        Some(self.convergence.longest_ms)
    }

    /// Runs all events up to this time. Returns `None` once something has failed.
    fn run_until(&mut self, end_ms: u64) -> Option<()> {
        while self.failure.is_none() && self.event_queue.next_ms().is_some_and(|at_ms| at_ms <= end_ms) {
            let (at_ms, event) = self.event_queue.pop()?;
            self.advance_time(at_ms);
            self.apply_reseed();
            self.dispatch(event);
        }
        if self.failure.is_some() {
            return None;
        }
        self.advance_time(end_ms);
        self.apply_reseed();
        Some(())
    }

    fn apply_reseed(&mut self) {
        if let Some(reseed) = self.reseed.take_if(|reseed| reseed.at_ms <= self.at_ms) {
            self.rng = self.rng.at(reseed.salt);
        }
    }

    fn advance_time(&mut self, at_ms: u64) {
        if at_ms != self.at_ms {
            self.update_convergence();
            self.messages_this_ms.clear();
        }
        self.at_ms = at_ms;
        if let Some(log) = &mut self.recorder {
            log.scribe.now_ms = at_ms;
        }
    }

    fn dispatch(&mut self, event: ScheduledEvent<S::Machine>) {
        match event {
            ScheduledEvent::Step(index) => self.perform_step(index),
            ScheduledEvent::Start(node) if self.at_ms >= self.nodes[node].down_until_ms => self.start(node),
            ScheduledEvent::Timer { node, incarnation } if self.nodes[node].incarnation == incarnation => {
                self.deliver_inputs(
                    node,
                    [MachineInput { event: Some(Event::Tick), origin: InputOrigin::default() }],
                );
            }
            ScheduledEvent::Commit { node, incarnation, number } if self.nodes[node].incarnation == incarnation => {
                self.finish_commit(node, number);
            }
            // The event belongs to a process that has crashed, or a longer outage is still in effect.
            ScheduledEvent::Start(_) | ScheduledEvent::Timer { .. } | ScheduledEvent::Commit { .. } => {}
            ScheduledEvent::Arrival { to, input } => self.receive_message(to, input),
            ScheduledEvent::FaultEnd(end) => self.end_fault(end),
        }
    }

    /// The source of a random draw at one node. It depends on the time and not on a counter, so that deleting a step
    /// does not shift later draws.
    fn rng_at(&self, purpose: u64, node: usize) -> KeyedRng {
        self.rng.at(purpose).at(node as u64).at(self.at_ms)
    }

    /// Adds what a node did to the trace.
    fn add_to_trace(&mut self, node: usize, message: Arguments<'_>) {
        self.line.clear();
        // Only a faulty `Debug` implementation can fail here, and it fails in every run alike.
        write!(self.line, "{:>4}.{:03} n{} {message}", self.at_ms / 1000, self.at_ms % 1000, node + 1).ok();
        self.trace.update(self.line.as_bytes());
        if let Some(steps) = &mut self.steps {
            steps.push(TraceStep { what: self.line.clone(), hash: *self.trace.finalize().as_bytes() });
        }
    }

    /// Adds an entry to the history, if there is one.
    fn record_event(&mut self, node: Option<usize>, kind: impl FnOnce() -> HistoryEvent) -> Option<Index> {
        Some(self.recorder.as_mut()?.scribe.record(node, kind(), Vec::new()))
    }

    fn fail(&mut self, check: &'static str, node: Option<usize>, message: String) {
        let at_ms = self.at_ms;
        // Only the first failure is kept, because later ones may be its consequences.
        self.failure.get_or_insert(Failure { check, at_ms, node, what: message });
    }
}
