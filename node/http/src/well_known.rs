//! Serves general well-known URIs, and normalizes request paths that have an extra slash.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE};
use hyper::{Method, Request, Uri};
use serde_json::json;
use symbolon_base::formats::urls;

use crate::app::App;
use crate::middleware::cors::preflight;
use crate::middleware::error::ApiError;
use crate::middleware::read::Params;
use crate::middleware::routing::{Routes, get};
use crate::pages::PageContext;
use crate::pages::problem::already_set_up_page;
use crate::pages::response::see_other;
use crate::setup::first_start::link;

/// The link relation of an OpenID provider in WebFinger (OpenID Connect Discovery 1.0, section 2).
const ISSUER_LINK_RELATION: &str = "http://openid.net/specs/connect/1.0/issuer";
/// Documents after whose well-known address the path of the issuer may follow (RFC 8414, section 3.1).
const METADATA_DOCUMENTS: [&str; 2] = ["oauth-authorization-server", "openid-configuration"];

pub fn routes() -> Routes {
    Routes::new()
        .route("/.well-known/change-password", get(redirect_change_password))
        .route("/.well-known/webfinger", get(webfinger).options(preflight))
        .route(link::PATH, get(already_set_up_response))
}

/// Password managers send users here (W3C, A Well-Known URL for Changing Passwords).
async fn redirect_change_password(app: PageContext) -> Response {
    see_other(&app.site().url_for("/ui/account?open=password"))
}

/// WebFinger: returns the server that signs users in (RFC 7033). The response is the same for every name, so it does
/// not reveal who has an account.
async fn webfinger(
    State(app): State<Arc<App>>,
    Params(params): Params<Vec<(String, String)>>,
) -> Result<Response, ApiError> {
    let all = |name: &'static str| params.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str());
    let Some(subject) = all("resource").next().filter(|resource| resource.contains(':')) else {
        let message = "resource must be a URI such as acct:eva@example.org (RFC 7033, section 4.1)";
        return Err(ApiError::new(400, "invalid", message));
    };
    let is_wanted = all("rel").next().is_none() || all("rel").any(|rel| rel == ISSUER_LINK_RELATION);
    let issuer = json!({ "rel": ISSUER_LINK_RELATION, "href": app.handle.view().config.issuer });
    let links: Vec<_> = is_wanted.then_some(issuer).into_iter().collect();
    let headers = [(CONTENT_TYPE, "application/jrd+json"), (CACHE_CONTROL, "public, max-age=3600")];
    Ok((headers, json!({ "subject": subject, "links": links }).to_string()).into_response())
}

/// Removes extra slashes from a request's path. This applies only to pages, well-known documents and SCIM's
/// collections, because alternative spellings of other endpoints would bypass a proxy that blocks them by path.
pub fn normalize_path<B>(app: &App, request: &mut Request<B>) {
    match request.uri().path() {
        "/scim/v2/Users/" => set_path(request, "/scim/v2/Users"),
        "/scim/v2/Groups/" => set_path(request, "/scim/v2/Groups"),
        _ => {}
    }
    if !matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS) {
        return;
    }
    let Some(path) = canonical_path(request.uri().path(), &app.handle.view().config.issuer) else { return };
    set_path(request, &path);
}

/// Replaces the path of a request, and keeps its query.
pub(crate) fn set_path<B>(request: &mut Request<B>, path: &str) {
    let mut parts = request.uri().clone().into_parts();
    let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    parts.path_and_query = format!("{path}{query}").parse().ok();
    if let Ok(address) = Uri::from_parts(parts) {
        *request.uri_mut() = address;
    }
}

/// The correct path, if `path` has a slash too many. Many users type an issuer with a slash at the end, and apps then
/// ask for `//.well-known/…`.
fn canonical_path(path: &str, issuer: &str) -> Option<String> {
    let trimmed = path.trim_end_matches('/');
    let Some(document) = trimmed.trim_start_matches('/').strip_prefix(".well-known/") else {
        return (trimmed.len() < path.len() && trimmed.starts_with("/ui/")).then(|| trimmed.to_owned());
    };
    let issuer_path = urls::issuer_path(issuer);
    let named = document
        .split_once('/')
        .filter(|(name, path)| METADATA_DOCUMENTS.contains(name) && issuer_path == Some(*path));
    let document = named.map_or(document, |(name, _)| name);
    let canonical = format!("/.well-known/{document}");
    (canonical != path).then_some(canonical)
}

/// Handles the setup link after setup has finished. The user may have kept the link, or have the page open in a
/// second browser.
pub(crate) async fn already_set_up_response(app: PageContext) -> Response {
    already_set_up_page(app.site(), &app.site().url_for("/ui/account"))
}
