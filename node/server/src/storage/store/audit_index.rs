//! Speeds up audit log searches with a skip index, which summarizes blocks of rows, and evicts old rows.
//!
//! Consecutive rows form a block, whose last row stores a header and a Bloom filter. New rows get IDs above that row's,
//! and deleting it deletes the summary. A summary therefore never misses a row, whichever build writes to the table.
//! Rows without a summary are searched one by one until [`maintain_index`] reaches them.
//!
//! Searches match substrings, which a B-tree cannot serve, and every sign-in would pay for a full-text index. This
//! index needs no table or resident memory. It is slowest for two common terms that never occur in the same entry.

use rusqlite::Connection;
use symbolon_base::ports::{AuditEntryKind, AuditSearch, OriginFilter, SearchableEntry};

use super::audit_filter::FilterBuilder;

/// A block with another version is summarized again.
const VERSION: i64 = 3;
/// The size of a full block. Each row counts as at least [`MIN_ROW_BYTES`], so a block has at most 256 rows.
const BLOCK_BYTES: i64 = 256 << 10;
const MIN_ROW_BYTES: i64 = 1 << 10;
/// The maximum number of blocks that one call of [`maintain_index`] summarizes, and that it evicts from for each
/// kind.
const MAX_BLOCKS_PER_PASS: usize = 16;

// The flags of a header, for the entries that its block contains.
const HAS_OWN_ENTRY: i64 = 1;
const HAS_FAILURE: i64 = 2;
const HAS_MARKER: i64 = 4;
const HAS_RENAME: i64 = 8;

/// The rows with IDs above `after`, up to and including `last`.
#[derive(Clone, Copy)]
pub(super) struct RowSpan {
    pub(super) after: i64,
    pub(super) last: i64,
    /// `None` if the rows have no summary.
    pub(super) header: Option<BlockHeader>,
}

#[derive(Clone, Copy)]
pub(super) struct BlockHeader {
    after: i64,
    earliest_ms: i64,
    pub(super) latest_ms: i64,
    flags: i64,
    bytes: i64,
    /// The number of rows of each [`AuditEntryKind`].
    counts: [i64; 4],
}

impl RowSpan {
    pub(super) fn count(&self, kind: AuditEntryKind) -> i64 {
        self.header.map_or(0, |header| header.counts[kind as usize])
    }

    /// Returns false only if none of the rows matches.
    pub(super) fn may_match(&self, query: &AuditSearch) -> bool {
        let Some(BlockHeader { earliest_ms, latest_ms, flags, .. }) = self.header else { return true };
        let has_replicated = self.count(AuditEntryKind::Replicated) > 0;
        let has_authors = match query.authors {
            OriginFilter::All => true,
            OriginFilter::This => flags & HAS_OWN_ENTRY != 0 || (query.replicated && has_replicated),
            OriginFilter::Others(_) => {
                self.count(AuditEntryKind::Receipt) > 0 || (!query.replicated && has_replicated)
            }
        };
        let required =
            [(query.failures, HAS_FAILURE), (query.markers, HAS_MARKER), (query.alias.is_some(), HAS_RENAME)];
        has_authors
            && required.into_iter().all(|(is_required, flag)| !is_required || flags & flag != 0)
            && latest_ms >= query.since_ms
            && query.until_ms.is_none_or(|until| earliest_ms <= until)
    }

    /// Passes the ID, time and JSON of each row to `take`, from the lowest ID, until it returns false.
    pub(super) fn for_each_row(
        &self,
        connection: &Connection,
        mut take: impl FnMut(i64, i64, &[u8]) -> bool,
    ) -> rusqlite::Result<()> {
        let mut select =
            connection.prepare_cached("SELECT id, at_ms, line FROM audit WHERE id > ?1 AND id <= ?2 ORDER BY id")?;
        let mut rows = select.query([self.after, self.last])?;
        while let Some(row) = rows.next()? {
            if !take(row.get(0)?, row.get(1)?, row.get_ref(2)?.as_bytes().unwrap_or_default()) {
                break;
            }
        }
        Ok(())
    }
}

impl BlockHeader {
    fn add_entry(&mut self, at_ms: i64, line: &SearchableEntry<'_>, bytes: usize) {
        // A search may use either the time of storage or that of the original write, so the range covers both.
        let written_ms = line.written_ms.unwrap_or(at_ms);
        self.earliest_ms = self.earliest_ms.min(at_ms).min(written_ms);
        self.latest_ms = self.latest_ms.max(at_ms).max(written_ms);
        self.flags |= HAS_OWN_ENTRY * i64::from(line.node.is_none())
            + HAS_FAILURE * i64::from(line.is_failure())
            + HAS_MARKER * i64::from(line.is_marker())
            + HAS_RENAME * i64::from(line.renames().next().is_some());
        self.bytes += MIN_ROW_BYTES.max(bytes as i64);
        self.counts[line.kind() as usize] += 1;
    }

    fn encode(&self) -> Vec<u8> {
        let fields = [VERSION, self.after, self.earliest_ms, self.latest_ms, self.flags, self.bytes];
        let checksum = fields.into_iter().chain(self.counts).fold(0, i64::wrapping_sub);
        fields.into_iter().chain(self.counts).chain([checksum]).flat_map(i64::to_le_bytes).collect()
    }

