//! A node holds exactly what a naive reference model computes from all ops that the node's version vector claims. Every
//! op of another node in that vector is durable at its author.

use std::collections::BTreeMap;

use symbolon_core::crdt::{ReplicaId, VersionVector};
use symbolon_core::replica::Fact;
use symbolon_core::state::{CellId, View};

use super::{Check, Continuity, End, Error, Kinds, Log, Moment, Observation, Result, Shows, bail};
use crate::model::{Model, batch};

#[derive(Default)]
pub(super) struct Truth {
    model: Model,
    nodes: BTreeMap<usize, NodeModel>,
    /// Changes that were acknowledged to callers, each with the time.
    promised: Vec<(u64, (ReplicaId, u64))>,
}

#[derive(Default)]
struct NodeModel {
    id: ReplicaId,
    /// The version vector that the disk will have once all batches written so far are durable.
    pending: VersionVector,
    /// The cells of the last commit that became durable, and whether a view was published since.
    fresh: (Vec<CellId>, bool),
    /// The latest change of its own that the node has published.
    own: Option<(ReplicaId, u64)>,
    /// Whether the disk was ever lost or restored.
    is_broken: bool,
}

impl Truth {
    fn whole(&self, view: &View) -> Result<()> {
        let mut keys: Vec<_> = self.model.keys().collect();
        keys.extend(view.cells.iter().map(|(key, _)| key));
        keys.sort_unstable();
        keys.dedup();
        keys.into_iter().try_for_each(|key| self.model.compare(view, key)).map_err(Error::msg)
    }

    fn published(&mut self, node: usize, before: &View, after: &View) -> Result<()> {
        for (replica, seq) in after.cells.vector().changes_since(before.cells.vector()) {
            if seq > self.model.durable(replica) {
                let dot = replica.dot(seq);
                bail!("this node has {dot}, but its author has not made it durable");
            }
        }
        let node = self.nodes.entry(node).or_default();
        node.own = Some(own(after));
        node.fresh.1 = true;
        node.fresh.0.iter().try_for_each(|key| self.model.compare(after, key)).map_err(Error::msg)
    }
}

/// The replica that publishes a view, and the number of its latest change in that view.
fn own(view: &View) -> (ReplicaId, u64) {
    let id = ReplicaId { node: view.identity.node, incarnation: view.identity.incarnation };
    (id, view.cells.vector().get(id))
}

impl Check for Truth {
    fn watches(&self) -> Kinds {
        Kinds::BOOTED | Kinds::WROTE | Kinds::LANDED | Kinds::PUBLISHED | Kinds::LIED | Kinds::ANSWERED | Kinds::NOTED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let node = self.nodes.entry(moment.node).or_default();
        match observation {
            Observation::Booted { view, disk } => {
                (node.id, node.own, node.pending) = (own(view).0, None, view.cells.vector().clone());
                node.fresh.0.clear();
                node.is_broken |= *disk == Continuity::Broken;
                self.whole(view)?;
            }
            Observation::Wrote(batch) => self.model.wrote(node.id, &mut node.pending, batch),
            Observation::Landed(rows) => {
                self.model.landed(node.id.node, rows);
                let (keys, published) = &mut node.fresh;
                if std::mem::take(published) {
                    keys.clear();
                }
                keys.extend(batch::keys(rows));
            }
            Observation::Published { before, after, .. } => self.published(moment.node, before, after)?,
            Observation::Lied { lie, .. } if lie.shows != Shows::Always => self.model.lied(lie.dot),
            Observation::Answered { changed: true, view, .. } => {
                self.promised.push((moment.at_ms, own(view)));
            }
            // Some worlds pass no answers to checks. In those worlds, a node reports a change as it acknowledges it,
            // after it published the view with the change.
            Observation::Noted(Fact::Changed { .. }) => {
                self.promised.extend(node.own.map(|own| (moment.at_ms, own)));
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        end.nodes.iter().try_for_each(|one| self.whole(one.view))?;
        let is_broken = |node: usize| self.nodes.get(&node).is_some_and(|node| node.is_broken);
        for one in end.nodes.iter().filter(|one| !is_broken(one.node)) {
            for (at_ms, (replica, seq)) in &self.promised {
                let counts = *at_ms < end.stood_ms && replica.node == one.view.identity.node;
                if let Some(other) = end.find(|other| counts && other.view.cells.vector().get(*replica) < *seq) {
                    bail!("{} was acknowledged, but {other} does not have it", replica.dot(*seq));
                }
            }
        }
        Ok(())
    }
}
