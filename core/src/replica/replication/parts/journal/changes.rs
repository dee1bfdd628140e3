//! Changes of the replicated state, one function for each kind. A change applies to the pending state at once. Its rows are
//! written at the end of the event.

use std::sync::Arc;
use std::time::Duration;

use super::{DeferredEffect, Journal, RecordRewrite};
use crate::crdt::{Changes, Delta, Hlc, MAX_SEQ, NodeId, ReplicaId, VersionVector};
use crate::fault::Reject;
use crate::mutants::mutate;
use crate::replica::{Row, Table};
use crate::state::{
    CellId, CollectionValue, EntryId, EntryKind, EntryValue, MAX_UNKNOWN_VALUES, NodeRecord, PinnedPeer, Value,
    WrappingKeyMeta, check_cell_limits, status,
};
use crate::time::Wall;
use crate::wire::audit::{self, AuditEntry};
use crate::wire::audit_copy::{AuditKey, stored_form};
use crate::wire::mark::Mark;
use crate::wire::row;

/// The longest time for which an expiring entry is kept. Entries that end later are refused.
pub(crate) const MAX_ENTRY_AHEAD: Duration = Duration::from_secs(400 * 24 * 3600);

impl Journal {
    /// Writes a cell in this replica's name. One that peers would refuse is reported instead.
    pub(crate) fn write(&mut self, key: CellId, value: Value, stamp: Hlc) {
        if check_cell_limits(&key, &value).is_err() {
            self.head.record_oversized_cell(key);
            return self.mark_meta_dirty();
        }
        let id = self.replica_id();
        self.head.cells.write(id, key.clone(), value, stamp);
        self.mark_cell_dirty(key, id);
    }

    /// Removes a cell in this replica's name; false if nothing was live.
    pub(crate) fn remove(&mut self, key: CellId, stamp: Hlc) -> bool {
        let id = self.replica_id();
        let removed = self.head.cells.remove(id, &key, stamp).is_some();
        if removed {
            self.mark_cell_dirty(key, id);
        }
        removed
    }

    fn mark_cell_dirty(&mut self, key: CellId, id: ReplicaId) {
        self.invalidate_dependents(&key);
        self.head.update_settings_index(&key);
        self.pending.cells.push(key);
        self.pending.vector.insert(id);
        self.pending.triggers.local = true;
    }

    /// Records what depends on a cell that changed: token keys, wrapping keys, the index of login names.
    fn invalidate_dependents(&mut self, key: &CellId) {
        self.pending.keys |= key.collection == status::KEYS;
        self.pending.wrapping |= key.collection == WrappingKeyMeta::COLLECTION;
        self.head.update_user_name_index(key);
        self.head.update_merge_index(key);
    }

    /// Merges a delta that was checked. The caller then records its changes with [`Journal::mark_merged_dirty`].
    pub(crate) fn merge(&mut self, delta: Delta<CellId, Value>) -> Result<Changes<CellId>, Reject> {
        self.head.cells.merge(delta).map_err(|_| Reject::Forged)
    }

    /// Records the cells and vector entries that a merge changed, so that they are written.
    pub(crate) fn mark_merged_dirty(&mut self, cells: &[CellId], before: &VersionVector) {
        cells.iter().for_each(|key| self.invalidate_dependents(key));
        cells.iter().for_each(|key| self.head.update_settings_index(key));
        self.pending.cells.extend_from_slice(cells);
        self.pending.triggers.peer_changes = true;
        self.mark_vector_dirty(before, false);
    }

    /// Records the vector entries that changed since `before`. The rows of incarnations that were closed are deleted.
    fn mark_vector_dirty(&mut self, before: &VersionVector, local: bool) {
        for (replica, seq) in self.head.cells.vector().changes_since(before) {
            self.pending.vector.insert(replica);
            let closed = before.incarnations(replica.node).filter(|known| seq == MAX_SEQ && *known < replica);
            for known in closed.collect::<Vec<_>>() {
                // The mark stays in memory: a delta from the durable view, or from an earlier one, still needs it.
                self.put_row(Table::Marks, row::mark_key(known), None);
                // An earlier merge in the same batch must not write the row again.
                self.pending.vector.remove(&known);
            }
        }
        self.pending.meta_dirty = true;
        let triggers = &mut self.pending.triggers;
        *(if local { &mut triggers.local } else { &mut triggers.merged }) = true;
    }

    /// Closes this node's incarnation `last`, and all before it.
    pub(crate) fn close_incarnations(&mut self, last: ReplicaId) {
        let before = self.head.cells.vector().clone();
        self.head.cells.close(last);
        self.mark_vector_dirty(&before, true);
    }

