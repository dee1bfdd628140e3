//! Time as plain integers. Nothing here reads a clock: the program that embeds the replica passes the time in.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A monotonic instant in milliseconds since an arbitrary origin, used for timeouts. It never goes back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tick(pub u64);

/// A wall clock reading in milliseconds since the Unix epoch, used for expiry and the hybrid clock. It may jump.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Wall(pub u64);

/// A machine's source of time, with which the wall clock can be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeSource {
    /// The hardware clock. It keeps running without power, but may have drifted.
    Hardware,
    /// An NTP server.
    Network,
}

/// One reading of both clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The monotonic clock.
    pub tick: Tick,
    /// The wall clock.
    pub wall: Wall,
}

impl Now {
    /// How much further the wall clock has advanced since `earlier` than the monotonic clock.
    pub(crate) fn gain_since(self, earlier: Now) -> Duration {
        self.wall.since(earlier.wall.after(self.tick.since(earlier.tick)))
    }
}

impl Tick {
    /// The instant `duration` later. Saturates.
    pub fn after(self, duration: Duration) -> Tick {
        Tick(self.0.saturating_add(millis(duration)))
    }

    /// The time since `earlier`, or zero if `earlier` lies in the future.
    pub fn since(self, earlier: Tick) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }
}

impl Wall {
    /// The reading `duration` later. Saturates.
    pub fn after(self, duration: Duration) -> Wall {
        Wall(self.0.saturating_add(millis(duration)))
    }

    /// The reading `duration` earlier. Saturates at the epoch.
    pub fn before(self, duration: Duration) -> Wall {
        Wall(self.0.saturating_sub(millis(duration)))
    }

    /// The time since `earlier`, or zero if `earlier` is in the future.
    pub(crate) fn since(self, earlier: Wall) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }

    /// The absolute distance between two readings.
    pub fn distance(self, other: Wall) -> Duration {
        Duration::from_millis(self.0.abs_diff(other.0))
    }

    /// Whole seconds since the Unix epoch, rounded down: a NumericDate (RFC 7519, section 2).
    pub fn seconds(self) -> u64 {
        self.0 / 1000
    }

    /// The wall clock reading of a NumericDate. Saturates.
    pub fn from_seconds(seconds: u64) -> Wall {
        Wall(seconds.saturating_mul(1000))
    }
}

impl fmt::Display for Wall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}", self.0 / 1000, self.0 % 1000)
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
