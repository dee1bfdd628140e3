//! The `truth` check: a node's state equals what a naive reference model computes from all operations in the node's
//! version vector. Every operation of another node in that vector is durable at its author.

use std::collections::BTreeMap;

use anyhow::{Error, Result, bail};
use symbolon_core::crdt::{ReplicaId, VersionVector};
use symbolon_core::state::{CellId, View};

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::model::{ReferenceModel, batch};
use crate::observation::{Detectability, DiskContinuity, Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "truth",
    statement: "A node's state equals what the reference model computes from the changes that the node has received.",
    evidence: Evidence::Mutant("lose-writes"),
    observer: Some(|_| Box::new(ReferenceModelCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct ReferenceModelCheck {
    model: ReferenceModel,
    nodes: BTreeMap<usize, NodeModel>,
    /// Changes that were acknowledged to callers, on disks that still exist.
    acknowledged: Vec<Acknowledgment>,
    verdicts: u64,
}

struct Acknowledgment {
    node: usize,
    at_ms: u64,
    change: (ReplicaId, u64),
}

#[derive(Default)]
struct NodeModel {
    id: ReplicaId,
    /// The version vector that the disk will have once all batches written so far are durable.
    pending: VersionVector,
    /// The cells of the last commit that became durable, and whether a view was published since.
    last_commit: (Vec<CellId>, bool),
}

impl ReferenceModelCheck {
    fn compare_all_cells(&self, view: &View) -> Result<()> {
        let mut keys: Vec<_> = self.model.keys().collect();
        keys.extend(view.cells.iter().map(|(key, _)| key));
        keys.sort_unstable();
        keys.dedup();
        keys.into_iter().try_for_each(|key| self.model.check_cell(view, key)).map_err(Error::msg)
    }

    fn check_published(&mut self, node: usize, before: &View, after: &View) -> Result<()> {
        for (replica, seq) in after.cells.vector().changes_since(before.cells.vector()) {
            if seq > self.model.durable_seq(replica) {
                let dot = replica.dot(seq);
                bail!("this node has {dot}, but its author has not made it durable");
            }
        }
        let node = self.nodes.entry(node).or_default();
        self.verdicts += 1;
        node.last_commit.1 = true;
        node.last_commit.0.iter().try_for_each(|key| self.model.check_cell(after, key)).map_err(Error::msg)
    }
}

/// The replica that publishes a view, and the number of its latest change in that view.
fn latest_own_change(view: &View) -> (ReplicaId, u64) {
    let id = ReplicaId { node: view.identity.node, incarnation: view.identity.incarnation };
    (id, view.cells.vector().get(id))
}

impl Check for ReferenceModelCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED
            | KindSet::WROTE
            | KindSet::DURABLE
            | KindSet::PUBLISHED
            | KindSet::MESSAGE_FORGED
            | KindSet::ANSWERED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let node = self.nodes.entry(moment.node).or_default();
        match observation {
            Observation::Booted { view, disk } => {
                node.id = latest_own_change(view).0;
                node.pending = view.cells.vector().clone();
                node.last_commit.0.clear();
                if *disk == DiskContinuity::Broken {
                    self.acknowledged.retain(|acknowledgment| acknowledgment.node != moment.node);
                }
                self.compare_all_cells(view)?;
            }
            Observation::Wrote(batch) => self.model.record_write(node.id, &mut node.pending, batch),
            Observation::Durable(rows) => {
                self.model.record_durable(node.id.node, rows);
                let (keys, published) = &mut node.last_commit;
                if std::mem::take(published) {
                    keys.clear();
                }
                keys.extend(batch::keys(rows));
            }
            Observation::Published { before, after, .. } => self.check_published(moment.node, before, after)?,
            Observation::MessageForged { lie, .. } if lie.shows != Detectability::Always => {
                self.model.record_forgery(lie.dot)
            }
            // A response without a change may confirm that of an earlier request.
            Observation::Answered { view, .. } => {
                let change = latest_own_change(view);
                self.acknowledged.push(Acknowledgment { node: moment.node, at_ms: moment.at_ms, change });
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        end.nodes.iter().try_for_each(|state| self.compare_all_cells(state.view))?;

        for Acknowledgment { node, at_ms, change: (replica, seq) } in &self.acknowledged {
            let is_required = *at_ms < end.stood_ms && end.nodes.iter().any(|state| state.node == *node);
            if let Some(other) = end.find_node(|other| is_required && other.view.cells.vector().get(*replica) < *seq)
            {
                bail!("{} was acknowledged, but {other} does not have it", replica.dot(*seq));
            }
        }
        Ok(())
    }
}
