//! Measures convergence time: from the end of a fault until every running member has everything that any of them had
//! at that moment. The times come from the views that nodes publish, and measuring never affects the run.

mod fault_ends;
mod measurement;

use std::sync::Arc;

use serde::Serialize;
use symbolon_core::state::View;
use symbolon_engine::report::describe::{CONVERGENCE_PREFIX, DisturbedConvergence, seconds};

pub(super) use self::fault_ends::EndedFault;
use self::measurement::Measurement;
use super::RunState;
use crate::environment::conditions::NodeFaults;
use crate::history::{HistoryEvent, Index, Severity};
use crate::observation::Observation;

/// A simulated node loads its data within this time after its start.
const MAX_BOOT_MS: u64 = 20;

/// The convergence time of a fault, or of several that ended at the same instant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FaultConvergence {
    /// The event that ended the fault, as in "the heal" or "the start of n2".
    pub after: String,
    /// The simulated time at which the fault ended.
    pub ended_ms: u64,
    pub outcome: ConvergenceOutcome,
    /// The time from the end of the fault until the outcome. It is 0 only if nothing differed.
    pub elapsed_ms: u64,
    /// Whether another fault affected a running member during that time, which may have prolonged it.
    pub overlapped: bool,
    /// The number of entries in the history when the fault ended, if the run has a history.
    #[serde(skip)]
    pub history_index: Index,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ConvergenceOutcome {
    NothingDiffered,
    Converged,
    /// The last member that lacked some data, or the last one that had it, was stopped, paused or removed.
    Interrupted,
    /// The run ended first.
    Unfinished,
}

impl FaultConvergence {
    /// Summarizes the results that do not count toward a run's longest convergence time.
    pub(crate) fn disturbed(results: &[FaultConvergence]) -> DisturbedConvergence {
        let mut disturbed = DisturbedConvergence::default();
        for result in results {
            match result.outcome {
                ConvergenceOutcome::Converged if result.overlapped => {
                    disturbed.overlapped_ms = disturbed.overlapped_ms.max(result.elapsed_ms);
                }
                ConvergenceOutcome::Interrupted | ConvergenceOutcome::Unfinished => disturbed.incomplete += 1,
                ConvergenceOutcome::Converged | ConvergenceOutcome::NothingDiffered => {}
            }
        }
        disturbed
    }

    /// Describes the result in one line, with the given notation for its time.
    pub fn describe(&self, format_time: fn(u64) -> String) -> String {
        let time = format_time(self.elapsed_ms);
        let result = match self.outcome {
            ConvergenceOutcome::NothingDiffered => "nothing differed".to_owned(),
            ConvergenceOutcome::Converged if self.overlapped => format!("{time}, during another fault"),
            ConvergenceOutcome::Converged => time,
            ConvergenceOutcome::Interrupted => format!("interrupted by the loss of a node ({time})"),
            ConvergenceOutcome::Unfinished => format!("unfinished when the run ended ({time})"),
        };
        format!("{CONVERGENCE_PREFIX}{}: {result}", self.after)
    }
}

/// The measurements of one run.
pub(super) struct ConvergenceTracker {
    /// The latest view of each node whose process exists.
    views: Vec<Option<Arc<View>>>,
    has_booted: Vec<bool>,
    pending: Vec<Measurement>,
    results: Vec<FaultConvergence>,
}

impl ConvergenceTracker {
    pub(super) fn new(nodes: usize) -> ConvergenceTracker {
        ConvergenceTracker {
            views: vec![None; nodes],
            has_booted: vec![false; nodes],
            pending: Vec::new(),
            results: Vec::new(),
        }
    }

    /// The time at which the last measurement so far had its outcome.
    pub(super) fn last_outcome_ms(&self) -> u64 {
        self.results.iter().map(|result| result.ended_ms + result.elapsed_ms).max().unwrap_or(0)
    }

    /// The longest time of the measurements that completed without overlapping another fault, or 0 if none did.
    pub(super) fn longest_ms(&self) -> u64 {
        let completed = self.results.iter().filter(|result| result.outcome == ConvergenceOutcome::Converged);
        completed.filter(|result| !result.overlapped).map(|result| result.elapsed_ms).max().unwrap_or(0)
    }

    /// The results, in the order in which the faults ended.
    pub(super) fn take_results(&mut self) -> Vec<FaultConvergence> {
        self.results.sort_by_key(|result| result.ended_ms);
        std::mem::take(&mut self.results)
    }
}

