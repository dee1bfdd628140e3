//! Measures searches and reports on a node with many users and a long audit log, and the memory that the log costs.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use hyper::Method;
use rusqlite::Connection;
use serde_json::json;
use symbolon_core::time::Wall;

use super::BenchConfig;
use super::figure::{Figure, Goal};
use super::pages::{USERS_PER_APP, get, populate};
use super::population::{TEAM, login_name};
use crate::client::api::Session;
use crate::client::http::HttpRequest;
use crate::modes::live::cluster::{PASSWORD, USER};
use crate::modes::live::{Cluster, ClusterLayout, proc};
use crate::numbers::quantile;
use crate::report::print_note;

const GOAL_MS: f64 = 100.0;
/// The memory that the long log may add. This allows for the variation between two starts.
const GOAL_MIB: f64 = 16.0;
/// The period that the log covers.
const PERIOD_MS: u64 = 300 * 86_400_000;
const BULK_PATH: &str = "/ui/bulk";
const INDEX_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) async fn measure(config: &BenchConfig) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::create_files(&ClusterLayout { tls: false, ..ClusterLayout::with_nodes(1) }).await?;
    cluster.start().await?;
    let (node, now) =
        (&cluster.nodes()[0], Wall::from_seconds(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs()));
    print_note(&format!("creating {} users …", config.page_users));
    let admin = node.api.login(USER, PASSWORD).await?;
    let app = populate(&cluster, &admin, config.page_users, config.page_users.div_ceil(USERS_PER_APP)).await?;
    let pages = pages_to_measure(config, &app, now);
    node.stop().await?;
    let (_, short_mib) = measure_pages(&cluster, &pages, config.visits / 10).await?;

    print_note(&format!("adding {} audit entries …", config.audit_entries));
    node.stop().await?;
    let mut database = Connection::open(node.database())?;
    let transaction = database.transaction()?;
    for number in 0..config.audit_entries {
        let insert = "INSERT INTO audit (at_ms, line, entry_id) VALUES (?1, ?2, ?3)";
        transaction.prepare_cached(insert)?.execute(generate_entry(config, &app, now, number))?;
    }
    transaction.commit()?;
    database.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)")?;

    // The node indexes these rows in the background, as it does after an upgrade.
    cluster.restart(0).await?;
    let begin = Instant::now();
    let unindexed = "SELECT (SELECT max(id) FROM audit) - coalesce(max(id), 0) FROM audit INDEXED BY audit_blocks \
                     WHERE block_header IS NOT NULL";
    while database.query_row(unindexed, [], |row| row.get::<_, i64>(0))? > 1000 {
        ensure!(begin.elapsed() < INDEX_TIMEOUT, "the node did not index its audit log");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let indexing = Figure::new("audit.indexing", begin.elapsed().as_secs_f64(), "s");
    node.stop().await?;
    drop(database);

    let (mut figures, long_mib) = measure_pages(&cluster, &pages, config.visits).await?;
    cluster.stop_all().await?;
    figures.extend([indexing, Figure::new("audit.resident", long_mib, "MiB")]);
    figures.push(Figure::new("audit.resident.growth", long_mib - short_mib, "MiB").with_goal(Goal::AtMost(GOAL_MIB)));
    Ok(figures)
}

fn pages_to_measure(config: &BenchConfig, app: &str, now: Wall) -> Vec<(&'static str, String)> {
    let (user, midway_ms) = (login_name(config.page_users / 2 + 7), now.0 - PERIOD_MS / 2);
    vec![
        ("latest", "/ui/audit".to_owned()),
        ("older", format!("/ui/audit?before={midway_ms}.0")),
        ("user", format!("/ui/audit?q={user}")),
        ("user.exact", format!("/api/admin/audit?nodes=all&user={user}")),
        ("actor", format!("/ui/audit?who={user}")),
        ("group", format!("/ui/audit?q={TEAM}")),
        ("app", format!("/ui/audit?q={app}")),
        ("app.failures", format!("/ui/audit?q={app}&failures=true")),
        ("failures", "/ui/audit?failures=true".to_owned()),
        ("no_match", "/ui/audit?q=nobody".to_owned()),
        ("people.by_name", "/ui/people?sort=name".to_owned()),
        ("people.by_sign_in", "/ui/people?sort=latest-sign-in".to_owned()),
        ("people.invited", "/ui/people?state=invited".to_owned()),
        ("people.not_set_up", "/ui/people?state=not-set-up".to_owned()),
        ("people.no_second_factor", "/ui/people?state=no-second-factor".to_owned()),
        ("people.inactive", "/ui/people?state=inactive-90".to_owned()),
        ("bulk", BULK_PATH.to_owned()),
        ("access", "/ui/access".to_owned()),
        ("access.roles", "/ui/access/roles".to_owned()),
        ("offboardings", "/ui/access/offboardings".to_owned()),
        ("access.app", format!("/ui/access/apps/{app}")),
        ("offboard", format!("/ui/people/{user}/offboard")),
    ]
}

