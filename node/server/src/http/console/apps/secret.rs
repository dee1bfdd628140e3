//! Replaces the secret of an app. The new secret is shown with the app's settings, and only in response to a form.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::Response;
use hyper::StatusCode;
use symbolon_core::admin::{Created, Editable, RotateSecret};
use symbolon_core::state::{Client, View};

use super::settings::{Occasion, SettingsSource, none, saved, show, values_of};
use super::start::segment;
use super::{Console, Frame, Here};
use crate::http::ApiError;
use crate::http::console::routing::{Need, Routes, get};
use crate::http::edit_form::{self, Basis, Edit, Snapshot};
use crate::http::login::people::{again, not_now, render, tell};
use crate::http::middleware::read::{self, Named};

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/apps/{id}/secret", get(ask, Need::VIEW).post(replace, Need::CHANGE.fresh()))
}

#[derive(Template)]
#[template(path = "console/app-secret.html")]
struct SecretPage<'a> {
    frame: Frame,
    app: String,
    name: &'a str,
    basis: Basis,
    problem: String,
}

fn page<'a>(console: &Console, id: &str, client: &'a Client, problem: String) -> SecretPage<'a> {
    let (frame, basis) = (console.frame(Here::Apps, ""), Snapshot::of_app(client).basis());
    SecretPage { frame, app: segment(id).into_owned(), name: &client.name, basis, problem }
}

async fn ask(console: Console, Named(id): Named) -> Response {
    let view = console.view();
    match view.get::<Client>(&id) {
        Some(client) if client.auth_method.has_secret() => render(&page(&console, &id, client, String::new())),
        Some(client) => has_none(&console, (&id, client), StatusCode::OK),
        None => none(&console),
    }
}

/// The page for an app without a secret, which says why it has none.
fn has_none(console: &Console, (id, client): (&str, &Client), status: StatusCode) -> Response {
    let (site, text) = (console.app.site(), &console.app.text.app_secret);
    let app = site.at(&format!("/ui/apps/{}", segment(id)));
    let why = match client.auth_method.name() {
        _ if !client.protocol().has_secret() => text.none_protocol(app),
        "none" => text.none_public(app),
        "private_key_jwt" => text.none_key(app),
        _ => text.none_certificate(app),
    };
    tell(site, status, (text.none(&client.name), why))
}

async fn replace(console: Console, Named(id): Named, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let snapshot = |view: &View| view.get(&id).map(Snapshot::of_app);
    let save = |edit| save(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, Editable::App(id.clone()), snapshot, save).await)
}

async fn save(console: &Console, id: &str, edit: Arc<Edit>) -> Response {
    let client = edit.view.get::<Client>(id);
    if let Some(client) = client.filter(|client| !client.auth_method.has_secret()) {
        return has_none(console, (id, client), StatusCode::BAD_REQUEST);
    }
    let made = console.save(&edit, RotateSecret { id: id.to_owned() }).await;
    let (Created { secret, .. }, receipt) = match made {
        Ok(made) => made,
        Err(error) if error.status == 404 => return none(console),
        Err(error) if edit.basis.has_conflicts() => {
            return client.map_or_else(|| none(console), |client| again(&page(console, id, client, error.message)));
        }
        Err(error) => return not_now(&console.app, &error.message),
    };
    let view = console.view();
    let Some(client) = view.get::<Client>(id) else { return none(console) };
    let mut values = values_of(&console.app, id, client);
    values.extend(secret.map(|secret| ("secret".to_owned(), secret.to_string())));
    let notes = vec![console.app.text.app_secret.former()];
    let shown =
        SettingsSource { id, client, values, occasion: Occasion::NewSecret, notes, has_inherited_rule: false };
    show(console, &view, shown, &saved(&view, &receipt))
}
