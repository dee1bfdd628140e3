//! A cell is the replicated state of one key: a multi-value register. It stores the key's concurrent values
//! (siblings) and the operations that it has seen (its causal context). Policies outside this module choose between
//! siblings.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use super::clock::Hlc;
use super::dot::{Dot, MAX_SEQ, ReplicaId};
use super::fault::DeltaFault;
use super::vector::VersionVector;
use crate::time::Wall;

/// The latest op of one replica on one key.
///
/// Each write of a replica replaces its own earlier value. So a sibling is always the latest op of its author, and
/// one list can hold both the causal context and the siblings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Op<V> {
    /// The op's unique ID. A context that contains it has seen every earlier op of this author on this key.
    pub dot: Dot,
    /// The time of the op.
    pub hlc: Hlc,
    /// The written value, until another op replaces it. A remove has no value.
    pub value: Option<V>,
}

/// A live value of a key. `V` is a reference if the sibling was read from a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sibling<V> {
    /// The write that created it.
    pub dot: Dot,
    /// The time of that write.
    pub hlc: Hlc,
    /// The value.
    pub value: V,
}

/// One key's state: the latest op of every replica that ever changed it. A cell without siblings is *empty*: it
/// records that the key was removed. Cloning it clones at most one value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cell<V> {
    /// At least one op, sorted by replica, and at most one for each replica.
    ops: OpList<V>,
}

/// The ops of a cell. Most keys are only ever written by one replica, and their op needs no allocation.
#[derive(Clone, PartialEq, Eq)]
enum OpList<V> {
    One(Op<V>),
    /// Never a single op, so that equal lists have the same variant.
    Many(Arc<[Op<V>]>),
}

impl<V> From<Vec<Op<V>>> for OpList<V> {
    fn from(ops: Vec<Op<V>>) -> Self {
        match <[Op<V>; 1]>::try_from(ops) {
            Ok([op]) => OpList::One(op),
            Err(ops) => OpList::Many(ops.into()),
        }
    }
}

impl<V> Deref for OpList<V> {
    type Target = [Op<V>];

    fn deref(&self) -> &[Op<V>] {
        match self {
            OpList::One(op) => std::slice::from_ref(op),
            OpList::Many(ops) => ops,
        }
    }
}

impl<V: fmt::Debug> fmt::Debug for OpList<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

/// The sibling that was written last: the one with the greatest timestamp, then with the greatest dot. A timestamp after `until` comes from a
/// wrong clock, and counts as zero.
pub fn latest<'a, V>(siblings: impl IntoIterator<Item = Sibling<&'a V>>, until: Wall) -> Option<Sibling<&'a V>> {
    let effective = |hlc: Hlc| if hlc.wall() > until { Hlc(0) } else { hlc };
    siblings.into_iter().max_by_key(|sibling| (effective(sibling.hlc), sibling.dot))
}

/// The sibling that was written first. A timestamp after `until` counts as the last one.
pub fn earliest<'a, V>(siblings: impl IntoIterator<Item = Sibling<&'a V>>, until: Wall) -> Option<Sibling<&'a V>> {
    siblings.into_iter().min_by_key(|sibling| (sibling.hlc.wall() > until, sibling.hlc, sibling.dot))
}

impl<V: Clone> Cell<V> {
    /// Builds a cell from received or stored ops, in any order, and checks them.
    pub fn from_ops(mut ops: Vec<Op<V>>) -> Result<Cell<V>, DeltaFault> {
        if ops.is_empty() {
            return Err(DeltaFault::EmptyContext);
        }
        if ops.iter().any(|op| op.dot.seq == 0 || op.dot.seq > MAX_SEQ) {
            return Err(DeltaFault::SequenceOutOfRange);
        }
        ops.sort_by_key(|op| op.dot.replica);
        if ops.windows(2).any(|pair| pair[0].dot.replica == pair[1].dot.replica) {
            return Err(DeltaFault::RepeatedReplica);
        }
        Ok(Cell { ops: ops.into() })
    }

    /// The cell after one more local op, which replaces all siblings. `before` is `None` if the key had no cell.
    pub(super) fn with_local_op(before: Option<&Cell<V>>, op: Op<V>) -> Cell<V> {
        let mut ops: Vec<Op<V>> = before.map_or(&[][..], |cell| &cell.ops).iter().map(Op::to_superseded).collect();
        match ops.binary_search_by_key(&op.dot.replica, |other| other.dot.replica) {
            Ok(at) => ops[at] = op,
            Err(at) => ops.insert(at, op),
        }
        Cell { ops: ops.into() }
    }

