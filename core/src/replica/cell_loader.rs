//! Collects the cells that are read from disk, in as little memory as possible.

use crate::crdt::{Cell, DeltaFault, DottedStore, StoreLoader, VersionVector};
use crate::state::{CellId, CollectionValue, Profile, Value};

/// The number of cells whose values are packed together.
const BATCH_CELLS: usize = 1024;

/// A [`StoreLoader`] that packs values into blocks, and stores each login name once.
#[derive(Default)]
pub(super) struct CellLoader {
    store: StoreLoader<CellId, Value>,
    batch: Vec<(CellId, Cell<Value>)>,
}

impl CellLoader {
    pub(super) fn add_cell(&mut self, key: CellId, cell: Cell<Value>) {
        self.batch.push((key, cell));
        if self.batch.len() == BATCH_CELLS {
            self.store_batch();
        }
    }

    pub(super) fn len(&self) -> usize {
        self.store.len() + self.batch.len()
    }

    /// See [`StoreLoader::finish`].
    pub(super) fn finish(
        mut self,
        vector: VersionVector,
        floor: VersionVector,
    ) -> Result<DottedStore<CellId, Value>, DeltaFault> {
        self.store_batch();
        self.store.finish(vector, floor)
    }

    fn store_batch(&mut self) {
        Value::pack_cells(&mut self.batch);
        for (CellId { collection, id }, cell) in self.batch.drain(..) {
            // Profiles sort before the other collections that are keyed by login name, so they are already loaded.
            let profile = CellId { collection: Profile::COLLECTION, id };
            let id = self.store.stored_key(&profile).map_or(profile.id, |stored| stored.id.clone());
            self.store.add_cell(CellId { collection, id }, cell);
        }
    }
}
