//! While this node has no trusted certificate, looks for a peer to which a load balancer can send clients instead.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use serde::Deserialize;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::members::PeerQueryClient;
use crate::pki::tls::{AcmeState, ServerTls};
use crate::runtime::shutdown::wait_for_stop;

/// The kind of the query for a member's readiness.
pub const READINESS_QUERY: &str = "readiness";
/// A peer that does not respond within this time counts as unreachable.
const TIMEOUT: Duration = Duration::from_secs(3);
const INTERVAL: Duration = Duration::from_secs(2);
/// A new member asks more often at first, so that it finds a peer before a load balancer sees it as ready.
const STARTUP_INTERVAL: Duration = Duration::from_millis(100);
const STARTUP_PERIOD: Duration = Duration::from_secs(5);

/// The relevant fields of the response.
#[derive(Deserialize)]
struct PeerReport {
    ready: bool,
    #[serde(default)]
    trusted_certificate: bool,
}

/// Keeps `AcmeStatus::substitute` current until the node stops.
pub async fn watch_peers(
    state: Arc<AcmeState>,
    serving: Arc<ArcSwap<ServerTls>>,
    members: Arc<PeerQueryClient>,
    mut stop: watch::Receiver<bool>,
) {
    let started = Instant::now();
    let work = async {
        loop {
            let is_trusted = serving.load().has_trusted_certificate(members.now());
            let substitute = if is_trusted { None } else { find_substitute_peer(&members).await };
            let is_starting = substitute.is_none() && started.elapsed() < STARTUP_PERIOD;
            state.status().substitute = substitute;
            sleep(if is_starting { STARTUP_INTERVAL } else { INTERVAL }).await;
        }
    };
    tokio::select! {
        biased;
        () = wait_for_stop(&mut stop) => {}
        () = work => {}
    }
}

/// The name of a reachable, ready peer with a trusted certificate.
async fn find_substitute_peer(members: &Arc<PeerQueryClient>) -> Option<String> {
    let ask = |peer| {
        let members = members.clone();
        async move {
            let response = timeout(TIMEOUT, members.send_query(peer, READINESS_QUERY, &[])).await.ok()?.ok()?;
            let report: PeerReport = serde_json::from_slice(&response).ok()?;
            (report.ready && report.trusted_certificate).then_some(peer)
        }
    };
    let mut queries: JoinSet<_> = members.other_members().into_iter().map(ask).collect();
    while let Some(outcome) = queries.join_next().await {
        if let Ok(Some(peer)) = outcome {
            // Aborting the other queries would close their connections.
            queries.detach_all();
            return Some(
                members.view().nodes.get(&peer).map_or_else(|| peer.to_string(), |node| node.name.to_string()),
            );
        }
    }
    None
}
