//! Checks the expectations of a plan on real nodes, by polling until they hold or time out. It changes nothing.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::context::LiveContext;
use crate::client::api::StatusError;
use crate::plan::expect::{Mismatch, check_readiness, describe_divergence, describe_sampling};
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

impl LiveContext {
    /// Waits until the expectation holds on every node. Returns how long that took, in words.
    pub(super) async fn await_expectation(&self, expect: &Expect) -> Result<String> {
        let begin = Instant::now();
        let within = expect.within.map_or(Duration::ZERO, |span| span.0);
        let nodes = self.resolve_nodes(&expect.on)?;
        let mut met_after: Vec<Option<Duration>> = vec![None; nodes.len()];
        loop {
            let mut missing = None;
            for (index, met_after) in nodes.iter().zip(&mut met_after) {
                if met_after.is_some() {
                    continue;
                }
                match self.poll_node(expect, *index).await {
                    Ok(()) => *met_after = Some(begin.elapsed()),
                    Err(seen) => missing = Some(seen),
                }
            }
            if missing.is_none() && expect.converged == Some(true) {
                missing = self.compare_digests(&nodes).await.err();
            }
            match missing {
                None => break,
                Some(seen) if begin.elapsed() >= within => bail!("{seen}{}", timeout_suffix(within)),
                Some(_) => tokio::time::sleep((begin.elapsed() / 10).clamp(POLL_INTERVAL, MAX_POLL_INTERVAL)).await,
            }
        }
        // Released scenarios may rely on a late response for the other keys.
        if expect.needs_running_node() {
            let slowest = met_after.iter().flatten().max().copied().unwrap_or_default();
            expect.check_response_time(u64::try_from(slowest.as_millis())?).map_err(anyhow::Error::msg)?;
        }
        if let Some(period) = expect.period {
            return Ok(describe_sampling(period, self.require_throughout(expect, &nodes, period.0).await?));
        }
        let label = |(index, met_after): (&usize, &Option<Duration>)| {
            Some(format!("{} {:.1} ms", self.node(*index).name, crate::numbers::milliseconds((*met_after)?)))
        };
        match (expect.converged, expect.within) {
            (Some(true), _) => Ok("digests match".into()),
            (_, None) => Ok("immediately".into()),
            (_, Some(_)) => Ok(nodes.iter().zip(&met_after).filter_map(label).collect::<Vec<_>>().join(" · ")),
        }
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
            if expect.converged == Some(true)
                && let Err(seen) = self.compare_digests(nodes).await
            {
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

    /// Compares the digests of the nodes. The error names two nodes that hold different states.
    async fn compare_digests(&self, nodes: &[usize]) -> PollResult {
        let mut digests = Vec::with_capacity(nodes.len());
        for index in nodes {
            let node = self.node(*index);
            let failed = |error| describe_divergence(&format!("on {} the request failed: {error:#}", node.name));
            digests.push(node.api.digest().await.map_err(failed)?);
        }
        match digests.windows(2).position(|pair| pair[0] != pair[1]) {
            None => Ok(()),
            Some(at) => {
                let (one, other) = (&self.node(nodes[at]).name, &self.node(nodes[at + 1]).name);
                Err(describe_divergence(&format!("{one} and {other} differ")))
            }
        }
    }
}

fn timeout_suffix(within: Duration) -> String {
    if within.is_zero() { String::new() } else { format!(", after {} s", within.as_secs_f32()) }
}
