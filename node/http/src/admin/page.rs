//! Paginates the lists of the admin API. If more entries follow, the response links to them in its `next` field and
//! in a `Link` header (RFC 8288).

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::response::{IntoResponse, Response};
use hyper::Uri;
use hyper::header::{HeaderValue, LINK};
use hyper::http::request::Parts;
use serde::Serialize;
use serde_json::json;
use symbolon_api::page::{PageItem, Pagination};
use symbolon_base::formats::urls::path_prefix;

use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::read::Params;
use crate::middleware::reply::to_json;

/// The maximum number of entries in one page of a list.
pub(super) const MAX_PAGE_SIZE: usize = 1000;
pub(super) const DEFAULT_PAGE_SIZE: usize = 100;

/// A listing yields to other tasks after this many users.
const USERS_PER_TURN: usize = 128;

/// Renders users for a list. A full page takes long enough to delay the other requests on its thread.
pub(super) async fn render_users<T>(names: &[Arc<str>], render: impl Fn(&str) -> Option<T>) -> Vec<T> {
    let mut rendered = Vec::new();
    for turn in names.chunks(USERS_PER_TURN) {
        rendered.extend(turn.iter().filter_map(|name| render(name)));
        if turn.len() == USERS_PER_TURN {
            tokio::task::yield_now().await;
        }
    }
    rendered
}

/// A request for one page of a sorted collection.
pub(super) struct Page {
    pub(super) query: Pagination,
    url: ListUrl,
}

/// The URL of a list without its query, relative to the request's URL.
pub(super) struct ListUrl(String);

impl FromRequestParts<Arc<App>> for Page {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Page, ApiError> {
        let Params(query) = Params::from_request_parts(parts, app).await?;
        Ok(Page { query, url: ListUrl::new(app, &parts.uri) })
    }
}

impl Page {
    /// How many entries [`Page::respond`] reads: those of the page, and one that shows whether more follow.
    pub(super) fn entries_needed(&self) -> usize {
        self.query.limit.unwrap_or(DEFAULT_PAGE_SIZE).min(MAX_PAGE_SIZE) + 1
    }

    /// Responds with the first of these entries, which must begin after `query.after`.
    pub(super) fn respond<T: Serialize + PageItem>(
        self,
        name: &str,
        mut entries: impl Iterator<Item = T>,
    ) -> Response {
        let Pagination { after, limit } = self.query;
        let page: Vec<T> = entries.by_ref().take(limit.unwrap_or(DEFAULT_PAGE_SIZE).min(MAX_PAGE_SIZE)).collect();
        let next = entries.next().map(|_| match page.last() {
            Some(last) => self.url.with_query(&Pagination { after: last.id().to_owned(), limit }),
            // A link that kept `limit=0` would never advance.
            None => self.url.with_query(&Pagination { after, limit: None }),
        });
        let mut body = json!({ name: page });
        if let Some(next) = &next {
            body["next"] = json!(next);
        }
        with_link(body, next.as_deref())
    }
}

impl ListUrl {
    pub(super) fn new(app: &App, uri: &Uri) -> ListUrl {
        // The issuer's path prefix applies to callers behind the proxy only. An empty path is correct for all callers.
        let has_prefix = !path_prefix(&app.handle.view().config.issuer).is_empty();
        ListUrl(if has_prefix { String::new() } else { uri.path().to_owned() })
    }

    /// The URL with this query.
    pub(super) fn with_query(&self, query: &impl Serialize) -> String {
        format!("{}?{}", self.0, serde_urlencoded::to_string(query).expect("query types have only scalar fields"))
    }
}

/// A JSON response, with a `Link` header if there is a next page.
pub(super) fn with_link(body: impl Serialize, next: Option<&str>) -> Response {
    let mut response = to_json(body).into_response();
    if let Some(link) = next.and_then(|next| HeaderValue::try_from(format!("<{next}>; rel=\"next\"")).ok()) {
        response.headers_mut().insert(LINK, link);
    }
    response
}
