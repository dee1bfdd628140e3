//! Checks convergence: after faults have ended, the nodes that healed reach the same state within the time limit, and
//! are ready to serve.

use anyhow::{Result, bail};
use symbolon_core::state::View;

use crate::checks::{CallLog, Check, Evidence, Invariant, RunEnd};
use crate::history::names;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "convergence",
    statement: "After the faults end, the nodes reach the same state in time and are ready to serve.",
    evidence: Evidence::Mutant("give-up-on-peers"),
    observer: Some(|_| Box::new(ConvergenceCheck)),
    only_in: None,
};

struct ConvergenceCheck;

impl Check for ConvergenceCheck {
    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        if end.converged_ms.is_some() {
            return Ok(());
        }
        let mut problems = Vec::new();
        let first = end.nodes.first();
        for state in end.nodes {
            let name = end.name(state.node);
            let readiness = &state.view.readiness;
            let reasons: Vec<_> = readiness.reasons.iter().chain(&readiness.apart).map(|(name, _)| *name).collect();
            if !reasons.is_empty() {
                problems.push(format!("{name} is not ready ({})", reasons.join(", ").replace('_', " ")));
            }
            if let Some(first) = first {
                let differing = describe_differences(state.view, first.view);
                let first_name = end.name(first.node);
                problems.extend(
                    (!differing.is_empty()).then(|| format!("{name} and {first_name} differ in {differing}")),
                );
            }
        }
        problems.extend(unreplicated_keys(end));
        if problems.is_empty() {
            problems.push("a node is down, or its disk is always busy".into());
        }
        bail!(
            "the nodes did not converge within {} ms after the faults ended: {}",
            end.plan.settle_ms(),
            problems.join("; ")
        )
    }
}

/// Whether two nodes have the same expiring entries. One that no majority has confirmed keeps those that have expired.
pub(crate) fn same_entries(one: &View, other: &View) -> bool {
    let purged = one.entries.purge_mark().max(other.entries.purge_mark());
    let [ours, theirs] = [one, other].map(|view| view.entries.iter().filter(move |(expiry, ..)| *expiry > purged));
    ours.eq(theirs)
}

/// The parts in which two views differ, each with one of the differing objects.
pub(crate) fn describe_differences(one: &View, other: &View) -> String {
    let mut parts = Vec::new();
    match (names::differing_cell(one, other), one.cells.vector() == other.cells.vector()) {
        (Some(cell), true) => parts.push(format!("{cell}, despite having the same changes")),
        (Some(cell), false) => parts.push(cell),
        (None, false) => parts.push("their version vectors".into()),
        (None, true) => parts.extend((one.cells.root() != other.cells.root()).then(|| "their digests".into())),
    }
    let views = [one, other];
    let entries = views.map(|view| view.entries.iter().collect());
    parts.extend(first_difference(entries).map(|(_, id, _)| format!("the expiring entry for {id:?}")));
    let records = views.map(|view| view.nodes.values().map(|record| (record.node, record.version)).collect());
    parts.extend(first_difference(records).map(|(node, _)| format!("the record of {node}")));
    let keys = views.map(|view| view.wrapping.keys.iter().map(|key| key.id).collect());
    parts.extend(first_difference(keys).map(|id| format!("their wrapping keys ({id})")));
    parts.join(", ")
}

/// The first element that only one of two lists contains.
fn first_difference<T: Copy + PartialEq>([one, other]: [Vec<T>; 2]) -> Option<T> {
    let same = one.iter().zip(&other).take_while(|(ours, theirs)| ours == theirs).count();
    one[same..].iter().chain(&other[same..]).find(|item| !one.contains(item) || !other.contains(item)).copied()
}

/// Signing keys that one node has and another does not.
fn unreplicated_keys(end: &RunEnd<'_>) -> Vec<String> {
    let mut problems = Vec::new();
    for one in end.nodes {
        for (kid, key) in &one.view.token_keys {
            let other = end.nodes.iter().find(|other| !other.view.token_keys.contains_key(kid));
            let stage = names::stage_name(key.published.stage);
            problems.extend(other.map(|other| {
                let (here, there) = (end.name(one.node), end.name(other.node));
                format!("{here} has {kid} ({stage}), but {there} does not")
            }));
        }
    }
    problems
}
