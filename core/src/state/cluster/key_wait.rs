//! How long an upcoming signing key has waited for apps to refresh their cached key sets.

use std::time::Duration;

use crate::time::Wall;

/// The progress of an upcoming key's wait, which begins once the reachable peers publish the key. Only the key's own
/// node stores it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyWait {
    /// Whether the key waits for the lead time of a scheduled rotation.
    pub is_scheduled: bool,
    /// The time waited while the node was running. It is monotonic, so a jump of the wall clock does not affect it.
    pub uptime: Duration,
    /// The time waited across restarts, which only the wall clock can measure. Caches also expire during that time.
    pub downtime: Duration,
    /// When the durations were last updated; `None` before the wait begins.
    pub updated_at: Option<Wall>,
}

impl KeyWait {
    /// Whether a restart would lose anything unless the wait is stored.
    pub(crate) fn must_be_stored(&self) -> bool {
        self.is_scheduled || !self.uptime.is_zero()
    }
}
