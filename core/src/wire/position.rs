//! The position of a database in its node's history of writes. Copies of it are kept outside the database, where a
//! later one proves that the database was rolled back.

use std::fmt;

use super::row::{self, MetaRow};
use crate::crdt::{Digest, Incarnation};

const HEADER: &str = "symbolon-position-v1";
/// A node continues above every position that it reads, so a greater incarnation would use up the remaining ones.
const MAX_INCARNATION: u64 = u64::MAX / 2;

/// Identifies one write of a node. Every later write has a greater position, whatever the clock does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WritePosition {
    /// The incarnation that made the write.
    pub incarnation: Incarnation,
    /// The sequence number of the write in its process; 0 if an older build made it.
    pub sequence: u64,
}

impl WritePosition {
    pub(crate) fn of(meta: &MetaRow) -> WritePosition {
        WritePosition { incarnation: meta.incarnation, sequence: meta.write_sequence }
    }

    /// The position in the value of a meta row.
    pub fn from_meta_row(value: &[u8]) -> Option<WritePosition> {
        row::read_meta(value).ok().as_ref().map(WritePosition::of)
    }

    /// Parses the text form. Returns `None` if it is damaged.
    pub fn parse(text: &str) -> Option<WritePosition> {
        let mut numbers = text.split(' ').skip(1).map(|number| number.parse().ok());
        let position = WritePosition { incarnation: Incarnation(numbers.next()??), sequence: numbers.next()?? };
        (position.incarnation.0 <= MAX_INCARNATION && position.to_string() == text.trim_end()).then_some(position)
    }
}

/// The text has a constant length and a checksum, so that a file can be overwritten in place without a sync.
impl fmt::Display for WritePosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{HEADER} {:020} {:020}", self.incarnation.0, self.sequence);
        write!(f, "{text} {:032x}", u128::from_be_bytes(Digest::of(text.as_bytes()).0))
    }
}
