//! Starts background tasks. Tokio's task code is monomorphized for each future type, so futures are boxed first.

use std::net::IpAddr;
use std::pin::Pin;

use tokio::task::JoinHandle;
use tracing::Instrument;

use crate::telemetry::{RequestId, request_span};

tokio::task_local! {
    static REQUEST: (Option<IpAddr>, Option<RequestId>);
}

/// Runs the work for a client's request, so that its audit entries have the client's address. They and its log lines
/// also get the request's ID, if it has one.
pub fn for_client<F: Future>(
    address: Option<IpAddr>,
    id: Option<RequestId>,
    work: F,
) -> impl Future<Output = F::Output> {
    REQUEST.scope((address, id), work.instrument(request_span(id.as_ref().map(RequestId::as_str))))
}

/// The address of the client whose request the current task serves.
pub fn client_address() -> Option<IpAddr> {
    REQUEST.try_with(|(address, _)| *address).ok().flatten()
}

/// The ID of the HTTP request that the current task serves.
pub fn request_id() -> Option<RequestId> {
    REQUEST.try_with(|(_, id)| *id).ok().flatten()
}

/// Does what `tokio::spawn` does, with one more allocation. The task inherits the client's address and the request ID.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    let task: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(task);
    tokio::spawn(for_client(client_address(), request_id(), task))
}
