//! Finds a change that one node has stored and another lacks, without using the product's merge.

use symbolon_core::state::{EntryKind, View};
use symbolon_core::time::Wall;

use super::{DAY_MS, MINUTE_MS};
use crate::history::ItemId;
use crate::model::entries::includes;

/// The oldest change to a cell that `theirs` has and `ours` lacks.
pub(super) fn missing_op(ours: &View, theirs: &View) -> Option<ItemId> {
    let known = ours.cells.vector();
    let (author, seq) = theirs.cells.vector().iter().find(|(author, seq)| known.get(*author) < *seq)?;

    let ops = theirs.cells.iter().flat_map(|(_, cell)| cell.ops());
    let oldest = ops.filter(|op| !known.knows(op.dot)).min_by_key(|op| op.hlc);
    // A removal whose tombstone was dropped remains only in the vector.
    Some(ItemId::Op(oldest.map_or(author.dot(seq), |op| op.dot)))
}

/// An expiring entry, such as a revocation, that `ours` lacks and may neither purge nor refuse at this time.
pub(super) fn missing_entry(ours: &View, theirs: &View, wall: Wall) -> Option<ItemId> {
    let current_ms = wall.max(ours.entries.purge_mark()).0 + MINUTE_MS..wall.0 + 365 * DAY_MS;
    theirs.entries.iter().find_map(|(expiry, id, value)| {
        let is_optional = id.kind.is_best_effort() || [EntryKind::LISTED, EntryKind::RETIRED_KEY].contains(&id.kind);
        let is_unknown = ours.entry_kinds() & theirs.entry_kinds() & id.kind.bit() == 0;
        let own = ours.entries.get(id);
        if is_optional
            || is_unknown
            || !current_ms.contains(&expiry.0)
            || own.is_some_and(|own| includes(id.kind, own, value))
        {
            return None;
        }
        Some(ItemId::Entry(*id))
    })
}

/// A version of a peer's node record that `ours` lacks.
pub(super) fn missing_record(ours: &View, theirs: &View) -> Option<ItemId> {
    let mut records = theirs.nodes.values().filter(|record| ours.pinned.contains_key(&record.node));
    let newer = records.find(|record| ours.nodes.get(&record.node).is_none_or(|own| own.version < record.version))?;
    Some(ItemId::Record(newer.node, newer.version))
}

/// Whether `theirs` has any data that it could announce to `ours`, including entries that no guarantee covers.
pub(super) fn may_lack_data(ours: &View, theirs: &View) -> bool {
    !ours.cells.vector().covers(theirs.cells.vector())
        || missing_record(ours, theirs).is_some()
        || theirs.entries.iter().any(|(_, id, value)| ours.entries.get(id) != Some(value))
}
