//! A clock that runs ahead of the real one.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use symbolon_core::time::{Now, Wall};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock;

/// The wall clock and the monotonic clock, both moved ahead by `ahead_ms`.
#[derive(Default)]
pub struct OffsetClock {
    real: SystemClock,
    ahead_ms: AtomicU64,
}

impl OffsetClock {
    pub fn set_minutes_ahead(&self, minutes: u64) {
        self.ahead_ms.store(minutes * 60_000, Ordering::SeqCst);
    }

    pub fn advance(&self, time: Duration) {
        self.ahead_ms.fetch_add(time.as_millis() as u64, Ordering::SeqCst);
    }

    pub fn wall(&self) -> Wall {
        self.now().wall
    }
}

impl Clock for OffsetClock {
    fn now(&self) -> Now {
        let (now, ahead) = (self.real.now(), Duration::from_millis(self.ahead_ms.load(Ordering::SeqCst)));
        Now { tick: now.tick.after(ahead), wall: now.wall.after(ahead) }
    }

    fn micros(&self) -> u64 {
        self.real.micros()
    }
}

/// The real time, as an authenticator app or another process sees it.
pub fn real_time() -> Wall {
    SystemClock::default().now().wall
}
