//! Benchmarks a forward auth check over HTTP against a baseline handler that only decrypts one cookie. Both get the
//! same request, in alternating periods of load. The shared endpoint is compared with one app's in the same way.

use std::ops::Range;

use anyhow::{Context, Result};
use axum::http::{Method, header};
use serde_json::json;
use symbolon_baseline::forward_auth::{CHECK_PATH, cookie_of_length};

use super::BenchConfig;
use super::figure::{Figure, Goal};
use super::tokens::{LoadTarget, LoadTotals, launch_baseline};
use crate::client::api::Api;
use crate::client::http::{HttpRequest, Reply};
use crate::modes::live::cluster::{PASSWORD, USER};
use crate::modes::live::{Cluster, ClusterLayout};
use crate::report::print_note;

const SHARED_PATH: &str = "/forward-auth-shared/relay";
const APPS: usize = 100;
const MANY_APPS: usize = 1_000;
const GROUPS: [&str; 5] = ["engineering", "family", "media", "on-call", "staff"];
/// What Chromium sends for a page, and what Traefik adds.
const HEADERS: [(&str, &str); 14] = [
    ("user-agent", "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0"),
    ("accept", "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8"),
    ("accept-encoding", "gzip, deflate, br, zstd"),
    ("accept-language", "en-US,en;q=0.9"),
    ("referer", "https://app0.example.org/"),
    ("sec-fetch-dest", "document"),
    ("sec-fetch-mode", "navigate"),
    ("sec-fetch-site", "same-origin"),
    ("x-forwarded-for", "192.0.2.7"),
    ("x-forwarded-host", "app0.example.org"),
    ("x-forwarded-method", "GET"),
    ("x-forwarded-port", "443"),
    ("x-forwarded-proto", "https"),
    ("x-forwarded-uri", "/pages/start?tab=2"),
];

pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let workers = std::thread::available_parallelism()?.get();
    let cluster = start_node(workers).await?;
    let node = cluster.nodes().first().context("the cluster has no nodes")?;
    let cookie = sign_in(&node.api).await?;
    let (process, port) = launch_baseline(&[], Some(workers), &cluster.dir().join("bare.log")).await?;
    let baseline_request = build_request(CHECK_PATH, &cookie_of_length(cookie.len())?);
    let mut sides = [
        (LoadTarget::new(node.port, node.pid().await?), build_request(CHECK_PATH, &cookie), LoadTotals::default()),
        (LoadTarget::new(port, process.pid()), baseline_request, LoadTotals::default()),
    ];
    for turn in 0..config.slices * 2 {
        let (side, request, sum) = &mut sides[usize::from(turn % 4 == 0 || turn % 4 == 3)];
        sum.measure_slice(side, request, config.slice).await?;
    }
    process.stop().await?;
    cluster.stop_all().await?;
    let [(.., ours), (.., bare)] = sides;
    let cpu =
        Figure::new("forward_auth.cpu", ours.cpu_us(), "µs").with_baseline("bare.forward_auth.cpu", bare.cpu_us());
    let rate = Figure::new("forward_auth.rate", ours.requests_per_s(), "1/s")
        .with_baseline("bare.forward_auth.rate", bare.requests_per_s());
    Ok(vec![cpu.with_goal(Goal::AtMost(1.5)), rate])
}

/// Compares the shared endpoint with `check`, the cheapest endpoint of one app.
pub(super) async fn measure_shared(config: &BenchConfig) -> Result<Vec<Figure>> {
    print_note("comparing the shared forward auth endpoint with one app's …");
    let cluster = start_node(std::thread::available_parallelism()?.get()).await?;
    let node = cluster.nodes().first().context("the cluster has no nodes")?;
    let target = LoadTarget::new(node.port, node.pid().await?);
    let cookie = sign_in(&node.api).await?;

    let few = compare_endpoints(config, &target, &cookie, APPS).await?;
    add_apps(&node.api, APPS..MANY_APPS).await?;
    let many = compare_endpoints(config, &target, &cookie, MANY_APPS).await?;

    cluster.stop_all().await?;
    Ok(vec![few, many])
}

