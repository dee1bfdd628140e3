//! The operator's logo and colour, as files of this origin: pages have no inline styles, and load nothing from elsewhere but the logos of apps.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};

use crate::http::middleware::routing::{Routes, get};
use crate::http::{ApiError, App};

/// The cache time is short, so that an operator who changes the logo sees it soon.
const CACHED: &str = "public, max-age=300";

pub(in crate::http) fn routes() -> Routes {
    Routes::new().route("/ui/assets/logo", get(logo)).route("/ui/assets/accent.css", get(accent))
}

async fn logo(State(app): State<Arc<App>>) -> Response {
    let Some(logo) = &app.branding.logo else { return none() };
    // Without this policy, an SVG that is opened as a page could run scripts in the origin of this server.
    let policy = "default-src 'none'; style-src 'unsafe-inline'; sandbox";
    let headers = [
        (CONTENT_TYPE, logo.content_type),
        (CACHE_CONTROL, CACHED),
        (CONTENT_SECURITY_POLICY, policy),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, logo.bytes.clone()).into_response()
}

async fn accent(State(app): State<Arc<App>>) -> Response {
    let Some(accent) = app.branding.accent else { return none() };
    ([(CONTENT_TYPE, "text/css"), (CACHE_CONTROL, CACHED)], accent.style()).into_response()
}

fn none() -> Response {
    ApiError::new(404, "not_found", "this branding file is not configured").into_response()
}
