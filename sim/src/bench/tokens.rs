//! Measures how fast one node issues and introspects tokens over plain HTTP. Short periods of load (slices) alternate
//! between the node and minimal baseline handlers, so that noise on the machine affects both equally.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde_json::json;

use super::figure::{Figure, Goal};
use super::{BenchConfig, load};
use crate::client::api::{Api, Client, basic_auth_header};
use crate::modes::live::cluster::{PASSWORD, USER};
use crate::modes::live::dial::{TlsTrust, loopback_client};
use crate::modes::live::process::{Process, node_binary};
use crate::modes::live::{Cluster, ClusterLayout, PortSelection, proc};
use crate::numbers::quantile;
use crate::plan::action::Auth;

/// The bare handlers must answer within this time.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The database is locked for this long, which is less than the node waits for a lock.
const DATABASE_LOCK_TIME: Duration = Duration::from_secs(2);

/// A server under load, and the requests that it gets.
pub(super) struct LoadTarget {
    port: u16,
    pid: u32,
    pub(super) token: Vec<u8>,
    introspect: Vec<u8>,
}

/// The measurements of several slices with the same request on the same server.
#[derive(Default)]
pub(super) struct LoadTotals {
    pub(super) latencies_us: Vec<u32>,
    elapsed: Duration,
    cpu: Duration,
}

/// Measures the node and the bare handlers, and compares them.
pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let workers = std::thread::available_parallelism()?.get();
    let layout = ClusterLayout { tls: false, workers: Some(workers), ..ClusterLayout::with_nodes(1) };
    let mut cluster = Cluster::create_files(&layout).await?;
    cluster.start().await?;
    let ours = node_target(&cluster).await?;
    let log = cluster.dir().join("bare.log");
    let (process, bare) = start_baseline(workers, &log).await?;
    let mut figures = Vec::new();
    for (kind, cpu_goal) in [("token", Some(Goal::AtMost(1.2))), ("introspect", None)] {
        let (mut our_sum, mut bare_sum) = (LoadTotals::default(), LoadTotals::default());
        for turn in 0..config.slices * 2 {
            let (target, sum) =
                if turn % 4 == 0 || turn % 4 == 3 { (&bare, &mut bare_sum) } else { (&ours, &mut our_sum) };
            let request = if kind == "token" { &target.token } else { &target.introspect };
            sum.measure_slice(target, request, config.slice).await?;
        }
        figures.extend(compare_to_baseline(kind, our_sum, bare_sum, cpu_goal));
    }
    figures.push(measure_blocked_disk(&cluster, &ours, config).await?);
    let resident = proc::resident_bytes(ours.pid).context("cannot read the node's memory usage")?;
    figures.push(Figure::new("node.resident_after_load", resident as f64 / (1 << 20) as f64, "MiB"));
    process.stop().await?;
    cluster.stop_all().await?;
    Ok(figures)
}

/// Measures how many tokens are issued while the node cannot write: the bench holds the lock of its database, and a
/// change waits for it.
async fn measure_blocked_disk(cluster: &Cluster, target: &LoadTarget, config: &BenchConfig) -> Result<Figure> {
    let api = &cluster.nodes().first().context("the cluster has no nodes")?.api;
    let admin = api.login(USER, PASSWORD).await?;
    let (mut free, mut held) = (LoadTotals::default(), LoadTotals::default());
    let holder = rusqlite::Connection::open(cluster.nodes()[0].database())?;
    for turn in 0..2 {
        free.measure_slice(target, &target.token, config.slice.min(DATABASE_LOCK_TIME)).await?;
        holder.execute_batch("BEGIN IMMEDIATE")?;
        let (name, description) = (format!("late.{turn}"), json!({ "description": "waits for the disk" }));
        let mut change = Box::pin(api.put(&admin, "scopes", &name, &description));
        let slice = held.measure_slice(target, &target.token, config.slice.min(DATABASE_LOCK_TIME));
        tokio::select! {
            biased;
            done = &mut change => bail!("the disk was not blocked: {done:?}"),
            measured = slice => measured?,
        }
        holder.execute_batch("ROLLBACK")?;
        change.await?;
    }
    let rate = Figure::new("token.rate_while_disk_blocked", held.requests_per_s(), "1/s");
    Ok(rate.with_baseline("token.rate_while_disk_free", free.requests_per_s()).with_goal(Goal::AtLeast(0.8)))
}

/// The first node, with a client of its own.
pub(super) async fn node_target(cluster: &Cluster) -> Result<LoadTarget> {
    let node = cluster.nodes().first().context("the cluster has no nodes")?;
    let admin = node.api.login(USER, PASSWORD).await?;
    node.api.put(&admin, "scopes", "orders.read", &json!({ "description": "Read orders" })).await?;
    let client = node.api.create_client(&admin, "bench", Auth::ClientSecretBasic, "orders.read").await?;
    let pid = node.pid().await?;
    load_target(node.port, pid, &node.api, &client).await
}

