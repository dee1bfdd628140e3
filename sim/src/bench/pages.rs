//! Benchmarks the response times of console pages on a single node with many users and apps. Pages are requested
//! sequentially while a background task adds users.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use http_body_util::BodyExt;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use symbolon_core::admin::{SetDenial, SetDisabled};
use tokio::task::JoinSet;

use super::figure::{Figure, Goal};
use super::population::{self, ALL_USERS_GROUP, RARE_NAME, TEAM, first_and_last_name, login_name};
use super::{BenchConfig, consenting_request, run_concurrently};
use crate::client::api::{Api, Session};
use crate::client::http::HttpRequest;
use crate::modes::live::cluster::{PASSWORD, USER};
use crate::modes::live::{Cluster, ClusterLayout, proc};
use crate::numbers::quantile;
use crate::plan::action::{Auth, CreateClient};
use crate::report::print_note;

/// The target response time of each page, in milliseconds.
const GOAL_MS: f64 = 50.0;
/// The number of apps that are added concurrently.
const CONCURRENCY: usize = 64;
pub(super) const USERS_PER_APP: u64 = 100;
/// The number of apps that have one user's consent, and the number of users who are denied access to one app.
const LONG_LIST_LEN: usize = 100;
/// The number of overviews that are open at the same time.
const OPEN_OVERVIEW_PAGES: u64 = 200;

/// Measures each page on a node with the configured number of users.
pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let layout = ClusterLayout { tls: false, ..ClusterLayout::with_nodes(1) };
    let mut cluster = Cluster::create_files(&layout).await?;
    cluster.start().await?;
    let api = cluster.nodes().first().context("the cluster has no nodes")?.api.clone();
    let admin = api.login(USER, PASSWORD).await?;
    let apps = config.page_users.div_ceil(USERS_PER_APP);
    print_note(&format!("creating {} users and {apps} apps …", config.page_users));
    let app = populate(&cluster, &admin, config.page_users, apps).await?;

    print_note(&format!("requesting each page {} times …", config.visits));
    let mut pages = pages_to_measure(&api, &admin, &app).await?;
    let writer = tokio::spawn(keep_adding_users(api.clone(), admin.clone(), config.page_users));
    for _ in 0..config.visits {
        for page in &mut pages {
            let begin = Instant::now();
            get(&api, &admin, &page.path).await?;
            page.times_us.push(u32::try_from(begin.elapsed().as_micros())?);
        }
        ensure!(!writer.is_finished(), "the task that adds users has stopped: {:?}", writer.await);
    }
    writer.abort();
    let pid = cluster.nodes().first().context("the cluster has no nodes")?.pid().await?;
    let watched = watch_overviews(&api, &admin, pid).await?;
    cluster.stop_all().await?;
    Ok(pages.iter_mut().flat_map(|page| page.figures("page", GOAL_MS)).chain([watched]).collect())
}

