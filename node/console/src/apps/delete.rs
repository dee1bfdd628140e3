//! Deletes an app, with the further clients that its recipe registered.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::Response;
use symbolon_core::admin::{DeleteClient, EditTarget};
use symbolon_core::request::SideEffect;
use symbolon_core::state::{Client, View};
use symbolon_http::commit::confirmation::CONFIRM_FIELD;
use symbolon_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::response::{reject_form, render};
use symbolon_recipes::connect::id_and_prefix;

use super::launch_url::path_segment;
use super::settings::{app_not_found, recipe_of};
use crate::Console;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/apps/{id}/delete", get(confirm, Requirement::VIEW).post(delete, Requirement::CHANGE))
}

#[derive(Template)]
#[template(path = "console/app-delete.html")]
struct DeletePage<'a> {
    frame: Frame,
    app: String,
    name: &'a str,
    is_provisioned: bool,
    has_logout: bool,
    basis: FormBaseline,
    typed: &'a str,
    problem: String,
}

fn build_page<'a>(console: &Console, view: &View, id: &str, client: &'a Client) -> DeletePage<'a> {
    let (frame, app) = (console.frame(MenuItem::Apps, ""), path_segment(id).into_owned());
    let basis = Snapshot::for_app(client).baseline();
    let is_provisioned = view.provisioning_target(id).is_some();
    let has_logout = client.backchannel_logout_uri.is_some();
    DeletePage {
        frame,
        app,
        name: &client.name,
        is_provisioned,
        has_logout,
        basis,
        typed: "",
        problem: String::new(),
    }
}

async fn confirm(console: Console, PathParams(id): PathParams) -> Response {
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return app_not_found(&console) };
    render(&build_page(&console, &view, &id, client))
}

async fn delete(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let snapshot = |view: &View| view.get(&id).map(Snapshot::for_app);
    let save = |edit| save(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::App(id.clone()), snapshot, save).await)
}

async fn save(console: &Console, id: &str, edit: Arc<SaveAttempt>) -> Response {
    let Some(client) = edit.view.get::<Client>(id) else { return app_not_found(console) };
    let typed = edit.form.get("sure").unwrap_or_default().trim();
    let reject = |problem| reject_form(&DeletePage { typed, problem, ..build_page(console, &edit.view, id, client) });
    if typed.to_lowercase() != client.name.trim().to_lowercase() {
        return reject(console.app.text.app_delete.differs(&client.name).to_plain_text());
    }
    let mut last = None;
    // The main client is deleted last, so that an interrupted deletion can be repeated from its page. A provisioned
    // one comes first, because its deletion may be refused.
    let mut ids = additional_clients(&edit.view, id, client);
    let position = if edit.view.provisioning_target(id).is_some() { 0 } else { ids.len() };
    ids.insert(position, id.to_owned());
    for id in ids {
        match console.save(&edit, DeleteClient { id }).await {
            Ok(((), receipt)) => last = Some(receipt),
            Err(error) => return reject(error.message),
        }
    }
    console.redirect_with_notice("/ui/apps", "deleted", &last.unwrap_or_default())
}

/// The additional clients of an app that are currently registered.
pub(super) fn additional_clients(view: &View, id: &str, client: &Client) -> Vec<String> {
    let additional = recipe_of(client).into_iter().flat_map(|recipe| recipe.client.iter().skip(1));
    let ids = additional.map(|additional| id_and_prefix(id, &additional.suffix).0);
    ids.filter(|id| view.get::<Client>(id).is_some()).collect()
}
