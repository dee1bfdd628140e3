//! Measures how long this node was switched off or suspended since its data was last known to be current.

use std::time::Duration;

use crate::gossip::{Gossip, Peer};
use crate::time::{Now, Tick, Wall};

/// The time that passed on the wall clock but not on the monotonic clock. A correction of the wall clock therefore
/// also corrects the absence.
pub struct Downtime {
    /// `None` if the database does not record when the node last ran.
    since: Option<Now>,
}

impl Downtime {
    /// The absence of a node that last ran at `active_at`.
    pub(crate) fn at_boot(active_at: Option<Wall>, tick: Tick) -> Downtime {
        Downtime { since: active_at.map(|wall| Now { wall, tick }) }
    }

    /// When the absence began.
    pub fn start(&self) -> Option<Wall> {
        self.since.map(|since| since.wall)
    }

    /// Its length, if that is known.
    pub fn duration(&self, now: Now) -> Option<Duration> {
        self.since.map(|since| now.gain_since(since))
    }

    /// Records that this node's data is current.
    pub fn end(&mut self, now: Now) {
        self.since = Some(now);
    }

    /// Returns true if this node has all the data of a peer that was not absent, or of a majority of the members.
    /// Peers with an unconfirmed database count for neither.
    pub(crate) fn has_caught_up(gossip: &Gossip) -> bool {
        let peers = || gossip.peers.values();
        let synchronized = 1 + peers().filter(|peer| Peer::has_synchronized(peer)).count();
        peers().any(|peer| peer.has_confirmed(Tick(0))) || synchronized * 2 > peers().len() + 1
    }
}