    /// Drops the tombstones that are older than `horizon`, and those covered by the given vector, which all nodes
    /// have reached. Returns their number, which is at most `limit`.
    pub(crate) fn drop_tombstones(&mut self, horizon: Hlc, held: Option<&VersionVector>, limit: usize) -> usize {
        let dropped = self.head.cells.drop_empty_batch(horizon, held, limit);
        let count = dropped.len();
        if count > 0 {
            self.pending.cells.extend(dropped);
            self.pending.meta_dirty = true;
        }
        count
    }

    /// Records a revocation. Returns false if it is already recorded, or if its expiry is outside the retained
    /// period.
    pub(crate) fn revoke(&mut self, entry: EntryId, expiry: Wall, now: Wall) -> bool {
        // Peers refuse entries that end too late, so this node makes none. Everything that can be revoked ends much earlier.
        expiry <= now.after(MAX_ENTRY_AHEAD / 2) && self.add_entry(expiry, entry, EntryValue::default(), true)
    }

    /// Adds an expiring entry, or joins it to the one that is held; false if that changes nothing.
    pub(crate) fn add_entry(&mut self, expiry: Wall, id: EntryId, value: EntryValue, local: bool) -> bool {
        let added = self.head.entries.insert(expiry, id, value);
        if let Some(expiry) = self.head.entries.expiry(&id).filter(|_| added) {
            self.purged.entries.remove(&id);
            // Store the merged value, which may differ from the one that was passed in.
            let value = self.head.entries.get(&id).map(|value| row::encode_entry(expiry, value));
            self.put_row(Table::Expiring, row::entry_key(id), value);
            self.pending.roster_dirty |= id.kind == EntryKind::STATEMENT;
            let triggers = &mut self.pending.triggers;
            *(match local {
                true if id.kind.is_best_effort() => &mut triggers.lazy,
                true => &mut triggers.local,
                false => &mut triggers.merged,
            }) = true;
        }
        added
    }

    /// Merges an expiring entry from a peer. This build cannot join values of an unknown kind, so it keeps those that
    /// expire last.
    pub(crate) fn merge_entry(&mut self, kind: EntryKind, id: [u8; 16], expiry: Wall, value: EntryValue) -> bool {
        let known = self.head.entry_kinds() & kind.bit() != 0;
        let id = EntryId::for_received(kind, id, &value, known);
        let added = self.add_entry(expiry, id, value, false);
        self.pending.triggers.peer_changes |= added && !kind.is_best_effort();
        if added && !known {
            let mut values: Vec<(Wall, EntryId)> =
                self.head.entries.range(id.value_id_range()).map(|(id, expiry)| (expiry, *id)).collect();
            values.sort_unstable();
            for (_, id) in &values[..values.len().saturating_sub(MAX_UNKNOWN_VALUES)] {
                self.forget_entry(*id);
            }
        }
        added
    }

    /// Removes an entry locally, without a tombstone.
    pub(crate) fn forget_entry(&mut self, id: EntryId) {
        self.head.entries.remove(&id);
        self.put_row(Table::Expiring, row::entry_key(id), None);
    }

    /// Handles the entries that expire after `latest`, which only a wrong clock can have made, and which peers refuse.
    /// Membership statements and app sessions also cover what existed before, so they get an earlier expiry.
    /// The others are removed.
    pub(crate) fn limit_expiries(&mut self, latest: Wall) {
        for id in self.head.entries.expiring_after(latest) {
            let is_kept = matches!(id.kind, EntryKind::STATEMENT | EntryKind::APP_SESSIONS);
            let value = self.head.entries.get(&id).filter(|_| is_kept).cloned();
            self.forget_entry(id);
            if let Some(value) = value {
                self.add_entry(latest.before(MAX_ENTRY_AHEAD / 2), id, value, false);
            }
        }
    }

    /// Puts the record of a node in place of the one that is known.
    pub(crate) fn put_record(&mut self, record: Arc<NodeRecord>, now: Wall) {
        self.put_row(Table::Records, row::record_key(record.node), Some(row::encode_record(&record)));
        self.pending.records = true;
        let node = record.node;
        self.pending.roster_dirty |= self.head.roster.is_member(node) && !self.head.pinned.contains_key(&node);
        let same = self.head.nodes.get(&node).is_some_and(|before| has_same_keys(before, &record));
        self.pending.keys |= !same;
        let before = self.head.nodes.insert(node, record);
        if let Some(before) = before {
            self.retain_previous_record(before, now);
        }
        self.prune_previous_records(Some(node), now);
    }

