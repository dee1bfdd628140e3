//! Benchmarks the console's search and pickers on a single node with many users, groups and apps. A user is changed
//! before every request, so each response includes the time to update the search index.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use hyper::Method;
use serde_json::json;

use super::BenchConfig;
use super::figure::{Figure, Goal};
use super::pages::{MeasuredPage, USERS_PER_APP, get, populate};
use super::population::{PROJECT_SIZE, RARE_NAME, login_name};
use crate::modes::live::cluster::{PASSWORD, USER};
use crate::modes::live::{Cluster, ClusterLayout};
use crate::report::print_note;

/// The target response time of each request, in milliseconds.
const GOAL_MS: f64 = 100.0;
/// Stands for the name that a user has just been given.
const NEW_NAME: &str = "{new}";

pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::create_files(&ClusterLayout { tls: false, ..ClusterLayout::with_nodes(1) }).await?;
    cluster.start().await?;
    let api = cluster.nodes().first().context("the cluster has no nodes")?.api.clone();
    let admin = api.login(USER, PASSWORD).await?;
    let (users, apps) = (config.page_users, config.page_users.div_ceil(USERS_PER_APP));
    print_note(&format!("creating {users} users, {} groups and {apps} apps …", users.div_ceil(PROJECT_SIZE)));
    let app = populate(&cluster, &admin, users, apps).await?;

    // The first search starts the index build, and scans all users meanwhile.
    let begin = Instant::now();
    get(&api, &admin, "/ui/search/all?q=nobody").await?;
    let first = Figure::new("search.without_index", 1000.0 * begin.elapsed().as_secs_f64(), "ms");

    print_note(&format!("sending each search {} times …", config.visits));
    let (mut requests, mut changes) = (requests_to_measure(&app), 0);
    for _ in 0..config.visits {
        for request in &mut requests {
            changes += 1;
            // The step spreads the changes over the list of users.
            let (user, name) = (login_name(changes * 7919 % users), format!("Renamed{changes}x"));
            api.send_json(&admin, Method::PATCH, &format!("/api/admin/users/{user}"), json!({ "name": name }))
                .await?;
            let begin = Instant::now();
            let found = get(&api, &admin, &request.path.replace(NEW_NAME, &name)).await?;
            request.times_us.push(u32::try_from(begin.elapsed().as_micros())?);
            ensure!(!request.path.contains(NEW_NAME) || found.contains(&user), "the search did not find {name}");
        }
    }
    cluster.stop_all().await?;
    let figures = requests.iter_mut().flat_map(|request| request.figures("search", GOAL_MS));
    Ok([first.with_goal(Goal::AtMost(GOAL_MS))].into_iter().chain(figures).collect())
}

fn requests_to_measure(app: &str) -> Vec<MeasuredPage> {
    let rare = format!("/ui/search/users?q={}", RARE_NAME.1);
    let requests = [
        ("users.empty", "/ui/search/users?q="),
        ("users.letter", "/ui/search/users?q=z"),
        ("users.frequent_name", "/ui/search/users?q=M%C3%BCller"),
        ("users.rare_name", &rare),
        ("users.no_name", "/ui/search/users?q=nobody"),
        ("users.changed_name", "/ui/search/users?q={new}"),
        ("groups.all", "/ui/search/groups?q=project"),
        ("groups.substring", "/ui/search/groups?q=77"),
        ("apps", "/ui/search/apps?q=app+7"),
        ("box.letter", "/ui/search/all?q=a"),
        ("box.no_name", "/ui/search/all?q=nobody"),
        ("page.letter", "/ui/search?q=t"),
        ("page.changed_name", "/ui/search?q={new}"),
        ("group_picker", &format!("/ui/apps/{app}/access")),
    ];
    requests.map(|(name, path)| MeasuredPage { name, path: path.to_owned(), times_us: Vec::new() }).into()
}
