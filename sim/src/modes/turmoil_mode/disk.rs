//! An in-memory disk behind the node's storage port, with injectable faults. A commit takes time and groups several
//! batches. A crash keeps only a prefix of the pending writes. The disk uses tasks on its simulated host, never
//! threads, but runs the production [`WriteLoop`]. With `sqlite = true`, nodes also read and write a [`SqliteDisk`].

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::replica::{RecoveredRows, Row, RowStream, StoreVerifier, WriteId};
use symbolon_core::testkit;
use symbolon_engine::faults::{Commit, CommitOutcome, WriteQueue};
use symbolon_server::runtime::ports::{AuditLog, AuditSearch, BoxFuture, Storage, Store, StoreError, StoreReport};
use symbolon_server::storage::store::{WriteError, WriteLoop, WriteTarget, WriterCommand};
use tokio::sync::{Notify, mpsc, oneshot};

use super::anchors::{intercept_reports, yield_if_awaited};
use super::clock::true_ms;
use super::host_state::HostState;
use super::record::TraceEvent;
use super::sqlite::SqliteDisk;
use crate::active_mutant::ActiveMutant;
use crate::environment::disk::DiskContents;
use crate::history::WriteOutcome;
use crate::plan::{AnchorEvent, DurationRange, KeyedRng};

const DISK_STREAM: u64 = 200;
const CRASH_STREAM: u64 = 201;
/// The mutant that loses writes drops one in this many.
const LOST_WRITE_INTERVAL: u64 = 10;
pub(super) const TEAR_STREAM: u64 = 203;
/// How often a blocked commit checks whether the stall has ended.
const STALL_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A disk, and the batches that are on their way to it.
#[derive(Default)]
pub(super) struct TurmoilDisk {
    pub stored: DiskContents,
    pub writes: WriteQueue<(WriteId, Vec<Row>)>,
    pub is_stalled: bool,
    /// The loop of the latest opening.
    write_loop: Option<WriteLoop>,
    /// The commands other than batches that wait for the commit in progress.
    waiting_commands: Vec<WriterCommand>,
    /// Counts how often the disk was opened. Writes from an earlier opening are ignored.
    open_count: u64,
    idle: Arc<Notify>,
    /// Counts writes, so that the mutant can drop some of them.
    write_count: u64,
    commit_latency: DurationRange,
    /// The number of commits that have failed.
    pub failures: u64,
    mutant: Option<ActiveMutant>,
    sqlite: Option<SqliteDisk>,
}

impl TurmoilDisk {
    /// Creates an empty disk with an optional mutant.
    pub(super) fn new(
        commit: DurationRange,
        mutant: Option<ActiveMutant>,
        sqlite: Option<SqliteDisk>,
    ) -> TurmoilDisk {
        TurmoilDisk { commit_latency: commit, mutant, sqlite, ..TurmoilDisk::default() }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.writes.is_idle()
    }

    /// The time between two integrity checks, which do nothing without SQLite.
    pub(super) fn scrub_interval(&self) -> Duration {
        Duration::from_secs(if self.sqlite.is_some() { 5 } else { 3600 })
    }

    /// Damages one stored row, and returns it.
    pub(super) fn tear_row(&mut self, rng: KeyedRng) -> Option<Row> {
        match &mut self.sqlite {
            Some(sqlite) => sqlite.corrupt_random_row(&self.stored.rows, rng),
            None => self.stored.tear_row(rng),
        }
    }

    /// Makes a group of batches durable in one transaction.
    fn persist_batches(&mut self, host: &HostState, at_ms: u64, group: impl IntoIterator<Item = Vec<Row>>) {
        let mut rows = Vec::new();
        for batch in group {
            let outcome = self.apply(&batch);
            if self.sqlite.is_some() && matches!(outcome, WriteOutcome::Durable) {
                rows.extend_from_slice(&batch);
            }
            host.record.add(at_ms, host.index, TraceEvent::WriteEnded(outcome));
            host.record.add(at_ms, host.index, TraceEvent::Persisted(batch));
        }
        if let Some(sqlite) = self.sqlite.as_mut().filter(|_| !rows.is_empty()) {
            sqlite.commit(&rows);
        }
    }

    fn apply(&mut self, batch: &[Row]) -> WriteOutcome {
        if self.mutant == Some(ActiveMutant::LoseWrites) {
            self.write_count += 1;
            if self.write_count.is_multiple_of(LOST_WRITE_INTERVAL) {
                return WriteOutcome::Lost;
            }
        }
        self.stored.apply(batch.to_vec());
        WriteOutcome::Durable
    }
}

