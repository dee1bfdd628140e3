//! Measures how costs grow with the number of users: restarting, joining, queries, bursts of sign-ins, and how long
//! administrative operations delay a refresh.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use hyper::Method;
use ldap3::{LdapConnAsync, Scope};
use serde_json::json;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::figure::{Figure, Goal};
use super::population::{self, ALL_USERS_GROUP, PROJECT_SIZE, RARE_NAME, SIGN_IN_USERS, login_name};
use super::tokens::{LoadTotals, node_target};
use super::{BenchConfig, grants, pages, replication, run_concurrently};
use crate::client::api::{Api, Session};
use crate::client::http::HttpRequest;
use crate::modes::live::cluster::{ClockTrust, LiveNode, PASSWORD, USER};
use crate::modes::live::{Cluster, ClusterLayout, PortSelection, proc};
use crate::numbers::quantile;
use crate::report::print_note;

/// The time limit for joining, and for each slow request.
const TIMEOUT: Duration = Duration::from_secs(1800);
/// The longest that a refresh should take during an administrative operation.
const STALL_GOAL_MS: f64 = 100.0;
/// Traffic below this rate is routine gossip.
const QUIET_BYTES_PER_S: u64 = 20_000;
const CONCURRENT_LISTINGS: usize = 4;

/// Measures a new cluster for each number of users.
pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let mut all = Vec::new();
    for users in config.users {
        print_note(&format!("measuring {users} users …"));
        let figures = measure_cluster(config, *users).await?.into_iter();
        all.extend(figures.map(|figure| Figure { name: format!("users.{users}.{}", figure.name), ..figure }));
    }
    Ok(all)
}

async fn measure_cluster(config: &BenchConfig, users: u64) -> Result<Vec<Figure>> {
    let cluster = Cluster::create_files(&ClusterLayout { tls: false, ..ClusterLayout::with_nodes(2) }).await?;
    let (ldap_port, peer_bytes) = (PortSelection::find_free_port()?, Arc::new(AtomicU64::new(0)));
    configure_nodes(&cluster, ldap_port, &peer_bytes).await?;
    cluster.start_nodes(&[0]).await?;
    let (node, begin) = (&cluster.nodes()[0], Instant::now());
    population::add_users(&cluster, users).await?;
    let mut figures = vec![Figure::new("added", users as f64 / begin.elapsed().as_secs_f64(), "1/s")];

    node.stop().await?;
    let begin = Instant::now();
    node.launch(ClockTrust::Judged).await?;
    node.wait_ready(TIMEOUT).await?;
    figures.push(Figure::new("start", begin.elapsed().as_secs_f64(), "s"));
    figures.push(memory_figure("resident", proc::resident_bytes(node.pid().await?))?);
    // This comes first, so that no other work has raised the node's peak memory.
    figures.extend(measure_sign_ins(node, users.min(SIGN_IN_USERS)).await?);

    let begin = Instant::now();
    let admins = join_second_node(&cluster).await?;
    figures.extend([
        Figure::new("join.time", begin.elapsed().as_secs_f64(), "s"),
        Figure::new("join.bytes", wait_until_quiet(&peer_bytes).await as f64 / 1e6, "MB"),
        memory_figure("join.peak", proc::peak_resident_bytes(cluster.nodes()[1].pid().await?))?,
    ]);
    let p99 = |sorted_us: &[u32]| f64::from(quantile(sorted_us, 0.99).unwrap_or_default());
    let changes_us = replication::measure_latencies(&cluster, &admins, config.change_count / 4).await?;
    figures.push(Figure::new("change.p99", p99(&changes_us) / 1000.0, "ms"));
    let (mut tokens, target) = (LoadTotals::default(), node_target(&cluster).await?);
    tokens.measure_slice(&target, &target.token, config.slice).await?;
    tokens.latencies_us.sort_unstable();
    figures.push(Figure::new("token.p99", p99(&tokens.latencies_us), "µs"));

    let admin = node.api.login(USER, PASSWORD).await?;
    figures.extend(measure_queries(node, &admin, ldap_port, config.slice).await?);
    figures.push(memory_figure("resident_after_queries", proc::resident_bytes(node.pid().await?))?);
    figures.extend(measure_stalls(&node.api, &admin, config.slice).await?);
    cluster.stop_all().await?;
    Ok(figures)
}

fn memory_figure(name: &str, bytes: Option<u64>) -> Result<Figure> {
    Ok(Figure::new(name, bytes.context("cannot read the node's memory usage")? as f64 / f64::from(1 << 20), "MiB"))
}

