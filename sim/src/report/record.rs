//! The result of one run as data: `symbolon-sim run --json` prints it.

use serde::Serialize;
use symbolon_engine::report::skipped;

use crate::client::api::GossipStats;
use crate::modes::live::{ActOutcome, NodeTraffic};
use crate::numbers::milliseconds;
use crate::plan::expect::UNMET_PREFIX;
use crate::plan::{Plan, PlanEntry, PlanItem};
use crate::runner::PlanEntryResult;

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct RunReport {
    pub plan: String,
    /// The mode in which the plan ran: `core`, `turmoil` or `live`.
    pub world: &'static str,
    /// Whether all steps, expectations and invariants passed.
    pub pass: bool,
    /// How long the run took, by the wall clock.
    pub elapsed_ms: f64,
    /// Results that only simulated modes provide. Absent in live mode.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub simulated: Option<SimulationRecord>,
    /// The steps and expectations of the plan that were reached, in their order.
    pub acts: Vec<EntryRecord>,
    /// Traffic and gossip statistics per node. Empty in simulated modes.
    pub nodes: Vec<NodeRecord>,
    /// The number of expectations in the plan, including those that the run did not reach.
    #[serde(skip)]
    pub expectations: usize,
}

/// The results that only simulated modes provide.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct SimulationRecord {
    /// The seed of all random numbers that the plan does not fix.
    pub seed: u64,
    /// The longest convergence time that no other fault disturbed, or 0; absent if the nodes did not converge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub converged_ms: Option<u64>,
    /// The convergence time of each fault.
    pub convergence: Vec<crate::runner::FaultConvergence>,
    /// A hash of everything that happened. The same plan and seed give the same hash in the same build.
    pub trace: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<FailureRecord>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct FailureRecord {
    /// The name of the check, which stays the same in later versions.
    pub check: &'static str,
    /// When the check failed, in simulated time.
    pub at_ms: u64,
    /// The node, if the check failed at a single one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    pub what: String,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct EntryRecord {
    /// The line in the plan, or 0 for an implicit step such as starting the nodes.
    pub line: usize,
    pub on: String,
    pub title: String,
    pub pass: bool,
    /// The result of the act in words, or its error.
    pub saw: String,
    /// The duration, which is simulated time in a simulated mode.
    pub elapsed_ms: f64,
    /// The start, in simulated time. Absent in live mode.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<u64>,
    /// Whether the act is an expectation of the plan.
    #[serde(skip)]
    pub is_expectation: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct NodeRecord {
    pub name: String,
    /// Requests that traffic steps made.
    pub requests: u64,
    /// Requests with the right answer.
    pub successes: u64,
    /// Further requests that the node could not serve, and that were retried on another node.
    pub retries: u64,
    /// The median latency of successful attempts, which excludes earlier attempts at other nodes.
    pub p50_ms: f64,
    /// The 99th percentile of the latency of successful attempts.
    pub p99_ms: f64,
    /// All attempts at this node: `requests` plus `retries`.
    pub attempts: u64,
    /// The median latency, including retries, of the requests that were first sent to this node.
    pub end_to_end_p50_ms: Option<f64>,
    /// The 99th percentile of that latency.
    pub end_to_end_p99_ms: Option<f64>,
    /// The maximum of that latency.
    pub end_to_end_max_ms: Option<f64>,
    /// Gossip frames that were sent at once because something had changed.
    pub pushes: u64,
    /// Bytes of all gossip frames that were sent.
    pub bytes_out: u64,
    /// The average size of a gossip frame that was sent.
    pub bytes_per_frame: u64,
    /// Gossip rounds that were skipped because the peer was known to hold the same state.
    pub skips: u64,
    /// The share of skipped rounds among all that were due, from 0 to 1.
    pub skip_rate: f64,
}

impl RunReport {
    /// The report of a run that has not begun.
    pub(crate) fn new(file: &str, world: &'static str, plan: &Plan) -> RunReport {
        let expectations = plan.acts.len() - plan.steps().count();
        RunReport { plan: file.into(), world, expectations, ..RunReport::default() }
    }

    /// What kind of failure ended the run, such as `1 of 2 expectations not met`.
    pub(crate) fn failure_summary(&self) -> String {
        let all = self.expectations;
        let not_reached = match all.saturating_sub(self.acts.iter().filter(|act| act.is_expectation).count()) {
            0 => String::new(),
            count => format!(", {count} not reached"),
        };
        let check = self.simulated.as_ref().and_then(|simulated| Some(simulated.failed.as_ref()?.check));
        match (self.acts.iter().find(|act| !act.pass), check) {
            (Some(act), _) if act.is_expectation => {
                format!("1 of {all} expectation{} not met{not_reached}", if all == 1 { "" } else { "s" })
            }
            (Some(act), _) => format!("step \"{}\" failed", act.title),
            (None, Some("panic")) => "the run panicked".into(),
            (None, Some("world") | None) => "the run could not be completed".into(),
            (None, Some(check)) => format!("invariant `{check}` violated"),
        }
    }

    /// The cause of the failure in one line: where in the plan or when in the run, and what was observed.
    pub(crate) fn cause(&self) -> Option<String> {
        if let Some(act) = self.acts.iter().find(|act| !act.pass) {
            let line = if act.line == 0 { String::new() } else { format!(":{}", act.line) };
            // The title of an unmet expectation would read as a fact.
            let title = if act.saw.starts_with(UNMET_PREFIX) { String::new() } else { format!("{}: ", act.title) };
            return Some(format!("{}{line}: {title}{}", self.plan, act.saw));
        }
        let FailureRecord { check, at_ms, node, what } = self.simulated.as_ref()?.failed.as_ref()?;
        let location = node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default();
        Some(format!("{check} at {}.{:03} s{location}: {what}", at_ms / 1000, at_ms % 1000))
    }
}

impl EntryRecord {
    /// Records a step or expectation of a live run.
    pub(crate) fn from_live(outcome: &ActOutcome) -> EntryRecord {
        let (Ok(saw) | Err(saw)) = &outcome.saw;
        let (on, title, saw) = (outcome.on.clone(), outcome.title.clone(), saw.clone());
        let (pass, elapsed_ms) = (outcome.saw.is_ok(), milliseconds(outcome.elapsed));
        EntryRecord { line: outcome.line, on, title, pass, saw, elapsed_ms, at_ms: None, is_expectation: false }
    }

    /// Records a step or expectation of a simulated run.
    pub(crate) fn from_simulated(act: &PlanEntry, done: &PlanEntryResult) -> EntryRecord {
        let (on, title) = match &act.what {
            PlanItem::Step(step) => (&step.on, step.verb.title()),
            PlanItem::Expect(expect) => (&expect.on, expect.title()),
        };
        let (Ok(saw) | Err(saw)) = &done.saw;
        let (pass, saw, on, at_ms) = (done.saw.is_ok(), saw.clone(), on.label(), Some(done.began_ms));
        let elapsed_ms = (done.ended_ms - done.began_ms) as f64;
        let is_expectation = matches!(act.what, PlanItem::Expect(_));
        EntryRecord { line: act.line, on, title, pass, saw, elapsed_ms, at_ms, is_expectation }
    }

    /// The reason why the step was skipped, if it was.
    pub(crate) fn skip_reason(&self) -> Option<&str> {
        self.saw.strip_prefix(skipped::PREFIX).filter(|_| self.pass)
    }
}

impl NodeRecord {
    /// Builds a node's report from the measurements of the traffic steps and the node's gossip counters.
    pub fn from_stats(name: &str, traffic: &NodeTraffic, gossip: &GossipStats) -> NodeRecord {
        let due = gossip.skips + gossip.rounds;
        NodeRecord {
            name: name.into(),
            requests: traffic.requests,
            successes: traffic.successes,
            retries: traffic.retries,
            p50_ms: traffic.quantile_ms(0.5),
            p99_ms: traffic.quantile_ms(0.99),
            attempts: traffic.requests + traffic.retries,
            end_to_end_p50_ms: traffic.end_to_end_quantile_ms(0.5),
            end_to_end_p99_ms: traffic.end_to_end_quantile_ms(0.99),
            end_to_end_max_ms: traffic.end_to_end_quantile_ms(1.0),
            pushes: gossip.pushes,
            bytes_out: gossip.bytes_out,
            bytes_per_frame: gossip.bytes_out.checked_div(gossip.frames_out).unwrap_or_default(),
            skips: gossip.skips,
            skip_rate: if due == 0 { 0.0 } else { gossip.skips as f64 / due as f64 },
        }
    }
}
