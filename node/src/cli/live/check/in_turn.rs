//! `symbolon check loop`: requests tokens from the nodes in turn, and introspects each token at the next node. Requests
//! are numbered. If a node fails, the request is retried at the next node, as an app behind a load balancer would do.
//! So a number is missing only if no node answered.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::app::CheckApp;
use super::tally::{AnswerProblem, Attempt, Limits, RequestOutcome, Tally};
use super::things::{CheckAppKind, Interrupts, with_things};
use super::{Check, CheckedNode};
use crate::cli::Failure;
use crate::cli::live::span;

/// The maximum number of token requests in flight. At this limit no new request starts.
const MAX_OPEN: usize = 256;
/// The maximum number of attempts that are reported for one token request.
const MAX_ATTEMPTS: usize = 64;
/// The pause before the nodes are tried again after all of them failed.
const PAUSE: Duration = Duration::from_millis(50);

#[derive(clap::Args)]
pub(in crate::cli) struct InTurnArgs {
    /// How long to run. Ctrl-C stops the check early and still prints the report.
    #[arg(long = "for", value_name = "TIME", default_value = "60s", value_parser = span::parse)]
    lasts: Duration,
    /// The interval between token requests.
    #[arg(long, value_name = "TIME", default_value = "50ms", value_parser = span::parse)]
    every: Duration,
    /// The longest acceptable time without a successful response.
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = span::parse)]
    longest_gap: Duration,
    /// Expect a node to be stopped during the check. With this option, the check fails if no node goes down.
    #[arg(long)]
    expect_failover: bool,
}

struct RoundRobinCaller {
    app: CheckApp,
    places: Vec<CheckedNode>,
    begin: Instant,
    /// How long a request waits for an answer, including retries at other nodes.
    patience: Duration,
}

/// A request that the check sends to a node.
enum CheckRequest<'a> {
    Token,
    /// Whether this token is good.
    Judgement(&'a str),
}

impl InTurnArgs {
    pub(super) async fn run(&self, check: &Check) -> Result<(), Failure> {
        if self.every >= self.longest_gap {
            return Err(Failure::Usage(
                "--longest-gap must be longer than --every, the interval between requests".into(),
            ));
        }
        with_things(check, CheckAppKind::Service, async |things, interrupts| {
            check.report.line("Requesting tokens. Press Ctrl-C to stop early and print the report.");
            let (app, places) = (things.app(check), check.places.clone());
            let caller = RoundRobinCaller { app, places, begin: Instant::now(), patience: self.longest_gap };
            let tally = self.ask(check, Arc::new(caller), interrupts).await;
            let limits = Limits { longest_gap: self.longest_gap, expects_failure: self.expect_failover };
            check.report.sum("asked", json!(tally.asked));
            check.report.sum("missing", json!(tally.missing()));
            check.report.sum("longest_gap_ms", json!(tally.longest_gap.as_millis()));
            check.report.sum("failures", json!(tally.failures(&check.places)));
            check.report.line(&tally.summary());
            match tally.problems(&check.places, &limits) {
                problems if problems.is_empty() => Ok(()),
                problems => Err(Failure::Failed(problems.join("\n"))),
            }
        })
        .await
    }

    /// Keeps requesting tokens until the check's time is up.
    async fn ask(&self, check: &Check, caller: Arc<RoundRobinCaller>, interrupts: &mut Interrupts) -> Tally {
        let mut tally = Tally::new(check.places.len());
        let mut open = JoinSet::new();
        let mut turns = interval(self.every);
        turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut end = std::pin::pin!(tokio::time::sleep(self.lasts));
        loop {
            tokio::select! {
                () = &mut end => break,
                () = interrupts.next() => break,
                Some(told) = open.join_next() => tally.take(&told.expect("a caller never panics"), check),
                _ = turns.tick(), if open.len() < MAX_OPEN => {
                    tally.asked += 1;
                    open.spawn(caller.clone().number(tally.asked));
                }
            }
        }
        while let Some(told) = open.join_next().await {
            tally.take(&told.expect("a caller never panics"), check);
        }
        tally
    }
}

impl RoundRobinCaller {
    /// Gets a token from one node, and has another node introspect it.
    async fn number(self: Arc<RoundRobinCaller>, number: u64) -> RequestOutcome {
        let begin = Instant::now();
        let mut attempts = Vec::new();
        let mut is_answered = false;
        if let Some(token) = self.in_turn(number, &CheckRequest::Token, begin, &mut attempts).await {
            let judged = self.in_turn(number + 1, &CheckRequest::Judgement(&token), begin, &mut attempts).await;
            is_answered = judged.is_some();
        }
        RequestOutcome { number, at: self.begin.elapsed(), is_answered, attempts }
    }

    /// Asks one node after the other until one answers, or the time is over.
    async fn in_turn(
        &self,
        first: u64,
        wish: &CheckRequest<'_>,
        begin: Instant,
        attempts: &mut Vec<Attempt>,
    ) -> Option<String> {
        let count = self.places.len() as u64;
        for turn in first.. {
            let place = (turn % count) as usize;
            let began = self.begin.elapsed();
            // A node that hangs must leave time for another one.
            let longest = (self.patience / 2).min(self.patience.saturating_sub(begin.elapsed()));
            let answer = timeout(longest, self.at(&self.places[place], wish)).await;
            let answer = answer.unwrap_or_else(|_| {
                Err(AnswerProblem::Silent(format!("no response within {} ms", longest.as_millis())))
            });
            let (answer, problem) = match answer {
                Ok(answer) => (Some(answer), None),
                Err(problem) => (None, Some(problem)),
            };
            if attempts.len() < MAX_ATTEMPTS {
                attempts.push(Attempt { place, began, ended: self.begin.elapsed(), problem });
            }
            if answer.is_some() || begin.elapsed() >= self.patience {
                return answer;
            }
            if (turn + 1 - first).is_multiple_of(count) {
                tokio::time::sleep(PAUSE).await;
            }
        }
        None
    }

    async fn at(&self, place: &CheckedNode, wish: &CheckRequest<'_>) -> Result<String, AnswerProblem> {
        match wish {
            CheckRequest::Token => {
                let answer = self.app.post(place, "/token", &[("grant_type", "client_credentials")]).await;
                let answer = answer.and_then(|reply| reply.success()).map_err(AnswerProblem::Silent)?;
                let token = answer["access_token"].as_str().map(str::to_owned);
                token.ok_or_else(|| AnswerProblem::Silent("the token response has no access_token".to_owned()))
            }
            CheckRequest::Judgement(token) => {
                match self.app.introspect(place, token).await.map_err(AnswerProblem::Silent)? {
                    true => Ok(String::new()),
                    false => Err(AnswerProblem::Wrong),
                }
            }
        }
    }
}
