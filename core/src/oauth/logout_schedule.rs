//! Decides when a node retries the back-channel logout of sessions whose apps have not all been notified.

use std::time::Duration;

use crate::delivery::{Backoff, DeliverySchedule, Pending, sender_rank};
use crate::mutants::mutate;
use crate::state::View;
use crate::time::Tick;

/// A node waits this long for each other node with a lower id, so that they do not all notify the same apps. The
/// order includes unreachable members.
const NODE_STAGGER: Duration = Duration::from_secs(30);

/// How long this node leaves a logout to the nodes that rank before it.
pub(super) fn takeover_delay(view: &View) -> Duration {
    NODE_STAGGER * sender_rank(view.identity.node, &Vec::from_iter(view.pinned.keys().copied()), None)
}

/// Ended sessions whose apps have not all been notified. Each node keeps its own schedule in memory.
#[derive(Default)]
pub struct LogoutSchedule(DeliverySchedule<[u8; 16]>);

impl LogoutSchedule {
    /// How often a node calls [`LogoutSchedule::scan`].
    pub const SCAN_INTERVAL: Duration = Duration::from_secs(10);

    /// Updates the schedule from the state, and returns the sessions whose apps this node should notify now.
    pub fn scan(&mut self, view: &View, now: Tick) -> Vec<[u8; 16]> {
        mutate!(LogoutRetryPostponed, {
            self.0.postpone(Self::SCAN_INTERVAL);
        });
        let delay = takeover_delay(view);
        let pending = view.pending_logouts().into_iter().map(|key| Pending { key, author: None, progress: 0 });
        self.0.update(pending.collect(), &|_| delay, now);
        self.0.due(now)
    }

    /// Records that the attempt that began at `now` did not reach all apps of this session.
    pub fn record_failure(&mut self, sid: [u8; 16], now: Tick) {
        self.0.record_failure(&sid, Backoff::LOGOUT, now);
    }
}
