//! Checks that every call gets exactly one response while its node runs, and that none is overdue when the node or
//! the run ends.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use symbolon_core::replica::CallId;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd, Samples};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "answers",
    statement: "Every request gets exactly one response while its node runs.",
    evidence: Evidence::Mutant("caller-forgotten"),
    observer: Some(|_| Box::new(ResponseCheck::default())),
    only_in: None,
};

/// A call that is open for longer than this was forgotten: no caller of a plan can ask a node to wait so long.
const RESPONSE_TIMEOUT_MS: u64 = 3_000;

#[derive(Default)]
struct ResponseCheck {
    /// The calls that wait for an answer, by node, each with the time at which it was made.
    pending_calls: BTreeMap<(usize, CallId), u64>,
    samples: Samples,
}

impl ResponseCheck {
    /// A process that has ended cannot respond to its pending calls, but it must not have forgotten them earlier.
    fn on_process_end(&mut self, moment: Moment<'_>) -> Result<()> {
        let faults = moment.conditions.periods(moment.node);

        for ((_, call), since_ms) in self.pending_calls.extract_if(.., |(node, _), _| *node == moment.node) {
            // During faults, a call may wait for several rounds with unreachable peers.
            let is_overdue = since_ms + moment.plan.recovery_ms() < moment.at_ms;
            let events = [
                ("process ended", !is_overdue),
                ("process paused", faults.paused.was_active_since(since_ms)),
                ("slow disk", faults.slow_disk.was_active_since(since_ms)),
                ("disk failed", faults.disk_failed.was_active_since(since_ms)),
            ];
            ensure!(
                !self.samples.judges(events),
                "the request that {} received at {since_ms} ms (call {}) never got a response",
                moment.name(),
                call.0
            );
        }
        Ok(())
    }
}

impl Check for ResponseCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::ENDED | KindSet::ASKED | KindSet::ANSWERED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Asked(call) => {
                self.pending_calls.insert((moment.node, *call), moment.at_ms);
            }
            Observation::Answered { call, .. } => {
                let is_open = self.pending_calls.remove(&(moment.node, *call)).is_some();
                self.samples.add_verdict();
                ensure!(is_open, "call {} received a response although it was not pending", call.0);
            }
            Observation::Ended => self.on_process_end(moment)?,
            // A replica whose store has failed starts again within its process, without its pending calls.
            Observation::Booted { .. } => self.pending_calls.retain(|(node, _), _| *node != moment.node),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        for ((node, call), since) in
            self.pending_calls.iter().filter(|(_, since)| **since + RESPONSE_TIMEOUT_MS < end.at_ms)
        {
            if let Some(here) = end.find_node(|one| one.node == *node) {
                bail!("the request that {here} received at {since} ms (call {}) never got a response", call.0);
            }
        }
        Ok(())
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}
