//! The uploaded logo of an app. Requests and responses contain the image file itself.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use serde_json::json;
use symbolon_core::admin::{RemoveAppLogo, SetAppLogo};
use symbolon_core::ask::Refusal;
use symbolon_core::state::{Client, MAX_APP_LOGO_BYTES};

use super::routing::{Need, Routes, action};
use super::{Admin, done, not_found};
use crate::http::middleware::read::{self, Named, Params, Unread, Wait};
use crate::http::pages::app_logos;
use crate::http::{ApiError, App};
use crate::setup::branding::Logo;

pub(super) fn routes() -> Routes {
    let example = r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 2"><circle cx="1" cy="1" r="1"/></svg>"#;
    Routes::new()
        .at("/api/admin/clients/{id}/logo")
        .get(show, Need::VIEW, |op| {
            op.about("Returns the app's uploaded logo.")
                .fails(&[404])
                .gives_as(200, "image/png", json!(""))
                .gives_as(200, "image/jpeg", json!(""))
                .gives_as(200, "image/webp", json!(""))
                .gives_as(200, "image/svg+xml", json!(""))
        })
        .put(set, Need::CHANGE, move |op| {
            op.about(
                "Sets the app's logo: a PNG, JPEG, WebP or SVG file of at most 63 KiB. The format is detected \
                 from the content.",
            )
            .takes("application/octet-stream", json!(""), json!(example))
            .fails(&[404, 408, 413])
            .done()
        })
        .delete(remove, Need::CHANGE, action("Removes the app's uploaded logo."))
}

async fn show(State(app): State<Arc<App>>, _: Admin, Named(id): Named) -> Result<Response, ApiError> {
    let view = app.handle.view();
    view.get::<Client>(&id).ok_or_else(|| not_found("client", &id))?;
    let logo = view.app_logo(&id).ok_or_else(app_logos::missing)?;
    Ok(app_logos::image(&logo.media_type, logo.image.clone().into(), "no-store"))
}

async fn set(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named(id): Named,
    Params(wait): Params<Wait>,
    request: Request,
) -> Result<Response, ApiError> {
    let bytes = read::body(request.into_body(), MAX_APP_LOGO_BYTES).await.map_err(|unread| match unread {
        Unread::TooLarge => ApiError::new(413, "too_large", Logo::too_large(MAX_APP_LOGO_BYTES)),
        other => other.into(),
    })?;
    let logo = Logo::parse(&bytes, MAX_APP_LOGO_BYTES).map_err(|problem| Refusal::invalid("logo", problem))?;
    done(&app, admin, SetAppLogo { id, media_type: logo.content_type, image: logo.bytes.into() }, &wait).await
}

async fn remove(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named(id): Named,
    Params(wait): Params<Wait>,
) -> Result<Response, ApiError> {
    done(&app, admin, RemoveAppLogo { id }, &wait).await
}
