//! Checks the expectations of a plan on real nodes, by polling until they hold or time out. It changes nothing.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::context::LiveContext;
use crate::client::api::StatusError;
use crate::client::jwt::unverified_claims;
use crate::numbers::format_thousands;
use crate::plan::expect::{Mismatch, check_readiness, describe_agreement, describe_divergence, describe_sampling};
use crate::plan::{Expect, NodeSelector, Span, TokenExpectation, UserStatus};

/// The pause between two polls of an expectation that does not hold yet.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// The pause grows to this length during a long wait, so that polling does not keep the machine busy.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The result of polling one node once. The error describes the mismatch.
type PollResult = Result<(), String>;

/// The expectation that these nodes hold the same state.
pub(super) fn convergence_expectation(on: NodeSelector, within: Span) -> Expect {
    Expect { within: Some(within), on, converged: Some(true), ..Expect::default() }
}

/// The interval in which an expectation became true on a node. Polling cannot determine the time more precisely.
#[derive(Clone, Copy, Default)]
struct MatchInterval {
    /// When the last poll without a match was sent.
    last_mismatch: Option<Duration>,
    /// When the first matching response arrived.
    first_match: Option<Duration>,
}

impl MatchInterval {
    /// Formats the bounds, rounded outward to whole milliseconds.
    fn describe(self) -> Option<String> {
        let upper = format_thousands(self.first_match?.as_micros().div_ceil(1000) as u64);
        Some(match self.last_mismatch.map(|at| Span(at).ms()) {
            None | Some(0) => format!("≤ {upper} ms"),
            Some(lower) => format!("{}–{upper} ms", format_thousands(lower)),
        })
    }
}

impl LiveContext {
    /// Waits until the expectation holds on every node. Returns how long that took, in words.
    pub(super) async fn await_expectation(&self, expect: &Expect) -> Result<String> {
        let nodes = self.resolve_nodes(&expect.on)?;
        let intervals = self.poll_until_met(expect, &nodes).await?;
        if let Some(period) = expect.period {
            return Ok(describe_sampling(period, self.require_throughout(expect, &nodes, period.0).await?));
        }

        let label = |(index, interval): (&usize, MatchInterval)| {
            Some(format!("{} {}", self.node(*index).name, interval.describe()?))
        };
        Ok(match (expect.converged, expect.within) {
            (Some(true), _) => "digests match".into(),
            (Some(false), _) => "digests differ".into(),
            (None, None) => "at the first check".into(),
            (None, Some(_)) => nodes.iter().zip(intervals).filter_map(label).collect::<Vec<_>>().join(" · "),
        })
    }

    /// Polls each node until it matches, and fails unless all matching responses arrive inside `within`.
    async fn poll_until_met(&self, expect: &Expect, nodes: &[usize]) -> Result<Vec<MatchInterval>> {
        let begin = Instant::now();
        let within = expect.within.map_or(Duration::ZERO, |span| span.0);
        let mut intervals = vec![MatchInterval::default(); nodes.len()];

        loop {
            let mut result = Ok(());
            for (index, interval) in nodes.iter().zip(&mut intervals) {
                if interval.first_match.is_some() {
                    continue;
                }
                let sent = begin.elapsed();
                match self.poll_node(expect, *index).await {
                    Ok(()) => interval.first_match = Some(begin.elapsed()),
                    Err(mismatch) => {
                        interval.last_mismatch = Some(sent);
                        result = Err(mismatch);
                    }
                }
            }
            if result.is_ok() {
                result = self.check_convergence(expect, nodes).await;
            }

            let Err(mismatch) = result else { break };
            let Some(remaining) = within.checked_sub(begin.elapsed()) else {
                bail!("{mismatch}{}", timeout_suffix(within))
            };
            // Polls become more frequent near the deadline, so that a pause does not make a timely change look late.
            let pause = (begin.elapsed() / 10).min(remaining / 2);
            tokio::time::sleep(pause.clamp(POLL_INTERVAL, MAX_POLL_INTERVAL)).await;
        }

        // Without a time limit, the first response decides, however long it takes.
        if !within.is_zero() {
            expect.check_response_time(Span(begin.elapsed()).ms()).map_err(anyhow::Error::msg)?;
        }
        Ok(intervals)
    }

    /// Polls all nodes until the period ends, and fails at the first mismatch. Returns the number of samples,
    /// including the one that began the period.
    async fn require_throughout(&self, expect: &Expect, nodes: &[usize], period: Duration) -> Result<u64> {
        let (begin, mut samples) = (Instant::now(), 1);
        while begin.elapsed() < period {
            samples += 1;
            tokio::time::sleep(MAX_POLL_INTERVAL.min(period.saturating_sub(begin.elapsed()))).await;
            let elapsed_ms = begin.elapsed().as_millis();
            for index in nodes {
                if let Err(seen) = self.poll_node(expect, *index).await {
                    bail!("{seen}, {elapsed_ms} ms into the period");
                }
            }
            if let Err(seen) = self.check_convergence(expect, nodes).await {
                bail!("{seen}, {elapsed_ms} ms into the period");
            }
        }
        Ok(samples)
    }

