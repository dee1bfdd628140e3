//! Passes a group of writes through the production queue and write loop, and checks the reports and the files.

use std::pin::pin;
use std::task::{Context as TaskContext, Waker};

use anyhow::{Context, Result, bail, ensure};
use symbolon_core::replica::{Row, Table, WriteId};
use symbolon_server::runtime::ports::{BoxFuture, Store, StoreReport};

use super::contents::{Condition, Contents, SideFiles};
use super::hook::{Operation, OperationLog};
use super::{OpenDamage, OpenDatabase, SqliteDisk, is_optional};
use crate::plan::KeyedRng;

/// The commands that reach the write loop together.
pub(in crate::modes::turmoil_mode) struct WriteGroup {
    pub batches: Vec<(WriteId, Vec<Row>)>,
    /// Audit entries that belong to no batch.
    pub notes: Vec<Row>,
    pub kind: WriteKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::modes::turmoil_mode) enum WriteKind {
    Ordinary,
    /// One statement of the first transaction fails, as on a full disk.
    Failing,
    /// The request to close the store follows in the same group.
    Closing,
    /// The writes reach the disk just before the process is killed.
    Killed,
}

#[derive(Default)]
pub(in crate::modes::turmoil_mode) struct WriteResult {
    /// The number of batches that are durable.
    pub durable: usize,
    /// The reports for the driver.
    pub reports: Vec<StoreReport>,
}

impl WriteGroup {
    fn operation(&self) -> Operation {
        let changes_other_file = |row: &Row| matches!(row.table, Table::Pinned | Table::Imports);
        match &self.batches[..] {
            _ if self.kind == WriteKind::Killed => Operation::IncidentalWrite,
            [] => Operation::IncidentalWrite,
            [(_, batch)] if !batch.iter().any(changes_other_file) => Operation::SimpleWrite,
            _ => Operation::ComplexWrite,
        }
    }

    /// The state before the group, and after each of its batches.
    fn states(&self, before: &Contents) -> Vec<Contents> {
        let mut state = before.clone();
        state.audit.optional.clone_from(&self.notes);

        let mut states = vec![state.clone()];
        for (_, batch) in &self.batches {
            state.apply(batch);
            states.push(state.clone());
        }
        states
    }

    fn submit(&self, store: &dyn Store, rng: KeyedRng) {
        for (id, batch) in &self.batches {
            // Only a large write has a stream, so a random part of some other batches stands in for one.
            let rng = rng.at(id.0);
            if rng.permille(250) {
                let (head, tail) = batch.split_at(rng.at(0).between(0, batch.len() as u64) as usize);
                let tail = tail.to_vec();
                store.commit_with_stream(*id, head.to_vec(), Box::new(tail.into_iter()));
            } else {
                store.commit(*id, batch.clone());
            }
        }
        self.notes.iter().for_each(|note| store.note(note.clone()));
    }

    /// A table into which the first transaction inserts a row.
    fn written_table(&self, rng: KeyedRng) -> Table {
        let rows = self.batches.first().map_or(&self.notes, |(_, batch)| batch);
        let inserted = Vec::from_iter(rows.iter().filter(|row| row.value.is_some() && row.table != Table::Imports));
        inserted.get(rng.below(inserted.len() as u64) as usize).map_or(Table::Meta, |row| row.table)
    }
}

impl OpenDatabase {
    /// Lets the write loop handle the group. Returns `None` if the store is closed.
    fn run(mut self, group: &WriteGroup, rng: KeyedRng) -> Result<Option<OpenDatabase>> {
        let connection = self.write_loop.database().connection();
        if group.kind == WriteKind::Failing {
            let table = group.written_table(rng.at(0)).name();
            let action = "BEGIN SELECT RAISE(ABORT, 'the disk is full'); END";
            connection.execute_batch(&format!("CREATE TEMP TRIGGER fault BEFORE INSERT ON {table} {action}"))?;
        }
        group.submit(&*self.store, rng.at(1));
        let flushed = self.store.noted();

        if group.kind == WriteKind::Closing {
            drop(self.reader);
            let closed = self.store.close();
            ensure!(self.write_loop.run_until_idle().is_none() && is_ready(closed), "the store does not close");
            return Ok(None);
        }

        self.write_loop = self.write_loop.run_until_idle().context("the write loop ends without a request")?;
        ensure!(is_ready(flushed), "a request to flush the audit log gets no response");

        let connection = self.write_loop.database().connection();
        let synchronous: u32 = connection.pragma_query_value(None, "synchronous", |row| row.get(0))?;
        ensure!(synchronous == 0, "the store changes whether SQLite syncs its commits");
        if group.kind == WriteKind::Failing {
            connection.execute_batch("DROP TRIGGER fault")?;
        }
        Ok(Some(self))
    }
}

