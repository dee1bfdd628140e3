//! Replicates the audit log: attaches this node's new entries to every gossip message until the peer has acknowledged
//! them.
//!
//! The peer normally commits a change and its entry in one transaction. A write concern counts the peer only after it
//! has acknowledged both, unless it needs entries that are no longer in memory.

use super::compose::LocalState;
use super::peer::Peer;
use crate::state::{TimedAuditEntry, View};
use crate::wire::message::{MAX_AUDIT_ENTRIES, Message};

/// Leaves most of a frame for cells and revocations.
const MAX_AUDIT_BYTES: usize = 64 << 10;

/// A peer's position in this node's entries. It outlasts the peer's incarnation, because repair refills a lost database.
#[derive(Default)]
pub(super) struct AuditProgress {
    acknowledged: u64,
    /// The last entry in a reply that is presumed to have arrived.
    pub presumed_delivered: u64,
}

impl Peer {
    /// Whether the peer has stored the entries up to this number.
    pub(crate) fn has_audit_entries(&self, number: u64) -> bool {
        self.audit.acknowledged >= number
    }

    pub(super) fn lacks_audit_entries(&self, view: &View) -> bool {
        !self.has_audit_entries(view.recent_audit.last_number())
            && self.audit.presumed_delivered < view.recent_audit.last_number()
    }

    pub(super) fn compose_audit_entries(&mut self, local: &LocalState<'_>) -> Vec<(u64, TimedAuditEntry)> {
        let (view, max_bytes) = (local.view, (self.known.window.bytes() / 2).min(MAX_AUDIT_BYTES));
        let (mut entries, mut bytes) = (Vec::new(), 0);
        if self.has_audit_entries(view.recent_audit.last_number()) {
            return entries;
        }
        for (number, entry) in view.recent_audit.entries_after(self.audit.acknowledged).take(MAX_AUDIT_ENTRIES) {
            bytes += entry.1.len();
            // The first entry is sent whatever its size, so that a large one cannot stall replication.
            if bytes > max_bytes && !entries.is_empty() {
                self.known.window.record_full_message(view.config.gossip.round_timeout, local.now);
                break;
            }
            entries.push((*number, entry.clone()));
        }
        entries
    }

    /// Records the message's acknowledgment, and returns its entries that are not stored yet.
    pub(super) fn receive_audit_entries(&mut self, message: &Message) -> Vec<TimedAuditEntry> {
        self.audit.presumed_delivered = 0;
        if message.audit_stored > self.audit.acknowledged {
            self.audit.acknowledged = message.audit_stored;
            self.record_progress();
        }
        // The peer resends entries until it receives an acknowledgment, so some may be duplicates.
        let new = message.audit_entries.iter().filter(|(number, _)| *number > self.known.audit_stored);
        new.map(|(_, entry)| entry.clone()).collect()
    }
}
