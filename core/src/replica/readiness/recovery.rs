//! Recovery from a lost, damaged or restored database. Such a database may lack revocations, so it is marked as
//! unconfirmed. The node does not serve until a peer with an intact database has confirmed its state, or the operator
//! has accepted it. The same applies to a database that was rolled back.

use super::parts::RestoredKeys;
use crate::gossip::Peer;
use crate::mutants::mutate;
use crate::provisioning::hold_activations;
use crate::replica::replication::parts::DeferredEffect;
use crate::replica::{Fact, Replica};
use crate::request::{Change, Revocation};
use crate::state::{CellId, PendingReview, RecoveryMark, RevocationMark, status};
use crate::time::Wall;
use crate::wire::audit::AuditEntry;

impl Replica {
    /// Handles the mark at boot. `restored` is the time of the backup, on the first boot after a restore.
    pub(in crate::replica) fn begin_recovery(&mut self, restored: Option<Wall>) {
        let is_alone = self.journal.head().pinned.is_empty();
        if let Some(backup_time) = restored {
            self.begin_from_backup(backup_time, is_alone);
        }
        if self.recovery.was_rolled_back() {
            self.handle_rollback();
        } else if is_alone && self.journal.head().has_stored_rollback() && !self.is_recovering() {
            self.mark_as_unconfirmed();
        }
        if let Some(cause) = self.recovery.recovery_mark() {
            // Only the first boot after the loss finds no record of this node.
            if cause == RecoveryMark::Lost && !self.journal.durable().nodes.contains_key(&self.keys.node()) {
                self.record_audit_gap("lose_database");
            }
            self.recovery.record_restored_keys(RestoredKeys::from_view(self.journal.head()));
            self.journal.defer(DeferredEffect::LogEvent(Fact::Unconfirmed { cause, is_alone }));
        }
    }

    /// Treats the database as an older copy. A single node waits for the operator, because accepting the database
    /// signs out all users, and a newer backup may exist.
    pub(in crate::replica) fn handle_rollback(&mut self) {
        let is_alone = self.journal.head().pinned.is_empty();
        self.mark_as_unconfirmed();
        self.record_audit_gap("detect_rollback");
        self.journal.mark_meta_dirty();
        self.journal.defer(DeferredEffect::LogEvent(Fact::RolledBack { is_alone }));
    }

    /// Stops serving until a peer has confirmed the database, or the operator has accepted it.
    pub(in crate::replica) fn mark_as_unconfirmed(&mut self) {
        if self.recovery.recovery_mark().is_none() {
            self.recovery.record_restored_keys(RestoredKeys::from_view(self.journal.head()));
        }
        self.recovery.mark_as_restored(self.clock.tick());
        self.journal.rewrite_record(0);
        self.require_resync();
        // A node without peers has no catch-up to begin, but its data is outdated too.
        if self.journal.head().is_caught_up {
            self.journal.mark_behind(self.clock.now());
        }
    }

    fn request_review(&mut self) {
        if let Ok(change) = Change::put(PendingReview::RESTORED, &PendingReview { since: self.clock.wall() }) {
            self.apply_change(change, &mut Default::default());
        }
    }

    /// Records that earlier audit entries of this node are missing, so that searches can report it.
    pub(in crate::replica) fn record_audit_gap(&mut self, action: &'static str) {
        let actor = format!("node {}", self.journal.head().identity.name);
        self.journal
            .append_audit(&AuditEntry { actor, action: action.into(), ..AuditEntry::default() }, self.clock.wall());
    }

    /// No peer can confirm the backup of a lone node, so restoring it implies accepting it.
    fn begin_from_backup(&mut self, backup_time: Wall, is_alone: bool) {
        if is_alone && self.recovery.recovery_mark() == Some(RecoveryMark::Restored) {
            self.accept_database();
        } else if is_alone {
            self.apply_revocation(Revocation::Everything);
            self.hold_provisioning();
        }
        let mut draft = self.draft_operator_audit("restore_backup", &[Change::Audit]);
        draft.entry.written_ms = Some(backup_time.0);
        self.commit_audit(draft, false);
        self.journal.defer(DeferredEffect::LogEvent(Fact::RestoredFromBackup { made: backup_time, is_alone }));
    }

