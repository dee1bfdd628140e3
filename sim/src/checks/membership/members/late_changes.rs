//! Checks that the changes which an expelled node writes after all members have learned of its expulsion reach no
//! member, even one that has since lost its disk or its files.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use symbolon_core::crdt::{MAX_SEQ, NodeId, ReplicaId};
use symbolon_core::state::View;

use super::model::{MembershipModel, RemovalKind};
use crate::checks::RunEnd;
use crate::plan::Plan;

type Sequences = BTreeMap<ReplicaId, u64>;

#[derive(Default)]
pub(super) struct LateChanges {
    /// The highest sequence number of each replica that any node has had. The disk of an expelled node is no source for
    /// this number: it may have been restored since, and an attacker with the node's keys writes without its disk.
    highest: Sequences,
    /// For each expelled node, the value of `highest` when the last member learned of the expulsion.
    last_accepted: BTreeMap<NodeId, Sequences>,
}

impl LateChanges {
    pub(super) fn record_view(&mut self, plan: &Plan, model: &MembershipModel, view: &View) {
        if view.roster.key().is_none() {
            return;
        }
        for (replica, seq) in view.cells.vector().iter() {
            let highest = self.highest.entry(replica).or_default();
            *highest = seq.max(*highest);
        }

        // A founder that is lost later can relay changes until then, unless it is expelled itself.
        let may_relay = |node: usize| !plan.is_newcomer(node) && !model.is_expelled(node);
        let is_member = |node: &usize| plan.is_member(*node) && (plan.is_in_healed_set(*node) || may_relay(*node));

        for removal in model.removals().iter().filter(|removal| removal.kind == RemovalKind::Expulsion) {
            if (0..plan.nodes.len()).filter(is_member).all(|node| removal.known_since_ms.contains_key(&node)) {
                self.last_accepted.entry(removal.node).or_insert_with(|| self.highest.clone());
            }
        }
    }

    pub(super) fn check(&self, end: &RunEnd<'_>) -> Result<()> {
        for (node, accepted) in &self.last_accepted {
            // A node that forgets an old incarnation marks it as closed with `MAX_SEQ`, which is not a late change.
            let is_late = |(replica, seq): (ReplicaId, u64)| {
                replica.node == *node && seq < MAX_SEQ && seq > accepted.get(&replica).copied().unwrap_or(0)
            };
            if let Some(here) = end.find_node(|state| state.view.cells.vector().iter().any(is_late)) {
                bail!("{here} stores a change that {node} wrote after all members had learned of its expulsion");
            }
        }
        Ok(())
    }
}
