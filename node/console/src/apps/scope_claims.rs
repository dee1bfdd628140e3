//! The pages that list and edit the claims that a scope adds for apps.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::PathParams;
use symbolon_http::pages::response::render;

use super::mapping;
use super::mapping_list::MappingList;
use super::mapping_owner::{MappingOwner, find_mappable_scope};
use crate::Console;
use crate::frame::Frame;
use crate::routing::{Requirement, Routes, get};

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/advanced/scopes/{id}/claims", get(show, Requirement::VIEW)).route(
        "/ui/advanced/scopes/{id}/claims/mapping",
        get(show_mapping, Requirement::VIEW).post(edit_mapping, Requirement::CHANGE),
    )
}

#[derive(Template)]
#[template(path = "console/scope-claims.html")]
struct ScopeClaimsPage<'a> {
    frame: Frame,
    id: &'a str,
    mappings: MappingList<'a>,
}

async fn show(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    let view = console.view();
    let owner = MappingOwner::Scope(&id);
    let Some(scope) = find_mappable_scope(&view, &id) else { return owner.not_found(&console) };

    render(&ScopeClaimsPage {
        frame: console.frame(owner.menu_item(), &query.unwrap_or_default()),
        id: &id,
        mappings: MappingList::new(&console, owner, &scope.claim_mappings, &scope.mapping_warnings()),
    })
}

async fn show_mapping(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    mapping::show(&console, MappingOwner::Scope(&id), &query.unwrap_or_default())
}

async fn edit_mapping(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    mapping::edit(&console, MappingOwner::Scope(&id), request).await
}
