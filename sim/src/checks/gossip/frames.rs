//! Checks that a node accepts a peer's request only if it is unaltered and recent, and at most once per incarnation.
//! Requests that were altered, replayed or sent before the node started must change nothing.

use std::collections::{HashMap, HashSet};

use anyhow::{Result, bail, ensure};
use foldhash::fast::FixedState;
use symbolon_core::replica::{Effect, Fact};
use symbolon_core::time::Wall;

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "frames",
    statement: "A node accepts a peer's frame only if it is valid, unaltered and recent, and at most once.",
    evidence: Evidence::Mutant("nonces-forgotten"),
    observer: Some(|_| Box::new(FrameCheck::default())),
    only_in: None,
};

/// A clock that has lost more than this since boot was set back, and does not merely run slowly.
const MAX_SLEW_MS: u64 = 1000;

/// Whether a replica that reacts to a peer's request with these effects has accepted it.
pub(crate) fn is_accepted(effects: &[Effect]) -> bool {
    !effects
        .iter()
        .any(|it| matches!(it, Effect::Reply { outcome: Err(_), .. } | Effect::Note(Fact::Rejected { .. })))
}

#[derive(Default)]
struct FrameCheck {
    verdicts: u64,
    /// The time at which each request was sent, by the clock of its sender and in true time.
    sent: HashMap<u64, (Wall, u64), FixedState>,
    /// The true time at which each node last booted.
    booted_ms: HashMap<usize, u64, FixedState>,
    /// The requests that each node has accepted in its present incarnation.
    accepted: HashMap<usize, HashSet<u64, FixedState>, FixedState>,
}

impl FrameCheck {
    fn check_accepted(&mut self, moment: Moment<'_>, frame_hash: u64, wall: Wall, booted: Wall) -> Result<()> {
        let Some((sent, sent_ms)) = self.sent.get(&frame_hash).copied() else {
            bail!("the node accepted a forged or altered frame: no node had sent these bytes")
        };
        ensure!(
            self.accepted.entry(moment.node).or_default().insert(frame_hash),
            "the node accepted a replayed copy of the frame that a peer sent at {sent_ms} ms"
        );
        // After the node's clock was set back, its reading at boot no longer orders frames, and only true time does.
        let booted_ms = self.booted_ms.get(&moment.node).copied().unwrap_or_default();
        let is_set_back = wall.0 + MAX_SLEW_MS < booted.0 + moment.at_ms.saturating_sub(booted_ms);
        if sent <= booted && !(is_set_back && sent_ms > booted_ms) {
            let early_ms = booted.distance(sent).as_millis();
            bail!("the node accepted a frame sent {early_ms} ms before its process started");
        }
        let max_drift = moment.plan.gossip.config().max_clock_drift;
        if sent.distance(wall) > max_drift {
            let side = if sent > wall { "ahead of" } else { "behind" };
            let (drift_ms, limit_ms) = (sent.distance(wall).as_millis(), max_drift.as_millis());
            bail!("the node accepted a frame dated {drift_ms} ms {side} its clock; the limit is {limit_ms} ms");
        }
        Ok(())
    }
}

impl Check for FrameCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::REQUESTED | KindSet::REQUEST_ACCEPTED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Requested { name: frame_hash, wall } => {
                self.sent.insert(*frame_hash, (*wall, moment.at_ms));
            }
            Observation::Booted { .. } => {
                self.booted_ms.insert(moment.node, moment.at_ms);
                self.accepted.remove(&moment.node);
            }
            Observation::RequestAccepted { name: frame_hash, wall, began: booted } => {
                self.verdicts += 1;
                return self.check_accepted(moment, *frame_hash, *wall, *booted);
            }
            _ => {}
        }
        Ok(())
    }
}
