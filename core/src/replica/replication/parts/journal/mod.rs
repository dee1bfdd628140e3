//! The journal: the pending state, the durable state, and the writes between them. Only the journal changes replicated state. It
//! combines all changes of one event into one write, and holds back everything that depends on it.

mod cell_rows;
mod changes;
mod commit_timer;
mod derived;
mod digests;
mod previous_records;
mod purged;
mod stall;
mod write_queue;

pub use cell_rows::RowStream;
pub(crate) use changes::MAX_ENTRY_AHEAD;
pub use previous_records::is_unretired;
pub(crate) use previous_records::{former_records_of, is_retired_in, last_token_expiry_of};
pub(crate) use purged::PurgedEntries;
pub use stall::Stall;
pub(crate) use write_queue::{AckRequirement, PendingWrite, WaitingCaller};
pub use write_queue::{ChangeScope, Continuation, DeferredEffect};

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;

use crate::crdt::{Digest, DottedStore, ReplicaId};
use crate::crypto::Crypto;
use crate::replica::startup::recovered::store_digest;
use crate::replica::{Effect, IdentityKeys, Row, Table, WriteId};
use crate::state::{CellId, NodeRecord, Value, View};
use crate::time::Wall;
use crate::wire::audit_copy::{AuditKey, audit_stream};
use crate::wire::mark::Mark;
use crate::wire::row::{self, MetaRow};
use commit_timer::CommitTimer;
use digests::ViewDigests;
use write_queue::{WriteQueue, WriteTriggers};

/// The state of a replica, and the writes that make it durable.
pub(crate) struct Journal {
    crypto: Crypto,
    keys: IdentityKeys,
    cluster: [u8; 16],
    /// The number of audit entry IDs that this incarnation has issued.
    audit_id_count: u64,
    /// The newest state, including pending changes.
    head: View,
    /// The state that is on disk.
    durable: Arc<View>,
    /// The number of the durable view.
    view_number: u64,
    /// True if a part of the durable view that is not stored has changed, so that the view has to be published again.
    needs_republish: bool,
    /// Digests of the durable view.
    digests: ViewDigests,
    /// The signed mark of each entry of the version vector. Those of this node are signed when they are first needed.
    marks: OrdMap<ReplicaId, Mark>,
    writes: WriteQueue,
    /// True if the driver takes the row stream of each write.
    streams_rows: bool,
    /// The changed cells and the snapshot of each write whose row stream has not been taken yet.
    streamed_cells: BTreeMap<WriteId, (Vec<CellId>, DottedStore<CellId, Value>)>,
    /// The reason for the disk failure, after which nothing is written any more.
    disk_failure: Option<Arc<str>>,
    commit_timer: Option<CommitTimer>,
    stall: Option<Stall>,
    pending: PendingChanges,
    purged: PurgedEntries,
    /// [`MetaRow::active_at`] in the last write.
    active_at: Option<Wall>,
}

/// The changes of the current event.
#[derive(Default)]
struct PendingChanges {
    /// May contain duplicates.
    cells: Vec<CellId>,
    vector: BTreeSet<ReplicaId>,
    rows: Vec<Row>,
    meta_dirty: bool,
    /// Records with token keys changed, or cells that withdraw such keys.
    keys: bool,
    /// Cells that name wrapping keys changed.
    wrapping: bool,
    /// Records changed.
    records: bool,
    /// Statements about members changed, or a member has a record now.
    roster_dirty: bool,
    /// Set if this node's record must be signed again.
    rewrite: Option<RecordRewrite>,
    triggers: WriteTriggers,
    deferred: Vec<DeferredEffect>,
}

/// How to sign this node's record again.
#[derive(Clone, Copy, Default)]
pub(crate) struct RecordRewrite {
    /// The new version must be greater than this one.
    pub after_version: u64,
    /// True if the new record must be pushed to peers soon.
    pub is_urgent: bool,
}

/// The result of [`Journal::finish_batch`].
pub(crate) enum BatchOutcome {
    /// Nothing changed. Contains the deferred effects, unless they must wait for an earlier write.
    Unchanged(Vec<DeferredEffect>),
    /// The disk has failed, so the deferred effects will never happen.
    Refused(Vec<DeferredEffect>),
    /// The changes become a write, once the state that is derived from them is up to date.
    Draft(DraftWrite),
}

