//! A disk in memory, behind the storage port of the node. Commits take time, and write several batches as one group.
//! After a crash, only a prefix of the pending writes is on the disk. The world injects the faults. The disk uses tasks
//! of its simulated host, and no threads.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::replica::{Auditor, Recovered, Row, WriteId};
use symbolon_core::testkit;
use symbolon_server::runtime::ports::{Past, Pending, Report, Storage, Store, StoreError};
use tokio::sync::{Notify, mpsc};

use super::clock::true_ms;
use super::place::Place;
use super::record::Seen;
use crate::history::WriteOutcome;
use crate::plan::Range;
use crate::worlds::quick::Planted;
use crate::worlds::simulated::Stored;

const DISK: u64 = 200;
const CRASH: u64 = 201;
/// With the planted bug that loses writes, one in this many is lost.
const LOST_WRITES: u64 = 10;
pub(super) const TEAR: u64 = 203;

/// A disk, and the batches that are on their way to it.
#[derive(Default)]
pub(super) struct WholeDisk {
    pub stored: Stored,
    under_way: Vec<(WriteId, Vec<Row>)>,
    /// The number of pending batches that the present commit writes.
    committing: usize,
    commits: u64,
    /// Counts how often the disk was opened. Writes from an earlier opening are ignored.
    opened: u64,
    idle: Arc<Notify>,
    /// Counts writes, so that the planted bug can lose some of them.
    lost: u64,
    commit: Range,
    /// The most time that a slow disk adds to a commit.
    pub slow_ms: u64,
    pub fails: bool,
    /// The number of commits that have failed.
    pub failures: u64,
    /// True while the node is paused, so that nothing becomes durable.
    pub stands_still: bool,
    planted: Option<Planted>,
}

impl WholeDisk {
    /// An empty disk, perhaps with a planted bug.
    pub(super) fn new(commit: Range, planted: Option<Planted>) -> WholeDisk {
        WholeDisk { commit, planted, ..WholeDisk::default() }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.under_way.is_empty()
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
    disk.fails = false;
    disk.committing = 0;
    let under_way = std::mem::take(&mut disk.under_way);
    let kept = place.chance.at_ms(at_ms).at(CRASH).at(incarnation).below(under_way.len() as u64 + 1) as usize;
    for (_, batch) in under_way.into_iter().take(kept) {
        place.record.add(at_ms, place.index, Seen::WriteEnded(disk.apply(&batch)));
        place.record.add(at_ms, place.index, Seen::Landed(batch));
    }
}

pub(super) struct MemoryStorage(pub Arc<Place>);

impl Storage for MemoryStorage {
    fn open(&self, reports: mpsc::UnboundedSender<Report>) -> Result<(Box<dyn Store>, Recovered), StoreError> {
        let mut disk = self.0.disk();
        disk.opened += 1;
        disk.under_way.clear();
        disk.committing = 0;
        let recovered = disk.stored.recovered();
        let store = MemoryStore { place: self.0.clone(), opened: disk.opened, reports };
        Ok((Box::new(store), recovered))
    }

    fn set_aside(&self) -> Result<String, StoreError> {
        let kept = testkit::after_loss(&self.0.disk().stored.rows);
        self.0.disk().stored.rows = kept;
        let mut incarnation = self.0.incarnation();
        incarnation.disk_is_another = true;
        Ok("nowhere".into())
    }

    fn past(&self, _: &Past) -> Result<Vec<(i64, i64, Vec<u8>)>, StoreError> {
        Ok(Vec::new())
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
        disk.under_way.push((id, batch));
        if disk.under_way.len() == 1 {
            tokio::spawn(self.clone().keep_committing());
        }
    }

    fn note(&self, _: Row) {}

    fn scrub(&self, _: Auditor) {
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
        while let Some(span_ms) = self.begin() {
            tokio::time::sleep(Duration::from_millis(span_ms)).await;
            while self.place.disk().stands_still {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            if !self.finish() {
                break;
            }
        }
        self.place.disk().idle.notify_one();
    }

    /// Begins to commit all waiting batches. Returns how long that takes. `None` if nothing waits.
    fn begin(&self) -> Option<u64> {
        let mut disk = self.place.disk();
        if disk.opened != self.opened || disk.under_way.is_empty() {
            return None;
        }
        disk.committing = disk.under_way.len();
        disk.commits += 1;
        let chance = self.place.chance.at_ms(true_ms()).at(DISK).at(disk.commits);
        let slow_ms = chance.at(1).below(disk.slow_ms + 1);
        Some(chance.between(disk.commit.min.ms(), disk.commit.max.ms()) + slow_ms)
    }

    /// Makes the batches of the current commit durable. Returns false if the disk failed; all writes are then ignored
    /// until the disk is opened again.
    fn finish(&self) -> bool {
        let mut disk = self.place.disk();
        if disk.opened != self.opened {
            return false;
        }
        if std::mem::take(&mut disk.fails) {
            disk.failures += 1;
            self.place.record.add(true_ms(), self.place.index, Seen::WritesFailed);
            disk.under_way.clear();
            disk.opened += 1;
            self.reports.send(Report::Failed("planned".into())).ok();
            return false;
        }
        let committing = std::mem::take(&mut disk.committing);
        let group: Vec<_> = disk.under_way.drain(..committing).collect();
        let last = group.last().map(|(id, _)| *id);
        for (_, batch) in group {
            self.place.record.add(true_ms(), self.place.index, Seen::WriteEnded(disk.apply(&batch)));
            self.place.record.add(true_ms(), self.place.index, Seen::Landed(batch));
        }
        if disk.planted != Some(Planted::SendBeforeDurable)
            && let Some(id) = last
        {
            self.reports.send(Report::Written(id)).ok();
        }
        true
    }
}
