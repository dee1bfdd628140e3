//! Sustained traffic: loops that get a token on one node and introspect it on the next, over all nodes and clients.
//! With failover, a request that a node cannot serve is retried on the next, as `symbolon check loop` does.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tokio::task::JoinSet;

use crate::client::api::{Api, Client, StatusError};
use crate::client::http::TIMEOUT;
use crate::numbers::{format_thousands, quantile};
use crate::plan::Span;
use crate::plan::action::Traffic;

/// The time between two reports of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Receives reports on the progress of a traffic step.
pub trait Progress: Sync {
    // Reports the elapsed time, the step's total duration, and the request counts so far.
    fn tell(&self, passed: Duration, whole: Duration, requests: u64, failures: u64);
}

/// The results of the requests to one node.
#[derive(Clone, Debug, Default)]
pub struct NodeTraffic {
    /// Requests that ended at this node, successfully or not.
    pub requests: u64,
    /// Further requests that this node could not serve, and that were retried on another node.
    pub retries: u64,
    /// Requests that got the right answer.
    pub successes: u64,
    /// How long each successful attempt at this node took, in microseconds.
    pub latencies_us: Vec<u32>,
    /// For each successful request that was first sent to this node, how long the client waited, in microseconds.
    /// This includes failed attempts and retries on other nodes.
    pub end_to_end_us: Vec<u32>,
    pub first_failure: Option<String>,
}

/// The results of one traffic step, in the order of the plan's nodes.
#[derive(Clone, Debug)]
pub(crate) struct TrafficReport {
    pub nodes: Vec<NodeTraffic>,
    pub elapsed: Duration,
    /// The longest time without a successful response.
    pub longest_gap: Duration,
}

/// The nodes and clients of a traffic step, and how its requests are sent.
pub(super) struct TrafficSource {
    pub settings: Traffic,
    /// The step's nodes, each with its index in the plan.
    pub nodes: Vec<(usize, Api)>,
    pub clients: Vec<Client>,
}

/// Request loops that run until they are stopped or dropped.
pub(super) struct TrafficLoops {
    tasks: JoinSet<()>,
    is_stopped: Arc<AtomicBool>,
    tally: Arc<Mutex<TrafficTally>>,
}

/// The results so far, which all loops share.
#[derive(Clone)]
pub(super) struct TrafficTally {
    nodes: Vec<NodeTraffic>,
    started_at: Instant,
    last_success: Instant,
    longest_gap: Duration,
}

impl TrafficLoops {
    /// Starts the loops, which add their results to `tally`. Each completes at least one round.
    pub(super) fn start(source: &Arc<TrafficSource>, tally: TrafficTally) -> TrafficLoops {
        let (is_stopped, tally) = (Arc::<AtomicBool>::default(), Arc::new(Mutex::new(tally)));
        let mut tasks = JoinSet::new();
        for first in 0..source.settings.loops {
            let (source, is_stopped, tally) = (source.clone(), is_stopped.clone(), tally.clone());
            tasks.spawn(async move {
                for turn in first.. {
                    source.issue_and_introspect(turn, &tally).await;
                    if let Some(gap) = source.settings.gap {
                        tokio::time::sleep(gap.0).await;
                    }
                    if is_stopped.load(Ordering::Relaxed) {
                        break;
                    }
                }
            });
        }
        TrafficLoops { tasks, is_stopped, tally }
    }

    /// Reports progress for this long, and then stops the loops.
    pub(super) async fn run_for(self, duration: Duration, progress: &dyn Progress) -> TrafficReport {
        let begin = Instant::now();
        // The tally may include requests from before this step, which must not count toward its rate.
        let (earlier_requests, _) = count_requests(&lock(&self.tally).nodes);
        while let Some(remaining) = duration.checked_sub(begin.elapsed()) {
            let (requests, failures) = count_requests(&lock(&self.tally).nodes);
            progress.tell(duration - remaining, duration, requests - earlier_requests, failures);
            tokio::time::sleep(remaining.min(PROGRESS_INTERVAL)).await;
        }
        let TrafficTally { nodes, started_at, longest_gap, .. } = self.stop().await;
        TrafficReport { nodes, elapsed: started_at.elapsed(), longest_gap }
    }

