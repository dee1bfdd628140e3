//! The disk behind a node's storage port. It decides when a commit ends and whether it fails, and which pending writes
//! survive a crash. The production store does the rest, in a [`SqliteDisk`]. The disk uses tasks on its simulated host,
//! never threads.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use symbolon_core::replica::{RecoveredRows, Row, StoreVerifier, Table, WriteId};
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_engine::faults::{Commit, CommitOutcome, WriteQueue};
use symbolon_server::runtime::ports::{
    AuditExtent, AuditLog, AuditSearch, BoxFuture, Storage, Store, StoreError, StoreReport,
};
use tokio::sync::{Notify, mpsc, oneshot};

use super::anchors::{intercept_reports, yield_if_awaited};
use super::clock::true_ms;
use super::host_state::HostState;
use super::record::{TraceEvent, TraceLog};
use super::sqlite::{self, SqliteDisk, WriteGroup, WriteKind, WriteResult};
use crate::active_mutant::ActiveMutant;
use crate::environment::disk::DiskContents;
use crate::history::WriteOutcome;
use crate::plan::{AnchorEvent, DurationRange};

const DISK_STREAM: u64 = 200;
const CRASH_STREAM: u64 = 201;
/// The mutant that loses writes drops one in this many.
const LOST_WRITE_INTERVAL: u64 = 10;
/// How often a blocked commit checks whether the stall has ended.
const STALL_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// A node that stops must wait at least this long for its last writes.
const MIN_CLOSE_WAIT_MS: u64 = 5_000;
/// The time between two integrity checks.
pub(super) const SCRUB_INTERVAL: Duration = Duration::from_secs(5);
/// A driver postpones the check while its disk is stalled, and has this long to start it afterwards.
const SCRUB_DELAY_MS: u64 = 1_000;

/// A disk, and the batches that are on their way to it.
pub(super) struct TurmoilDisk {
    /// The durable rows, as the checks read them.
    pub stored: DiskContents,
    pub writes: WriteQueue<(WriteId, Vec<Row>)>,
    pub is_stalled: bool,
    /// The number of times that the store has reported a failed commit or damage.
    pub failures: u64,
    pub sqlite: SqliteDisk,
    session: Session,
    /// Counts how often the disk was opened. Writes from an earlier opening are ignored.
    open_count: u64,
    idle: Arc<Notify>,
    /// Counts writes, so that the mutant can drop some of them.
    write_count: u64,
    commit_latency: DurationRange,
    mutant: Option<ActiveMutant>,
    node: usize,
    record: Arc<TraceLog>,
}

/// The latest opening of the disk.
#[derive(Default)]
struct Session {
    /// The channel to the driver. `None` once the store is closed, or the process has ended.
    reports: Option<mpsc::UnboundedSender<StoreReport>>,
    /// The time by which the driver must start the next integrity check.
    scrub_due_ms: u64,
    has_failed: bool,
    close_requested_ms: Option<u64>,
    /// The audit entries that wait for the commit in progress, and the callers that wait for them.
    notes: Vec<Row>,
    flushes: Vec<oneshot::Sender<()>>,
}

impl Session {
    fn schedule_scrub(&mut self) {
        self.scrub_due_ms = true_ms() + SCRUB_INTERVAL.as_millis() as u64 + SCRUB_DELAY_MS;
    }
}

