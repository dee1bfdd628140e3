//! Fills the queue of a new store while its write loop is blocked. Only audit entries that belong to no change may be
//! dropped, and only until the queue has room again.

use anyhow::{Context, Result, ensure};
use symbolon_core::replica::{Row, Table, WriteId};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::{self, AuditEntry};
use symbolon_server::runtime::ports::{Store, StoreReport};
use symbolon_server::storage::store::{OpenStore, WriteLoop};

use super::directory::Directory;
use super::write::is_ready;
use crate::plan::KeyedRng;

/// Manual: "32,768 queued writes, then audit entries that belong to no change are dropped".
const MAX_QUEUED: u64 = 32_768;

/// An audit entry. Replicated ones with the same number are stored once, which keeps the trial quick.
fn audit_row(number: u64) -> Row {
    let entry = AuditEntry { entry_id: Some(format!("{number:032x}")), ..AuditEntry::default() };
    Row { table: Table::Audit, key: audit::key(Wall(number), 0), value: Some(entry.to_bytes()) }
}

fn stored_numbers(write_loop: &WriteLoop) -> Result<Vec<i64>> {
    let mut select = write_loop.database().connection().prepare("SELECT at_ms FROM audit ORDER BY id")?;
    Ok(select.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?)
}

pub(super) fn try_full_queue(rng: KeyedRng) -> Result<()> {
    let directory = Directory::new();
    let (database, _) = directory.storage().open_database(|_| ())?;
    database.connection().pragma_update(None, "synchronous", "OFF")?;
    let (reports, mut inbox) = tokio::sync::mpsc::unbounded_channel();
    let (store, write_loop) = OpenStore::without_threads(database, reports);

    // A batch at a random position shares its transaction with a different number of entries in each trial.
    let filler = audit_row(1);
    let before_batch = rng.between(1, MAX_QUEUED - 2);
    (0..before_batch).for_each(|_| store.note(filler.clone()));
    store.commit(WriteId(1), vec![audit_row(2)]);
    (before_batch + 2..MAX_QUEUED).for_each(|_| store.note(filler.clone()));
    store.note(audit_row(3));

    store.note(audit_row(4));
    store.commit(WriteId(2), vec![audit_row(5)]);
    let flushed = store.noted();
    let write_loop = write_loop.run_until_idle().context("the write loop ends without a request")?;

    let reports = Vec::from_iter(std::iter::from_fn(|| inbox.try_recv().ok()));
    let is_acknowledged = reports.iter().all(|report| matches!(report, StoreReport::Written(_)))
        && reports.last() == Some(&StoreReport::Written(WriteId(2)));
    ensure!(is_acknowledged, "a write behind a full queue is not acknowledged");
    ensure!(is_ready(flushed), "a request to flush the audit log gets no response");
    ensure!(store.progress() > 0, "large transactions report no progress, so the disk would count as stalled");

    store.note(audit_row(6));
    let write_loop = write_loop.run_until_idle().context("the write loop ends without a request")?;
    let mut stored = stored_numbers(&write_loop)?;
    stored.sort_unstable();
    ensure!(stored == [1, 2, 3, 5, 6], "the store has the entries {stored:?}, but only entry 4 exceeded the limit");
    Ok(())
}
