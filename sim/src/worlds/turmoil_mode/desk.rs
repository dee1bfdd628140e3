//! The desk: the simulated host on which all clients and operators run. Each job gets a task of its own, and connects
//! to nodes as any caller would.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use symbolon_core::time::Wall;
use tokio::sync::mpsc;

use super::clock::calendar_ms;
use super::network::PORT;
use super::socket::Socket;
use crate::worlds::client::api::Api;
use crate::worlds::client::http::{Http, Open, Opening, speak};

pub(super) const DESK: &str = "desk";

type DeskJob = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Gives jobs to the desk.
pub(super) struct Desk(mpsc::UnboundedSender<DeskJob>);

/// The jobs that wait for the desk, the simulated host of all callers.
pub(super) type Jobs = Arc<Mutex<Option<mpsc::UnboundedReceiver<DeskJob>>>>;

impl Desk {
    pub(super) fn new() -> (Desk, Jobs) {
        let (sender, receiver) = mpsc::unbounded_channel();
        (Desk(sender), Arc::new(Mutex::new(Some(receiver))))
    }

    /// Starts a job on the callers' simulated host, without waiting for its end.
    pub(super) fn begin(&self, job: impl Future<Output = ()> + Send + 'static) {
        self.0.send(Box::pin(job)).expect("the desk stays as long as the world");
    }
}

pub(super) async fn sit(jobs: Jobs) -> turmoil::Result {
    let jobs = jobs.lock().unwrap_or_else(PoisonError::into_inner).take();
    let mut jobs = jobs.expect("the desk is never started again");
    while let Some(job) = jobs.recv().await {
        tokio::spawn(job);
    }
    Ok(())
}

/// The endpoints of a node, as seen from the callers' simulated host.
pub(super) fn api(node: &str) -> Api {
    Api::new(Http::new(node, Arc::new(To(node.into())))).with_clock(|| Wall(calendar_ms()))
}

struct To(Arc<str>);

impl Open for To {
    fn open(&self) -> Opening {
        let node = self.0.clone();
        Box::pin(async move { speak(Socket::connect((&*node, PORT)).await?).await })
    }
}
