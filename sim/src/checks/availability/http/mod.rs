//! Compares what nodes report about themselves over HTTP with the injected faults: write receipts, `/readyz`, and
//! every response with a 5xx status. The rules are those of the manual, and each kind of report has a file of its own.

mod causes;
mod expected;
pub(crate) mod readiness;
mod timeline;
pub(crate) mod unavailable;

use std::ops::Deref;
use std::sync::Arc;

use anyhow::Result;
use serde_json::Value;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::state::View;
use symbolon_core::testkit::Disk;
use symbolon_core::time::Now;
use symbolon_core::wire::audit_copy::AuditKey;

pub(crate) use self::timeline::NodeTimeline;
use super::answers;
use super::serving::ServingCheck;
use crate::checks::audit::accountability;
use crate::checks::replication::receipts;
use crate::checks::{Invariant, Violation};
use crate::client::http::{HttpRequest, Reply, TIMEOUT};
use crate::coverage::NamedCounters;
use crate::environment::conditions::{FaultConditions, FaultPeriods};
use crate::plan::{Plan, StepAction};

/// The state of the hosts that run whole nodes.
pub(crate) trait ServerHosts {
    fn id(&self, node: usize) -> NodeId;
    fn crypto(&self, node: usize) -> &Crypto;
    /// The readings of the node's clocks at this true time.
    fn now(&self, node: usize, at_ms: u64) -> Now;
    /// The view that the node publishes, while it runs.
    fn view(&self, node: usize) -> Option<Arc<View>>;
    /// The number of the node's latest process.
    fn process(&self, node: usize) -> u64;
    /// Whether that process has just exited with an error.
    fn has_exited(&self, node: usize) -> bool;
    /// Whether a peer has refused the node's latest gossip round with it.
    fn is_refused(&self, node: usize) -> bool;
    /// The durable rows.
    fn rows(&self, node: usize) -> Box<dyn Deref<Target = Disk> + '_>;
    /// The replicated audit entries in the node's database since this time, in order.
    fn audit_keys(&self, node: usize, since_ms: i64) -> Option<Vec<AuditKey>>;
    /// Whether no write is waiting or under way.
    fn is_disk_idle(&self, node: usize) -> bool;
}

/// The run after a step of time. The timelines and the record of faults include the events of that step.
pub(crate) struct HttpScene<'a> {
    pub at_ms: u64,
    pub plan: &'a Plan,
    /// The step for which the plan waits, or that is under way.
    pub next_step: Option<&'a StepAction>,
    pub is_healed: bool,
    pub conditions: &'a FaultConditions,
    pub serving: &'a ServingCheck,
    pub tally: &'a NamedCounters,
    pub hosts: &'a dyn ServerHosts,
    pub timelines: &'a mut [NodeTimeline],
}

/// A caller's request to a node, with its outcome. Times are true times at the caller.
pub(crate) struct HttpExchange {
    pub node: usize,
    pub asked_ms: u64,
    pub answered_ms: u64,
    pub request: HttpRequest,
    /// `None` if the connection failed or the request timed out.
    pub reply: Option<Reply>,
    pub timed_out: bool,
}

impl HttpExchange {
    /// The path of the request without its query.
    fn route(&self) -> &str {
        self.request.path.split('?').next().unwrap_or_default()
    }

    /// The method and the path, for failure messages. The path is cut before any ID or secret.
    pub(crate) fn method_and_path(&self) -> String {
        let segments = if self.route().starts_with("/api/") { 4 } else { 3 };
        let route: Vec<&str> = self.route().split('/').take(segments).collect();
        format!("{} {}", self.request.method, route.join("/"))
    }
}

/// The body of a response as JSON, or null if it is not JSON.
fn json_body(reply: &Reply) -> Value {
    serde_json::from_slice(&reply.body).unwrap_or_default()
}

impl HttpScene<'_> {
    /// Checks the step, in which these requests have ended.
    pub(crate) fn check(&mut self, exchanges: &[HttpExchange]) -> Result<(), Violation> {
        self.spread_faults();
        for node in 0..self.timelines.len() {
            self.sample_clock(node);
            self.sample_admission(node);
            self.require(&readiness::INVARIANT, node, readiness::check_node(self, node))?;
            self.require(&unavailable::INVARIANT, node, unavailable::check_peer_refusals(self, node))?;
            self.timelines[node].unavailable_peers.clear();
        }

        for exchange in exchanges {
            let node = exchange.node;
            self.timelines[node].count_lookup(exchange);
            self.require(&readiness::INVARIANT, node, readiness::check_exchange(self, exchange))?;
            self.require(&unavailable::INVARIANT, node, unavailable::check_server_error(self, exchange))?;
            self.require(&receipts::INVARIANT, node, receipts::http::check_response(self, exchange))?;
            self.require(&receipts::INVARIANT, node, receipts::http::check_default_wait(self, exchange))?;
            self.require(&accountability::INVARIANT, node, accountability::check_handover(self, exchange))?;
        }
        Ok(())
    }

    /// The message of an error continues a sentence that begins with the node's name.
    fn require(&self, invariant: &'static Invariant, node: usize, outcome: Result<()>) -> Result<(), Violation> {
        outcome.map_err(|problem| invariant.violation(format!("{} {problem}", self.plan.nodes[node])).on(node))
    }
}

impl NodeTimeline {
    /// The conditions that `/readyz` should report now. A change of them is a reason to poll it.
    pub(crate) fn expected_readiness(&self, faults: &FaultPeriods, at_ms: u64) -> Vec<&'static str> {
        let logged = self.unready_reasons().filter(|(_, period)| period.is_active()).map(|(name, _)| name);
        logged.chain(readiness::required_unready_reasons(self, faults, at_ms).map(|(fault, _)| fault)).collect()
    }

    /// Checks a request that has timed out although its node ran throughout. Only a stalled disk explains that, and
    /// only if the request arrived before the commit became overdue.
    pub(crate) fn check_timeout(&self, faults: &FaultPeriods, at_ms: u64, request: &str) -> Result<(), Violation> {
        let asked_ms = at_ms.saturating_sub(TIMEOUT.as_millis() as u64);
        let was_overdue = self.not_serving.get("store_stalled").is_some_and(|it| it.always_active_since(asked_ms));
        if faults.stalled_disk.maybe_active_since(asked_ms) && !was_overdue {
            return Ok(());
        }
        Err(answers::INVARIANT.violation(format!("no response to the request: {request}")))
    }
}
