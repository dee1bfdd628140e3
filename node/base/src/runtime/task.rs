//! Starts background tasks. Tokio's task code is monomorphized for each future type, so futures are boxed first.

use std::net::IpAddr;
use std::pin::Pin;

use tokio::task::JoinHandle;

tokio::task_local! {
    static CLIENT_ADDRESS: Option<IpAddr>;
}

/// Runs the work for a client's request, so that its audit entries have the client's address.
pub fn for_client<F: Future>(address: Option<IpAddr>, work: F) -> impl Future<Output = F::Output> {
    CLIENT_ADDRESS.scope(address, work)
}

/// The address of the client whose request the current task serves.
pub fn client_address() -> Option<IpAddr> {
    CLIENT_ADDRESS.try_with(|address| *address).ok().flatten()
}

/// Does what `tokio::spawn` does, with one more allocation. The task inherits the current client's address.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    let task: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(task);
    tokio::spawn(for_client(client_address(), task))
}
