//! The uploaded logo of an app. Requests and responses contain the image file itself.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use symbolon_core::admin::{RemoveAppLogo, SetAppLogo};
use symbolon_core::ask::Refusal;
use symbolon_core::state::{Client, MAX_APP_LOGO_BYTES};

use super::routing::{Need, Routes, get};
use super::{Admin, done, not_found};
use crate::http::middleware::read::{self, Named, Params, Unread, Wait};
use crate::http::pages::app_logos;
use crate::http::{ApiError, App};
use crate::setup::branding::Logo;

pub(super) fn routes() -> Routes {
    Routes::new().route(
        "/api/admin/clients/{id}/logo",
        get(show, Need::VIEW).put(set, Need::CHANGE).delete(remove, Need::CHANGE),
    )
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