/// Enables LDAP on the first node, and routes the traffic between the nodes through relays that count it. The gossip
/// statistics would miss the transfer of the audit log.
async fn configure_nodes(cluster: &Cluster, ldap_port: u16, peer_bytes: &Arc<AtomicU64>) -> Result<()> {
    for (index, node) in cluster.nodes().iter().enumerate() {
        let (relay, path) =
            (TcpListener::bind("127.0.0.1:0").await?, cluster.dir().join(format!("{}.toml", node.name)));
        let mut config: toml::Table = std::fs::read_to_string(&path)?.parse()?;
        config["http"]["address"] = format!("http://{}", relay.local_addr()?).into();
        let mut config = toml::to_string(&config)?;
        if index == 0 {
            config += &format!("[ldap]\nstarttls_listen = \"127.0.0.1:{ldap_port}\"\nallow_plain = true\n");
        }
        std::fs::write(path, config)?;
        tokio::spawn(run_relay(relay, node.port, peer_bytes.clone()));
    }
    Ok(())
}

async fn run_relay(listener: TcpListener, port: u16, bytes: Arc<AtomicU64>) -> Result<()> {
    loop {
        let (client, _) = listener.accept().await?;
        let Ok(server) = TcpStream::connect(("127.0.0.1", port)).await else { continue };
        client.set_nodelay(true).and(server.set_nodelay(true))?;
        let ((from_client, to_client), (from_server, to_server)) = (client.into_split(), server.into_split());
        tokio::spawn(copy_and_count(from_client, to_server, bytes.clone()));
        tokio::spawn(copy_and_count(from_server, to_client, bytes.clone()));
    }
}

async fn copy_and_count(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    bytes: Arc<AtomicU64>,
) -> Result<()> {
    let mut buffer = vec![0; 64 << 10];
    while let read @ 1.. = from.read(&mut buffer).await? {
        bytes.fetch_add(read as u64, Ordering::Relaxed);
        to.write_all(&buffer[..read]).await?;
    }
    Ok(())
}

/// Returns the byte count once transfers have ended. Redundant ones can continue after the nodes agree.
async fn wait_until_quiet(bytes: &AtomicU64) -> u64 {
    loop {
        let before = bytes.load(Ordering::Relaxed);
        tokio::time::sleep(Duration::from_secs(2)).await;
        if bytes.load(Ordering::Relaxed) - before < 2 * QUIET_BYTES_PER_S {
            return before;
        }
    }
}

