//! Counts the scheduled backups and audit entries that a change of the settings deletes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use symbolon_api::settings::PendingDeletion;
use symbolon_base::ports::AuditLog;
use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Message;
use symbolon_core::request::{Refusal, Unavailable};
use symbolon_core::state::{BackupSchedule, GeneralSection, SectionName};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit_copy::AuditKey;
use tokio::task::JoinSet;

use crate::app::App;
use crate::middleware::error::{ApiError, to_api_reason};
use crate::node_name::name_or_id;
use crate::ops;
use crate::peer::query::backups::KIND;
use crate::settings::candidate::{SectionCandidate, UpdateMode};

/// The wait for a node's list of backups. Its disk or its network may hang.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of audit entries that are counted in one query.
const PAGE_ENTRIES: usize = 10_000;

/// What saving these values deletes; `None` if the change keeps everything. A shorter audit retention is reported even
/// if no entry is old enough yet. Call this before saving, because the deletion starts at once.
pub async fn preview(
    app: &Arc<App>,
    section: &str,
    values: &BTreeMap<String, Value>,
    mode: UpdateMode,
) -> Result<Option<PendingDeletion>, ApiError> {
    let Some(name @ SectionName::General(general @ (GeneralSection::Backups | GeneralSection::Audit))) =
        SectionName::parse(section)
    else {
        return Ok(None);
    };
    let candidate = SectionCandidate::resolve(&app.handle.view(), &name, values, mode).map_err(Refusal::from)?;
    let settings = candidate.into_update().settings;
    match (general, settings.backup_schedule()) {
        (GeneralSection::Audit, _) => count_audit_entries(app, settings.audit_retention()).await,
        (_, Some(schedule)) => Ok(count_backups(app, schedule).await),
        (_, None) => Ok(None),
    }
}

async fn count_audit_entries(app: &App, retention: Duration) -> Result<Option<PendingDeletion>, ApiError> {
    let current = app.handle.view().audit_retention();
    if retention >= current {
        return Ok(None);
    }
    let [mut after, last] = [current, retention].map(|age| AuditKey(app.now().before(age).0 as i64, [0; 16]));
    let count = move |log: &dyn AuditLog| {
        let mut count = 0;
        loop {
            let keys = log.keys(after, last, PAGE_ENTRIES)?;
            let Some(key) = keys.last() else { return Ok(count) };
            (after, count) = (*key, count + keys.len() as u64);
        }
    };
    let count: u64 = app.with_audit_log(count).await.map_err(|_| Unavailable::Busy)?;
    let days = retention.as_secs() / 86_400;
    let message = Message::new(
        "change_deletes_audit_entries",
        "this change permanently deletes {count} of the audit entries, and the others once they are {days} days old",
        &[&count, &days],
    );
    Ok(Some(describe(count, Vec::new(), message)))
}

fn describe(count: u64, uncounted_nodes: Vec<String>, message: Message) -> PendingDeletion {
    PendingDeletion { count, uncounted_nodes, reason: to_api_reason(&message), message: message.text }
}

async fn count_backups(app: &Arc<App>, schedule: BackupSchedule) -> Option<PendingDeletion> {
    let current = app.handle.view().backup_schedule();
    // Turning the schedule on also deletes backups, if an earlier schedule kept more.
    if current.is_some_and(|current| schedule.keep >= current.keep) || app.settings.node_settings().is_none() {
        return None;
    }
    let mut lists = JoinSet::new();
    for node in app.members.other_members().into_iter().chain([app.handle.view().identity.node]) {
        let app = app.clone();
        lists.spawn(async move { (node, tokio::time::timeout(LIST_TIMEOUT, list_backups(&app, node)).await) });
    }
    let (mut count, mut uncounted_nodes) = (0, Vec::new());
    for (node, list) in lists.join_all().await {
        match list {
            Ok(Some(existing)) => count += count_expired(schedule, existing, app.now()),
            _ => uncounted_nodes.push(name_or_id(&app.handle.view(), node).to_string()),
        }
    }
    uncounted_nodes.sort();
    let message = match uncounted_nodes.join(", ") {
        nodes if count == 0 && (nodes.is_empty() || current.is_none()) => return None,
        nodes if nodes.is_empty() => Message::new(
            "change_deletes_backups",
            "this change permanently deletes {count} of the scheduled backups",
            &[&count],
        ),
        nodes => Message::new(
            "change_deletes_uncounted_backups",
            "the backups of {nodes} could not be counted; on the other nodes, this change permanently deletes {count}",
            &[&nodes, &count],
        ),
    };
    Some(describe(count, uncounted_nodes, message))
}

async fn list_backups(app: &App, node: NodeId) -> Option<Vec<Wall>> {
    if node == app.handle.view().identity.node {
        return ops::backups::list_scheduled(app).await.ok();
    }
    let times_ms: Vec<u64> = serde_json::from_slice(&app.members.send_query(node, KIND, &[]).await.ok()?).ok()?;
    Some(times_ms.into_iter().map(Wall).collect())
}

/// How many of a node's backups its next check deletes. A backup that is due displaces one more.
fn count_expired(schedule: BackupSchedule, mut existing: Vec<Wall>, now: Wall) -> u64 {
    if schedule.is_backup_due(&existing, now) {
        existing.push(now);
    }
    schedule.expired_backups(&existing, now).len() as u64
}
