//! Types that describe an entry's position in the audit log, and the range of the log that a node still stores.

/// Orders entries by time. Replicated entries with one timestamp have the same order on every node, so that the pages
/// of a merged search neither skip nor repeat any.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct AuditPosition {
    pub time_ms: i64,
    tie: TieBreaker,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum TieBreaker {
    Replicated(String),
    Local(i64),
}

impl AuditPosition {
    pub fn new(time_ms: i64, entry_id: Option<&str>, id: i64) -> AuditPosition {
        AuditPosition {
            time_ms,
            tie: entry_id.map_or(TieBreaker::Local(id), |entry_id| TieBreaker::Replicated(entry_id.to_owned())),
        }
    }
}

/// How far back a node's audit log reaches. Times are in Unix milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AuditExtent {
    /// The time of the first entry that was ever stored, or 0 if that entry was deleted. `None` if the log is empty.
    pub started_ms: Option<i64>,
    /// Replicated entries before this time were deleted by age.
    pub expired_until_ms: Option<i64>,
    /// Unreplicated entries up to this time may have been evicted.
    pub evicted_until_ms: Option<i64>,
}