async fn compare_endpoints(config: &BenchConfig, target: &LoadTarget, cookie: &str, apps: usize) -> Result<Figure> {
    let mut sides = [SHARED_PATH, CHECK_PATH].map(|path| (build_request(path, cookie), LoadTotals::default()));

    // The first slice is discarded, because the node may still be busy with the new apps.
    LoadTotals::default().measure_slice(target, &sides[0].0, config.slice).await?;

    // The expected difference is small, so short slices spread the machine's noise over both sides.
    for turn in 0..config.slices * 8 {
        let (request, totals) = &mut sides[usize::from(turn % 4 == 0 || turn % 4 == 3)];
        totals.measure_slice(target, request, config.slice / 4).await?;
    }

    let [(_, shared), (_, one_app)] = sides;
    Ok(Figure::new(format!("forward_auth.shared.{apps}_apps.cpu"), shared.cpu_us(), "µs")
        .with_baseline(format!("forward_auth.{apps}_apps.cpu"), one_app.cpu_us())
        .with_goal(Goal::AtMost(1.1)))
}

async fn start_node(workers: usize) -> Result<Cluster> {
    let layout = ClusterLayout { tls: false, workers: Some(workers), ..ClusterLayout::with_nodes(1) };
    let mut cluster = Cluster::create_files(&layout).await?;
    cluster.start().await?;
    Ok(cluster)
}

async fn add_apps(api: &Api, numbers: Range<usize>) -> Result<()> {
    let admin = api.login(USER, PASSWORD).await?;
    for id in numbers.map(|number| format!("app{number}")) {
        let origins = [format!("https://{id}.example.org")];
        let app =
            json!({ "client_id": id, "client_name": id, "protect": true, "origins": origins, "for": ["staff"] });
        api.send_json(&admin, Method::POST, "/api/admin/clients", app).await?;
    }
    Ok(())
}

/// Creates the apps and a user, signs in to the first app, and returns the site's cookie with its name.
async fn sign_in(api: &Api) -> Result<String> {
    let admin = api.login(USER, PASSWORD).await?;
    for group in GROUPS {
        api.send_json(&admin, Method::PUT, &format!("/api/admin/groups/{group}"), json!({})).await?;
    }
    add_apps(api, 0..APPS).await?;
    let password = "tundra violin oboe 47";
    let mut user = json!({ "username": "eva", "name": "Eva Example", "password": password, "groups": GROUPS });
    (user["email"], user["email_verified"]) = (json!("eva@example.org"), json!(true));
    api.send_json(&admin, Method::POST, "/api/admin/users", user).await?;
    let session = api.login("eva", password).await?;

    let send = async |path: String, cookie: Option<String>| {
        let headers = HEADERS.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        api.http().send(&HttpRequest { path, cookie, headers, ..HttpRequest::default() }).await
    };
    let started = send(CHECK_PATH.to_owned(), None).await?;
    let authorized = send(next_path(&started)?, Some(session.cookie)).await?;
    first_cookie(&send(next_path(&authorized)?, Some(first_cookie(&started)?)).await?)
}

fn next_path(reply: &Reply) -> Result<String> {
    let location = reply.headers.get(header::LOCATION).with_context(|| format!("no redirect: {}", reply.text()))?;
    Ok(format!("/{}", location.to_str()?.splitn(4, '/').nth(3).unwrap_or_default()))
}

fn first_cookie(reply: &Reply) -> Result<String> {
    let cookie = reply.headers.get(header::SET_COOKIE).with_context(|| format!("no cookie: {}", reply.text()))?;
    Ok(cookie.to_str()?.split(';').next().unwrap_or_default().to_owned())
}

fn build_request(path: &str, cookie: &str) -> Vec<u8> {
    let headers: String = HEADERS.iter().flat_map(|(name, value)| [*name, ": ", *value, "\r\n"]).collect();
    format!("GET {path} HTTP/1.1\r\nhost: 127.0.0.1\r\n{headers}cookie: theme=dark; {cookie}\r\n\r\n").into_bytes()
}
