//! The hybrid logical clock: an op that was made after seeing another one gets a later timestamp, even if the wall
//! clocks disagree. This module never reads a clock.
//!
//! Kulkarni et al., "Logical Physical Clocks and Consistent Snapshots in Globally Distributed Databases", 2014.

use std::fmt;

use crate::time::Wall;

const COUNTER_BITS: u32 = 16;
const WALL_MAX_MS: u64 = u64::MAX >> COUNTER_BITS;

/// A timestamp: 48 bits of wall clock in milliseconds, then a 16-bit counter within the millisecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Hlc(pub u64);

impl Hlc {
    /// The timestamp of bootstrap data. No clock issues it, so such a value loses against every concurrent write.
    pub const LOWEST: Hlc = Hlc(0);

    /// The first timestamp of a millisecond. Saturates beyond 48 bits.
    pub fn at(wall: Wall) -> Hlc {
        Hlc(wall.0.min(WALL_MAX_MS) << COUNTER_BITS)
    }

    /// The millisecond of this timestamp. It can lie ahead of every wall clock.
    pub fn wall(self) -> Wall {
        Wall(self.0 >> COUNTER_BITS)
    }

    /// The counter within the millisecond.
    pub fn counter(self) -> u16 {
        (self.0 & u64::from(u16::MAX)) as u16
    }
}

impl fmt::Display for Hlc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.wall(), self.counter())
    }
}

/// The clock of one replica. It remembers the greatest timestamp that it issued or observed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HybridClock {
    last: Hlc,
}

impl HybridClock {
    /// A clock that starts after `last`, for example after the greatest timestamp on a recovered disk.
    pub fn new(last: Hlc) -> HybridClock {
        HybridClock { last }
    }

    /// The greatest timestamp issued or observed.
    pub fn last(&self) -> Hlc {
        self.last
    }

    /// Issues a timestamp greater than every one issued or observed before. If the counter is full, the timestamp
    /// moves to the next millisecond. At the end of the range, in the year 10889, the clock stops, and only dots tell
    /// ops apart.
    pub fn stamp(&mut self, now: Wall) -> Hlc {
        self.last = Hlc::at(now).max(Hlc(self.last.0.saturating_add(1)));
        self.last
    }

    /// Advances the clock past a timestamp from another replica. The caller must exclude timestamps too far in the
    /// future.
    pub fn observe(&mut self, seen: Hlc) {
        self.last = self.last.max(seen);
    }
}
