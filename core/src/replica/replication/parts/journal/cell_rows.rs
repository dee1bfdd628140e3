//! Encodes changed cells as rows. The rows of a large write are encoded one at a time, while the store commits them:
//! all together would need about as much memory as the cells themselves.

use super::Journal;
use crate::crdt::DottedStore;
use crate::crypto::Crypto;
use crate::mutants::{Mutant, trigger};
use crate::replica::{IdentityKeys, Row, Table, WriteId};
use crate::state::{CellId, Value};
use crate::wire::row;

/// A write with more cells than this streams their rows, if the driver has enabled that.
const MAX_BATCHED_CELLS: usize = 512;

/// The rows of a large write's cells, encoded on demand from a snapshot.
pub type RowStream = Box<dyn Iterator<Item = Row> + Send>;

impl Journal {
    /// Makes later large writes stream the rows of their cells.
    pub(crate) fn enable_row_streams(&mut self) {
        self.streams_rows = true;
    }

    /// Takes the rows that belong to this write in addition to its batch.
    pub(crate) fn take_row_stream(&mut self, id: WriteId) -> Option<RowStream> {
        let (changed, cells) = self.streamed_cells.remove(&id)?;
        let (keys, crypto) = (self.keys.clone(), self.crypto.clone());
        Some(Box::new(changed.into_iter().map(move |key| cell_row(&key, &cells, &keys, &crypto))))
    }

    /// Adds the rows of the changed cells to the batch, or returns the cells if their rows are to be streamed.
    pub(super) fn add_cell_rows(&self, mut changed: Vec<CellId>, batch: &mut Vec<Row>) -> Option<Vec<CellId>> {
        changed.sort_unstable();
        changed.dedup();
        if self.streams_rows && changed.len() > MAX_BATCHED_CELLS {
            return Some(changed);
        }
        batch.extend(changed.iter().map(|key| cell_row(key, &self.head.cells, &self.keys, &self.crypto)));
        None
    }
}

fn cell_row(key: &CellId, cells: &DottedStore<CellId, Value>, keys: &IdentityKeys, crypto: &Crypto) -> Row {
    let (row, value) = (row::cell_key(key), cells.get(key).map(row::encode_cell));
    let value = match trigger(Mutant::SecretInRow, key.collection.is_secret()) {
        true => value.map(|cell| row::encode_encrypted_cell(&keys.encrypt_cell(crypto, &row, &cell))),
        false => value,
    };
    Row { table: Table::Cells, key: row, value }
}
