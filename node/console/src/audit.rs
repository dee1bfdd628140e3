//! The console page that shows the audit log of all nodes, as `symbolon audit` prints it. The filter is in the query
//! string.

mod history;

use std::ops::RangeInclusive;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::{IntoResponse, Response};
use hyper::{HeaderMap, StatusCode};
use serde_json::Value;
use symbolon_api::audit::{AuditGap, GapKind};
use symbolon_base::formats::date::{DateError, Zone, iso_date, time_of_day};
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_http::audit::MAX_RESPONSE_ENTRIES;
use symbolon_http::audit::cluster_audit::{self, AuditRequest, MergedAuditLog};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::dates::format_date;
use symbolon_http::pages::response::render;
use symbolon_http::pages::zone::browser_zone;

use self::history::HistoryTarget;
use super::audit_format::{AuditFormatter, AuditRow};
use super::frame::{Frame, MenuItem};
use super::users::access_check::find_app;
use super::users::pager::query_string;
use super::users::{UserMatch, match_user};
use super::{Console, query_param};
use crate::routing::{Requirement, Routes, get};

/// The number of lines on a page, unless the query string asks for more.
const DEFAULT_PAGE_SIZE: usize = 100;
/// The maximum number of entries on a page. More would not fit into one node's response.
const MAX_PAGE_SIZE: usize = 200;
/// The maximum number of searches for one page of a history. The next page continues where they ended.
const MAX_HISTORY_SEARCHES: usize = 10;

pub(crate) fn routes() -> Routes {
    Routes::new().route("/ui/audit", get(list, Requirement::VIEW))
}

#[derive(Template)]
#[template(path = "console/audit.html")]
struct AuditPage {
    frame: Frame,
    /// The search filter, as it was typed.
    sought: AuditFilter,
    /// The name of the object whose history is shown, and the path of its page.
    object: Option<(String, Option<String>)>,
    days: Vec<AuditDay>,
    /// A sentence for each gap in the results.
    gaps: Vec<String>,
    /// The query of the next page, if there may be one.
    older: Option<String>,
    zone: Zone,
    /// Today's date in the reader's time zone.
    today: String,
}

impl AuditPage {
    fn title(&self) -> SafeHtml<'_> {
        let text = &self.frame.text.trail;
        self.object.as_ref().map_or_else(|| text.title(), |(name, _)| text.history_of(name))
    }

    fn local_time(&self, entry: &AuditRow) -> String {
        time_of_day(self.zone.to_local(entry.at))
    }

    /// The UTC offset of a line whose local time is ambiguous without it.
    fn ambiguous_offset(&self, entry: &AuditRow) -> Option<String> {
        self.zone.is_ambiguous_time(entry.at).then(|| self.zone.offset_name(entry.at))
    }
}

struct AuditDay {
    /// Such as `2026-12-17`.
    date: String,
    title: SafeHtml<'static>,
    lines: Vec<AuditRow>,
}

/// The search criteria of the audit page.
#[derive(Clone)]
pub(crate) struct AuditFilter {
    target: Option<HistoryTarget>,
    /// A text that the subject of a line must contain.
    subject: String,
    /// The login name of the actor to search for.
    who: String,
    /// The first day to include.
    since: DateField,
    /// The last day to include.
    until: DateField,
    node: String,
    /// Whether only rejected requests are shown.
    failures: bool,
    limit: usize,
    pub(super) before: Option<AuditCursor>,
}

/// A date input of the filter.
#[derive(Clone)]
struct DateField {
    /// The submitted value, such as `2026-12-17`.
    typed: String,
    /// That day in the reader's time zone, in Unix milliseconds; `None` if the value is empty or invalid.
    day_ms: Option<RangeInclusive<i64>>,
    /// Why the value is invalid, in English.
    problem: Option<String>,
}

impl DateField {
    fn parse(typed: String, zone: &Zone, describe: fn(&str, DateError) -> String) -> DateField {
        match (!typed.is_empty()).then(|| zone.day_ms(&typed)).transpose() {
            Ok(day_ms) => DateField { typed, day_ms, problem: None },
            Err(error) => DateField { problem: Some(describe(&typed, error)), typed, day_ms: None },
        }
    }

