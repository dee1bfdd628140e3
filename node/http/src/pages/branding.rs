//! Serves the operator's images and accent color as same-origin files. Pages have no inline styles, and load nothing
//! from other origins except app logos.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::body::Bytes;
use hyper::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, X_CONTENT_TYPE_OPTIONS,
};
use hyper::{HeaderMap, StatusCode};
use sha2::{Digest, Sha256};
use symbolon_core::state::SectionName;

use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::routing::{Routes, get};
use crate::setup::branding::{Branding, Logo};

/// The cache time is short, so that an operator who changes the logo sees it soon.
const CACHE_POLICY: &str = "public, max-age=300";

/// How page headers show the site's logos.
#[derive(Default)]
pub struct LogoStyle {
    pub(super) has_dark_logo: bool,
    pub(super) hides_name: bool,
    /// Whether the logo needs a light background in dark mode.
    pub(super) needs_backdrop: bool,
}

impl LogoStyle {
    pub(super) fn from_branding(branding: &Branding) -> LogoStyle {
        let (logo, has_dark_logo) = (branding.logo.as_ref(), branding.dark_logo.is_some());
        LogoStyle {
            has_dark_logo,
            hides_name: logo.is_some_and(|logo| logo.is_wordmark),
            needs_backdrop: !has_dark_logo && logo.is_some_and(|logo| !logo.has_dark_style),
        }
    }
}

pub fn routes() -> Routes {
    Routes::new()
        .route("/ui/assets/logo", get(serve_logo))
        .route("/ui/assets/dark-logo", get(serve_dark_logo))
        .route("/ui/assets/background", get(serve_background))
        .route("/ui/assets/accent.css", get(serve_accent_css))
}

async fn serve_logo(State(app): State<Arc<App>>, request: HeaderMap) -> Response {
    logo_response(&app, &request, app.branding().logo.as_ref())
}

async fn serve_dark_logo(State(app): State<Arc<App>>, request: HeaderMap) -> Response {
    logo_response(&app, &request, app.branding().dark_logo.as_ref())
}

async fn serve_background(State(app): State<Arc<App>>, request: HeaderMap) -> Response {
    logo_response(&app, &request, app.branding().background.as_ref())
}

fn logo_response(app: &App, request: &HeaderMap, logo: Option<&Logo>) -> Response {
    let Some(logo) = logo else { return not_configured() };
    // Without this policy, an SVG that is opened as a page could run scripts in the origin of this server.
    let policy = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; sandbox";
    let headers =
        [(CONTENT_TYPE, logo.content_type), (CONTENT_SECURITY_POLICY, policy), (X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (headers, with_cache_headers(app, request, logo.bytes.clone())).into_response()
}

async fn serve_accent_css(State(app): State<Arc<App>>, request: HeaderMap) -> Response {
    let Some(accent) = app.branding().accent else { return not_configured() };
    ([(CONTENT_TYPE, "text/css")], with_cache_headers(&app, &request, accent.style_sheet().into())).into_response()
}

/// Browsers revalidate the files of the cluster's settings, so that an administrator sees a change on the next page.
fn with_cache_headers(app: &App, request: &HeaderMap, content: Bytes) -> Response {
    if app.handle.view().is_overridden(&SectionName::Pages) {
        return ([(CACHE_CONTROL, CACHE_POLICY)], content).into_response();
    }
    let tag = format!("\"{}\"", URL_SAFE_NO_PAD.encode(&Sha256::digest(&content)[..12]));
    let headers = [(CACHE_CONTROL, "no-cache"), (ETAG, tag.as_str())];
    match request.get(IF_NONE_MATCH).is_some_and(|known| *known == *tag) {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, content).into_response(),
    }
}

fn not_configured() -> Response {
    ApiError::new(404, "not_found", "this branding file is not configured").into_response()
}
