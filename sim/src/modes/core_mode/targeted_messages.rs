//! Applies `drop-message`, `corrupt-message` and `delay-message` to the simulated network.

use super::event_loop::CoreWorld;
use crate::environment::targeted_messages::{HIT_COUNTER, TargetedFault};
use crate::modes::message_faults::MessageFaults;

impl CoreWorld<'_> {
    /// Counts a message that is sent now, and applies the fault if a step has selected it.
    pub(super) fn apply_targeted_fault(&mut self, from: usize, to: usize, faults: &mut MessageFaults) {
        // A fault would be wasted on a message that is lost anyway.
        let is_deliverable = !faults.lost && !self.cut.has_fault((from, to)) && self.nodes[to].replica.is_some();
        if self.run.healed || !is_deliverable {
            return;
        }
        let conditions = &mut self.run.conditions;
        let Some(fault) = conditions.messages.count((from, to)) else { return };

        let (name, stall_ms) = match fault {
            TargetedFault::Loss => {
                faults.lost = true;
                faults.silent = true;
                ("lost", self.run.plan.gossip.config().round_timeout.as_millis() as u64)
            }
            TargetedFault::Corruption => {
                faults.corrupt = true;
                ("corrupted", self.run.plan.gossip.config().round_timeout.as_millis() as u64)
            }
            TargetedFault::Delay { by_ms } => {
                faults.span_ms += by_ms;
                ("delayed", faults.span_ms)
            }
        };
        self.run.tally.increment(HIT_COUNTER, name);

        // The checks must sample the conditions right after this event, or they could miss a short delay.
        conditions.messages.record_stall((from, to), self.at_ms + stall_ms);
        conditions.changed_ms = self.at_ms;
        conditions.sampled_ms = 0;
    }
}
