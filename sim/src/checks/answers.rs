//! Every call is answered exactly once while its node runs, and no call is left open at the end.

use std::collections::BTreeMap;

use symbolon_core::replica::CallId;

use super::{Check, End, Kinds, Log, Moment, Observation, Result, bail, ensure};

/// A call that is open for longer than this was forgotten: no caller of a plan can ask a node to wait so long.
const PATIENCE_MS: u64 = 3_000;

#[derive(Default)]
pub(super) struct Answers {
    /// The calls that wait for an answer, by node, each with the time at which it was made.
    open: BTreeMap<(usize, CallId), u64>,
}

impl Check for Answers {
    fn watches(&self) -> Kinds {
        Kinds::ENDED | Kinds::ASKED | Kinds::ANSWERED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Asked(call) => {
                self.open.insert((moment.node, *call), moment.at_ms);
            }
            Observation::Answered { call, .. } => {
                let is_open = self.open.remove(&(moment.node, *call)).is_some();
                ensure!(is_open, "call {} received a response although it was not pending", call.0);
            }
            Observation::Ended => self.open.retain(|(node, _), _| *node != moment.node),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        for ((node, call), since) in self.open.iter().filter(|(_, since)| **since + PATIENCE_MS < end.at_ms) {
            if let Some(here) = end.find(|one| one.node == *node) {
                bail!("call {}, sent to {here} at {since} ms, never received a response", call.0);
            }
        }
        Ok(())
    }
}