/// Starts the empty second node, and waits until it has the first node's state and audit log.
async fn join_second_node(cluster: &Cluster) -> Result<Vec<Session>> {
    cluster.start_nodes(&[1]).await?;
    let (admins, begin) = (cluster.bootstrap().await?, Instant::now());
    // A node that is catching up accepts no session, and may be too busy to respond.
    let digest = async |index: usize| cluster.nodes()[index].api.digest().await.ok();
    while digest(0).await.zip(digest(1).await).is_none_or(|(first, second)| first != second)
        || count_replicated_entries(&cluster.nodes()[1])? < count_replicated_entries(&cluster.nodes()[0])?
    {
        ensure!(begin.elapsed() < TIMEOUT, "the second node did not catch up:\n{}", cluster.log_tails());
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    cluster.nodes()[1].wait_ready(TIMEOUT).await?;
    Ok(admins)
}

fn count_replicated_entries(node: &LiveNode) -> rusqlite::Result<i64> {
    let database = rusqlite::Connection::open(node.database())?;
    database.query_row("SELECT count(*) FROM audit WHERE entry_id IS NOT NULL", [], |row| row.get(0))
}

/// Signs in this many users at once, each with the correct password.
async fn measure_sign_ins(node: &LiveNode, users: u64) -> Result<[Figure; 3]> {
    let begin = Instant::now();
    let statuses = run_concurrently(users as usize, 0..users, |number| {
        let (api, body) = (node.api.clone(), json!({ "username": login_name(number), "password": PASSWORD }));
        let body = Some(("application/json", body.to_string().into_bytes()));
        let request =
            HttpRequest { method: Method::POST, path: "/api/auth/login".into(), body, ..HttpRequest::default() };
        async move { Ok(api.http().send_within(&request, TIMEOUT).await?.status) }
    });
    let succeeded = statuses.await?.iter().filter(|status| status.is_success()).count();
    Ok([
        Figure::new("sign_ins.succeeded", succeeded as f64, "1").with_goal(Goal::AtLeast(users as f64)),
        Figure::new("sign_ins.time", begin.elapsed().as_secs_f64(), "s"),
        memory_figure("sign_ins.peak", proc::peak_resident_bytes(node.pid().await?))?,
    ])
}

/// Measures queries whose results have the same size for any number of users.
async fn measure_queries(
    node: &LiveNode,
    admin: &Session,
    ldap_port: u16,
    duration: Duration,
) -> Result<Vec<Figure>> {
    let (pid, prefix, mut figures) = (node.pid().await?, RARE_NAME.0[..4].to_lowercase(), Vec::new());
    for (name, path) in [
        ("members.large_group", format!("/api/admin/groups/{ALL_USERS_GROUP}/members?limit={PROJECT_SIZE}")),
        ("members.small_group", "/api/admin/groups/project1/members".to_owned()),
        ("prefix_search.console", format!("/ui/people?q={prefix}")),
    ] {
        figures.push(
            measure_cpu(name, pid, duration, async || pages::get(&node.api, admin, &path).await.map(drop)).await?,
        );
    }
    let app = json!({ "client_id": "mail", "client_name": "Mail", "ldap": true });
    let app = node.api.send_json(admin, Method::POST, "/api/admin/clients", app).await?;
    let (connection, mut ldap) = LdapConnAsync::new(&format!("ldap://127.0.0.1:{ldap_port}")).await?;
    tokio::spawn(connection.drive());
    let secret = app["client_secret"].as_str().context("the LDAP app has no secret")?;
    ldap.simple_bind("cn=service,dc=mail,dc=symbolon", secret).await?.success()?;
    let filter = format!("(|(uid={prefix}*)(cn={prefix}*)(mail={prefix}*))");
    let search = async || {
        let (found, _) =
            ldap.search("ou=people,dc=mail,dc=symbolon", Scope::Subtree, &filter, ["*"]).await?.success()?;
        ensure!(found.len() == 1, "{filter} matches {} users instead of one", found.len());
        Ok(())
    };
    figures.push(measure_cpu("prefix_search.ldap", pid, duration, search).await?);
    Ok(figures)
}

/// The node's CPU time for a repeated query. The first query is excluded, because it may build an index.
async fn measure_cpu(
    name: &str,
    pid: u32,
    duration: Duration,
    mut query: impl AsyncFnMut() -> Result<()>,
) -> Result<Figure> {
    query().await?;
    let cpu = || proc::cpu_time(pid).context("cannot read the node's CPU time");
    let (before, begin, mut count) = (cpu()?, Instant::now(), 0_u32);
    while begin.elapsed() < duration {
        query().await?;
        count += 1;
    }
    Ok(Figure::new(format!("{name}.cpu"), (cpu()? - before).as_micros() as f64 / f64::from(count), "µs"))
}

/// Measures the longest refresh during concurrent listings, and during the deletion of the group of all users.
async fn measure_stalls(api: &Api, admin: &Session, settling_time: Duration) -> Result<[Figure; 2]> {
    let send = |method: Method, path: &str| {
        let (api, path, cookie) = (api.clone(), format!("/api/admin/{path}"), Some(admin.cookie.clone()));
        let request = HttpRequest { method, path, cookie, ..HttpRequest::default() };
        async move { api.http().send_within(&request, TIMEOUT).await?.ensure_success() }
    };
    let group = format!("groups/{ALL_USERS_GROUP}");
    let all_members = format!("{group}/members?limit=1000");
    let paths = [all_members.as_str(), "groups/project1/members", "users?limit=1000", "groups?limit=1000"];
    let paths = paths.into_iter().flat_map(|path| [path; 2 * CONCURRENT_LISTINGS]);
    let listings = run_concurrently(CONCURRENT_LISTINGS, paths, |path| send(Method::GET, path));
    let deletion = async {
        send(Method::DELETE, &group).await?;
        // Replication continues after the response.
        tokio::time::sleep(settling_time).await;
        anyhow::Ok(())
    };
    let mut user = grants::sign_in(api, admin, 1).await?.remove(0).open_grants(1).await?;
    let figure = |name: &str, longest: Duration| {
        Figure::new(name, longest.as_secs_f64() * 1000.0, "ms").with_goal(Goal::AtMost(STALL_GOAL_MS))
    };
    Ok([
        figure("longest_refresh.listings", user.measure_longest_refresh(listings).await?),
        figure("longest_refresh.group_deletion", user.measure_longest_refresh(deletion).await?),
    ])
}
