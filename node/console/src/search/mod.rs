//! The console's search: a page of grouped results, and the suggestions for the sidebar's search box and for pickers.

mod group_picker;
mod query;
mod sources;

use std::sync::Arc;

use askama::Template;
use axum::Json;
use axum::extract::RawQuery;
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, X_CONTENT_TYPE_OPTIONS};
use serde_json::json;
use symbolon_core::state::View;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::pages::response::{reject_form, render};

pub(crate) use self::group_picker::GroupPicker;
use self::query::{MAX_QUERY_CHARS, Query};
use self::sources::{Hit, Kind};
use crate::Console;
use crate::apps::AppIcon;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::users::url_encode;

/// The maximum number of suggestions.
const MAX_SUGGESTIONS: usize = 8;
/// The maximum number of results of each kind on the page.
const MAX_RESULTS: usize = 12;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/ui/search", get(show, Requirement::VIEW_USERS))
        .route("/ui/search/all", get(suggest_all, Requirement::VIEW_USERS))
        .route("/ui/search/users", get(suggest_users, Requirement::VIEW_USERS))
        .route("/ui/search/groups", get(suggest_groups, Requirement::VIEW))
        .route("/ui/search/apps", get(suggest_apps, Requirement::VIEW))
}

#[derive(Template)]
#[template(path = "console/search.html")]
struct SearchPage {
    frame: Frame,
    view: Arc<View>,
    query: Query,
    is_too_long: bool,
    /// The kinds that have results.
    sections: Vec<Section>,
}

struct Section {
    kind: Kind,
    hits: Vec<Hit>,
    has_more: bool,
}

impl SearchPage {
    fn app_icon(&self, hit: &Hit) -> AppIcon {
        AppIcon::for_app(&self.view, &hit.key)
    }

    fn user_list_url(&self) -> String {
        self.frame.url_for(&format!("/ui/people?q={}", url_encode(&self.query.typed)))
    }
}

async fn show(console: Console, RawQuery(query): RawQuery) -> Response {
    let (frame, view) = (console.frame(MenuItem::Search, ""), Arc::clone(&console.view()));
    let Some(query) = Query::parse(query.as_deref()) else {
        let (query, sections) = (Query::default(), Vec::new());
        return reject_form(&SearchPage { frame, view, query, is_too_long: true, sections });
    };
    let section = |kind: &Kind| {
        let mut hits = kind.find(&console, &query, MAX_RESULTS + 1);
        let has_more = hits.len() > MAX_RESULTS;
        hits.truncate(MAX_RESULTS);
        (!hits.is_empty()).then_some(Section { kind: *kind, hits, has_more })
    };
    let sections = Kind::visible_to(&console).iter().filter(|_| !query.is_empty()).filter_map(section).collect();
    render(&SearchPage { frame, view, query, is_too_long: false, sections })
}

async fn suggest_all(console: Console, RawQuery(query): RawQuery) -> Response {
    suggest(&console, query.as_deref(), Kind::visible_to(&console))
}

async fn suggest_users(console: Console, RawQuery(query): RawQuery) -> Response {
    suggest(&console, query.as_deref(), &[Kind::Users])
}

async fn suggest_groups(console: Console, RawQuery(query): RawQuery) -> Response {
    suggest(&console, query.as_deref(), &[Kind::Groups])
}

async fn suggest_apps(console: Console, RawQuery(query): RawQuery) -> Response {
    suggest(&console, query.as_deref(), &[Kind::Apps])
}

/// The best results as JSON, with the translated texts that the script needs to present them.
fn suggest(console: &Console, query_string: Option<&str>, kinds: &[Kind]) -> Response {
    let text = &console.app.text.search;
    let Some(query) = Query::parse(query_string) else {
        return ApiError::new(400, "invalid", text.too_long(MAX_QUERY_CHARS).to_plain_text()).into_response();
    };
    let mut hits = Vec::new();
    for kind in kinds {
        let label = (kinds.len() > 1).then(|| kind.label(&console.app.text).to_plain_text());
        let found = kind.find(console, &query, MAX_SUGGESTIONS).into_iter();
        hits.extend(found.map(|hit| Hit { kind: label.clone(), ..hit }).enumerate());
    }
    // The kinds take turns, so that many matching users cannot displace the only matching app.
    hits.sort_by_key(|(position, hit)| (*position, hit.rank));
    let mut results: Vec<Hit> = hits.into_iter().take(MAX_SUGGESTIONS).map(|(_, hit)| hit).collect();
    results.sort_by_key(|hit| hit.rank);
    let status = if results.is_empty() { text.none() } else { text.count(results.len()) }.to_plain_text();
    let body = json!({ "label": text.suggestions().to_plain_text(), "status": status, "results": results });
    ([(CACHE_CONTROL, "no-store"), (X_CONTENT_TYPE_OPTIONS, "nosniff")], Json(body)).into_response()
}
