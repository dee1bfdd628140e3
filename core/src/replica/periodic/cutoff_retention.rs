//! Retains each cutoff (a marker that revokes earlier sessions and tokens) until every credential that it revokes has
//! expired. The default lifetime, [`CUTOFF_TTL`], is too short if the clock was slow, or if a partitioned member
//! continued to issue credentials.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::config::CUTOFF_TTL;
use crate::crdt::{Entry, Hlc, NodeId};
use crate::gossip::Peer;
use crate::replica::Replica;
use crate::state::{CutoffVector, EntryId, EntryKind, EntryValue, FIRST_FACTOR_AUTHOR};
use crate::time::Wall;

fn cutoff_id_range() -> RangeInclusive<EntryId> {
    EntryId::new(EntryKind::CUTOFF, [0; 16])..=EntryId::new(EntryKind::CUTOFF, [0xff; 16])
}

impl Replica {
    /// Compensates for a clock that was slow by this much.
    pub(in crate::replica) fn extend_own_cutoffs(&mut self, by: Duration) {
        let (authors, latest) = ([self.keys.node(), FIRST_FACTOR_AUTHOR], self.clock.wall().after(CUTOFF_TTL));
        self.extend_cutoffs(|cutoff, expiry| {
            cutoff.0.iter().any(|(replica, _)| authors.contains(&replica.node)).then(|| expiry.after(by).min(latest))
        });
    }

    /// Renews the cutoffs that a member may still lack, halfway through their lifetime. A connected member's record is
    /// never more than an hour old.
    pub(in crate::replica) fn renew_unreplicated_cutoffs(&mut self) {
        let (view, now) = (self.journal.head(), self.clock.wall());
        let oldest = view.pinned.keys().filter_map(|node| Some(view.nodes.get(node)?.signed)).min();
        let Some(oldest) = oldest else { return };
        let since = oldest.before(self.max_drift() * 2);
        self.extend_cutoffs(|cutoff, expiry| {
            // Peers may have purged an expired cutoff, and have issued credentials that do not list it.
            let is_due = now < expiry && expiry < now.after(CUTOFF_TTL / 2);
            (is_due && cutoff.0.iter().any(|(_, stamp)| Hlc(stamp).wall() >= since)).then(|| now.after(CUTOFF_TTL))
        });
    }

    /// The expiry with which to store a received entry. A cutoff that arrives late must also outlast the credentials
    /// that this node issued in the meantime.
    pub(in crate::replica) fn expiry_for_received_entry(
        &self,
        id: EntryId,
        value: &EntryValue,
        expiry: Wall,
    ) -> Wall {
        let entries = &self.journal.head().entries;
        let is_new = || entries.get(&id).is_none_or(|known| id.join(known, value) != *known);
        if id.kind != EntryKind::CUTOFF || entries.is_permanently_expired(expiry) || !is_new() {
            return expiry;
        }
        let now = self.clock.wall();
        let last_issue = if self.signing.has_signed() { Some(now) } else { self.absence.start() };
        let needed = last_issue.map(|at| at.min(now).after(CUTOFF_TTL));
        // Purging waits for the same margin.
        let is_late = |needed: &Wall| *needed > expiry.after(self.max_drift() * 2);
        needed.filter(is_late).unwrap_or(expiry)
    }

    /// Purges the expired cutoffs that a peer has purged, before its changes are merged. The credentials that were issued
    /// since do not list them, so they would be revoked here, and through a sweep or a later cutoff everywhere.
    pub(in crate::replica) fn follow_peer_cutoff_purge(&mut self, peer: NodeId) {
        let Some(mark) = self.gossip.peers.get(&peer).and_then(Peer::purge_mark) else { return };
        // The local limit keeps a peer with a fast clock from purging cutoffs that are still needed.
        let (mark, entries) = (mark.min(self.purge_horizon()), &self.journal.head().entries);
        let is_due =
            mark > entries.purge_mark() && entries.range(cutoff_id_range()).any(|(_, expiry)| expiry <= mark);
        let may_purge = !self.clock.is_doubtful() && !self.journal.has_failed();
        if is_due && may_purge {
            // This purge cannot wait, so the rest of the sweep runs now.
            while self.sweep_credential_batch() {}
            self.journal.purge_entries(mark);
        }
    }

    fn extend_cutoffs(&mut self, new_expiry: impl Fn(CutoffVector, Wall) -> Option<Wall>) {
        let entries = self.journal.head().entries.clone();
        for (id, expiry) in entries.range(cutoff_id_range()) {
            let Some(value) = entries.get(id) else { continue };
            if let Some(expiry) = CutoffVector::read(value).and_then(|cutoff| new_expiry(cutoff, expiry)) {
                self.journal.add_entry(expiry, *id, value.clone(), true);
            }
        }
    }
}