/// Starts the node and requests each page. Returns the response times, and the resident memory in MiB.
async fn measure_pages(cluster: &Cluster, pages: &[(&str, String)], visits: usize) -> Result<(Vec<Figure>, f64)> {
    cluster.restart(0).await?;
    let (node, mut figures) = (&cluster.nodes()[0], Vec::new());
    let admin = node.api.login(USER, PASSWORD).await?;
    let bulk = bulk_request(&admin, &get(&node.api, &admin, "/ui/people").await?);
    for (name, path) in pages {
        let mut times_us = Vec::new();
        for _ in 0..visits {
            let begin = Instant::now();
            match path.as_str() {
                BULK_PATH => ensure!(node.api.http().send(&bulk).await?.status.is_success(), "{path} failed"),
                _ => drop(get(&node.api, &admin, path).await?),
            }
            times_us.push(u32::try_from(begin.elapsed().as_micros())?);
        }
        times_us.sort_unstable();
        let p99_ms = f64::from(quantile(&times_us, 0.99).unwrap_or_default()) / 1000.0;
        figures.push(Figure::new(format!("audit.{name}.p99"), p99_ms, "ms").with_goal(Goal::AtMost(GOAL_MS)));
    }
    let resident = proc::resident_bytes(node.pid().await?).context("cannot read the node's memory usage")?;
    Ok((figures, resident as f64 / f64::from(1 << 20)))
}

/// Requests the confirmation page for disabling all users on one page of the list.
fn bulk_request(admin: &Session, list: &str) -> HttpRequest {
    let users = list.split(r#"name="user" value=""#).skip(1).filter_map(|rest| rest.split('"').next());
    let form = users.fold("action=disable".to_owned(), |form, user| form + "&user=" + user);
    HttpRequest {
        method: Method::POST,
        path: BULK_PATH.to_owned(),
        cookie: Some(admin.cookie.clone()),
        headers: vec![("sec-fetch-site", "same-origin".to_owned())],
        body: Some(("application/x-www-form-urlencoded", form.into_bytes())),
        ..HttpRequest::default()
    }
}

/// Half of the entries are a peer's changes that arrive up to an hour late. The others are tokens and sign-ins.
fn generate_entry(config: &BenchConfig, app: &str, now: Wall, number: u64) -> (i64, Vec<u8>, Option<[u8; 16]>) {
    let index = number * 7919 % config.page_users;
    let (user, id, peer) = (login_name(index), format!("{number:032x}"), "5f".repeat(16));
    let (mut at_ms, visitor) =
        (now.0 - PERIOD_MS + PERIOD_MS / config.audit_entries * number, "anonymous at 192.0.2.1");
    let mut entry = match (number + number / config.page_users) % 10 {
        0 => {
            json!({ "actor": visitor, "action": "login", "subject": user, "refused": "incorrect username or password" })
        }
        1 | 2 => json!({ "actor": visitor, "action": "login", "subject": user, "session": id }),
        3 | 4 => json!({ "actor": visitor, "action": "token", "subject": app, "details": { "user": user } }),
        _ => {
            at_ms -= number * 104_729 % 3_600_000;
            let object = format!("users/{user}");
            json!({
                "actor": "operator", "action": "edit_user", "subject": user, "entries": [object],
                "changes": [{ "object": object, "field": "name", "old": null, "new": format!("Name {number}") }],
                "entry_id": id, "origin": peer, "origin_name": "n2", "node": peer, "written_ms": at_ms,
            })
        }
    };
    (entry["users"], entry["subs"]) = (json!([user]), json!([format!("{index:036x}")]));
    entry["address"] = json!("192.0.2.1");
    let entry_id = entry["entry_id"].is_string().then(|| u128::from(number).to_be_bytes());
    (at_ms as i64, entry.to_string().into_bytes(), entry_id)
}
