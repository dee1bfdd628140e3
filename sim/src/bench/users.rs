//! Measures how cost grows with the number of users: the memory of a node, how long it takes to start, how fast it issues tokens, and how
//! long a change takes to another node.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::figure::{Figure, Goal};
use super::tokens::{LoadTotals, node_target};
use super::{BenchConfig, replication, run_concurrently};
use crate::modes::live::{Cluster, ClusterLayout, proc};
use crate::numbers::quantile;
use crate::report::print_note;

const CONCURRENCY: usize = 64;
/// Both nodes must hold all users within this time.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(600);
/// A precomputed password hash, because nobody signs in and hashing takes time.
pub(super) const PASSWORD_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$c3ltYm9sb24tbm9ib2R5$2a6nN3BqAv0JM6xWc1o3n0kkRkVqkfR9rgvPTu4JtCQ";

/// Measures two nodes at each of these numbers of users.
pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let layout = ClusterLayout { tls: false, ..ClusterLayout::with_nodes(2) };
    let mut cluster = Cluster::create_files(&layout).await?;
    cluster.start().await?;
    let mut admins = cluster.bootstrap().await?;
    let client = node_target(&cluster).await?;
    let (mut figures, mut known) = (Vec::new(), 0);
    for wanted in config.users {
        print_note(&format!("measuring {wanted} users …"));
        let begin = Instant::now();
        run_concurrently(CONCURRENCY, known..*wanted, |number| {
            let (api, admin) = (cluster.nodes()[0].api.clone(), admins[0].clone());
            async move { api.add_hashed_user(&admin, &format!("user{number}"), PASSWORD_HASH).await }
        })
        .await?;
        let added_per_s = (wanted - known) as f64 / begin.elapsed().as_secs_f64();
        known = *wanted;
        replication::await_convergence(&cluster, &admins, REPLICATION_TIMEOUT).await?;

        let node = &cluster.nodes()[0];
        node.stop().await?;
        let begin = Instant::now();
        cluster.restart(0).await?;
        let boot_s = begin.elapsed().as_secs_f64();
        let resident = proc::resident_bytes(node.pid().await?).context("cannot read the node's memory usage")?;
        admins = cluster.bootstrap().await?;
        replication::await_convergence(&cluster, &admins, REPLICATION_TIMEOUT).await?;

        let mut tokens = LoadTotals::default();
        let target = client.with_pid(node.pid().await?);
        tokens.measure_slice(&target, &target.token, config.slice).await?;
        tokens.latencies_us.sort_unstable();
        let p99_us = quantile(&tokens.latencies_us, 0.99).unwrap_or_default();
        let changes = replication::measure_latencies(&cluster, &admins, config.changes / 4).await?;
        let name = |figure: &str| format!("users.{wanted}.{figure}");
        let has_goals = *wanted == 1_000_000;
        let within = |figure: Figure, max| if has_goals { figure.with_goal(Goal::AtMost(max)) } else { figure };
        figures.extend([
            within(Figure::new(name("resident"), resident as f64 / f64::from(1 << 20), "MiB"), 1024.0),
            within(Figure::new(name("start"), boot_s, "s"), 5.0),
            Figure::new(name("token.p99"), f64::from(p99_us), "µs"),
            Figure::new(name("change.p99"), f64::from(quantile(&changes, 0.99).unwrap_or_default()) / 1000.0, "ms"),
            Figure::new(name("added"), added_per_s, "1/s"),
        ]);
    }
    cluster.stop_all().await?;
    Ok(figures)
}