    /// Asks a node once for everything that is expected of it.
    async fn poll_node(&self, expect: &Expect, index: usize) -> PollResult {
        let Err(error) = self.check_node(expect, index).await else { return Ok(()) };
        let mismatch = error.downcast::<Mismatch>();
        let mismatch = mismatch.unwrap_or_else(|error| expect.unchecked(format!("the request failed: {error:#}")));
        Err(mismatch.describe(&self.node(index).name))
    }

    /// The error is a [`Mismatch`], unless a request failed.
    async fn check_node(&self, expect: &Expect, index: usize) -> Result<()> {
        if expect.needs_running_node() && self.node(index).is_paused() {
            return Err(expect.unchecked("the process is paused").into());
        }
        if expect.status.is_some() {
            return Err(expect.unchecked("`status` requires a simulated mode").into());
        }
        let api = &self.node(index).api;
        if let Some(ready) = expect.ready {
            check_readiness(ready, api.unready_reason().await?)?;
        }
        if let Some(expected) = &expect.client {
            let id = self.client(&expected.id)?.id;
            let found = api.client(&self.admin_session(index)?, &id).await?;
            expected.check(found.as_ref().map(|found| found["client_name"].as_str().unwrap_or_default()))?;
        }
        if let Some(expected) = &expect.scope {
            let found = api.get_collection_item(&self.admin_session(index)?, "scopes", &expected.id).await?;
            expected.check(found.is_some())?;
        }
        if let Some(expected) = &expect.token {
            expected.check(self.is_token_active(expected, index).await?)?;
            expected.check_claims(&unverified_claims(&self.token(&expected.id)?.value))?;
        }
        if let Some(expected) = &expect.session {
            expected.check(api.session_alive(&self.session(&expected.id)?).await?)?;
        }
        if let Some(expected) = &expect.user {
            let user = api.get_collection_item(&self.admin_session(index)?, "users", &expected.id).await?;
            let groups = user.as_ref().map(|user| serde_json::from_value(user["groups"].clone())).transpose()?;
            let status = UserStatus::of(user.map(|user| user["disabled"] == true));
            expected.check(status, &groups.unwrap_or_default())?;
        }
        if let Some(expected) = &expect.alarm {
            expected.check_readyz(&api.get(None, "/readyz").await?.body)?;
        }
        if let Some(expected) = &expect.api {
            let path = expected.resolve_path(|name| Some(self.client(name).ok()?.id)).map_err(anyhow::Error::msg)?;
            let reply = api.get(Some(&self.admin_session(index)?), &path).await?;
            expected.check(reply.status.as_u16(), &reply.body)?;
        }
        Ok(())
    }

    /// Whether introspection says that a token is active. If the token's own client asks, but was deleted, the token is
    /// inactive.
    async fn is_token_active(&self, expected: &TokenExpectation, index: usize) -> Result<bool> {
        let api = &self.node(index).api;
        let token = self.token(&expected.id)?;
        let owner = || self.state().names.token_client(&expected.id).cloned().context("the token has no client");
        let by = expected.by.as_ref().map_or_else(owner, |by| self.client(by))?;
        match api.introspect(&by, &token.value).await {
            Err(error) if expected.by.is_none() && error.is::<StatusError>() => {
                match api.client(&self.admin_session(index)?, &by.id).await? {
                    None => Ok(false),
                    Some(_) => Err(error),
                }
            }
            active => active,
        }
    }

    /// Checks the key `converged` against the nodes' state digests, which include revocations.
    async fn check_convergence(&self, expect: &Expect, nodes: &[usize]) -> PollResult {
        let Some(must_agree) = expect.converged else { return Ok(()) };

        let mut digests = Vec::with_capacity(nodes.len());
        for index in nodes {
            let node = self.node(*index);
            let failed = |error| expect.unchecked(format!("the request failed: {error:#}")).describe(&node.name);
            digests.push(node.api.digest().await.map_err(failed)?);
        }

        match digests.windows(2).position(|pair| pair[0] != pair[1]) {
            None if !must_agree => Err(describe_agreement()),
            Some(at) if must_agree => {
                let one = &self.node(nodes[at]).name;
                let other = &self.node(nodes[at + 1]).name;
                Err(describe_divergence(&format!("{one} and {other} differ")))
            }
            None | Some(_) => Ok(()),
        }
    }
}

fn timeout_suffix(within: Duration) -> String {
    if within.is_zero() { String::new() } else { format!(", after {} s", within.as_secs_f32()) }
}
