//! Serves the pages' style sheet, scripts and icon. They are embedded in this crate, so that editing one rebuilds little.

use std::hash::{DefaultHasher, Hash, Hasher};

use axum::extract::{Path, RawQuery};
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::pages::{ASSET_VERSION, cache_policy};

/// The parts of the style sheet. Later ones override earlier ones.
const STYLE_SHEET: &str = concat!(
    include_str!("../../../web/templates/assets/base.css"),
    include_str!("../../../web/templates/assets/components.css"),
    include_str!("../../../web/templates/assets/sign-in.css"),
    include_str!("../../../web/templates/assets/console.css"),
    include_str!("../../../web/templates/assets/search.css"),
    include_str!("../../../web/templates/assets/cluster.css"),
    include_str!("../../../web/templates/assets/apps.css"),
    include_str!("../../../web/templates/assets/users.css"),
    include_str!("../../../web/templates/assets/settings.css"),
);

/// The name, media type and content of each asset.
const ASSETS: [(&str, &str, &str); 5] = [
    ("symbolon.css", "text/css", STYLE_SHEET),
    ("go.js", "text/javascript", include_str!("../../../web/templates/assets/go.js")),
    ("app.js", "text/javascript", include_str!("../../../web/templates/assets/app.js")),
    ("passkeys.js", "text/javascript", include_str!("../../../web/templates/assets/passkeys.js")),
    ("mark.svg", "image/svg+xml", include_str!("../../../web/templates/assets/mark.svg")),
];

/// Makes pages link to this build's assets, and returns the query string that identifies them.
pub(super) fn publish_asset_version() -> &'static str {
    ASSET_VERSION.get_or_init(|| {
        let mut hasher = DefaultHasher::new();
        ASSETS.hash(&mut hasher);
        format!("v={:016x}", hasher.finish())
    })
}

pub(super) async fn serve_asset(Path(name): Path<String>, RawQuery(query): RawQuery) -> Response {
    let Some((_, content_type, content)) = ASSETS.into_iter().find(|(known, ..)| *known == name) else {
        return ApiError::new(404, "not_found", "no resource exists at this path").into_response();
    };
    let caching = cache_policy(query.as_deref(), publish_asset_version());
    ([(CONTENT_TYPE, content_type), (CACHE_CONTROL, caching)], content).into_response()
}
