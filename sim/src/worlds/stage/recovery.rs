//! The operator's part in a recovery. If no node with a confirmed database is left after the faults have ended, the
//! cluster cannot recover by itself, so the operator accepts the database of one node.

use super::{Stage, end};
use crate::checks::{Observation, RecoveryStep};
use crate::plan::Span;
use crate::worlds::Nodes;

/// How often the operator checks the readiness of the nodes after the heal, and how many times.
const INTERVAL_MS: u64 = 1000;
const CHECKS: u64 = 6;

/// Reports a step of a recovery to the checks, if the world has any.
pub fn observe(nodes: &mut dyn Nodes, node: usize, step: RecoveryStep) {
    if let Some(stage) = nodes.stage() {
        stage.see(node, &Observation::Recovery(step));
    }
}

/// Runs the command that accepts the database of a node.
pub fn accept(nodes: &mut dyn Nodes, node: usize) {
    observe(nodes, node, RecoveryStep::Accepting);
    nodes.accept_database(node);
}

/// Schedules the operator's checks, in a plan that loses data.
pub(super) fn watch(stage: &mut dyn Stage) {
    if stage.plan().steps().any(|step| step.verb.loses_data()) {
        for check in 1..=CHECKS {
            stage.schedule(Span::of_ms(check * INTERVAL_MS), Box::new(accept_if_all_are_unconfirmed));
        }
    }
}

fn accept_if_all_are_unconfirmed(nodes: &mut dyn Nodes) {
    let Some(stage) = nodes.stage() else { return };
    let members: Vec<usize> = end::members(stage).collect();
    let is_unconfirmed = |node: &usize| {
        stage.view(*node).is_some_and(|view| view.readiness.reasons.iter().any(|(name, _)| *name == "unconfirmed"))
    };
    if let Some(first) = members.first().filter(|_| members.iter().all(is_unconfirmed)) {
        accept(nodes, *first);
    }
}
