//! Tracks the steps whose fault waits for a point in a node's store, so that one that never occurs is not reported as
//! injected.

use std::collections::BTreeMap;

use super::RunState;
use super::actions::Impact;
use crate::history::Index;
use crate::plan::PlanItem;

const UNREACHED: &str = "the store did not reach that point before the next store fault, or before the faults ended";

#[derive(Default)]
pub(super) struct ArmedFaults {
    by_node: BTreeMap<usize, ArmedStep>,
    /// For each entry of the plan, the number of nodes on which its fault has occurred or still may.
    node_counts: BTreeMap<usize, usize>,
}

struct ArmedStep {
    act: usize,
    /// The step's entry in the history, if that is recorded.
    entry: Option<Index>,
}

impl RunState {
    /// Records that the current step has armed a fault on a node.
    pub(crate) fn record_armed_fault(&mut self, node: usize) {
        let act = self.script.current();
        let entry = self.recorder.as_ref().and_then(|recorder| recorder.last_step());
        self.armed_faults.by_node.insert(node, ArmedStep { act, entry });
        *self.armed_faults.node_counts.entry(act).or_default() += 1;
    }

    /// Records that a node's armed fault was removed before it occurred.
    pub(crate) fn record_unreached_fault(&mut self, node: usize) {
        let Some(ArmedStep { act, entry }) = self.armed_faults.by_node.remove(&node) else { return };
        let outcome = Impact::NoEffect(UNREACHED).outcome().unwrap_or_default();
        if let Some(recorder) = &mut self.recorder {
            recorder.record_earlier_no_effect(entry, &outcome);
        }

        let remaining = self.armed_faults.node_counts.entry(act).or_default();
        *remaining -= 1;
        if *remaining == 0
            && let Some(PlanItem::Step(step)) = self.plan.acts.get(act).map(|entry| &entry.what)
        {
            self.counts.faults -= 1;
            self.tally.decrement("injected", step.verb.key());
            self.script.replace_outcome(act, outcome);
        }
    }
}
