//! The state that all steps of a live run share: nodes, name bindings, administrator sessions and fault timers.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use symbolon_engine::faults::isolate;
use tokio::task::JoinSet;

use super::cluster::{Cluster, LiveNode, PASSWORD};
use super::config::OPERATOR;
use super::disk::{self, SlowDiskGuard};
use super::expect::convergence_expectation;
use super::network::{LiveLinkFaults, Network};
use super::node::{ClockTrust, READY_TIMEOUT};
use super::traffic::{NodeTraffic, TrafficLoops};
use crate::client::api::{Client, Session};
use crate::plan::{InitialMembership, NodeSelector, Plan, Span, StepAction};
use crate::runner::{IssuedCredential, NameBindings};

/// How long a node may take to start. If its peers are away, it may have to wait for them as long as the run lasts.
const START_TIMEOUT: Duration = Duration::from_secs(3600);

pub(super) struct LiveContext {
    pub plan: Plan,
    pub cluster: Cluster,
    pub short: bool,
    state: Mutex<LiveState>,
    timers: Mutex<JoinSet<()>>,
}

#[derive(Default)]
pub(super) struct LiveState {
    pub names: NameBindings,
    /// The results of traffic, by node.
    pub traffic: Vec<NodeTraffic>,
    /// The loops of a step with `keep-running`, until the next traffic step takes over their results.
    pub running_traffic: Option<TrafficLoops>,
    /// For each node, the last administrator who logged in there.
    pub operators: BTreeMap<usize, AdminLogin>,
    /// The pairs `(node, peer)` for which `peer` is already pinned on `node`.
    pinned: BTreeSet<(usize, usize)>,
    /// Nodes whose database was replaced since their administrator logged in.
    pub replaced: BTreeSet<usize>,
    pub slow: BTreeMap<usize, SlowDiskGuard>,
    pub full: BTreeSet<usize>,
}

/// An administrator of a node, with the password for another login.
#[derive(Clone)]
pub(super) struct AdminLogin {
    pub user: String,
    pub password: String,
    pub session: Session,
}

impl LiveContext {
    pub(super) fn new(plan: Plan, cluster: Cluster, short: bool) -> LiveContext {
        let traffic = vec![NodeTraffic::default(); plan.nodes.len()];
        let state = Mutex::new(LiveState { traffic, ..LiveState::default() });
        LiveContext { plan, cluster, short, state, timers: Mutex::default() }
    }

    /// Starts all nodes that are not absent, forms a cluster if the plan starts with one, and enables the fault
    /// profile.
    pub(super) async fn start_cluster(&self) -> Result<String> {
        let all = 0..self.plan.nodes.len();
        let present: Vec<usize> = all.filter(|index| !self.plan.absent.contains(&self.plan.nodes[*index])).collect();
        self.cluster.start_nodes(&present).await?;
        let mut summary = format!("ready on 127.0.0.1:{}, one P-256 certificate", self.format_ports(&present));
        if self.plan.start != InitialMembership::Strangers {
            for index in &present {
                self.renew_admin_session(*index).await?;
            }
            for index in &present {
                self.pin_mutually(*index).await?;
            }
            let members: Vec<_> = present.into_iter().filter(|index| self.plan.is_member(*index)).collect();
            if members.len() > 1 {
                let names = members.iter().map(|index| self.plan.nodes[*index].clone()).collect();
                let agreement = convergence_expectation(NodeSelector::Many(names), Span(READY_TIMEOUT));
                self.await_expectation(&agreement).await.context("the nodes did not form a cluster")?;
                summary += ", all peers pinned, digests match";
            }
        }
        if let Some(network) = self.cluster.network() {
            network.set_profile(self.plan.faults);
        }
        Ok(summary)
    }

    fn format_ports(&self, indices: &[usize]) -> String {
        indices.iter().map(|index| self.node(*index).port.to_string()).collect::<Vec<_>>().join(" ")
    }

