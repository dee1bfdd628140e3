//! The audit log table. A node does not read it to boot, so builds without an audit log ignore it.

use rusqlite::{Connection, OptionalExtension};
use symbolon_base::ports::{AuditEntryKind, AuditExtent, SearchableEntry};
use symbolon_core::wire::audit;
use symbolon_core::wire::audit_copy::AuditKey;

use super::audit_index;
use super::audit_replication::{EXPIRED_UNTIL_KEY, stored_time};
use super::fault_points::{DurableStep, FaultPoints};

/// Creates the audit log table if it does not exist.
pub(super) const CREATE_TABLE: &str =
    "CREATE TABLE IF NOT EXISTS audit (id INTEGER PRIMARY KEY, at_ms INTEGER NOT NULL, line BLOB NOT NULL) STRICT;";

/// The number of rows that are kept of each kind of unreplicated entry.
pub(super) const MAX_ROWS: i64 = 500_000;
/// The index is maintained once per this many rows, and more often if they are large.
const MAINTENANCE_INTERVAL_ROWS: i64 = 512;

/// Adds the columns and indexes for replicated entries and block summaries. Older builds ignore them.
pub(super) fn upgrade_schema(connection: &Connection, points: &FaultPoints) -> rusqlite::Result<()> {
    // One transaction requires only one sync.
    let transaction = connection.unchecked_transaction()?;
    for column in ["entry_id", "block_header", "block_filter"] {
        if transaction.prepare(&format!("SELECT {column} FROM audit")).is_err() {
            transaction.execute_batch(&format!("ALTER TABLE audit ADD COLUMN {column} BLOB"))?;
        }
    }
    transaction.execute_batch(
        "CREATE UNIQUE INDEX IF NOT EXISTS audit_replicated ON audit (at_ms, entry_id) WHERE entry_id IS NOT NULL;
         CREATE INDEX IF NOT EXISTS audit_blocks ON audit (id, block_header) WHERE block_header IS NOT NULL",
    )?;
    points.run(DurableStep::UpgradeAuditTable, || transaction.commit())
}

pub(super) fn insert_entry(connection: &Connection, key: &[u8], line: &[u8]) -> rusqlite::Result<()> {
    let at_ms = audit::key_time(key).map_or(0, |at| i64::try_from(at.0).unwrap_or(i64::MAX));
    let mut insert =
        connection.prepare_cached("INSERT OR IGNORE INTO audit (at_ms, line, entry_id) VALUES (?1, ?2, ?3)")?;
    // A replicated entry can arrive more than once. The unique index drops the duplicates.
    if insert.execute((at_ms, line, AuditKey::from_encoded(at_ms, line).map(|key| key.1)))? == 0 {
        return Ok(());
    }
    let interval = (MAINTENANCE_INTERVAL_ROWS / (1 + line.len() as i64 / 1024)).max(1);
    if connection.last_insert_rowid() % interval == 0 {
        audit_index::maintain_index(connection, MAX_ROWS)?;
    }
    Ok(())
}

pub(super) fn read_extent(connection: &Connection) -> rusqlite::Result<AuditExtent> {
    let snapshot = connection.unchecked_transaction()?;
    let ends = "SELECT id, at_ms, (SELECT max(id) FROM audit) FROM audit ORDER BY id LIMIT 1";
    let ends = snapshot.query_row(ends, [], |row| <(i64, i64, i64)>::try_from(row)).optional()?;
    let Some((first, first_ms, last)) = ends else { return Ok(AuditExtent::default()) };
    // Older builds evict the lowest IDs, whatever their kind.
    let mut evicted_until_ms = (first > 1 && last > MAX_ROWS).then_some(first_ms);
    let spans = audit_index::read_spans(&snapshot)?;
    for kind in [AuditEntryKind::Routine, AuditEntryKind::Change] {
        // Deletion by age can remove summaries, which lowers the count until the next maintenance.
        let is_full = spans.iter().map(|span| span.count(kind)).sum::<i64>() >= MAX_ROWS - MAX_ROWS / 100;
        let Some(oldest) = spans.iter().find(|span| is_full && span.count(kind) > 0) else { continue };
        oldest.for_each_row(&snapshot, |_, at_ms, json| {
            let is_oldest = SearchableEntry::parse(json).kind() == kind;
            evicted_until_ms = evicted_until_ms.max(is_oldest.then_some(at_ms));
            !is_oldest
        })?;
    }
    let expired_until_ms = stored_time(&snapshot, EXPIRED_UNTIL_KEY)?;
    Ok(AuditExtent { started_ms: Some(if first == 1 { first_ms } else { 0 }), expired_until_ms, evicted_until_ms })
}
