//! Keeps requesting the issuer URL. Each of its addresses gets its own clients, because many apps do not try another.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_server::net::dial::Connection;
use symbolon_server::net::issuer_probe::IssuerClient;
use symbolon_server::runtime::ports::IssuerAnswer;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::gaps::{Sample, Timeline};
use super::machines::Machine;

/// The pause between the requests of one client.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);

/// One address of the issuer URL.
pub(super) struct Endpoint {
    pub(super) address: IpAddr,
    pub(super) port: u16,
    pub(super) client: IssuerClient,
    /// The IDs of the nodes that may answer.
    pub(super) members: Vec<String>,
}

impl Endpoint {
    /// There is no timeout: giving up early would hide how long an app waits.
    async fn request(&self, connection: &mut Option<Connection>) -> Result<NodeId, String> {
        match self.client.request(connection).await {
            IssuerAnswer::Node(node) if self.members.contains(&node.to_string()) => Ok(node),
            IssuerAnswer::Node(_) => Err("a node of another cluster answered".to_owned()),
            IssuerAnswer::Status(200) => Err("the response lacks the header X-Symbolon-Node-Id".to_owned()),
            IssuerAnswer::Status(status) => Err(format!("/readyz returned status {status}")),
            IssuerAnswer::Failed(problem) => Err(problem),
        }
    }
}

struct Client {
    label: String,
    /// The drill's timeouts bound this queue and the timeline.
    completed: mpsc::UnboundedReceiver<Sample>,
    timeline: Timeline,
}

/// Running clients, which stop when this is dropped.
pub(super) struct Traffic {
    clients: Vec<Client>,
    measured_since: Instant,
    tasks: JoinSet<()>,
}

impl Traffic {
    pub(super) fn start(endpoints: &[Arc<Endpoint>]) -> Traffic {
        let mut traffic = Traffic { clients: Vec::new(), measured_since: Instant::now(), tasks: JoinSet::new() };
        for endpoint in endpoints {
            for (kind, reuses) in [("new", false), ("reused", true)] {
                let (sender, completed) = mpsc::unbounded_channel();
                let label = format!("{kind} connections to {}", endpoint.address);
                traffic.clients.push(Client { label, completed, timeline: Timeline::default() });
                traffic.tasks.spawn(send_requests(endpoint.clone(), reuses, sender));
            }
        }
        traffic
    }

    /// Discards the requests that ended before `start`.
    pub(super) fn measure_from(&mut self, start: Instant) {
        self.measured_since = start;
        self.collect();
    }

    fn collect(&mut self) {
        for client in &mut self.clients {
            client.timeline.0.extend(std::iter::from_fn(|| client.completed.try_recv().ok()));
            client.timeline.0.retain(|sample| sample.ended_at >= self.measured_since);
        }
    }

    /// The longest gap of any client so far, or the problem of a client whose gap exceeds `limit`.
    pub(super) fn longest_gap(&mut self, limit: Duration) -> Result<Duration, String> {
        self.collect();

        let mut longest = Duration::ZERO;
        for Client { label, timeline, .. } in &self.clients {
            longest = longest.max(timeline.longest_gap(self.measured_since, Instant::now()));
            if longest > limit {
                let problem = timeline.last_problem().unwrap_or("no response");
                return Err(format!("requests on {label} failed for more than {limit:?} ({problem})"));
            }
        }
        Ok(longest)
    }

    pub(super) fn has_recovered(&self, since: Instant) -> bool {
        self.clients.iter().all(|client| client.timeline.has_recovered(since))
    }

    /// Whether the machine has answered any of the measured requests.
    pub(super) fn has_reached(&self, machine: &Machine) -> bool {
        self.responders(self.measured_since).iter().any(|id| machine.has_node(id))
    }

    /// The IDs of the members that answered requests sent after `since`.
    pub(super) fn responders(&self, since: Instant) -> BTreeSet<String> {
        let samples = self.clients.iter().flat_map(|client| &client.timeline.0);
        samples.filter(|it| it.sent_at >= since).filter_map(|it| Some(it.answer.as_ref().ok()?.to_string())).collect()
    }
}

async fn send_requests(endpoint: Arc<Endpoint>, reuses: bool, completed: mpsc::UnboundedSender<Sample>) {
    let mut connection = None;
    loop {
        let sent_at = Instant::now();
        let answer = endpoint.request(&mut connection).await;
        if completed.send(Sample { sent_at, ended_at: Instant::now(), answer }).is_err() {
            return;
        }

        connection = connection.filter(|_| reuses);
        sleep(REQUEST_INTERVAL).await;
    }
}