    /// Waits until each loop has finished its round.
    pub(super) async fn stop(self) -> TrafficTally {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.tasks.join_all().await;
        lock(&self.tally).clone()
    }
}

impl TrafficSource {
    /// Gets a token from one node, and introspects it on the next. The client changes less often than the node, so that
    /// all pairs occur.
    async fn issue_and_introspect(&self, turn: usize, tally: &Mutex<TrafficTally>) {
        let client = &self.clients[turn / self.nodes.len() % self.clients.len()];
        let Some((issuer, token)) = self.send(turn, client, None, tally).await else { return };
        self.send(issuer + 1, client, Some(&token), tally).await;
    }

    /// Requests a token, or introspects the given one, at the node whose turn it is. With failover, the other nodes
    /// are tried once each while nodes are unavailable. Returns the turn that succeeded, and the token.
    async fn send(
        &self,
        first: usize,
        client: &Client,
        token: Option<&str>,
        tally: &Mutex<TrafficTally>,
    ) -> Option<(usize, String)> {
        let last = if self.settings.failover { first + self.nodes.len() - 1 } else { first };
        let first_index = self.nodes[first % self.nodes.len()].0;
        let request_began = Instant::now();

        for turn in first..=last {
            let (index, api) = &self.nodes[turn % self.nodes.len()];
            let attempt_began = Instant::now();
            let response = self.attempt(api, client, token).await;

            let mut tally = lock(tally);
            match response {
                Ok(token) => {
                    tally.record_success(*index, attempt_began.elapsed());
                    tally.nodes[first_index].end_to_end_us.push(microseconds(request_began.elapsed()));
                    return Some((turn, token));
                }
                Err(error) if turn < last && is_unavailable(&error) => tally.nodes[*index].retries += 1,
                Err(error) => {
                    tally.record_failure(*index, &error);
                    break;
                }
            }
        }
        None
    }

    /// Sends a request to one node, and returns the token.
    async fn attempt(&self, api: &Api, client: &Client, token: Option<&str>) -> Result<String> {
        let request = async {
            match token {
                None => api.request_client_token(client, None).await.context("token"),
                Some(token) => require_active(api, client, token).await.map(|()| token.to_owned()),
            }
        };
        let timeout = self.timeout();
        tokio::time::timeout(timeout.0, request)
            .await
            .ok()
            .with_context(|| format!("no response within {timeout}"))?
    }

    fn timeout(&self) -> Span {
        self.settings.timeout.unwrap_or(Span(TIMEOUT))
    }
}

fn microseconds(duration: Duration) -> u32 {
    u32::try_from(duration.as_micros()).unwrap_or(u32::MAX)
}

/// A quantile of latencies in milliseconds, or `None` without samples.
fn latency_quantile_ms(latencies_us: &[u32], share: f64) -> Option<f64> {
    let mut sorted = latencies_us.to_vec();
    sorted.sort_unstable();
    quantile(&sorted, share).map(|latency_us| f64::from(latency_us) / 1000.0)
}

#[derive(Debug, thiserror::Error)]
#[error("a token just issued by the previous node is not active")]
struct InactiveToken;

async fn require_active(api: &Api, client: &Client, token: &str) -> Result<()> {
    if api.introspect(client, token).await.context("introspect")? { Ok(()) } else { Err(InactiveToken.into()) }
}

/// Whether a node failed to serve a request, as opposed to rejecting it. Retrying a rejection could hide a wrong answer.
fn is_unavailable(error: &anyhow::Error) -> bool {
    !error.is::<InactiveToken>()
        && error.downcast_ref::<StatusError>().is_none_or(|error| error.status.is_server_error())
}

fn lock(tally: &Mutex<TrafficTally>) -> MutexGuard<'_, TrafficTally> {
    tally.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The number of requests, and how many of them failed.
fn count_requests(nodes: &[NodeTraffic]) -> (u64, u64) {
    let requests: u64 = nodes.iter().map(|node| node.requests).sum();
    (requests, requests - nodes.iter().map(|node| node.successes).sum::<u64>())
}

