//! Routes of plain collections. They follow from the table of collections; no collection is named here.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use serde_json::{Map, Value, json};
use symbolon_api::plain::PlainEntry;
use symbolon_core::admin::{Editable, PutPlain, RemovePlain};
use symbolon_core::state::{Kind, PlainKind, View};

use super::conditional::tagged;
use super::page::Page;
use super::read_only::ReadOnly;
use super::routing::{Need, Routes};
use super::{Admin, change, done, not_found, with_receipt};
use crate::http::middleware::read::{Json, Named, Params, Wait};
use crate::http::middleware::reply::fields_of;
use crate::http::openapi::{a, sent_name, told_name};
use crate::http::{ApiError, App};

const READ_ONLY: ReadOnly = ReadOnly { fixed: &[("id", None)], status: &[], copy_marker: None };

pub(super) fn routes() -> Routes {
    Kind::plain().fold(Routes::new(), |router, (kind, plain)| {
        let list = move |State(app): State<Arc<App>>, _: Admin, page: Page| async move {
            list(&app.handle.view(), kind, plain, page)
        };
        let show = move |State(app): State<Arc<App>>, _: Admin, Named(id): Named| async move {
            let view = app.handle.view();
            let shown = member(&view, kind, plain, &id).ok_or_else(|| not_found(plain.noun, &id));
            shown.map(|entry| tagged(&view, &Editable::Plain(kind, id), entry))
        };
        let put = move |State(app): State<Arc<App>>, admin: Admin, Named(id): Named, Params(wait), Json(fields)| {
            put(app, admin, kind, id, fields, wait)
        };
        let remove = move |State(app): State<Arc<App>>, admin: Admin, Named(id): Named, Params(wait)| async move {
            done(&app, admin, RemovePlain { kind, id }, &wait).await
        };
        let write = Need::of_target(kind.guard);
        let (noun, entry) = (move || plain.noun.replace('-', " "), move || a(&told_name(plain.noun)));
        router
            .at(&format!("/api/admin/{}", kind.name))
            .get(list, Need::VIEW, move |op| {
                op.about(&format!("Lists {}.", kind.name.replace('_', " "))).paged(kind.name, entry())
            })
            .at(&format!("/api/admin/{}/{{id}}", kind.name))
            .get(show, Need::VIEW, move |op| {
                op.about(&format!("Returns the {}.", noun())).fails(&[404]).gives(200, entry())
            })
            .put_and_patch(put, write, move |op| {
                let updates = "updates the specified fields. A `null` value removes a field.";
                op.about(&format!("Creates the {}, or {updates}", noun()))
                    .json(a(&sent_name(plain.noun)), (plain.sample)(1))
                    .with_receipt(200, entry())
            })
            .delete(remove, write, move |op| op.about(&format!("Deletes the {}.", noun())).fails(&[404, 409]).done())
    })
}

fn list(view: &View, kind: &Kind, plain: &PlainKind, page: Page) -> Response {
    let ids = view.ids(kind.collection, &page.query.after);
    page.respond(kind.name, ids.filter_map(|id| member(view, kind, plain, id)))
}

/// An entry of a collection with its id; `None` if it does not exist, or if this build cannot read it.
fn member(view: &View, kind: &Kind, plain: &PlainKind, id: &str) -> Option<PlainEntry> {
    let fields = (plain.render)(view.value(kind.collection, id)?);
    fields.is_object().then(|| PlainEntry { id: id.to_owned(), fields: fields_of(fields) })
}

async fn put(
    app: Arc<App>,
    admin: Admin,
    kind: &'static Kind,
    id: String,
    mut fields: Map<String, Value>,
    wait: Wait,
) -> Result<Response, ApiError> {
    READ_ONLY.take(&mut fields, Some(&fields_of(json!({ "id": id }))))?;
    let question = PutPlain { kind, id: id.clone(), fields: fields.into() };
    let (fields, receipt) = change(&app, admin, question, &wait).await?;
    Ok(with_receipt(PlainEntry { id, fields: fields_of(fields) }, &receipt))
}
