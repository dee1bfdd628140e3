//! After faults have ended, the nodes that healed reach the same state within the time limit, and are ready to serve.

use symbolon_core::state::{EntryId, EntryKind, View};

use super::{Check, End, Log, Result, bail};
use crate::history::names;

pub(super) struct Convergence;

impl Check for Convergence {
    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        if end.converged_ms.is_some() {
            return Ok(());
        }
        let mut told = Vec::new();
        let first = end.nodes.first();
        for standing in end.nodes {
            let name = end.name(standing.node);
            let reasons: Vec<_> = standing.view.readiness.reasons.iter().map(|(name, _)| *name).collect();
            if !reasons.is_empty() {
                told.push(format!("{name} is not ready ({})", reasons.join(", ").replace('_', " ")));
            }
            if let Some(first) = first {
                let differing = differing(standing.view, first.view);
                let of = end.name(first.node);
                told.extend((!differing.is_empty()).then(|| format!("{name} and {of} differ in {differing}")));
            }
        }
        told.extend(strangers(end));
        if told.is_empty() {
            told.push("a node is down, or its disk is always busy".into());
        }
        bail!(
            "the nodes did not converge within {} ms after the faults ended: {}",
            end.plan.settle_ms(),
            told.join("; ")
        )
    }
}

/// Whether two nodes hold the same expiring entries, of those kinds that both builds support.
pub fn same_entries(one: &View, other: &View) -> bool {
    let common = EntryKind::known(&one.config) & EntryKind::known(&other.config);
    let is_common = |id: &EntryId| id.kind.bit() & common != 0;
    let (one, other) = (one.entries.iter(), other.entries.iter());
    one.filter(|(_, id, _)| is_common(id)).eq(other.filter(|(_, id, _)| is_common(id)))
}

/// The parts in which two views differ, with the counts of both sides where there are any.
pub fn differing(one: &View, other: &View) -> String {
    let changes = |view: &View| view.cells.vector().iter().map(|(_, seq)| seq).sum::<u64>();
    let records = |view: &View| view.nodes.values().map(|record| (record.node, record.version)).collect::<Vec<_>>();
    let wrapping = |view: &View| view.wrapping.keys.iter().map(|key| key.id).collect::<Vec<_>>();
    let mut parts = Vec::new();
    if one.cells.vector() != other.cells.vector() {
        parts.push(format!("changes ({} and {})", changes(one), changes(other)));
    } else if one.cells.root() != other.cells.root() {
        parts.push("state, despite having the same changes".into());
    }
    if !same_entries(one, other) {
        parts.push(format!("revocations ({} and {})", one.entries.len(), other.entries.len()));
    }
    if records(one) != records(other) {
        parts.push(format!("records ({} and {})", one.nodes.len(), other.nodes.len()));
    }
    if wrapping(one) != wrapping(other) {
        parts.push(format!("wrapping keys ({} and {})", one.wrapping.keys.len(), other.wrapping.keys.len()));
    }
    parts.join(", ")
}

/// Signing keys that one node has and another does not.
fn strangers(end: &End<'_>) -> Vec<String> {
    let mut told = Vec::new();
    for one in end.nodes {
        for (kid, key) in &one.view.token_keys {
            let other = end.nodes.iter().find(|other| !other.view.token_keys.contains_key(kid));
            let stage = names::stage(key.published.stage);
            told.extend(other.map(|other| {
                let (here, there) = (end.name(one.node), end.name(other.node));
                format!("{here} has key {kid} ({stage}), but {there} does not")
            }));
        }
    }
    told
}
