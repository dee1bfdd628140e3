//! Measures outbound SCIM against the simulator's app, which this process serves over loopback: the first
//! synchronization, later changes, and the effect of another app that never responds.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use axum::Router;
use axum::extract::State;
use axum::serve::ListenerExt;
use bytes::Bytes;
use hyper::{Method, StatusCode, Uri};
use serde_json::{Value, json};
use symbolon_core::admin::{SetDenial, SetDisabled};
use symbolon_core::delivery::OutboundRequest;
use tokio::net::TcpListener;

use super::BenchConfig;
use super::figure::{Figure, Goal};
use super::population::{self, ALL_USERS_GROUP, login_name};
use super::tokens::{LoadTarget, LoadTotals, node_target};
use crate::client::api::Api;
use crate::client::http::TimeoutError;
use crate::environment::scim_app::{SCIM_TOKEN, ScimApp};
use crate::modes::live::cluster::{ClockTrust, PASSWORD, USER};
use crate::modes::live::{Cluster, ClusterLayout, proc};
use crate::plan::action::Auth;
use crate::report::print_note;

/// The benchmark fails if the app waits this long for an expected request.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
/// The node has finished once it has sent nothing for this long.
const QUIET_PERIOD: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The number of users who are disabled, one at a time, in each measurement. More would trigger the removal guard.
const CHANGES: u64 = 8;
/// How much more a user may cost than in the next smaller run.
const TOLERANCE: f64 = 1.5;
/// How much more a status, a denial or a new group may cost with ten times as many users.
const SCALING_TOLERANCE: f64 = 2.0;
/// How often each of those is repeated, so that the sum exceeds the resolution of the CPU time.
const STATUS_REQUESTS: u64 = 500;
const SCALING_CHANGES: u64 = 20;

#[derive(Clone, Default)]
struct Receiver(Arc<Mutex<ReceiverState>>);

#[derive(Default)]
struct ReceiverState {
    app: ScimApp,
    requests: u64,
}

/// The cost of changes and tokens after the first synchronization.
struct SteadyState {
    change_ms: f64,
    requests_per_change: f64,
    tokens_per_s: f64,
}

/// If `users` is given, compares that number with a tenth of it. Both are raised to what the changes require.
pub(super) async fn measure(config: &BenchConfig, users: Option<u64>) -> Result<Vec<Figure>> {
    let users = users.map(|users| users.max(20 * CHANGES));
    let sizes = users.map_or_else(|| config.provisioned_users.to_vec(), |users| vec![users / 10, users]);
    let (mut all, mut previous_us, mut previous_costs) = (Vec::new(), None, Vec::new());
    for users in &sizes {
        print_note(&format!("provisioning {users} users …"));
        let (time, mut figures, costs) = measure_node(config, *users).await?;
        let mut baselines =
            std::mem::replace(&mut previous_costs, costs.iter().map(|it| it.value).collect()).into_iter();
        figures.extend(costs.into_iter().map(|cost| match baselines.next() {
            Some(previous) => cost.with_baseline("fewer_users", previous).with_goal(Goal::AtMost(SCALING_TOLERANCE)),
            None => cost,
        }));
        let per_user = Figure::new("time_per_user", time.as_micros() as f64 / *users as f64, "µs");
        figures.push(match previous_us.replace(per_user.value) {
            Some(previous) => per_user.with_baseline("fewer_users", previous).with_goal(Goal::AtMost(TOLERANCE)),
            None => per_user,
        });
        all.extend(figures.into_iter().map(|it| Figure { name: format!("provisioning.{users}.{}", it.name), ..it }));
    }
    Ok(all)
}

