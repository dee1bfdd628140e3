//! Checks that a node keeps each revocation and deletion for as long as it is needed. Other checks accept a node's
//! purge mark as the reason for a missing entry, so this one verifies the mark.
//!
//! * A node purges only what has expired by a clock that a majority of the members may have confirmed.
//! * A revocation never becomes weaker or shorter.
//! * After a fast clock, a node has the purged revocations again, or revokes everything, or awaits a peer.
//! * A deletion marker stays until every peer has it, and the node has what those peers wrote without it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use symbolon_core::crdt::{Dot, NodeId, VersionVector};
use symbolon_core::state::{CellId, EntryId, EntryKind, RevocationMark, View};
use symbolon_core::time::Wall;

use crate::checks::{Check, Evidence, Invariant, KindSet, Samples};
use crate::model::{Batch, entries, has_deletion_marker, names};
use crate::observation::{DiskContinuity, Moment, Observation, own_replica};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "retention",
    statement: "A node keeps a revocation until it has expired, and a deletion until every peer has it.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(RetentionCheck::default())),
    only_in: None,
};

/// The kinds of expiring entries that revoke credentials. They replicate outside the version vector.
pub(super) const REVOCATIONS: [EntryKind; 3] = [EntryKind::TOKEN, EntryKind::SESSION, EntryKind::REDEMPTION];

/// Manual: "An entry that expires more than 400 days ahead is rejected; if it is already stored, it is dropped".
const MAX_ENTRY_LIFETIME: Duration = Duration::from_secs(400 * 24 * 3600);

#[derive(Default)]
struct RetentionCheck {
    nodes: BTreeMap<usize, NodeState>,
    /// Every version vector that each node has had.
    vectors: BTreeMap<NodeId, Vec<VersionVector>>,
    samples: Samples,
}

struct NodeState {
    view: Arc<View>,
    at_ms: u64,
    /// The revocations that the node has purged, with their expiry.
    purged: BTreeMap<EntryId, Wall>,
    /// The deletion markers that the node's pending writes remove.
    removed_markers: Vec<RemovedMarker>,
}

struct RemovedMarker {
    key: CellId,
    dots: Vec<Dot>,
    removal: Dot,
}

/// Whether this time has passed by the node's clock, which now reads `wall`, and a majority may have confirmed that.
pub(crate) fn may_be_confirmed(moment: Moment<'_>, view: &View, wall: Wall, time: Wall) -> bool {
    let conditions = moment.conditions;
    if time.0 > wall.0.max(conditions.highest_wall_ms(moment.node)) {
        return false;
    }

    // Clocks within the allowed drift confirm each other, so a correct one confirms a time that is slightly ahead.
    let calendar = Wall(conditions.calendar_ms(moment.at_ms));
    if time <= calendar.after(view.config.gossip.max_clock_drift * 2) {
        return true;
    }

    let may_confirm = |peer: &usize| {
        *peer != moment.node
            && (conditions.periods(*peer).had_wrong_clock() || conditions.periods(*peer).hostile.has_occurred())
    };
    let votes = 1 + (0..moment.plan.nodes.len()).filter(may_confirm).count();
    votes * 2 > view.pinned.len() + 1
}

impl RetentionCheck {
    fn record_vector(&mut self, view: &View) {
        let vectors = self.vectors.entry(view.identity.node).or_default();
        if vectors.last() != Some(view.cells.vector()) {
            vectors.push(view.cells.vector().clone());
        }
    }

    fn on_boot(&mut self, moment: Moment<'_>, view: &Arc<View>, disk: DiskContinuity) -> Result<()> {
        self.record_vector(view);

        let Some(mut state) = self.nodes.remove(&moment.node).filter(|_| disk == DiskContinuity::Kept) else {
            let state = NodeState {
                view: view.clone(),
                at_ms: moment.at_ms,
                purged: BTreeMap::new(),
                removed_markers: Vec::new(),
            };
            self.nodes.insert(moment.node, state);
            return Ok(());
        };

        // The disk may have several writes that were never published, among them a purge and its reversal.
        let has_clock_fault = moment.conditions.periods(moment.node).clock_fault.was_active_since(state.at_ms);
        if self.samples.judges([("clock fault", has_clock_fault)]) {
            view.entries.iter().try_for_each(|(_, id, _)| check_monotonic(&state.view, view, id))?;
        }

        state.removed_markers.clear();
        state.advance(moment, view)?;
        self.nodes.insert(moment.node, state);
        Ok(())
    }

    fn on_publish(&mut self, moment: Moment<'_>, view: &Arc<View>, wall: Wall) -> Result<()> {
        self.record_vector(view);
        let Some(mut state) = self.nodes.remove(&moment.node) else { return Ok(()) };

        self.check_purge_mark(moment, &state.view, view, wall)?;
        self.check_changed_entries(&state.view, view)?;
        for marker in state.removed_markers.extract_if(.., |marker| view.cells.vector().knows(marker.removal)) {
            self.check_removed_marker(moment, view, &marker)?;
        }

        state.advance(moment, view)?;
        self.nodes.insert(moment.node, state);
        Ok(())
    }

