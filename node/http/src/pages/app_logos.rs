//! Serves the logos of apps, and selects the one that a page shows. The routes are public, as the sign-in page is.

use std::sync::Arc;

use axum::extract::{RawQuery, State};
use axum::response::{IntoResponse, Response};
use hyper::body::Bytes;
use hyper::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use symbolon_base::formats::urls::path_prefix;
use symbolon_core::oauth;
use symbolon_core::state::{AppLogo, Client, View};

use super::cache_policy;
use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::read::PathParams;
use crate::middleware::routing::{Routes, get};

/// The SVG logos of recipes, by recipe name.
const BUNDLED_LOGOS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/logos.rs"));

pub fn routes() -> Routes {
    Routes::new()
        .route("/ui/assets/apps/{id}", get(serve_uploaded))
        .route("/ui/assets/recipes/{name}", get(serve_bundled))
}

/// The URL of a recipe's bundled logo.
pub fn recipe_logo_url(root: &str, name: &str) -> Option<String> {
    BUNDLED_LOGOS.iter().any(|(known, _)| *known == name).then(|| format!("{root}/ui/assets/recipes/{name}"))
}

/// The URL of an app's logo: the uploaded one, or else `external`, or else that of its recipe.
/// The console's administration pages pass no `external`, so they never load an app's `logo_uri`.
pub fn logo_url(view: &View, id: &str, external: Option<&str>) -> Option<String> {
    let root = path_prefix(&view.config.issuer);
    if let Some(logo) = view.app_logo(id) {
        // Form encoding writes a space as `+`, which a path would not decode.
        let segment: String = url::form_urlencoded::byte_serialize(id.as_bytes()).collect();
        return Some(format!("{root}/ui/assets/apps/{}?{}", segment.replace('+', "%20"), version_query(logo)));
    }
    let recipe_logo = || recipe_logo_url(&root, view.get::<Client>(id)?.recipe.as_ref()?.get("recipe")?);
    external.map(str::to_owned).or_else(recipe_logo)
}

/// The URL of the logo that users see. A logo suggests trust, so a self-registered app's `logo_uri` is ignored.
pub fn user_facing_logo_url(view: &View, id: &str) -> Option<String> {
    let client = view.get::<Client>(id).filter(|client| client.is_self_registered != Some(true));
    logo_url(view, id, client.and_then(|client| client.logo_uri.as_deref()))
}

/// The URL of the logo on the pages of an authorization request.
pub(crate) fn authorization_logo_url(view: &View, app: &oauth::App) -> Option<String> {
    logo_url(view, &app.id, app.logo_uri.as_deref())
}

fn version_query(logo: &AppLogo) -> String {
    format!("v={:016x}", logo.version)
}

async fn serve_uploaded(
    State(app): State<Arc<App>>,
    PathParams(id): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let logo = view.app_logo(&id).ok_or_else(no_logo_error)?;
    let caching = cache_policy(query.as_deref(), &version_query(logo));
    Ok(image_response(&logo.media_type, logo.image.clone().into(), caching))
}

async fn serve_bundled(PathParams(name): PathParams) -> Result<Response, ApiError> {
    let (_, svg) = BUNDLED_LOGOS.iter().find(|(known, _)| *known == name).ok_or_else(no_logo_error)?;
    Ok(image_response("image/svg+xml", Bytes::from_static(svg.as_bytes()), "public, max-age=86400"))
}

/// A response with an image that cannot run scripts or load anything, even if it is opened as a page.
pub(crate) fn image_response(media_type: &str, bytes: Bytes, caching: &str) -> Response {
    let headers = [
        (CONTENT_TYPE, media_type),
        (CACHE_CONTROL, caching),
        (CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'unsafe-inline'; img-src data:; sandbox"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, bytes).into_response()
}

pub(crate) fn no_logo_error() -> ApiError {
    ApiError::new(404, "not_found", "this app has no logo")
}