/// A write whose view is not complete yet.
pub(crate) struct DraftWrite {
    batch: Vec<Row>,
    /// The changed cells, if their rows are not in the batch.
    streamed: Option<Vec<CellId>>,
    triggers: WriteTriggers,
    deferred: Vec<DeferredEffect>,
    /// The keys that verify tokens, and those that sign, must be determined again.
    pub keys: bool,
    /// The usable wrapping keys must be determined again.
    pub wrapping: bool,
    /// The wrapping key that encrypts must be chosen again.
    pub sealing: bool,
}

impl Journal {
    /// The journal of a replica that begins on this state. Nothing of it counts as published before the first write.
    pub(crate) fn new(
        head: View,
        marks: OrdMap<ReplicaId, Mark>,
        purged: PurgedEntries,
        crypto: Crypto,
        keys: IdentityKeys,
        cluster: [u8; 16],
    ) -> Journal {
        Journal {
            crypto,
            keys,
            cluster,
            audit_id_count: 0,
            durable: Arc::new(head.clone()),
            head,
            view_number: 0,
            needs_republish: false,
            digests: ViewDigests::default(),
            marks,
            writes: WriteQueue::default(),
            streams_rows: false,
            streamed_cells: BTreeMap::new(),
            disk_failure: None,
            commit_timer: None,
            stall: None,
            pending: PendingChanges::default(),
            purged,
            active_at: None,
        }
    }

    /// The newest state, including pending changes.
    pub(crate) fn head(&self) -> &View {
        &self.head
    }

    /// The state that is on disk.
    pub(crate) fn durable(&self) -> &Arc<View> {
        &self.durable
    }

    /// The number of the durable view: 0 before the first write.
    pub(crate) fn view_number(&self) -> u64 {
        self.view_number
    }

    /// The digest over (node, version) of all durable records, those of other incarnations too.
    pub(crate) fn record_digest(&self) -> Digest {
        self.digests.records
    }

    /// The digest of the durable expiring entries that this build knows.
    pub(crate) fn expiring_digest(&self) -> Digest {
        self.digests.expiring_entries_digest(&self.durable)
    }

    /// The replica ID under which this node writes.
    pub(crate) fn replica_id(&self) -> ReplicaId {
        ReplicaId { node: self.head.identity.node, incarnation: self.head.identity.incarnation }
    }

    /// A unique key for a replicated audit entry.
    pub(crate) fn new_audit_key(&mut self, at: Wall) -> AuditKey {
        let ReplicaId { node, incarnation } = self.replica_id();
        self.audit_id_count += 1;
        AuditKey::numbered(at.0 as i64, audit_stream(node, incarnation), self.audit_id_count as u32)
    }

    /// The time of the node's last activity, according to the last write.
    pub(crate) fn active_at(&self) -> Option<Wall> {
        self.active_at
    }

    /// This node's record.
    pub(crate) fn own_record(&self) -> Option<&Arc<NodeRecord>> {
        self.head.nodes.get(&self.head.identity.node)
    }

    /// The reason for the disk failure, if there was one.
    pub(crate) fn failure(&self) -> Option<&Arc<str>> {
        self.disk_failure.as_ref()
    }

    /// Returns true after a disk failure. Then nothing is written any more.
    pub(crate) fn has_failed(&self) -> bool {
        self.disk_failure.is_some()
    }

    /// Returns true if no more callers can wait for writes.
    pub(crate) fn is_full(&self) -> bool {
        // Nothing waits for a stalled disk, and the announcements of peers must still be read.
        self.writes.is_full() && !self.is_stalled()
    }

    /// Returns true if something waits for the write of this event.
    pub(crate) fn has_deferred(&self) -> bool {
        !self.pending.deferred.is_empty()
    }

    /// Returns true if this event changed which wrapping keys are named.
    pub(crate) fn wrapping_keys_changed(&self) -> bool {
        self.pending.wrapping
    }

    /// Returns true once if this event changed statements about members, or brought the record of one.
    pub(crate) fn take_roster_changed(&mut self) -> bool {
        std::mem::take(&mut self.pending.roster_dirty)
    }

    /// Returns how to sign this node's record again, if that is necessary. Clears the request.
    pub(crate) fn take_record_rewrite(&mut self) -> Option<RecordRewrite> {
        self.pending.rewrite.take()
    }