/// Applies a crash to the disk: a random prefix of the pending writes becomes durable, perhaps an empty one.
pub(super) fn apply_crash(host: &HostState, at_ms: u64) {
    let incarnation = host.incarnation().number;
    let mut disk = host.disk();
    disk.open_count += 1;
    // Batches are atomic. The `tear-disk` step damages a stored row.
    let crash = disk.writes.crash(host.rng.at_ms(at_ms).at(CRASH_STREAM).at(incarnation), 0);
    disk.persist_batches(host, at_ms, crash.kept.into_iter().map(|(_, batch)| batch));
    disk.sqlite.iter_mut().for_each(SqliteDisk::crash);
}

pub(super) struct MemoryStorage(pub Arc<HostState>);

impl Storage for MemoryStorage {
    fn open(
        &self,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> Result<(Box<dyn Store>, RecoveredRows), StoreError> {
        let reports = intercept_reports(&self.0, reports);
        let disk = &mut *self.0.disk();
        disk.open_count += 1;
        disk.writes.reopen();
        disk.waiting_commands.clear();
        // This mutant acknowledges each batch when it is queued, so the loop's reports must not reach the driver.
        let is_muted = disk.mutant == Some(ActiveMutant::SendBeforeDurable);
        disk.write_loop = Some(WriteLoop::new(if is_muted { mpsc::unbounded_channel().0 } else { reports.clone() }));

        let recovered = match &mut disk.sqlite {
            Some(sqlite) => {
                let mut recovered =
                    sqlite.open(&disk.stored.rows, &StoreVerifier::new(self.0.crypto.clone(), self.0.keys()))?;
                disk.stored
                    .position_file
                    .into_iter()
                    .for_each(|position| recovered.record_external_position(position));
                recovered
            }
            None => disk.stored.recovered_rows(),
        };
        let store = MemoryStore { host: self.0.clone(), open_count: disk.open_count, reports };
        Ok((Box::new(store), recovered))
    }

    fn audit_log(&self) -> Result<Option<Box<dyn AuditLog>>, StoreError> {
        self.0.disk().sqlite.as_ref().map_or(Ok(None), |sqlite| sqlite.storage.audit_log())
    }

    fn set_aside(&self) -> Result<String, StoreError> {
        self.0.disk().sqlite.iter_mut().for_each(SqliteDisk::set_aside);
        let kept = testkit::disk_after_loss(&self.0.disk().stored.rows);
        self.0.disk().stored.rows = kept;
        let mut incarnation = self.0.incarnation();
        incarnation.disk_replaced = true;
        Ok("nowhere".into())
    }

    fn past(&self, past: &AuditSearch) -> Result<Vec<(i64, i64, Vec<u8>)>, StoreError> {
        self.0.disk().sqlite.as_ref().map_or(Ok(Vec::new()), |sqlite| sqlite.storage.past(past))
    }
}

#[derive(Clone)]
struct MemoryStore {
    host: Arc<HostState>,
    open_count: u64,
    reports: mpsc::UnboundedSender<StoreReport>,
}

impl Store for MemoryStore {
    fn commit(&self, id: WriteId, batch: Vec<Row>) {
        let (host, at_ms) = (&self.host, true_ms());
        host.record.add(at_ms, host.index, TraceEvent::Secrets(host.source.take_secrets()));
        host.record.add(at_ms, host.index, TraceEvent::Wrote(batch.clone()));
        let mut disk = host.disk();
        if disk.open_count != self.open_count {
            return;
        }
        if disk.mutant == Some(ActiveMutant::SendBeforeDurable) {
            self.reports.send(StoreReport::Written(id)).ok();
        }
        disk.writes.push((id, batch));
        // A commit task runs until the queue is empty, so only the first pending write starts one.
        if disk.writes.pending().len() == 1 {
            tokio::spawn(self.clone().run_commit_loop());
        }
    }

    fn note(&self, row: Row) {
        self.enqueue(WriterCommand::BestEffort(row));
    }

    fn noted(&self) -> BoxFuture<()> {
        let (written, wait) = oneshot::channel();
        self.enqueue(WriterCommand::Flush(written));
        Box::pin(async move { wait.await.unwrap_or_default() })
    }

    fn scrub(&self, auditor: StoreVerifier) {
        self.host.disk().sqlite.iter_mut().for_each(|sqlite| sqlite.scrub(&auditor));
        self.reports.send(StoreReport::Scrubbed { sound: true }).ok();
    }