impl SqliteDisk {
    pub(in crate::modes::turmoil_mode) fn write(&mut self, group: &WriteGroup) -> Result<WriteResult> {
        let Some(open) = self.open.take() else { return Ok(WriteResult::default()) };
        if !group.batches.is_empty() {
            self.accept_rows(&open)?;
        }

        let rng = self.next_rng();
        let (open, mut log) = self.hook.observe(group.operation(), || open.run(group, rng));
        self.open = open?;
        if log.crash.is_none() {
            self.check_reports(group, &log)?;
        }
        if has_failure(&log) && log.crash.is_none() {
            self.check_failed_store_is_inert(group)?;
        }

        // The states are copies of the whole model, so they are made only if something is compared with them.
        let is_examined = !log.samples.is_empty() || log.injected.is_some() || has_failure(&log);
        let states = if is_examined { group.states(&self.contents) } else { Vec::new() };
        let ids = Vec::from_iter(group.batches.iter().map(|(id, _)| *id));
        if let Some(sample) = &log.crash {
            log.reports = Vec::from_iter(sample.acknowledged.map(StoreReport::Written));
        }

        let durable = match self.settle(&mut log, &states, &ids)? {
            Some(durable) => durable,
            None => self.verify_written(group).map(|()| ids.len())?,
        };
        self.tally.add_verdicts("storage", 1);
        Ok(WriteResult { durable, reports: log.reports })
    }

    /// Notes that the replica runs on the rows that it has loaded. Any earlier damage must then be without effect.
    fn accept_rows(&mut self, open: &OpenDatabase) -> Result<()> {
        if let Some(table) = open.wrong_table {
            bail!("the node runs on rows of table {} that it did not commit", table.name());
        }
        if self.contents.condition == Condition::Damaged && open.damage == OpenDamage::None {
            self.contents.condition = Condition::Unwritten;
        }
        Ok(())
    }

    fn check_reports(&self, group: &WriteGroup, log: &OperationLog) -> Result<()> {
        let is_damaged = self.contents.condition == Condition::Damaged;
        let has_error =
            group.kind == WriteKind::Failing || log.injected.is_some_and(|it| !is_optional(it.point.step()));
        let last_id = group.batches.last().map(|(id, _)| *id);

        match &log.reports[..] {
            [.., StoreReport::Failed(reason)] => {
                ensure!(last_id.is_some(), "the node stops because a best-effort audit entry was lost");
                ensure!(has_error || is_damaged, "a write fails without a fault that explains it: {reason}");
                ensure!(log.acknowledgements().last() < last_id, "a failed write is acknowledged");
            }
            _ => {
                ensure!(!has_error || last_id.is_none(), "the store does not report that a write has failed");
                ensure!(log.acknowledgements().last() == last_id, "the last durable write is not acknowledged");
            }
        }

        let reports_damage = log.reports.contains(&StoreReport::Scrubbed { sound: false });
        ensure!(is_damaged || !reports_damage, "the store mistakes a failed write for a damaged database");
        ensure!(reports_damage || has_error || !has_failure(log), "a write fails on damage that is not reported");
        ensure!(log.acknowledgements().is_sorted(), "writes are acknowledged out of order");
        Ok(())
    }

    /// Submits the group again, although the disk works now. A later batch may depend on one that was lost.
    fn check_failed_store_is_inert(&mut self, group: &WriteGroup) -> Result<()> {
        let Some(open) = self.open.take() else { return Ok(()) };
        let again = WriteGroup { batches: group.batches.clone(), notes: Vec::new(), kind: WriteKind::Ordinary };

        let rng = self.next_rng();
        let (open, log) = self.hook.observe(Operation::IncidentalWrite, || open.run(&again, rng));
        self.open = open?;
        ensure!(log.reports.is_empty(), "the store continues to write after a failure");
        Ok(())
    }

    /// Checks everything that a group without a fault has written.
    fn verify_written(&mut self, group: &WriteGroup) -> Result<()> {
        group.batches.iter().for_each(|(_, batch)| self.contents.apply(batch));
        if group.kind != WriteKind::Failing {
            self.contents.audit.required.extend_from_slice(&group.notes);
        }
        if !group.batches.is_empty() {
            let side = SideFiles::read(&self.directory)?;
            let expected = &self.contents.side;
            ensure!(side.peers == expected.peers, "the peers file differs from the pins that were committed");
            ensure!(side.imports == expected.imports, "the import record differs from the one that was committed");
            ensure!(side.position == expected.position, "the position file would not reveal the loss of this write");
        }

        // The next start checks the last writes of a closed store.
        let Some(open) = self.open.as_ref().filter(|_| self.contents.condition != Condition::Damaged) else {
            return Ok(());
        };
        let snapshot = open.reader.unchecked_transaction()?;
        let rows = group.batches.iter().flat_map(|(_, batch)| batch);
        for row in rows.filter(|row| Table::ALL.contains(&row.table)) {
            self.contents.check_row(&snapshot, row)?;
        }
        self.contents.audit.verify(&snapshot)
    }
}

fn has_failure(log: &OperationLog) -> bool {
    log.reports.iter().any(|report| matches!(report, StoreReport::Failed(_)))
}

pub(super) fn is_ready(future: BoxFuture<()>) -> bool {
    // Tokio would otherwise report a finished future as pending, once the calling task has used up its budget.
    pin!(tokio::task::coop::unconstrained(future)).poll(&mut TaskContext::from_waker(Waker::noop())).is_ready()
}