    /// Merges two cells of one key. The contexts are joined. A sibling stays if both sides hold it, or if one side
    /// holds it and the other has never seen it.
    ///
    /// The two predicates must ask the whole version vector of their side, not only its cell. Otherwise a value that
    /// was removed would come back once the empty cell is dropped.
    pub fn merge(
        ours: Option<&Cell<V>>,
        theirs: &Cell<V>,
        seen_here: impl Fn(Dot) -> bool,
        seen_there: impl Fn(Dot) -> bool,
    ) -> Cell<V> {
        let mut our_ops = ours.map_or(&[][..], |cell| &cell.ops).iter().peekable();
        let mut other = theirs.ops.iter().peekable();
        let mut ops = Vec::with_capacity(theirs.ops.len());
        loop {
            let order = match (our_ops.peek(), other.peek()) {
                (None, None) => break,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(a), Some(b)) => a.dot.replica.cmp(&b.dot.replica),
            };
            let a = our_ops.next_if(|_| order != Ordering::Greater);
            let b = other.next_if(|_| order != Ordering::Less);
            ops.push(match (a, b) {
                // Both sides have the same op. Its value survives only if neither side has superseded it.
                (Some(a), Some(b)) if a.dot.seq == b.dot.seq => {
                    if b.value.is_some() {
                        a.clone()
                    } else {
                        a.to_superseded()
                    }
                }
                // Only this side has the op. If the other side has seen it, the value was replaced or removed there.
                (Some(a), b) if b.is_none_or(|b| b.dot.seq < a.dot.seq) => a.superseded_if(seen_there(a.dot)),
                (_, Some(b)) => b.superseded_if(seen_here(b.dot)),
                (_, None) => break,
            });
        }
        Cell { ops: ops.into() }
    }

    /// The live values, so that their representation can be changed. Their contents must stay the same.
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        let ops = match &mut self.ops {
            OpList::One(op) => std::slice::from_mut(op),
            OpList::Many(ops) => Arc::make_mut(ops),
        };
        ops.iter_mut().filter_map(|op| op.value.as_mut())
    }

    /// This cell without the siblings that the predicate selects, or `None` if it selects none.
    pub(super) fn without_siblings(&self, is_superseded: impl Fn(Dot) -> bool) -> Option<Cell<V>> {
        self.siblings().any(|sibling| is_superseded(sibling.dot)).then(|| Cell {
            ops: Vec::from_iter(self.ops.iter().map(|op| op.superseded_if(is_superseded(op.dot)))).into(),
        })
    }
}

impl<V> Cell<V> {
    /// The latest op of every replica that changed this key, sorted by replica.
    pub fn ops(&self) -> &[Op<V>] {
        &self.ops
    }

    /// The causal context: the greatest dot of every replica that changed this key.
    pub fn context(&self) -> impl Iterator<Item = Dot> + '_ {
        self.ops.iter().map(|op| op.dot)
    }

    /// The live siblings, sorted by dot.
    pub fn siblings(&self) -> impl Iterator<Item = Sibling<&V>> + '_ {
        self.ops.iter().filter_map(|op| Some(Sibling { dot: op.dot, hlc: op.hlc, value: op.value.as_ref()? }))
    }

    /// The op with this dot, if it is a live sibling.
    pub fn sibling(&self, dot: Dot) -> Option<&Op<V>> {
        self.op_of(dot.replica).filter(|op| op.dot == dot && op.value.is_some())
    }

    /// The latest op of one replica.
    pub fn op_of(&self, replica: ReplicaId) -> Option<&Op<V>> {
        let at = self.ops.binary_search_by_key(&replica, |op| op.dot.replica).ok()?;
        Some(&self.ops[at])
    }

    /// Returns true if the cell has a live sibling.
    pub fn is_live(&self) -> bool {
        self.ops.iter().any(|op| op.value.is_some())
    }

    /// The greatest timestamp of any op on this key.
    pub fn last_modified(&self) -> Hlc {
        self.ops.iter().map(|op| op.hlc).max().unwrap_or_default()
    }

    /// Returns true if `vector` covers every op of the context.
    pub(crate) fn is_covered_by(&self, vector: &VersionVector) -> bool {
        self.context().all(|dot| vector.knows(dot))
    }

    /// Returns true if both cells have the same context and the same siblings. Values are not compared, because a dot
    /// names the same value everywhere.
    pub(super) fn same_dots(&self, other: &Cell<V>) -> bool {
        let shape = |op: &Op<V>| (op.dot, op.value.is_some());
        self.ops.iter().map(shape).eq(other.ops.iter().map(shape))
    }
}

impl<V: Clone> Op<V> {
    fn to_superseded(&self) -> Op<V> {
        Op { dot: self.dot, hlc: self.hlc, value: None }
    }

    fn superseded_if(&self, is_superseded: bool) -> Op<V> {
        if is_superseded { self.to_superseded() } else { self.clone() }
    }
}
