//! Purges expired entries in two steps. A purged entry leaves the replicated state, but stays on this node for
//! [`MAX_CLOCK_CORRECTION`], so that it can be restored if the clock turns out to have been fast.
//!
//! Delaying the purge itself would let a clock that is still in doubt revive expired credentials.

use std::collections::BTreeMap;

use super::Journal;
use crate::config::MAX_CLOCK_CORRECTION;
use crate::replica::Table;
use crate::state::{EntryId, EntryKind, EntryValue};
use crate::time::Wall;
use crate::wire::row;

/// The purged entries whose rows are still on disk.
#[derive(Default)]
pub(crate) struct PurgedEntries {
    /// Each entry's expiry and value.
    pub entries: BTreeMap<EntryId, (Wall, EntryValue)>,
    /// Entries that expire at or before this time cannot be restored.
    pub deleted_until: Wall,
}

impl Journal {
    /// Entries that expire at or before this time cannot be restored.
    pub(crate) fn deleted_until(&self) -> Wall {
        self.purged.deleted_until
    }

    /// Purges the entries that expire at or before `mark`, and deletes those that were purged long enough ago.
    pub(crate) fn purge_entries(&mut self, mark: Wall) {
        if mark <= self.head.entries.purge_mark() {
            return;
        }
        let before = self.head.entries.clone();
        for id in self.head.entries.purge(mark) {
            let entry = before.expiry(&id).zip(before.get(&id).cloned());
            self.purged.entries.extend(entry.map(|entry| (id, entry)));
        }
        let until = mark.before(MAX_CLOCK_CORRECTION);
        self.purged.deleted_until = self.purged.deleted_until.max(until);
        // Unauthenticated devices can request user codes, which revoke nothing.
        let is_over = |id: &EntryId, entry: &mut (Wall, _)| entry.0 <= until || id.kind == EntryKind::USER_CODE;
        for (id, _) in self.purged.entries.extract_if(.., is_over).collect::<Vec<_>>() {
            self.put_row(Table::Expiring, row::entry_key(id), None);
        }
        self.pending.meta_dirty = true;
    }

    /// Lowers the purge mark, and restores the entries above it. Below [`Journal::deleted_until`], the caller must make
    /// up for the deleted revocations.
    pub(crate) fn lower_purge_mark(&mut self, to: Wall) {
        self.head.entries.lower_mark(to);
        self.purged.deleted_until = self.purged.deleted_until.min(to);
        for (id, (expiry, value)) in self.purged.entries.extract_if(.., |_, entry| entry.0 > to).collect::<Vec<_>>() {
            self.add_entry(expiry, id, value, false);
        }
        self.pending.meta_dirty = true;
    }
}
