//! Checks that IDs are never reused: no incarnation of a node starts twice, and no two operations have the same dot
//! (replica ID and sequence number).

use std::collections::{BTreeMap, BTreeSet, HashMap};

use anyhow::{Result, bail, ensure};
use foldhash::fast::FixedState;
use symbolon_core::crdt::{Cell, Dot, Hlc, Op, ReplicaId};
use symbolon_core::state::{CellId, Value};

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::model;
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "dots",
    statement: "No incarnation of a node starts twice, and no two changes have the same ID.",
    evidence: Evidence::Mutant("incarnation-kept"),
    observer: Some(|_| Box::new(UniqueDotCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct UniqueDotCheck {
    ops: HashMap<Dot, (CellId, Hlc), FixedState>,
    incarnations: BTreeSet<ReplicaId>,
    nodes: BTreeMap<usize, symbolon_core::crdt::NodeId>,
}

impl UniqueDotCheck {
    /// A new op has a later timestamp than all ops of the same cell that its author had seen. Ops with timestamps
    /// beyond the allowed clock drift do not count. Imports from the users file carry the lowest timestamp.
    fn check_timestamp_order(&self, moment: Moment<'_>, cell: &Cell<Value>) -> Result<()> {
        let node = moment.node;
        let is_new =
            |op: &&Op<Value>| self.nodes.get(&node) == Some(&op.dot.replica.node) && !self.ops.contains_key(&op.dot);
        let Some(own) = cell.ops().iter().find(is_new).filter(|own| !is_import(own)) else { return Ok(()) };
        let latest = own.hlc.wall().after(moment.plan.gossip.config().max_clock_drift);
        let is_later = |op: &&Op<Value>| op.dot != own.dot && op.hlc >= own.hlc && op.hlc.wall() <= latest;
        // A node can sweep a credential, and then merge a peer's sweep or new value in that batch.
        let later = cell.ops().iter().filter(|op| op.value.is_none() && own.value.is_some()).find(is_later);
        later.map_or(Ok(()), |seen| {
            let (own_at, seen_at) = (own.hlc, seen.hlc);
            bail!("{} follows {}, but its timestamp {own_at} is not later than {seen_at}", own.dot, seen.dot)
        })
    }
}

fn is_import(op: &Op<Value>) -> bool {
    op.hlc == Hlc::LOWEST && op.value.is_some()
}

impl Check for UniqueDotCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::WROTE
    }

    fn verdicts(&self) -> u64 {
        self.ops.len() as u64
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, .. } => {
                let node = view.identity.node;
                self.nodes.insert(moment.node, node);
                let incarnation = ReplicaId { node, incarnation: view.identity.incarnation };
                ensure!(
                    self.incarnations.insert(incarnation),
                    "{} restarted with the incarnation ID of an earlier start, so its changes can reuse IDs",
                    moment.name()
                );
            }
            Observation::Wrote(batch) => {
                for (key, cell) in batch.cells() {
                    self.check_timestamp_order(moment, cell)?;
                    for op in cell.ops() {
                        let known = self.ops.entry(op.dot).or_insert_with(|| (key.clone(), op.hlc));
                        if (&known.0, known.1) != (key, op.hlc) {
                            let (one, other) =
                                (model::names::describe_cell(&known.0), model::names::describe_cell(key));
                            bail!("{} identifies two changes: one to {one} and one to {other}", op.dot);
                        }
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}
