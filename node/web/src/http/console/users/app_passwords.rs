//! Revokes app passwords from a user's page, which lists them for administrators and the help desk.

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::login::RevokeAppPasswords;

use super::super::Console;
use super::page_of;
use crate::http::admin::{Admin, app_passwords};
use crate::http::middleware::read::{self, PathParams, Wait};
use crate::http::pages::response::see_other;

pub(super) async fn revoke(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let id = form.get("all").is_none().then(|| form.get("revoke").unwrap_or_default().to_owned());
    let (admin, question) = (Admin::of(&console.session), RevokeAppPasswords { user: name.clone(), id });
    match app_passwords::revoke(&console.app, admin, question, &Wait::default().or_page_default()).await {
        Ok(receipt) => Ok(console.done(&page_of(&name), "saved", &receipt)),
        // It was revoked already.
        Err(error) if error.error == "not_found" => Ok(see_other(&console.app.site().at(&page_of(&name)))),
        Err(error) => Err(error.into_response()),
    }
}
