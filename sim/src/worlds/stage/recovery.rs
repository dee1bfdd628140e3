//! The operator's part in a recovery. If no node with a confirmed database is left after the faults have ended, the
//! cluster cannot recover by itself, so the operator accepts the database of one node. Likewise, the operator accepts
//! the clock of a node that has too few running peers to confirm it.

use super::{Stage, end};
use crate::checks::{Observation, RecoveryStep};
use crate::plan::{Span, Verb};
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

/// Schedules the operator's checks, in a plan that disturbs clocks or loses data.
pub(super) fn watch(stage: &mut dyn Stage) {
    if stage.plan().steps().any(|step| matches!(step.verb, Verb::StepClock(_) | Verb::FreezeClock(_))) {
        for check in 1..=CHECKS {
            stage.schedule(Span::of_ms(check * INTERVAL_MS), Box::new(accept_unconfirmable_clocks));
        }
    }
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

fn accept_unconfirmable_clocks(nodes: &mut dyn Nodes) {
    let Some(stage) = nodes.stage() else { return };
    let members: Vec<usize> = end::members(stage).collect();
    let views: Vec<_> = members.into_iter().filter_map(|node| Some((node, stage.view(node)?))).collect();
    for (node, view) in &views {
        let peers = view.pinned.len();
        let running = views.iter().filter(|(_, peer)| view.pinned.contains_key(&peer.identity.node)).count();
        let has_majority = peers > 0 && (running + 1) * 2 > peers + 1;
        if !has_majority && view.readiness.reasons.iter().any(|(name, _)| name.starts_with("clock_")) {
            nodes.accept_clock(*node);
        }
    }
}
