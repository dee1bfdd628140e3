//! Measures the cost of active grants: the memory of both nodes, the gossip between them, and refresh latency. The
//! app is a public client, so its refresh tokens are single-use and every node stores each grant's rotation state.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::figure::Figure;
use super::population::{self, login_name};
use super::{BenchConfig, consenting_request, replication, run_concurrently};
use crate::client::api::{Api, Client, GossipStats, Session};
use crate::client::{CallResult, redemption_form, refresh_form};
use crate::modes::live::cluster::PASSWORD;
use crate::modes::live::{Cluster, ClusterLayout, proc};
use crate::numbers::quantile;
use crate::plan::action::{Auth, CreateClient};
use crate::report::print_note;

/// The number of users who sign in to the app. Many are needed because each user's codes and refresh tokens may be
/// used only 16,384 times a day.
const USER_COUNT: usize = 128;
/// The number of concurrent users while refreshes are timed. It is small so that requests do not queue.
const TIMED_USERS: usize = 2;
/// The pause between the refreshes that look for a stall.
const PROBE_INTERVAL: Duration = Duration::from_millis(5);
/// The second node must hold all grants within this time.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(120);

/// A signed-in user, and the app's latest refresh token for that user.
pub(super) struct GrantClient {
    api: Api,
    client: Arc<Client>,
    session: Session,
    refresh_token: String,
}

/// Measures two nodes at each of these numbers of open grants.
pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let layout = ClusterLayout { tls: false, ..ClusterLayout::with_nodes(2) };
    let mut cluster = Cluster::create_files(&layout).await?;
    cluster.start().await?;
    let admins = cluster.bootstrap().await?;
    population::add_users(&cluster, USER_COUNT as u64).await?;
    let mut users = sign_in(&cluster.nodes()[0].api, &admins[0], USER_COUNT).await?;
    replication::await_convergence(&cluster, &admins, REPLICATION_TIMEOUT).await?;
    let (mut figures, mut open) = (Vec::new(), 0);
    for wanted in config.grants {
        print_note(&format!("measuring {wanted} active grants …"));
        let before = GossipStats::from_json(&cluster.nodes()[0].api.stats(&admins[0]).await?);
        let (begin, added) = (Instant::now(), wanted - open);
        users = run_concurrently(USER_COUNT, users, |user| user.open_grants(added / USER_COUNT)).await?;
        let opened_per_s = added as f64 / begin.elapsed().as_secs_f64();
        open = *wanted;
        wait_for_grants(&cluster, &admins).await?;
        let after = GossipStats::from_json(&cluster.nodes()[0].api.stats(&admins[0]).await?);
        let bytes = (after.bytes_out - before.bytes_out) as f64 / added as f64;
        let until = Instant::now() + config.slice;
        let timed = users.split_off(USER_COUNT - TIMED_USERS);
        let (timed, latencies_us): (Vec<_>, Vec<_>) =
            run_concurrently(TIMED_USERS, timed, |user| user.refresh_until(until)).await?.into_iter().unzip();
        users.extend(timed);
        let mut latencies_us = latencies_us.concat();
        latencies_us.sort_unstable();
        let name = |figure: &str| format!("grants.{wanted}.{figure}");
        let ms = |share| f64::from(quantile(&latencies_us, share).unwrap_or_default()) / 1000.0;
        for (node, which) in cluster.nodes().iter().zip(["resident", "resident_elsewhere"]) {
            let resident = proc::resident_bytes(node.pid().await?).context("cannot read the node's memory usage")?;
            figures.push(Figure::new(name(which), resident as f64 / f64::from(1 << 20), "MiB"));
        }
        figures.extend([
            Figure::new(name("gossip"), bytes, "B"),
            Figure::new(name("refresh.p50"), ms(0.5), "ms"),
            Figure::new(name("refresh.p99"), ms(0.99), "ms"),
            Figure::new(name("opened"), opened_per_s, "1/s"),
        ]);
    }
    cluster.stop_all().await?;
    Ok(figures)
}

/// Creates the app, and signs in this many users.
pub(super) async fn sign_in(api: &Api, admin: &Session, count: usize) -> Result<Vec<GrantClient>> {
    let app = CreateClient { client: "bench".into(), auth: Auth::None, ..CreateClient::default() };
    let client = Arc::new(api.create(admin, &app).await?);
    let mut users = Vec::with_capacity(count);
    for number in 0..count {
        let session = api.login(&login_name(number as u64), PASSWORD).await?;
        users.push(GrantClient { api: api.clone(), client: client.clone(), session, refresh_token: String::new() });
    }
    Ok(users)
}

/// Waits until both nodes report the same number of entries in which they store grants.
async fn wait_for_grants(cluster: &Cluster, admins: &[Session]) -> Result<()> {
    let begin = Instant::now();
    while begin.elapsed() < REPLICATION_TIMEOUT {
        let mut known = Vec::new();
        for (node, admin) in cluster.nodes().iter().zip(admins) {
            known.push(
                node.api.stats(admin).await?["counts"]["revoked"]
                    .as_u64()
                    .context("the response contains no revocation count")?,
            );
        }
        if known.iter().all(|count| *count == known[0]) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    bail!("not all grants were replicated to the second node")
}

impl GrantClient {
    /// Opens this many grants, each as if the app were on another device, and refreshes the tokens of each grant once.
    pub(super) async fn open_grants(mut self, count: usize) -> Result<GrantClient> {
        for _ in 0..count {
            let code = self.api.authorize(&self.client, &self.session, &consenting_request()).await?;
            self.refresh_token = self.request_tokens(redemption_form(&code)).await?;
            self.refresh_token = self.request_tokens(refresh_form(&self.refresh_token)).await?;
        }
        Ok(self)
    }

    async fn refresh_until(mut self, until: Instant) -> Result<(GrantClient, Vec<u32>)> {
        let mut latencies_us = Vec::new();
        while Instant::now() < until {
            let begin = Instant::now();
            self.refresh_token = self.request_tokens(refresh_form(&self.refresh_token)).await?;
            latencies_us.push(u32::try_from(begin.elapsed().as_micros())?);
        }
        Ok((self, latencies_us))
    }

    /// Refreshes repeatedly while `operation` runs, and returns the longest response time.
    pub(super) async fn measure_longest_refresh<T>(
        &mut self,
        operation: impl Future<Output = Result<T>>,
    ) -> Result<Duration> {
        let is_done = Cell::new(false);
        let probe = async {
            let mut longest = Duration::ZERO;
            while !is_done.get() {
                let begin = Instant::now();
                self.refresh_token = self.request_tokens(refresh_form(&self.refresh_token)).await?;
                longest = longest.max(begin.elapsed());
                tokio::time::sleep(PROBE_INTERVAL).await;
            }
            anyhow::Ok(longest)
        };
        let (longest, ()) = tokio::try_join!(probe, async { operation.await.map(|_| is_done.set(true)) })?;
        Ok(longest)
    }

    /// Sends this token request, and returns the new refresh token.
    async fn request_tokens(&self, form: Vec<(&str, &str)>) -> Result<String> {
        match self.api.request_user_tokens(&self.client, form).await? {
            CallResult::Tokens { refresh: Some(refresh), .. } => Ok(refresh),
            other => bail!("expected a new refresh token for a public client, but received {other:?}"),
        }
    }
}
