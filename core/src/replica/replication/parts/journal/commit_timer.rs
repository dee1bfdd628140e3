//! Measures how long pending writes have waited without any progress of the disk.

use std::time::Duration;

use crate::time::Tick;

/// How often the timer is checked during one timeout.
const CHECKS_PER_TIMEOUT: u32 = 10;

/// The time since the disk last made progress. It runs while a write is pending.
#[derive(Clone, Copy, Debug)]
pub(super) struct CommitTimer {
    waited: Duration,
    checked_at: Tick,
}

impl CommitTimer {
    pub(super) fn start(now: Tick) -> CommitTimer {
        CommitTimer { waited: Duration::ZERO, checked_at: now }
    }

    pub(super) fn next_check(&self, timeout: Duration) -> Tick {
        self.checked_at.after(check_interval(timeout))
    }

    /// Returns true if a check is due, and the timeout has passed.
    pub(super) fn check(&mut self, timeout: Duration, now: Tick) -> bool {
        if now < self.next_check(timeout) {
            return false;
        }

        // A late check means that the process was frozen or busy, so it could not have seen the disk's report.
        self.waited += now.since(self.checked_at).min(check_interval(timeout) * 2);
        self.checked_at = now;
        self.waited >= timeout
    }
}

fn check_interval(timeout: Duration) -> Duration {
    (timeout / CHECKS_PER_TIMEOUT).max(Duration::from_millis(1))
}
