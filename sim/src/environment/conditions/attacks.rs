//! Determines which links a hostile step or a link secret can affect, and for how long.

use std::collections::{BTreeMap, BTreeSet};

use super::pair;
use crate::plan::Plan;
use crate::plan::action::StepAction;

#[derive(Clone, Default)]
pub(crate) struct Attacks {
    /// For each pair of nodes, the time until which their rounds may fail.
    disrupted_until_ms: BTreeMap<(usize, usize), u64>,
    /// For each pair, the time until which one of them may receive frames that the other's process did not send.
    forged_until_ms: BTreeMap<(usize, usize), u64>,
    /// The nodes that share their identity with another process.
    cloned: BTreeSet<usize>,
    /// The numbers of the link secrets that each node accepts. It proves the first.
    secrets: BTreeMap<usize, [Option<u64>; 2]>,
}

fn extend(periods: &mut BTreeMap<(usize, usize), u64>, node: usize, peers: &[usize], until_ms: u64) {
    for peer in peers.iter().filter(|peer| **peer != node) {
        let end_ms = periods.entry(pair(node, *peer)).or_default();
        *end_ms = until_ms.max(*end_ms);
    }
}

impl Attacks {
    pub(crate) fn record_step(&mut self, plan: &Plan, at_ms: u64, node: usize, action: &StepAction) {
        if !action.is_hostile() && !action.needs_replica_link() {
            return;
        }
        let gossip = plan.gossip.config();
        let targets: Vec<usize> = match action {
            StepAction::Clone(clone) => {
                return self.cloned.extend(plan.node_index(&clone.of).into_iter().chain([node]));
            }
            StepAction::Equivocate(_) | StepAction::Relay(_) | StepAction::Intrude(_) => {
                action.nodes().into_iter().filter_map(|name| plan.node_index(name)).collect()
            }
            _ => (0..plan.nodes.len()).collect(),
        };
        let lasts_ms = match action {
            StepAction::Relay(relay) => relay.lasts.map_or(u64::MAX, |span| span.ms()),
            _ => 0,
        };
        // The next round replaces the one that the step may have broken.
        let repair_ms = (gossip.round_timeout + gossip.heartbeat).as_millis() as u64;
        extend(&mut self.disrupted_until_ms, node, &targets, lasts_ms.saturating_add(at_ms + repair_ms));
        if action.is_hostile() {
            // A frame may be dated ahead by the allowed drift, and is accepted for as long again.
            let accepted_ms = 2 * gossip.max_clock_drift.as_millis() as u64;
            extend(&mut self.forged_until_ms, node, &targets, at_ms + accepted_ms);
        }
    }

    pub(crate) fn record_secrets(&mut self, node: usize, secrets: [Option<u64>; 2]) {
        self.secrets.insert(node, secrets);
    }

    pub fn is_cloned(&self, node: usize) -> bool {
        self.cloned.contains(&node)
    }

    /// Whether an attack or different link secrets may make the rounds between two nodes fail.
    pub(crate) fn disrupts(&self, a: usize, b: usize, at_ms: u64) -> bool {
        let accepts = |one: usize, other: usize| match (self.secrets.get(&one), self.secrets.get(&other)) {
            (Some(one), Some(other)) => one == other || other[0].is_some() && one.contains(&other[0]),
            _ => true,
        };
        self.disrupted_until_ms.get(&pair(a, b)).is_some_and(|until_ms| at_ms <= *until_ms)
            || !(accepts(a, b) && accepts(b, a))
    }

    /// Whether one of two nodes may receive false messages in the other's name, at or after this time.
    pub(crate) fn may_forge(&self, a: usize, b: usize, at_ms: u64) -> bool {
        self.is_cloned(a) || self.is_cloned(b) || self.has_forged(a, b, at_ms)
    }

    /// Whether one of two nodes may accept a frame that a hostile step has forged, at or after this time.
    pub(crate) fn has_forged(&self, a: usize, b: usize, at_ms: u64) -> bool {
        self.forged_until_ms.get(&pair(a, b)).is_some_and(|until_ms| at_ms <= *until_ms)
    }

    pub(crate) fn affects(&self, a: usize, b: usize, at_ms: u64) -> bool {
        self.disrupts(a, b, at_ms) || self.may_forge(a, b, at_ms)
    }
}
