//! Divides a delta into parts that each fit into a frame, however many siblings a cell has, and however many entries
//! the version vector.

use std::ops::Range;

use crate::config::Thresholds;
use crate::crdt::{Cell, DeltaCut};
use crate::state::{CellId, Value};
use crate::wire::{cell_size, op_size};

/// The cells of one part.
pub(super) type Cells = Vec<(CellId, Cell<Value>)>;

/// What a part contains, so that it can be sent again.
enum PartContent {
    /// Only marks, which precede the cells if one part cannot carry them all.
    Marks,
    /// The part of the cut with this index.
    Cells(usize),
    /// Some operations of the only cell in the part of the cut with this index.
    Operations(usize, Range<usize>),
}

/// A cut, and the parts into which it has been divided so far.
pub(super) struct DeltaParts {
    pub cut: DeltaCut<CellId, Value>,
    parts: Vec<PartContent>,
    /// The number of cells that no part has included yet.
    pub unsent_cells: usize,
    /// [`Thresholds::cell_bytes`].
    cell_bytes: usize,
    /// [`Thresholds::part_marks`].
    part_marks: usize,
}

impl DeltaParts {
    pub fn new(cut: DeltaCut<CellId, Value>, thresholds: &Thresholds) -> DeltaParts {
        let marks = cut.vector().changes_since(cut.base()).len();
        // The last marks travel with the first cells.
        let parts = (1..marks.div_ceil(thresholds.part_marks)).map(|_| PartContent::Marks).collect();
        DeltaParts {
            unsent_cells: cut.cell_count(),
            cut,
            parts,
            cell_bytes: thresholds.cell_bytes,
            part_marks: thresholds.part_marks,
        }
    }

    /// The number of parts so far.
    pub fn count(&self) -> usize {
        self.parts.len()
    }

    /// Whether no part follows those before this index.
    pub(crate) fn ends_before(&self, index: usize) -> bool {
        self.cut.is_finished() && index >= self.parts.len()
    }

    /// The positions of the marks that the part with this index carries, among all marks of the delta.
    pub(crate) fn mark_range(&self, index: usize) -> Range<usize> {
        index.saturating_mul(self.part_marks)..(index + 1).saturating_mul(self.part_marks)
    }

    /// The cells of an existing part.
    pub fn cells(&self, index: usize) -> Option<Cells> {
        match self.parts.get(index)? {
            PartContent::Marks => Some(Vec::new()),
            PartContent::Cells(index) => Some(self.cut.part(*index)?.cells),
            PartContent::Operations(index, range) => {
                let (key, cell) = self.cut.part(*index)?.cells.pop()?;
                let fragment = Cell::from_ops(cell.ops()[range.clone()].to_vec());
                Some(vec![(key, fragment.expect("some operations of a valid cell are a valid cell"))])
            }
        }
    }

    /// Adds a part with at most `max_cells` cells and about `max_bytes` bytes, or all parts of one large cell. Returns
    /// the cells of the first added part, or `None` after the last one.
    pub fn extend(&mut self, max_cells: usize, max_bytes: usize) -> Option<Cells> {
        let cell_bytes = self.cell_bytes;
        let is_large = |key: &CellId, cell: &Cell<Value>| cell.ops().len() > 1 && cell_size(key, cell) > cell_bytes;
        // A cell that exceeds the limit by itself gets a part of the cut to itself.
        let size = |key: &CellId, cell: &Cell<Value>| match is_large(key, cell) {
            true => max_bytes.saturating_add(1),
            false => cell_size(key, cell),
        };
        let part = self.cut.next_part(max_cells, size, max_bytes)?;
        self.unsent_cells = self.unsent_cells.saturating_sub(part.cells.len());

        match &part.cells[..] {
            [(key, cell)] if is_large(key, cell) => {
                let first = self.parts.len();
                let ranges = operation_ranges(cell, cell_bytes.min(max_bytes));
                self.parts.extend(ranges.into_iter().map(|range| PartContent::Operations(part.index, range)));
                self.cells(first)
            }
            _ => {
                self.parts.push(PartContent::Cells(part.index));
                Some(part.cells)
            }
        }
    }
}

/// Divides a cell's operations into ranges of at most `max_bytes`. A range has at least one operation.
fn operation_ranges(cell: &Cell<Value>, max_bytes: usize) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut start = 0;
    let mut bytes = 0;
    for (index, op) in cell.ops().iter().enumerate() {
        if index > start && bytes + op_size(op) > max_bytes {
            ranges.push(start..index);
            start = index;
            bytes = 0;
        }
        bytes += op_size(op);
    }
    ranges.push(start..cell.ops().len());
    ranges
}
