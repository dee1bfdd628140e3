//! Tallies the numbered requests of `symbolon check loop`: which got no answer, for how long no node answered, and
//! which node failed when.

use std::time::Duration;

use serde_json::{Value, json};

use super::{Check, CheckedNode};

/// The maximum number of unanswered requests and node failures that are listed. Further ones are only counted.
const MAX_TOLD: usize = 1000;

/// What came of a number.
pub(super) struct RequestOutcome {
    pub(super) number: u64,
    /// When the request's outcome was known, measured from the start of the check.
    pub(super) at: Duration,
    pub(super) is_answered: bool,
    pub(super) attempts: Vec<Attempt>,
}

/// One request at one node, with its times measured from the start of the check.
pub(super) struct Attempt {
    pub(super) place: usize,
    pub(super) began: Duration,
    pub(super) ended: Duration,
    pub(super) problem: Option<AnswerProblem>,
}

/// What is wrong with an answer.
pub(super) enum AnswerProblem {
    /// The node did not do what it was asked for, so another node was asked.
    Silent(String),
    /// The node reported a valid token as inactive.
    Wrong,
}

/// What is good enough.
pub(super) struct Limits {
    pub(super) longest_gap: Duration,
    pub(super) expects_failure: bool,
}

/// All that was counted.
pub(super) struct Tally {
    pub(super) asked: u64,
    pub(super) longest_gap: Duration,
    missing: Vec<u64>,
    missing_count: u64,
    last_answer: Duration,
    nodes: Vec<Health>,
    past: Vec<NodeOutage>,
}

/// How a node does.
#[derive(Default)]
struct Health {
    last_success: Duration,
    outage: Option<NodeOutage>,
    failures: u64,
    wrong: u64,
}

/// A period during which a node failed requests.
struct NodeOutage {
    place: usize,
    from: Duration,
    /// The start time of the last request that failed.
    last: Duration,
    to: Option<Duration>,
    why: String,
}

impl Tally {
    pub(super) fn new(places: usize) -> Tally {
        let nodes = (0..places).map(|_| Health::default()).collect();
        let nothing = Duration::ZERO;
        Tally {
            asked: 0,
            longest_gap: nothing,
            missing: Vec::new(),
            missing_count: 0,
            last_answer: nothing,
            nodes,
            past: Vec::new(),
        }
    }

    /// Records the outcome of one numbered request.
    pub(super) fn take(&mut self, told: &RequestOutcome, check: &Check) {
        self.longest_gap = self.longest_gap.max(told.at.saturating_sub(self.last_answer));
        if told.is_answered {
            self.last_answer = self.last_answer.max(told.at);
        } else {
            self.missing_count += 1;
            if self.missing.len() < MAX_TOLD {
                self.missing.push(told.number);
            }
        }
        for attempt in &told.attempts {
            if let Some(news) = self.nodes[attempt.place].take(attempt, &mut self.past) {
                check.report.line(&format!(
                    "{}  {} {news}",
                    seconds(attempt.began),
                    check.places[attempt.place].name
                ));
            }
        }
    }

    /// The numbers of the unanswered requests, in order. Consecutive numbers form a range such as `7-9`.
    pub(super) fn missing(&self) -> Vec<String> {
        let mut numbers = self.missing.clone();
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
    pub(super) fn failures(&self, places: &[CheckedNode]) -> Vec<Value> {
        let outages = self.past.iter().chain(self.nodes.iter().filter_map(|node| node.outage.as_ref()));
        let told = outages.map(|outage| {
            let ms = |time: Duration| time.as_millis();
            let (from, to) = (ms(outage.from), outage.to.map(ms));
            json!({ "node": places[outage.place].name, "from_ms": from, "to_ms": to, "problem": outage.why })
        });
        told.collect()
    }

    /// A sentence for people.
    pub(super) fn summary(&self) -> String {
        let (asked, longest) = (self.asked, self.longest_gap.as_millis());
        let missing = match self.missing_count {
            0 => "none failed".to_owned(),
            some => format!("{some} failed ({})", self.missing().join(", ")),
        };
        format!("{asked} token requests, {missing}; the longest time without a response was {longest} ms.")
    }

    /// What is not good enough.
    pub(super) fn problems(&self, places: &[CheckedNode], limits: &Limits) -> Vec<String> {
        let mut problems = Vec::new();
        if self.missing_count > 0 {
            problems.push(format!("{} of {} token requests failed", self.missing_count, self.asked));
        }
        if self.longest_gap > limits.longest_gap {
            let [longest, limit] = [self.longest_gap, limits.longest_gap].map(|time| time.as_millis());
            problems.push(format!("no node responded for {longest} ms, but --longest-gap allows only {limit} ms"));
        }
        for (node, place) in self.nodes.iter().zip(places) {
            if node.wrong > 0 {
                problems.push(format!("{} reported a valid token as inactive {} times", place.name, node.wrong));
            }
            if node.failures > 0 && !limits.expects_failure {
                problems.push(format!(
                    "{} failed {} times; pass --expect-failover if this was intended",
                    place.name, node.failures
                ));
            }
        }
        if limits.expects_failure && self.nodes.iter().all(|node| node.failures == 0) {
            problems.push("--expect-failover was given, but no node failed".to_owned());
        }
        problems
    }
}

impl Health {
    /// Records one attempt at a node. Returns a message if the node's health changed.
    fn take(&mut self, attempt: &Attempt, past: &mut Vec<NodeOutage>) -> Option<String> {
        let Attempt { place, began, ended, problem } = attempt;
        let why = match problem {
            Some(AnswerProblem::Silent(why)) => why,
            Some(AnswerProblem::Wrong) => {
                self.wrong += 1;
                return (self.wrong == 1).then(|| "reported a valid token as inactive".to_owned());
            }
            None => {
                self.last_success = self.last_success.max(*began);
                // A request that began before the last failure does not prove that the node works again.
                let mut outage = self.outage.take_if(|outage| outage.last < *began)?;
                outage.to = Some(*ended);
                let lasted = ended.saturating_sub(outage.from).as_millis();
                if past.len() < MAX_TOLD {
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
                *none = Some(NodeOutage { place: *place, from: *began, last: *began, to: None, why: why.clone() });
                Some(format!("failed: {why}"))
            }
        }
    }
}

fn seconds(time: Duration) -> String {
    format!("{:>8.3} s", time.as_secs_f64())
}
