//! The table of the audit trail. A node never reads it to boot, so builds without an audit trail ignore it.

use rusqlite::Connection;
use symbolon_core::wire::audit;
use symbolon_core::wire::audit_copy::AuditKey;

use super::trail_index::{BLOCK_LINES, TrailIndex};
use super::trail_line::SearchedLine;
use crate::runtime::ports::Past;

/// Creates the audit trail table if it does not exist.
pub(super) const TABLE: &str =
    "CREATE TABLE IF NOT EXISTS audit (id INTEGER PRIMARY KEY, at_ms INTEGER NOT NULL, line BLOB NOT NULL) STRICT;";

/// The number of most recent audit lines that are kept.
const MAX_LINES: i64 = 500_000;
/// Old lines are removed each time this many new ones were added.
const SWEEP: i64 = 1000;

/// Adds the column and the index for replicated entries. Older builds ignore both.
pub(super) fn extend_table(connection: &Connection) -> rusqlite::Result<()> {
    if connection.prepare("SELECT entry_id FROM audit").is_err() {
        connection.execute_batch("ALTER TABLE audit ADD COLUMN entry_id BLOB")?;
    }
    connection.execute_batch(
        "CREATE UNIQUE INDEX IF NOT EXISTS audit_replicated ON audit (at_ms, entry_id) WHERE entry_id IS NOT NULL",
    )
}

pub(super) fn add(connection: &Connection, key: &[u8], line: &[u8]) -> rusqlite::Result<()> {
    let at_ms = audit::written(key).map_or(0, |at| i64::try_from(at.0).unwrap_or(i64::MAX));
    let mut insert =
        connection.prepare_cached("INSERT OR IGNORE INTO audit (at_ms, line, entry_id) VALUES (?1, ?2, ?3)")?;
    if insert.execute((at_ms, line, AuditKey::of(at_ms, line).map(|key| key.1)))? == 0 {
        return Ok(());
    }
    let id = connection.last_insert_rowid();
    if id % SWEEP == 0 {
        connection.prepare_cached("DELETE FROM audit WHERE id <= ?1")?.execute([id - MAX_LINES])?;
    }
    Ok(())
}

/// A line as it is stored: its number, its time, and its JSON.
type StoredLine = (i64, i64, Vec<u8>);

/// Reads lines, the latest first. Blocks that the index rules out are not read.
pub(super) fn read(
    connection: &Connection,
    index: &mut TrailIndex,
    past: &Past,
) -> rusqlite::Result<Vec<StoredLine>> {
    let moment = connection.unchecked_transaction()?;
    let ends = "SELECT (SELECT min(id) FROM audit), (SELECT max(id) FROM audit)";
    let (Some(first), Some(last)) =
        moment.query_row(ends, [], |row| Ok((row.get(0)?, row.get::<_, Option<i64>>(1)?)))?
    else {
        return Ok(Vec::new());
    };
    index.forget_before(first);
    let mut block =
        moment.prepare("SELECT id, at_ms, line FROM audit WHERE id >= ?1 AND id < ?2 ORDER BY id DESC")?;
    let mut lines = Vec::new();
    let mut end = past.before.unwrap_or(i64::MAX).min(last + 1);
    while end > first && lines.len() < past.limit {
        let start = (end - 1) / BLOCK_LINES * BLOCK_LINES;
        let is_growing = start + BLOCK_LINES > last + 1;
        if is_growing || index.may_match(&moment, start, past)? {
            let mut rows = block.query([start, end])?;
            while lines.len() < past.limit
                && let Some(row) = rows.next()?
            {
                let (at_ms, line) = (row.get(1)?, row.get_ref(2)?.as_bytes()?);
                if SearchedLine::parse(line).matches(at_ms, past) {
                    lines.push((row.get(0)?, at_ms, line.to_vec()));
                }
            }
        }
        end = start;
    }
    Ok(lines)
}
