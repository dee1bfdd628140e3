//! A clock that runs ahead of the real one.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use symbolon_core::time::Now;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock;

/// A clock that is a given number of minutes ahead.
#[derive(Default)]
pub struct OffsetClock(SystemClock, pub AtomicU64);

impl Clock for OffsetClock {
    fn now(&self) -> Now {
        let (now, ahead) = (self.0.now(), Duration::from_secs(60 * self.1.load(Ordering::SeqCst)));
        Now { tick: now.tick.after(ahead), wall: now.wall.after(ahead) }
    }

    fn micros(&self) -> u64 {
        self.0.micros()
    }
}
