//! The page that lists an app's claim mappings, and edits its default claims and service account attributes.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use serde_json::json;
use symbolon_core::admin::{EditClient, EditTarget};
use symbolon_core::state::{AppProtocol, ClaimMapping, ClaimSource, Client, View};
use symbolon_server_http::edit_form::{self, FormBaseline, SaveAttempt, Snapshot};
use symbolon_server_http::i18n::sentence::SafeHtml;
use symbolon_server_http::middleware::error::ApiError;
use symbolon_server_http::middleware::read::{self, PathParams};
use symbolon_server_http::pages::response::{reject_form, render};

use super::launch_url::path_segment;
use super::mapping::{self, source_label, target_label, wire_name};
use super::settings::app_not_found;
use crate::claims::{ClaimList, attribute_change};
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};
use crate::{Console, message_html};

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
            get(mapping::show, Requirement::VIEW).post(mapping::edit, Requirement::CHANGE),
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
    rows: Vec<MappingRow<'a>>,
    warnings: Vec<SafeHtml<'static>>,
    sources: Vec<(String, SafeHtml<'a>)>,
    is_only_mapped: bool,
    basis: FormBaseline,
    problem: String,
    has_service_account: bool,
    attributes: ClaimList,
}

struct MappingRow<'a> {
    name: &'a str,
    claim: &'a str,
    source: SafeHtml<'a>,
    /// The attribute, property, client or constant.
    detail: &'a str,
    targets: SafeHtml<'a>,
    scope: Option<&'a str>,
}

/// The app with this ID, if it can have mappings.
pub(super) fn find_mappable_app<'a>(view: &'a View, id: &str) -> Option<&'a Client> {
    view.get::<Client>(id).filter(|app| app.protocol() == AppProtocol::OpenId && app.is_self_registered.is_none())
}

pub(super) fn claims_path(id: &str) -> String {
    format!("/ui/apps/{}/claims", path_segment(id))
}

fn build_page<'a>(console: &'a Console, id: &'a str, client: &'a Client, query: &str) -> ClaimsPage<'a> {
    let (text, frame) = (&console.app.text, console.frame(MenuItem::Apps, query));
    let row = |(name, mapping): (&'a String, &'a ClaimMapping)| {
        let targets = mapping.source.targets().iter().filter(|target| mapping.applies_to(**target));
        MappingRow {
            name,
            claim: mapping.claim.as_deref().unwrap_or("aud"),
            source: source_label(text, mapping.source),
            detail: mapping.from.as_deref().or(mapping.value.as_deref()).unwrap_or_default(),
            targets: SafeHtml::join(targets.map(|target| target_label(text, *target)), ", "),
            scope: mapping.scope.as_deref(),
        }
    };
    ClaimsPage {
        base: frame.url_for(&format!("/ui/apps/{}", path_segment(id))),
        frame,
        id,
        client,
        rows: client.claim_mappings.iter().map(row).collect(),
        warnings: client.mapping_warnings().iter().map(|warning| message_html::render(text, warning)).collect(),
        sources: ClaimSource::ALL.iter().map(|source| (wire_name(source), source_label(text, *source))).collect(),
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
