//! The searchable list of groups, and the form that creates one.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_core::admin::{AddGroup, EditGroup, EditTarget, leftovers};
use symbolon_core::request::Refusal;
use symbolon_core::state::{Group, View};
use symbolon_http::edit_form::{self, SaveAttempt};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read;
use symbolon_http::pages::response::{reject_form, render};

use super::frame::{Frame, MenuItem};
use super::users::group_path;
use super::users::pager::{Pager, take_page};
use super::{Console, query_param};
use crate::message_html;
use crate::routing::{Requirement, Routes, get};

pub(crate) fn routes() -> Routes {
    Routes::new().route("/ui/groups", get(list, Requirement::VIEW).post(create, Requirement::CHANGE))
}

#[derive(Template)]
#[template(path = "console/groups.html")]
struct GroupsPage<'a> {
    frame: Frame,
    groups: Vec<GroupRow<'a>>,
    search: String,
    pager: Pager,
    /// The submitted values of the form for a new group, and their error.
    name: &'a str,
    description: &'a str,
    name_error: &'a str,
    description_error: &'a str,
    /// The access that a new group with the entered name would grant. Submitting the form accepts it.
    inherited: Option<SafeHtml<'static>>,
}

struct GroupRow<'a> {
    /// The key.
    name: &'a str,
    description: &'a str,
    /// Whether the group's members administer the cluster.
    is_of_administrators: bool,
    members: usize,
}

async fn list(console: Console, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let (view, name) = (console.view(), query_param(&query, "name").unwrap_or_default());
    render(&GroupsPage {
        name: &name,
        inherited: inherited_access(&console, &view, &name),
        ..build_page(&console, &view, &query)
    })
}

fn inherited_access(console: &Console, view: &View, name: &str) -> Option<SafeHtml<'static>> {
    leftovers::inherited_by_group(view, name).map(|it| message_html::render_sentence(&console.app.text, &it))
}

fn build_page<'a>(console: &Console, view: &'a View, query: &str) -> GroupsPage<'a> {
    let [after, search] = ["after", "q"].map(|name| query_param(query, name).unwrap_or_default());
    let description = |key: &str| view.get::<Group>(key).and_then(|it| it.description.as_deref()).unwrap_or_default();
    let wanted = search.trim().to_lowercase();
    let is_match = |key: &&str| {
        [*key, view.group_name(key), description(key)].iter().any(|text| text.to_lowercase().contains(&wanted))
    };
    let (keys, last) = take_page(view.all::<Group>(&after).map(|(key, _)| &**key).filter(is_match));
    let row = |name: &'a str| GroupRow {
        name,
        description: description(name),
        is_of_administrators: name == view.admin_group(),
        members: view.membership_count(name),
    };
    GroupsPage {
        frame: console.frame(MenuItem::Groups, query),
        groups: keys.into_iter().map(row).collect(),
        pager: Pager::new("/ui/groups", &[("q", &search)], &after, last),
        search,
        name: "",
        description: "",
        name_error: "",
        description_error: "",
        inherited: None,
    }
}

async fn create(console: Console, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let object = EditTarget::Group(form.get("name").unwrap_or_default().to_owned());
    Ok(edit_form::submit(&console.app, &form, object, |_| None, |edit| save_new(&console, edit)).await)
}

async fn save_new(console: &Console, edit: Arc<SaveAttempt>) -> Response {
    let form = &edit.form;
    let (name, description) = (form.get("name").unwrap_or_default(), form.get("description").unwrap_or_default());
    let fields = json!({ "description": Some(description).filter(|text| !text.is_empty()) });
    let inherited = inherited_access(console, &edit.view, name);
    if inherited.is_some() && form.get("confirm_inherited") != Some(name) {
        let page = GroupsPage { name, description, inherited, ..build_page(console, &edit.view, "") };
        return reject_form(&page).into_response();
    }
    // `EditGroup` would edit an existing group of this name.
    let exists = edit.view.get::<Group>(name).is_some();
    let result = match exists {
        true => Err(console.translate_error(Refusal::Exists { what: "group", name: name.to_owned() }.into())),
        false => console.save(&edit, AddGroup(EditGroup { name: name.to_owned(), fields })).await,
    };
    match result {
        Ok((_, receipt)) => console.redirect_with_notice(&group_path(name), "saved", &receipt),
        Err(error) => {
            let view = console.view();
            let (name_error, description_error) = match error.field_message(&["description"]) {
                Some(problem) => ("", problem),
                None => (error.problem(), ""),
            };
            let page = GroupsPage {
                name,
                description,
                name_error,
                description_error,
                inherited,
                ..build_page(console, &view, "")
            };
            reject_form(&page).into_response()
        }
    }
}
