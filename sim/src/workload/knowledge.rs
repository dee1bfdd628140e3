//! Determines whether a node has received the effects of a request. The evidence is the node's durable state, and
//! the entries that it has acknowledged on the network. Neither is evaluated with the product's merge.

use std::sync::Arc;

use symbolon_core::crdt::{MAX_SEQ, ReplicaId};
use symbolon_core::state::{EntryId, EntryKind, EntryValue, View};
use symbolon_core::time::Wall;

use crate::model::delivery::AcknowledgedEntries;
use crate::model::entries::may_include_change;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryStatus {
    No,
    /// The node has some of the effects, or they are not known exactly.
    Maybe,
    Yes,
}

/// A node's state before and after a request. The difference includes the request's effects, and perhaps others.
pub(crate) struct RequestEffects {
    before: Arc<View>,
    after: Arc<View>,
    /// The node's own replicas that wrote cells.
    writers: Vec<ReplicaId>,
    entries: Vec<EntryId>,
    /// The replicas with a write in `after` that was lost with a disk.
    lost_writers: Vec<ReplicaId>,
}

/// The entries that nodes replicate promptly.
fn replicated_entries(view: &View) -> impl Iterator<Item = (Wall, &EntryId, &EntryValue)> {
    let is_common =
        |kind: EntryKind| ![EntryKind::LISTED, EntryKind::RETIRED_KEY, EntryKind::APP_SESSIONS].contains(&kind);
    view.entries.iter().filter(move |(_, id, _)| is_common(id.kind))
}

impl RequestEffects {
    pub fn new(before: Arc<View>, after: Arc<View>) -> RequestEffects {
        let (old, new) = (before.cells.vector(), after.cells.vector());
        let writers = new.incarnations(after.identity.node).filter(|own| new.get(*own) > old.get(*own)).collect();
        let changed = replicated_entries(&after).filter(|(_, id, value)| before.entries.get(id) != Some(value));
        let entries = changed.map(|(_, id, _)| *id).collect();
        RequestEffects { writers, entries, lost_writers: Vec::new(), before, after }
    }

    /// "A change is lost with its node's disk if it has reached no peer." `remaining` are the states after the loss.
    pub(crate) fn record_disk_loss(&mut self, remaining: &[Arc<View>]) {
        for (writer, seq) in self.after.cells.vector().iter() {
            if remaining.iter().all(|view| view.cells.vector().get(writer) < seq) {
                self.lost_writers.push(writer);
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.writers.is_empty() && self.entries.is_empty()
    }

    pub(crate) fn removes_keys(&self) -> bool {
        self.before.wrapping.keys.iter().any(|key| self.after.wrapping.keys.iter().all(|kept| kept.id != key.id))
    }

    /// `is_gone` reports whether an entry with this expiry can no longer arrive.
    pub(crate) fn received_by(
        &self,
        view: &View,
        acknowledged: &AcknowledgedEntries,
        is_gone: impl Fn(Wall, &EntryId) -> bool,
    ) -> DeliveryStatus {
        let has_entry = |(expiry, id, value)| {
            // Without a cell, nothing shows that the node would have received the expired entry.
            let is_needed = || self.writers.is_empty() && self.entries.contains(id);
            acknowledged.has_received(view, id, value) || is_gone(expiry, id) && !is_needed()
        };
        let (vector, before) = (view.cells.vector(), &self.before);
        let is_unchanged = |id: &EntryId| {
            let values = view.entries.get(id).zip(self.after.entries.get(id));
            values.is_none_or(|(value, after)| !may_include_change(id.kind, value, before.entries.get(id), after))
        };

        // Once an incarnation is closed, vectors also cover the writes that it lost.
        let has_cells = vector.covers(self.after.cells.vector())
            && self.lost_writers.iter().all(|writer| vector.get(*writer) < MAX_SEQ);

        if has_cells && replicated_entries(&self.after).all(has_entry) {
            DeliveryStatus::Yes
        } else if self.writers.iter().all(|writer| vector.get(*writer) <= before.cells.vector().get(*writer))
            && self.entries.iter().all(is_unchanged)
        {
            DeliveryStatus::No
        } else {
            DeliveryStatus::Maybe
        }
    }

    /// Whether a node has the keys with which the request may have signed a credential.
    pub(crate) fn has_signing_keys_at(&self, view: &View) -> bool {
        self.before.signer.iter().chain(&self.after.signer).all(|signer| view.token_keys.contains_key(&*signer.kid))
    }
}
