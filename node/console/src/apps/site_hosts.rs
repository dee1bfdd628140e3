//! Releases retired forward auth hosts, and warns about host names that several apps share.

use axum::response::Response;
use symbolon_core::admin::{ReleaseHost, shared_host_warnings};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{PathParams, WaitParams};

use crate::Console;
use crate::routing::{Requirement, Routes, post};

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/retired-hosts/{host}/release", post(release, Requirement::CHANGE))
}

async fn release(console: Console, PathParams(host): PathParams) -> Result<Response, ApiError> {
    let ((), receipt) = console.apply_change(ReleaseHost { host }, &WaitParams::default()).await?;
    Ok(console.redirect_with_notice("/ui/apps", "saved", &receipt))
}

/// The translated warnings for one app, or for all.
pub(super) fn warnings(console: &Console, app: Option<&str>) -> Vec<String> {
    let warnings = shared_host_warnings(&console.view(), app);
    warnings.iter().map(|warning| console.app.text.localize_sentence(warning)).collect()
}
