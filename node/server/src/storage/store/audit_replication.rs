//! The queries with which replicated audit entries are compared, handed over and deleted.
//!
//! The table `audit_times` stores the expiry clock, and the time up to which entries were deleted. They need their own
//! table, because an older build decodes or evicts every row of the others. Losing it only delays deletion.

use std::path::PathBuf;

use rusqlite::{Connection, OptionalExtension, Transaction, TransactionBehavior};
use symbolon_base::ports::{AuditLog, StoreError};
use symbolon_core::crdt::Digest;
use symbolon_core::state::Identity;
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_copy::AuditKey;

use super::fault_points::{DurableStep, FaultPoints};
use super::sqlite::classify_error;

/// The maximum number of rows in one transaction, during which the replica's commits wait.
const BATCH_ROWS: i64 = 1000;

// The rows of the table `audit_times`, which is created on first use. Older builds ignore it.
const EXPIRY_CLOCK_KEY: &str = "expiry_clock";
pub(super) const EXPIRED_UNTIL_KEY: &str = "expired_until";

pub(super) fn stored_time(database: &Connection, name: &str) -> rusqlite::Result<Option<i64>> {
    if !database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'audit_times'")?.exists([])? {
        return Ok(None);
    }
    database.query_row("SELECT at_ms FROM audit_times WHERE name = ?1", [name], |row| row.get(0)).optional()
}

fn store_time(database: &Connection, name: &str, at_ms: i64) -> rusqlite::Result<()> {
    let table = "CREATE TABLE IF NOT EXISTS audit_times (name TEXT PRIMARY KEY, at_ms INTEGER NOT NULL) STRICT";
    database.execute_batch(table)?;
    let sql = "INSERT OR REPLACE INTO audit_times VALUES (?1, ?2)";
    database.execute(sql, (name, at_ms)).map(drop)
}

pub(super) struct SqliteAuditLog {
    pub connection: Connection,
    pub path: PathBuf,
    pub points: FaultPoints,
}

impl SqliteAuditLog {
    fn run<T>(&self, query: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Result<T, StoreError> {
        query(&self.connection).map_err(|source| classify_error(&self.path, source))
    }
}

impl AuditLog for SqliteAuditLog {
    fn keys(&self, after: AuditKey, last: AuditKey, limit: usize) -> Result<Vec<AuditKey>, StoreError> {
        let sql = "SELECT at_ms, entry_id FROM audit WHERE entry_id IS NOT NULL AND (at_ms, entry_id) > (?1, ?2) \
                   AND (at_ms, entry_id) <= (?3, ?4) ORDER BY at_ms, entry_id LIMIT ?5";
        let bounds = (after.0, after.1, last.0, last.1, limit as i64);
        self.run(|database| {
            database.prepare_cached(sql)?.query_map(bounds, |row| Ok(AuditKey(row.get(0)?, row.get(1)?)))?.collect()
        })
    }

    fn entry(&self, key: AuditKey) -> Result<Option<Vec<u8>>, StoreError> {
        let sql = "SELECT line FROM audit WHERE at_ms = ?1 AND entry_id = ?2";
        self.run(|database| database.prepare_cached(sql)?.query_row((key.0, key.1), |row| row.get(0)).optional())
    }

    fn added_after(&self, row: i64) -> Result<(i64, Option<i64>), StoreError> {
        let sql = "SELECT (SELECT coalesce(max(id), 0) FROM audit), \
                   (SELECT min(at_ms) FROM audit NOT INDEXED WHERE id > ?1 AND entry_id IS NOT NULL)";
        self.run(|database| database.query_row(sql, [row], |row| Ok((row.get(0)?, row.get(1)?))))
    }

    fn replicate_own(&self, row: i64, node: &Identity) -> Result<Option<i64>, StoreError> {
        self.run(|database| {
            let sql = "SELECT id, at_ms, line FROM audit WHERE id > ?1 AND entry_id IS NULL ORDER BY id LIMIT ?2";
            let rows = database
                .prepare(sql)?
                .query_map([row, BATCH_ROWS], |row| row.try_into())?
                .collect::<Result<Vec<(i64, i64, Vec<u8>)>, _>>()?;
            let transaction = Transaction::new_unchecked(database, TransactionBehavior::Immediate)?;
            for (row, at_ms, line) in &rows {
                let Ok(mut entry @ AuditEntry { node: None, .. }) = serde_json::from_slice::<AuditEntry>(line) else {
                    continue;
                };
                let id = Digest::of(&[&node.node.0[..], &row.to_be_bytes(), &at_ms.to_be_bytes(), line].concat()).0;
                entry.entry_id = Some(format!("{:032x}", u128::from_be_bytes(id)));
                (entry.origin, entry.origin_name) = (Some(node.node.to_string()), Some(node.name.to_string()));
                let sql = "UPDATE OR IGNORE audit SET line = ?2, entry_id = ?3 WHERE id = ?1";
                transaction.prepare_cached(sql)?.execute((row, entry.to_bytes(), id))?;
            }
            self.points.run(DurableStep::HandOverAudit, || transaction.commit())?;
            Ok(rows.last().map(|(row, ..)| *row))
        })
    }

    fn expiry_clock_ms(&self) -> Result<Option<i64>, StoreError> {
        // The first row is no guide: the database may have been created under a fast clock.
        let oldest = "SELECT min(at_ms) FROM audit WHERE entry_id IS NOT NULL";
        self.run(|database| {
            let oldest_ms: Option<i64> = database.query_row(oldest, [], |row| row.get(0))?;
            Ok(stored_time(database, EXPIRY_CLOCK_KEY)?.max(oldest_ms))
        })
    }

    fn set_expiry_clock(&self, at_ms: i64) -> Result<(), StoreError> {
        self.run(|database| {
            self.points.run(DurableStep::SetExpiryClock, || store_time(database, EXPIRY_CLOCK_KEY, at_ms))
        })
    }

    fn delete_before(&self, at_ms: i64) -> Result<usize, StoreError> {
        // The last row stays, because SQLite would reuse its number.
        let sql = "DELETE FROM audit WHERE id IN (SELECT id FROM audit INDEXED BY audit_replicated \
                   WHERE entry_id IS NOT NULL AND at_ms < ?1 AND id < (SELECT max(id) FROM audit) LIMIT ?2)";
        self.run(|database| {
            let transaction = Transaction::new_unchecked(database, TransactionBehavior::Immediate)?;
            let deleted = transaction.execute(sql, [at_ms, BATCH_ROWS])?;
            if deleted > 0 && stored_time(&transaction, EXPIRED_UNTIL_KEY)? < Some(at_ms) {
                store_time(&transaction, EXPIRED_UNTIL_KEY, at_ms)?;
            }
            self.points.run(DurableStep::ExpireAudit, || transaction.commit()).map(|()| deleted)
        })
    }
}