impl TurmoilDisk {
    /// Creates an empty disk with an optional mutant.
    pub(super) fn new(
        node: usize,
        record: Arc<TraceLog>,
        commit_latency: DurationRange,
        mutant: Option<ActiveMutant>,
        sqlite: SqliteDisk,
    ) -> TurmoilDisk {
        TurmoilDisk {
            stored: DiskContents::default(),
            writes: WriteQueue::default(),
            is_stalled: false,
            failures: 0,
            sqlite,
            session: Session::default(),
            open_count: 0,
            idle: Arc::default(),
            write_count: 0,
            commit_latency,
            mutant,
            node,
            record,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.writes.is_idle()
    }

    /// The replicated audit entries since this time, in order. `None` if the database cannot be read.
    pub(super) fn audit_keys(&self, since_ms: i64) -> Option<Vec<AuditKey>> {
        let log = self.sqlite.storage().audit_log().ok()??;
        log.keys(AuditKey(since_ms, [0; 16]), AuditKey::MAX, 1 << 30).ok()
    }

    /// Runs an operation on the files. An error fails the run.
    pub(super) fn with_files<T>(&mut self, operation: impl FnOnce(&mut SqliteDisk) -> Result<T>) -> Option<T> {
        let result = operation(&mut self.sqlite);
        result.inspect_err(|violation| self.report_violation(violation)).ok()
    }

    /// Like [`Self::with_files`], for an operation that may change what the node loads other than by a batch.
    pub(super) fn change_files<T>(&mut self, operation: impl FnOnce(&mut SqliteDisk) -> Result<T>) -> Option<T> {
        let result = self.with_files(operation);
        self.stored.rows.retain(|(table, _), _| *table == Table::Audit);
        self.stored.rows.extend(self.sqlite.loaded_rows());
        result
    }

    pub(super) fn report_violation(&self, violation: &anyhow::Error) {
        self.record.add(0, self.node, TraceEvent::StorageViolation(sqlite::describe(violation)));
    }

    /// Checks that the node has closed its store, or has waited long enough for that, and forgets the store.
    pub(super) fn end_session(&mut self, at_ms: u64) {
        let has_waited = self.session.close_requested_ms.is_some_and(|since| since + MIN_CLOSE_WAIT_MS <= at_ms);
        if self.session.reports.is_some() && !has_waited {
            self.report_violation(&anyhow!("the node abandons its store without waiting for the last writes"));
        }

        self.open_count += 1;
        self.session = Session::default();
        self.writes.reopen();
    }

    pub(super) fn check_scrub_is_timely(&mut self, at_ms: u64, is_paused: bool) {
        let is_running = self.session.reports.is_some() && self.session.close_requested_ms.is_none();
        if is_paused || !self.is_idle() {
            self.session.scrub_due_ms = self.session.scrub_due_ms.max(at_ms + SCRUB_DELAY_MS);
        } else if is_running && at_ms > self.session.scrub_due_ms {
            self.report_violation(&anyhow!("the node has stopped checking its database's integrity"));
        }
    }

    /// Passes batches and the waiting commands to the production store, and records those that became durable.
    fn write(&mut self, at_ms: u64, batches: Vec<(WriteId, Vec<Row>)>, kind: WriteKind) -> Vec<StoreReport> {
        let mut group = WriteGroup { batches, notes: std::mem::take(&mut self.session.notes), kind };
        let lost = Vec::from_iter(group.batches.iter_mut().map(|(_, batch)| self.lose_write(batch)));
        let WriteResult { durable, reports } = self.with_files(|files| files.write(&group)).unwrap_or_default();

        for ((id, batch), lost) in group.batches.into_iter().zip(lost).take(durable) {
            self.stored.apply(batch.clone());
            let outcome = if lost.is_some() { WriteOutcome::Lost } else { WriteOutcome::Durable };
            self.record.add(at_ms, self.node, TraceEvent::WriteEnded(outcome));

            let is_acknowledged =
                reports.iter().any(|report| matches!(report, StoreReport::Written(last) if *last >= id));
            let event = if is_acknowledged { TraceEvent::Persisted } else { TraceEvent::PersistedUnacknowledged };
            self.record.add(at_ms, self.node, event(lost.unwrap_or(batch)));
        }
        for flushed in self.session.flushes.drain(..) {
            flushed.send(()).ok();
        }
        reports
    }

    /// Empties the batch if the mutant drops it, and returns its rows.
    fn lose_write(&mut self, batch: &mut Vec<Row>) -> Option<Vec<Row>> {
        self.write_count += 1;
        let is_lost =
            self.mutant == Some(ActiveMutant::LoseWrites) && self.write_count.is_multiple_of(LOST_WRITE_INTERVAL);
        is_lost.then(|| std::mem::take(batch))
    }

    /// Ends a commit, which may have no batches, and reports its result to the driver.
    fn finish_write(&mut self, batches: Vec<(WriteId, Vec<Row>)>, fails: bool) {
        let kind = match self.session.close_requested_ms {
            _ if fails => WriteKind::Failing,
            Some(_) if self.is_idle() => WriteKind::Closing,
            _ => WriteKind::Ordinary,
        };
        let at_ms = true_ms();
        let reports = self.write(at_ms, batches, kind);

        for report in reports {
            if matches!(report, StoreReport::Failed(_)) {
                self.failures += 1;
                self.session.has_failed = true;
                self.writes.reopen();
                self.record.add(at_ms, self.node, TraceEvent::WritesFailed);
            }
            // This mutant has acknowledged each batch when it was queued.
            if !matches!((&report, self.mutant), (StoreReport::Written(_), Some(ActiveMutant::SendBeforeDurable))) {
                self.send_report(report);
            }
        }

        if self.sqlite.fatal_fault.is_some() {
            self.writes.reopen();
        }
        if kind == WriteKind::Closing || self.sqlite.fatal_fault.is_some() {
            self.session.reports = None;
        }
    }

    fn send_report(&self, report: StoreReport) {
        if let Some(reports) = &self.session.reports {
            reports.send(report).ok();
        }
    }
}

/// Applies a crash to the disk: a random prefix of the pending writes becomes durable, perhaps an empty one.
pub(super) fn apply_crash(host: &HostState, at_ms: u64) {
    let incarnation = host.incarnation().number;
    let mut disk = host.disk();
    disk.open_count += 1;
    disk.session = Session::default();

    // Batches are atomic. The `tear-disk` step damages a stored row.
    let crash = disk.writes.crash(host.rng.at_ms(at_ms).at(CRASH_STREAM).at(incarnation), 0);
    if !crash.kept.is_empty() {
        disk.write(at_ms, crash.kept, WriteKind::Killed);
    }
    disk.change_files(SqliteDisk::kill);
}

pub(super) struct SimulatedStorage(pub Arc<HostState>);

impl Storage for SimulatedStorage {
    fn open(
        &self,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> Result<(Box<dyn Store>, RecoveredRows), StoreError> {
        let reports = intercept_reports(&self.0, reports);
        let disk = &mut *self.0.disk();
        disk.end_session(true_ms());
        if disk.sqlite.fatal_fault.is_some() {
            return Err(sqlite::crash_error());
        }

        let recovered = disk.change_files(SqliteDisk::open).ok_or_else(sqlite::crash_error)??;
        disk.session.reports = Some(reports);
        disk.session.schedule_scrub();
        Ok((Box::new(SimulatedStore { host: self.0.clone(), open_count: disk.open_count }), recovered))
    }

    fn audit_log(&self) -> Result<Option<Box<dyn AuditLog>>, StoreError> {
        self.0.disk().sqlite.storage().audit_log()
    }

    fn set_aside(&self) -> Result<String, StoreError> {
        let mut disk = self.0.disk();
        let is_gone = disk.change_files(SqliteDisk::set_aside) == Some(true);
        if is_gone {
            disk.stored.rows.retain(|(table, _), _| *table != Table::Audit);
        }
        let has_crashed = disk.sqlite.fatal_fault.is_some();
        drop(disk);

        self.0.incarnation().disk_replaced |= is_gone;
        if has_crashed { Err(sqlite::crash_error()) } else { Ok("nowhere".into()) }
    }

    fn audit_extent(&self) -> Result<AuditExtent, StoreError> {
        self.0.disk().sqlite.storage().audit_extent()
    }

    fn past(&self, past: &AuditSearch) -> Result<Vec<(i64, i64, Vec<u8>)>, StoreError> {
        self.0.disk().sqlite.storage().past(past)
    }
}

#[derive(Clone)]
struct SimulatedStore {
    host: Arc<HostState>,
    open_count: u64,
}

impl Store for SimulatedStore {
    fn commit(&self, id: WriteId, batch: Vec<Row>) {
        let (host, at_ms) = (&self.host, true_ms());
        host.record.add(at_ms, host.index, TraceEvent::Secrets(host.source.take_secrets()));
        host.record.add(at_ms, host.index, TraceEvent::Wrote(batch.clone()));

        self.if_writable(|disk| {
            if disk.mutant == Some(ActiveMutant::SendBeforeDurable) {
                disk.send_report(StoreReport::Written(id));
            }

            disk.writes.push((id, batch));
            // A commit task runs until the queue is empty, so only the first pending write starts one.
            if disk.writes.pending().len() == 1 {
                tokio::spawn(self.clone().run_commit_loop());
            }
        });
    }

