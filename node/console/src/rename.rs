//! The pages that rename a user or a group.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{EditTarget, RenameGroup, RenameUser};
use symbolon_core::request::Refusal;
use symbolon_core::state::{Group, Namespace, View};
use symbolon_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::response::{reject_form, render};

use super::Console;
use super::frame::{Frame, MenuItem};
use super::users::{group_path, user_page_path};
use crate::routing::{Requirement, Routes, get};

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route(
            "/ui/people/{name}/rename",
            get(show_user_form, Requirement::VIEW).post(rename_user, Requirement::CHANGE),
        )
        .route(
            "/ui/groups/{name}/rename",
            get(show_group_form, Requirement::VIEW).post(rename_group, Requirement::CHANGE),
        )
}

#[derive(Template)]
#[template(path = "console/rename.html")]
struct RenamePage<'a> {
    frame: Frame,
    /// The original name, which apps receive.
    key: &'a str,
    current: String,
    /// The page of the user or the group, without a trailing slash.
    base: String,
    back: String,
    typed: String,
    basis: FormBaseline,
    problem: String,
}

/// The page of the user or the group.
fn owner_path(namespace: Namespace, key: &str) -> String {
    match namespace {
        Namespace::Users => user_page_path(key),
        Namespace::Groups => group_path(key),
    }
}

fn snapshot(view: &View, namespace: Namespace, key: &str) -> Snapshot {
    let owner = match namespace {
        Namespace::Users => Snapshot::for_user(view, key),
        Namespace::Groups => Snapshot::default(),
    };
    owner.text("name", view.current_name(namespace, key))
}

fn build_page<'a>(console: &Console, namespace: Namespace, key: &'a str) -> Result<RenamePage<'a>, Response> {
    let view = console.view();
    let (exists, menu_item) = match namespace {
        Namespace::Users => (view.user(key).is_some(), MenuItem::People),
        Namespace::Groups => (view.get::<Group>(key).is_some(), MenuItem::Groups),
    };
    if !exists {
        return Err(ApiError::from(Refusal::not_found(namespace.noun(), key)).into_response());
    }
    let (frame, current) = (console.frame(menu_item, ""), view.current_name(namespace, key).to_owned());
    let back = frame.url_for(&owner_path(namespace, key));
    let base = back.trim_end_matches('/').to_owned();
    let basis = snapshot(&view, namespace, key).baseline();
    Ok(RenamePage { frame, key, basis, typed: current.clone(), current, base, back, problem: String::new() })
}

async fn show_user_form(console: Console, PathParams(key): PathParams) -> Result<Response, Response> {
    Ok(render(&build_page(&console, Namespace::Users, &key)?))
}

async fn show_group_form(console: Console, PathParams(key): PathParams) -> Result<Response, Response> {
    Ok(render(&build_page(&console, Namespace::Groups, &key)?))
}

async fn rename_user(console: Console, PathParams(key): PathParams, request: Request) -> Result<Response, Response> {
    rename(&console, Namespace::Users, &key, request).await
}

async fn rename_group(console: Console, PathParams(key): PathParams, request: Request) -> Result<Response, Response> {
    rename(&console, Namespace::Groups, &key, request).await
}

async fn rename(console: &Console, namespace: Namespace, key: &str, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let object = match namespace {
        Namespace::Users => EditTarget::User(key.to_owned()),
        Namespace::Groups => EditTarget::Group(key.to_owned()),
    };
    let save = |edit| save(console, namespace, key, edit);
    Ok(edit_form::submit(&console.app, &form, object, |view| Some(snapshot(view, namespace, key)), save).await)
}

async fn save(
    console: &Console,
    namespace: Namespace,
    key: &str,
    edit: Arc<SaveAttempt>,
) -> Result<Response, Response> {
    let typed = edit.form.get("name").unwrap_or_default().trim().to_owned();
    let (owner, name) = (key.to_owned(), typed.clone());
    let renamed = match namespace {
        Namespace::Users => console.save(&edit, RenameUser { user: owner, name }).await,
        Namespace::Groups => console.save(&edit, RenameGroup { group: owner, name }).await,
    };
    match renamed {
        Ok(((), receipt)) => Ok(console.redirect_with_notice(&owner_path(namespace, key), "saved", &receipt)),
        Err(error) => {
            let problem = error.field_message(&["name", "nodes"]).unwrap_or(&error.message).to_owned();
            Ok(reject_form(&RenamePage {
                typed,
                problem,
                basis: edit.basis.clone(),
                ..build_page(console, namespace, key)?
            }))
        }
    }
}
