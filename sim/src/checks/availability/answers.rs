//! Checks that every call gets exactly one response while its node runs, and that none is still pending at the end.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use symbolon_core::replica::CallId;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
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
    verdicts: u64,
}

impl Check for ResponseCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::ENDED | KindSet::ASKED | KindSet::ANSWERED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Asked(call) => {
                self.pending_calls.insert((moment.node, *call), moment.at_ms);
            }
            Observation::Answered { call, .. } => {
                self.verdicts += 1;
                let is_open = self.pending_calls.remove(&(moment.node, *call)).is_some();
                ensure!(is_open, "call {} received a response although it was not pending", call.0);
            }
            // A replica whose process has ended, or whose store has failed, cannot respond to its pending calls.
            Observation::Ended | Observation::Booted { .. } => {
                self.pending_calls.retain(|(node, _), _| *node != moment.node);
            }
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
}
