//! The shutdown signal for a node's tasks. Each task watches it and stops itself.

use std::sync::Arc;

use tokio::sync::{Semaphore, watch};

/// Resolves when `stop` becomes true or its sender is gone.
pub async fn wait_for_stop(stop: &mut watch::Receiver<bool>) {
    // An error means that the sender is gone, which also means stop.
    stop.wait_for(|stop| *stop).await.map(drop).unwrap_or_default();
}

/// Stops many tasks when it is dropped, in the order in which they began to wait. A `watch` channel wakes its receivers
/// in a random order, which a simulation could not replay.
pub(crate) struct StopGuard(Arc<Semaphore>);

/// The receiving side of a [`StopGuard`].
#[derive(Clone)]
pub(crate) struct StopSignal(Arc<Semaphore>);

impl StopGuard {
    pub(crate) fn new() -> StopGuard {
        StopGuard(Arc::new(Semaphore::new(0)))
    }

    pub(crate) fn signal(&self) -> StopSignal {
        StopSignal(self.0.clone())
    }

    /// Sends the signal without dropping the guard.
    pub(crate) fn stop(&self) {
        self.0.close();
    }
}

impl Drop for StopGuard {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl StopSignal {
    pub(crate) fn is_stopped(&self) -> bool {
        self.0.is_closed()
    }

    /// Resolves once the guard has been stopped or dropped.
    pub(crate) async fn stopped(&self) {
        // The semaphore has no permits, so this only returns when it is closed.
        self.0.acquire().await.ok();
    }
}
