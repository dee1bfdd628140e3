//! Serves the pages' style sheet, scripts and icon. They are embedded in this crate, so that editing one rebuilds little.

use axum::body::Bytes;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE};
use symbolon_server_http::middleware::error::ApiError;

/// The parts of the style sheet. Later ones override earlier ones.
const STYLE_SHEET: &str = concat!(
    include_str!("../../templates/assets/base.css"),
    include_str!("../../templates/assets/components.css"),
    include_str!("../../templates/assets/sign-in.css"),
    include_str!("../../templates/assets/console.css"),
    include_str!("../../templates/assets/search.css"),
    include_str!("../../templates/assets/cluster.css"),
    include_str!("../../templates/assets/apps.css"),
    include_str!("../../templates/assets/users.css"),
    include_str!("../../templates/assets/settings.css"),
);

pub(super) async fn serve_asset(Path(name): Path<String>) -> Response {
    let (content_type, bytes) = match name.as_str() {
        "symbolon.css" => ("text/css", STYLE_SHEET.as_bytes()),
        "go.js" => ("text/javascript", &include_bytes!("../../templates/assets/go.js")[..]),
        "app.js" => ("text/javascript", &include_bytes!("../../templates/assets/app.js")[..]),
        "passkeys.js" => ("text/javascript", &include_bytes!("../../templates/assets/passkeys.js")[..]),
        "mark.svg" => ("image/svg+xml", &include_bytes!("../../templates/assets/mark.svg")[..]),
        _ => return ApiError::new(404, "not_found", "no resource exists at this path").into_response(),
    };
    let headers = [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "public, max-age=3600")];
    (headers, Bytes::from_static(bytes)).into_response()
}
