//! Shows the objects whose concurrent edits conflict, and lets an administrator choose a version.

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use serde_json::Value;
use symbolon_core::admin::ResolveConflict;
use symbolon_core::state::{Client, CollectionValue, EditConflict, View};
use symbolon_core::time::Wall;
use symbolon_http::middleware::read::{self, WaitParams};
use symbolon_http::node_name::name_or_id;
use symbolon_http::pages::response::{reject_form, render};

use super::Console;
use super::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get};

const PATH: &str = "/ui/conflicts";
/// Further conflicts appear as these are resolved.
const MAX_SHOWN: usize = 20;

pub(crate) fn routes() -> Routes {
    // Resolving requires a recent sign-in, because a version can have other keys, addresses or policies.
    Routes::new().route(PATH, get(show, Requirement::VIEW).post(resolve, Requirement::CHANGE.with_fresh_sign_in()))
}

#[derive(Template)]
#[template(path = "console/conflicts.html")]
struct ConflictsPage {
    frame: Frame,
    conflicts: Vec<ConflictSection>,
    remaining: usize,
    problem: String,
}

struct ConflictSection {
    id: String,
    object: String,
    title: String,
    fields: String,
    is_suspended: bool,
    is_merged: bool,
    choices: Vec<VersionChoice>,
}

struct VersionChoice {
    /// The position, node and time of a version. `None` for the merged value.
    version: Option<(usize, Arc<str>, Wall)>,
    /// The resulting values of the fields in which the choices differ.
    values: Vec<(String, Vec<String>)>,
}

fn value_lines(value: &Value) -> Vec<String> {
    match value {
        Value::Null => Vec::new(),
        // An empty list can mean the opposite of an absent one.
        Value::Array(items) if !items.is_empty() => items.iter().flat_map(value_lines).collect(),
        Value::String(text) => vec![text.clone()],
        other => vec![other.to_string()],
    }
}

fn conflict_section(view: &View, conflict: &EditConflict<'_>) -> ConflictSection {
    let versions = conflict.versions().into_iter().enumerate();
    let versions = versions.map(|(index, it)| (Some((index, name_or_id(view, it.node), it.written)), it.result));
    let all = Vec::from_iter(conflict.merged().map(|merged| (None, merged)).into_iter().chain(versions));
    let mut fields = BTreeSet::from_iter(all.iter().filter_map(|(_, it)| it.as_object()).flat_map(|it| it.keys()));
    fields.retain(|field| all.iter().any(|(_, it)| it[*field] != all[0].1[*field]));
    let values =
        |result: &Value| fields.iter().map(|field| ((*field).clone(), value_lines(&result[*field]))).collect();
    let app = view.get::<Client>(&conflict.cell.id).filter(|_| conflict.cell.collection == Client::COLLECTION);
    ConflictSection {
        id: conflict.id(),
        object: format!("{:?}", conflict.cell),
        title: app.map_or(&*conflict.cell.id, |app| &app.name).to_owned(),
        fields: Vec::from_iter(conflict.fields.iter().map(String::as_str)).join(", "),
        is_suspended: conflict.is_suspended,
        is_merged: conflict.is_merged,
        choices: all
            .iter()
            .map(|(version, result)| VersionChoice { version: version.clone(), values: values(result) })
            .collect(),
    }
}

fn build_page(console: &Console, query: &str, problem: String) -> ConflictsPage {
    let view = console.view();
    let mut all = Vec::from_iter(view.conflicts());
    all.sort_by_key(|conflict| (!conflict.is_suspended, !conflict.is_merged));
    let conflicts = all.iter().take(MAX_SHOWN).map(|conflict| conflict_section(&view, conflict)).collect();
    ConflictsPage {
        frame: console.frame(MenuItem::Overview, query),
        conflicts,
        remaining: all.len().saturating_sub(MAX_SHOWN),
        problem,
    }
}

async fn show(console: Console, RawQuery(query): RawQuery) -> Response {
    render(&build_page(&console, &query.unwrap_or_default(), String::new()))
}

async fn resolve(console: Console, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let [object, id, version] = ["object", "id", "version"].map(|name| form.get(name).unwrap_or_default().to_owned());
    // An invalid number selects no version, instead of falling back to the merged value.
    let version = (version != "merged").then(|| version.parse().unwrap_or(usize::MAX));
    Ok(
        match console
            .apply_change(ResolveConflict { object, id, version }, &WaitParams::from_form(form.get("wait")))
            .await
        {
            Ok(((), receipt)) => console.redirect_with_notice(PATH, "saved", &receipt),
            Err(error) => reject_form(&build_page(&console, "", error.message)),
        },
    )
}
