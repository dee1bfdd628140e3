//! A disk in memory, behind the storage port of the node. Commits take time, and write several batches as one group.
//! After a crash, only a prefix of the pending writes is on the disk. The world injects the faults. The disk uses tasks
//! of its simulated host, and no threads. With `sqlite = true`, nodes read and write a [`SqliteDisk`] as well.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::replica::{Auditor, Recovered, Row, WriteId};
use symbolon_core::testkit;
use symbolon_engine::faults::{Commit, CommitOutcome, WriteQueue};
use symbolon_server::runtime::ports::{AuditLog, Past, Pending, Report, Storage, Store, StoreError};
use tokio::sync::{Notify, mpsc};

use super::clock::true_ms;
use super::place::Place;
use super::record::Seen;
use super::sqlite::SqliteDisk;
use crate::history::WriteOutcome;
use crate::plan::{KeyedRng, Range};
use crate::worlds::core_mode::Planted;
use crate::worlds::simulated::Stored;

const DISK: u64 = 200;
const CRASH: u64 = 201;
/// With the planted bug that loses writes, one in this many is lost.
const LOST_WRITES: u64 = 10;
pub(super) const TEAR: u64 = 203;

/// A disk, and the batches that are on their way to it.
#[derive(Default)]
pub(super) struct TurmoilDisk {
    pub stored: Stored,
    pub writes: WriteQueue<(WriteId, Vec<Row>)>,
    /// Counts how often the disk was opened. Writes from an earlier opening are ignored.
    opened: u64,
    idle: Arc<Notify>,
    /// Counts writes, so that the planted bug can lose some of them.
    lost: u64,
    commit: Range,
    /// The number of commits that have failed.
    pub failures: u64,
    /// True while the node is paused, so that nothing becomes durable.
    pub stands_still: bool,
    planted: Option<Planted>,
    sqlite: Option<SqliteDisk>,
}

impl TurmoilDisk {
    /// An empty disk, perhaps with a planted bug.
    pub(super) fn new(commit: Range, planted: Option<Planted>, sqlite: Option<SqliteDisk>) -> TurmoilDisk {
        TurmoilDisk { commit, planted, sqlite, ..TurmoilDisk::default() }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.writes.is_idle()
    }

    /// The time between two integrity checks, which do nothing without SQLite.
    pub(super) fn scrub_interval(&self) -> Duration {
        Duration::from_secs(if self.sqlite.is_some() { 5 } else { 3600 })
    }

    /// Damages one stored row, and returns it.
    pub(super) fn tear(&mut self, chance: KeyedRng) -> Option<Row> {
        match &mut self.sqlite {
            Some(sqlite) => sqlite.tear(&self.stored.rows, chance),
            None => self.stored.tear(chance),
        }
    }

    /// Makes a group of batches durable in one transaction.
    fn store(&mut self, place: &Place, at_ms: u64, group: impl IntoIterator<Item = (WriteId, Vec<Row>)>) {
        let mut rows = Vec::new();
        for (_, batch) in group {
            let outcome = self.apply(&batch);
            if self.sqlite.is_some() && matches!(outcome, WriteOutcome::Durable) {
                rows.extend_from_slice(&batch);
            }
            place.record.add(at_ms, place.index, Seen::WriteEnded(outcome));
            place.record.add(at_ms, place.index, Seen::Landed(batch));
        }
        if let Some(sqlite) = self.sqlite.as_mut().filter(|_| !rows.is_empty()) {
            sqlite.commit(&rows);
        }
    }

    fn apply(&mut self, batch: &[Row]) -> WriteOutcome {
        if self.planted == Some(Planted::LoseWrites) {
            self.lost += 1;
            if self.lost.is_multiple_of(LOST_WRITES) {
                return WriteOutcome::Lost;
            }
        }
        self.stored.apply(batch.to_vec());
        WriteOutcome::Durable
    }
}

/// Applies a crash to the disk: a random prefix of the pending writes becomes durable, perhaps an empty one.
pub(super) fn crash(place: &Place, at_ms: u64) {
    let incarnation = place.incarnation().number;
    let mut disk = place.disk();
    disk.opened += 1;
    // Batches are atomic. The `tear-disk` step damages a stored row.
    let crash = disk.writes.crash(place.chance.at_ms(at_ms).at(CRASH).at(incarnation), 0);
    disk.store(place, at_ms, crash.kept);
    disk.sqlite.iter_mut().for_each(SqliteDisk::crash);
}

pub(super) struct MemoryStorage(pub Arc<Place>);

impl Storage for MemoryStorage {
    fn open(&self, reports: mpsc::UnboundedSender<Report>) -> Result<(Box<dyn Store>, Recovered), StoreError> {
        let disk = &mut *self.0.disk();
        disk.opened += 1;
        disk.writes.reopen();
        let recovered = match &mut disk.sqlite {
            Some(sqlite) => sqlite.open(&disk.stored.rows, &Auditor::new(self.0.crypto.clone(), self.0.keys()))?,
            None => disk.stored.recovered(),
        };
        let store = MemoryStore { place: self.0.clone(), opened: disk.opened, reports };
        Ok((Box::new(store), recovered))
    }

