//! Benchmarks the authorization code flow for signed-in users, and token refreshes, over TLS against the baseline
//! handlers. Only CPU time is compared, because the clients do more work than either server.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use tokio::task::JoinSet;

use super::BenchConfig;
use super::figure::{Figure, Goal};
use super::population::{self, login_name};
use super::tokens::{baseline_client, launch_baseline};
use crate::client::api::{Api, Client, Session};
use crate::client::{CallResult, redemption_form, refresh_form};
use crate::modes::live::cluster::{PASSWORD, USER};
use crate::modes::live::dial::{TlsTrust, loopback_client};
use crate::modes::live::{Cluster, ClusterLayout, proc};
use crate::plan::action::{Auth, Authorize, CreateClient};

/// The number of users, each with one connection. A single user would be signed out after 16,384 codes.
const USER_COUNT: usize = 16;

/// A server under test, and the users who sign in to an app through it.
struct FlowServer {
    pid: u32,
    users: Vec<FlowUser>,
}

/// A signed-in user, and the app's refresh token for that user.
struct FlowUser {
    api: Api,
    app: Arc<Client>,
    session: Session,
    refresh_token: String,
}

/// How often something was done, and the processor time that the server needed for it.
#[derive(Default)]
struct FlowCost {
    count: usize,
    cpu: Duration,
}

/// Measures the node and the bare handlers in turns, and compares them.
pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::create_files(&ClusterLayout::with_nodes(1)).await?;
    cluster.start().await?;
    let node = cluster.nodes().first().context("the cluster has no nodes")?;
    let mut ours =
        FlowServer { pid: node.pid().await?, users: sign_in(&node.api, add_users_and_app(&cluster).await?).await? };
    let dir = cluster.dir().to_str().context("the directory path is not valid UTF-8")?;
    let (process, port) = launch_baseline(&["--flows", dir], None, &cluster.dir().join("bare.log")).await?;
    let trust = TlsTrust::pinned(CertificateDer::from_pem_file(
        cluster.ca_file().context("the cluster has no CA certificate")?,
    )?)?;
    let mut bare = FlowServer {
        pid: process.pid(),
        users: sign_in(&Api::new(loopback_client(port, trust)), baseline_client()).await?,
    };
    let mut figures = Vec::new();
    for (name, is_refresh, goal) in [("code_flow", false, Some(Goal::AtMost(1.5))), ("refresh", true, None)] {
        let (mut our_sum, mut bare_sum) = (FlowCost::default(), FlowCost::default());
        for turn in 0..config.slices * 2 {
            let (side, sum) =
                if turn % 4 == 0 || turn % 4 == 3 { (&mut bare, &mut bare_sum) } else { (&mut ours, &mut our_sum) };
            side.run_load_slice(is_refresh, config.slice, sum).await?;
        }
        let cpu = Figure::new(format!("{name}.cpu"), our_sum.cpu_us(), "µs");
        let cpu = cpu.with_baseline(format!("bare.{name}.cpu"), bare_sum.cpu_us());
        figures.push(Figure { wanted: goal, ..cpu });
    }
    process.stop().await?;
    cluster.stop_all().await?;
    Ok(figures)
}

/// Adds the users and the app to the node.
async fn add_users_and_app(cluster: &Cluster) -> Result<Client> {
    population::add_users(cluster, USER_COUNT as u64).await?;
    let api = &cluster.nodes()[0].api;
    let admin = api.login(USER, PASSWORD).await?;
    let auth = Auth::ClientSecretBasic;
    api.create(&admin, &CreateClient { client: "bench".into(), auth, app: true, ..CreateClient::default() }).await
}

async fn sign_in(api: &Api, app: Client) -> Result<Vec<FlowUser>> {
    let (app, mut users) = (Arc::new(app), Vec::with_capacity(USER_COUNT));
    for number in 0..USER_COUNT {
        let session = api.login(&login_name(number as u64), PASSWORD).await?;
        users.push(FlowUser { api: api.clone(), app: app.clone(), session, refresh_token: String::new() });
    }
    Ok(users)
}

impl FlowServer {
    /// Requests tokens for all users concurrently and repeatedly, for the given duration.
    async fn run_load_slice(&mut self, by_refresh: bool, duration: Duration, sum: &mut FlowCost) -> Result<()> {
        let cpu = || proc::cpu_time(self.pid).context("cannot read the server's CPU time");
        let (before, until) = (cpu()?, Instant::now() + duration);
        let mut tasks = JoinSet::new();
        for mut user in self.users.drain(..) {
            tasks.spawn(async move {
                let mut count = 0;
                while Instant::now() < until {
                    user.get_tokens(by_refresh).await?;
                    count += 1;
                }
                anyhow::Ok((user, count))
            });
        }
        while let Some(done) = tasks.join_next().await {
            let (user, count) = done??;
            self.users.push(user);
            sum.count += count;
        }
        sum.cpu += cpu()?.saturating_sub(before);
        Ok(())
    }
}

impl FlowUser {
    /// Obtains tokens for this user, with either a new authorization code or the stored refresh token.
    async fn get_tokens(&mut self, by_refresh: bool) -> Result<()> {
        let code;
        let form = if by_refresh {
            refresh_form(&self.refresh_token)
        } else {
            let request = Authorize {
                code: String::new(),
                client: String::new(),
                session: String::new(),
                allows: false,
                offline: false,
            };
            code = self.api.authorize(&self.app, &self.session, &request).await?;
            redemption_form(&code)
        };
        let CallResult::Tokens { refresh, id: Some(_), .. } = self.api.request_user_tokens(&self.app, form).await?
        else {
            bail!("the response contains no ID token");
        };
        self.refresh_token = refresh.unwrap_or_else(|| std::mem::take(&mut self.refresh_token));
        Ok(())
    }
}

impl FlowCost {
    fn cpu_us(&self) -> f64 {
        self.cpu.as_micros() as f64 / self.count.max(1) as f64
    }
}
