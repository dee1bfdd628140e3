//! The latest changes in the whole cluster, read anew when something changed.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use symbolon_core::crdt::Digest;
use symbolon_core::time::Tick;

use super::lock;
use crate::http::App;
use crate::http::admin::trails::{self, TrailRequest};
use crate::runtime::ports::Authors;

/// Changes on the page.
const SHOWN: usize = 5;
/// How many audit lines are searched for changes. Many lines are only sign-ins.
const READ: usize = 200;
/// The shortest and the longest interval between reads of the audit trails while somebody watches.
const SOONEST_MS: u64 = 2_000;
const LATEST_MS: u64 = 30_000;
/// A page waits this long for other nodes, and then shows what this node has.
const PATIENCE: Duration = Duration::from_millis(200);

/// The collections whose changes are worth showing. For a node that does not answer, only the changed entries are
/// available, and many of those mean nothing to people.
const KNOWN: [&str; 5] = ["clients/", "users/", "groups/", "memberships/", "scopes/"];

/// What was read.
#[derive(Default)]
pub(super) struct Latest {
    pub(super) lines: Vec<Value>,
    /// The state digest and the time at which the lines were read.
    of: Option<(Digest, Tick)>,
    is_reading: bool,
}

/// Reads the trails in the background, if something changed.
pub(super) fn refresh(app: &Arc<App>) {
    let (state, now) = (app.handle.view().cells.root(), app.clock.now().tick);
    let mut latest = lock(&app.watch.latest);
    let is_due = latest.of.is_none_or(|(of, at)| {
        let age = now.0.saturating_sub(at.0);
        age >= LATEST_MS || (of != state && age >= SOONEST_MS)
    });
    if latest.is_reading || !is_due {
        return;
    }
    latest.is_reading = true;
    let app = app.clone();
    tokio::spawn(async move {
        let lines = trails::all(&app, wanted()).await.lines;
        keep(&app, lines, (state, now));
    });
}

/// Reads the audit trails for a page that waits for the result.
pub(super) async fn read(app: &Arc<App>) {
    let (state, now) = (app.handle.view().cells.root(), app.clock.now().tick);
    if lock(&app.watch.latest).of.is_some_and(|(of, at)| of == state && now.0 < at.0 + LATEST_MS) {
        return;
    }
    let own = app.handle.view().identity.node.to_string();
    let trails = match tokio::time::timeout(PATIENCE, trails::all(app, wanted())).await {
        Ok(trails) => Some(trails),
        Err(_) => trails::one(app, &own, wanted()).await,
    };
    keep(app, trails.map(|trails| trails.lines).unwrap_or_default(), (state, now));
}

fn wanted() -> TrailRequest {
    TrailRequest { limit: READ, authors: Authors::This, replicated: true, ..TrailRequest::default() }
}

fn keep(app: &App, lines: Vec<Value>, of: (Digest, Tick)) {
    let lines = lines.into_iter().filter(is_change).take(SHOWN).collect();
    *lock(&app.watch.latest) = Latest { lines, of: Some(of), is_reading: false };
}

fn is_change(line: &Value) -> bool {
    let mut entries = line["entries"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let is_heard = matches!(line["action"].as_str(), Some("changed" | "removed"));
    let is_known = |entry: &str| KNOWN.iter().any(|collection| entry.starts_with(collection));
    line["refused"].is_null() && entries.any(|entry| !is_heard || is_known(entry))
}
