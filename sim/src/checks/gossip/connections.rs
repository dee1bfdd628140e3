//! Checks that a node stops using a route to a peer that it knows to be useless. Convergence would hide both faults:
//! the peer's own rounds make up for a former address, and the fallback to HTTP for a dead replica link.

use anyhow::{Result, ensure};

use crate::checks::{Check, Evidence, Invariant, KindSet};
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "connections",
    statement: "A node uses a peer's new address, and closes a replica link on which a request has timed out.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(ConnectionCheck)),
    only_in: None,
};

/// Allows for the time steps between a timeout and the end of the link's task.
const CLOSE_MARGIN_MS: u64 = 100;

struct ConnectionCheck;

impl Check for ConnectionCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::MISADDRESSED | KindSet::DEAD_LINK
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Misaddressed { view, peer, used, current } => {
                let record = view.nodes.get(peer).filter(|_| view.pinned.contains_key(peer));
                ensure!(
                    record.is_none_or(|record| *record.address != **current),
                    "a request went to {used}, although the peer's stored record has {current}"
                );
            }
            Observation::DeadLink { peer, requested_ms } => {
                let waited_ms = moment.at_ms.saturating_sub(*requested_ms);
                let timeout_ms = moment.plan.gossip.config().round_timeout.as_millis() as u64;
                ensure!(
                    waited_ms <= timeout_ms + CLOSE_MARGIN_MS,
                    "{} keeps its link to {} open, although a request has had no response for {waited_ms} ms",
                    moment.name(),
                    moment.plan.nodes[*peer]
                );
            }
            _ => {}
        }
        Ok(())
    }
}
