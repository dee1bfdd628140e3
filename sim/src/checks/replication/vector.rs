//! Checks that a node's state never regresses, even across a crash, as long as the node keeps its disk.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::{NodeId, VersionVector};
use symbolon_core::state::{EntryId, EntryKind, RevocationMark, WriteVector};
use symbolon_core::time::Wall;

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::observation::{DiskContinuity, Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "vector",
    statement: "A node's state never regresses, even across a crash, as long as the node keeps its disk.",
    evidence: Evidence::Mutant("older-record-wins"),
    observer: Some(|_| Box::new(MonotonicityCheck::default())),
    only_in: None,
};

/// Manual: "An entry that expires more than 400 days ahead is rejected; if it is already stored, it is dropped".
const MAX_ENTRY_LIFETIME: Duration = Duration::from_secs(400 * 24 * 3600);

#[derive(Default)]
struct MonotonicityCheck {
    nodes: BTreeMap<usize, ObservedState>,
    verdicts: u64,
}

#[derive(Default)]
struct ObservedState {
    vector: VersionVector,
    purge_mark: Wall,
    /// Whether that mark was ahead of the node's clock.
    was_mark_ahead: bool,
    /// The revocations of all sessions and tokens.
    global_revocations: WriteVector,
    revoked: Vec<(Wall, EntryId)>,
    records: BTreeMap<NodeId, u64>,
}

impl Check for MonotonicityCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let (view, same_records) = match observation {
            Observation::Booted { disk: DiskContinuity::Broken, .. } => {
                self.nodes.remove(&moment.node);
                return Ok(());
            }
            Observation::Booted { view, disk: DiskContinuity::Kept } => (view, false),
            // Records that are shared with the previous view cannot have regressed.
            Observation::Published { before, after, .. } => (after, before.nodes.ptr_eq(&after.nodes)),
            _ => return Ok(()),
        };
        self.verdicts += u64::from(self.nodes.contains_key(&moment.node));
        let previous = self.nodes.entry(moment.node).or_default();
        if !view.cells.vector().covers(&previous.vector) {
            let lost = previous.vector.changes_since(view.cells.vector());
            let lost: Vec<_> = lost.into_iter().map(|(replica, seq)| replica.dot(seq).to_string()).collect();
            bail!("the node lost changes that it had already made visible: {}", lost.join(", "));
        }
        previous.vector = view.cells.vector().clone();
        // When an operator confirms a clock that was far ahead, all sessions and tokens end, and the purge mark may go back.
        let revocations = view.revocations(RevocationMark::Cluster);
        let is_new = std::mem::replace(&mut previous.global_revocations, revocations.clone()) != revocations;
        // A purge mark that is ahead of the node's clock comes from a time when that clock was wrong, and may go back too.
        let latest = view.read.wall.after(moment.plan.gossip.config().max_clock_drift);
        // The previous process may have stored the lower mark, and ended before it could publish it.
        let is_boot = matches!(observation, Observation::Booted { .. });
        let is_ahead = previous.purge_mark > latest || is_boot && previous.was_mark_ahead;
        if view.entries.purge_mark() < previous.purge_mark && !is_new && !is_ahead {
            bail!("the purge mark, the time up to which expired revocations are deleted, moved backward");
        }
        previous.purge_mark = view.entries.purge_mark();
        previous.was_mark_ahead = previous.purge_mark > latest;
        for record in view.nodes.values().filter(|_| !same_records) {
            let known = previous.records.entry(record.node).or_default();
            ensure!(record.version >= *known, "the record of {} reverted to an older version", record.name);
            *known = record.version;
        }
        // Purged entries are forgotten at once: a new entry may replace one, which leaves the number unchanged.
        for (expiry, id) in previous.revoked.extract_if(.., |(_, id)| !view.entries.contains(id)) {
            let is_too_far_ahead = expiry > view.read.wall.after(MAX_ENTRY_LIFETIME);
            ensure!(
                view.entries.is_permanently_expired(expiry) || is_too_far_ahead,
                "the revocation of {id:?} was lost"
            );
        }
        if previous.revoked.len() != view.entries.len() {
            // A device's user code revokes nothing, and is not restored after a fast clock has purged it.
            let revocations = view.entries.iter().filter(|(_, id, _)| id.kind != EntryKind::USER_CODE);
            previous.revoked = revocations.map(|(expiry, id, _)| (expiry, *id)).collect();
        }
        Ok(())
    }
}