impl RunState {
    /// Follows the starts, stops and published views of a node.
    pub(crate) fn observe_convergence(&mut self, at_ms: u64, node: usize, observation: &Observation<'_>) {
        let tracker = &mut self.convergence;
        match observation {
            Observation::Booted { view, .. } => {
                tracker.views[node] = Some(Arc::clone(view));
                let is_restart = std::mem::replace(&mut tracker.has_booted[node], true);
                if (is_restart || !self.plan.starts_first(node)) && self.is_current_member(node) {
                    self.begin_measurement(at_ms, vec![EndedFault::Downtime(node)]);
                }
            }
            Observation::Ended => {
                tracker.views[node] = None;
                tracker.pending.iter_mut().for_each(|measurement| measurement.remove_member(at_ms, node));
            }
            Observation::Published { after, .. } => {
                tracker.views[node] = Some(Arc::clone(after));
                for measurement in &mut tracker.pending {
                    measurement.record_view(at_ms, node, &tracker.views);
                }
                self.report_measurements(|outcome| outcome == ConvergenceOutcome::Converged);
            }
            _ => {}
        }
    }

    /// Starts a measurement if faults have just ended, and applies the current faults to the pending measurements.
    pub(super) fn update_convergence(&mut self, at_ms: u64, ended: Vec<EndedFault>) {
        if !ended.is_empty() {
            self.begin_measurement(at_ms, ended);
        }
        if self.convergence.pending.is_empty() {
            return;
        }

        let members = self.running_members();
        let is_impaired = self.conditions.is_lossy()
            || members.iter().any(|node| impairs_replication(self.conditions.faults(*node), &members));
        for measurement in &mut self.convergence.pending {
            measurement.record_impairment(at_ms, is_impaired);
            for node in (0..self.plan.nodes.len()).filter(|node| !members.contains(node)) {
                measurement.remove_member(at_ms, node);
            }
        }
        self.report_measurements(|outcome| outcome != ConvergenceOutcome::Unfinished);
    }

    /// Ends the pending measurements, because the run is over.
    pub(super) fn finish_convergence(&mut self, at_ms: u64) {
        for mut measurement in std::mem::take(&mut self.convergence.pending) {
            measurement.conclude(at_ms, ConvergenceOutcome::Unfinished);
            self.convergence.results.push(measurement.into_result(&self.plan.nodes));
        }

        if let Some(details) = self.recorder.as_mut().and_then(|recorder| recorder.details_mut()) {
            for result in &self.convergence.results {
                details.record_convergence(result.ended_ms, result.elapsed_ms, result.describe(seconds));
            }
        }
    }

    fn begin_measurement(&mut self, at_ms: u64, mut ended: Vec<EndedFault>) {
        let members = self.running_members();
        let history_index = self.recorder.as_ref().map_or(0, |recorder| recorder.entry_count());
        let tracker = &mut self.convergence;
        if let Some(simultaneous) = tracker.pending.pop_if(|last| last.ended_ms == at_ms) {
            ended.extend(simultaneous.faults);
        }
        tracker.pending.push(Measurement::begin(at_ms, history_index, ended, members, &tracker.views));
    }

    /// Moves the measurements with the selected outcomes to the results, and adds them to the history.
    fn report_measurements(&mut self, is_selected: fn(ConvergenceOutcome) -> bool) {
        let tracker = &mut self.convergence;
        for measurement in tracker.pending.extract_if(.., |measurement| is_selected(measurement.outcome)) {
            if measurement.has_single_member {
                continue;
            }

            let result = measurement.into_result(&self.plan.nodes);
            if let Some(recorder) = &mut self.recorder {
                // The timeline folds the restarts of a time skip into one row, unless something differed.
                let last_skip = self.conditions.time_skips.last();
                let is_time_skip = last_skip.is_some_and(|(at_ms, _)| result.ended_ms <= at_ms + MAX_BOOT_MS);
                let weight = if is_time_skip && result.elapsed_ms == 0 { Severity::Routine } else { Severity::News };
                recorder.add_entry(None, HistoryEvent::Noted { what: result.describe(seconds), weight });
            }
            tracker.results.push(result);
        }
    }

    fn running_members(&self) -> Vec<usize> {
        let runs = |node: usize| self.convergence.views[node].is_some() && !self.conditions.faults(node).is_paused;
        (0..self.plan.nodes.len()).filter(|node| runs(*node) && self.is_current_member(*node)).collect()
    }

    /// A node that the plan excludes from the final check is a member until it is removed, or isolated permanently.
    fn is_current_member(&self, node: usize) -> bool {
        let views = &self.convergence.views;
        let is_removed = || {
            let id = views[node].as_ref().map(|view| view.identity.node);
            id.is_some_and(|id| views.iter().flatten().any(|view| view.roster.is_removed(id)))
        };
        self.plan.is_member(node) && (self.plan.is_in_healed_set(node) || !(self.healed || is_removed()))
    }
}

/// Whether the faults of a node can delay its replication with these members.
fn impairs_replication(faults: &NodeFaults, members: &[usize]) -> bool {
    fault_ends::has_disk_fault(faults)
        || faults.clock_fault.is_some()
        || faults.blocked.iter().any(|peer| members.contains(peer))
}
