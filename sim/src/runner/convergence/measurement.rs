//! One measurement of convergence time: what each member had when a fault ended, and which members still lack it.

use std::sync::Arc;

use symbolon_core::state::View;

use super::{ConvergenceOutcome, EndedFault, FaultConvergence, fault_ends};
use crate::history::Index;
use crate::model::entries;

pub(super) struct Measurement {
    pub faults: Vec<EndedFault>,
    pub ended_ms: u64,
    pub outcome: ConvergenceOutcome,
    /// True if no second member was running when the fault ended, so that there is nothing to report.
    pub has_single_member: bool,
    elapsed_ms: u64,
    history_index: Index,
    /// The members that have been running since the fault ended. One that starts later gets its own measurement.
    members: Vec<usize>,
    targets: Vec<Target>,
    /// Since when another fault has been active, if one is.
    impaired_since_ms: Option<u64>,
    overlapped: bool,
}

/// The state of one member at the end of the fault, while other members lack a part of it.
struct Target {
    source: usize,
    view: Arc<View>,
    lacking: Vec<usize>,
}

impl Measurement {
    pub(super) fn begin(
        ended_ms: u64,
        history_index: Index,
        faults: Vec<EndedFault>,
        members: Vec<usize>,
        views: &[Option<Arc<View>>],
    ) -> Measurement {
        let mut targets = Vec::new();
        for &source in &members {
            let Some(view) = views[source].clone() else { continue };
            let lacking = members.iter().copied().filter(|node| *node != source).collect();
            let mut target = Target { source, view, lacking };
            target.update(source, views);
            targets.push(target);
        }
        targets.retain(|target| !target.lacking.is_empty());

        let outcome =
            if targets.is_empty() { ConvergenceOutcome::NothingDiffered } else { ConvergenceOutcome::Unfinished };
        Measurement {
            faults,
            ended_ms,
            outcome,
            has_single_member: members.len() < 2,
            elapsed_ms: 0,
            history_index,
            members,
            targets,
            impaired_since_ms: None,
            overlapped: false,
        }
    }

    /// Accounts for a view that a node has just published.
    pub(super) fn record_view(&mut self, at_ms: u64, node: usize, views: &[Option<Arc<View>>]) {
        self.targets.iter_mut().for_each(|target| target.update(node, views));
        self.targets.retain(|target| !target.lacking.is_empty());
        if self.targets.is_empty() {
            self.conclude(at_ms, ConvergenceOutcome::Converged);
        }
    }

    /// Stops waiting for a node that is no longer a running member.
    pub(super) fn remove_member(&mut self, at_ms: u64, node: usize) {
        self.members.retain(|member| *member != node);
        for target in &mut self.targets {
            target.lacking.retain(|member| *member != node);
        }
        self.targets.retain(|target| !target.lacking.is_empty());

        let is_unobtainable = self.targets.iter().any(|target| target.lacking.len() == self.members.len());
        if self.targets.is_empty() || is_unobtainable {
            self.conclude(at_ms, ConvergenceOutcome::Interrupted);
        }
    }

    /// Records whether another fault is active from now on. One that ends in the same millisecond does not overlap.
    pub(super) fn record_impairment(&mut self, at_ms: u64, is_impaired: bool) {
        self.overlapped |= self.impaired_since_ms.is_some_and(|since_ms| since_ms < at_ms);
        self.impaired_since_ms = is_impaired.then_some(at_ms);
    }

    /// Sets the outcome, unless there is one.
    pub(super) fn conclude(&mut self, at_ms: u64, outcome: ConvergenceOutcome) {
        if self.outcome == ConvergenceOutcome::Unfinished {
            self.record_impairment(at_ms, false);
            self.outcome = outcome;
            // Summaries reserve 0 for "nothing differed".
            self.elapsed_ms = at_ms.saturating_sub(self.ended_ms).max(1);
        }
    }

    pub(super) fn into_result(self, names: &[String]) -> FaultConvergence {
        FaultConvergence {
            after: fault_ends::describe(self.faults, names),
            ended_ms: self.ended_ms,
            outcome: self.outcome,
            elapsed_ms: self.elapsed_ms,
            overlapped: self.overlapped,
            history_index: self.history_index,
        }
    }
}

impl Target {
    /// Repeats the comparisons that involve the node whose view has changed.
    fn update(&mut self, changed: usize, views: &[Option<Arc<View>>]) {
        let latest = views[self.source].as_deref().unwrap_or(&self.view);
        self.lacking.retain(|node| {
            let is_affected = changed == *node || changed == self.source;
            !(is_affected && views[*node].as_deref().is_some_and(|view| includes(view, &self.view, latest)))
        });
    }
}

/// Whether `view` has all replicated data of `target`, or later versions of it. Nodes discard expired entries and
/// retired keys locally, so these are required only while `latest`, the current view of the target's node, has them.
fn includes(view: &View, target: &View, latest: &View) -> bool {
    view.cells.vector().covers(target.cells.vector())
        && includes_records(view, target)
        && includes_wrapping_keys(view, target, latest)
        && includes_entries(view, target, latest)
}

fn includes_records(view: &View, target: &View) -> bool {
    target.nodes.values().all(|record| view.nodes.get(&record.node).is_some_and(|own| own.version >= record.version))
}

fn includes_wrapping_keys(view: &View, target: &View, latest: &View) -> bool {
    target.wrapping.keys.iter().all(|key| {
        let has_key = |view: &View| view.wrapping.keys.iter().any(|own| own.id == key.id);
        has_key(view) || !has_key(latest)
    })
}

fn includes_entries(view: &View, target: &View, latest: &View) -> bool {
    target.entries.iter().all(|(expiry, id, value)| {
        let has_value = view.entries.get(id).is_some_and(|own| entries::includes(id.kind, own, value));
        (has_value && view.entries.expiry(id) >= Some(expiry))
            || latest.entries.is_permanently_expired(expiry)
            || !latest.entries.contains(id)
    })
}