    /// Puts this node's own record, as it has just been signed.
    pub(crate) fn put_own_record(&mut self, record: NodeRecord, is_urgent: bool, now: Wall) {
        self.put_record(Arc::new(record), now);
        let triggers = &mut self.pending.triggers;
        *(if is_urgent { &mut triggers.local } else { &mut triggers.lazy }) = true;
    }

    /// Schedules this node's record to be signed again at the end of this event, with a version above both `after_version`
    /// and its current one. The new record is pushed to peers soon.
    pub(crate) fn rewrite_record(&mut self, after_version: u64) {
        let known = self.pending.rewrite.unwrap_or_default();
        self.pending.rewrite =
            Some(RecordRewrite { after_version: known.after_version.max(after_version), is_urgent: true });
    }

    /// Schedules this node's record to be signed again, for a change that is not urgent.
    pub(crate) fn rewrite_record_lazily(&mut self) {
        self.pending.rewrite.get_or_insert_default();
    }

    /// Requests that the roster is applied to the pinned peers before this event's write.
    pub(crate) fn mark_roster_dirty(&mut self) {
        self.pending.roster_dirty = true;
    }

    /// Pins a peer.
    pub(crate) fn put_pinned(&mut self, peer: Arc<PinnedPeer>) {
        self.put_row(Table::Pinned, peer.node.0.to_vec(), Some(row::encode_pinned(&peer)));
        self.head.pinned.insert(peer.node, peer);
    }

    /// Unpins a peer; `None` if the node was not pinned.
    pub(crate) fn drop_pinned(&mut self, node: NodeId) -> Option<Arc<PinnedPeer>> {
        let peer = self.head.pinned.remove(&node)?;
        self.put_row(Table::Pinned, node.0.to_vec(), None);
        Some(peer)
    }

    /// Keeps the signed mark of another node, which counts for an entry of the version vector.
    pub(crate) fn store_high_water_mark(&mut self, mark: Mark) {
        self.pending.vector.insert(mark.replica);
        self.marks.insert(mark.replica, mark);
    }

    /// Stores a private key in encrypted form. `None` deletes it.
    pub(crate) fn put_secret(&mut self, key: Vec<u8>, secret: Option<&[u8]>) {
        let mut sealed = secret.map(|secret| self.keys.encrypt_row(&self.crypto, &key, secret));
        mutate!(SecretInRow, {
            sealed = secret.map(<[u8]>::to_vec);
        });
        self.put_row(Table::Secrets, key, sealed);
    }

    /// Adds an audit entry in the same write as the change. The replica never reads it back.
    pub(crate) fn append_audit(&mut self, line: &AuditEntry, now: Wall) {
        let bytes = line.to_bytes();
        let replicated = line.entry_id.as_ref().and_then(|_| AuditKey::from_encoded(now.0 as i64, &bytes));
        // Peers would ignore a larger entry, and it could fill a frame.
        if replicated.is_some() && bytes.len() <= audit::MAX_ENTRY_BYTES {
            self.head.recent_audit.push(now, &bytes);
            self.pending.triggers.local = true;
        }
        let key = replicated.map_or_else(|| audit::key(now, self.pending.rows.len()), AuditKey::to_bytes);
        self.put_row(Table::Audit, key, Some(bytes));
    }

    /// Stores a peer's audit entry, unless it is invalid.
    pub(crate) fn copy_audit_entry(&mut self, at: Wall, line: &[u8]) {
        if let Some((key, line)) = stored_form(at.0 as i64, line, self.head.identity.node) {
            self.put_row(Table::Audit, key.to_bytes(), Some(line));
        }
    }

    /// Forces a write of the meta row, even if no cell changed.
    pub(crate) fn mark_meta_dirty(&mut self) {
        self.pending.meta_dirty = true;
    }

    /// Has the token keys determined again although no cell changed, for example after a change of the allowlist.
    pub(crate) fn mark_keys_dirty(&mut self) {
        self.pending.keys = true;
        self.pending.meta_dirty = true;
    }

    /// Defers an effect until this event's write is durable. If the event changes nothing, the effect waits for the
    /// last pending write, if any.
    pub(crate) fn defer(&mut self, held: DeferredEffect) {
        self.pending.deferred.push(held);
    }

    /// Puts a row; without a value it is deleted.
    pub(crate) fn put_row(&mut self, table: Table, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.pending.rows.push(Row { table, key, value });
    }
}

/// Returns true if both records lead to the same token keys. The name matters because the allowlist may contain it.
fn has_same_keys(one: &NodeRecord, other: &NodeRecord) -> bool {
    one.token_keys == other.token_keys && one.incarnation == other.incarnation && one.name == other.name
}
