//! Helpers for live tests: clusters with fast gossip, and polling with a timeout.

#![allow(
    clippy::unwrap_used,
    dead_code,
    reason = "helpers of tests: what fails here fails the test, and no test uses all"
)]

#[path = "../../../core/tests/common/sample.rs"]
pub mod sample;
#[path = "../../../core/tests/common/skip.rs"]
pub mod skip;

use std::future::Future;
use std::time::{Duration, Instant};

use symbolon_sim::client::api::{Api, GossipStats as Counts, Session};
use symbolon_sim::modes::live::{Cluster, ClusterLayout};
use symbolon_sim::plan::{GossipSettings, Span};

/// A node asks a quiet peer this often in these tests.
pub const HEARTBEAT: Duration = Duration::from_secs(2);

/// Starts a cluster, and waits until its nodes have joined and hold the same state.
pub async fn cluster(nodes: usize, proxies: bool) -> (Cluster, Vec<Session>) {
    cluster_with_round_timeout(nodes, proxies, None).await
}

/// Like [`cluster`]. `None` selects the default round timeout.
pub async fn cluster_with_round_timeout(
    nodes: usize,
    proxies: bool,
    round_timeout: Option<Duration>,
) -> (Cluster, Vec<Session>) {
    let gossip = GossipSettings {
        round_timeout: round_timeout.map(Span),
        interval: Some(Span(Duration::from_millis(200))),
        heartbeat: Some(Span(HEARTBEAT)),
        ..GossipSettings::default()
    };
    let layout = ClusterLayout { gossip, proxies, ..ClusterLayout::with_nodes(nodes) };
    let mut cluster = Cluster::create_files(&layout).await.unwrap();
    cluster.start().await.unwrap();
    let admins = cluster.bootstrap().await.unwrap();
    await_converged(&cluster, &admins).await;
    (cluster, admins)
}

/// Waits until all nodes hold the same state.
pub async fn await_converged(cluster: &Cluster, admins: &[Session]) {
    poll_until(Duration::from_secs(10), "the nodes converge", async || {
        let mut digests = Vec::new();
        for (node, admin) in cluster.nodes().iter().zip(admins) {
            digests.push(Counts::from_json(&node.api.stats(admin).await.unwrap()).digest.unwrap());
        }
        digests.windows(2).all(|pair| pair[0] == pair[1])
    })
    .await;
}

/// Waits until the node has the client.
pub async fn await_client(api: &Api, admin: &Session, id: &str, limit: Duration) -> Duration {
    poll_until(limit, &format!("client {id} is visible"), async || api.client(admin, id).await.unwrap().is_some())
        .await
}

/// Polls until a condition holds, and returns how long that took.
pub async fn poll_until<F: Future<Output = bool>>(
    limit: Duration,
    what: &str,
    mut condition: impl FnMut() -> F,
) -> Duration {
    let begin = Instant::now();
    while !condition().await {
        assert!(begin.elapsed() < limit, "not after {limit:?}: {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    begin.elapsed()
}
