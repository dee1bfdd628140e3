//! Deletes an app, with the further clients that its recipe registered.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::Response;
use symbolon_core::admin::{DeleteClient, Editable};
use symbolon_core::state::{Client, View};

use super::settings::{none, recipe_of};
use super::start::segment;
use super::{Console, Frame, Here};
use crate::http::ApiError;
use crate::http::console::routing::{Need, Routes, get};
use crate::http::edit_form::{self, Basis, Edit, Snapshot};
use crate::http::login::people::{again, render};
use crate::http::middleware::read::{self, Named};
use crate::recipes::wanted::of_suffix;

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/apps/{id}/delete", get(ask, Need::VIEW).post(delete, Need::CHANGE))
}

#[derive(Template)]
#[template(path = "console/app-delete.html")]
struct DeletePage<'a> {
    frame: Frame,
    app: &'a str,
    name: &'a str,
    basis: Basis,
    typed: &'a str,
    problem: String,
}

async fn ask(console: Console, Named(id): Named) -> Response {
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return none(&console) };
    let (frame, app) = (console.frame(Here::Apps, ""), segment(&id));
    let basis = Snapshot::of_app(client).basis();
    render(&DeletePage { frame, app: &app, name: &client.name, basis, typed: "", problem: String::new() })
}

async fn delete(console: Console, Named(id): Named, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let snapshot = |view: &View| view.get(&id).map(Snapshot::of_app);
    let save = |edit| save(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, Editable::App(id.clone()), snapshot, save).await)
}

async fn save(console: &Console, id: &str, edit: Arc<Edit>) -> Response {
    let Some(client) = edit.view.get::<Client>(id) else { return none(console) };
    let typed = edit.form.get("sure").unwrap_or_default().trim();
    let refused = |problem: String| {
        let (frame, app) = (console.frame(Here::Apps, ""), segment(id));
        let basis = Snapshot::of_app(client).basis();
        again(&DeletePage { frame, app: &app, name: &client.name, basis, typed, problem })
    };
    if typed.to_lowercase() != client.name.trim().to_lowercase() {
        return refused(console.app.text.app_delete.differs(&client.name).plain());
    }
    let mut last = None;
    for id in further(&edit.view, id, client).into_iter().chain([id.to_owned()]) {
        match console.save(&edit, DeleteClient { id }).await {
            Ok(((), receipt)) => last = Some(receipt),
            Err(error) => return refused(error.message),
        }
    }
    console.done("/ui/apps", "deleted", &last.unwrap_or_default())
}

/// The additional clients of an app that are currently registered.
pub(super) fn further(view: &View, id: &str, client: &Client) -> Vec<String> {
    let further = recipe_of(client).into_iter().flat_map(|recipe| recipe.client.iter().skip(1));
    let ids = further.map(|further| of_suffix(id, &further.suffix).0);
    ids.filter(|id| view.get::<Client>(id).is_some()).collect()
}
