//! The hook behind the production store's fault points. It injects the planned fault, and copies the files at a sample
//! of the points, so that a run checks many more crashes than it injects.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Error, Result, anyhow, ensure};
use symbolon_core::replica::WriteId;
use symbolon_server::runtime::ports::StoreReport;
use symbolon_server::storage::store::{DurableStep, FaultHook, FaultPoint};
use tokio::sync::mpsc;

use super::directory::Image;
use super::syncs::SyncTracker;
use crate::coverage::NamedCounters;
use crate::plan::KeyedRng;
use crate::plan::action::{StoreFault, StoreFaultEffect};

/// The counters of the points at which a crash was checked, and of those at which a fault was injected.
const CHECKED_GROUP: &str = "store crashes checked";
const INJECTED_GROUP: &str = "store faults injected";

/// The kind of call into the store. Each kind is sampled separately, so that frequent ones do not hide the others.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    #[default]
    Opening,
    /// A transaction with a single batch for the database.
    SimpleWrite,
    /// A transaction with several batches, or with one that changes other files.
    ComplexWrite,
    /// A transaction that the planned fault does not strike: one without batches, or the last before a kill.
    IncidentalWrite,
    /// An operator's command, or setting a damaged database aside.
    Command,
}

impl Operation {
    /// The nth visit of a point is sampled with a probability of 1 in n times this.
    fn sample_spacing(self) -> u64 {
        match self {
            Operation::Command => 1,
            Operation::Opening | Operation::SimpleWrite | Operation::ComplexWrite => 12,
            Operation::IncidentalWrite => 48,
        }
    }
}

/// The files at a fault point.
pub(super) struct Sample {
    pub point: FaultPoint,
    pub image: Image,
    /// The last batch that the store had acknowledged in this operation.
    pub acknowledged: Option<WriteId>,
}

/// What happened during one operation.
#[derive(Default)]
pub(super) struct OperationLog {
    pub reports: Vec<StoreReport>,
    pub samples: Vec<Sample>,
    pub injected: Option<StoreFault>,
    /// The files at the injected crash.
    pub crash: Option<Sample>,
    pub violation: Option<Error>,
    commits: usize,
}

impl OperationLog {
    pub(super) fn acknowledgements(&self) -> impl Iterator<Item = WriteId> {
        self.reports.iter().filter_map(|report| if let StoreReport::Written(id) = report { Some(*id) } else { None })
    }
}

pub(super) struct Hook(Mutex<HookState>);

pub(super) struct HookState {
    /// The fault that strikes when the store next reaches its point.
    pub armed: Option<StoreFault>,
    pub operation: Operation,
    pub syncs: SyncTracker,
    /// The reports of the open store.
    pub inbox: Option<mpsc::UnboundedReceiver<StoreReport>>,
    root: PathBuf,
    rng: KeyedRng,
    tally: NamedCounters,
    visits: BTreeMap<(Operation, FaultPoint), u64>,
    log: OperationLog,
}

impl Hook {
    pub(super) fn new(root: &Path, rng: KeyedRng, tally: NamedCounters) -> Hook {
        Hook(Mutex::new(HookState {
            armed: None,
            operation: Operation::default(),
            syncs: SyncTracker::new(root),
            inbox: None,
            root: root.to_owned(),
            rng,
            tally,
            visits: BTreeMap::new(),
            log: OperationLog::default(),
        }))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, HookState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs an operation of the store, and returns what happened at its fault points.
    pub(super) fn observe<T>(&self, operation: Operation, run: impl FnOnce() -> T) -> (T, OperationLog) {
        self.state().operation = operation;
        let result = run();

        let mut state = self.state();
        state.collect_reports();
        (result, std::mem::take(&mut state.log))
    }
}

impl HookState {
    fn collect_reports(&mut self) {
        let Some(inbox) = &mut self.inbox else { return };
        self.log.reports.extend(std::iter::from_fn(|| inbox.try_recv().ok()));
    }

    /// Checks the rules that are cheap enough for every visit, and takes a sample at some.
    fn inspect(&mut self, point: FaultPoint) -> Result<()> {
        self.collect_reports();
        self.log.commits += usize::from(point == FaultPoint::Before(DurableStep::Commit));

        // Only the position file is written after the acknowledgement.
        let is_unfinished = point.step() != DurableStep::WritePosition && self.log.commits > 0;
        let finished = self.log.commits - usize::from(is_unfinished);
        ensure!(self.log.acknowledgements().count() <= finished, "a write is acknowledged before it is durable");
        self.syncs.check_replacements()?;

        let visits = self.visits.entry((self.operation, point)).or_default();
        *visits += 1;
        let rng = self.rng.at(self.operation as u64).at(point.number()).at(*visits);
        if rng.below(*visits * self.operation.sample_spacing()) == 0 {
            let sample = self.sample(point)?;
            self.log.samples.push(sample);
        }
        Ok(())
    }

    fn sample(&self, point: FaultPoint) -> Result<Sample> {
        self.tally.increment(CHECKED_GROUP, &point.to_string());
        Ok(Sample { point, image: Image::capture(&self.root)?, acknowledged: self.log.acknowledgements().last() })
    }

    /// Injects the armed fault if this is its point. Returns true if so.
    fn inject(&mut self, point: FaultPoint) -> bool {
        let may_strike = self.operation != Operation::IncidentalWrite;
        let Some(fault) = self.armed.take_if(|fault| may_strike && fault.point == point) else { return false };
        self.tally.increment(INJECTED_GROUP, &point.to_string());
        self.log.injected = Some(fault);

        if matches!(fault.effect, StoreFaultEffect::Crash { .. }) {
            match self.sample(point) {
                Ok(sample) => self.log.crash = Some(sample),
                Err(error) => self.record_violation(error),
            }
        }
        true
    }

    fn record_violation(&mut self, violation: Error) {
        self.log.violation.get_or_insert(violation);
    }
}

impl FaultHook for Hook {
    fn reach(&self, point: FaultPoint) -> io::Result<()> {
        let mut state = self.state();
        // After a crash, the errors only unwind the store. Its files are then replaced by the copy from the crash.
        if state.log.crash.is_none() {
            if let Err(violation) = state.inspect(point).with_context(|| anyhow!("at `{point}`")) {
                state.record_violation(violation);
            }
            if !state.inject(point) {
                return Ok(());
            }
        }
        Err(io::Error::other(format!("injected error at `{point}`")))
    }

    fn record_sync(&self, path: &Path) {
        let mut state = self.state();
        if let Err(violation) = state.syncs.record_sync(path) {
            state.record_violation(violation);
        }
    }
}
