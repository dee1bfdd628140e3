//! Detects data that is signed with this node's key but unknown here. Either the database was restored from an older
//! copy and peers are returning the node's own changes, or another process has the node's identity. Data signed since
//! this process started proves the latter.

use crate::crdt::{Delta, MAX_SEQ, NodeId, ReplicaId};
use crate::replica::replication::parts::DeferredEffect;
use crate::replica::{Fact, Replica};
use crate::state::{CellId, EntryId, EntryKind, EntryValue, NodeRecord, Statement, Value};
use crate::time::Wall;

impl Replica {
    /// Checks a delta, before it is merged, for changes that are attributed to this node but unknown to it.
    pub(in crate::replica) fn check_own_changes(&mut self, from: NodeId, delta: &Delta<CellId, Value>) {
        let local = self.journal.head().cells.vector().clone();
        for (replica, seq) in delta.vector.changes_since(&local) {
            if replica.node != self.keys.node() {
                continue;
            }
            let ops = delta.cells.iter().flat_map(|(_, cell)| cell.ops());
            let mut unknown = ops.filter(|op| op.dot.replica == replica && !local.knows(op.dot));
            let is_foreign =
                self.belongs_to_this_process(replica) || unknown.any(|op| self.is_after_process_start(op.hlc.wall()));
            if is_foreign {
                self.report_impersonation(from, "changes");
            } else {
                let ops = if seq == MAX_SEQ { 1 } else { seq - local.get(replica) };
                // The gap of a marked database was recorded at boot.
                if self.gossip.stats.restored_ops == 0 && self.recovery.recovery_mark().is_none() {
                    self.record_audit_gap("detect_rollback");
                }
                self.gossip.stats.restored_ops += ops;
                self.journal.defer(DeferredEffect::LogEvent(Fact::Restored { from, ops }));
            }
            // A mark that closes a later incarnation than the present one would make all that this node writes from now on look seen.
            if replica.incarnation >= self.journal.head().identity.incarnation {
                self.on_superseded(replica.incarnation, None);
            }
        }
    }

    /// Examines a record of this node that a peer sent.
    pub(in crate::replica) fn check_own_record(&mut self, from: NodeId, record: &NodeRecord) {
        let replica = ReplicaId { node: record.node, incarnation: record.incarnation };
        let is_new = self.members.is_latest_foreign_record(record.signed);
        if is_new && !self.belongs_to_this_process(replica) && self.is_after_process_start(record.signed) {
            self.members.track_foreign_record(record.signed);
            self.report_impersonation(from, "a node record");
        }
    }

    /// Returns true if an entry from a peer is a membership statement that another process signed with this node's
    /// key.
    pub(in crate::replica) fn is_impersonated_statement(
        &self,
        kind: EntryKind,
        id: [u8; 16],
        value: &EntryValue,
    ) -> bool {
        if !matches!(kind, EntryKind::STATEMENT | EntryKind::INVITATION) {
            return false;
        }
        let Some(key) = self.journal.head().roster.key() else { return false };
        let is_foreign = |statement: Statement| {
            // The signature is checked last, since it costs most.
            statement.author == self.keys.gossip_key()
                && self.is_after_process_start(statement.made)
                && !self.journal.head().entries.contains(&EntryId::new(kind, id))
                && statement.is_signed(&self.crypto, key)
        };
        Statement::from_bytes(value.bytes()).is_some_and(is_foreign)
    }

    pub(in crate::replica) fn report_impersonation(&mut self, from: NodeId, what: &'static str) {
        self.gossip.stats.impersonations += 1;
        self.journal.defer(DeferredEffect::LogEvent(Fact::Impersonated { from, what }));
    }

    fn belongs_to_this_process(&self, replica: ReplicaId) -> bool {
        self.members.has_used_incarnation(replica.incarnation)
    }

    /// Returns true if a time certainly lies after the start of this process, even if clocks differ by as much as they may. An earlier
    /// process of this node cannot have signed anything then.
    fn is_after_process_start(&self, at: Wall) -> bool {
        let began = self.clock.wall().before(self.clock.tick().since(self.clock.started_at()));
        let margin = self.max_drift() * 2;
        // A time in the future proves nothing: the clock may have been set back since an earlier process signed it.
        at > began.after(margin) && at <= self.clock.wall().after(margin) && !self.clock.is_doubtful()
    }
}
