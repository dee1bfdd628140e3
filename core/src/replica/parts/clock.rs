//! This node's clocks: the reading of each event, the hybrid clock that stamps changes, and whether either can be trusted. While the
//! clock is in doubt, the node waits for its peers to confirm it. Nothing here reads a clock.

use std::time::Duration;

use crate::crdt::{Hlc, HybridClock};
use crate::gossip::{Gossip, Peer};
use crate::mutants::{self, Mutant};
use crate::time::{Now, Tick, Wall};

/// The clocks of this node.
pub struct Clock {
    /// The clock reading of the current event. Everything in one event happens at this instant.
    now: Now,
    /// When this incarnation began.
    woke: Tick,
    hybrid: HybridClock,
    /// The greatest wall clock time in the timestamps of this node's own ops, as found at boot.
    stamped: Wall,
    doubts: Doubts,
    /// True if a peer confirmed the clock since boot, or no peer answered. Peers that are met later change nothing.
    vouched: bool,
}

/// The reasons to doubt the wall clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Doubts {
    /// The wall clock moved against the monotonic clock by more than `max_clock_drift`, and the peers have not confirmed
    /// it since.
    pub jumped: bool,
    /// This node and more than half of its peers refuse each other's clocks.
    pub outvoted: bool,
    /// The wall clock lies behind this node's own ops by more than `max_clock_drift`.
    pub behind: bool,
}

impl Clock {
    /// The clocks of an incarnation that begins. `stamped` is the latest timestamp of this node's own ops, and `last` the latest
    /// that the disk remembers.
    pub fn new(now: Now, stamped: Hlc, last: Hlc) -> Clock {
        let hybrid = HybridClock::new(last.max(stamped));
        Clock { now, woke: now.tick, hybrid, stamped: stamped.wall(), doubts: Doubts::default(), vouched: false }
    }

    /// Both readings of this event.
    pub fn now(&self) -> Now {
        self.now
    }

    /// The monotonic reading.
    pub fn tick(&self) -> Tick {
        self.now.tick
    }

    /// The wall clock reading.
    pub fn wall(&self) -> Wall {
        self.now.wall
    }

    /// When this incarnation began.
    pub fn woke(&self) -> Tick {
        self.woke
    }

    /// Takes the clock reading of a new event. Returns true if the wall clock has jumped since the previous one.
    pub fn pass(&mut self, now: Now, budget: Duration) -> bool {
        let expected = self.now.wall.after(now.tick.since(self.now.tick));
        let jumps = now.wall.distance(expected) > budget
            && !(mutants::on(Mutant::ClockStepBackUndetected) && now.wall < expected);
        self.doubts.jumped |= jumps;
        self.now = now;
        jumps
    }

    /// The reasons to doubt the wall clock now.
    pub fn doubts(&self) -> Doubts {
        self.doubts
    }

    /// Returns true if there is any doubt about the clock.
    pub fn is_doubtful(&self) -> bool {
        self.doubts != Doubts::default()
    }

    /// A timestamp for a change of this event.
    pub fn stamp(&mut self) -> Hlc {
        self.hybrid.stamp(self.now.wall)
    }

    /// Records a merged timestamp, so that all timestamps issued later are greater.
    pub fn observe(&mut self, stamp: Hlc) {
        self.hybrid.observe(stamp);
    }

    /// The greatest timestamp issued or observed.
    pub fn last(&self) -> Hlc {
        self.hybrid.last()
    }

    /// Makes the hybrid clock continue after this timestamp, even if it was ahead of it.
    pub fn go_on_after(&mut self, stamp: Hlc) {
        self.hybrid = HybridClock::new(stamp);
    }

    /// Accepts the clock as right, because the operator says so.
    pub fn accept(&mut self) {
        (self.stamped, self.doubts, self.vouched) = (self.now.wall, Doubts::default(), true);
    }

    /// Returns true if changes may be written under this clock: some peer has accepted it since boot, or no peer can be reached.
    pub fn is_vouched(&self, gossip: &Gossip) -> bool {
        let peers = || gossip.peers.values();
        self.vouched || peers().any(Peer::confirms_clock) || !peers().any(Peer::is_reachable)
    }

    /// Updates the doubts about the clock. Peers confirm it, even after a jump, if they accept our frames and we accept theirs.
    pub fn judge(&mut self, gossip: &Gossip, budget: Duration) {
        self.vouched = self.is_vouched(gossip);
        let (peers, is_confirmed) = (gossip.peers.len(), is_confirmed(gossip));
        if peers > 0 && is_confirmed {
            self.stamped = self.stamped.min(self.now.wall); // Later stamps came from a clock since corrected.
        }
        let refused = gossip.peers.values().filter(|peer| peer.refuses_clock()).count();
        self.doubts = Doubts {
            jumped: self.doubts.jumped && (peers == 0 || !is_confirmed),
            outvoted: refused * 2 > peers,
            behind: self.stamped > self.now.wall.after(budget),
        };
    }
}

/// Returns true if a majority accepts this node's clock, counting this node itself. Peers count if they accepted the clock since the
/// start, or since it was last in doubt.
pub fn is_confirmed(gossip: &Gossip) -> bool {
    let (peers, agreeing) = (gossip.peers.len(), gossip.peers.values().filter(|peer| peer.confirms_clock()).count());
    peers == 0 || (agreeing + 1) * 2 > peers + 1
}
