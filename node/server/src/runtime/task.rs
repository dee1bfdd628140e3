//! Starts background tasks. Tokio generates its task machinery anew for each type of future, so they are boxed first.

use std::pin::Pin;

use tokio::task::JoinHandle;

/// Does what `tokio::spawn` does, with one more allocation.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    let task: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(task);
    tokio::spawn(task)
}
