//! `GET /api/admin/audit`: one page of the audit log of this node, another node or all nodes.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use hyper::Uri;
use serde_json::Value;
use symbolon_api::audit::{AuditLog, AuditQuery};
use symbolon_base::ports::AuditSearch;

use super::page::{ListUrl, with_link};
use crate::app::App;
use crate::audit::MAX_RESPONSE_ENTRIES;
use crate::audit::cluster_audit::{self, AuditRequest, MergedAuditLog};
use crate::commit::Admin;
use crate::login::attribution::{actor_filter, add_authenticated_users, key_of_alias};
use crate::middleware::error::ApiError;
use crate::middleware::read::Params;

const DEFAULT_ENTRY_LIMIT: usize = 100;

/// A position in the logs of several nodes, which number their entries separately: a timestamp, and how many entries
/// with that timestamp were on earlier pages.
#[derive(Clone, Copy)]
struct MergedLogCursor {
    at_ms: i64,
    seen: usize,
}

impl MergedLogCursor {
    const START: MergedLogCursor = MergedLogCursor { at_ms: i64::MAX, seen: 0 };

    fn parse(text: &str) -> Result<MergedLogCursor, ApiError> {
        let parse = || {
            let (at_ms, seen) = text.split_once('.')?;
            Some(MergedLogCursor { at_ms: at_ms.parse().ok()?, seen: seen.parse::<u16>().ok()?.into() })
        };
        parse().ok_or_else(|| ApiError::new(400, "invalid", "cursor: must be copied from the link to the next page"))
    }

    /// Removes the entries that were on earlier pages.
    fn skip_seen(self, entries: &mut Vec<Value>) {
        let seen = entries.iter().take(self.seen).take_while(|entry| entry["at_ms"] == self.at_ms).count();
        entries.drain(..seen);
    }

    /// The position after a page that began here.
    fn after_page(self, page: &[Value]) -> MergedLogCursor {
        // The page is empty if more entries share a timestamp than a node returns at once.
        let Some(at_ms) = page.last().and_then(|entry| entry["at_ms"].as_i64()) else {
            return MergedLogCursor { at_ms: self.at_ms.saturating_sub(1), seen: 0 };
        };
        let earlier = if at_ms == self.at_ms { self.seen } else { 0 };
        MergedLogCursor { at_ms, seen: earlier + page.iter().filter(|entry| entry["at_ms"] == at_ms).count() }
    }
}

pub(super) async fn list(
    State(app): State<Arc<App>>,
    _: Admin,
    uri: Uri,
    Params(query): Params<AuditQuery>,
) -> Result<Response, ApiError> {
    let limit = query.limit.unwrap_or(DEFAULT_ENTRY_LIMIT).min(MAX_RESPONSE_ENTRIES);
    let cursor = query.cursor.as_deref().map(MergedLogCursor::parse).transpose()?;
    // `until` is exclusive, whereas `until_ms` is inclusive.
    let until_ms = query.until.map(|until| until.saturating_mul(1000).saturating_sub(1));
    let (actor, proven) = actor_filter(&app.handle.view(), query.actor.clone());
    let key = query.subject.as_deref().and_then(|typed| key_of_alias(&app.handle.view(), typed));
    let search = AuditRequest {
        since_ms: query.since.unwrap_or(0).saturating_mul(1000),
        until_ms: until_ms.into_iter().chain(cursor.map(|cursor| cursor.at_ms)).min(),
        actor,
        proven,
        subject: query.subject.clone(),
        also: key,
        failures: query.failures == Some(true),
        // One more entry shows whether the log continues.
        limit: limit + 1 + cursor.map_or(0, |cursor| cursor.seen),
        ..AuditRequest::default()
    };
    let search = search.with_users(&app, query.user.as_deref()).await;
    let (mut log, is_truncated, searched_since_ms) = read_entries(&app, &query, search).await?;
    let cursor = cursor.unwrap_or(MergedLogCursor::START);
    cursor.skip_seen(&mut log.lines);
    let has_more = is_truncated || log.lines.len() > limit;
    let unsearched =
        searched_since_ms.filter(|_| !has_more).map(|since_ms| MergedLogCursor { at_ms: since_ms - 1, seen: 0 });
    let continues = has_more || unsearched.is_some();
    log.lines.truncate(limit);
    log.lines = add_authenticated_users(log.lines);
    let next = match &query.nodes {
        // A link that kept `limit=0` would never advance.
        _ if limit == 0 => AuditQuery { limit: None, ..query },
        None => AuditQuery { before: log.lines.last().and_then(|entry| entry["id"].as_i64()), cursor: None, ..query },
        Some(_) => {
            let MergedLogCursor { at_ms, seen } = unsearched.unwrap_or_else(|| cursor.after_page(&log.lines));
            AuditQuery { cursor: Some(format!("{at_ms}.{seen}")), ..query }
        }
    };
    log.next = continues.then(|| ListUrl::new(&app, &uri).with_query(&next));
    Ok(with_link(&log, log.next.as_deref()))
}

/// Reads the latest matching entries. Also returns whether a limit on the responses of nodes left out older ones,
/// and [`MergedAuditLog::searched_since_ms`].
async fn read_entries(
    app: &Arc<App>,
    query: &AuditQuery,
    search: AuditRequest,
) -> Result<(AuditLog<Value>, bool, Option<i64>), ApiError> {
    let Some(nodes) = &query.nodes else {
        let unavailable = |problem: String| ApiError::new(503, "unavailable", problem);
        let mut gaps = app.audit_coverage().await.map_err(unavailable)?.gaps;
        gaps.retain(|gap| gap.overlaps(search.since_ms, search.until_ms));
        let entries = app.audit_entries(AuditSearch { before: query.before, by_time: false, ..search.into() }).await;
        return Ok((
            AuditLog { lines: entries.map_err(unavailable)?, silent: None, gaps: Some(gaps), next: None },
            false,
            None,
        ));
    };
    if query.before.is_some() {
        let reason =
            "before: cannot be combined with `nodes`, because each node numbers its audit log entries separately";
        return Err(ApiError::new(400, "invalid", reason));
    }
    let search = AuditRequest { limit: search.limit.min(MAX_RESPONSE_ENTRIES), ..search };
    let MergedAuditLog { lines: entries, unreachable: silent, gaps, searched_since_ms } = match nodes.as_str() {
        "all" => cluster_audit::search_all(app, search).await,
        name => {
            let unknown_node = || ApiError::new(404, "not_found", format!("node {name:?} does not exist"));
            cluster_audit::search_one(app, name, search).await.ok_or_else(unknown_node)?
        }
    };
    let is_truncated = entries.len() >= MAX_RESPONSE_ENTRIES;
    Ok((
        AuditLog { lines: entries, silent: Some(silent), gaps: Some(gaps), next: None },
        is_truncated,
        searched_since_ms,
    ))
}
