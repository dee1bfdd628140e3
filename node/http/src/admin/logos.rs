//! The uploaded logo of an app. Requests and responses contain the image file itself.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use serde_json::json;
use symbolon_core::admin::{RemoveAppLogo, SetAppLogo};
use symbolon_core::request::Refusal;
use symbolon_core::state::{Client, MAX_APP_LOGO_BYTES};

use super::routing::{Routes, describe_action};
use super::{apply_change, not_found};
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::{self, BodyError, Params, PathParams, WaitParams};
use crate::pages::app_logos;
use crate::setup::branding::Logo;

pub(super) fn routes() -> Routes {
    let example = r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 2"><circle cx="1" cy="1" r="1"/></svg>"#;
    Routes::new()
        .at("/api/admin/clients/{id}/logo")
        .get(show, Requirement::VIEW, |op| {
            op.summary("Returns the app's uploaded logo.")
                .errors(&[404])
                .responds_as(200, "image/png", json!(""))
                .responds_as(200, "image/jpeg", json!(""))
                .responds_as(200, "image/webp", json!(""))
                .responds_as(200, "image/svg+xml", json!(""))
        })
        .put(upload_logo, Requirement::CHANGE, move |op| {
            op.summary(
                "Sets the app's logo: a PNG, JPEG, WebP or SVG file of at most 63 KiB. The format is detected \
                 from the content.",
            )
            .request_body("application/octet-stream", json!(""), json!(example))
            .errors(&[404, 408, 413])
            .empty_or_receipt()
        })
        .delete(remove, Requirement::CHANGE, describe_action("Removes the app's uploaded logo."))
}

async fn show(State(app): State<Arc<App>>, _: Admin, PathParams(id): PathParams) -> Result<Response, ApiError> {
    let view = app.handle.view();
    view.get::<Client>(&id).ok_or_else(|| not_found("client", &id))?;
    let logo = view.app_logo(&id).ok_or_else(app_logos::no_logo_error)?;
    Ok(app_logos::image_response(&logo.media_type, logo.image.clone().into(), "no-store"))
}

async fn upload_logo(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
    request: Request,
) -> Result<Response, ApiError> {
    let bytes = read::body(request.into_body(), MAX_APP_LOGO_BYTES).await.map_err(|error| match error {
        BodyError::TooLarge => ApiError::new(413, "too_large", Logo::too_large(MAX_APP_LOGO_BYTES)),
        other => other.into(),
    })?;
    let logo = Logo::parse(&bytes, MAX_APP_LOGO_BYTES).map_err(|problem| Refusal::invalid("logo", problem))?;
    apply_change(&app, admin, SetAppLogo { id, media_type: logo.content_type, image: logo.bytes.into() }, &wait).await
}

async fn remove(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, RemoveAppLogo { id }, &wait).await
}
