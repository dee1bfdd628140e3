//! Caches the cluster's most recent changes for the overview, and reads them again when the state changes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use symbolon_base::ports::OriginFilter;
use symbolon_core::crdt::Digest;
use symbolon_core::state::{Client, Scope, View};
use symbolon_core::time::Tick;
use symbolon_http::app::App;
use symbolon_http::audit::cluster_audit::{self, AuditRequest};

use super::lock;
use crate::cluster::ClusterMonitor;

/// The number of changes that the page shows.
const MAX_SHOWN: usize = 5;
/// How many audit lines are searched for changes. Many lines are only sign-ins.
const MAX_SCANNED: usize = 200;
/// The shortest and the longest interval between reads of the audit logs while the page is open.
const MIN_INTERVAL_MS: u64 = 2_000;
const MAX_INTERVAL_MS: u64 = 30_000;
/// A page waits this long for other nodes, and then shows what this node has.
const PAGE_TIMEOUT: Duration = Duration::from_millis(200);

/// The collections whose changes are worth showing. For a node that does not answer, only the changed entries are
/// available, and many of those mean nothing to people.
const SHOWN_COLLECTIONS: [&str; 5] = ["clients/", "users/", "groups/", "memberships/", "scopes/"];

/// The actions that are shown although their entries name no changed object.
const RECOVERY_ACTIONS: [&str; 5] =
    ["restore_backup", "accept_database", "lose_database", "detect_rollback", "clear_clone"];

/// The cached audit entries.
#[derive(Default)]
pub(super) struct RecentChanges {
    pub(super) lines: Vec<Value>,
    /// The state digest and the time at which the lines were read.
    read_at: Option<(Digest, Tick)>,
    is_reading: bool,
}

/// Reads the audit logs in the background if the cache is stale.
pub(super) fn refresh(app: &Arc<App>) {
    let (state, now) = (app.handle.view().cells.root(), app.clock.now().tick);
    let mut latest = lock(&app.component::<ClusterMonitor>().latest);
    let is_due = latest.read_at.is_none_or(|(version, at)| {
        let age = now.0.saturating_sub(at.0);
        age >= MAX_INTERVAL_MS || (version != state && age >= MIN_INTERVAL_MS)
    });
    if latest.is_reading || !is_due {
        return;
    }
    latest.is_reading = true;
    let app = app.clone();
    tokio::spawn(async move {
        let lines = cluster_audit::search_all(&app, audit_request()).await.lines;
        update_cache(&app, lines, (state, now));
    });
}

/// Reads the audit logs for a page that waits for the result.
pub(super) async fn refresh_and_wait(app: &Arc<App>) {
    let (state, now) = (app.handle.view().cells.root(), app.clock.now().tick);
    if lock(&app.component::<ClusterMonitor>().latest)
        .read_at
        .is_some_and(|(version, at)| version == state && now.0 < at.0 + MAX_INTERVAL_MS)
    {
        return;
    }
    let own = app.handle.view().identity.node.to_string();
    let merged = match tokio::time::timeout(PAGE_TIMEOUT, cluster_audit::search_all(app, audit_request())).await {
        Ok(merged) => Some(merged),
        Err(_) => cluster_audit::search_one(app, &own, audit_request()).await,
    };
    update_cache(app, merged.map(|merged| merged.lines).unwrap_or_default(), (state, now));
}

fn audit_request() -> AuditRequest {
    AuditRequest { limit: MAX_SCANNED, authors: OriginFilter::This, replicated: true, ..AuditRequest::default() }
}

fn update_cache(app: &App, lines: Vec<Value>, version: (Digest, Tick)) {
    let test_objects = deleted_test_objects(&app.handle.view(), &lines);
    let is_shown = |line: &&Value| is_change(line) && !test_objects.contains(subject_id(line));
    let lines = lines.iter().filter(is_shown).take(MAX_SHOWN).cloned().collect();

    *lock(&app.component::<ClusterMonitor>().latest) =
        RecentChanges { lines, read_at: Some(version), is_reading: false };
}

/// The IDs of the temporary objects that `symbolon check` has deleted again. One run would otherwise fill the list.
fn deleted_test_objects<'a>(view: &View, lines: &'a [Value]) -> BTreeSet<&'a str> {
    let named = lines.iter().map(subject_id).filter(|id| is_test_name(id));
    // The test client has a generated ID.
    let clients = lines
        .iter()
        .flat_map(|line| line["changes"].as_array().into_iter().flatten())
        .filter(|change| change["field"] == "client_name" && change["old"].is_null())
        .filter(|change| change["new"].as_str().is_some_and(is_test_name))
        .filter_map(|change| change["object"].as_str()?.strip_prefix("clients/"));

    // A name alone must not hide a change that is still in effect.
    let exists =
        |id: &str| view.user(id).is_some() || view.get::<Client>(id).is_some() || view.get::<Scope>(id).is_some();
    named.chain(clients).filter(|id| !exists(id)).collect()
}

fn is_test_name(name: &str) -> bool {
    name.strip_prefix("check-").is_some_and(|rest| rest.len() == 12 && rest.bytes().all(|it| it.is_ascii_hexdigit()))
}

/// The ID of the client, user or scope that an audit entry changed; empty if it changed none.
fn subject_id(line: &Value) -> &str {
    let entries = line["entries"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let mut objects = entries.filter_map(|entry| entry.split_once('/'));
    objects.find(|(collection, _)| ["clients", "users", "scopes"].contains(collection)).map_or("", |(_, id)| id)
}

fn is_change(line: &Value) -> bool {
    let mut entries = line["entries"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let is_receipt = matches!(line["action"].as_str(), Some("changed" | "removed"));
    let is_known = |entry: &str| SHOWN_COLLECTIONS.iter().any(|collection| entry.starts_with(collection));
    let is_recovery = line["action"].as_str().is_some_and(|action| RECOVERY_ACTIONS.contains(&action));
    line["refused"].is_null() && (is_recovery || entries.any(|entry| !is_receipt || is_known(entry)))
}
