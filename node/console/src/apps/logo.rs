//! The form on an app's page that uploads or removes its logo.

use axum::extract::Request;
use axum::response::Response;
use symbolon_core::admin::{RemoveAppLogo, SetAppLogo};
use symbolon_core::request::Receipt;
use symbolon_core::state::{Client, MAX_APP_LOGO_BYTES};
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::setup::branding::Logo;

use super::detail;
use super::launch_url::path_segment;
use super::settings::app_not_found;
use crate::Console;
use crate::routing::{Requirement, Routes, post};

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/apps/{id}/logo", post(submit, Requirement::CHANGE))
}

async fn submit(console: Console, PathParams(id): PathParams, request: Request) -> Response {
    let outcome = apply(&console, id.clone(), request).await;
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return app_not_found(&console) };
    match outcome {
        Ok(receipt) => console.redirect_with_notice(&format!("/ui/apps/{}", path_segment(&id)), "saved", &receipt),
        Err(problem) => {
            let sentence = console.app.text.localize_sentence(&problem.into());
            detail::logo_error_page(&console, &view, (&id, client), &sentence)
        }
    }
}

async fn apply(console: &Console, id: String, request: Request) -> Result<Receipt, String> {
    let upload = read::image_uploads(request, MAX_APP_LOGO_BYTES).await;
    let (form, files) = upload.map_err(|error| match error.status {
        413 => Logo::too_large(MAX_APP_LOGO_BYTES),
        _ => error.message,
    })?;
    let changed = if form.get("remove").is_some() {
        console.apply_change(RemoveAppLogo { id }, &WaitParams::default()).await
    } else {
        let logo = Logo::parse(&files.into_values().next().unwrap_or_default(), MAX_APP_LOGO_BYTES)?;
        let question = SetAppLogo { id, media_type: logo.content_type, image: logo.bytes.into() };
        console.apply_change(question, &WaitParams::default()).await
    };
    changed.map(|((), receipt)| receipt).map_err(|error| error.problem().to_owned())
}