    /// Starts a node, and waits until it is ready and has an administrator again. Returns false if it was running.
    pub(super) async fn start(&self, index: usize, clock: ClockTrust, within: Duration) -> Result<bool> {
        if !self.node(index).launch(clock).await? {
            return Ok(false);
        }
        self.finish_start(index, within).await.map(|()| true)
    }

    async fn finish_start(&self, index: usize, within: Duration) -> Result<()> {
        self.node(index).wait_ready(within).await?;
        self.cluster.register_id(index).await?;
        let is_known = self.state().operators.contains_key(&index);
        let is_new = self.state().replaced.remove(&index) || !is_known;
        if is_new && (is_known || self.plan.start != InitialMembership::Strangers) {
            self.renew_admin_session(index).await?;
        }
        if self.plan.start != InitialMembership::Strangers {
            self.pin_mutually(index).await?;
        }
        Ok(())
    }

    /// Starts a node in the background. If it does not come up, that is noticed at the heal at the latest.
    pub(super) fn start_in_background(self: &Arc<Self>, index: usize) {
        self.spawn(|context| async move {
            let _ = context.start(index, ClockTrust::Judged, START_TIMEOUT).await;
        });
    }

    /// Signs in to a node as its last administrator, or as the simulator's operator if it had none.
    pub(super) async fn renew_admin_session(&self, index: usize) -> Result<()> {
        let former = self.state().operators.get(&index).map(|of| (of.user.clone(), of.password.clone()));
        let (user, password) = former.unwrap_or_else(|| (OPERATOR.into(), PASSWORD.into()));
        let session = self.node(index).api.login(&user, &password).await?;
        self.state().operators.insert(index, AdminLogin { user, password, session });
        Ok(())
    }

    /// Discards a user's revoked admin sessions. If the plan starts with a cluster, the simulator's operator signs in
    /// to the running nodes instead.
    pub(super) async fn replace_admin(&self, user: &str) -> Result<()> {
        let of_user = |(index, of): (&usize, &AdminLogin)| (of.user == user).then_some(*index);
        let indices: Vec<usize> = self.state().operators.iter().filter_map(of_user).collect();
        for index in indices {
            self.state().operators.remove(&index);
            if self.plan.start != InitialMembership::Strangers && self.node(index).is_up() {
                self.renew_admin_session(index).await?;
            }
        }
        Ok(())
    }

