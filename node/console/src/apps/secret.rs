//! Replaces the secret of an app. The new secret is shown with the app's settings, and only in response to a form.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::Response;
use hyper::StatusCode;
use symbolon_core::admin::{EditTarget, NewClientCredentials, RotateSecret};
use symbolon_core::state::{Client, View};
use symbolon_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::problem::{message_page, unavailable_page};
use symbolon_http::pages::response::{reject_form, render};

use super::launch_url::path_segment;
use super::settings::{DisplayReason, SettingsSource, app_not_found, replication_query, setting_values, show};
use crate::Console;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

pub(super) fn routes() -> Routes {
    Routes::new().route(
        "/ui/apps/{id}/secret",
        get(show_confirmation, Requirement::VIEW).post(rotate_secret, Requirement::CHANGE.with_fresh_sign_in()),
    )
}

#[derive(Template)]
#[template(path = "console/app-secret.html")]
struct SecretPage<'a> {
    frame: Frame,
    app: String,
    name: &'a str,
    basis: FormBaseline,
    problem: String,
}

fn build_page<'a>(console: &Console, id: &str, client: &'a Client, problem: String) -> SecretPage<'a> {
    let (frame, basis) = (console.frame(MenuItem::Apps, ""), Snapshot::for_app(client).baseline());
    SecretPage { frame, app: path_segment(id).into_owned(), name: &client.name, basis, problem }
}

async fn show_confirmation(console: Console, PathParams(id): PathParams) -> Response {
    let view = console.view();
    match view.get::<Client>(&id) {
        Some(client) if client.auth_method.has_secret() => render(&build_page(&console, &id, client, String::new())),
        Some(client) => no_secret_page(&console, (&id, client), StatusCode::OK),
        None => app_not_found(&console),
    }
}

/// The page for an app without a secret, which says why it has none.
fn no_secret_page(console: &Console, (id, client): (&str, &Client), status: StatusCode) -> Response {
    let (site, text) = (console.app.site(), &console.app.text.app_secret);
    let app = site.url_for(&format!("/ui/apps/{}", path_segment(id)));
    let explanation = match client.auth_method.name() {
        _ if !client.protocol().has_secret() => text.none_protocol(app),
        "none" => text.none_public(app),
        "private_key_jwt" => text.none_key(app),
        _ => text.none_certificate(app),
    };
    message_page(site, status, (text.none(&client.name), explanation))
}

async fn rotate_secret(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let snapshot = |view: &View| view.get(&id).map(Snapshot::for_app);
    let save = |edit| save(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::App(id.clone()), snapshot, save).await)
}

async fn save(console: &Console, id: &str, edit: Arc<SaveAttempt>) -> Response {
    let client = edit.view.get::<Client>(id);
    if let Some(client) = client.filter(|client| !client.auth_method.has_secret()) {
        return no_secret_page(console, (id, client), StatusCode::BAD_REQUEST);
    }
    let rotated = console.save(&edit, RotateSecret { id: id.to_owned() }).await;
    let (NewClientCredentials { secret, .. }, receipt) = match rotated {
        Ok(rotated) => rotated,
        Err(error) if error.status == 404 => return app_not_found(console),
        Err(error) if edit.basis.has_conflicts() => {
            return client.map_or_else(
                || app_not_found(console),
                |client| reject_form(&build_page(console, id, client, error.message)),
            );
        }
        Err(error) => return unavailable_page(&console.app, &error.message),
    };
    let view = console.view();
    let Some(client) = view.get::<Client>(id) else { return app_not_found(console) };
    let mut values = setting_values(&console.app, id, client);
    values.extend(secret.map(|secret| ("secret".to_owned(), secret.to_string())));
    let notes = vec![console.app.text.app_secret.former()];
    let source = SettingsSource { id, client, values, reason: DisplayReason::NewSecret, notes };
    show(console, &view, source, &replication_query(&view, &receipt))
}
