//! Suspends a paused node. Turmoil cannot stop a host's tasks, so the node's ports stop instead: its clocks stand
//! still, which keeps the replica's timers from expiring, and its commits, exchanges and deliveries wait.

use std::sync::{Mutex, PoisonError};

use symbolon_core::time::Now;
use tokio::sync::Notify;

#[derive(Default)]
pub(super) struct Suspension {
    since: Mutex<Option<Now>>,
    resumed: Notify,
}

impl Suspension {
    pub(super) fn begin(&self, now: Now) {
        *self.since.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
    }

    pub(super) fn end(&self) {
        *self.since.lock().unwrap_or_else(PoisonError::into_inner) = None;
        self.resumed.notify_waiters();
    }

    /// The reading of the node's clocks when it was paused, or `None` if it is not paused.
    pub(super) fn since(&self) -> Option<Now> {
        *self.since.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) async fn wait_until_resumed(&self) {
        while self.since().is_some() {
            self.resumed.notified().await;
        }
    }
}
