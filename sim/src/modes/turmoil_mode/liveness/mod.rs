//! Compares what nodes report about themselves over HTTP with the injected faults: write receipts, `/readyz`, and
//! every response with a 5xx status. The rules are those of the manual, and each kind of report has a file of its own.

mod faults;
mod period;
mod readiness;
mod receipts;
mod timeline;
mod unavailable;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Result;
use serde_json::Value;

use self::faults::ClusterFaults;
use self::readiness::ReadinessPoller;
pub(super) use self::receipts::with_write_concern;
use self::timeline::NodeTimeline;
use super::clock::true_ms;
use super::event_loop::TurmoilWorld;
use super::record::TraceEvent;
use crate::checks::replication::receipts::INVARIANT as RECEIPTS;
use crate::checks::{Evidence, Invariant};
use crate::client::api::Api;
use crate::client::http::{HttpRequest, Reply, TIMEOUT, TimeoutError};
use crate::plan::Plan;

pub(crate) static READINESS: Invariant = Invariant {
    name: "readiness",
    statement: "An injected fault explains each reason in /readyz, and a node that is not ready issues no token.",
    evidence: Evidence::Mutant("ready-while-refused"),
    observer: None,
};

pub(crate) static AVAILABILITY: Invariant = Invariant {
    name: "availability",
    statement: "The only 5xx status is 503, and an injected fault explains it.",
    evidence: Evidence::Mutant("undurable-view-published"),
    observer: None,
};

/// The state of the liveness checks in one run.
pub(super) struct LivenessChecks {
    nodes: Vec<NodeTimeline>,
    pollers: Vec<ReadinessPoller>,
    faults: ClusterFaults,
    /// The requests that have ended and have not been checked yet.
    completed_exchanges: Arc<Mutex<Vec<HttpExchange>>>,
}

/// A caller's request to a node, with its outcome. Times are true times at the caller.
struct HttpExchange {
    node: usize,
    asked_ms: u64,
    answered_ms: u64,
    request: HttpRequest,
    /// `None` if the connection failed or the request timed out.
    reply: Option<Reply>,
    timed_out: bool,
}

impl HttpExchange {
    /// The path of the request without its query.
    fn route(&self) -> &str {
        self.request.path.split('?').next().unwrap_or_default()
    }

    /// The method and the path, for failure messages. The path is cut before any ID or secret.
    fn method_and_path(&self) -> String {
        let segments = if self.route().starts_with("/api/") { 4 } else { 3 };
        let route: Vec<&str> = self.route().split('/').take(segments).collect();
        format!("{} {}", self.request.method, route.join("/"))
    }
}

/// The body of a response as JSON, or null if it is not JSON.
fn json_body(reply: &Reply) -> Value {
    serde_json::from_slice(&reply.body).unwrap_or_default()
}

impl LivenessChecks {
    pub(super) fn new(plan: &Plan) -> LivenessChecks {
        LivenessChecks {
            nodes: plan.nodes.iter().map(|_| NodeTimeline::default()).collect(),
            pollers: plan.nodes.iter().map(|_| ReadinessPoller::default()).collect(),
            faults: ClusterFaults::new(plan),
            completed_exchanges: Arc::default(),
        }
    }

    /// Makes every request of this client to `node` subject to the checks.
    pub(super) fn monitor_client(&self, node: usize, api: Api) -> Api {
        let ended = self.completed_exchanges.clone();
        api.with_observer(Arc::new(move |request: &HttpRequest, outcome: &Result<Reply>, took: Duration| {
            let answered_ms = true_ms();
            ended.lock().unwrap_or_else(PoisonError::into_inner).push(HttpExchange {
                node,
                asked_ms: answered_ms.saturating_sub(took.as_millis() as u64),
                answered_ms,
                request: request.clone(),
                reply: outcome.as_ref().ok().cloned(),
                timed_out: outcome.as_ref().is_err_and(|error| error.is::<TimeoutError>()),
            });
        }))
    }

    pub(super) fn has_completed_exchanges(&self) -> bool {
        !self.completed_exchanges.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    pub(super) fn has_failed_disk(&self, node: usize) -> bool {
        self.nodes[node].disk_failed.is_active()
    }

    /// Whether a request that times out now may be waiting for a stalled disk. One that arrived after the commit
    /// became overdue must not wait.
    pub(super) fn may_wait_for_disk(&self, node: usize, at_ms: u64) -> bool {
        let timeline = &self.nodes[node];
        let asked_ms = at_ms.saturating_sub(TIMEOUT.as_millis() as u64);
        timeline.stalled_disk.maybe_active_since(asked_ms)
            && !timeline.not_serving.get("store_stalled").is_some_and(|period| period.always_active_since(asked_ms))
    }

    /// Records an event of a node.
    pub(super) fn observe(&mut self, at_ms: u64, node: usize, event: &TraceEvent) {
        self.nodes[node].observe(at_ms, event);
    }
}

impl TurmoilWorld {
    /// Runs the liveness checks on the step of time that has just passed. The events of that step must have been
    /// observed before.
    pub(super) fn check_liveness(&mut self) {
        faults::sample_faults(self);
        for node in 0..self.hosts.len() {
            self.report_failure(&READINESS, node, readiness::check_node(self, node));
            self.report_failure(&AVAILABILITY, node, unavailable::check_peer_refusals(self, node));
            self.liveness.nodes[node].unavailable_peers.clear();
        }
        let ended =
            std::mem::take(&mut *self.liveness.completed_exchanges.lock().unwrap_or_else(PoisonError::into_inner));
        for exchange in ended {
            let node = exchange.node;
            self.liveness.nodes[node].count_lookup(&exchange);
            self.report_failure(&READINESS, node, readiness::check_exchange(self, &exchange));
            self.report_failure(&AVAILABILITY, node, unavailable::check_server_error(self, &exchange));
            self.report_failure(&RECEIPTS, node, receipts::check_receipt(self, &exchange));
            self.report_failure(&RECEIPTS, node, receipts::check_default_wait(self, &exchange));
        }
        self.poll_readiness();
    }

    /// Sends the requests to `/readyz` that are due.
    pub(super) fn poll_readiness(&mut self) {
        readiness::poll_due_nodes(self);
    }

    /// Reports the failure of a check. Its message continues a sentence that begins with the node's name.
    fn report_failure(&mut self, invariant: &'static Invariant, node: usize, outcome: Result<()>) {
        if let Err(problem) = outcome {
            let message = format!("{} {problem}", self.run.plan.nodes[node]);
            self.run.checks.record_violation(self.at_ms, invariant.violation(message).on(node));
        }
    }
}