    fn close(self: Box<Self>) -> BoxFuture<()> {
        Box::pin(async move {
            let idle = self.host.disk().idle.clone();
            while self.is_busy() {
                idle.notified().await;
            }
        })
    }
}

impl MemoryStore {
    /// Adds a command to the commit in progress. On an idle disk, it takes no time.
    fn enqueue(&self, command: WriterCommand) {
        let mut disk = self.host.disk();
        if disk.open_count != self.open_count {
            return;
        }

        disk.waiting_commands.push(command);
        if disk.is_idle() {
            let fails = disk.writes.fails;
            SimulatedTarget { host: &self.host, disk: &mut disk, fails }.run_write_loop(Vec::new());
        }
    }

    fn is_stalled(&self) -> bool {
        self.host.disk().is_stalled
    }

    fn is_busy(&self) -> bool {
        let disk = self.host.disk();
        disk.open_count == self.open_count && !disk.is_idle()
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
            if !self.finish_commit(commit.number) {
                break;
            }
        }
        self.host.disk().idle.notify_one();
    }

    /// Begins to commit all waiting batches. `None` if nothing waits.
    fn begin_commit(&self) -> Option<Commit> {
        let mut disk = self.host.disk();
        if disk.open_count != self.open_count {
            return None;
        }
        let latency_ms = (disk.commit_latency.min.ms(), disk.commit_latency.max.ms());
        disk.writes.begin_commit(self.host.rng.at_ms(true_ms()).at(DISK_STREAM), latency_ms)
    }

    /// Makes the batches of the current commit durable. Returns false if the disk failed; all writes are then ignored
    /// until the disk is opened again.
    fn finish_commit(&self, commit: u64) -> bool {
        let mut disk = self.host.disk();
        if disk.open_count != self.open_count {
            return false;
        }
        let (group, fails) = match disk.writes.finish_commit(commit) {
            Some(CommitOutcome::Durable(group)) => (group, false),
            Some(CommitOutcome::Failed(group)) => (group, true),
            None => return false,
        };
        SimulatedTarget { host: &self.host, disk: &mut disk, fails }.run_write_loop(group);

        if fails {
            disk.failures += 1;
            disk.open_count += 1;
            self.host.record.add(true_ms(), self.host.index, TraceEvent::WritesFailed);
            if disk.mutant == Some(ActiveMutant::SendBeforeDurable) {
                self.reports.send(StoreReport::Failed("planned".into())).ok();
            }
        }
        !fails
    }
}

/// The disk at the end of a commit, as the write loop uses it.
struct SimulatedTarget<'a> {
    host: &'a HostState,
    disk: &'a mut TurmoilDisk,
    /// The next transaction fails. Later ones would succeed, so the loop must not attempt them.
    fails: bool,
}

impl SimulatedTarget<'_> {
    fn run_write_loop(mut self, batches: Vec<(WriteId, Vec<Row>)>) {
        let Some(mut write_loop) = self.disk.write_loop.take() else { return };
        let commits = batches.into_iter().map(|(id, batch)| WriterCommand::Commit(id, batch, None));
        let mut queued = commits.chain(std::mem::take(&mut self.disk.waiting_commands)).peekable();

        // The first batch fails alone, so that the loop receives further batches after a failure.
        if self.fails {
            write_loop.step(queued.by_ref().take(1), &mut self);
        }
        while queued.peek().is_some() {
            write_loop.step(&mut queued, &mut self);
        }
        self.disk.write_loop = Some(write_loop);
    }
}

impl WriteTarget for SimulatedTarget<'_> {
    fn write(&mut self, batches: Vec<RowStream>, audit_rows: Vec<Row>) -> Result<(), WriteError> {
        if std::mem::take(&mut self.fails) {
            let rows: Vec<Row> = batches.into_iter().flatten().collect();
            if let Some(sqlite) = self.disk.sqlite.as_mut().filter(|_| !rows.is_empty()) {
                sqlite.fail_transaction(&rows);
            }
            return Err(WriteError { reason: "planned".into(), is_corrupt: false });
        }

        self.disk.persist_batches(self.host, true_ms(), batches.into_iter().map(Vec::from_iter));
        if let Some(sqlite) = &mut self.disk.sqlite {
            audit_rows.into_iter().for_each(|row| sqlite.write_audit_row(row));
        }
        Ok(())
    }
}
