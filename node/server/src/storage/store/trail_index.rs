//! A skip index over the audit trail, so that a search reads only the blocks of lines that may match.
//!
//! A block is summarized when a search first comes to it, and lines never change. So writing a line costs nothing here, and
//! the database stays as older builds know it. The summaries of a full trail take 8 MiB.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{DefaultHasher, Hasher};

use rusqlite::Connection;

use super::trail_line::SearchedLine;
use crate::runtime::ports::{Authors, Past};

/// The number of lines in a block. Each block begins at a multiple of it.
pub(super) const BLOCK_LINES: i64 = 128;
/// The size of a block's Bloom filter, in words of 64 bits.
const FILTER_WORDS: usize = 256;
/// The lengths of the n-grams of subjects, in bytes. Short ones serve short names. Long ones tell numbered names apart.
const GRAM_BYTES: [usize; 2] = [3, 7];

/// The summaries of full blocks, each by the number of its first line.
#[derive(Default)]
pub(super) struct TrailIndex(BTreeMap<i64, BlockSummary>);

struct BlockSummary {
    /// Holds each actor, and the n-grams of the names that the lines are about.
    filter: BloomFilter,
    earliest_ms: i64,
    latest_ms: i64,
    has_own_lines: bool,
    has_lines_of_peers: bool,
    has_failures: bool,
}

struct BloomFilter(Box<[u64; FILTER_WORDS]>);

impl TrailIndex {
    /// Drops the summaries of blocks that end before this line, since the trail has dropped their lines.
    pub(super) fn forget_before(&mut self, first: i64) {
        self.0 = self.0.split_off(&(first / BLOCK_LINES * BLOCK_LINES));
    }

    /// Returns false only if no line of the full block that begins at `start` matches.
    pub(super) fn may_match(&mut self, connection: &Connection, start: i64, past: &Past) -> rusqlite::Result<bool> {
        let summary = match self.0.entry(start) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(BlockSummary::read(connection, start)?),
        };
        Ok(summary.may_match(past))
    }
}

impl BlockSummary {
    fn read(connection: &Connection, start: i64) -> rusqlite::Result<BlockSummary> {
        let mut summary = BlockSummary {
            filter: BloomFilter(Box::new([0; FILTER_WORDS])),
            earliest_ms: i64::MAX,
            latest_ms: i64::MIN,
            has_own_lines: false,
            has_lines_of_peers: false,
            has_failures: false,
        };
        let mut statement = connection.prepare_cached("SELECT at_ms, line FROM audit WHERE id >= ?1 AND id < ?2")?;
        let mut rows = statement.query([start, start + BLOCK_LINES])?;
        while let Some(row) = rows.next()? {
            summary.add(row.get(0)?, &SearchedLine::parse(row.get_ref(1)?.as_bytes()?));
        }
        Ok(summary)
    }

    fn add(&mut self, at_ms: i64, line: &SearchedLine<'_>) {
        self.earliest_ms = self.earliest_ms.min(at_ms);
        self.latest_ms = self.latest_ms.max(at_ms);
        self.has_own_lines |= line.node.is_none();
        self.has_lines_of_peers |= line.node.is_some();
        self.has_failures |= line.is_failure();
        self.filter.insert(line.actor.as_bytes());
        line.topics().flat_map(grams).for_each(|gram| self.filter.insert(gram));
    }

    fn may_match(&self, past: &Past) -> bool {
        let Past { before: _, since_ms, until_ms, actor, subject, also, acting, proven, failures, authors, limit: _ } =
            past;
        let in_subject = |text: &str| grams(text).all(|gram| self.filter.may_contain(gram));
        let is_early_enough = until_ms.is_none_or(|until| self.earliest_ms <= until);
        let has_authors = match authors {
            Authors::All => is_early_enough,
            Authors::This => is_early_enough && self.has_own_lines,
            // For these lines `until_ms` means the time at their author, which the summary does not hold.
            Authors::Others(_) => self.has_lines_of_peers,
        };
        let has_actor =
            |actor: &str| self.filter.may_contain(actor.as_bytes()) || proven.as_deref().is_some_and(in_subject);
        has_authors
            && (!failures || self.has_failures)
            && self.latest_ms >= *since_ms
            && actor.as_deref().is_none_or(has_actor)
            && (subject.is_none()
                || subject.iter().chain(also).any(|text| in_subject(text))
                || acting.as_ref().is_some_and(|actor| self.filter.may_contain(actor.as_bytes())))
    }
}

/// The n-grams of a text. A text that is too short has none, so a search for it rules out no block.
fn grams(text: &str) -> impl Iterator<Item = &[u8]> {
    GRAM_BYTES.into_iter().flat_map(|length| text.as_bytes().windows(length))
}

impl BloomFilter {
    fn insert(&mut self, item: &[u8]) {
        let (word, bits) = BloomFilter::place(item);
        self.0[word] |= bits;
    }

    fn may_contain(&self, item: &[u8]) -> bool {
        let (word, bits) = BloomFilter::place(item);
        self.0[word] & bits == bits
    }

    /// The word of an item, and its three bits in that word.
    fn place(item: &[u8]) -> (usize, u64) {
        let mut hasher = DefaultHasher::new();
        hasher.write(item);
        let hash = hasher.finish();
        let bits = [0, 6, 12].into_iter().fold(0, |bits, shift| bits | 1 << (hash >> shift & 63));
        ((hash >> 32) as usize % FILTER_WORDS, bits)
    }
}
