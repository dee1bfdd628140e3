//! The state of a node never goes back, not even over a crash, as long as the node keeps its disk.

use std::collections::BTreeMap;

use symbolon_core::crdt::{NodeId, VersionVector};
use symbolon_core::state::{EntryId, EntryKind, EntryValue, Subject};
use symbolon_core::time::Wall;

use super::{Check, Continuity, Kinds, Moment, Observation, Result, bail, ensure};

#[derive(Default)]
pub(super) struct Vector {
    nodes: BTreeMap<usize, Held>,
}

#[derive(Default)]
struct Held {
    vector: VersionVector,
    mark: Wall,
    /// The cutoff that ended all sessions and tokens of everybody, if there was one.
    vouched: Option<EntryValue>,
    revoked: Vec<(Wall, EntryId)>,
    records: BTreeMap<NodeId, u64>,
}

impl Check for Vector {
    fn watches(&self) -> Kinds {
        Kinds::BOOTED | Kinds::PUBLISHED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let (view, same_records) = match observation {
            Observation::Booted { disk: Continuity::Broken, .. } => {
                self.nodes.remove(&moment.node);
                return Ok(());
            }
            Observation::Booted { view, disk: Continuity::Kept } => (view, false),
            // If the records are the same object as in the last view, none of them went back.
            Observation::Published { before, after, .. } => (after, before.nodes.ptr_eq(&after.nodes)),
            _ => return Ok(()),
        };
        let held = self.nodes.entry(moment.node).or_default();
        if !view.cells.vector().covers(&held.vector) {
            let lost = held.vector.changes_since(view.cells.vector());
            let lost: Vec<_> = lost.into_iter().map(|(replica, seq)| replica.dot(seq).to_string()).collect();
            bail!("published changes were lost: {}", lost.join(", "));
        }
        held.vector = view.cells.vector().clone();
        // When an operator confirms a clock that was far ahead, all sessions and tokens end, and the purge mark may go back.
        let vouched = view.entries.get(&Subject::Everybody.entry()).cloned();
        let is_new = std::mem::replace(&mut held.vouched, vouched.clone()) != vouched;
        // A purge mark that is ahead of the node's clock comes from a time when that clock was wrong, and may go back too.
        let latest = view.read.wall.after(moment.plan.gossip.config().max_clock_drift);
        if view.entries.mark() < held.mark && !is_new && held.mark <= latest {
            bail!("the purge mark moved backward");
        }
        held.mark = view.entries.mark();
        for record in view.nodes.values().filter(|_| !same_records) {
            let known = held.records.entry(record.node).or_default();
            ensure!(record.version >= *known, "the record of {} reverted to an older version", record.name);
            *known = record.version;
        }
        let is_gone = |(expiry, id): &&(Wall, EntryId)| {
            !view.entries.contains(id) && !view.entries.is_expired_for_ever(*expiry)
        };
        if let Some((_, id)) = held.revoked.iter().find(is_gone) {
            bail!("the revocation of {id:?} was lost");
        }
        if held.revoked.len() != view.entries.len() {
            // A build may drop entries of kinds that it does not support, so only supported kinds have to stay.
            // A device's user code revokes nothing, and is not restored after a fast clock has purged it.
            let known = EntryKind::known(&view.config) & !EntryKind::USER_CODE.bit();
            let known = view.entries.iter().filter(|(_, id, _)| id.kind.bit() & known != 0);
            held.revoked = known.map(|(expiry, id, _)| (expiry, *id)).collect();
        }
        Ok(())
    }
}
