//! Asks peers for their readiness, which gossip does not carry. Peers are probed only while a page shows the status of
//! each node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use symbolon_api::readiness::{Condition, Readiness};
use symbolon_base::cluster::members::PeerQueryError;
use symbolon_base::runtime::task;
use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::gossip::PeerStats;
use symbolon_core::time::{Tick, Wall};
use symbolon_http::app::App;
use symbolon_http::ops::readiness_query::{KIND, NodeReport};
use tokio::task::JoinHandle;

use super::lock;
use crate::cluster::ClusterMonitor;

/// The minimum time between two probes of one peer.
const INTERVAL_MS: u64 = 2_000;
/// A probe fails if the peer has not responded after this time.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How long a reported readiness is shown.
const RESULT_TTL_MS: u64 = 10_000;
/// How long a page waits for probes before it is rendered without their results.
const PAGE_TIMEOUT: Duration = Duration::from_millis(200);

/// The latest probe of each peer.
#[derive(Default)]
pub(super) struct Probes(BTreeMap<NodeId, Probe>);

#[derive(Default)]
struct Probe {
    started: Option<Tick>,
    is_running: bool,
    outcome: Option<ProbeOutcome>,
    last_backup: Option<Wall>,
}

enum ProbeOutcome {
    Reported {
        readiness: Readiness,
        at: Tick,
    },
    /// The peer did not respond. `last_exchange` is the time of its last gossip message before the probe.
    Failed {
        last_exchange: Option<Wall>,
    },
}

impl Probes {
    /// The readiness that a peer reported recently.
    pub(super) fn readiness(&self, node: NodeId, now: Tick) -> Option<&Readiness> {
        match self.0.get(&node)?.outcome.as_ref()? {
            ProbeOutcome::Reported { readiness, at } => (now.0 < at.0 + RESULT_TTL_MS).then_some(readiness),
            ProbeOutcome::Failed { .. } => None,
        }
    }

    /// The time of the last backup of each peer that reported one in its latest probe.
    pub(super) fn backups(&self) -> impl Iterator<Item = (Wall, NodeId)> {
        self.0.iter().filter_map(|(node, probe)| Some((probe.last_backup?, *node)))
    }

    /// Whether the latest probe failed, and the peer has sent nothing since.
    pub(super) fn has_failed(&self, node: NodeId, peer: &PeerStats) -> bool {
        let outcome = self.0.get(&node).and_then(|probe| probe.outcome.as_ref());
        matches!(outcome, Some(ProbeOutcome::Failed { last_exchange }) if *last_exchange == peer.last_exchange)
    }
}

/// Starts the probes that are due, in the background.
pub(super) fn refresh(app: &Arc<App>) -> Vec<JoinHandle<()>> {
    let (members, now) = (app.members.other_members(), app.clock.now().tick);
    let peers: BTreeMap<NodeId, Option<Wall>> = {
        let history = lock(&app.component::<ClusterMonitor>().history);
        let nodes = history.latest.iter().flat_map(|sample| &sample.nodes).filter(|node| members.contains(&node.id));
        nodes.filter_map(|node| Some((node.id, node.peer.as_ref()?.last_exchange))).collect()
    };
    let mut probes = lock(&app.component::<ClusterMonitor>().probes);
    probes.0.retain(|node, _| peers.contains_key(node));
    let mut started = Vec::new();
    for (node, last_exchange) in peers {
        let probe = probes.0.entry(node).or_default();
        if !probe.is_running && probe.started.is_none_or(|at| now.0 >= at.0 + INTERVAL_MS) {
            (probe.started, probe.is_running) = (Some(now), true);
            started.push(task::spawn(probe_peer(app.clone(), node, last_exchange)));
        }
    }
    started
}

/// Probes the peers for a page, and takes a sample with the results that arrive in time.
pub(super) async fn refresh_and_wait(app: &Arc<App>) {
    let started = refresh(app);
    if started.is_empty() {
        return;
    }
    let finished = async {
        for probe in started {
            probe.await.ok();
        }
    };
    tokio::time::timeout(PAGE_TIMEOUT, finished).await.ok();
    super::sample_cluster(app).await;
}

async fn probe_peer(app: Arc<App>, node: NodeId, last_exchange: Option<Wall>) {
    let reported = |readiness| ProbeOutcome::Reported { readiness, at: app.clock.now().tick };
    let mut last_backup = None;
    let outcome = match tokio::time::timeout(TIMEOUT, app.members.send_query(node, KIND, &[])).await {
        Ok(Ok(response)) => serde_json::from_slice(&response).ok().map(|report: NodeReport| {
            last_backup = report.last_backup_ms.map(Wall);
            reported(report.readiness)
        }),
        Ok(Err(error)) if error.is_rejection(Reject::Unavailable) => {
            Some(reported(catching_up_readiness(&app, node)))
        }
        // A busy or refusing peer is reachable, so its readiness is unknown and the probe has not failed.
        Ok(Err(error)) if error.is_rejection(Reject::Busy) => None,
        Ok(Err(PeerQueryError::Refused(_))) => None,
        Ok(Err(PeerQueryError::Lost(_))) | Err(_) => Some(ProbeOutcome::Failed { last_exchange }),
    };
    if let Some(probe) = lock(&app.component::<ClusterMonitor>().probes).0.get_mut(&node) {
        (probe.is_running, probe.outcome, probe.last_backup) = (false, outcome, last_backup);
    }
}

/// The readiness of a peer that rejects all queries, which it does until it has caught up.
fn catching_up_readiness(app: &App, node: NodeId) -> Readiness {
    let is_unconfirmed = app.handle.view().nodes.get(&node).is_some_and(|record| record.unconfirmed.is_some());
    let name = if is_unconfirmed { "unconfirmed" } else { "catching_up" };
    let detail = "this node serves no requests until it has received the current data from its peers";
    let reasons = vec![Condition { name: name.to_owned(), detail: detail.to_owned() }];
    Readiness { ready: false, reasons, alarms: Vec::new(), version: String::new() }
}
