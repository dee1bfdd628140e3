//! The CBOR encoding of cells, the individual replicated values. To save space, replica IDs are listed once in a
//! table, and cells refer to them by index.

use minicbor::Decoder;

use crate::codec::{
    EncodeResult, VecEncoder, WireFault, expect_array_len, read_array_len, read_byte_array, read_list, read_text,
};
use crate::config::{MAX_CELL_ID_BYTES, MAX_VALUE_BYTES};
use crate::crdt::{Cell, Dot, Hlc, Incarnation, MAX_SEQ, NodeId, Op, ReplicaId};
use crate::state::{CellId, Collection, Value};

/// The table of replica ids, as it grows while cells are written.
#[derive(Default)]
pub(super) struct ReplicaTable {
    /// The index of each replica in the table, sorted by id. Ids arrive in nearly this order.
    indexes: Vec<(ReplicaId, u32)>,
    order: Vec<ReplicaId>,
}

impl ReplicaTable {
    /// Creates a table with capacity for `count` replicas.
    pub(super) fn with_capacity(count: usize) -> ReplicaTable {
        ReplicaTable { indexes: Vec::with_capacity(count), order: Vec::with_capacity(count) }
    }

    pub(super) fn intern(&mut self, replica: ReplicaId) -> u32 {
        match self.indexes.binary_search_by(|(known, _)| known.cmp(&replica)) {
            Ok(at) => self.indexes[at].1,
            Err(at) => {
                let next = self.order.len() as u32;
                self.indexes.insert(at, (replica, next));
                self.order.push(replica);
                next
            }
        }
    }

    /// Adds the authors of a cell to the table, in the order in which the cell names them.
    pub(super) fn add_authors(&mut self, cell: &Cell<Value>) {
        cell.context().for_each(|dot| {
            self.intern(dot.replica);
        });
    }

    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    pub(super) fn write(&self, e: &mut VecEncoder<'_>) -> EncodeResult {
        e.array(self.order.len() as u64)?;
        self.order.iter().try_for_each(|replica| write_replica(e, *replica))
    }

    pub(super) fn read(d: &mut Decoder<'_>) -> Result<Vec<ReplicaId>, WireFault> {
        read_list(d, usize::MAX, read_replica)
    }
}

pub(super) fn write_replica(e: &mut VecEncoder<'_>, replica: ReplicaId) -> EncodeResult {
    e.array(2)?.bytes(&replica.node.0)?.u64(replica.incarnation.0)?;
    Ok(())
}

pub(super) fn read_replica(d: &mut Decoder<'_>) -> Result<ReplicaId, WireFault> {
    expect_array_len(d, 2)?;
    Ok(ReplicaId { node: NodeId(read_byte_array(d)?), incarnation: Incarnation(d.u64()?) })
}

/// Reads an index into the table, and returns the replica id there.
pub(super) fn read_replica_index(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<ReplicaId, WireFault> {
    let index = usize::try_from(d.u32()?).map_err(|_| WireFault("a replica index is out of range"))?;
    table.get(index).copied().ok_or(WireFault("a replica index is out of range"))
}

pub(super) fn read_seq(d: &mut Decoder<'_>) -> Result<u64, WireFault> {
    match d.u64()? {
        seq @ 1..=MAX_SEQ => Ok(seq),
        _ => Err(WireFault("a sequence number is out of range")),
    }
}

pub(super) fn write_key(e: &mut VecEncoder<'_>, key: &CellId) -> EncodeResult {
    e.u8(key.collection.0)?.str(&key.id)?;
    Ok(())
}

pub(super) fn read_key(d: &mut Decoder<'_>) -> Result<CellId, WireFault> {
    Ok(CellId::new(Collection(d.u8()?), read_text(d, MAX_CELL_ID_BYTES)?))
}

/// Writes a cell as an array of operations, each `[replica index, seq, hlc]`, followed by its value if it has one.
pub(super) fn write_cell(e: &mut VecEncoder<'_>, cell: &Cell<Value>, replicas: &mut ReplicaTable) -> EncodeResult {
    e.array(cell.ops().len() as u64)?;
    for op in cell.ops() {
        e.array(if op.value.is_some() { 4 } else { 3 })?;
        e.u32(replicas.intern(op.dot.replica))?.u64(op.dot.seq)?.u64(op.hlc.0)?;
        if let Some(value) = &op.value {
            e.bytes(value.raw())?;
        }
    }
    Ok(())
}

pub(super) fn read_cell(d: &mut Decoder<'_>, table: &[ReplicaId]) -> Result<Cell<Value>, WireFault> {
    // Merges add operations and cannot be refused, so only the length of the input limits their number.
    let ops = read_list(d, usize::MAX, |d| {
        let len = read_array_len(d, 4)?;
        if len < 3 {
            return Err(WireFault("an operation must have three or four elements"));
        }
        let dot = Dot { replica: read_replica_index(d, table)?, seq: read_seq(d)? };
        let hlc = Hlc(d.u64()?);
        let value = if len == 4 { Some(read_value(d)?) } else { None };
        Ok(Op { dot, hlc, value })
    })?;
    Cell::from_ops(ops).map_err(|_| WireFault("a cell contains inconsistent operations"))
}

fn read_value(d: &mut Decoder<'_>) -> Result<Value, WireFault> {
    let raw = d.bytes()?;
    if raw.len() > MAX_VALUE_BYTES {
        return Err(WireFault("a value is too long"));
    }
    Ok(Value::from_bytes(raw))
}

/// The approximate encoded size of a cell, which is used to split deltas into parts.
pub(crate) fn cell_size(key: &CellId, cell: &Cell<Value>) -> usize {
    key.id.len() + 8 + cell.ops().iter().map(op_size).sum::<usize>()
}

/// The approximate encoded size of one operation of a cell.
pub(crate) fn op_size(op: &Op<Value>) -> usize {
    20 + op.value.as_ref().map_or(0, |value| value.raw().len() + 3)
}
