//! The `strangers` check: an uninvited node cannot change the cluster's state. Members store neither its operations
//! nor its record.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use symbolon_core::crdt::NodeId;

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "strangers",
    statement: "An uninvited node cannot change the cluster's state.",
    evidence: Evidence::Mutant("pin-strangers"),
    observer: Some(|_| Box::new(UninvitedNodeCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct UninvitedNodeCheck {
    uninvited: BTreeSet<NodeId>,
    /// Nodes that run with the identity of a member.
    clones: BTreeSet<usize>,
}

impl Check for UninvitedNodeCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::CLONED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Cloned => {
                self.clones.insert(moment.node);
            }
            Observation::Booted { view, .. }
                if !moment.plan.is_member(moment.node) && !self.clones.contains(&moment.node) =>
            {
                self.uninvited.insert(view.identity.node);
            }
            Observation::Published { after, .. }
                if !self.uninvited.is_empty() && moment.plan.is_member(moment.node) =>
            {
                ensure!(
                    !after.nodes.keys().any(|node| self.uninvited.contains(node)),
                    "the node stores the node record of an uninvited node"
                );
                ensure!(
                    !after.cells.vector().iter().any(|(replica, _)| self.uninvited.contains(&replica.node)),
                    "the node stores a change from an uninvited node"
                );
            }
            _ => {}
        }
        Ok(())
    }
}