async fn start_baseline(workers: usize, log: &std::path::Path) -> Result<(Process, LoadTarget)> {
    let (process, port) = launch_baseline(&[], Some(workers), log).await?;
    let target =
        load_target(port, process.pid(), &Api::new(loopback_client(port, TlsTrust::plain())), &baseline_client())
            .await?;
    Ok((process, target))
}

/// Starts the bare handlers with these options, and waits until they listen on the port that is returned.
pub(super) async fn launch_baseline(
    options: &[&str],
    workers: Option<usize>,
    log: &std::path::Path,
) -> Result<(Process, u16)> {
    let port = PortSelection::find_free_port()?;
    let number = port.to_string();
    let arguments = [&["--port", &number], options].concat();
    let process = Process::start(&baseline_binary()?, &arguments, workers, log)?;
    let begin = std::time::Instant::now();
    while tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_err() {
        if begin.elapsed() > STARTUP_TIMEOUT {
            anyhow::bail!("the bare handlers did not start:\n{}", crate::modes::live::process::log_tail(log));
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    Ok((process, port))
}

/// The baseline beside the node's executable, so that both are built with the same profile.
fn baseline_binary() -> Result<PathBuf> {
    let path = node_binary()?.with_file_name("symbolon-baseline");
    if !path.is_file() {
        bail!("{} is missing; build the package symbolon-baseline with the same profile as the node", path.display());
    }
    Ok(path)
}

/// A client of the bare handlers. Its id and its secret are as long as real ones.
pub(super) fn baseline_client() -> Client {
    let id = "00000000-0000-0000-0000-000000000000".to_owned();
    Client { id, secret: Some("0".repeat(43)), auth: Auth::ClientSecretBasic, audits: false, without_pkce: false }
}

/// Prepares the requests. All introspection requests carry the same token.
async fn load_target(port: u16, pid: u32, api: &Api, client: &Client) -> Result<LoadTarget> {
    let authorization = basic_auth_header(&client.id, client.secret.as_deref().unwrap_or_default());
    let token = api.request_client_token(client, None).await?;
    let introspect = load::encode_request(port, "/introspect", &authorization, &format!("token={token}"));
    let token =
        load::encode_request(port, "/token", &authorization, "grant_type=client_credentials&scope=orders.read");
    Ok(LoadTarget { port, pid, token, introspect })
}

impl LoadTarget {
    /// A server for which the caller has its own requests.
    pub(super) fn new(port: u16, pid: u32) -> LoadTarget {
        LoadTarget { port, pid, token: Vec::new(), introspect: Vec::new() }
    }
}

impl LoadTotals {
    pub(super) async fn measure_slice(
        &mut self,
        target: &LoadTarget,
        request: &[u8],
        duration: Duration,
    ) -> Result<()> {
        let cpu = || proc::cpu_time(target.pid).context("cannot read the server's CPU time");
        let before = cpu()?;
        let slice = load::run_slice(target.port, request.to_vec(), duration).await?;
        self.cpu += cpu()?.saturating_sub(before);
        self.elapsed += slice.elapsed;
        self.latencies_us.extend(slice.latencies_us);
        Ok(())
    }

    pub(super) fn requests_per_s(&self) -> f64 {
        self.latencies_us.len() as f64 / self.elapsed.as_secs_f64()
    }

    pub(super) fn cpu_us(&self) -> f64 {
        self.cpu.as_micros() as f64 / self.latencies_us.len().max(1) as f64
    }
}

fn compare_to_baseline(
    kind: &str,
    mut ours: LoadTotals,
    mut bare: LoadTotals,
    cpu_goal: Option<Goal>,
) -> Vec<Figure> {
    ours.latencies_us.sort_unstable();
    bare.latencies_us.sort_unstable();
    let against = |name: &str, ours: f64, bare: f64, unit| {
        Figure::new(format!("{kind}.{name}"), ours, unit).with_baseline(format!("bare.{kind}.{name}"), bare)
    };
    let at = |sum: &LoadTotals, share| f64::from(quantile(&sum.latencies_us, share).unwrap_or_default());
    let mut cpu = against("cpu", ours.cpu_us(), bare.cpu_us(), "µs");
    cpu.wanted = cpu_goal;
    vec![
        against("rate", ours.requests_per_s(), bare.requests_per_s(), "1/s").with_goal(Goal::AtLeast(0.8)),
        cpu,
        against("p50", at(&ours, 0.5), at(&bare, 0.5), "µs"),
        against("p99", at(&ours, 0.99), at(&bare, 0.99), "µs"),
    ]
}
