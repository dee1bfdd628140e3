//! The table of the audit trail. A node never reads it to boot, so builds without an audit trail ignore it.

use std::ops::Range;

use rusqlite::{Connection, Statement, named_params};
use symbolon_core::wire::audit;

use super::trail_index::{BLOCK_LINES, TrailIndex};
use crate::ports::{Authors, BY_SUBJECT, Past};

/// Creates the audit trail table if it does not exist.
pub(super) const TABLE: &str =
    "CREATE TABLE IF NOT EXISTS audit (id INTEGER PRIMARY KEY, at_ms INTEGER NOT NULL, line BLOB NOT NULL) STRICT;";

/// The number of most recent audit lines that are kept.
const MAX_LINES: i64 = 500_000;
/// Old lines are removed each time this many new ones were added.
const SWEEP: i64 = 1000;

pub(super) fn add(connection: &Connection, key: &[u8], line: &[u8]) -> rusqlite::Result<()> {
    let at_ms = audit::written(key).map_or(0, |at| i64::try_from(at.0).unwrap_or(i64::MAX));
    connection.prepare_cached("INSERT INTO audit (at_ms, line) VALUES (?1, ?2)")?.execute((at_ms, line))?;
    let id = connection.last_insert_rowid();
    if id % SWEEP == 0 {
        connection.prepare_cached("DELETE FROM audit WHERE id <= ?1")?.execute([id - MAX_LINES])?;
    }
    Ok(())
}

/// The bytes that mark a line about a change from another node. Text in a line cannot contain them, since its quotes are escaped.
const OF_NODE: &[u8] = br#""node":"#;

/// The bytes that mark an audit line whose actor is an anonymous caller, identified only by address.
const OF_ADDRESS: &[u8] = br#""actor":"anonymous "#;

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
    let (mut search, mut lines) = (search(&moment)?, Vec::new());
    let mut end = past.before.unwrap_or(i64::MAX).min(last + 1);
    while end > first && lines.len() < past.limit {
        let start = (end - 1) / BLOCK_LINES * BLOCK_LINES;
        let is_growing = start + BLOCK_LINES > last + 1;
        if is_growing || index.may_match(&moment, start, past)? {
            lines.extend(find(&mut search, past, start..end, past.limit - lines.len())?);
        }
        end = start;
    }
    Ok(lines)
}

/// The query for the matching lines of one block. Bytes are compared first, since most lines need not be parsed then.
fn search(connection: &Connection) -> rusqlite::Result<Statement<'_>> {
    connection.prepare(
        "SELECT id, at_ms, line FROM audit
         WHERE id >= :from AND id < :before AND at_ms >= :since AND (:until IS NULL OR :foreign OR at_ms <= :until)
           AND (:actor IS NULL OR
                  instr(line, :actor_bytes) > 0 AND json_extract(CAST(line AS TEXT), '$.actor') = :actor
                OR :proven IS NOT NULL AND instr(line, :proven_bytes) > 0 AND instr(line, :of_address) > 0
                  AND json_extract(CAST(line AS TEXT), '$.subject') = :proven
                  AND json_extract(CAST(line AS TEXT), '$.refused') IS NULL
                  AND (json_extract(CAST(line AS TEXT), '$.session') IS NOT NULL
                    OR json_extract(CAST(line AS TEXT), '$.action') IN (SELECT value FROM json_each(:by_subject))))
           AND (:subject IS NULL OR
                  instr(line, :subject_bytes) > 0
                  AND instr(json_extract(CAST(line AS TEXT), '$.subject'), :subject) > 0
                OR :also IS NOT NULL AND instr(line, :also_bytes) > 0
                  AND instr(json_extract(CAST(line AS TEXT), '$.subject'), :also) > 0)
           AND (:foreign IS NULL OR (instr(line, :of_node) > 0) = :foreign)
           AND (:until IS NULL OR :foreign IS NOT 1
                  OR coalesce(json_extract(CAST(line AS TEXT), '$.written_ms'), at_ms) <= :until)
           AND (:known IS NULL OR json_extract(CAST(line AS TEXT), '$.node') NOT IN (SELECT value FROM json_each(:known)))
         ORDER BY id DESC",
    )
}

fn find(
    statement: &mut Statement<'_>,
    past: &Past,
    ids: Range<i64>,
    limit: usize,
) -> rusqlite::Result<Vec<StoredLine>> {
    let (foreign, known) = match &past.authors {
        Authors::All => (None, None),
        Authors::This => (Some(false), None),
        Authors::Others(known) => (Some(true), Some(serde_json::json!(known).to_string())),
    };
    let parameters = named_params! {
        ":from": ids.start,
    ":before": ids.end,
        ":since": past.since_ms,
        ":until": past.until_ms,
        ":actor": past.actor,
        ":actor_bytes": past.actor.as_deref().map(written),
        ":proven": past.proven,
        ":proven_bytes": past.proven.as_deref().map(written),
        ":of_address": OF_ADDRESS,
        ":by_subject": serde_json::json!(BY_SUBJECT).to_string(),
        ":subject": past.subject,
        ":subject_bytes": past.subject.as_deref().map(written),
        ":of_node": OF_NODE,
        ":also": past.also,
        ":also_bytes": past.also.as_deref().map(written),
        ":foreign": foreign,
        ":known": known,
    };
    let lines = statement.query_map(parameters, |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))?;
    lines.take(limit).collect()
}

/// Escapes text as in a JSON string, without the surrounding quotes.
fn written(text: &str) -> Vec<u8> {
    let quoted = serde_json::json!(text).to_string();
    quoted[1..quoted.len() - 1].into()
}
