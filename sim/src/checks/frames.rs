//! A node accepts a peer's request only if it is unaltered and recent, and at most once per incarnation. Requests that
//! were altered, repeated or sent before the node started change nothing.

use std::collections::{HashMap, HashSet};

use foldhash::fast::FixedState;
use symbolon_core::time::Wall;

use super::{Check, Kinds, Moment, Observation, Result, bail, ensure};

#[derive(Default)]
pub(super) struct Frames {
    /// The time at which each request was sent, by the clock of its sender.
    sent: HashMap<u64, Wall, FixedState>,
    /// The requests that each node has accepted in its present incarnation.
    taken: HashMap<usize, HashSet<u64, FixedState>, FixedState>,
}

impl Frames {
    fn took(&mut self, moment: Moment<'_>, name: u64, wall: Wall, began: Wall) -> Result<()> {
        let Some(sent) = self.sent.get(&name).copied() else {
            bail!("the node accepted a frame that no node had sent")
        };
        ensure!(self.taken.entry(moment.node).or_default().insert(name), "a frame was accepted twice");
        if sent <= began {
            let early_ms = began.distance(sent).as_millis();
            bail!("the node accepted a frame sent {early_ms} ms before this incarnation started");
        }
        let budget = moment.plan.gossip.config().max_clock_drift;
        if sent.distance(wall) > budget {
            let side = if sent > wall { "ahead" } else { "ago" };
            bail!("the node accepted a frame sent {} ms {side}", sent.distance(wall).as_millis());
        }
        Ok(())
    }
}

impl Check for Frames {
    fn watches(&self) -> Kinds {
        Kinds::ENDED | Kinds::REQUESTED | Kinds::TOOK
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Requested { name, wall } => {
                self.sent.insert(*name, *wall);
            }
            Observation::Took { name, wall, began } => return self.took(moment, *name, *wall, *began),
            Observation::Ended => {
                self.taken.remove(&moment.node);
            }
            _ => {}
        }
        Ok(())
    }
}