/// Returns the duration of the first synchronization, the figures, and the costs that must not grow with the users.
async fn measure_node(config: &BenchConfig, users: u64) -> Result<(Duration, Vec<Figure>, Vec<Figure>)> {
    let mut cluster = Cluster::create_files(&ClusterLayout { tls: false, ..ClusterLayout::with_nodes(1) }).await?;
    cluster.start().await?;
    population::add_users(&cluster, users).await?;
    // Without a restart, the peak memory would be that of the import.
    let node = &cluster.nodes()[0];
    node.stop().await?;
    node.launch(ClockTrust::Judged).await?;
    node.wait_ready(STALL_TIMEOUT).await?;
    let (receiver, listener) = (Receiver::default(), TcpListener::bind("127.0.0.1:0").await?);
    let (tokens, pid) = (node_target(&cluster).await?, node.pid().await?);
    let cpu = || proc::cpu_time(pid).context("cannot read the node's CPU time");
    let mib = |bytes: Option<u64>| {
        bytes.map(|it| it as f64 / f64::from(1 << 20)).context("cannot read the node's memory usage")
    };
    let (resident, cpu_before, started) = (mib(proc::resident_bytes(pid))?, cpu()?, Instant::now());

    let app = add_target(&node.api, "healthy", &listener).await?;
    let router = Router::new().fallback(respond).with_state(receiver.clone());
    let server = tokio::spawn(axum::serve(listener.tap_io(|it| drop(it.set_nodelay(true))), router).into_future());
    receiver.wait_until(|app| app.members.len() as u64 == users).await?;
    let time = started.elapsed();
    let mut figures = vec![
        Figure::new("time", time.as_secs_f64(), "s"),
        Figure::new("requests", receiver.wait_until_quiet().await as f64, ""),
        Figure::new("cpu", cpu()?.saturating_sub(cpu_before).as_secs_f64(), "s"),
        Figure::new("peak", mib(proc::peak_resident_bytes(pid))?, "MiB").with_baseline("before", resident),
    ];

    let alone = measure_steady_state(config, &node.api, &receiver, &tokens, 0).await?;
    let costs = measure_costs(&node.api, &receiver, &app, &cpu).await.context("cannot measure the costs")?;
    let dead = TcpListener::bind("127.0.0.1:0").await?;
    add_target(&node.api, "dead", &dead).await?;
    let _unanswered = tokio::time::timeout(STALL_TIMEOUT, dead.accept()).await??;
    let beside = measure_steady_state(config, &node.api, &receiver, &tokens, CHANGES).await?;
    figures.extend([
        // Most are reads, which confirm the removal in an app that hides the members of its groups.
        Figure::new("change.requests", alone.requests_per_change, "").with_goal(Goal::AtMost(9.0)),
        Figure::new("change.time", alone.change_ms, "ms").with_goal(Goal::AtMost(5000.0)),
        Figure::new("dead_app.change.time", beside.change_ms, "ms")
            .with_baseline("before", alone.change_ms)
            .with_goal(Goal::AtMost(TOLERANCE)),
        Figure::new("dead_app.token.rate", beside.tokens_per_s, "1/s")
            .with_baseline("before", alone.tokens_per_s)
            .with_goal(Goal::AtLeast(0.8)),
    ]);
    cluster.stop_all().await?;
    server.abort();
    Ok((time, figures, costs))
}

/// Adds an app that receives all users and one group, approves its first run, and returns its client ID.
async fn add_target(api: &Api, name: &str, listener: &TcpListener) -> Result<String> {
    let admin = api.login(USER, PASSWORD).await?;
    let id = api.create_client(&admin, name, Auth::ClientSecretBasic, "openid").await?.id;
    let url = format!("http://{}/v2", listener.local_addr()?);
    let body = json!({ "values": { "url": url, "token": SCIM_TOKEN, "groups": [ALL_USERS_GROUP] } });
    api.put(&admin, "settings", &format!("provisioning.{id}"), &body).await?;
    // The first status waits until all users were read once, which can outlast the client's timeout.
    let (path, started) = (format!("/api/admin/clients/{id}/provisioning"), Instant::now());
    while let Err(error) = api.send_json(&admin, Method::GET, &path, Value::Null).await {
        if !error.is::<TimeoutError>() || started.elapsed() > STALL_TIMEOUT {
            return Err(error.context("cannot read the first provisioning status"));
        }
    }
    api.send_json(&admin, Method::POST, &format!("{path}/approve"), Value::Null).await?;
    Ok(id)
}

