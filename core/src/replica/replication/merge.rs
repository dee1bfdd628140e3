//! Verifies and merges data received from a peer: node records, expiring entries such as revocations, and deltas of
//! replicated values. A record must be signed by its node, and each new version vector entry by its author.
//!
//! A delta with unknown authors is deferred instead of rejected, because its marks cannot be verified without their
//! records, and one frame may not carry them all. The message's records are kept, so later rounds deliver the rest.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::parts::{DeferredEffect, MAX_ENTRY_AHEAD};
use crate::admission;
use crate::config::{MAX_MEMBERS, MAX_OUT, MAX_PEERS};
use crate::crdt::{Delta, NodeId, ReplicaId, VersionVector};
use crate::crypto::{PublicPoint, Signature};
use crate::fault::Reject;
use crate::gossip::{Peer, ReceivedDelta};
use crate::mutants::mutate;
use crate::replica::{Fact, Replica};
use crate::request::{Change, Revocation};
use crate::state::{CellId, EntryKind, NodeRecord, Value, View};
use crate::wire::mark::Mark;
use crate::wire::message::{RawRecord, WireEntry};
use crate::wire::record;

/// A delta that passed all checks and may be merged.
pub(in crate::replica) struct VerifiedDelta {
    delta: Delta<CellId, Value>,
    verified_marks: Vec<Mark>,
}

impl Replica {
    /// Checks received records. A record that is already held, byte for byte, was checked before.
    pub(in crate::replica) fn verify_records(&self, records: &[RawRecord]) -> Result<Vec<Arc<NodeRecord>>, Reject> {
        let mut verified = Vec::with_capacity(records.len());
        for (raw, signature) in records {
            let known = record::peek_node_id(raw).and_then(|node| self.journal.head().nodes.get(&node));
            if let Some(known) = known.filter(|known| known.raw == *raw) {
                verified.push(known.clone());
                continue;
            }
            let record = record::decode(raw, *signature).map_err(|_| Reject::Malformed)?;
            self.verify_record(&record)?;
            verified.push(Arc::new(record));
        }
        Ok(verified)
    }

    fn verify_record(&self, record: &NodeRecord) -> Result<(), Reject> {
        let key = self.frames.verifier(record.node, &record.gossip_key).ok_or(Reject::Forged)?;
        admission::evaluate(record, &*key, self.frames.cluster())
    }

    /// Stores received records that have passed the checks.
    pub(in crate::replica) fn merge_records(&mut self, from: NodeId, records: Vec<Arc<NodeRecord>>) {
        let before = self.journal.head().nodes.clone();
        for record in records {
            if let Some(peer) = self.gossip.peers.get_mut(&from) {
                // The sender evidently has this record, so it need not be sent back.
                peer.assume_records_delivered([(record.node, record.version)]);
            }
            if record.node == self.keys.node() {
                self.on_own_record(from, &record);
            } else {
                self.merge_record(record);
            }
        }
        if !self.journal.head().nodes.ptr_eq(&before) {
            self.record_progress(from);
        }
    }

    fn merge_record(&mut self, record: Arc<NodeRecord>) {
        match self.journal.head().nodes.get(&record.node) {
            Some(known)
                if mutate!(OlderRecordWins, known.version >= record.version, { known.version == record.version }) =>
            {
                // An older record may still list keys of a previous incarnation whose tokens are valid.
                return self.journal.retain_previous_record(record, self.clock.wall());
            }
            Some(_) => {}
            None if !self.has_capacity_for(record.node) => return,
            None => {}
        }
        if self.journal.head().pinned.contains_key(&record.node) && !record.address.is_empty() {
            self.gossip.add_peer(record.node, &record.address, self.clock.tick());
        }
        if let Some(peer) = self.gossip.peers.get_mut(&record.node) {
            peer.stats.name = Some(record.name.clone());
        }
        self.journal.put_record(record, self.clock.wall());
    }

