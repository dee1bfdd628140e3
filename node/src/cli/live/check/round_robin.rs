//! `symbolon check loop`: requests tokens from the nodes in turn, and introspects each token at the next node. Requests
//! are numbered. If a node fails, the request is retried at the next node, as an app behind a load balancer would do.
//! So a number is missing only if no node answered.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::app::TestApp;
use super::statistics::{Attempt, AttemptError, LoopStatistics, PassCriteria, RequestOutcome};
use super::test_objects::{InterruptSignals, TestAppKind, with_test_objects};
use super::{CheckRun, CheckedNode};
use crate::cli::Failure;
use crate::cli::live::time_args;

/// The maximum number of token requests in flight. At this limit no new request starts.
const MAX_IN_FLIGHT: usize = 256;
/// The maximum number of attempts that are reported for one token request.
const MAX_ATTEMPTS: usize = 64;
/// The pause before the nodes are tried again after all of them failed.
const RETRY_DELAY: Duration = Duration::from_millis(50);

#[derive(clap::Args)]
pub(in crate::cli) struct LoopArgs {
    /// How long to run. Ctrl-C stops the check early and still prints the report.
    #[arg(long = "for", value_name = "TIME", default_value = "60s", value_parser = time_args::parse)]
    lasts: Duration,
    /// The interval between token requests.
    #[arg(long, value_name = "TIME", default_value = "50ms", value_parser = time_args::parse)]
    every: Duration,
    /// The longest acceptable time without a successful response.
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = time_args::parse)]
    longest_gap: Duration,
    /// Expect a node to be stopped during the check. With this option, the check fails if no node goes down.
    #[arg(long)]
    expect_failover: bool,
}

struct RoundRobinCaller {
    app: TestApp,
    nodes: Vec<CheckedNode>,
    started_at: Instant,
    /// How long a request waits for an answer, including retries at other nodes.
    timeout: Duration,
}

/// A request that the check sends to a node.
enum CheckRequest<'a> {
    Token,
    /// Introspects this token.
    Introspect(&'a str),
}

impl LoopArgs {
    pub(super) async fn run(&self, check: &CheckRun) -> Result<(), Failure> {
        if self.every >= self.longest_gap {
            return Err(Failure::Usage(
                "--longest-gap must be longer than --every, the interval between requests".into(),
            ));
        }
        with_test_objects(check, TestAppKind::Service, async |objects, interrupts| {
            check.report.print_line("Requesting tokens. Press Ctrl-C to stop early and print the report.");
            let (app, nodes) = (objects.test_app(check), check.nodes.clone());
            let caller = RoundRobinCaller { app, nodes, started_at: Instant::now(), timeout: self.longest_gap };
            let tally = self.run_requests(check, Arc::new(caller), interrupts).await;
            let limits = PassCriteria { longest_gap: self.longest_gap, expects_failure: self.expect_failover };
            check.report.set_field("asked", json!(tally.requests));
            check.report.set_field("missing", json!(tally.unanswered_ranges()));
            check.report.set_field("longest_gap_ms", json!(tally.longest_gap.as_millis()));
            check.report.set_field("failures", json!(tally.outages_json(&check.nodes)));
            check.report.print_line(&tally.summary());
            match tally.unmet_criteria(&check.nodes, &limits) {
                problems if problems.is_empty() => Ok(()),
                problems => Err(Failure::Failed(problems.join("\n"))),
            }
        })
        .await
    }

    /// Keeps requesting tokens until the check's time is up.
    async fn run_requests(
        &self,
        check: &CheckRun,
        caller: Arc<RoundRobinCaller>,
        interrupts: &mut InterruptSignals,
    ) -> LoopStatistics {
        let mut tally = LoopStatistics::new(check.nodes.len());
        let mut in_flight = JoinSet::new();
        let mut turns = interval(self.every);
        turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut end = std::pin::pin!(tokio::time::sleep(self.lasts));
        loop {
            tokio::select! {
                () = &mut end => break,
                () = interrupts.next() => break,
                Some(outcome) = in_flight.join_next() => tally.record(&outcome.expect("a caller never panics"), check),
                _ = turns.tick(), if in_flight.len() < MAX_IN_FLIGHT => {
                    tally.requests += 1;
                    in_flight.spawn(caller.clone().run_request(tally.requests));
                }
            }
        }
        while let Some(outcome) = in_flight.join_next().await {
            tally.record(&outcome.expect("a caller never panics"), check);
        }
        tally
    }
}

impl RoundRobinCaller {
    /// Gets a token from one node, and has another node introspect it.
    async fn run_request(self: Arc<RoundRobinCaller>, number: u64) -> RequestOutcome {
        let begin = Instant::now();
        let mut attempts = Vec::new();
        let mut is_answered = false;
        if let Some(token) = self.with_failover(number, &CheckRequest::Token, begin, &mut attempts).await {
            let checked =
                self.with_failover(number + 1, &CheckRequest::Introspect(&token), begin, &mut attempts).await;
            is_answered = checked.is_some();
        }
        RequestOutcome { number, at: self.started_at.elapsed(), is_answered, attempts }
    }

    /// Asks one node after the other until one answers, or the time is over.
    async fn with_failover(
        &self,
        first: u64,
        request: &CheckRequest<'_>,
        begin: Instant,
        attempts: &mut Vec<Attempt>,
    ) -> Option<String> {
        let count = self.nodes.len() as u64;
        for turn in first.. {
            let node = (turn % count) as usize;
            let began = self.started_at.elapsed();
            // A node that hangs must leave time for another one.
            let longest = (self.timeout / 2).min(self.timeout.saturating_sub(begin.elapsed()));
            let answer = timeout(longest, self.send(&self.nodes[node], request)).await;
            let answer = answer.unwrap_or_else(|_| {
                Err(AttemptError::Unavailable(format!("no response within {} ms", longest.as_millis())))
            });
            let (answer, problem) = match answer {
                Ok(answer) => (Some(answer), None),
                Err(problem) => (None, Some(problem)),
            };
            if attempts.len() < MAX_ATTEMPTS {
                attempts.push(Attempt { node, began, ended: self.started_at.elapsed(), problem });
            }
            if answer.is_some() || begin.elapsed() >= self.timeout {
                return answer;
            }
            if (turn + 1 - first).is_multiple_of(count) {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
        None
    }

    async fn send(&self, node: &CheckedNode, request: &CheckRequest<'_>) -> Result<String, AttemptError> {
        match request {
            CheckRequest::Token => {
                let answer = self.app.post_form(node, "/token", &[("grant_type", "client_credentials")]).await;
                let answer = answer.and_then(|reply| reply.into_success_body()).map_err(AttemptError::Unavailable)?;
                let token = answer["access_token"].as_str().map(str::to_owned);
                token.ok_or_else(|| AttemptError::Unavailable("the token response has no access_token".to_owned()))
            }
            CheckRequest::Introspect(token) => {
                match self.app.introspect(node, token).await.map_err(AttemptError::Unavailable)? {
                    true => Ok(String::new()),
                    false => Err(AttemptError::TokenInactive),
                }
            }
        }
    }
}
