//! Tracks a stored value's edit history, so that concurrent edits can be merged: which write last changed each field
//! or element, and which writes its author had seen.
//!
//! A side has changed a unit if the other side has not seen its entry. An entry that stands for evicted ones conflicts
//! in every field with a side that has not seen it, so an addition can lose, but a removal cannot.

use std::collections::{BTreeMap, BTreeSet};

use crate::codec::{self, WireFault};
use crate::compact::{CollectTree, CompactSort};
use crate::config::MAX_VALUE_BYTES;
use crate::crdt::{Dot, Incarnation, NodeId, ReplicaId, Sibling};
use crate::state::Value;

/// The key of the history in a value's CBOR map.
const HISTORY_CBOR_KEY: u32 = 255;
/// The key of the writes that a stored value's [copied grants](super::copied_grants) reflect. It is only read.
pub(super) const GRANT_BASIS_CBOR_KEY: u32 = 254;
/// Beyond this number, the oldest entries become one entry for all units.
const MAX_ENTRIES: usize = 64;
/// Beyond this number, the history begins again.
const MAX_WRITERS: usize = 32;

/// The hashes of a field's name and of an element. Element 0 is the whole field, and field 0 the whole object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MergeUnit {
    field: u32,
    element: u64,
}

fn nonzero_hash(bytes: &[u8]) -> u64 {
    let hash = blake3::hash(bytes);
    // Zero is reserved for the whole field or object.
    u64::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at])) | 1
}

impl MergeUnit {
    pub const ALL: MergeUnit = MergeUnit { field: 0, element: 0 };

    pub fn for_field(field: &str, element: Option<&str>) -> MergeUnit {
        MergeUnit {
            field: nonzero_hash(field.as_bytes()) as u32,
            element: element.map_or(0, |element| nonzero_hash(element.as_bytes())),
        }
    }

    /// The creation of an object with this encoded value.
    pub fn creation(value: &[u8]) -> MergeUnit {
        MergeUnit { field: 0, element: nonzero_hash(value) }
    }

    pub fn is_creation(self) -> bool {
        self.field == 0 && self.element != 0
    }
}

#[derive(Default)]
pub(super) struct MergeUnitSet(pub BTreeSet<MergeUnit>);

