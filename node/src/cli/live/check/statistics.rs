//! Collects the statistics of `symbolon check loop`: which requests got no response, how long the whole cluster was
//! unavailable, and when each node failed.

use std::time::Duration;

use serde_json::{Value, json};

use super::{CheckRun, CheckedNode};

/// The maximum number of unanswered requests and node failures that are listed. Further ones are only counted.
const MAX_LISTED: usize = 1000;

/// The outcome of one numbered request.
pub(super) struct RequestOutcome {
    pub(super) number: u64,
    /// When the request's outcome was known, measured from the start of the check.
    pub(super) at: Duration,
    pub(super) is_answered: bool,
    pub(super) attempts: Vec<Attempt>,
}

/// One request at one node, with its times measured from the start of the check.
pub(super) struct Attempt {
    pub(super) node: usize,
    pub(super) began: Duration,
    pub(super) ended: Duration,
    pub(super) problem: Option<AttemptError>,
}

/// Why an attempt failed.
pub(super) enum AttemptError {
    /// The node timed out or returned an error, so the next node was tried.
    Unavailable(String),
    /// The node reported a valid token as inactive.
    TokenInactive,
}

/// The conditions under which the check passes.
pub(super) struct PassCriteria {
    pub(super) longest_gap: Duration,
    pub(super) expects_failure: bool,
}

/// The accumulated results of all requests.
pub(super) struct LoopStatistics {
    pub(super) requests: u64,
    pub(super) longest_gap: Duration,
    unanswered: Vec<u64>,
    missing_count: u64,
    last_answer: Duration,
    nodes: Vec<NodeHealth>,
    past_outages: Vec<NodeOutage>,
}

/// The failures and the current outage of one node.
#[derive(Default)]
struct NodeHealth {
    last_success: Duration,
    outage: Option<NodeOutage>,
    failures: u64,
    false_rejections: u64,
}

/// A period during which a node failed requests.
struct NodeOutage {
    node: usize,
    from: Duration,
    /// The start time of the last request that failed.
    last: Duration,
    to: Option<Duration>,
    reason: String,
}

impl LoopStatistics {
    pub(super) fn new(targets: usize) -> LoopStatistics {
        let nodes = (0..targets).map(|_| NodeHealth::default()).collect();
        let zero = Duration::ZERO;
        LoopStatistics {
            requests: 0,
            longest_gap: zero,
            unanswered: Vec::new(),
            missing_count: 0,
            last_answer: zero,
            nodes,
            past_outages: Vec::new(),
        }
    }

    /// Records the outcome of one numbered request.
    pub(super) fn record(&mut self, result: &RequestOutcome, check: &CheckRun) {
        self.longest_gap = self.longest_gap.max(result.at.saturating_sub(self.last_answer));
        if result.is_answered {
            self.last_answer = self.last_answer.max(result.at);
        } else {
            self.missing_count += 1;
            if self.unanswered.len() < MAX_LISTED {
                self.unanswered.push(result.number);
            }
        }
        for attempt in &result.attempts {
            if let Some(change) = self.nodes[attempt.node].record_attempt(attempt, &mut self.past_outages) {
                check.report.print_line(&format!(
                    "{}  {} {change}",
                    format_seconds(attempt.began),
                    check.nodes[attempt.node].name
                ));
            }
        }
    }

    /// The numbers of the unanswered requests, in order. Consecutive numbers form a range such as `7-9`.
    pub(super) fn unanswered_ranges(&self) -> Vec<String> {
        let mut numbers = self.unanswered.clone();
        numbers.sort_unstable();
        let ranges = numbers.chunk_by(|one, next| one + 1 == *next);
        ranges
            .map(|range| match range {
                [one] => one.to_string(),
                _ => format!("{}-{}", range[0], range[range.len() - 1]),
            })
            .collect()
    }

    /// The outages of each node, for the JSON report.
    pub(super) fn outages_json(&self, targets: &[CheckedNode]) -> Vec<Value> {
        let outages = self.past_outages.iter().chain(self.nodes.iter().filter_map(|node| node.outage.as_ref()));
        let result = outages.map(|outage| {
            let ms = |time: Duration| time.as_millis();
            let (from, to) = (ms(outage.from), outage.to.map(ms));
            json!({ "node": targets[outage.node].name, "from_ms": from, "to_ms": to, "problem": outage.reason })
        });
        result.collect()
    }

    /// A one-sentence summary for the text output.
    pub(super) fn summary(&self) -> String {
        let (requests, longest) = (self.requests, self.longest_gap.as_millis());
        let missing = match self.missing_count {
            0 => "none failed".to_owned(),
            some => format!("{some} failed ({})", self.unanswered_ranges().join(", ")),
        };
        format!("{requests} token requests, {missing}; the longest time without a response was {longest} ms.")
    }

    /// Describes each criterion that was not met.
    pub(super) fn unmet_criteria(&self, targets: &[CheckedNode], criteria: &PassCriteria) -> Vec<String> {
        let mut problems = Vec::new();
        if self.missing_count > 0 {
            problems.push(format!("{} of {} token requests failed", self.missing_count, self.requests));
        }
        if self.longest_gap > criteria.longest_gap {
            let [longest, limit] = [self.longest_gap, criteria.longest_gap].map(|time| time.as_millis());
            problems.push(format!("no node responded for {longest} ms, but --longest-gap allows only {limit} ms"));
        }
        for (node, place) in self.nodes.iter().zip(targets) {
            if node.false_rejections > 0 {
                problems.push(format!(
                    "{} reported a valid token as inactive {} times",
                    place.name, node.false_rejections
                ));
            }
            if node.failures > 0 && !criteria.expects_failure {
                problems.push(format!(
                    "{} failed {} times; pass --expect-failover if this was intended",
                    place.name, node.failures
                ));
            }
        }
        if criteria.expects_failure && self.nodes.iter().all(|node| node.failures == 0) {
            problems.push("--expect-failover was given, but no node failed".to_owned());
        }
        problems
    }
}

impl NodeHealth {
    /// Records one attempt at a node. Returns a message if the node's health changed.
    fn record_attempt(&mut self, attempt: &Attempt, past: &mut Vec<NodeOutage>) -> Option<String> {
        let Attempt { node: place, began, ended, problem } = attempt;
        let reason = match problem {
            Some(AttemptError::Unavailable(reason)) => reason,
            Some(AttemptError::TokenInactive) => {
                self.false_rejections += 1;
                return (self.false_rejections == 1).then(|| "reported a valid token as inactive".to_owned());
            }
            None => {
                self.last_success = self.last_success.max(*began);
                // A request that began before the last failure does not prove that the node works again.
                let mut outage = self.outage.take_if(|outage| outage.last < *began)?;
                outage.to = Some(*ended);
                let lasted = ended.saturating_sub(outage.from).as_millis();
                if past.len() < MAX_LISTED {
                    past.push(outage);
                }
                return Some(format!("recovered after {lasted} ms"));
            }
        };
        self.failures += 1;
        match &mut self.outage {
            Some(outage) => {
                outage.last = outage.last.max(*began);
                None
            }
            None if *began < self.last_success => None,
            none => {
                *none =
                    Some(NodeOutage { node: *place, from: *began, last: *began, to: None, reason: reason.clone() });
                Some(format!("failed: {reason}"))
            }
        }
    }
}

fn format_seconds(time: Duration) -> String {
    format!("{:>8.3} s", time.as_secs_f64())
}
