//! Searches the audit table. Blocks that the index rules out are not read.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rusqlite::Connection;
use symbolon_base::ports::{AuditEntryKind, AuditPosition, AuditSearch, OriginFilter, SearchableEntry};

use super::audit_filter::SearchTerms;
use super::audit_index::{self, RowSpan};

/// An entry's ID, time and JSON.
type StoredLine = (i64, i64, Vec<u8>);

struct TableSearch<'a> {
    connection: &'a Connection,
    query: &'a AuditSearch,
    terms: SearchTerms,
    /// The latest matches so far.
    found: BTreeMap<AuditPosition, StoredLine>,
}

/// Returns the latest matching entries, the latest first.
pub(super) fn search_entries(connection: &Connection, query: &AuditSearch) -> rusqlite::Result<Vec<StoredLine>> {
    // One transaction gives a consistent snapshot of the index and the rows while the node writes.
    let snapshot = connection.unchecked_transaction()?;
    let mut spans = audit_index::read_spans(&snapshot)?;
    spans.retain(|span| query.limit > 0 && span.may_match(query) && query.before.is_none_or(|id| span.after < id));
    spans.reverse();
    let latest_ms = |span: &RowSpan| span.header.map_or(i64::MAX, |header| header.latest_ms);
    if query.by_time {
        spans.sort_by_key(|span| Reverse(latest_ms(span)));
    }
    let mut search =
        TableSearch { connection: &snapshot, query, terms: SearchTerms::from_query(query), found: BTreeMap::new() };
    for span in spans {
        if search.is_too_old(latest_ms(&span)) {
            break;
        }
        if search.may_match(&span)? {
            search.scan_span(&span)?;
        }
    }
    Ok(search.found.into_values().rev().collect())
}

impl TableSearch<'_> {
    /// Whether the result is full, and a further row with this time cannot enter it.
    fn is_too_old(&self, time_ms: i64) -> bool {
        let is_older = || self.found.first_key_value().is_some_and(|(oldest, _)| time_ms < oldest.time_ms);
        self.found.len() >= self.query.limit && (!self.query.by_time || is_older())
    }

    fn may_match(&self, span: &RowSpan) -> rusqlite::Result<bool> {
        if span.header.is_none() || self.terms.is_empty() {
            return Ok(true);
        }
        let mut select = self.connection.prepare_cached("SELECT block_filter FROM audit WHERE id = ?1")?;
        select.query_row([span.last], |row| {
            Ok(self.terms.may_be_in_block(row.get_ref(0)?.as_bytes().unwrap_or_default()))
        })
    }

    fn scan_span(&mut self, span: &RowSpan) -> rusqlite::Result<()> {
        let (connection, query) = (self.connection, self.query);
        let is_of_peers = matches!(query.authors, OriginFilter::Others(_));
        let hides_covered = is_of_peers && !query.actor.as_deref().is_some_and(|actor| actor.starts_with("node "));
        let mut select = connection
            .prepare_cached("SELECT id, at_ms, line FROM audit WHERE id > ?1 AND id <= ?2 ORDER BY id DESC")?;
        let mut rows = select.query([span.after, query.before.map_or(span.last, |id| span.last.min(id - 1))])?;
        while !self.is_too_old(i64::MAX)
            && let Some(row) = rows.next()?
        {
            let (id, at_ms): (i64, i64) = (row.get(0)?, row.get(1)?);
            let is_in_range = (query.since_ms..=query.until_ms.unwrap_or(i64::MAX)).contains(&at_ms);
            let json = row.get_ref(2)?.as_bytes()?;
            // The time of a peer's change is known only after parsing.
            let may_be_in_time = is_of_peers || (is_in_range && !self.is_too_old(at_ms));
            if !may_be_in_time || !self.terms.may_be_in_line(json) {
                continue;
            }
            let line = SearchableEntry::parse(json);
            if !line.matches(at_ms, query) || (hides_covered && has_replicated_counterpart(connection, id, &line)?) {
                continue;
            }
            let position = match query.by_time {
                true => AuditPosition::new(line.time_ms(at_ms, query), line.entry_id.as_deref(), id),
                false => AuditPosition::new(0, None, id),
            };
            self.found.insert(position, (id, at_ms, json.to_vec()));
            if self.found.len() > query.limit {
                self.found.pop_first();
            }
        }
        Ok(())
    }
}

/// Whether an entry is the receipt of a change that has a replicated entry.
fn has_replicated_counterpart(
    connection: &Connection,
    id: i64,
    line: &SearchableEntry<'_>,
) -> rusqlite::Result<bool> {
    if line.kind() != AuditEntryKind::Receipt {
        return Ok(false);
    }
    let find = |select: &str, parameter: i64, test: &dyn Fn(SearchableEntry<'_>) -> Option<i64>| {
        let mut select = connection.prepare_cached(select)?;
        let rows =
            select.query_map([parameter], |row| Ok(test(SearchableEntry::parse(row.get_ref(0)?.as_bytes()?))))?;
        rows.filter_map(Result::transpose).next().transpose()
    };
    let written_ms = match line.written_ms {
        // A receipt that only counts further changes belongs to the receipts before it.
        None => find("SELECT line FROM audit WHERE id < ?1 ORDER BY id DESC LIMIT 100", id, &|other| {
            other.written_ms.filter(|_| other.node == line.node)
        })?,
        known => known,
    };
    let Some(written_ms) = written_ms else { return Ok(false) };
    let select = "SELECT line FROM audit WHERE at_ms = ?1 AND entry_id IS NOT NULL";
    Ok(find(select, written_ms, &|other| (other.origin == line.node).then_some(written_ms))?.is_some())
}
