//! Determines which expiring entries a node has received, whether or not it has merged them correctly.

use std::collections::BTreeMap;

use symbolon_core::state::{EntryId, EntryValue, View};

use super::entries::includes;

/// The values that one node has acknowledged to its peers, but that its durable state did not include afterwards.
#[derive(Clone, Default)]
pub struct AcknowledgedEntries(BTreeMap<EntryId, Vec<EntryValue>>);

impl AcknowledgedEntries {
    /// Records a value that the network delivered, and that the node acknowledged.
    pub fn record(&mut self, id: EntryId, value: EntryValue) {
        self.0.entry(id).or_default().push(value);
    }

    /// Whether the node has stored or acknowledged a value that includes `part`. `view` is its durable state.
    pub fn has_received(&self, view: &View, id: &EntryId, part: &EntryValue) -> bool {
        view.entries.get(id).is_some_and(|stored| includes(id.kind, stored, part))
            || self.0.get(id).is_some_and(|values| values.iter().any(|value| includes(id.kind, value, part)))
    }
}
