//! The state that all acts of a live run share: the nodes, what the names of the plan stand for, the administrators of
//! the nodes, and the timers that end faults. It begins no act.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use tokio::task::JoinSet;

use symbolon_engine::faults::isolate;

use super::api::{Client, Session};
use super::cluster::{Cluster, LiveNode, PASSWORD};
use super::config::OPERATOR;
use super::disk::{self, Slowdown};
use super::expect::agreement;
use super::network::{Faults, Network};
use super::node::{ClockTrust, READY_WITHIN};
use super::traffic::NodeTraffic;
use crate::plan::{On, Plan, Span, Start, Verb};
use crate::worlds::{Issued, Names};

/// How long a node may take to start. If its peers are away, it may have to wait for them as long as the run lasts.
const PATIENCE: Duration = Duration::from_secs(3600);

pub(super) struct LiveStage {
    pub plan: Plan,
    pub cluster: Cluster,
    pub short: bool,
    state: Mutex<State>,
    timers: Mutex<JoinSet<()>>,
}

#[derive(Default)]
pub(super) struct State {
    pub names: Names,
    /// The results of traffic, by node.
    pub traffic: Vec<NodeTraffic>,
    /// For each node, the last administrator who logged in there.
    pub operators: BTreeMap<usize, Operator>,
    /// The pairs `(node, peer)` for which the world has already pinned `peer` on `node`.
    pinned: BTreeSet<(usize, usize)>,
    /// Nodes whose database was replaced since their administrator logged in.
    pub replaced: BTreeSet<usize>,
    pub slow: BTreeMap<usize, Slowdown>,
    pub full: BTreeSet<usize>,
}

/// An administrator of a node, with the password for another login.
#[derive(Clone)]
pub(super) struct Operator {
    pub user: String,
    pub password: String,
    pub session: Session,
}

impl LiveStage {
    pub(super) fn new(plan: Plan, cluster: Cluster, short: bool) -> LiveStage {
        let traffic = vec![NodeTraffic::default(); plan.nodes.len()];
        let state = Mutex::new(State { traffic, ..State::default() });
        LiveStage { plan, cluster, short, state, timers: Mutex::default() }
    }

    /// Starts the nodes that are not absent, joins them to a cluster if the plan begins with one, and lets the weather
    /// begin.
    pub(super) async fn open(&self) -> Result<String> {
        let all = 0..self.plan.nodes.len();
        let there: Vec<usize> = all.filter(|place| !self.plan.absent.contains(&self.plan.nodes[*place])).collect();
        self.cluster.start_some(&there).await?;
        let mut saw = format!("ready on 127.0.0.1:{}, one P-256 certificate", self.ports(&there));
        if self.plan.start == Start::Cluster {
            for place in &there {
                self.log_in_anew(*place).await?;
            }
            for place in &there {
                self.pin_for(*place).await?;
            }
            let members: Vec<_> = there.into_iter().filter(|place| self.plan.invites(*place)).collect();
            if members.len() > 1 {
                let names = members.iter().map(|place| self.plan.nodes[*place].clone()).collect();
                let agreement = agreement(On::Many(names), Span(READY_WITHIN));
                self.expect(&agreement).await.context("the nodes did not form a cluster")?;
                saw += ", all peers pinned, digests match";
            }
        }
        if let Some(network) = self.cluster.network() {
            network.blow(self.plan.weather);
        }
        Ok(saw)
    }

    fn ports(&self, places: &[usize]) -> String {
        places.iter().map(|place| self.node(*place).port.to_string()).collect::<Vec<_>>().join(" ")
    }

    /// Starts a node, and waits until it is ready and has an administrator again. Returns false if it was running.
    pub(super) async fn start(&self, place: usize, clock: ClockTrust, within: Duration) -> Result<bool> {
        if !self.node(place).launch(clock).await? {
            return Ok(false);
        }
        self.started(place, within).await.map(|()| true)
    }

    async fn started(&self, place: usize, within: Duration) -> Result<()> {
        self.node(place).wait_ready(within).await?;
        self.cluster.introduce(place).await?;
        let is_known = self.state().operators.contains_key(&place);
        let is_new = self.state().replaced.remove(&place) || !is_known;
        if is_new && (is_known || self.plan.start == Start::Cluster) {
            self.log_in_anew(place).await?;
        }
        if self.plan.start == Start::Cluster {
            self.pin_for(place).await?;
        }
        Ok(())
    }

    /// Starts a node in the background. If it does not come up, that is noticed at the heal at the latest.
    pub(super) fn start_beside(self: &Arc<Self>, place: usize) {
        self.beside(|stage| async move {
            let _ = stage.start(place, ClockTrust::Judged, PATIENCE).await;
        });
    }

    /// Logs in at a node as its last administrator, or as the world's own operator if there was none.
    pub(super) async fn log_in_anew(&self, place: usize) -> Result<()> {
        let former = self.state().operators.get(&place).map(|of| (of.user.clone(), of.password.clone()));
        let (user, password) = former.unwrap_or_else(|| (OPERATOR.into(), PASSWORD.into()));
        let session = self.node(place).api.login(&user, &password).await?;
        self.state().operators.insert(place, Operator { user, password, session });
        Ok(())
    }

    /// Forgets the admin sessions of a user whose sessions were ended. If the plan begins with a cluster, the world's
    /// own operator logs in instead on the running nodes.
    pub(super) async fn relieve(&self, user: &str) -> Result<()> {
        let of_user = |(place, of): (&usize, &Operator)| (of.user == user).then_some(*place);
        let places: Vec<usize> = self.state().operators.iter().filter_map(of_user).collect();
        for place in places {
            self.state().operators.remove(&place);
            if self.plan.start == Start::Cluster && self.node(place).is_up() {
                self.log_in_anew(place).await?;
            }
        }
        Ok(())
    }

