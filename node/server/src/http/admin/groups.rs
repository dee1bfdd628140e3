//! Groups of users, and the claims that their members share. Memberships are set with the users.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde_json::Value;
use symbolon_api::groups::GroupResponse;
use symbolon_api::page::Pagination;
use symbolon_core::admin::{DeleteGroup, EditGroup};
use symbolon_core::state::Group;

use super::{Admin, change, done, not_found, page_of, with_receipt};
use crate::http::middleware::read::{Json, Named, Params, Wait};
use crate::http::middleware::reply::{fields_of, to_json};
use crate::http::middleware::routing::{Routes, get};
use crate::http::{ApiError, App};

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/api/admin/groups", get(list))
        .route("/api/admin/groups/{name}", get(show).put(edit).patch(edit).delete(delete))
}

fn render(name: &str, group: &Group) -> GroupResponse {
    GroupResponse { name: name.to_owned(), profile: fields_of(group) }
}

async fn list(State(app): State<Arc<App>>, _: Admin, Params(page): Params<Pagination>) -> Response {
    let view = app.handle.view();
    page_of("groups", view.all::<Group>(&page.after).map(|(name, group)| render(name, group)), &page)
}

async fn show(State(app): State<Arc<App>>, _: Admin, Named(name): Named) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let group = view.get::<Group>(&name).ok_or_else(|| not_found("group", &name))?;
    Ok(to_json(render(&name, group)).into_response())
}

async fn edit(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named(name): Named,
    Params(wait): Params<Wait>,
    Json(fields): Json<Value>,
) -> Result<Response, ApiError> {
    let (group, receipt) = change(&app, admin, EditGroup { name: name.clone(), fields }, &wait).await?;
    Ok(with_receipt(render(&name, &group), &receipt))
}

async fn delete(
    State(app): State<Arc<App>>,
    admin: Admin,
    Named(name): Named,
    Params(wait): Params<Wait>,
) -> Result<Response, ApiError> {
    done(&app, admin, DeleteGroup { name }, &wait).await
}
