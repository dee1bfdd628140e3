//! Deletes an app, with the further clients that its recipe registered.

use askama::Template;
use axum::extract::Request;
use axum::response::Response;
use symbolon_core::admin::DeleteClient;
use symbolon_core::state::{Client, View};

use super::settings::{none, recipe_of};
use super::start::segment;
use super::{Console, Frame, Here};
use crate::http::ApiError;
use crate::http::console::routing::{Need, Routes, get};
use crate::http::login::people::{again, render};
use crate::http::middleware::read::{self, Named, Wait};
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
    typed: &'a str,
    problem: String,
}

async fn ask(console: Console, Named(id): Named) -> Response {
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return none(&console) };
    let (frame, app) = (console.frame(Here::Apps, ""), segment(&id));
    render(&DeletePage { frame, app: &app, name: &client.name, typed: "", problem: String::new() })
}

async fn delete(console: Console, Named(id): Named, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return Ok(none(&console)) };
    let typed = form.get("sure").unwrap_or_default().trim();
    let refused = |problem: String| {
        let (frame, app) = (console.frame(Here::Apps, ""), segment(&id));
        again(&DeletePage { frame, app: &app, name: &client.name, typed, problem })
    };
    if typed.to_lowercase() != client.name.trim().to_lowercase() {
        return Ok(refused(console.app.text.app_delete.differs(&client.name).plain()));
    }
    let wait = Wait::chosen(form.get("wait"));
    let mut last = None;
    for id in further(&view, &id, client).into_iter().chain([id.clone()]) {
        match console.change(DeleteClient { id }, &wait).await {
            Ok(((), receipt)) => last = Some(receipt),
            Err(error) => return Ok(refused(error.message)),
        }
    }
    Ok(console.done("/ui/apps", "deleted", &last.unwrap_or_default()))
}

/// The additional clients of an app that are currently registered.
pub(super) fn further(view: &View, id: &str, client: &Client) -> Vec<String> {
    let further = recipe_of(client).into_iter().flat_map(|recipe| recipe.client.iter().skip(1));
    let ids = further.map(|further| of_suffix(id, &further.suffix).0);
    ids.filter(|id| view.get::<Client>(id).is_some()).collect()
}
