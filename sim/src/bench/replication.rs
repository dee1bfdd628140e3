//! Benchmarks a three-node cluster: replication latency, frame sizes, idle traffic and memory usage.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::figure::{Figure, Goal};
use super::run_concurrently;
use crate::client::api::{Api, GossipStats, Session};
use crate::modes::live::cluster::{PASSWORD, USER};
use crate::modes::live::{Cluster, proc};
use crate::numbers::quantile;
use crate::plan::action::Auth;

/// The bench fails if a change takes longer than this.
pub(super) const REPLICATION_TIMEOUT: Duration = Duration::from_secs(40);
/// Time between two requests that ask a node for the change.
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// Time between two changes, so that gossip pushes each one by itself.
const CHANGE_INTERVAL: Duration = Duration::from_millis(30);
/// Time until a converged cluster is idle. When the cells agree, nodes still have to announce the wrapping keys that
/// they fetched.
const IDLE_DELAY: Duration = Duration::from_secs(8);
/// Logins on each node before its memory is read.
const LOGINS: usize = 4;

/// Waits until all nodes report the same digest.
pub(super) async fn await_convergence(cluster: &Cluster, admins: &[Session], within: Duration) -> Result<()> {
    let begin = Instant::now();
    while begin.elapsed() < within {
        let digests: Vec<_> =
            fetch_gossip_stats(cluster, admins).await?.into_iter().map(|gossip| gossip.digest).collect();
        if digests.iter().all(|digest| digest.is_some() && *digest == digests[0]) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    bail!("the nodes did not converge within {} s", within.as_secs())
}

/// Measures how long changes take to the other nodes, and what they cost.
pub(super) async fn measure_changes(cluster: &Cluster, admins: &[Session], count: usize) -> Result<Vec<Figure>> {
    let before = fetch_gossip_stats(cluster, admins).await?;
    let latencies_us = measure_latencies(cluster, admins, count).await?;
    await_convergence(cluster, admins, REPLICATION_TIMEOUT).await?;
    let after = fetch_gossip_stats(cluster, admins).await?;
    let sum = |gossip: &[GossipStats], field: fn(&GossipStats) -> u64| gossip.iter().map(field).sum::<u64>();
    let bytes = (sum(&after, |gossip| gossip.bytes_out) - sum(&before, |gossip| gossip.bytes_out)) as f64;
    let frames = (sum(&after, |gossip| gossip.frames_out) - sum(&before, |gossip| gossip.frames_out)) as f64;
    let ms = |share| f64::from(quantile(&latencies_us, share).unwrap_or_default()) / 1000.0;
    Ok(vec![
        Figure::new("change.visible_everywhere.p50", ms(0.5), "ms"),
        Figure::new("change.visible_everywhere.p99", ms(0.99), "ms").with_goal(Goal::AtMost(100.0)),
        Figure::new("change.visible_everywhere.max", ms(1.0), "ms"),
        Figure::new("change.frame_bytes", bytes / frames.max(1.0), "B").with_goal(Goal::AtMost(2400.0)),
        Figure::new("change.frames", frames / count as f64, "1"),
        Figure::new("change.bytes", bytes / count as f64, "B"),
    ])
}

/// Creates clients on all nodes in turn. Each time, in microseconds, is counted from the request until all other nodes
/// return the client.
pub(super) async fn measure_latencies(cluster: &Cluster, admins: &[Session], count: usize) -> Result<Vec<u32>> {
    let mut latencies_us = Vec::with_capacity(count);
    for turn in 0..count {
        let at = turn % cluster.nodes().len();
        let begin = Instant::now();
        let api = &cluster.nodes()[at].api;
        let client = api.create_client(&admins[at], &format!("bench {turn}"), Auth::ClientSecretPost, "").await?;
        let others = (0..cluster.nodes().len()).filter(|other| *other != at);
        let seen = run_concurrently(cluster.nodes().len(), others, |other| {
            time_until_visible(cluster.nodes()[other].api.clone(), admins[other].clone(), client.id.clone(), begin)
        });
        let slowest = seen.await?.into_iter().max().unwrap_or_default();
        latencies_us.push(u32::try_from(slowest.as_micros())?);
        tokio::time::sleep(CHANGE_INTERVAL).await;
    }
    latencies_us.sort_unstable();
    Ok(latencies_us)
}

/// Measures what a converged cluster sends and receives while nobody uses it, and the memory of its nodes.
pub(super) async fn measure_idle(cluster: &Cluster, admins: &[Session], duration: Duration) -> Result<Vec<Figure>> {
    for node in cluster.nodes() {
        for _ in 0..LOGINS {
            node.api.login(USER, PASSWORD).await?;
        }
    }
    tokio::time::sleep(IDLE_DELAY).await;
    let before = fetch_gossip_stats(cluster, admins).await?;
    let begin = Instant::now();
    tokio::time::sleep(duration).await;
    let elapsed = begin.elapsed().as_secs_f64();
    let after = fetch_gossip_stats(cluster, admins).await?;
    let per_s: Vec<f64> = after
        .iter()
        .zip(&before)
        .map(|(after, before)| {
            ((after.bytes_in + after.bytes_out) - (before.bytes_in + before.bytes_out)) as f64 / elapsed
        })
        .collect();
    let skips: u64 = after.iter().zip(&before).map(|(after, before)| after.skips - before.skips).sum();
    let rounds: u64 = after.iter().zip(&before).map(|(after, before)| after.rounds - before.rounds).sum();
    let mut resident: u64 = 0;
    for node in cluster.nodes() {
        let pid = node.pid().await?;
        resident = resident.max(proc::resident_bytes(pid).context("cannot read the node's memory usage")?);
    }
    Ok(vec![
        Figure::new("idle.frame_bytes_per_node", max_value(&per_s), "B/s").with_goal(Goal::AtMost(400.0)),
        Figure::new("idle.skip_rate", skips as f64 / (skips + rounds).max(1) as f64, "1"),
        Figure::new("idle.resident", resident as f64 / (1 << 20) as f64, "MiB").with_goal(Goal::AtMost(40.0)),
    ])
}

fn max_value(values: &[f64]) -> f64 {
    values.iter().copied().fold(0.0, f64::max)
}

async fn fetch_gossip_stats(cluster: &Cluster, admins: &[Session]) -> Result<Vec<GossipStats>> {
    let mut all = Vec::with_capacity(admins.len());
    for (node, admin) in cluster.nodes().iter().zip(admins) {
        all.push(GossipStats::from_json(&node.api.stats(admin).await?));
    }
    Ok(all)
}

/// The time from `begin` until this node returned the client.
async fn time_until_visible(api: Api, admin: Session, id: String, begin: Instant) -> Result<Duration> {
    while begin.elapsed() < REPLICATION_TIMEOUT {
        if api.client(&admin, &id).await?.is_some() {
            return Ok(begin.elapsed());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    bail!("a client is not visible after {} s", REPLICATION_TIMEOUT.as_secs())
}