    fn first_ms(&self) -> Option<i64> {
        self.day_ms.as_ref().map(|day| *day.start())
    }

    fn last_ms(&self) -> Option<i64> {
        self.day_ms.as_ref().map(|day| *day.end())
    }
}

/// A position in the merged audit logs: a timestamp, and how many entries with that timestamp precede the next page.
/// Entry IDs would not work, because each node has its own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct AuditCursor {
    pub(super) at_ms: i64,
    pub(super) skip_count: usize,
}

impl AuditCursor {
    fn parse(text: &str) -> Option<AuditCursor> {
        let (at_ms, seen) = text.split_once('.')?;
        Some(AuditCursor { at_ms: at_ms.parse().ok()?, skip_count: seen.parse::<u16>().ok()?.into() })
    }
}

impl AuditFilter {
    /// Parses a query string. The filter must not be applied if it has a [`problem`](AuditFilter::date_error).
    pub(super) fn from_query(view: &View, query: &str, zone: &Zone) -> AuditFilter {
        let param = |name: &str| query_param(query, name).unwrap_or_default().trim().to_owned();
        let limit = param("lines").parse().unwrap_or(DEFAULT_PAGE_SIZE).clamp(1, MAX_PAGE_SIZE);
        let before = AuditCursor::parse(&param("before"));
        let since = DateField::parse(param("since"), zone, start_date_error);
        let mut until = DateField::parse(param("until"), zone, end_date_error);
        if since.first_ms().zip(until.first_ms()).is_some_and(|(since, until)| until < since) {
            until.problem = Some("the end date is before the start date".to_owned());
        }
        let failures = !matches!(param("failures").as_str(), "" | "false");
        AuditFilter {
            target: HistoryTarget::from_query(view, query),
            subject: param("q"),
            who: param("who"),
            since,
            until,
            node: param("node"),
            failures,
            limit,
            before,
        }
    }

    /// The first problem with the filter's dates, in English.
    pub(super) fn date_error(&self) -> Option<&str> {
        self.since.problem.as_deref().or(self.until.problem.as_deref())
    }

    /// This filter from a cursor on, with the largest page size.
    pub(super) fn with_max_page_from(self, before: Option<AuditCursor>) -> AuditFilter {
        AuditFilter { limit: MAX_PAGE_SIZE, before, ..self }
    }

    /// Fetches the audit lines that match the filter; `None` if the filter names an unknown node.
    pub(super) async fn fetch_entries(&self, console: &Console) -> Option<MergedAuditLog> {
        let (app, request) = (&console.app, self.to_request(console));
        let mut request = request.with_users(app, None).await;
        if let Some(target) = &self.target {
            target.narrow(&console.view(), &mut request);
        }
        match self.node.as_str() {
            "" => Some(cluster_audit::search_all(app, request).await),
            node => cluster_audit::search_one(app, node, request).await,
        }
    }

    fn to_request(&self, console: &Console) -> AuditRequest {
        let (view, non_empty) = (console.view(), |text: &str| (!text.is_empty()).then(|| text.to_owned()));
        let user = |typed: &str| match match_user(console, &view, typed) {
            UserMatch::One(user) => user,
            UserMatch::Ambiguous(_) | UserMatch::NotFound => typed.to_owned(),
        };
        // The audit log identifies apps by ID and users by login name. A group may have the same name as an app.
        let app = find_app(&view, &self.subject).map(|(id, _)| id.to_owned());
        let subject = app.unwrap_or_else(|| user(view.group_key(&self.subject)));
        // A bare name means a user, or else an app. Other actors are typed as in the log, such as `node n2`.
        let named_app = find_app(&view, &self.who).filter(|_| view.find_user(&self.who).is_none());
        let (actor, proven) = match (self.who.as_str(), named_app) {
            ("", _) => (None, None),
            (who, _) if who == "operator" || who == console.app.text.trail.operator().to_plain_text() => {
                (non_empty("operator"), None)
            }
            (_, Some((id, _))) => (Some(format!("client {id}")), non_empty(id)),
            (who, None) if user(who).contains(' ') && view.user(&user(who)).is_none() => (non_empty(who), None),
            (who, None) => (Some(format!("user {}", user(who))), Some(user(who))),
        };
        AuditRequest {
            since_ms: self.since.first_ms().unwrap_or(0),
            until_ms: self.before.map(|before| before.at_ms).into_iter().chain(self.until.last_ms()).min(),
            actor,
            proven,
            also: non_empty(&self.subject).filter(|typed| *typed != subject),
            acting: view.user(&subject).map(|_| format!("user {subject}")),
            subject: non_empty(&subject),
            failures: self.failures,
            limit: self.request_limit(),
            ..AuditRequest::default()
        }
    }

