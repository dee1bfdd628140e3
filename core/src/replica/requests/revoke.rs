//! Writes cutoffs (which revoke all of a subject's sessions and tokens), and performs the revocations that the
//! replica initiates itself.

use crate::config::CUTOFF_TTL;
use crate::crdt::{NodeId, ReplicaId};
use crate::replica::Replica;
use crate::replica::replication::parts::ChangeScope;
use crate::request::{Change, Revocation};
use crate::state::{CutoffVector, EntryId};
use crate::time::Wall;

impl Replica {
    /// Makes a revocation. Its cutoffs are kept for their full time after `from`.
    pub(in crate::replica) fn apply_revocation(&mut self, revocation: Revocation<'_>, from: Wall) {
        for change in Change::revoke(revocation, self.journal.head()) {
            match change {
                Change::CutOff(entry) => _ = self.write_own_cutoff(entry, from.after(CUTOFF_TTL)),
                change => self.apply_change(change, &mut Default::default()),
            }
        }
    }

    /// Permanently revokes the stored credentials that would become valid again when a cutoff expires. A sweep starts
    /// once an hour, and each call handles one batch. Cutoffs must not be purged while a sweep is unfinished.
    ///
    /// Returns whether the call handled a batch.
    pub(in crate::replica) fn sweep_credential_batch(&mut self) -> bool {
        if self.journal.has_failed() || self.clock.is_doubtful() {
            return false;
        }
        let is_new_sweep = self.upkeep.try_start_credential_sweep(self.clock.wall());
        let cursor = if is_new_sweep { Some("") } else { self.upkeep.sweep_cursor() };
        let Some(cursor) = cursor else { return false };
        let (consents, next) = self.journal.head().find_cut_off_consents(cursor);
        self.upkeep.set_sweep_cursor(next);
        let revocation = match is_new_sweep {
            true => Revocation::CutOffCredentials { consents: &consents },
            false => Revocation::CutOffConsents(&consents),
        };
        self.apply_revocation(revocation, self.clock.wall());
        true
    }

    /// Writes a cutoff in this replica's name.
    pub(in crate::replica) fn write_own_cutoff(&mut self, entry: EntryId, expiry: Wall) -> bool {
        self.write_cutoff(self.journal.replica_id(), entry, expiry).is_some()
    }

    /// Writes a cutoff that a request asks for, and notes its number for the receipt.
    pub(in crate::replica) fn cut_off_for_request(&mut self, node: NodeId, entry: EntryId, basis: &mut ChangeScope) {
        let author = ReplicaId { node, ..self.journal.replica_id() };
        if let Some(number) = self.write_cutoff(author, entry, self.clock.wall().after(CUTOFF_TTL)) {
            (basis.entries, basis.last_cutoff) = (true, number.max(basis.last_cutoff));
        }
    }

    /// Only the greatest number of an author counts, so each exceeds the last one, even if the clock went back.
    fn write_cutoff(&mut self, author: ReplicaId, entry: EntryId, expiry: Wall) -> Option<u64> {
        let known = self.journal.head().entries.get(&entry).and_then(CutoffVector::read).unwrap_or_default();
        let number = self.clock.stamp().0.max(known.0.get(author).saturating_add(1));
        self.journal.add_entry(expiry, entry, CutoffVector::singleton(author, number).write(), true).then_some(number)
    }
}
