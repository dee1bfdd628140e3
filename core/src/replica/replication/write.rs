//! Makes changes durable: it gives each change a timestamp, and combines all changes of one event, and everything derived from them, into
//! one write.

use super::parts::{BatchOutcome, DeferredEffect};
use crate::crdt::{Dot, Hlc, NodeId};
use crate::gossip::Peer;
use crate::replica::membership::expulsion_notice::ExpelledPeer;
use crate::replica::{Replica, RowStream, WriteId};
use crate::state::{CellId, Value};
use crate::wire::row::MetaRow;

/// The maximum number of deletion markers that one round of maintenance examines.
const PURGE_BATCH: usize = 1000;

impl Replica {
    /// Leaves the cells of large writes out of their batches, to save memory. From now on, the caller must call
    /// [`Replica::take_row_stream`] for every [`Effect::Write`](crate::replica::Effect::Write).
    pub fn enable_row_streams(&mut self) {
        self.journal.enable_row_streams();
    }

    /// Takes the rows that must be committed in the same transaction as this write's batch, and after it.
    pub fn take_row_stream(&mut self, id: WriteId) -> Option<RowStream> {
        self.journal.take_row_stream(id)
    }

    /// Writes a cell in this replica's name.
    pub(in crate::replica) fn write(&mut self, key: CellId, value: Value) {
        self.clear_inherited_ownership(&key);
        let value = self.journal.head().with_edit_history(&key, value, self.journal.replica_id());
        let stamp = self.clock.stamp();
        self.write_at(key, value, stamp);
    }

    /// Writes a cell with this timestamp, and renews the merges of the user whom it restricts.
    pub(in crate::replica) fn write_at(&mut self, key: CellId, value: Value, stamp: Hlc) -> Dot {
        let merges = self.journal.head().merges_affected_by(&key);
        self.journal.write(key, value, stamp);

        let own = self.journal.replica_id();
        let dot = own.dot(self.journal.head().cells.vector().get(own));
        self.renew_merges(merges);
        dot
    }

    fn renew_merges(&mut self, merges: Vec<CellId>) {
        for merge in merges {
            if let Some(value) = self.journal.head().merge_renewal(&merge) {
                self.journal.write(merge, value, self.clock.stamp());
            }
        }
    }

    /// Keeps a configuration from owning an object that is about to be created under the name of one that it owned.
    pub(in crate::replica) fn clear_inherited_ownership(&mut self, key: &CellId) {
        for record in self.journal.head().inherited_ownership(key) {
            self.remove(record);
        }
    }

    /// Removes a cell in this replica's name; false if nothing was written.
    pub(in crate::replica) fn remove(&mut self, key: CellId) -> bool {
        if !key.is_within_limit() {
            return false; // No node has such a cell.
        }
        if let Some((counter, value)) = self.journal.head().deletion_counter_update(&key) {
            self.write(counter, value);
        }
        let (view, stamp) = (self.journal.head(), self.clock.stamp());
        let merges = view.merges_affected_by(&key);
        let is_written = match view.deletion_marker(key.collection) {
            _ if view.value(key.collection, &key.id).is_none() && !view.records_absent_removal(key.collection) => {
                false
            }
            Some(marker) => {
                self.journal.write(key, marker, stamp);
                true
            }
            None => self.journal.remove(key, stamp),
        };
        self.renew_merges(merges);
        is_written
    }

    /// Empties the stored cells whose IDs peers refuse, so that the digests can agree. No object has so long a name.
    pub(in crate::replica) fn discard_oversized_cells(&mut self) {
        for key in self.journal.head().oversized_cells() {
            self.journal.remove(key, self.clock.stamp());
        }
    }

    /// Empties the cells whose deletion markers no concurrent write can still meet: every peer has the marker, and this
    /// node has all that they had written by then. Only the member with the lowest ID does so.
    pub(in crate::replica) fn purge_deletion_markers(&mut self) {
        let view = self.journal.head();
        let is_received = |peer: &Peer| {
            peer.node > view.identity.node && peer.vector().is_some_and(|it| view.cells.vector().covers(it))
        };
        if view.deletion_marker_cells().next().is_none()
            || !view.readiness.is_ready()
            || !self.gossip.peers.values().all(is_received)
        {
            return;
        }
        let acknowledged = self.stable_vector().unwrap_or_default();
        let before = self.clock.wall().before(view.config.gossip.thresholds.deletion_marker_ttl);
        let due = view
            .deletion_marker_cells()
            .take(PURGE_BATCH)
            .filter(|(_, cell)| cell.last_modified().wall() < before && cell.is_covered_by(&acknowledged));
        for key in Vec::from_iter(due.map(|(key, _)| key.clone())) {
            self.journal.remove(key, self.clock.stamp());
        }
    }

    /// Removes a pinned peer, and sends it the reason. Returns false if it was not pinned.
    pub(in crate::replica) fn unpin_peer(&mut self, node: NodeId) -> bool {
        let Some(peer) = self.journal.drop_pinned(node) else { return false };
        if let Some(to) = self.destination(node) {
            self.journal.defer(DeferredEffect::ExpulsionNotice(ExpelledPeer { peer, destination: to }));
        }
        true
    }

    /// Combines all changes of this event into one write, for which everything that depends on them waits.
    pub(in crate::replica) fn submit_pending_write(&mut self) {
        if self.journal.take_roster_changed() {
            self.refresh_roster();
        }
        while let Some(rewrite) = self.journal.take_record_rewrite() {
            self.sign_record(rewrite);
        }
        let local = MetaRow {
            clock: self.clock.last_timestamp(),
            active_at: self.last_active_at(),
            has_restored_members: self.recovery.is_verifying_members(),
            is_cloned: self.recovery.is_cloned(),
            announced: self.announced_changes(),
            key_waits: self.signing.key_waits(),
            ..MetaRow::default()
        };
        let draft = match self.journal.finish_batch(local) {
            BatchOutcome::Unchanged(deferred) => {
                return deferred.into_iter().for_each(|deferred| self.release_effect(deferred));
            }
            BatchOutcome::Refused(deferred) => {
                return deferred.into_iter().for_each(|deferred| self.fail_effect(deferred));
            }
            BatchOutcome::Draft(draft) => draft,
        };
        if draft.keys {
            self.refresh_keys();
        }
        if draft.wrapping {
            self.refresh_wrapping_keys();
        } else if draft.sealing {
            self.choose_encryption_key();
        }
        let write = self.journal.submit(draft);
        self.out.push(write);
    }
}