impl TrafficTally {
    /// An empty tally for a plan with this many nodes.
    pub(super) fn new(nodes: usize) -> TrafficTally {
        let (nodes, now) = (vec![NodeTraffic::default(); nodes], Instant::now());
        TrafficTally { nodes, started_at: now, last_success: now, longest_gap: Duration::ZERO }
    }

    fn record_success(&mut self, index: usize, latency: Duration) {
        let node = &mut self.nodes[index];
        node.requests += 1;
        node.successes += 1;
        node.latencies_us.push(microseconds(latency));
        self.longest_gap = self.longest_gap.max(self.last_success.elapsed());
        self.last_success = Instant::now();
    }

    fn record_failure(&mut self, index: usize, error: &anyhow::Error) {
        self.nodes[index].requests += 1;
        self.nodes[index].first_failure.get_or_insert_with(|| format!("{error:#}"));
    }
}

impl NodeTraffic {
    /// Adds the results that another step had with the same node.
    pub(super) fn merge(&mut self, other: &NodeTraffic) {
        self.requests += other.requests;
        self.retries += other.retries;
        self.successes += other.successes;
        self.latencies_us.extend_from_slice(&other.latencies_us);
        self.end_to_end_us.extend_from_slice(&other.end_to_end_us);
        if self.first_failure.is_none() {
            self.first_failure.clone_from(&other.first_failure);
        }
    }

    /// The latency quantile of the successful attempts, in milliseconds. A `share` of 0.5 gives the median.
    pub(crate) fn quantile_ms(&self, share: f64) -> f64 {
        latency_quantile_ms(&self.latencies_us, share).unwrap_or_default()
    }

    /// Like [`NodeTraffic::quantile_ms`], but including retries. Returns `None` without successful requests.
    pub(crate) fn end_to_end_quantile_ms(&self, share: f64) -> Option<f64> {
        latency_quantile_ms(&self.end_to_end_us, share)
    }
}

impl TrafficReport {
    /// Summarizes the traffic in one line. A failed request, or a node that got no request, makes the result an error.
    pub(super) fn summarize(&self, source: &TrafficSource) -> Result<String> {
        let (requests, failures) = count_requests(&self.nodes);
        if let Some(first) = self.nodes.iter().find_map(|node| node.first_failure.as_deref()) {
            bail!("{failures} of {requests} requests failed, the first with: {first}");
        }
        if source.nodes.iter().any(|(index, _)| self.nodes[*index].requests + self.nodes[*index].retries == 0) {
            bail!("a node received no requests");
        }

        let per_s = format_thousands((requests as f64 / self.elapsed.as_secs_f64()).round() as u64);
        let mut parts = vec![format!("{} requests, {per_s}/s, none failed", format_thousands(requests))];

        let latencies_us: Vec<u32> = self.nodes.iter().flat_map(|node| &node.end_to_end_us).copied().collect();
        let [p50, p99, max] =
            [0.5, 0.99, 1.0].map(|share| latency_quantile_ms(&latencies_us, share).unwrap_or_default());
        parts.push(format!("end-to-end latency: p50 {p50:.1} ms, p99 {p99:.1} ms, max {max:.1} ms"));

        if source.settings.failover {
            let retries = format_thousands(self.nodes.iter().map(|node| node.retries).sum());
            parts.push(format!("retries on another node, after an error or {}: {retries}", source.timeout()));
            parts.push(format!("longest gap between responses: {} ms", self.longest_gap.as_millis()));
        }
        Ok(parts.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use hyper::StatusCode;

    use super::*;

    #[test]
    fn only_an_unavailable_node_causes_a_retry() {
        let status = |status| anyhow::Error::from(StatusError { status, text: String::new() }).context("token");
        assert!(is_unavailable(&std::io::Error::from(std::io::ErrorKind::ConnectionRefused).into()));
        assert!(is_unavailable(&status(StatusCode::SERVICE_UNAVAILABLE)));
        assert!(!is_unavailable(&status(StatusCode::UNAUTHORIZED)));
        assert!(!is_unavailable(&InactiveToken.into()));
    }
}