    fn decode(encoded: &[u8]) -> Option<BlockHeader> {
        let fields = <[[u8; 8]; 11]>::try_from(encoded.as_chunks::<8>().0).ok()?.map(i64::from_le_bytes);
        let [version, after, earliest_ms, latest_ms, flags, bytes, counts @ .., _] = fields;
        // A damaged count could evict rows that are still within the limit.
        let is_valid = version == VERSION && fields.into_iter().fold(0, i64::wrapping_add) == 0;
        is_valid.then_some(BlockHeader { after, earliest_ms, latest_ms, flags, bytes, counts })
    }
}

/// Divides all IDs into ascending spans. The last one has no summary and no upper bound.
pub(super) fn read_spans(connection: &Connection) -> rusqlite::Result<Vec<RowSpan>> {
    let mut select = connection.prepare_cached(
        "SELECT id, block_header FROM audit INDEXED BY audit_blocks WHERE block_header IS NOT NULL ORDER BY id",
    )?;
    let (mut rows, mut spans, mut after) = (select.query([])?, Vec::new(), 0);
    while let Some(row) = rows.next()? {
        // An outdated or damaged header counts as missing, so its rows are scanned and summarized again.
        let Some(header) = row.get_ref(1)?.as_bytes().ok().and_then(BlockHeader::decode) else { continue };
        if header.after > after {
            spans.push(RowSpan { after, last: header.after, header: None });
        }
        let last = row.get(0)?;
        spans.push(RowSpan { after: after.max(header.after), last, header: Some(header) });
        after = last;
    }
    spans.push(RowSpan { after, last: i64::MAX, header: None });
    Ok(spans)
}

/// Evicts the oldest rows of each kind that has more than `max_rows`, and summarizes the rows without a summary. It
/// does a bounded amount of work, and returns true if more may remain.
pub(super) fn maintain_index(connection: &Connection, max_rows: i64) -> rusqlite::Result<bool> {
    let mut spans = read_spans(connection)?;
    // An eviction clears its block's summary, but the block's rows of other kinds are still the oldest of theirs.
    let summaries = spans.clone();
    // Replicated entries are deleted by age instead.
    for kind in [AuditEntryKind::Routine, AuditEntryKind::Change, AuditEntryKind::Receipt] {
        let counts = summaries.iter().map(|span| span.count(kind));
        let mut excess = counts.clone().sum::<i64>() - max_rows;
        for (span, count) in spans.iter_mut().zip(counts).filter(|(_, count)| *count > 0).take(MAX_BLOCKS_PER_PASS) {
            excess -= count;
            if excess < 0 {
                break;
            }
            evict_rows(connection, span, kind)?;
        }
    }
    spans.dedup_by(|next, span| {
        let is_joined = span.header.is_none() && next.header.is_none();
        span.last = if is_joined { next.last } else { span.last };
        is_joined
    });
    let mut budget = MAX_BLOCKS_PER_PASS;
    for (index, mut span) in spans.iter().copied().enumerate().filter(|(_, span)| span.header.is_none()) {
        // The rows that survive an eviction join the previous block, so that blocks do not become small and many.
        if let Some(previous) = spans[..index].last().filter(|_| span.last < i64::MAX)
            && previous.header.is_some_and(|header| header.bytes < BLOCK_BYTES / 2)
        {
            clear_summary(connection, previous.last)?;
            span.after = previous.after;
        }
        while let Some(last) = summarize_block(connection, span)? {
            (span.after, budget) = (last, budget - 1);
            if budget == 0 {
                return Ok(true);
            }
        }
        // The remaining IDs have no rows, so the next block can cover them.
        if let Some(&RowSpan { last, header: Some(header), .. }) = spans.get(index + 1) {
            let header = BlockHeader { after: span.after, ..header }.encode();
            connection.execute("UPDATE audit SET block_header = ?2 WHERE id = ?1", (last, header))?;
        }
    }
    Ok(false)
}

fn evict_rows(connection: &Connection, span: &mut RowSpan, kind: AuditEntryKind) -> rusqlite::Result<()> {
    let mut ids = Vec::new();
    span.for_each_row(connection, |id, _, json| {
        ids.extend((SearchableEntry::parse(json).kind() == kind).then_some(id));
        true
    })?;
    let mut delete = connection.prepare("DELETE FROM audit WHERE id = ?1 AND entry_id IS NULL")?;
    for id in ids {
        delete.execute([id])?;
    }
    span.header = None;
    clear_summary(connection, span.last)
}

fn clear_summary(connection: &Connection, id: i64) -> rusqlite::Result<()> {
    connection.execute("UPDATE audit SET block_header = NULL, block_filter = NULL WHERE id = ?1", [id]).map(drop)
}

/// Summarizes the first block of a span, and returns its last ID. The table's newest rows wait until they fill a block.
fn summarize_block(connection: &Connection, span: RowSpan) -> rusqlite::Result<Option<i64>> {
    let mut header = BlockHeader {
        after: span.after,
        earliest_ms: i64::MAX,
        latest_ms: i64::MIN,
        flags: 0,
        bytes: 0,
        counts: [0; 4],
    };
    let (mut filter, mut last) = (FilterBuilder::new(), None);
    span.for_each_row(connection, |id, at_ms, json| {
        let line = SearchableEntry::parse(json);
        header.add_entry(at_ms, &line, json.len());
        filter.add_entry(&line);
        last = Some(id);
        header.bytes < BLOCK_BYTES
    })?;
    let Some(last) = last.filter(|_| header.bytes >= BLOCK_BYTES || span.last < i64::MAX) else { return Ok(None) };
    let update = "UPDATE audit SET block_header = ?2, block_filter = ?3 WHERE id = ?1";
    connection.execute(update, (last, header.encode(), filter.finish()))?;
    Ok(Some(last))
}
