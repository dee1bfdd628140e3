//! Generic CRUD routes, generated from the core's table of collections.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use serde_json::{Map, Value, json};
use symbolon_api::plain::PlainEntry;
use symbolon_core::admin::{EditTarget, PutItem, RemoveItem};
use symbolon_core::state::{CollectionInfo, CollectionValue, CrudOperations, Scope, View};

use super::page::Page;
use super::read_only::ReadOnlyFields;
use super::routing::Routes;
use super::{apply_change, not_found, with_warning};
use crate::api_schema::{request_schema_name, response_schema_name, schema_ref};
use crate::app::App;
use crate::commit::conditional::with_etag;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::to_fields;

const READ_ONLY: ReadOnlyFields = ReadOnlyFields { fixed: &[("id", None)], status: &[], copy_marker: None };

pub(super) fn routes() -> Routes {
    CollectionInfo::crud_collections().fold(Routes::new(), |router, (kind, crud)| {
        let list = move |State(app): State<Arc<App>>, _: Admin, page: Page| async move {
            list(&app.handle.view(), kind, crud, page)
        };
        let show = move |State(app): State<Arc<App>>, _: Admin, PathParams(id): PathParams| async move {
            let view = app.handle.view();
            let rendered = render_entry(&view, kind, crud, &id).ok_or_else(|| not_found(crud.noun, &id));
            rendered.map(|entry| with_etag(&view, &EditTarget::Plain(kind, id), entry))
        };
        let put = move |State(app): State<Arc<App>>, admin: Admin, PathParams(id): PathParams, Params(wait), Json(fields)| {
            put(app, admin, kind, id, fields, wait)
        };
        let remove = move |State(app): State<Arc<App>>, admin: Admin, PathParams(id): PathParams, Params(wait)| async move {
            apply_change(&app, admin, RemoveItem { kind, id }, &wait).await
        };
        let write = Requirement::for_target(kind.guard);
        let (noun, entry) = (move || crud.noun.replace('-', " "), move || schema_ref(&response_schema_name(crud.noun)));
        router
            .at(&format!("/api/admin/{}", kind.name))
            .get(list, Requirement::VIEW, move |op| {
                op.summary(&format!("Lists {}.", kind.name.replace('_', " "))).paginated(kind.name, entry())
            })
            .at(&format!("/api/admin/{}/{{id}}", kind.name))
            .get(show, Requirement::VIEW, move |op| {
                op.summary(&format!("Returns the {}.", noun())).errors(&[404]).example_response(200, entry())
            })
            .put_and_patch(put, write, move |op| {
                let updates = "updates the specified fields. A `null` value removes a field.";
                op.summary(&format!("Creates the {}, or {updates}", noun()))
                    .json_body(schema_ref(&request_schema_name(crud.noun)), (crud.sample)(1))
                    .with_receipt(200, entry())
            })
            .delete(remove, write, move |op| op.summary(&format!("Deletes the {}.", noun())).errors(&[404, 409]).empty_or_receipt())
    })
}

fn list(view: &View, kind: &CollectionInfo, crud: &CrudOperations, page: Page) -> Response {
    let ids = view.ids(kind.collection, &page.query.after);
    page.respond(kind.name, ids.filter_map(|id| render_entry(view, kind, crud, id)))
}

/// An entry of a collection with its id; `None` if it does not exist, or if this build cannot read it.
fn render_entry(view: &View, kind: &CollectionInfo, crud: &CrudOperations, id: &str) -> Option<PlainEntry> {
    let fields = (crud.render)(view.value(kind.collection, id)?);
    fields.is_object().then(|| PlainEntry { id: id.to_owned(), fields: to_fields(fields) })
}

async fn put(
    app: Arc<App>,
    admin: Admin,
    kind: &'static CollectionInfo,
    id: String,
    mut fields: Map<String, Value>,
    wait: WaitParams,
) -> Result<Response, ApiError> {
    READ_ONLY.strip_from(&mut fields, Some(&to_fields(json!({ "id": id }))))?;
    let question = PutItem { kind, id: id.clone(), fields: fields.into() };
    let (fields, receipt) = commit_change(&app, admin, question, &wait).await?;
    let warning = if kind.collection == Scope::COLLECTION { scope_warning(&app.handle.view(), &id) } else { None };
    Ok(with_warning(PlainEntry { id, fields: to_fields(fields) }, &receipt, warning))
}

/// The warnings about a scope's claim mappings, as one text.
fn scope_warning(view: &View, name: &str) -> Option<String> {
    let warnings = view.get::<Scope>(name)?.mapping_warnings();
    warnings.into_iter().map(|warning| warning.text).reduce(|all, next| format!("{all} {next}"))
}