    /// Returns true if there is room for the record of a new node. Some places are reserved for members and former members: what they wrote
    /// stays, and their keys are needed to verify it.
    fn has_capacity_for(&self, node: NodeId) -> bool {
        let View { roster, pinned, nodes, .. } = self.journal.head();
        let is_known = || roster.is_member(node) || roster.is_removed(node) || pinned.contains_key(&node);
        let limit = match roster.key() {
            None => MAX_PEERS,
            Some(_) if is_known() => MAX_PEERS + MAX_OUT,
            Some(_) => MAX_PEERS - MAX_MEMBERS,
        };
        nodes.len() < limit
    }

    /// Checks the proof that this node is superseded. Only a record that is signed with its own key counts.
    pub(in crate::replica) fn check_superseding_record(
        &mut self,
        from: NodeId,
        raw: &Arc<[u8]>,
        signature: Signature,
    ) {
        let record = record::decode(raw, signature).ok();
        let own = record.filter(|record| record.node == self.keys.node());
        if let Some(own) = own.filter(|own| self.verify_record(own).is_ok()) {
            self.on_own_record(from, &own);
        }
    }

    /// Handles a record of this node that a peer sent: of this incarnation, of another one, or of a clone.
    fn on_own_record(&mut self, from: NodeId, record: &NodeRecord) {
        self.check_own_record(from, record);
        let incarnation = self.journal.head().identity.incarnation;
        if record.incarnation > incarnation {
            return self.on_superseded(record.incarnation, record.supersedes);
        }
        let version = self.journal.own_record().map_or(0, |own| own.version);
        // Peers keep the highest version, so this node's current record must be signed again with a higher one.
        if record.version >= version && self.journal.own_record().is_none_or(|own| own.raw != record.raw) {
            self.journal.rewrite_record(record.version);
        }
        if record.incarnation < incarnation {
            self.journal.retain_previous_record(Arc::new(record.clone()), self.clock.wall());
            self.adopt_orphaned_keys();
            self.reconcile_retired_keys(record);
        }
    }

    pub(in crate::replica) fn merge_entries(&mut self, from: NodeId, arrivals: Vec<WireEntry>) {
        let latest = self.clock.wall().after(MAX_ENTRY_AHEAD);
        let (mut entries, mut has_updates) = (0, false);
        for WireEntry { kind, id, expiry, value } in arrivals {
            let is_foreign = self.is_impersonated_statement(kind, id, &value);
            let is_new =
                expiry <= latest && kind != EntryKind::CUTOFF && self.journal.merge_entry(kind, id, expiry, value);
            if is_new && is_foreign {
                self.report_impersonation(from, "a membership statement");
            }
            has_updates |= is_new;
            entries += usize::from(is_new && !kind.is_best_effort());
        }
        if entries > 0 {
            self.journal.defer(DeferredEffect::LogEvent(Fact::Learned { from, entries }));
        }
        if has_updates {
            self.record_progress(from);
        }
    }

    /// Checks a complete delta. Returns `None` if it has authors whose records are missing here. A frame carries only a limited number of
    /// records, so the next rounds bring the others, and the sender cuts the delta again.
    pub(in crate::replica) fn verify_delta(
        &self,
        complete: ReceivedDelta,
        received: &[Arc<NodeRecord>],
    ) -> Result<Option<VerifiedDelta>, Reject> {
        let ReceivedDelta { delta, marks } = complete;
        delta.validate().map_err(|_| Reject::Forged)?;
        let updates = delta.vector.changes_since(self.journal.head().cells.vector());
        if updates.iter().any(|(replica, _)| self.author_key(replica.node, received).is_none()) {
            return Ok(None);
        }
        let verified_marks = self.verify_marks(&delta.vector, marks, received)?;
        Ok(Some(VerifiedDelta { delta, verified_marks }))
    }