    /// The number of lines to request. It includes lines of earlier pages that share the cursor's timestamp.
    fn request_limit(&self) -> usize {
        (self.limit + self.before.map_or(0, |before| before.skip_count)).min(MAX_RESPONSE_ENTRIES)
    }

    /// Drops the entries that earlier pages showed, and those outside the history. Returns the cursor of the next page,
    /// if the response was full or the search was [interrupted](MergedAuditLog::searched_since_ms).
    pub(super) fn paginate(&self, lines: &mut Vec<Value>, searched_since_ms: Option<i64>) -> Option<AuditCursor> {
        let is_full = lines.len() >= self.request_limit();
        let last = lines.last().and_then(|entry| entry["at_ms"].as_i64()).filter(|_| is_full);
        let tied_count = lines.iter().filter(|entry| entry["at_ms"].as_i64() == last).count();
        let at = |entry: &Value, before: AuditCursor| entry["at_ms"].as_i64() == Some(before.at_ms);
        let seen = self
            .before
            .map_or(0, |before| lines.iter().take(before.skip_count).take_while(|entry| at(entry, before)).count());
        lines.drain(..seen);
        lines.retain(|entry| self.target.as_ref().is_none_or(|target| target.includes(entry)));
        let unsearched = searched_since_ms.map(|since_ms| AuditCursor { at_ms: since_ms - 1, skip_count: 0 });
        last.map(|at_ms| AuditCursor { at_ms, skip_count: tied_count }).or(unsearched)
    }

    /// The entries of one page, the gaps among them, and the cursor of the next page. A history needs several searches
    /// if they also return the entries of objects with similar names.
    async fn fetch_page(&self, console: &Console) -> (Vec<Value>, Vec<AuditGap>, Option<AuditCursor>) {
        let (mut filter, mut entries, mut gaps) = (self.clone(), Vec::new(), Vec::new());
        for _ in 0..MAX_HISTORY_SEARCHES {
            let mut found = filter.fetch_entries(console).await.unwrap_or_default();
            let (start, next) = (filter.before, filter.paginate(&mut found.lines, found.searched_since_ms));
            entries.append(&mut found.lines);
            AuditGap::merge(&mut gaps, found.gaps);
            filter.before = next;
            // An interrupted search has used up its time.
            let is_done = next.is_none() || next == start || found.searched_since_ms.is_some();
            if is_done || self.target.is_none() || entries.len() >= self.limit {
                break;
            }
        }
        (entries, gaps, filter.before)
    }

    /// The query string for this filter, from a cursor on.
    fn page_query(&self, before: Option<AuditCursor>) -> String {
        let before =
            before.map(|AuditCursor { at_ms, skip_count: seen }| format!("{at_ms}.{seen}")).unwrap_or_default();
        let lines = if self.limit == DEFAULT_PAGE_SIZE { String::new() } else { self.limit.to_string() };
        let failures = if self.failures { "true".to_owned() } else { String::new() };
        let pairs = [
            ("q", &self.subject),
            ("who", &self.who),
            ("since", &self.since.typed),
            ("until", &self.until.typed),
            ("node", &self.node),
            ("failures", &failures),
            ("lines", &lines),
            ("before", &before),
        ];
        let pairs = pairs.map(|(name, value)| (name, value.as_str()));
        query_string(self.target.iter().map(HistoryTarget::parameter).chain(pairs))
    }