    fn progress(&self) -> u64 {
        self.host.disk().sqlite.progress()
    }

    fn note(&self, row: Row) {
        self.enqueue(|session| session.notes.push(row));
    }

    fn noted(&self) -> BoxFuture<()> {
        let (written, wait) = oneshot::channel();
        self.enqueue(|session| session.flushes.push(written));
        Box::pin(async move { wait.await.unwrap_or_default() })
    }

    fn scrub(&self, verifier: StoreVerifier) {
        self.if_writable(|disk| {
            disk.session.schedule_scrub();
            let sound = disk.with_files(|files| files.scrub(verifier)).unwrap_or(true);
            disk.failures += u64::from(!sound);
            disk.send_report(StoreReport::Scrubbed { sound });
        });
    }

    fn close(self: Box<Self>) -> BoxFuture<()> {
        self.if_open(|disk| disk.session.close_requested_ms = Some(true_ms()));
        Box::pin(async move {
            let idle = self.host.disk().idle.clone();
            while self.if_open(|disk| !disk.is_idle()) == Some(true) {
                idle.notified().await;
            }
            // The request has usually joined the last commit, unless there was none or it failed.
            self.if_open(|disk| disk.finish_write(Vec::new(), false));
        })
    }
}

impl SimulatedStore {
    /// Accesses the disk, unless this store has been closed or its process has ended.
    fn if_open<T>(&self, access: impl FnOnce(&mut TurmoilDisk) -> T) -> Option<T> {
        let mut disk = self.host.disk();
        (disk.open_count == self.open_count && disk.session.reports.is_some()).then(|| access(&mut disk))
    }