    /// Pins the other members on this node, and this node on the others. Pins that exist already, and pins on nodes
    /// that are down, are skipped.
    async fn pin_for(&self, place: usize) -> Result<()> {
        for other in (0..self.plan.nodes.len()).filter(|other| *other != place) {
            for (at, whom) in [(place, other), (other, place)] {
                let is_wanted = self.plan.invites(whom) && !self.state().pinned.contains(&(at, whom));
                if !is_wanted || !self.node(at).is_up() || self.node(whom).lives() == 0 {
                    continue;
                }
                let Ok(admin) = self.operator(at) else { continue };
                match self.cluster.pin(at, &admin, whom).await {
                    Ok(()) => {
                        self.state().pinned.insert((at, whom));
                    }
                    // The other node may be frozen, or waiting for its peers. It gets this pin when it starts again.
                    Err(_) if at == other => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Ends all faults. Nodes that do not heal are cut off for ever.
    pub(super) async fn heal(self: &Arc<Self>) -> Result<String> {
        self.forget_timers();
        let standing = self.standing();
        if let Some(network) = self.cluster.network() {
            let nodes = self.plan.nodes.len();
            network.calm();
            network.change(|faults| {
                *faults = Faults::default();
                let gone = (0..nodes).filter(|place| !self.plan.heals(*place));
                gone.for_each(|place| faults.cut.add(&isolate(place, nodes)));
            });
        }
        for place in (0..self.plan.nodes.len()).filter(|place| !self.plan.invites(*place)) {
            if self.node(place).is_up() {
                self.node(place).kill().await?;
            }
        }
        let mut started = 0;
        for place in &standing {
            self.mend_disk(*place).await?;
            let was_down = self.node(*place).launch(ClockTrust::Judged).await?;
            if !was_down {
                self.node(*place).resume().await?;
            }
            started += usize::from(was_down);
        }
        for place in &standing {
            self.started(*place, Duration::from_millis(self.plan.settle_ms()).max(READY_WITHIN)).await?;
        }
        Ok(match started {
            0 => "ready".into(),
            some => format!("ready, {some} restarted"),
        })
    }

    /// The indices of the members that must agree at the end: those that the plan heals, and that ran at least once.
    pub(super) fn standing(&self) -> Vec<usize> {
        let stands =
            |place: &usize| self.plan.heals(*place) && self.plan.invites(*place) && self.node(*place).lives() > 0;
        (0..self.plan.nodes.len()).filter(stands).collect()
    }

    /// Ends the faults of a node's disk: it is no longer slow or full.
    pub(super) async fn mend_disk(&self, place: usize) -> Result<()> {
        let slow = self.state().slow.remove(&place);
        if let Some(slow) = slow {
            slow.end().await;
        }
        if self.state().full.remove(&place) {
            disk::drain(&self.node(place).database())?;
        }
        Ok(())
    }

    /// Runs `action` as a background task, which `forget_timers` can cancel.
    pub(super) fn beside<F>(self: &Arc<Self>, action: impl FnOnce(Arc<LiveStage>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let task = action(self.clone());
        self.timers.lock().unwrap_or_else(PoisonError::into_inner).spawn(task);
    }

    /// Cancels everything that is to happen later in the background.
    pub(super) fn forget_timers(&self) {
        self.timers.lock().unwrap_or_else(PoisonError::into_inner).abort_all();
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn node(&self, place: usize) -> &LiveNode {
        &self.cluster.nodes()[place]
    }

    /// The network between the nodes, if the plan disturbs it.
    pub(super) fn network(&self) -> Option<&Arc<Network>> {
        self.cluster.network()
    }

    pub(super) fn resolve(&self, on: &On) -> Result<Vec<usize>> {
        on.resolve(&self.plan.nodes).map_err(|name| anyhow!("there is no node {name}"))
    }

    pub(super) fn operator(&self, place: usize) -> Result<Session> {
        let state = self.state();
        let operator = state.operators.get(&place);
        let operator =
            operator.with_context(|| format!("no administrator has signed in on {}", self.plan.nodes[place]))?;
        Ok(operator.session.clone())
    }

    pub(super) fn client(&self, name: &str) -> Result<Client> {
        let client = self.state().names.client(name).cloned();
        client.with_context(|| format!("the client {name} was never created"))
    }

    pub(super) fn token(&self, name: &str) -> Result<Issued> {
        let token = self.state().names.tokens.get(name).cloned();
        token.with_context(|| format!("the token {name} was never issued"))
    }

    pub(super) fn session(&self, name: &str) -> Result<Session> {
        let session = self.state().names.sessions.get(name).cloned();
        session.with_context(|| format!("the session {name} was never started"))
    }

    /// The path of a node's backup with this name.
    pub(super) fn copy(&self, place: usize, name: &str) -> PathBuf {
        let backups = (0..).zip(self.plan.steps()).filter_map(|(at, step)| match &step.verb {
            Verb::Backup(backup) if backup.backup == name => Some(at),
            _ => None,
        });
        // A name in a plan may contain any characters. So the file is named after the index of the first step that
        // makes this backup.
        let at: usize = backups.min().unwrap_or(usize::MAX);
        self.cluster.dir().join(format!("{}.backup-{at}", self.plan.nodes[place]))
    }
}
