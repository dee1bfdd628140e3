//! Makes changes durable: it gives each change a timestamp, and combines all changes of one event, and everything derived from them, into
//! one write.

use super::Replica;
use super::expulsion_notice::Parting;
use super::parts::{Closed, Held};
use crate::crdt::NodeId;
use crate::state::{CellId, Value};
use crate::wire::row::Meta;

impl Replica {
    /// Writes a cell in this replica's name.
    pub(super) fn write(&mut self, key: CellId, value: Value) {
        self.journal.write(key, value, self.clock.stamp());
    }

    /// Removes a cell in this replica's name; false if nothing was live.
    pub(super) fn remove(&mut self, key: CellId) -> bool {
        self.journal.remove(key, self.clock.stamp())
    }

    /// Removes a pinned peer, and sends it the reason. Returns false if it was not pinned.
    pub(super) fn drop_pinned(&mut self, node: NodeId) -> bool {
        let Some(peer) = self.journal.drop_pinned(node) else { return false };
        if let Some(to) = self.destination(node) {
            self.journal.hold(Held::LastWord(Parting { peer, to }));
        }
        true
    }

    /// Combines all changes of this event into one write, for which everything that depends on them waits.
    pub(super) fn close_write(&mut self) {
        if self.journal.take_roster_news() {
            self.refresh_roster();
        }
        while let Some(rewrite) = self.journal.take_rewrite() {
            self.sign_record(rewrite);
        }
        let local = Meta {
            clock: self.clock.last(),
            active_at: self.active_at(),
            is_clock_unverified: self.clock.is_unverified(&self.gossip),
            has_restored_members: self.recovery.is_verifying_members(),
            ..Meta::default()
        };
        let draft = match self.journal.close(local) {
            Closed::Free(held) => return held.into_iter().for_each(|held| self.release(held)),
            Closed::Refused(held) => return held.into_iter().for_each(|held| self.refuse(held)),
            Closed::Draft(draft) => draft,
        };
        if draft.keys {
            self.refresh_keys();
        }
        if draft.wrapping {
            self.refresh_wrapping();
        } else if draft.sealing {
            self.choose_sealing();
        }
        let write = self.journal.enter(draft);
        self.out.push(write);
    }
}
