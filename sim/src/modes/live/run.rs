//! Runs a plan's steps and expectations on real nodes, heals the cluster, and collects the results.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::task::JoinHandle;

use super::cluster::{Cluster, ClusterLayout};
use super::context::LiveContext;
use super::expect::convergence_expectation;
use super::ports::PortSelection;
use super::support;
use super::traffic::{NodeTraffic, Progress};
use crate::client::api::{Client, GossipStats, Session};
use crate::plan::{Expect, InitialMembership, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step};

/// The nodes may take this much longer to agree after the heal, because the machine may be busy.
const CONVERGENCE_MARGIN: Duration = Duration::from_secs(5);
/// A period may overrun the start of the next step by this much, for the same reason.
const PERIOD_MARGIN: Duration = Duration::from_millis(250);

/// A plan that is being run. When it is dropped, everything that it started ends.
pub struct LiveRun {
    context: Arc<LiveContext>,
    started_at: Instant,
    /// The previous act, if it is a step with a start time (`at`). Such a step runs in the background.
    previous_step: Option<JoinHandle<ActOutcome>>,
    /// Earlier steps with a start time, whose results have not been collected yet.
    background: Vec<JoinHandle<ActOutcome>>,
}

/// The result of one step or expectation of a plan.
#[derive(Clone, Debug)]
pub struct ActOutcome {
    /// The line in the plan, or 0 for an implicit step.
    pub line: usize,
    pub on: String,
    /// The description of the step or expectation, for reports.
    pub title: String,
    /// The result of the act in words, or its error.
    pub saw: Result<String, String>,
    pub elapsed: Duration,
}

/// Ignores the progress of traffic that runs beside other acts.
struct NoProgress;

impl Progress for NoProgress {
    fn tell(&self, _passed: Duration, _whole: Duration, _requests: u64, _failures: u64) {}
}

impl LiveRun {
    /// Starts the plan's nodes, and forms a cluster unless they start unpinned. Also returns the outcome of the start
    /// as an implicit step.
    ///
    /// # Errors
    /// A port is in use, a program is missing, a node refuses its settings
    /// ([`NodeConfigError`](super::cluster::NodeConfigError)), or a node does not come up.
    pub async fn start(plan: &Plan, ports: PortSelection, short: bool) -> Result<(LiveRun, ActOutcome)> {
        let begin = Instant::now();
        let layout = ClusterLayout {
            names: plan.nodes.clone(),
            ports,
            proxies: support::needs_network(plan),
            seed: plan.seed,
            gossip: plan.gossip,
            tokens: plan.tokens,
            ..ClusterLayout::with_nodes(0)
        };
        let context = Arc::new(LiveContext::new(plan.clone(), Cluster::create_files(&layout).await?, short));
        let mut live = LiveRun { context, started_at: begin, previous_step: None, background: Vec::new() };
        let saw = live.context.start_cluster().await?;
        let title = match plan.start {
            InitialMembership::Cluster | InitialMembership::Acquainted | InitialMembership::Converged => {
                "start as a cluster with empty databases"
            }
            InitialMembership::Strangers => "start with empty databases",
        };
        let outcome =
            ActOutcome { line: 0, on: "all".into(), title: title.into(), saw: Ok(saw), elapsed: begin.elapsed() };
        live.started_at = Instant::now();
        Ok((live, outcome))
    }

    /// Carries out one act of the plan. Returns the results of all acts that have ended meanwhile. Traffic reports to
    /// `progress`. If the act has to wait for another one, and that one fails, it is not begun.
    pub async fn run_act(&mut self, act: &PlanEntry, progress: &dyn Progress) -> Vec<ActOutcome> {
        let mut ended = Vec::new();
        if !matches!(&act.what, PlanItem::Step(Step { at: Some(_), .. })) {
            ended.extend(self.join_previous().await);
            if has_failed(&ended) {
                return ended;
            }
        }
        match &act.what {
            PlanItem::Step(step @ Step { at: Some(at), .. }) => {
                tokio::time::sleep_until((self.started_at + at.0).into()).await;
                self.background.extend(self.previous_step.take());
                let (context, step, line) = (self.context.clone(), step.clone(), act.line);
                self.previous_step =
                    Some(tokio::spawn(async move { context.do_step(line, &step, &NoProgress).await }));
            }
            PlanItem::Step(step) => ended.push(self.context.do_step(act.line, step, progress).await),
            PlanItem::Expect(expect) => {
                let mut outcome = self.context.do_expect(act.line, expect).await;
                if expect.period.is_some() {
                    let end_ms = Span(self.started_at.elapsed().saturating_sub(PERIOD_MARGIN)).ms();
                    let on_time = self.context.plan.check_period_end(act.line, end_ms);
                    outcome.saw = outcome.saw.and_then(|saw| on_time.map(|()| saw));
                }
                ended.push(outcome);
            }
        }
        for at in (0..self.background.len()).rev().filter(|at| self.background[*at].is_finished()).collect::<Vec<_>>()
        {
            ended.insert(0, join_step(self.background.remove(at)).await);
        }
        ended
    }

