//! The latest replicated audit entries of this process, which gossip sends together with their changes.

use std::sync::Arc;

use imbl::OrdMap;

use crate::time::Wall;

/// A peer that is further behind receives the older entries from disk.
const MAX_BYTES: usize = 1 << 20;

/// An encoded audit entry and its time.
pub type TimedAuditEntry = (Wall, Arc<[u8]>);

/// Entries by sequence number, from 1.
#[derive(Clone, Debug, Default)]
pub struct RecentAuditEntries {
    entries: OrdMap<u64, TimedAuditEntry>,
    bytes: usize,
    last_number: u64,
}

impl RecentAuditEntries {
    pub(crate) fn push(&mut self, at: Wall, line: &[u8]) {
        (self.last_number, self.bytes) = (self.last_number + 1, self.bytes + line.len());
        self.entries.insert(self.last_number, (at, line.into()));
        while self.bytes > MAX_BYTES
            && let Some((_, oldest)) = self.entries.remove(&(self.last_number + 1 - self.entries.len() as u64))
        {
            self.bytes -= oldest.len();
        }
    }

    /// The number of the latest entry, or 0.
    pub(crate) fn last_number(&self) -> u64 {
        self.last_number
    }

    pub(crate) fn entries_after(&self, number: u64) -> impl Iterator<Item = (&u64, &TimedAuditEntry)> {
        self.entries.range(number.saturating_add(1)..)
    }
}
