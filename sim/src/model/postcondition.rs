//! States what a successful response promises to be stored, and compares that with the rows of a simulated disk. It
//! does not matter which request wrote the data: a repeated request promises as much as the first one.

use anyhow::{Result, ensure};
use symbolon_core::crdt::{ArrivalCursor, Dot, MAX_SEQ, ReplicaId};
use symbolon_core::replica::Table;
use symbolon_core::request::Change;
use symbolon_core::state::{EntryId, EntryKind, EntryValue, View};
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;
use symbolon_core::wire::row;

use super::entries::includes;

/// Nodes may discard these before they expire.
pub(crate) const DISCARDABLE_KINDS: [EntryKind; 3] =
    [EntryKind::LISTED, EntryKind::RETIRED_KEY, EntryKind::STATEMENT];

/// The writes and expiring entries that a disk must contain.
#[derive(Default)]
pub struct Postcondition {
    writes: Vec<Dot>,
    entries: Vec<RequiredEntry>,
}

struct RequiredEntry {
    id: EntryId,
    value: EntryValue,
    expiry: Wall,
    /// The write of a revocation mark, which replaces the entry beyond its owner's quota.
    substitute: Option<Dot>,
}

impl Postcondition {
    /// Requires all writes in a state, and the entries that it has gained since `cursor`.
    pub fn of_state(state: &View, mut cursor: ArrivalCursor) -> Postcondition {
        let mut entries = Vec::new();
        while cursor < state.entries.arrivals_end() {
            let (arrivals, next) = state.entries.arrivals_since(cursor);
            entries.extend(arrivals.into_iter().map(|(expiry, id, value)| RequiredEntry::new(id, value, expiry)));
            cursor = next;
        }

        let writes = state.cells.vector().iter().map(|(replica, seq)| replica.dot(seq)).collect();
        Postcondition { writes, entries }
    }

    /// Requires the changes that a request decided on `state`, including those that the state already had.
    pub fn of_changes(state: &View, changes: &[Change]) -> Postcondition {
        let own = own_replica(state);
        let next_write = own.dot(state.cells.vector().get(own) + 1);

        let mut required = Postcondition::default();
        for change in changes {
            match change {
                Change::Put(..) => required.writes.push(next_write),
                Change::Remove(id) => match state.cells.get(id) {
                    Some(cell) if cell.is_live() => required.writes.push(next_write),
                    Some(tombstone) => required.writes.extend(tombstone.context()),
                    None => {}
                },
                Change::Invalidate { entry, expiry, owner } => required.entries.push(RequiredEntry {
                    substitute: owner.as_ref().map(|_| next_write),
                    ..RequiredEntry::new(*entry, EntryValue::default(), *expiry)
                }),
                Change::InsertEntry { entry, value, expiry, .. } => {
                    required.entries.push(RequiredEntry::new(*entry, value.clone(), *expiry));
                }
                _ => {}
            }
        }
        required.writes.dedup();
        required
    }

    /// Checks a disk. `now` is the time on its node, or `None` if a wrong clock may have expired any entry. A row that
    /// cannot be read was damaged after it had been stored, so it counts as present.
    ///
    /// # Errors
    /// Names the first write or entry that is missing.
    pub fn check(&self, disk: &Disk, now: Option<Wall>) -> Result<()> {
        for write in self.writes.iter().filter(|write| write.seq > 0) {
            ensure!(has_write(disk, *write), "the write {write}");
        }

        for entry in &self.entries {
            let is_required =
                now.is_some_and(|now| now < entry.expiry) && !DISCARDABLE_KINDS.contains(&entry.id.kind);
            ensure!(!is_required || entry.is_stored(disk), "the entry {:?}", entry.id);
        }
        Ok(())
    }
}

impl RequiredEntry {
    fn new(id: EntryId, value: EntryValue, expiry: Wall) -> RequiredEntry {
        RequiredEntry { id, value, expiry, substitute: None }
    }

    fn is_stored(&self, disk: &Disk) -> bool {
        let key = row::entry_key(self.id);
        disk.get(&(Table::Expiring, key.clone())).is_some_and(|bytes| {
            row::read_entry(&key, bytes).ok().is_none_or(|(kind, _, _, stored)| includes(kind, &stored, &self.value))
        }) || self.substitute.is_some_and(|write| has_write(disk, write))
    }
}

fn has_write(disk: &Disk, write: Dot) -> bool {
    let mark = disk.get(&(Table::Marks, row::mark_key(write.replica)));
    mark.is_some_and(|mark| row::read_mark(mark).ok().is_none_or(|(seq, _)| seq >= write.seq))
        || is_closed(disk, write.replica)
}

/// Whether a later incarnation of the same node is closed. Its row replaces those of all earlier incarnations.
fn is_closed(disk: &Disk, replica: ReplicaId) -> bool {
    let mut marks = disk.iter().filter(|((table, _), _)| *table == Table::Marks);
    marks.any(|((_, key), mark)| {
        row::read_mark_key(key).is_ok_and(|later| later.node == replica.node && later > replica)
            && row::read_mark(mark).ok().is_none_or(|(seq, _)| seq == MAX_SEQ)
    })
}

fn own_replica(state: &View) -> ReplicaId {
    ReplicaId { node: state.identity.node, incarnation: state.identity.incarnation }
}
