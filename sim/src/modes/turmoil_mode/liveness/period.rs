//! Tracks when a condition was true, so that it can be compared with a request that the node handled at an unknown
//! instant between its sending and its response.

use super::super::event_loop::STEP_MS;

/// Hosts run one after the other within a step of time, so their readings of true time differ by up to a step. A node
/// may react to an event only in the next step, and each of two readings is rounded to a millisecond.
pub(super) const TOLERANCE_MS: u64 = 2 * STEP_MS + 2;

/// The latest stretch of time in which a condition was true.
#[derive(Clone, Copy, Default)]
pub(super) struct ActivePeriod {
    /// When the condition became true, while it is.
    since_ms: Option<u64>,
    ended_ms: Option<u64>,
}

impl ActivePeriod {
    pub(super) fn set_active(&mut self, is_active: bool, at_ms: u64) {
        if is_active {
            self.since_ms.get_or_insert(at_ms);
        } else if self.since_ms.take().is_some() {
            self.ended_ms = Some(at_ms);
        }
    }

    /// Records an event without a duration. It ends the current stretch.
    pub(super) fn record_instant(&mut self, at_ms: u64) {
        *self = ActivePeriod { since_ms: None, ended_ms: Some(at_ms) };
    }

    pub(super) fn is_active(self) -> bool {
        self.since_ms.is_some()
    }

    /// Whether the condition may have been true at some instant between `from_ms` and now.
    pub(super) fn maybe_active_since(self, from_ms: u64) -> bool {
        self.is_active() || self.ended_ms.is_some_and(|ended_ms| ended_ms + TOLERANCE_MS >= from_ms)
    }

    /// Whether the condition was certainly true at every instant between `from_ms` and now.
    pub(super) fn always_active_since(self, from_ms: u64) -> bool {
        self.since_ms.is_some_and(|since_ms| since_ms + TOLERANCE_MS <= from_ms)
    }

    pub(super) fn has_occurred(self) -> bool {
        self.maybe_active_since(0)
    }
}