    /// Like [`Self::if_open`], but also does nothing after a failed commit.
    fn if_writable<T>(&self, access: impl FnOnce(&mut TurmoilDisk) -> T) -> Option<T> {
        self.if_open(|disk| (!disk.session.has_failed).then(|| access(disk))).flatten()
    }

    /// Adds a command to the commit in progress. On an idle disk, it takes no time.
    fn enqueue(&self, add: impl FnOnce(&mut Session)) {
        self.if_writable(|disk| {
            add(&mut disk.session);
            if disk.is_idle() {
                disk.finish_write(Vec::new(), disk.writes.fails);
            }
        });
    }

    fn is_stalled(&self) -> bool {
        self.host.disk().is_stalled
    }

    /// Commits groups until nothing waits.
    async fn run_commit_loop(self) {
        while let Some(commit) = self.begin_commit() {
            let events = [AnchorEvent::Write, AnchorEvent::QueuedWrite];
            yield_if_awaited(&self.host.anchors, self.host.index, &events).await;
            tokio::time::sleep(Duration::from_millis(commit.duration_ms)).await;
            while self.is_stalled() {
                tokio::time::sleep(STALL_POLL_INTERVAL).await;
            }
            self.host.suspension.wait_until_resumed().await;
            self.finish_commit(commit.number);
        }
        self.host.disk().idle.notify_one();
    }

    /// Begins to commit all waiting batches. `None` if nothing waits.
    fn begin_commit(&self) -> Option<Commit> {
        self.if_writable(|disk| {
            let latency_ms = (disk.commit_latency.min.ms(), disk.commit_latency.max.ms());
            disk.writes.begin_commit(self.host.rng.at_ms(true_ms()).at(DISK_STREAM), latency_ms)
        })?
    }

    fn finish_commit(&self, commit: u64) {
        self.if_writable(|disk| match disk.writes.finish_commit(commit) {
            Some(CommitOutcome::Durable(group)) => disk.finish_write(group, false),
            Some(CommitOutcome::Failed(group)) => disk.finish_write(group, true),
            None => {}
        });
    }
}