    /// Pins the other members on this node, and this node on the others. Pins that exist already, and pins on nodes
    /// that are down, are skipped.
    async fn pin_mutually(&self, index: usize) -> Result<()> {
        for other in (0..self.plan.nodes.len()).filter(|other| *other != index) {
            for (at, peer) in [(index, other), (other, index)] {
                let is_wanted = self.plan.is_member(peer) && !self.state().pinned.contains(&(at, peer));
                if !is_wanted || !self.node(at).is_up() || self.node(peer).start_count() == 0 {
                    continue;
                }
                let Ok(admin) = self.admin_session(at) else { continue };
                match self.cluster.pin_peer(at, &admin, peer).await {
                    Ok(()) => {
                        self.state().pinned.insert((at, peer));
                    }
                    // The other node may be frozen, or waiting for its peers. It gets this pin when it starts again.
                    Err(_) if at == other => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Ends all faults. Nodes that do not heal stay isolated permanently.
    pub(super) async fn heal(self: &Arc<Self>) -> Result<String> {
        self.cancel_timers();
        let survivors = self.converging_members();
        if let Some(network) = self.cluster.network() {
            let nodes = self.plan.nodes.len();
            network.clear_random_faults();
            network.update_faults(|faults| {
                *faults = LiveLinkFaults::default();
                let gone = (0..nodes).filter(|index| !self.plan.is_in_healed_set(*index));
                gone.for_each(|index| faults.cut.add(&isolate(index, nodes)));
            });
        }
        for index in (0..self.plan.nodes.len()).filter(|index| !self.plan.is_member(*index)) {
            if self.node(index).is_up() {
                self.node(index).kill().await?;
            }
        }
        let mut started = 0;
        for index in &survivors {
            self.heal_disk(*index).await?;
            let was_down = self.node(*index).launch(ClockTrust::Judged).await?;
            if !was_down {
                self.node(*index).resume().await?;
            }
            started += usize::from(was_down);
        }
        for index in &survivors {
            self.finish_start(*index, Duration::from_millis(self.plan.settle_ms()).max(READY_TIMEOUT)).await?;
        }
        Ok(match started {
            0 => "ready".into(),
            some => format!("ready, {some} restarted"),
        })
    }

    /// The indices of the members that must agree at the end: those that the plan heals, and that ran at least once.
    pub(super) fn converging_members(&self) -> Vec<usize> {
        let survives = |index: &usize| {
            self.plan.is_in_healed_set(*index) && self.plan.is_member(*index) && self.node(*index).start_count() > 0
        };
        (0..self.plan.nodes.len()).filter(survives).collect()
    }

    /// Ends the faults of a node's disk: it is no longer slow or full.
    pub(super) async fn heal_disk(&self, index: usize) -> Result<()> {
        let slow = self.state().slow.remove(&index);
        if let Some(slow) = slow {
            slow.end().await;
        }
        if self.state().full.remove(&index) {
            disk::end_full_disk(&self.node(index).database())?;
        }
        Ok(())
    }

    /// Runs `action` as a background task, which `cancel_timers` can cancel.
    pub(super) fn spawn<F>(self: &Arc<Self>, action: impl FnOnce(Arc<LiveContext>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let task = action(self.clone());
        self.timers.lock().unwrap_or_else(PoisonError::into_inner).spawn(task);
    }

    /// Cancels everything that is to happen later in the background.
    pub(super) fn cancel_timers(&self) {
        self.timers.lock().unwrap_or_else(PoisonError::into_inner).abort_all();
    }

    pub(super) fn state(&self) -> MutexGuard<'_, LiveState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn node(&self, index: usize) -> &LiveNode {
        &self.cluster.nodes()[index]
    }

    /// The network between the nodes, if the plan disturbs it.
    pub(super) fn network(&self) -> Option<&Arc<Network>> {
        self.cluster.network()
    }

    pub(super) fn resolve_nodes(&self, on: &NodeSelector) -> Result<Vec<usize>> {
        on.resolve(&self.plan.nodes).map_err(|name| anyhow!("there is no node {name}"))
    }

    pub(super) fn admin_session(&self, index: usize) -> Result<Session> {
        let state = self.state();
        let operator = state.operators.get(&index);
        let operator =
            operator.with_context(|| format!("no administrator has signed in on {}", self.plan.nodes[index]))?;
        Ok(operator.session.clone())
    }

    pub(super) fn client(&self, name: &str) -> Result<Client> {
        let client = self.state().names.client(name).cloned();
        client.with_context(|| format!("the client {name} was never created"))
    }

    pub(super) fn token(&self, name: &str) -> Result<IssuedCredential> {
        let token = self.state().names.tokens.get(name).cloned();
        token.with_context(|| format!("the token {name} was never issued"))
    }

    pub(super) fn session(&self, name: &str) -> Result<Session> {
        let session = self.state().names.sessions.get(name).cloned();
        session.with_context(|| format!("the session {name} was never started"))
    }

    /// The path of a node's backup with this name.
    pub(super) fn backup_path(&self, index: usize, name: &str) -> PathBuf {
        let backups = (0..).zip(self.plan.steps()).filter_map(|(at, step)| match &step.verb {
            StepAction::Backup(backup) if backup.backup == name => Some(at),
            _ => None,
        });
        // A name in a plan may contain any characters. So the file is named after the index of the first step that
        // makes this backup.
        let at: usize = backups.min().unwrap_or(usize::MAX);
        self.cluster.dir().join(format!("{}.backup-{at}", self.plan.nodes[index]))
    }
}