    /// Combines all changes of this event into one write, for which everything that depends on them waits.
    /// `local` has the fields of the meta row that the journal does not know.
    pub(crate) fn finish_batch(&mut self, local: MetaRow) -> BatchOutcome {
        let PendingChanges {
            cells,
            vector,
            rows,
            meta_dirty: meta,
            keys,
            wrapping,
            records,
            roster_dirty: _,
            rewrite: _,
            triggers,
            deferred,
        } = std::mem::take(&mut self.pending);
        if cells.is_empty() && vector.is_empty() && rows.is_empty() && !meta {
            if self.is_stalled() {
                // These responses were decided on the durable view.
                return BatchOutcome::Unchanged(deferred);
            }
            // Even without changes, a response may depend on earlier changes that are not durable yet.
            return BatchOutcome::Unchanged(self.writes.attach_to_last(deferred));
        }
        if self.disk_failure.is_some() {
            return BatchOutcome::Refused(deferred);
        }
        let mut batch = rows;
        let streamed = self.add_cell_rows(cells, &mut batch);
        batch.extend(vector.into_iter().map(|replica| self.mark_row(replica)));
        self.active_at = local.active_at;
        // The meta row contains a digest of all cells, so it is written in the same batch as they are.
        batch.push(self.meta_row(local));
        let triggers = WriteTriggers { upkeep: triggers.upkeep || keys || wrapping || records, ..triggers };
        BatchOutcome::Draft(DraftWrite {
            batch,
            streamed,
            triggers,
            deferred,
            keys,
            wrapping,
            sealing: keys || records,
        })
    }

    /// Issues a write, once its view is complete.
    pub(crate) fn submit(&mut self, DraftWrite { batch, streamed, triggers, deferred, .. }: DraftWrite) -> Effect {
        debug_assert!(!self.has_failed(), "a write follows a failed one, on which it may depend");
        debug_assert!(batch.last().is_some_and(|row| row.table == Table::Meta), "a batch lacks its meta row");
        debug_assert!(self.pending.cells.is_empty(), "the view of a write has cells that its batch lacks");

        let id = self.writes.push(Arc::new(self.head.clone()), triggers, deferred);
        self.streamed_cells.extend(streamed.map(|changed| (id, (changed, self.head.cells.clone()))));
        Effect::Write { id, batch }
    }

    /// Removes and returns the writes up to this one, because they are durable.
    pub(crate) fn take_durable(&mut self, id: WriteId) -> Vec<PendingWrite> {
        self.commit_timer = None;
        self.stall = None;
        self.writes.take_durable(id)
    }

    /// Records a disk failure, after which nothing is written any more. Returns everything that waited, or `None` if the failure was
    /// known.
    pub(crate) fn record_disk_failure(&mut self, reason: &str) -> Option<Vec<DeferredEffect>> {
        if self.disk_failure.is_some() {
            return None;
        }
        self.disk_failure = Some(reason.into());
        self.commit_timer = None;
        self.stall = None;
        Some(self.writes.abort_all())
    }

    /// The signed marks of all entries of the durable version vector.
    pub(crate) fn marks(&mut self) -> OrdMap<ReplicaId, Mark> {
        let own = self.head.identity.node;
        // Sign only durable sequence numbers, so that a mark never covers a write that a crash could lose.
        for (replica, seq) in self.durable.cells.vector().iter().filter(|(replica, _)| replica.node == own) {
            if self.marks.get(&replica).is_none_or(|mark| mark.seq < seq) {
                let mark = Mark::sign(self.keys.signer(), &self.cluster, replica, seq);
                self.marks.insert(replica, mark);
            }
        }
        self.marks.clone()
    }

    fn mark_row(&self, replica: ReplicaId) -> Row {
        let seq = self.head.cells.vector().get(replica);
        let signed = self.marks.get(&replica).map(|mark| (mark.seq, mark.signature));
        Row { table: Table::Marks, key: row::mark_key(replica), value: Some(row::encode_mark(seq, signed)) }
    }

    fn meta_row(&self, local: MetaRow) -> Row {
        let meta = MetaRow {
            incarnation: self.head.identity.incarnation,
            floor: self.head.cells.floor().iter().collect(),
            digest: store_digest(self.head.cells.root(), self.head.cells.vector()),
            purge_mark: self.head.entries.purge_mark(),
            deleted_until: Some(self.purged.deleted_until),
            write_sequence: self.writes.next_id().0,
            ..local
        };
        Row { table: Table::Meta, key: row::META_KEY.to_vec(), value: Some(row::encode_meta(&meta)) }
    }
}