impl MergeUnitSet {
    /// Whether any of these units overlaps the given one.
    pub fn overlaps(&self, unit: MergeUnit) -> bool {
        let overlaps = |own: &MergeUnit| own.element == unit.element || own.element == 0 || unit.element == 0;
        self.0.iter().any(|own| own.field == 0 || own.field == unit.field && overlaps(own))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct EditHistory {
    version_vector: BTreeMap<ReplicaId, u64>,
    /// The oldest entry is first.
    log: Vec<(MergeUnit, Dot)>,
}

impl EditHistory {
    /// A history in which each of `writes` changed `unit`, after the writes of `context`.
    pub fn new(context: &[Dot], unit: MergeUnit, writes: &[Dot]) -> EditHistory {
        let context = if context.len() < MAX_WRITERS { context } else { &[] };
        let seen = context.iter().chain(writes).map(|dot| (dot.replica, dot.seq)).collect_tree();
        EditHistory { version_vector: seen, log: writes.iter().map(|dot| (unit, *dot)).collect() }
    }

    fn has_seen(&self, dot: Dot) -> bool {
        self.version_vector.get(&dot.replica).is_some_and(|seq| *seq >= dot.seq)
    }

    /// The units with a change that the other history lacks.
    pub(crate) fn changes_unseen_by(&self, other: &EditHistory) -> MergeUnitSet {
        MergeUnitSet(self.log.iter().filter(|(_, dot)| !other.has_seen(*dot)).map(|(unit, _)| *unit).collect_tree())
    }

    pub fn creations(&self) -> BTreeSet<MergeUnit> {
        self.log.iter().map(|(unit, _)| *unit).filter(|unit| unit.is_creation()).collect_tree()
    }

    /// Whether this object was created after the other one had been deleted.
    pub(crate) fn is_recreation_of(&self, other: &EditHistory) -> bool {
        let mut origins = other.log.iter().filter(|(unit, _)| unit.field == 0);
        self.log.iter().any(|(unit, dot)| unit.is_creation() && !other.has_seen(*dot))
            && self.log.iter().all(|(unit, _)| *unit != MergeUnit::ALL)
            && origins.all(|entry| self.has_seen(entry.1) && !self.log.contains(entry))
    }

    pub fn join(&self, other: &EditHistory) -> EditHistory {
        let mut joined = self.clone();
        joined.log.extend(other.log.iter().filter(|entry| !self.log.contains(entry)));
        // Entries that both sides have seen are the first to be evicted.
        joined.log.compact_sort_by_key(|(_, dot)| !(self.has_seen(*dot) && other.has_seen(*dot)));
        for (replica, seq) in &other.version_vector {
            joined.version_vector.entry(*replica).and_modify(|own| *own = *seq.max(own)).or_insert(*seq);
        }
        joined
    }

    /// Adds a write that changed these units.
    pub fn record_write(mut self, changed: &MergeUnitSet, dot: Dot) -> EditHistory {
        self.version_vector.insert(dot.replica, dot.seq);
        self.log.retain(|(unit, _)| !changed.0.contains(unit));
        self.log.extend(changed.0.iter().map(|unit| (*unit, dot)));
        let mut excess =
            self.log.iter().filter(|(unit, _)| *unit != MergeUnit::ALL).count().saturating_sub(MAX_ENTRIES);
        let mut evicted = BTreeMap::<ReplicaId, u64>::new();
        self.log.retain(|(unit, dot)| {
            let is_evicted = *unit == MergeUnit::ALL || excess > 0;
            if is_evicted {
                excess -= usize::from(*unit != MergeUnit::ALL);
                evicted.entry(dot.replica).and_modify(|seq| *seq = dot.seq.max(*seq)).or_insert(dot.seq);
            }
            !is_evicted
        });
        // An evicted write counts as having changed everything, which can cause a conflict but cannot hide one.
        self.log.splice(..0, evicted.into_iter().map(|(replica, seq)| (MergeUnit::ALL, replica.dot(seq))));
        self
    }

    /// The history of a stored value. `None` if it has none, or if an older build has copied it from another write.
    pub fn from_sibling(sibling: Sibling<&Value>) -> Option<EditHistory> {
        let (own, history) = EditHistory::decode(sibling.value, HISTORY_CBOR_KEY)?;
        (own == sibling.dot).then_some(history)
    }

    /// The writes that a value's copied grants reflect, as a history without entries.
    pub(crate) fn grant_basis(value: &Value) -> Option<EditHistory> {
        Some(EditHistory::decode(value, GRANT_BASIS_CBOR_KEY)?.1)
    }

    /// The history under this key, with the write that stored it.
    fn decode(value: &Value, key: u32) -> Option<(Dot, EditHistory)> {
        let read = codec::decode_with(codec::find_field(value.raw(), key)?, |d| {
            codec::expect_array_len(d, 3)?;
            let own = d.u8()?;
            let seen = codec::read_list(d, MAX_WRITERS, |d| {
                codec::expect_array_len(d, 3)?;
                Ok(ReplicaId { node: NodeId(codec::read_byte_array(d)?), incarnation: Incarnation(d.u64()?) }
                    .dot(d.u64()?))
            })?;
            let writer = |index: u8| seen.get(usize::from(index)).copied().ok_or(WireFault("unknown writer"));
            let log = codec::read_list(d, MAX_ENTRIES + MAX_WRITERS, |d| {
                let (field, element, index, seq) = d.decode()?;
                Ok((MergeUnit { field, element }, writer(index)?.replica.dot(seq)))
            })?;
            Ok((
                writer(own)?,
                EditHistory { version_vector: seen.iter().map(|dot| (dot.replica, dot.seq)).collect_tree(), log },
            ))
        });
        read.ok()
    }

    /// The value with this history, for the write `own`. If that is too large, the write counts as changing everything.
    pub(crate) fn attach_to(&self, value: &Value, own: Dot) -> Value {
        let within_limits = |history: &EditHistory| {
            let bytes = codec::with_field(value.raw(), HISTORY_CBOR_KEY, &history.encode(own))?;
            (history.version_vector.len() <= MAX_WRITERS && bytes.len() <= MAX_VALUE_BYTES)
                .then(|| Value::from_bytes(&bytes))
        };
        within_limits(self)
            .or_else(|| within_limits(&EditHistory::new(&[], MergeUnit::ALL, &[own])))
            .unwrap_or_else(|| value.clone())
    }

    pub(super) fn encode(&self, own: Dot) -> Vec<u8> {
        let index = |dot: Dot| self.version_vector.range(..dot.replica).count() as u64;
        codec::encode_with(|e| {
            e.array(3)?.u64(index(own))?.array(self.version_vector.len() as u64)?;
            for (replica, seq) in &self.version_vector {
                e.array(3)?.bytes(&replica.node.0)?.u64(replica.incarnation.0)?.u64(*seq)?;
            }
            let log = self.log.iter().map(|(unit, dot)| (unit.field, unit.element, index(*dot), dot.seq));
            e.encode(Vec::from_iter(log))?.ok()
        })
    }
}
