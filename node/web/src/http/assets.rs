//! Serves the pages' style sheet, scripts and icon. They are embedded in this crate, so that editing one rebuilds little.

use axum::body::Bytes;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE};
use symbolon_server_http::middleware::error::ApiError;

pub(super) async fn serve_asset(Path(name): Path<String>) -> Response {
    let (content_type, bytes) = match name.as_str() {
        "symbolon.css" => ("text/css", &include_bytes!("../../templates/assets/symbolon.css")[..]),
        "go.js" => ("text/javascript", &include_bytes!("../../templates/assets/go.js")[..]),
        "app.js" => ("text/javascript", &include_bytes!("../../templates/assets/app.js")[..]),
        "passkeys.js" => ("text/javascript", &include_bytes!("../../templates/assets/passkeys.js")[..]),
        "mark.svg" => ("image/svg+xml", &include_bytes!("../../templates/assets/mark.svg")[..]),
        _ => return ApiError::new(404, "not_found", "no resource exists at this path").into_response(),
    };
    let headers = [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "public, max-age=3600")];
    (headers, Bytes::from_static(bytes)).into_response()
}
