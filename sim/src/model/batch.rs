//! Decodes the rows of a batch that is being written to disk, for the reference model and the checks.

use std::cell::OnceCell;

use symbolon_core::crdt::{Cell, MAX_SEQ, ReplicaId, VersionVector};
use symbolon_core::crypto::Crypto;
use symbolon_core::replica::{IdentityKeys, Row, Table};
use symbolon_core::state::{CellId, Value};
use symbolon_core::wire::row;

/// A write batch whose cells are decoded lazily, at most once.
pub struct Batch<'a> {
    rows: &'a [Row],
    /// The encrypted cells of the batch, decrypted.
    decrypted: Vec<Row>,
    cells: OnceCell<Vec<(CellId, Cell<Value>)>>,
}

impl<'a> Batch<'a> {
    /// Wraps the rows that a node wrote, and decrypts its encrypted cells with the node's keys.
    pub fn new(rows: &'a [Row], keys: &IdentityKeys, crypto: &Crypto) -> Batch<'a> {
        let cells = rows.iter().filter(|row| row.table == Table::Cells);
        Batch {
            rows,
            decrypted: cells.filter_map(|row| keys.decrypt_cell_row(crypto, row)).collect(),
            cells: OnceCell::new(),
        }
    }

    pub fn rows(&self) -> &'a [Row] {
        self.rows
    }

    /// All cells that the batch writes.
    pub fn cells(&self) -> &[(CellId, Cell<Value>)] {
        self.cells.get_or_init(|| cells(self.rows).chain(cells(&self.decrypted)).collect())
    }
}

/// The ids of the cells that the batch writes or deletes.
pub fn keys(rows: &[Row]) -> impl Iterator<Item = CellId> + '_ {
    rows.iter().filter(|row| row.table == Table::Cells).filter_map(|row| row::read_cell_key(&row.key).ok())
}

/// The ids of the cells that the batch deletes.
pub(crate) fn deleted_keys(rows: &[Row]) -> impl Iterator<Item = CellId> + '_ {
    let cells = rows.iter().filter(|row| row.table == Table::Cells && row.value.is_none());
    cells.filter_map(|row| row::read_cell_key(&row.key).ok())
}

/// The cells that the batch writes in clear text. Deleted and encrypted cells are left out.
pub fn cells(rows: &[Row]) -> impl Iterator<Item = (CellId, Cell<Value>)> + '_ {
    rows.iter().filter(|row| row.table == Table::Cells).filter_map(|row| {
        let key = row::read_cell_key(&row.key).ok()?;
        Some((key, row::read_cell_row(row.value.as_deref()?).ok()?))
    })
}

/// The entries of the version vector that the batch raises.
pub(crate) fn vector_updates(rows: &[Row]) -> impl Iterator<Item = (ReplicaId, u64)> + '_ {
    rows.iter().filter(|row| row.table == Table::Marks).filter_map(|row| {
        let replica = row::read_mark_key(&row.key).ok()?;
        let (seq, _) = row::read_mark(row.value.as_deref()?).ok()?;
        Some((replica, seq))
    })
}

/// The GC floor that the batch stores. The node has seen each op that it covers, or closed its incarnation earlier.
pub(super) fn gc_floor(rows: &[Row]) -> VersionVector {
    rows.iter()
        .filter(|row| row.table == Table::Meta)
        .filter_map(|row| row::read_meta(row.value.as_deref()?).ok())
        .flat_map(|meta| meta.floor)
        .collect()
}

/// Whether the batch closes an incarnation with a mark from a peer. A node signs its own closing only after the commit.
pub(super) fn has_received_closing(rows: &[Row], replica: ReplicaId) -> bool {
    let key = row::mark_key(replica);
    rows.iter()
        .filter(|row| row.table == Table::Marks && row.key == key)
        .filter_map(|row| row::read_mark(row.value.as_deref()?).ok())
        .any(|(_, signed)| matches!(signed, Some((MAX_SEQ, _))))
}
