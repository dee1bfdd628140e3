//! Sustained traffic: loops that get a token on one node and introspect it on the next, over all nodes and clients.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use crate::client::api::{Api, Client};
use crate::numbers::format_thousands;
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
    pub requests: u64,
    /// Requests that got the right answer.
    pub successes: u64,
    /// How long each successful request took, in microseconds.
    pub latencies_us: Vec<u32>,
    pub first_failure: Option<String>,
}

/// The results of one traffic step, in the order of its nodes.
#[derive(Clone, Debug)]
pub struct TrafficReport {
    pub nodes: Vec<NodeTraffic>,
    pub elapsed: Duration,
}

#[derive(Default)]
struct TrafficCounters {
    requests: AtomicU64,
    failures: AtomicU64,
}

/// Runs the loops of a traffic step for this long.
pub(super) async fn run_traffic(
    traffic: &Traffic,
    duration: Duration,
    apis: Vec<Api>,
    clients: Vec<Client>,
    progress: &dyn Progress,
) -> TrafficReport {
    let begin = Instant::now();
    let counters = Arc::<TrafficCounters>::default();
    let (apis, clients) = (Arc::new(apis), Arc::new(clients));
    let gap = traffic.gap.map(|span| span.0);
    let mut loops = tokio::task::JoinSet::new();
    for first in 0..traffic.loops {
        let (apis, clients, counters) = (apis.clone(), clients.clone(), counters.clone());
        loops.spawn(async move {
            let mut stats = vec![NodeTraffic::default(); apis.len()];
            let mut turn = first;
            while begin.elapsed() < duration {
                issue_and_introspect(turn, &apis, &clients, &mut stats, &counters).await;
                turn += 1;
                if let Some(gap) = gap {
                    tokio::time::sleep(gap).await;
                }
            }
            stats
        });
    }
    let mut nodes = vec![NodeTraffic::default(); apis.len()];
    let mut every = tokio::time::interval(PROGRESS_INTERVAL);
    loop {
        tokio::select! {
            biased;
            done = loops.join_next() => match done {
                Some(Ok(stats)) => nodes.iter_mut().zip(&stats).for_each(|(node, stats)| node.merge(stats)),
                Some(Err(panic)) => std::panic::resume_unwind(panic.into_panic()),
                None => break,
            },
            _ = every.tick() => {
                let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
                progress.tell(begin.elapsed().min(duration), duration, count(&counters.requests), count(&counters.failures));
            }
        }
    }
    TrafficReport { nodes, elapsed: begin.elapsed() }
}

/// Gets a token from one node, and introspects it on the next. The client changes less often than the node, so that all
/// pairs occur.
async fn issue_and_introspect(
    turn: usize,
    apis: &[Api],
    clients: &[Client],
    stats: &mut [NodeTraffic],
    counters: &TrafficCounters,
) {
    let (issuer, reader) = (turn % apis.len(), (turn + 1) % apis.len());
    let client = &clients[turn / apis.len() % clients.len()];
    let begin = Instant::now();
    let token = apis[issuer].request_client_token(client, None).await;
    let elapsed = begin.elapsed();
    stats[issuer].record_request(elapsed, counters, token.as_ref().err().map(|error| format!("token: {error:#}")));
    let Ok(token) = token else { return };
    let begin = Instant::now();
    let failure = match apis[reader].introspect(client, &token).await {
        Ok(true) => None,
        Ok(false) => Some("a token just issued by the previous node is not active".into()),
        Err(error) => Some(format!("introspect: {error:#}")),
    };
    stats[reader].record_request(begin.elapsed(), counters, failure);
}

impl NodeTraffic {
    fn record_request(&mut self, elapsed: Duration, counters: &TrafficCounters, failure: Option<String>) {
        self.requests += 1;
        counters.requests.fetch_add(1, Ordering::Relaxed);
        match failure {
            None => {
                self.successes += 1;
                self.latencies_us.push(u32::try_from(elapsed.as_micros()).unwrap_or(u32::MAX));
            }
            Some(failure) => {
                counters.failures.fetch_add(1, Ordering::Relaxed);
                self.first_failure.get_or_insert(failure);
            }
        }
    }

    /// Adds the results that another loop had with the same node.
    pub(super) fn merge(&mut self, other: &NodeTraffic) {
        self.requests += other.requests;
        self.successes += other.successes;
        self.latencies_us.extend_from_slice(&other.latencies_us);
        if self.first_failure.is_none() {
            self.first_failure.clone_from(&other.first_failure);
        }
    }

    /// The latency quantile of the successful requests, in milliseconds. A `share` of 0.5 gives the median.
    pub fn quantile_ms(&self, share: f64) -> f64 {
        let mut sorted = self.latencies_us.clone();
        sorted.sort_unstable();
        f64::from(crate::numbers::quantile(&sorted, share).unwrap_or_default()) / 1000.0
    }
}

impl TrafficReport {
    /// Summarizes the traffic in one line. A failed request, or a node that got no request, makes the result an error.
    pub(super) fn summarize(&self) -> Result<String> {
        let requests: u64 = self.nodes.iter().map(|node| node.requests).sum();
        let failures = requests - self.nodes.iter().map(|node| node.successes).sum::<u64>();
        let first = self.nodes.iter().find_map(|node| node.first_failure.as_deref());
        if let Some(first) = first {
            bail!("{failures} of {requests} requests failed, the first with: {first}");
        }
        if self.nodes.iter().any(|node| node.requests == 0) {
            bail!("a node received no requests");
        }
        let per_s = requests as f64 / self.elapsed.as_secs_f64();
        let (requests, per_s) = (format_thousands(requests), format_thousands(per_s as u64));
        Ok(format!("{requests} requests, {per_s}/s, none failed"))
    }
}
