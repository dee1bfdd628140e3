//! The simulated host on which all clients and operators run. Each job runs in its own task and connects to nodes
//! over the simulated network.

use std::sync::{Arc, Mutex, PoisonError};

use symbolon_core::time::Wall;
use tokio::sync::mpsc;

use super::clock::calendar_ms;
use super::network::PORT;
use super::socket::Socket;
use crate::client::ClientJob;
use crate::client::api::Api;
use crate::client::http::{ConnectFuture, HttpClient, HttpConnector, handshake};

pub(super) const CLIENT_HOST: &str = "desk";

/// Submits jobs to the client host.
pub(super) struct ClientHost(mpsc::UnboundedSender<ClientJob>);

/// The client host's queue of jobs.
pub(super) type JobReceiver = Arc<Mutex<Option<mpsc::UnboundedReceiver<ClientJob>>>>;

impl ClientHost {
    pub(super) fn new() -> (ClientHost, JobReceiver) {
        let (sender, receiver) = mpsc::unbounded_channel();
        (ClientHost(sender), Arc::new(Mutex::new(Some(receiver))))
    }

    /// Starts a job on the callers' simulated host, without waiting for its end.
    pub(super) fn spawn(&self, job: impl Future<Output = ()> + Send + 'static) {
        self.0.send(Box::pin(job)).expect("the desk stays as long as the world");
    }
}

pub(super) async fn run_jobs(jobs: JobReceiver) -> turmoil::Result {
    let jobs = jobs.lock().unwrap_or_else(PoisonError::into_inner).take();
    let mut jobs = jobs.expect("the desk is never started again");
    while let Some(job) = jobs.recv().await {
        tokio::spawn(job);
    }
    Ok(())
}

/// The endpoints of a node, as seen from the callers' simulated host.
pub(super) fn node_api(node: &str) -> Api {
    Api::new(HttpClient::new(node, Arc::new(NodeConnector(node.into())))).with_clock(|| Wall(calendar_ms()))
}

struct NodeConnector(Arc<str>);

impl HttpConnector for NodeConnector {
    fn open(&self) -> ConnectFuture {
        let node = self.0.clone();
        Box::pin(async move { handshake(Socket::connect((&*node, PORT)).await?).await })
    }
}
