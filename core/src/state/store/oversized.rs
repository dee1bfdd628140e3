//! Checks replicated values against the sizes that peers accept, and lists the stored values that exceed them.

use crate::config::{MAX_CELL_ID_BYTES, MAX_VALUE_BYTES};
use crate::fault::Invalid;
use crate::state::{CellId, EntryValue, MAX_ENTRY_BYTES, Value, View};

/// The number of characters by which an alarm names a cell.
const SHOWN_CHARS: usize = 100;

/// A value that does not replicate as it was written, by its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OversizedValue {
    /// An expiring entry that applies only on this node.
    Entry(String),
    /// A cell that this node has discarded since it started.
    Cell(String),
}

pub(crate) fn check_cell_limits(cell: &CellId, value: &Value) -> Result<(), Invalid> {
    let field = cell.collection.name();
    if !cell.is_within_limit() {
        return Err(Invalid::new(field, format!("the name must not exceed {MAX_CELL_ID_BYTES} bytes")));
    }
    check_size(field, value.raw(), MAX_VALUE_BYTES)
}

pub(crate) fn check_entry_limit(value: &EntryValue) -> Result<(), Invalid> {
    check_size("entry", value.bytes(), MAX_ENTRY_BYTES)
}

pub(super) fn check_size(field: &'static str, encoded: &[u8], max: usize) -> Result<(), Invalid> {
    match encoded.len() <= max {
        true => Ok(()),
        false => Err(Invalid::new(field, format!("the total size of all fields must not exceed {max} bytes"))),
    }
}

impl View {
    /// The values that exceed the sizes that peers accept. This takes no time if there are none.
    pub fn oversized_values(&self) -> impl Iterator<Item = OversizedValue> {
        let entries = self.entries.withheld().map(|id| OversizedValue::Entry(format!("{id:?}")));
        let name = |cell: &CellId| format!("{cell:?}").chars().take(SHOWN_CHARS).collect();
        entries.chain(self.merges.oversized.iter().map(move |cell| OversizedValue::Cell(name(cell))))
    }

    /// The cells that exceed the limits. No peer has accepted them.
    pub(crate) fn oversized_cells(&self) -> Vec<CellId> {
        self.merges.oversized.iter().cloned().collect()
    }

    /// Notes that a cell exceeds the limits.
    pub(crate) fn record_oversized_cell(&mut self, cell: CellId) {
        self.merges.oversized.insert(cell);
    }
}