    fn check_purge_mark(&mut self, moment: Moment<'_>, before: &View, after: &View, wall: Wall) -> Result<()> {
        let mark = after.entries.purge_mark();
        if mark <= before.entries.purge_mark() {
            return Ok(());
        }
        self.samples.add_verdict();

        ensure!(
            may_be_confirmed(moment, after, wall, mark),
            "{} purged revocations that have not expired by a clock that a majority can have confirmed",
            moment.name()
        );
        Ok(())
    }

    fn check_changed_entries(&mut self, before: &View, after: &View) -> Result<()> {
        if before.entries.arrivals_end() == after.entries.arrivals_end() {
            return Ok(());
        }
        let (changed, _) = after.entries.arrivals_since(before.entries.arrivals_end());

        for (_, id, _) in changed.iter().filter(|(_, id, _)| REVOCATIONS.contains(&id.kind)) {
            self.samples.add_verdict();
            check_monotonic(before, after, id)?;
        }
        Ok(())
    }

    fn check_removed_marker(&mut self, moment: Moment<'_>, view: &View, marker: &RemovedMarker) -> Result<()> {
        if !self.samples.judges([("hostile member", moment.conditions.has_occurred(|it| it.hostile))]) {
            return Ok(());
        }

        for peer in view.pinned.keys() {
            let is_settled = |vector: &VersionVector| {
                let mut own_changes = vector.iter().filter(|(replica, _)| replica.node == *peer);
                marker.dots.iter().all(|dot| vector.knows(*dot))
                    && own_changes.all(|(replica, seq)| view.cells.vector().get(replica) >= seq)
            };
            ensure!(
                self.vectors.get(peer).is_some_and(|vectors| vectors.iter().any(is_settled)),
                "{} dropped the deletion marker of {}, although an edit on {peer} can still bring it back",
                moment.name(),
                names::describe_cell(&marker.key)
            );
        }
        Ok(())
    }
}

/// Checks that a revocation which both views have is at least as strong and as lasting in the later one.
fn check_monotonic(before: &View, after: &View, id: &EntryId) -> Result<()> {
    let read = |view: &View| view.entries.expiry(id).zip(view.entries.get(id).cloned());
    let Some(((old_expiry, old_value), (expiry, value))) = read(before).zip(read(after)) else { return Ok(()) };

    let was_purged = old_expiry <= after.entries.purge_mark();
    if was_purged || !REVOCATIONS.contains(&id.kind) {
        return Ok(());
    }
    ensure!(entries::includes(id.kind, &value, &old_value), "the entry for {id:?} lost one of its revocations");

    let was_too_far_ahead = old_expiry > after.read.wall.after(MAX_ENTRY_LIFETIME);
    ensure!(expiry >= old_expiry || was_too_far_ahead, "the revocation of {id:?} now expires earlier");
    Ok(())
}

impl NodeState {
    fn record_write(&mut self, batch: &Batch<'_>) {
        for (key, cell) in batch.cells().iter().filter(|(_, cell)| !cell.is_live()) {
            let removal = cell.op_of(own_replica(&self.view)).filter(|op| !self.view.cells.vector().knows(op.dot));
            let marker = self.view.cells.get(key).filter(|_| has_deletion_marker(&self.view, key));

            if let Some((removal, marker)) = removal.zip(marker) {
                let dots = marker.siblings().map(|sibling| sibling.dot).collect();
                self.removed_markers.push(RemovedMarker { key: key.clone(), dots, removal: removal.dot });
            }
        }
    }

    /// Moves to the node's next view, and follows its purge mark.
    fn advance(&mut self, moment: Moment<'_>, view: &Arc<View>) -> Result<()> {
        let before = std::mem::replace(&mut self.view, view.clone());
        self.at_ms = moment.at_ms;

        let mark = view.entries.purge_mark();
        if mark > before.entries.purge_mark() {
            let purged =
                before.entries.iter().filter(|(expiry, id, _)| *expiry <= mark && REVOCATIONS.contains(&id.kind));
            self.purged.extend(purged.map(|(expiry, id, _)| (*id, expiry)));
        }
        if mark >= before.entries.purge_mark() {
            return Ok(());
        }

        let revocations = |view: &View| view.revocations(RevocationMark::Cluster).0;
        let is_compensated = view.is_recovering() || !revocations(&before).covers(&revocations(view));
        let latest = view.read.wall.after(MAX_ENTRY_LIFETIME);

        for (id, expiry) in self.purged.extract_if(.., |_, expiry| *expiry > mark) {
            ensure!(
                is_compensated || view.entries.contains(&id) || expiry > latest,
                "{} trusts its corrected clock, but lacks the revocation of {id:?}, which the fast clock had purged",
                moment.name()
            );
        }
        Ok(())
    }
}

impl Check for RetentionCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::WROTE
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, disk } => self.on_boot(moment, view, *disk)?,
            Observation::Published { after, wall, .. } => self.on_publish(moment, after, *wall)?,
            Observation::Wrote(batch) => {
                if let Some(state) = self.nodes.get_mut(&moment.node) {
                    state.record_write(batch);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}
