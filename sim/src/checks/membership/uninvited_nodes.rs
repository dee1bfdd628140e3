//! The `strangers` check: a node that is uninvited, or missing from the allowlist, exchanges no data with the members.
//! They store neither its operations nor its record, and it stores none of their operations.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use symbolon_core::crdt::NodeId;

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::observation::{Moment, Observation};
use crate::plan::Plan;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "strangers",
    statement: "A node that is uninvited or blocked can neither change nor read the cluster's state.",
    evidence: Evidence::Mutant("pin-strangers"),
    observer: Some(|_| Box::new(UninvitedNodeCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct UninvitedNodeCheck {
    uninvited: BTreeSet<NodeId>,
    members: BTreeSet<NodeId>,
    /// Nodes that run with the identity of a member.
    clones: BTreeSet<usize>,
}

fn is_admitted(plan: &Plan, node: usize) -> bool {
    plan.is_member(node) && (plan.allowed_nodes.is_empty() || plan.allowed_nodes.contains(&plan.nodes[node]))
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
            _ if self.clones.contains(&moment.node) => {}
            Observation::Booted { view, .. } if is_admitted(moment.plan, moment.node) => {
                self.members.insert(view.identity.node);
            }
            Observation::Booted { view, .. } => {
                self.uninvited.insert(view.identity.node);
            }
            Observation::Published { after, .. } if !is_admitted(moment.plan, moment.node) => ensure!(
                !after.cells.vector().iter().any(|(replica, _)| self.members.contains(&replica.node)),
                "the node stores a change from a member, although it is not admitted"
            ),
            Observation::Published { after, .. } if !self.uninvited.is_empty() => {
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
