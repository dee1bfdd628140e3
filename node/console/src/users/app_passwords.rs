//! Revokes app passwords from a user's page, which lists them for administrators and the help desk.

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::login::RevokeAppPasswords;
use symbolon_http::admin::app_passwords;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::pages::response::see_other;

use super::super::Console;
use super::user_page_path;

pub(super) async fn revoke(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let id = form.get("all").is_none().then(|| form.get("revoke").unwrap_or_default().to_owned());
    let (admin, question) = (console.admin(), RevokeAppPasswords { user: name.clone(), id });
    match app_passwords::revoke(&console.app, admin, question, &WaitParams::default().or_page_default()).await {
        Ok(receipt) => Ok(console.redirect_with_notice(&user_page_path(&name), "saved", &receipt)),
        // It was revoked already.
        Err(error) if error.error == "not_found" => {
            Ok(see_other(&console.app.site().url_for(&user_page_path(&name))))
        }
        Err(error) => Err(error.into_response()),
    }
}