    /// Returns true while the mark keeps this node from serving, which is until its removal is durable.
    pub(in crate::replica) fn is_recovering(&self) -> bool {
        let is_marked = self.recovery.recovery_mark().is_some_and(RecoveryMark::blocks_serving);
        is_marked || self.journal.durable().is_recovering()
    }

    /// Revokes the keys that only this database contained, in the write that stores another node's acceptance. After a
    /// restart, that acceptance would look like part of the backup.
    pub(in crate::replica) fn apply_received_acceptance(&mut self) {
        let view = self.journal.head();
        let is_superseded =
            |keys: &RestoredKeys| view.has_revocation_since(&[RevocationMark::Acceptance], &keys.acceptances);
        let Some(keys) = self.recovery.restored_keys().filter(|keys| is_superseded(keys)).cloned() else { return };

        self.revoke_keys(&keys);
        if self.recovery.recovery_mark() == Some(RecoveryMark::Restored) {
            self.hold_provisioning();
        }
    }

    /// Clears the mark and imports the users file, once an unmarked peer has confirmed this node's state.
    pub(in crate::replica) fn advance_recovery(&mut self) {
        let Some(since) = self.recovery.awaiting_confirmation_since() else { return };
        let peer = self.gossip.peers.values().find(|peer| peer.has_confirmed(since)).map(|peer| peer.node);
        if let Some(by) = peer.filter(|_| self.recovery.recovery_mark().is_some()) {
            let is_from_backup = self.recovery.recovery_mark() == Some(RecoveryMark::Restored);
            // An acceptance on another node could not revoke the keys that only this database contained.
            let restored = self.recovery.clear_mark();
            let is_superseded = |keys: &RestoredKeys| {
                self.journal.head().has_revocation_since(&[RevocationMark::Acceptance], &keys.acceptances)
            };
            if let Some(keys) = restored.filter(is_superseded) {
                self.revoke_keys(&keys);
                if is_from_backup {
                    self.hold_provisioning();
                }
            }
            self.journal.rewrite_record(0);
            self.journal.defer(DeferredEffect::LogEvent(Fact::Confirmed { by }));
        }
        mutate!(UsersFileReimported, {
            if !self.gossip.peers.values().any(Peer::is_reachable) {
                return self.import_users_file();
            }
        });
        let view = self.journal.head();
        let is_trusted = self.recovery.recovery_mark().is_none() && (peer.is_some() || view.pinned.is_empty());
        // The import waits for a confirmed state, or it could recreate users who were deleted on a peer.
        if is_trusted {
            self.recovery.stop_waiting();
            self.import_users_file();
        }
    }

    /// Accepts the database as the truth, and revokes everything whose revocation it may lack.
    pub(in crate::replica) fn accept_database(&mut self) {
        // A joining node that starts a new cluster has lost nothing.
        if self.recovery.recovery_mark() != Some(RecoveryMark::Joining) {
            self.request_review();
        }
        self.remove(CellId::of::<PendingReview>(PendingReview::ROLLED_BACK));
        self.absence.end(self.clock.now());
        self.recovery.clear_mark();
        self.recovery.stop_waiting();
        self.convert_accounts();
        self.apply_revocation(Revocation::Database);
        self.hold_provisioning();
        self.withdraw_signing_keys(&RestoredKeys::from_view(self.journal.head()));
        self.replace_wrapping_keys();
        self.replicate_import_record();
        self.import_users_file();
        self.journal.rewrite_record(0);
    }

    /// Provisioning would otherwise reactivate the accounts of users who have left since the backup.
    fn hold_provisioning(&mut self) {
        for change in hold_activations(self.journal.head(), self.clock.wall()) {
            self.apply_change(change, &mut Default::default());
        }
    }

    fn revoke_keys(&mut self, keys: &RestoredKeys) {
        self.withdraw_signing_keys(keys);
        for id in &keys.wrapping {
            if self.journal.head().wrapping_keys().any(|(named, _)| named == *id) {
                self.retire_wrapping_key(*id);
            }
        }
    }

    fn withdraw_signing_keys(&mut self, keys: &RestoredKeys) {
        for kid in &keys.signing {
            if !self.journal.head().key_is_withdrawn(kid) {
                self.write(CellId::new(status::KEYS, kid.clone()), status::denied_value());
            }
        }
    }
}
