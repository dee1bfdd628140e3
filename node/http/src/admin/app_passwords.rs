//! A user's app passwords. Administrators and the help desk list and revoke them. Only the user can create one.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use symbolon_api::app_passwords::{AppPasswordInfo, AppPasswordList};
use symbolon_core::login::RevokeAppPasswords;
use symbolon_core::request::Receipt;
use symbolon_core::time::Wall;

use super::routing::{Routes, describe_action};
use super::{not_found, receipt_response};
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/users/{user}/app-passwords")
        .get(list, Requirement::VIEW_USERS, |op| {
            op.summary(
                "Lists a user's app passwords, without their secrets. The help desk can also use this operation.",
            )
            .errors(&[404])
            .returns::<AppPasswordList>(200)
        })
        .delete(
            revoke_all,
            Requirement::REVOKE_APP_PASSWORDS,
            describe_action("Revokes all app passwords of a user. The help desk can do so for users without a role."),
        )
        .at("/api/admin/users/{user}/app-passwords/{id}")
        .delete(
            revoke_one,
            Requirement::REVOKE_APP_PASSWORDS,
            describe_action("Revokes one app password. The help desk can do so for users without a role."),
        )
}

async fn list(State(app): State<Arc<App>>, _: Admin, PathParams(user): PathParams) -> Result<Response, ApiError> {
    let (user, view, now) = (resolve_user(&app, user), app.handle.view(), app.now());
    view.user(&user).ok_or_else(|| not_found("user", &user))?;
    let listed = view.app_passwords(&user).into_iter().map(|(id, password)| AppPasswordInfo {
        id: id.to_owned(),
        name: password.name.clone(),
        client_id: password.client.clone(),
        created: password.created.seconds(),
        expires: password.expires.map(Wall::seconds),
        status: view.app_password_status(&user, password, now).name().to_owned(),
    });
    Ok(to_json(AppPasswordList { app_passwords: listed.collect() }).into_response())
}

async fn revoke_all(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(user): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (question, wait) = (RevokeAppPasswords { user: resolve_user(&app, user), id: None }, wait.or_brief_wait());
    Ok(receipt_response(&revoke(&app, admin, question, &wait).await?, &wait, None))
}

async fn revoke_one(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((user, id)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (question, wait) =
        (RevokeAppPasswords { user: resolve_user(&app, user), id: Some(id) }, wait.or_brief_wait());
    Ok(receipt_response(&revoke(&app, admin, question, &wait).await?, &wait, None))
}

/// Revokes app passwords for an administrator, or for a help desk member if their owner has no role.
pub async fn revoke(
    app: &App,
    admin: Admin,
    question: RevokeAppPasswords,
    wait: &WaitParams,
) -> Result<Receipt, ApiError> {
    commit_change(app, admin, question, wait).await.map(|((), receipt)| receipt)
}