/// The node's CPU time for one status, one denial and one new group, including the work that each causes later.
async fn measure_costs(
    api: &Api,
    receiver: &Receiver,
    app: &str,
    cpu: &impl Fn() -> Result<Duration>,
) -> Result<Vec<Figure>> {
    let admin = api.login(USER, PASSWORD).await?;
    let (path, user) = (format!("/api/admin/clients/{app}/provisioning"), login_name(CHANGES));
    let wait_until_in_sync = async || -> Result<()> {
        let started = Instant::now();
        while api.send_json(&admin, Method::GET, &path, Value::Null).await?["state"] != "in_sync" {
            ensure!(started.elapsed() < STALL_TIMEOUT, "provisioning did not reach the state in_sync");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    // The removal guard must not count the users of the previous measurement in the next.
    for name in (0..CHANGES).map(login_name) {
        api.change(&admin, &SetDisabled { name: name.clone(), disabled: false }).await?;
    }
    wait_until_in_sync().await?;
    let mut times = vec![cpu()?];
    for _ in 0..STATUS_REQUESTS {
        api.send_json(&admin, Method::GET, &path, Value::Null).await?;
    }
    times.push(cpu()?);
    for round in 0..SCALING_CHANGES {
        let is_denied = round.is_multiple_of(2);
        let denial = SetDenial { client: app.into(), user: user.clone(), denied: is_denied, by: String::new() };
        api.change(&admin, &denial).await?;
        receiver.wait_until(|it| it.users.find("userName", &user).iter().any(|it| it["active"] != is_denied)).await?;
    }
    wait_until_in_sync().await?;
    times.push(cpu()?);
    let mut groups = vec![ALL_USERS_GROUP.to_owned()];
    for round in 0..SCALING_CHANGES {
        let group = format!("new{round}");
        api.put(&admin, "groups", &group, &json!({})).await?;
        api.send_json(&admin, Method::PUT, &format!("/api/admin/users/{user}/groups/{group}"), Value::Null).await?;
        groups.push(group);
        let (section, members) =
            (format!("/api/admin/settings/provisioning.{app}"), receiver.lock().app.members.len());
        api.send_json(&admin, Method::PATCH, &section, json!({ "values": { "groups": groups } })).await?;
        receiver.wait_until(|it| it.members.len() > members).await?;
    }
    wait_until_in_sync().await?;
    times.push(cpu()?);
    let kinds =
        [("status.cpu", STATUS_REQUESTS), ("denial.cpu", SCALING_CHANGES), ("new_group.cpu", SCALING_CHANGES)];
    Ok(Vec::from_iter(kinds.into_iter().zip(times.windows(2)).map(|((name, count), pair)| {
        Figure::new(name, pair[1].saturating_sub(pair[0]).as_secs_f64() * 1000.0 / count as f64, "ms")
    })))
}

async fn measure_steady_state(
    config: &BenchConfig,
    api: &Api,
    receiver: &Receiver,
    tokens: &LoadTarget,
    first_user: u64,
) -> Result<SteadyState> {
    let admin = api.login(USER, PASSWORD).await?;
    let (before, started) = (receiver.wait_until_quiet().await, Instant::now());
    for name in (first_user..first_user + CHANGES).map(login_name) {
        api.change(&admin, &SetDisabled { name: name.clone(), disabled: true }).await?;
        receiver.wait_until(|app| app.users.find("userName", &name).iter().any(|it| it["active"] == false)).await?;
    }
    let change_ms = started.elapsed().as_secs_f64() * 1000.0 / CHANGES as f64;
    let requests_per_change = (receiver.wait_until_quiet().await - before) as f64 / CHANGES as f64;
    let mut load = LoadTotals::default();
    load.measure_slice(tokens, &tokens.token, 2 * config.slice).await?;
    Ok(SteadyState { change_ms, requests_per_change, tokens_per_s: load.requests_per_s() })
}

impl Receiver {
    fn lock(&self) -> MutexGuard<'_, ReceiverState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn wait_until(&self, is_done: impl Fn(&ScimApp) -> bool) -> Result<()> {
        let (mut size, mut grown_at) = (0, Instant::now());
        loop {
            tokio::time::sleep(Duration::from_millis(2)).await;
            let state = self.lock();
            if is_done(&state.app) {
                return Ok(());
            }
            let current = state.app.users.by_id.len() + state.app.members.len();
            if current > size {
                (size, grown_at) = (current, Instant::now());
            }
            ensure!(grown_at.elapsed() < STALL_TIMEOUT, "provisioning stalled after {} requests", state.requests);
        }
    }

    /// Returns the total number of requests.
    async fn wait_until_quiet(&self) -> u64 {
        loop {
            let requests = self.lock().requests;
            tokio::time::sleep(QUIET_PERIOD).await;
            if self.lock().requests == requests {
                return requests;
            }
        }
    }
}

async fn respond(State(receiver): State<Receiver>, method: Method, uri: Uri, body: Bytes) -> (StatusCode, Vec<u8>) {
    let request = OutboundRequest {
        method: ["GET", "POST", "PATCH"].into_iter().find(|name| *name == method.as_str()).unwrap_or_default(),
        url: uri.to_string(),
        headers: vec![("authorization", format!("Bearer {SCIM_TOKEN}"))],
        custom_headers: Vec::new(),
        body: body.into(),
        ca: String::new(),
        reads_body: true,
    };
    let mut state = receiver.lock();
    state.requests += 1;
    let response = state.app.respond(&request);
    (StatusCode::from_u16(response.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), response.body)
}
