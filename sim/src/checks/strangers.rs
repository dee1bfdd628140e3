//! A node that nobody invited cannot change the cluster's state: members hold none of its ops, and no record of the
//! node.

use std::collections::BTreeSet;

use symbolon_core::crdt::NodeId;

use super::{Check, Kinds, Moment, Observation, Result, ensure};

#[derive(Default)]
pub(super) struct Strangers {
    known: BTreeSet<NodeId>,
    /// Nodes that run with the identity of a member.
    clones: BTreeSet<usize>,
}

impl Check for Strangers {
    fn watches(&self) -> Kinds {
        Kinds::BOOTED | Kinds::PUBLISHED | Kinds::CLONED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Cloned => {
                self.clones.insert(moment.node);
            }
            Observation::Booted { view, .. }
                if !moment.plan.invites(moment.node) && !self.clones.contains(&moment.node) =>
            {
                self.known.insert(view.identity.node);
            }
            Observation::Published { after, .. } if !self.known.is_empty() && moment.plan.invites(moment.node) => {
                ensure!(
                    !after.nodes.keys().any(|node| self.known.contains(node)),
                    "the node stores a record from an unknown node"
                );
                ensure!(
                    !after.cells.vector().iter().any(|(replica, _)| self.known.contains(&replica.node)),
                    "the node stores an operation from an unknown node"
                );
            }
            _ => {}
        }
        Ok(())
    }
}