    /// The query string of the first page; `None` on the first page itself.
    fn first_page_query(&self) -> Option<String> {
        self.before.map(|_| self.page_query(None))
    }

    /// The query string for this filter with another start date, and no end date.
    fn query_from_date(&self, date: &str) -> String {
        let mut filter = self.clone();
        (filter.since.typed, filter.until.typed) = (date.to_owned(), String::new());
        filter.page_query(None)
    }
}

/// Explains a gap in the reader's language and time zone.
pub(crate) fn describe_gap(text: &Texts, zone: &Zone, gap: &AuditGap) -> String {
    let [since, until] = [gap.since_ms, gap.until_ms].map(|at_ms| {
        let local = zone.to_local(Wall(at_ms.unwrap_or_default().unsigned_abs()));
        format!("{} {}", iso_date(local), time_of_day(local))
    });
    let (text, node) = (&text.trail, gap.name.as_deref().unwrap_or_default());
    let sentence = match gap.kind {
        GapKind::Unreachable => text.silent(node),
        GapKind::FormerMember => text.gap_former(node, until),
        GapKind::LostDatabase => text.gap_lost(node, until),
        GapKind::RestoredDatabase if gap.since_ms.is_some() => text.gap_restored(node, since, until),
        GapKind::RestoredDatabase => text.gap_rollback(node, until),
        GapKind::Evicted => text.gap_evicted(node, until),
        GapKind::Retention => text.gap_retention(until),
        GapKind::Other => text.gap_other(),
    };
    sentence.to_plain_text()
}

fn start_date_error(date: &str, error: DateError) -> String {
    match error {
        DateError::Format => format!("the start date {date:?} is not in the format YYYY-MM-DD"),
        DateError::NoSuchDay => format!("the start date {date:?} does not exist: check the month and day"),
    }
}

fn end_date_error(date: &str, error: DateError) -> String {
    match error {
        DateError::Format => format!("the end date {date:?} is not in the format YYYY-MM-DD"),
        DateError::NoSuchDay => format!("the end date {date:?} does not exist: check the month and day"),
    }
}

async fn list(console: Console, RawQuery(query): RawQuery, headers: HeaderMap) -> Response {
    let (app, view, zone) = (&console.app, console.view(), browser_zone(&headers));
    let filter = AuditFilter::from_query(&view, &query.unwrap_or_default(), &zone);
    let (status, (entries, gaps, older)) = match filter.date_error() {
        Some(_) => (StatusCode::BAD_REQUEST, Default::default()),
        None => (StatusCode::OK, filter.fetch_page(&console).await),
    };
    let older = older.map(|cursor| filter.page_query(Some(cursor)));
    let object = filter.target.as_ref().map(|target| target.link(&view));
    let term = filter.target.as_ref().map_or(&*filter.subject, |target| target.parameter().1);
    let frame = console.frame(MenuItem::Audit, "");
    let formatter = AuditFormatter { view: &view, text: &app.text, root: &frame.root };
    let mut days: Vec<AuditDay> = Vec::new();
    for entry in entries.iter().map(|entry| formatter.format_for_search(entry, term)) {
        let local = zone.to_local(entry.at);
        let date = iso_date(local);
        match days.last_mut() {
            Some(day) if day.date == date => day.lines.push(entry),
            Some(_) | None => {
                days.push(AuditDay { date, title: format_date(&app.text, local).into_owned(), lines: vec![entry] })
            }
        }
    }
    let gaps = gaps.iter().map(|gap| describe_gap(&app.text, &zone, gap)).collect();
    let today = iso_date(zone.to_local(app.now()));
    (status, render(&AuditPage { frame, sought: filter, object, days, gaps, older, zone, today })).into_response()
}
