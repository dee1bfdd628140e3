//! Chooses the write concerns of requests in core mode.

use std::time::Duration;

use symbolon_core::request::{RequiredAcks, WriteConcern};

use super::event_loop::CoreWorld;
use crate::plan::{KeyedRng, StepAction};

const WRITE_CONCERN_STREAM: u64 = 70;
const TIMEOUTS_MS: [u64; 3] = [20, 200, 500];

impl CoreWorld<'_> {
    /// Chooses the write concern of an administrative request that this call sends now.
    pub(super) fn draw_write_concern(&self, call: u64) -> Option<WriteConcern> {
        let plan = &self.run.plan;
        let step = self.run.open.get(&call)?;
        // Promises and sequences depend on the duration of their requests, and a workload on a prompt `populate`.
        let must_be_prompt = match &step.verb {
            StepAction::RunSequence(_) => true,
            StepAction::Perform(operation) if operation.name == "populate" => true,
            _ => plan.acts.get(step.entry_index).is_some_and(|entry| plan.is_promised(entry)),
        };

        let rng = KeyedRng::new(plan.seed, WRITE_CONCERN_STREAM).at(self.at_ms).at(step.node as u64);
        if must_be_prompt || !rng.permille(plan.callers.wait_permille) {
            return None;
        }

        let holders = match rng.at(0).below(5) {
            0 | 1 => RequiredAcks::All,
            2 => RequiredAcks::Majority,
            3 => RequiredAcks::Reachable,
            // The greatest number is one more than the node has peers.
            _ => RequiredAcks::AtLeast(rng.at(1).between(1, plan.nodes.len() as u64) as usize),
        };
        let timeout_ms = TIMEOUTS_MS[rng.at(2).below(TIMEOUTS_MS.len() as u64) as usize];
        Some(WriteConcern { holders, within: Duration::from_millis(timeout_ms) })
    }
}
