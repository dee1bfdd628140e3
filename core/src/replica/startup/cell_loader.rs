//! Collects the cells that are read from disk, in as little memory as possible.

use crate::crdt::{Cell, DeltaFault, DottedStore, StoreLoader, VersionVector};
use crate::state::{CellId, Collection, CollectionValue, Credential, ImportedPassword, Profile, Sub, Value};

/// The number of cells whose values are packed together.
const BATCH_CELLS: usize = 1024;
/// The number of encrypted rows in one buffer.
const BUFFER_ROWS: usize = 128;
/// The collections in which most users have a cell whose ID is their login name, as their profile's is.
const KEYED_BY_LOGIN_NAME: [Collection; 3] = [Sub::COLLECTION, Credential::COLLECTION, ImportedPassword::COLLECTION];

/// A [`StoreLoader`] that packs values into blocks, and stores each login name once.
#[derive(Default)]
pub(in crate::replica) struct CellLoader {
    store: StoreLoader<CellId, Value>,
    batch: Vec<(CellId, Cell<Value>)>,
}

impl CellLoader {
    pub(in crate::replica) fn add_cell(&mut self, key: CellId, cell: Cell<Value>) {
        self.batch.push((key, cell));
        if self.batch.len() == BATCH_CELLS {
            self.store_batch();
        }
    }

    pub(in crate::replica) fn len(&self) -> usize {
        self.store.len() + self.batch.len()
    }

    /// See [`StoreLoader::finish`].
    pub(in crate::replica) fn finish(
        mut self,
        vector: VersionVector,
        floor: VersionVector,
    ) -> Result<DottedStore<CellId, Value>, DeltaFault> {
        self.store_batch();
        self.store.finish(vector, floor)
    }

    fn store_batch(&mut self) {
        Value::pack_cells(&mut self.batch);
        for (mut key, cell) in self.batch.drain(..) {
            // Profiles sort before these collections, so they are already loaded.
            if KEYED_BY_LOGIN_NAME.contains(&key.collection)
                && let Some(profile) = self.store.stored_key(&CellId::new(Profile::COLLECTION, key.id.clone()))
            {
                key.id = profile.id.clone();
            }
            self.store.add_cell(key, cell);
        }
    }
}

/// Rows that cannot be decrypted until the node's identity is known. Every imported password is one.
///
/// The rows are copied into buffers, which the allocator can reuse for the decrypted cells. The original allocations
/// belong to the thread that read the database, and would stay resident if they were freed after it has ended.
#[derive(Default)]
pub(in crate::replica) struct EncryptedRows(Vec<RowBuffer>);

#[derive(Default)]
struct RowBuffer {
    bytes: Vec<u8>,
    /// The lengths of each row's key and value.
    lengths: Vec<(usize, usize)>,
}

impl EncryptedRows {
    pub(in crate::replica) fn push(&mut self, key: &[u8], value: &[u8]) {
        let mut buffer = self.0.pop_if(|last| last.lengths.len() < BUFFER_ROWS).unwrap_or_default();
        buffer.bytes.extend_from_slice(key);
        buffer.bytes.extend_from_slice(value);
        buffer.lengths.push((key.len(), value.len()));
        self.0.push(buffer);
    }

    /// Passes each key and value to `visit` until it fails, and frees each buffer after its last row.
    pub(in crate::replica) fn try_for_each<E>(
        self,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        for RowBuffer { bytes, lengths } in self.0 {
            let mut start = 0;
            for (key_len, value_len) in lengths {
                let (key, rest) = bytes[start..].split_at(key_len);
                visit(key, &rest[..value_len])?;
                start += key_len + value_len;
            }
        }
        Ok(())
    }
}
