//! The page that lists an app's claim mappings, and edits its default claims and service account attributes.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use serde_json::json;
use symbolon_core::admin::{EditClient, EditTarget};
use symbolon_core::state::{AppProtocol, Client, View};
use symbolon_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::response::{reject_form, render};

use super::launch_url::path_segment;
use super::mapping;
use super::mapping_list::MappingList;
use super::mapping_owner::{MappingOwner, find_mappable_scope};
use super::settings::app_not_found;
use crate::Console;
use crate::claims::{ClaimList, attribute_change};
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

const MAPPED_ONLY_FIELD: &str = "mapped_claims_only";

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/apps/{id}/claims", get(show, Requirement::VIEW).post(edit_defaults, Requirement::CHANGE))
        .route(
            "/ui/apps/{id}/claims/service",
            get(show, Requirement::VIEW).post(edit_attribute, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route(
            "/ui/apps/{id}/claims/mapping",
            get(show_mapping, Requirement::VIEW).post(edit_mapping, Requirement::CHANGE),
        )
}

#[derive(Template)]
#[template(path = "console/app-claims.html")]
struct ClaimsPage<'a> {
    frame: Frame,
    id: &'a str,
    /// The address of the app's page.
    base: String,
    client: &'a Client,
    mappings: MappingList<'a>,
    /// The app's scopes that add claims.
    mapping_scopes: Vec<&'a str>,
    is_only_mapped: bool,
    basis: FormBaseline,
    problem: String,
    has_service_account: bool,
    attributes: ClaimList,
}

/// The app with this ID, if it can have mappings.
pub(super) fn find_mappable_app<'a>(view: &'a View, id: &str) -> Option<&'a Client> {
    view.get::<Client>(id).filter(|app| app.protocol() == AppProtocol::OpenId && app.is_self_registered.is_none())
}

pub(super) fn claims_path(id: &str) -> String {
    format!("/ui/apps/{}/claims", path_segment(id))
}

fn build_page<'a>(console: &'a Console, id: &'a str, client: &'a Client, query: &str) -> ClaimsPage<'a> {
    let frame = console.frame(MenuItem::Apps, query);
    let view = console.view();
    let adds_claims = |name: &&str| {
        client.receives_scope_claims()
            && find_mappable_scope(&view, name).is_some_and(|scope| !scope.claim_mappings.is_empty())
    };
    ClaimsPage {
        base: frame.url_for(&format!("/ui/apps/{}", path_segment(id))),
        frame,
        id,
        client,
        mappings: MappingList::new(
            console,
            MappingOwner::App(id),
            &client.claim_mappings,
            &client.mapping_warnings(),
        ),
        mapping_scopes: client.scopes.iter().map(String::as_str).filter(adds_claims).collect(),
        is_only_mapped: client.mapped_claims_only == Some(true),
        basis: form_snapshot(client).baseline(),
        problem: String::new(),
        has_service_account: client.grants.contains("client_credentials") || client.service_attributes.is_some(),
        attributes: ClaimList::for_service(client),
    }
}

fn form_snapshot(client: &Client) -> Snapshot {
    Snapshot::for_app(client).checkbox(MAPPED_ONLY_FIELD, client.mapped_claims_only == Some(true))
}

async fn show(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    let view = console.view();
    let Some(client) = find_mappable_app(&view, &id) else { return app_not_found(&console) };
    render(&build_page(&console, &id, client, &query.unwrap_or_default()))
}

async fn show_mapping(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    mapping::show(&console, MappingOwner::App(&id), &query.unwrap_or_default())
}

async fn edit_mapping(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    mapping::edit(&console, MappingOwner::App(&id), request).await
}

async fn edit_defaults(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let (object, save) = (EditTarget::App(id.clone()), |edit| save_defaults(&console, &id, edit));
    Ok(edit_form::submit(&console.app, &form, object, |view| find_mappable_app(view, &id).map(form_snapshot), save)
        .await)
}

async fn save_defaults(console: &Console, id: &str, edit: Arc<SaveAttempt>) -> Response {
    let Some(client) = find_mappable_app(&edit.view, id) else { return app_not_found(console) };
    let is_only_mapped = edit.form.get(MAPPED_ONLY_FIELD).is_some();
    let value = is_only_mapped.then_some(true).or(client.mapped_claims_only.filter(|is_on| !is_on));
    match console.save(&edit, EditClient { id: id.to_owned(), profile: json!({ MAPPED_ONLY_FIELD: value }) }).await {
        Ok((_, receipt)) => console.redirect_with_notice(&claims_path(id), "saved", &receipt),
        Err(error) => {
            let page = build_page(console, id, client, "");
            reject_form(&ClaimsPage { is_only_mapped, problem: error.message, basis: edit.basis.clone(), ..page })
        }
    }
}

async fn edit_attribute(
    console: Console,
    PathParams(id): PathParams,
    request: Request,
) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let snapshot = |view: &View| Some(ClaimList::for_service(find_mappable_app(view, &id)?).snapshot(&form));
    let save = |edit| save_attribute(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::App(id.clone()), snapshot, save).await)
}

async fn save_attribute(console: &Console, id: &str, edit: Arc<SaveAttempt>) -> Response {
    let Some(client) = find_mappable_app(&edit.view, id) else { return app_not_found(console) };
    let profile = json!({ "service_attributes": attribute_change(&edit.form) });
    match console.save(&edit, EditClient { id: id.to_owned(), profile }).await {
        Ok((_, receipt)) => console.redirect_with_notice(&claims_path(id), "saved", &receipt),
        Err(error) => {
            let page = build_page(console, id, client, "");
            reject_form(&ClaimsPage { attributes: page.attributes.with_error(&edit, &error), ..page })
        }
    }
}