    /// Merges a whole delta, after it was checked.
    pub(in crate::replica) fn merge_delta(&mut self, from: NodeId, verified: VerifiedDelta) -> Result<(), Reject> {
        let VerifiedDelta { delta, verified_marks } = verified;
        let before = self.journal.head().cells.vector().clone();
        self.check_own_changes(from, &delta);
        let (until, ops) = (self.journal.head().latest_stamp(), delta.cells.iter().flat_map(|(_, cell)| cell.ops()));
        // A timestamp from too far in the future must not advance this node's hybrid clock.
        let latest = ops.map(|op| op.hlc).filter(|hlc| hlc.wall() <= until).max();
        let (full, sender) = (delta.full, delta.vector.clone());
        let changes = self.journal.merge(delta)?;
        if let Some(latest) = latest {
            // Later local writes must be ordered after the merged ones, even if this node's wall clock is slower.
            self.clock.observe(latest);
        }
        verified_marks.into_iter().for_each(|mark| self.journal.store_high_water_mark(mark));
        if !changes.is_empty() {
            self.questions.invalidate_misses(&changes.born);
            self.journal.defer(DeferredEffect::LogEvent(Fact::Merged { from, cells: changes.put.len(), full }));
            if let Some(peer) = self.gossip.peers.get_mut(&from) {
                peer.stats.cells_in += changes.put.len() as u64;
            }
            let cells = &self.journal.head().cells;
            if changes.put.iter().any(|key| cells.get(key).is_some_and(|cell| !cell.is_live())) {
                self.upkeep.record_removal();
            }
            self.audit_merged_changes(&changes, &before);
            self.journal.mark_merged_dirty(&changes.put, &before);
            self.apply_received_acceptance();
            self.complete_provider_removals(&before, &sender, &changes.put);
        }

        // A peer repeats its delta in every reply until this node can acknowledge it, so more rounds would not help.
        let is_repeated =
            before.covers(&sender) && self.gossip.peers.get(&from).is_some_and(Peer::has_large_outgoing_delta);
        if !is_repeated {
            self.record_progress(from);
        }
        Ok(())
    }

    /// Signs out the users who linked an account while another node removed its provider.
    fn complete_provider_removals(&mut self, before: &VersionVector, sender: &VersionVector, changed: &[CellId]) {
        let view = self.journal.head();
        let users = view.users_missed_by_removals(before, sender, changed);
        let changes: Vec<Change> =
            users.into_iter().flat_map(|user| Change::revoke(Revocation::User(user), view)).collect();
        changes.into_iter().for_each(|change| self.apply_change(change, &mut Default::default()));
    }

    fn record_progress(&mut self, from: NodeId) {
        if let Some(peer) = self.gossip.peers.get_mut(&from) {
            peer.record_progress();
        }
    }

    /// Checks that every vector entry beyond ours has a mark that its author signed. The author's record may have come in the same frame.
    fn verify_marks(
        &self,
        vector: &VersionVector,
        marks: Vec<Mark>,
        received: &[Arc<NodeRecord>],
    ) -> Result<Vec<Mark>, Reject> {
        let mut offered: BTreeMap<ReplicaId, Mark> = BTreeMap::new();
        for mark in marks {
            let better = offered.get(&mark.replica).is_none_or(|known| known.seq < mark.seq);
            if better {
                offered.insert(mark.replica, mark);
            }
        }
        let mut verified_marks = Vec::new();
        for (replica, seq) in vector.changes_since(self.journal.head().cells.vector()) {
            // A relaying peer could otherwise advance another node's counter, and that node's real writes would then
            // be skipped.
            let mark = offered.remove(&replica).filter(|mark| mark.seq >= seq).ok_or(Reject::Forged)?;
            let point = self.author_key(replica.node, received).ok_or(Reject::Forged)?;
            let key = self.frames.verifier(replica.node, &point).ok_or(Reject::Forged)?;
            if !mark.verify(&*key, self.frames.cluster()) {
                return Err(Reject::Forged);
            }
            verified_marks.push(mark);
        }
        Ok(verified_marks)
    }

    /// Returns a node's gossip key from its stored record or from one in this frame. A pinned key is not enough: a
    /// replica that stores a node's writes must be able to forward its record, even after that node has left.
    fn author_key(&self, node: NodeId, received: &[Arc<NodeRecord>]) -> Option<PublicPoint> {
        if node == self.keys.node() {
            return Some(self.keys.gossip_key());
        }
        let recorded = self.journal.head().nodes.get(&node).map(|record| record.gossip_key);
        let from_frame = || received.iter().find(|record| record.node == node).map(|record| record.gossip_key);
        recorded.or_else(from_frame)
    }
}
