//! Measures the time from the end of a fault until all nodes that are up have equal states. A machine's states can
//! only be compared for equality, so requests that arrive meanwhile can prolong this time.

use super::Run;
use crate::cluster::{Machine, System};
use crate::history::{HistoryEvent, Severity};
use crate::report::describe::{CONVERGENCE_PREFIX, seconds};

#[derive(Default)]
pub(super) struct ConvergenceTimes {
    /// The ends of the faults since which the nodes have not agreed, in order.
    pending_ms: Vec<u64>,
    /// The time at which the last measurement ended.
    agreed_ms: u64,
    /// The longest time so far, or 0 if nothing differed at the end of any fault.
    pub longest_ms: u64,
}

impl<S: System> Run<'_, S> {
    /// Starts a measurement because a fault ends now, unless the nodes agree.
    pub(super) fn begin_convergence(&mut self) {
        if self.convergence.pending_ms.last() != Some(&self.at_ms) && !self.running_nodes_agree() {
            self.convergence.pending_ms.push(self.at_ms);
        }
    }

    /// Ends the pending measurements if the nodes agree.
    pub(super) fn update_convergence(&mut self) {
        if self.convergence.pending_ms.is_empty() || !self.running_nodes_agree() {
            return;
        }

        self.convergence.agreed_ms = self.at_ms;
        for ended_ms in std::mem::take(&mut self.convergence.pending_ms) {
            let elapsed_ms = (self.at_ms - ended_ms).max(1);
            self.convergence.longest_ms = self.convergence.longest_ms.max(elapsed_ms);
            if let Some(recorder) = &mut self.recorder {
                let fault = format!("the fault that ended at {}", seconds(ended_ms));
                let what = format!("{CONVERGENCE_PREFIX}{fault}: {}", seconds(elapsed_ms));
                recorder.details.record_convergence(ended_ms, elapsed_ms, what.clone());
                self.record_event(None, || HistoryEvent::Noted { what, weight: Severity::News });
            }
        }
    }

    /// The time from the final heal until the nodes agreed. Call this only while they agree.
    pub(super) fn time_since_heal_ms(&mut self) -> u64 {
        self.update_convergence();
        self.convergence.agreed_ms.saturating_sub(self.plan.heal_time_ms())
    }

    fn running_nodes_agree(&self) -> bool {
        let mut states = self.machines.iter().flatten().map(Machine::state);
        states.next().is_none_or(|first| states.all(|state| state == first))
    }
}