    fn audit_log(&self) -> Result<Option<Box<dyn AuditLog>>, StoreError> {
        self.0.disk().sqlite.as_ref().map_or(Ok(None), |sqlite| sqlite.storage.audit_log())
    }

    fn set_aside(&self) -> Result<String, StoreError> {
        self.0.disk().sqlite.iter_mut().for_each(SqliteDisk::set_aside);
        let kept = testkit::after_loss(&self.0.disk().stored.rows);
        self.0.disk().stored.rows = kept;
        let mut incarnation = self.0.incarnation();
        incarnation.disk_is_another = true;
        Ok("nowhere".into())
    }

    fn past(&self, past: &Past) -> Result<Vec<(i64, i64, Vec<u8>)>, StoreError> {
        self.0.disk().sqlite.as_ref().map_or(Ok(Vec::new()), |sqlite| sqlite.storage.past(past))
    }
}

#[derive(Clone)]
struct MemoryStore {
    place: Arc<Place>,
    opened: u64,
    reports: mpsc::UnboundedSender<Report>,
}

impl Store for MemoryStore {
    fn commit(&self, id: WriteId, batch: Vec<Row>) {
        let (place, at_ms) = (&self.place, true_ms());
        place.record.add(at_ms, place.index, Seen::Secrets(place.source.take_given()));
        place.record.add(at_ms, place.index, Seen::Wrote(batch.clone()));
        let mut disk = place.disk();
        if disk.opened != self.opened {
            return;
        }
        if disk.planted == Some(Planted::SendBeforeDurable) {
            self.reports.send(Report::Written(id)).ok();
        }
        disk.writes.push((id, batch));
        if disk.writes.pending().len() == 1 {
            tokio::spawn(self.clone().keep_committing());
        }
    }

    fn note(&self, row: Row) {
        let mut disk = self.place.disk();
        let is_writable = disk.opened == self.opened && !disk.writes.fails;
        if is_writable && let Some(sqlite) = &mut disk.sqlite {
            sqlite.note(row);
        }
    }

    fn scrub(&self, auditor: Auditor) {
        self.place.disk().sqlite.iter_mut().for_each(|sqlite| sqlite.scrub(&auditor));
        self.reports.send(Report::Scrubbed { sound: true }).ok();
    }

    fn close(self: Box<Self>) -> Pending<()> {
        Box::pin(async move {
            let idle = self.place.disk().idle.clone();
            while self.is_busy() {
                idle.notified().await;
            }
        })
    }
}

impl MemoryStore {
    fn is_busy(&self) -> bool {
        let disk = self.place.disk();
        disk.opened == self.opened && !disk.is_idle()
    }

    /// Commits groups until nothing waits.
    async fn keep_committing(self) {
        while let Some(commit) = self.begin() {
            tokio::time::sleep(Duration::from_millis(commit.duration_ms)).await;
            while self.place.disk().stands_still {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            if !self.finish(commit.number) {
                break;
            }
        }
        self.place.disk().idle.notify_one();
    }

    /// Begins to commit all waiting batches. `None` if nothing waits.
    fn begin(&self) -> Option<Commit> {
        let mut disk = self.place.disk();
        if disk.opened != self.opened {
            return None;
        }
        let latency_ms = (disk.commit.min.ms(), disk.commit.max.ms());
        disk.writes.begin_commit(self.place.chance.at_ms(true_ms()).at(DISK), latency_ms)
    }

    /// Makes the batches of the current commit durable. Returns false if the disk failed; all writes are then ignored
    /// until the disk is opened again.
    fn finish(&self, commit: u64) -> bool {
        let mut disk = self.place.disk();
        if disk.opened != self.opened {
            return false;
        }
        let group = match disk.writes.finish_commit(commit) {
            Some(CommitOutcome::Durable(group)) => group,
            Some(CommitOutcome::Failed(group)) => {
                let rows: Vec<Row> = group.into_iter().flat_map(|(_, batch)| batch).collect();
                disk.sqlite.iter_mut().for_each(|sqlite| sqlite.fail(&rows));
                disk.failures += 1;
                self.place.record.add(true_ms(), self.place.index, Seen::WritesFailed);
                disk.opened += 1;
                self.reports.send(Report::Failed("planned".into())).ok();
                return false;
            }
            None => return false,
        };
        let last = group.last().map(|(id, _)| *id);
        disk.store(&self.place, true_ms(), group);
        if disk.planted != Some(Planted::SendBeforeDurable)
            && let Some(id) = last
        {
            self.reports.send(Report::Written(id)).ok();
        }
        true
    }
}
