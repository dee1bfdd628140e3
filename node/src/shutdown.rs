//! The signal by which the tasks of a node learn that it stops. This module ends no task itself.

use tokio::sync::watch;

/// Resolves when `stop` becomes true or its sender is gone.
pub(crate) async fn stopped(stop: &mut watch::Receiver<bool>) {
    // An error means that the sender is gone, which also means stop.
    stop.wait_for(|stop| *stop).await.map(drop).unwrap_or_default();
}
