//! Tracks when a condition was true, so that it can be compared with an interval, such as that of a request.

use crate::environment::STEP_MS;

/// Hosts run one after the other within a step of time, so their readings of true time differ by up to a step. A node
/// may react to an event only in the next step, and each of two readings is rounded to a millisecond.
pub(crate) const TOLERANCE_MS: u64 = 2 * STEP_MS + 2;

/// The latest stretch of time in which a condition was true.
#[derive(Clone, Copy, Default)]
pub(crate) struct ActivePeriod {
    /// When the condition became true, while it is.
    since_ms: Option<u64>,
    ended_ms: Option<u64>,
}

impl ActivePeriod {
    pub(crate) fn set_active(&mut self, is_active: bool, at_ms: u64) {
        if is_active {
            self.since_ms.get_or_insert(at_ms);
        } else if self.since_ms.take().is_some() {
            self.ended_ms = Some(at_ms);
        }
    }

    /// Records an event without a duration. It ends the current stretch.
    pub(crate) fn record_instant(&mut self, at_ms: u64) {
        *self = ActivePeriod { since_ms: None, ended_ms: Some(at_ms) };
    }

    pub(crate) fn is_active(self) -> bool {
        self.since_ms.is_some()
    }

    /// When the latest stretch that is over ended.
    pub(crate) fn ended_ms(self) -> Option<u64> {
        self.ended_ms
    }

    /// Whether the condition was true at some instant between `from_ms` and now.
    pub(crate) fn was_active_since(self, from_ms: u64) -> bool {
        self.is_active() || self.ended_ms.is_some_and(|ended_ms| ended_ms >= from_ms)
    }

    /// Like [`Self::was_active_since`], for a time that another host has read.
    pub(crate) fn maybe_active_since(self, from_ms: u64) -> bool {
        self.was_active_since(from_ms.saturating_sub(TOLERANCE_MS))
    }

    /// Whether the condition was certainly true at every instant between `from_ms` and now.
    pub(crate) fn always_active_since(self, from_ms: u64) -> bool {
        self.since_ms.is_some_and(|since_ms| since_ms + TOLERANCE_MS <= from_ms)
    }

    pub(crate) fn has_occurred(self) -> bool {
        self.was_active_since(0)
    }
}