    /// Waits for the steps that still run in the background, ends all faults, and waits until the nodes agree.
    pub async fn finish(&mut self) -> Vec<ActOutcome> {
        let mut ended = Vec::new();
        for task in self.background.drain(..).chain(self.previous_step.take()) {
            ended.push(join_step(task).await);
        }
        if has_failed(&ended) {
            return ended;
        }
        let plan = &self.context.plan;
        tokio::time::sleep_until((self.started_at + plan.until.0).into()).await;
        let begin = Instant::now();
        let healed = self.context.heal().await.map_err(|error| format!("{error:#}"));
        let survivors = self.context.converging_members();
        let on = match survivors.len() == plan.nodes.len() {
            true => NodeSelector::default(),
            false => NodeSelector::Many(survivors.iter().map(|index| plan.nodes[*index].clone()).collect()),
        };
        let is_healed = healed.is_ok();
        let title = "all faults end".into();
        ended.push(ActOutcome { line: 0, on: on.label(), title, saw: healed, elapsed: begin.elapsed() });
        if is_healed {
            let within = Span(Duration::from_millis(plan.settle_ms()) + CONVERGENCE_MARGIN);
            ended.push(self.context.do_expect(0, &convergence_expectation(on, within)).await);
        }
        ended
    }

    pub fn cluster(&self) -> &Cluster {
        &self.context.cluster
    }

    /// The results of all traffic steps together, by node.
    pub fn traffic(&self) -> Vec<NodeTraffic> {
        self.context.state().traffic.clone()
    }

    /// The gossip counters of a node. They are all 0 if the node cannot be asked.
    pub async fn gossip_stats(&self, index: usize) -> GossipStats {
        let Ok(admin) = self.admin_session(index) else { return GossipStats::default() };
        let stats = self.context.node(index).api.stats(&admin).await;
        stats.map(|stats| GossipStats::from_json(&stats)).unwrap_or_default()
    }

    /// The session of the last administrator who logged in at a node.
    ///
    /// # Errors
    /// No administrator has signed in to that node.
    pub(crate) fn admin_session(&self, index: usize) -> Result<Session> {
        self.context.admin_session(index)
    }

    /// Any confidential client of the plan, for usage examples.
    pub(crate) fn any_client(&self) -> Option<Client> {
        self.context.state().names.clients.values().find(|client| client.secret.is_some()).cloned()
    }

    async fn join_previous(&mut self) -> Option<ActOutcome> {
        Some(join_step(self.previous_step.take()?).await)
    }
}

impl Drop for LiveRun {
    fn drop(&mut self) {
        for task in self.background.iter().chain(&self.previous_step) {
            task.abort();
        }
        self.context.cancel_timers();
    }
}

/// Compares the reason for an expected rejection with the step's `because`.
fn check_rejection(step: &Step, reason: &str) -> Result<String, String> {
    match &step.because {
        Some(texts) if !texts.split('|').any(|text| reason.contains(text)) => {
            Err(format!("expected a rejection with `{texts}`, but got: {reason}"))
        }
        _ => Ok(format!("rejected as expected: {reason}")),
    }
}

fn has_failed(ended: &[ActOutcome]) -> bool {
    ended.iter().any(|outcome| outcome.saw.is_err())
}

async fn join_step(task: JoinHandle<ActOutcome>) -> ActOutcome {
    task.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

impl LiveContext {
    async fn do_step(self: &Arc<Self>, line: usize, step: &Step, progress: &dyn Progress) -> ActOutcome {
        let begin = Instant::now();
        let saw = match self.execute_step(step, progress).await {
            Err(error) if step.refused => check_rejection(step, &format!("{error:#}")),
            Ok(_) if step.refused => Err("the step succeeded, but was expected to be rejected".into()),
            Err(error) if self.plan.forgiving => Ok(format!("skipped: {error:#}")),
            saw => saw.map_err(|error| format!("{error:#}")),
        };

        let elapsed = begin.elapsed();
        let saw = saw.and_then(|saw| match step.within.filter(|within| elapsed > within.0) {
            Some(within) => Err(format!("the step took {} ms, more than {within}", elapsed.as_millis())),
            None => Ok(saw),
        });
        ActOutcome { line, on: step.on.label(), title: step.verb.title(), saw, elapsed }
    }

    async fn do_expect(&self, line: usize, expect: &Expect) -> ActOutcome {
        let begin = Instant::now();
        let saw = self.await_expectation(expect).await.map_err(|error| format!("{error:#}"));
        ActOutcome { line, on: expect.on.label(), title: expect.title(), saw, elapsed: begin.elapsed() }
    }
}
