//! `GET /api/admin/audit`: one page of the audit log of this node, another node or all nodes.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use hyper::Uri;
use serde_json::Value;
use symbolon_api::audit::{AuditLog, AuditQuery};
use symbolon_server_base::ports::AuditSearch;

use super::Admin;
use super::audit_log::MAX_LINES;
use super::cluster_audit::{self, AuditRequest, MergedAuditLog};
use super::page::{ListUrl, with_link};
use crate::http::login::attribution::{actor_filter, key_of_alias, name_users};
use crate::http::middleware::read::Params;
use crate::http::{ApiError, App};

const DEFAULT_LINES: usize = 100;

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
    fn skip_seen(self, lines: &mut Vec<Value>) {
        let seen = lines.iter().take(self.seen).take_while(|line| line["at_ms"] == self.at_ms).count();
        lines.drain(..seen);
    }

    /// The position after a page that began here.
    fn after_page(self, page: &[Value]) -> MergedLogCursor {
        // The page is empty if more entries share a timestamp than a node returns at once.
        let Some(at_ms) = page.last().and_then(|line| line["at_ms"].as_i64()) else {
            return MergedLogCursor { at_ms: self.at_ms.saturating_sub(1), seen: 0 };
        };
        let earlier = if at_ms == self.at_ms { self.seen } else { 0 };
        MergedLogCursor { at_ms, seen: earlier + page.iter().filter(|line| line["at_ms"] == at_ms).count() }
    }
}

pub(super) async fn list(
    State(app): State<Arc<App>>,
    _: Admin,
    uri: Uri,
    Params(query): Params<AuditQuery>,
) -> Result<Response, ApiError> {
    let limit = query.limit.unwrap_or(DEFAULT_LINES).min(MAX_LINES);
    let cursor = query.cursor.as_deref().map(MergedLogCursor::parse).transpose()?;
    let until_ms = query.until.map(|until| until.saturating_mul(1000).saturating_sub(1));
    let (actor, proven) = actor_filter(&app.handle.view(), query.actor.clone());
    let key = query.subject.as_deref().and_then(|typed| key_of_alias(&app.handle.view(), typed));
    let wanted = AuditRequest {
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
    let wanted = wanted.with_users(&app, query.user.as_deref()).await;
    let (mut log, is_cut, searched_since_ms) = read(&app, &query, wanted).await?;
    let cursor = cursor.unwrap_or(MergedLogCursor::START);
    cursor.skip_seen(&mut log.lines);
    let has_more = is_cut || log.lines.len() > limit;
    let unsearched =
        searched_since_ms.filter(|_| !has_more).map(|since_ms| MergedLogCursor { at_ms: since_ms - 1, seen: 0 });
    let continues = has_more || unsearched.is_some();
    log.lines.truncate(limit);
    log.lines = name_users(log.lines);
    let next = match &query.nodes {
        // A link that kept `limit=0` would never advance.
        _ if limit == 0 => AuditQuery { limit: None, ..query },
        None => AuditQuery { before: log.lines.last().and_then(|line| line["id"].as_i64()), cursor: None, ..query },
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
async fn read(
    app: &Arc<App>,
    query: &AuditQuery,
    wanted: AuditRequest,
) -> Result<(AuditLog<Value>, bool, Option<i64>), ApiError> {
    let Some(nodes) = &query.nodes else {
        let unavailable = |problem: String| ApiError::new(503, "unavailable", problem);
        let mut gaps = app.audit_coverage().await.map_err(unavailable)?.gaps;
        gaps.retain(|gap| gap.overlaps(wanted.since_ms, wanted.until_ms));
        let lines = app.audit_entries(AuditSearch { before: query.before, by_time: false, ..wanted.into() }).await;
        return Ok((
            AuditLog { lines: lines.map_err(unavailable)?, silent: None, gaps: Some(gaps), next: None },
            false,
            None,
        ));
    };
    if query.before.is_some() {
        let why =
            "before: cannot be combined with `nodes`, because each node numbers its audit log entries separately";
        return Err(ApiError::new(400, "invalid", why));
    }
    let wanted = AuditRequest { limit: wanted.limit.min(MAX_LINES), ..wanted };
    let MergedAuditLog { lines, silent, gaps, searched_since_ms } = match nodes.as_str() {
        "all" => cluster_audit::search_all(app, wanted).await,
        name => {
            let none = || ApiError::new(404, "not_found", format!("node {name:?} does not exist"));
            cluster_audit::search_one(app, name, wanted).await.ok_or_else(none)?
        }
    };
    let is_cut = lines.len() >= MAX_LINES;
    Ok((AuditLog { lines, silent: Some(silent), gaps: Some(gaps), next: None }, is_cut, searched_since_ms))
}
