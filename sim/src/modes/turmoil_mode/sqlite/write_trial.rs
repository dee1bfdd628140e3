//! Writes random batches to a copy of a node's database. A short run rarely deletes from every table, changes one key
//! in several batches of a group, or fills a transaction.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use symbolon_core::replica::{Row, Table, WriteId};
use symbolon_core::testkit;
use symbolon_core::wire::imports::{self, ImportRecord};
use symbolon_core::wire::row::{self, MetaRow};
use symbolon_server::runtime::ports::{Storage, StoreReport};
use symbolon_server::storage::store::{DurableStep, FaultPoint};

use super::contents::meta_key;
use super::{SqliteDisk, WriteGroup, WriteKind};
use crate::plan::KeyedRng;
use crate::plan::action::{StoreFault, StoreFaultEffect};

const GROUPS: u64 = 6;
/// More rows than one transaction accepts.
const LARGE_BATCH_ROWS: usize = 4_200;
/// Only a store that hangs reaches this limit.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(120);

/// Generates batches that delete and rewrite a few rows of each table.
struct BatchGenerator {
    /// For each table that has rows, its first two.
    rows: Vec<Vec<Row>>,
    meta: MetaRow,
    imports: Option<ImportRecord>,
    rng: KeyedRng,
}

impl BatchGenerator {
    fn next_batch(&mut self) -> (WriteId, Vec<Row>) {
        self.meta.write_sequence += 1;
        let number = self.meta.write_sequence;

        let mut batch = Vec::new();
        for (table, rows) in (0..).zip(&self.rows) {
            let rng = self.rng.at(number).at(table);
            let choose = |rng: KeyedRng| &rows[rng.below(rows.len() as u64) as usize];
            for rng in (0..rng.below(3)).map(|index| rng.at(index)) {
                // The store treats values as opaque, so a row may get that of the other one.
                let value = choose(rng.at(0)).value.clone().filter(|_| rng.at(1).permille(500));
                batch.push(Row { value, ..choose(rng.at(2)).clone() });
            }
        }

        if let Some(record) = self.imports.as_mut().filter(|_| self.rng.at(number).permille(400)) {
            record.users.insert(format!("user{number}"));
            batch.push(Row { table: Table::Imports, key: imports::KEY.to_vec(), value: Some(record.to_bytes()) });
        }
        let (table, key) = meta_key();
        batch.push(Row { table, key, value: Some(row::encode_meta(&self.meta)) });
        (WriteId(number), batch)
    }
}

impl SqliteDisk {
    pub(super) fn try_random_writes(&mut self) -> Result<()> {
        let rows = Vec::from_iter(testkit::disk_rows(&self.contents.tables));
        let tables = rows.chunk_by(|one, other| one.table == other.table).filter(|rows| rows[0].table != Table::Meta);
        let mut generator = BatchGenerator {
            rows: tables.map(|rows| rows.iter().take(2).cloned().collect()).collect(),
            meta: self.contents.meta().context("the database has no meta row")?,
            imports: self.contents.side.imports.as_ref().and_then(|record| ImportRecord::from_bytes(record).ok()),
            rng: self.next_rng(),
        };

        self.write_on_thread(generator.next_batch())?;
        for number in 0..GROUPS {
            let rng = self.next_rng();
            let mut batches = Vec::from_iter((0..rng.at(0).between(2, 4)).map(|_| generator.next_batch()));
            if number == 0 {
                // The store keeps only the last meta row, so its repetitions are cheap.
                let (_, batch) = &mut batches[0];
                let meta = batch.last().cloned().context("a batch ends with its meta row")?;
                batch.resize(LARGE_BATCH_ROWS, meta);
            }

            self.open()??;
            self.arm(rng.at(1).permille(500).then(|| random_fault(rng.at(2))));
            self.write(&WriteGroup { batches, notes: Vec::new(), kind: WriteKind::Ordinary })?;
            self.arm(None);
            self.kill()?;
        }

        // A commit that replaces a damaged row may fail, and must then report the damage.
        self.open()??;
        let rng = self.next_rng();
        let (id, mut batch) = generator.next_batch();
        batch.extend(self.damage_open_database(rng)?);
        self.write(&WriteGroup { batches: vec![(id, batch)], notes: Vec::new(), kind: WriteKind::Ordinary }).map(drop)
    }

    /// Opens the store with its thread, as a real node does, and closes it with this batch in its queue.
    fn write_on_thread(&mut self, (id, batch): (WriteId, Vec<Row>)) -> Result<()> {
        let (reports, mut inbox) = tokio::sync::mpsc::unbounded_channel();
        let (store, _) = self.storage().open(reports)?;
        self.contents.apply(&batch);
        store.commit(id, batch);

        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        let closed = runtime.block_on(async { tokio::time::timeout(CLOSE_TIMEOUT, store.close()).await });
        ensure!(
            closed.is_ok() && inbox.try_recv() == Ok(StoreReport::Written(id)),
            "the store closes without writing"
        );
        self.hook.state().syncs.assume_durable();
        Ok(())
    }
}

fn random_fault(rng: KeyedRng) -> StoreFault {
    let steps = DurableStep::Commit..=DurableStep::SyncImports;
    let points = Vec::from_iter(FaultPoint::all().filter(|point| steps.contains(&point.step())));
    let effect =
        if rng.at(0).permille(500) { StoreFaultEffect::Error } else { StoreFaultEffect::Crash { lasts: None } };
    StoreFault { point: points[rng.at(1).below(points.len() as u64) as usize], effect }
}
