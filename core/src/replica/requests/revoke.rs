//! Writes revocation marks with their notices, and performs the revocations that the replica initiates itself.

use crate::crdt::Hlc;
use crate::replica::Replica;
use crate::replica::replication::parts::ChangeScope;
use crate::request::{Change, Revocation};
use crate::state::{CellId, NOTICE_TTL, RevocationMark, RevocationNotice};

impl Replica {
    /// Makes a revocation that no request has decided.
    pub(in crate::replica) fn apply_revocation(&mut self, revocation: Revocation<'_>) {
        for change in Change::revoke(revocation, self.journal.head()) {
            self.apply_change(change, &mut ChangeScope::default());
        }
    }

    /// Writes a mark in this replica's name.
    pub(in crate::replica) fn write_mark(&mut self, mut cell: CellId, basis: &mut ChangeScope) {
        self.withdraw_notices(&cell);
        let excess = RevocationMark::from_cell(&cell).and_then(|mark| self.journal.head().substitute_for_mark(mark));
        if let Some((substitute, replaced)) = excess {
            self.withdraw_notices(&substitute);
            cell = substitute;
            replaced.into_iter().for_each(|mark| _ = self.remove(mark));
        }

        // Stamps compare the timestamps of one replica, so they must increase even if the clock was set back.
        let own = self.journal.replica_id();
        let previous = self.journal.head().cells.get(&cell).and_then(|cell| cell.op_of(own));
        let earliest = previous.map_or(0, |op| op.hlc.0.saturating_add(1));
        let timestamp = self.clock.stamp().max(Hlc(earliest));
        let dot = self.write_at(cell.clone(), RevocationMark::value(), timestamp);

        let (entry, value) = RevocationNotice { dot, timestamp }.to_entry(&cell.id);
        self.journal.add_entry(self.clock.wall().after(NOTICE_TTL), entry, value, true);

        basis.cells = true;
        basis.entries = true;
        basis.last_revocation = basis.last_revocation.max(timestamp.0);
    }

    /// Announces the revocations again that wait behind a bulk transfer to a serving peer. A partition or a downtime may
    /// have outlasted their notices.
    pub(in crate::replica) fn renew_notices(&mut self) {
        let view = self.journal.durable().clone();
        let timeout = view.config.gossip.round_timeout;
        let receivers = self.gossip.peers.values().filter(|peer| {
            peer.is_receiving_bulk_transfer(timeout, self.clock.tick()) && view.recovery_mark_of(peer.node).is_none()
        });
        let vectors = Vec::from_iter(receivers.filter_map(|peer| peer.vector().cloned()));
        if vectors.is_empty() {
            return;
        }

        let now = self.clock.wall();
        for (entry, value) in view.notices_due(&vectors, now) {
            self.journal.add_entry(now.after(NOTICE_TTL), entry, value, true);
        }
    }

    fn withdraw_notices(&mut self, mark: &CellId) {
        for (entry, expiry, value) in self.journal.head().notice_withdrawals(&mark.id, self.clock.wall()) {
            self.journal.add_entry(expiry, entry, value, true);
        }
    }
}
