//! An index of the apps that have claim mappings. It avoids decoding every app to find them, which would keep them
//! all in memory.

use minicbor::Decoder;

use crate::crdt::Cell;
use crate::state::{CellId, Client, CollectionValue, Value, View};

/// The CBOR keys of `saml_name_id` and of the fields that [`Client::maps_claims`] reads.
const MAPPING_CBOR_KEYS: [u64; 6] = [85, 140, 141, 143, 144, 145];

fn has_mapping_key(app: &[u8]) -> Option<bool> {
    let mut decoder = Decoder::new(app);
    for _ in 0..decoder.map().ok()?? {
        if MAPPING_CBOR_KEYS.contains(&decoder.u64().ok()?) {
            return Some(true);
        }
        decoder.skip().ok()?;
    }
    Some(false)
}

impl View {
    /// Updates the index after a cell has changed.
    pub(in crate::state) fn update_mapping_index(&mut self, id: &CellId) {
        if id.collection != Client::COLLECTION {
            return;
        }
        // A value that cannot be parsed counts as a candidate, so that the index never misses an app.
        let is_candidate =
            |cell: &Cell<Value>| cell.siblings().any(|it| has_mapping_key(it.value.raw()) != Some(false));
        if self.cells.get(id).is_some_and(is_candidate) {
            self.merges.mapping_apps.insert(id.id.clone());
            self.index_name_id_claim(&id.id);
        } else {
            self.merges.mapping_apps.remove(&id.id);
        }
    }

    /// The apps that may have claim mappings or a mapped NameID.
    pub(in crate::state) fn mapping_apps(&self) -> impl Iterator<Item = &Client> {
        self.merges.mapping_apps.iter().flat_map(|id| self.app_versions(id))
    }

    /// An app, and its concurrent versions if it is suspended. A suspended app has no mappings, but they return when
    /// a version is chosen.
    pub(in crate::state) fn app_versions(&self, id: &str) -> Vec<&Client> {
        let Some(app) = self.get::<Client>(id) else { return Vec::new() };
        let cell = self.cell(Client::COLLECTION, id).filter(|_| self.is_suspended(Client::COLLECTION, id));
        let versions = cell.into_iter().flat_map(Cell::siblings).filter_map(|it| it.value.read::<Client>());
        versions.chain([app]).collect()
    }
}