/// Measures the share of a core that a node uses while many overviews are open, and something changes ten times a second.
async fn watch_overviews(api: &Api, admin: &Session, pid: u32) -> Result<Figure> {
    let call =
        HttpRequest { path: "/ui/events".into(), cookie: Some(admin.cookie.clone()), ..HttpRequest::default() };
    let (events, mut readers) = (Arc::new(AtomicU64::new(0)), JoinSet::new());
    for _ in 0..OPEN_OVERVIEW_PAGES {
        let (mut body, events) = (api.http().stream(&call).await?, events.clone());
        readers.spawn(async move {
            while let Some(Ok(_)) = body.frame().await {
                events.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
    let cpu = || proc::cpu_time(pid).context("cannot read the node's CPU time");
    let (before, begin, mut turns) = (cpu()?, Instant::now(), tokio::time::interval(Duration::from_millis(100)));
    for number in 0..50 {
        turns.tick().await;
        api.put(admin, "groups", TEAM, &json!({ "description": format!("Change {number}") })).await?;
    }
    let share = cpu()?.saturating_sub(before).as_secs_f64() / begin.elapsed().as_secs_f64();
    ensure!(readers.try_join_next().is_none(), "the event stream of an overview page was closed");
    ensure!(events.load(Ordering::Relaxed) > 2 * OPEN_OVERVIEW_PAGES, "the overview pages show no changes");
    Ok(Figure::new("page.overviews.cpu", 100.0 * share, "% of a core").with_goal(Goal::AtMost(10.0)))
}

pub(super) struct MeasuredPage {
    pub(super) name: &'static str,
    pub(super) path: String,
    pub(super) times_us: Vec<u32>,
}

impl MeasuredPage {
    pub(super) fn figures(&mut self, suite: &str, goal_ms: f64) -> [Figure; 2] {
        self.times_us.sort_unstable();
        let ms = |share| f64::from(quantile(&self.times_us, share).unwrap_or_default()) / 1000.0;
        let figure = |name: &str, value| Figure::new(format!("{suite}.{}.{name}", self.name), value, "ms");
        [figure("p50", ms(0.5)), figure("p99", ms(0.99)).with_goal(Goal::AtMost(goal_ms))]
    }
}

/// All list pages, and the pages of one app, one user and one group.
async fn pages_to_measure(api: &Api, admin: &Session, app: &str) -> Result<Vec<MeasuredPage>> {
    let first = get(api, admin, "/ui/audit").await?;
    let older = first.split_once("before=").and_then(|(_, rest)| rest.split('"').next());
    let older = format!("/ui/audit?before={}", older.context("the audit log has only one page")?);
    let (rare, person) = (format!("{}+{}", RARE_NAME.0, RARE_NAME.1), login_name(7));
    let pages = [
        ("overview", "/ui/overview".to_owned()),
        ("apps", "/ui/apps".to_owned()),
        ("apps.search", "/ui/apps?q=app+77".to_owned()),
        ("app", format!("/ui/apps/{app}")),
        ("app.access", format!("/ui/apps/{app}/access")),
        ("my_apps", "/ui/my-apps".to_owned()),
        ("people", "/ui/people".to_owned()),
        ("people.rare_name", format!("/ui/people?q={rare}")),
        ("people.no_name", "/ui/people?q=nobody".to_owned()),
        ("people.frequent_name", "/ui/people?q=smith".to_owned()),
        ("people.last_names", "/ui/people?q=z".to_owned()),
        ("people.address", "/ui/people?q=tom.rossi.6%40example.org".to_owned()),
        ("people.of_group", format!("/ui/people?group={TEAM}&q=wei")),
        ("people.disabled", "/ui/people?state=disabled".to_owned()),
        ("person", format!("/ui/people/{person}")),
        ("person.many_apps", format!("/ui/people/{USER}")),
        ("person.why", format!("/ui/people/{person}/why?app={app}")),
        ("person.delete", format!("/ui/people/{USER}/delete")),
        ("groups", "/ui/groups".to_owned()),
        ("group.large", format!("/ui/groups/{ALL_USERS_GROUP}")),
        ("group.small", format!("/ui/groups/{TEAM}")),
        ("nodes", "/ui/nodes".to_owned()),
        ("audit", "/ui/audit".to_owned()),
        ("audit.older", older),
        ("audit.of_person", format!("/ui/audit?q={person}")),
        ("audit.by_person", format!("/ui/audit?who={person}")),
        ("audit.of_nobody", "/ui/audit?q=nobody".to_owned()),
        ("app.trial", format!("/ui/apps/{app}/trial")),
        ("account", "/ui/account".to_owned()),
        ("advanced", "/ui/advanced".to_owned()),
    ];
    Ok(pages.into_iter().map(|(name, path)| MeasuredPage { name, path, times_us: Vec::new() }).collect())
}

pub(super) async fn get(api: &Api, session: &Session, path: &str) -> Result<String> {
    let (cookie, accept) = (Some(session.cookie.clone()), ("accept", "text/html".to_owned()));
    let call = HttpRequest { path: path.to_owned(), cookie, headers: vec![accept], ..HttpRequest::default() };
    let reply = api.http().send(&call).await?;
    ensure!(reply.status == StatusCode::OK, "{path}: {}", reply.status);
    Ok(String::from_utf8(reply.body.to_vec())?)
}

async fn post(api: &Api, session: &Session, body: &Value) -> Result<()> {
    let (cookie, body) = (Some(session.cookie.clone()), Some(("application/json", body.to_string().into_bytes())));
    let path = "/api/admin/users".to_owned();
    let reply =
        api.http().send(&HttpRequest { method: Method::POST, path, cookie, body, ..HttpRequest::default() }).await?;
    ensure!(reply.status == StatusCode::CREATED, "{}: {}", reply.status, String::from_utf8_lossy(&reply.body));
    Ok(())
}

/// Adds all users and apps. Returns the ID of an app to which many users are denied access.
pub(super) async fn populate(cluster: &Cluster, admin: &Session, users: u64, apps: u64) -> Result<String> {
    population::add_users(cluster, users).await?;
    let api = &cluster.nodes()[0].api;
    let clients = run_concurrently(CONCURRENCY, 0..apps, |number| {
        let (api, admin, client) = (api.clone(), admin.clone(), format!("App {number}"));
        let new = CreateClient { client, auth: Auth::None, asks: true, ..CreateClient::default() };
        async move { api.create(&admin, &new).await }
    })
    .await?;
    for client in clients.iter().take(LONG_LIST_LEN) {
        api.authorize(client, admin, &consenting_request()).await?;
    }
    let app = clients.first().context("no app was created")?.id.clone();
    for number in 0..users.min(LONG_LIST_LEN as u64) {
        let denial = SetDenial { client: app.clone(), user: login_name(number), denied: true, by: String::new() };
        api.change(admin, &denial).await?;
        api.change(admin, &SetDisabled { name: login_name(number + users / 2), disabled: true }).await?;
    }
    Ok(app)
}

/// Adds users until the task is aborted, and verifies that a search finds every 50th one immediately.
async fn keep_adding_users(api: Api, admin: Session, from: u64) -> Result<()> {
    for number in from.. {
        post(&api, &admin, &user_json(number)).await?;
        if number % 50 == 0 {
            let name = login_name(number);
            let found = get(&api, &admin, &format!("/ui/people?q={}", name.replace('@', "%40"))).await?;
            ensure!(found.contains(&format!("/ui/people/{name}\"")), "the search did not find {name}");
        }
    }
    Ok(())
}

fn user_json(number: u64) -> Value {
    let ((first, last), login_name) = (first_and_last_name(number), login_name(number));
    let (name, groups) = (format!("{first} {last}"), [ALL_USERS_GROUP]);
    json!({ "username": login_name, "name": name, "email": format!("{login_name}@example.org"), "groups": groups })
}
