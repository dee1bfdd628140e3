//! The routes that list, create, revoke and transfer API tokens.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use serde_json::json;
use symbolon_api::api_tokens::{ApiTokenInfo, CreatedApiToken, NewApiToken, NewOwner};
use symbolon_core::admin::{CreateApiToken, DEFAULT_TOKEN_LIFETIME, RevokeApiToken, TransferApiToken, leftovers};
use symbolon_core::login::LoginFault;
use symbolon_core::request::{Actor, Receipt, Refusal};
use symbolon_core::state::{ApiToken, TokenGrant, TokenRole, View};
use symbolon_core::time::Wall;

use super::page::Page;
use super::routing::{Routes, describe_action};
use super::{apply_change, not_found, receipt_response, with_receipt};
use crate::api_schema::response;
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/tokens")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists API tokens, without their secrets.").paginated("tokens", response::<ApiTokenInfo>())
        })
        .post(create, Requirement::ISSUE_TOKENS, |op| {
            op.summary(
                "Creates an API token, which is returned only once. Requires a sign-in within the last 15 minutes.",
            )
            .body::<NewApiToken>(json!({ "name": "monitoring", "role": "read-only" }))
            .errors(&[404, 409])
            .with_receipt(201, response::<CreatedApiToken>())
        })
        .at("/api/admin/tokens/{id}")
        .get(show, Requirement::VIEW, |op| {
            op.summary("Returns an API token's metadata.").errors(&[404]).returns::<ApiTokenInfo>(200)
        })
        .delete(revoke, Requirement::CHANGE, describe_action("Revokes an API token."))
        .at("/api/admin/tokens/{id}/owner")
        .put(transfer, Requirement::ISSUE_TOKENS, |op| {
            op.summary("Transfers an API token. Requires a sign-in within the last 15 minutes.")
                .body::<NewOwner>(json!({ "owner": "ada" }))
                .errors(&[404])
                .empty_or_receipt()
        })
}

fn render(view: &View, id: &str, now: Wall) -> Option<ApiTokenInfo> {
    let token = view.get::<ApiToken>(id)?;
    Some(ApiTokenInfo {
        id: id.to_owned(),
        name: token.name.clone(),
        owner: token.owner.user.clone(),
        creator: view.merged_token(id)?.creator.map(|creator| creator.user).filter(|user| *user != token.owner.user),
        role: token.role.name().to_owned(),
        source: token.source_name().map(str::to_owned),
        grants: token.grants.iter().map(|grant| grant.name().to_owned()).collect(),
        created: token.created.seconds(),
        expires: token.expires.seconds(),
        status: view.token_status(id, now)?.name().to_owned(),
    })
}

/// Parses a request for a new token.
pub fn parse_new_token(app: &App, body: NewApiToken, creator: Actor) -> Result<CreateApiToken, Refusal> {
    let NewApiToken { name, role, grants, expires_in, owner } = body;
    let wrong_role = || Refusal::invalid("role", "an API token's role must be admin, help-desk or read-only");
    let wrong_grant = || Refusal::invalid("grants", "an API token's grants are nodes, settings and administrators");
    Ok(CreateApiToken {
        name,
        role: TokenRole::parse(&role).ok_or_else(wrong_role)?,
        grants: grants
            .iter()
            .map(|name| TokenGrant::parse(name).ok_or_else(wrong_grant))
            .collect::<Result<_, _>>()?,
        lifetime: expires_in.map_or(DEFAULT_TOKEN_LIFETIME, Duration::from_secs),
        owner: owner.map(|typed| resolve_user(app, typed)),
        creator,
    })
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let (view, now) = (app.handle.view(), app.now());
    let ids = view.all::<ApiToken>(&page.query.after).map(|(id, _)| id);
    page.respond("tokens", ids.filter_map(|id| render(&view, id, now)))
}

async fn show(State(app): State<Arc<App>>, _: Admin, PathParams(id): PathParams) -> Result<Response, ApiError> {
    let token = render(&app.handle.view(), &id, app.now()).ok_or_else(|| not_found("API token", &id))?;
    Ok(to_json(token).into_response())
}

async fn create(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(body): Json<NewApiToken>,
) -> Result<Response, ApiError> {
    let question = parse_new_token(&app, body, admin.0.clone())?;
    let (created, receipt) = commit_change(&app, admin, question, &wait.or_brief_wait()).await?;
    created_response(&app, created, &receipt)
}

pub(super) fn created_response(
    app: &App,
    created: symbolon_core::admin::CreatedApiToken,
    receipt: &Receipt,
) -> Result<Response, ApiError> {
    let info = render(&app.handle.view(), &created.id, app.now()).ok_or(LoginFault::NotReady)?;
    let body = CreatedApiToken { token: created.token, info };
    let mut response = (StatusCode::CREATED, with_receipt(body, receipt)).into_response();
    // The response contains the token's secret.
    no_store(response.headers_mut());
    Ok(response)
}

async fn revoke(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let wait = wait.or_brief_wait();
    let ((), receipt) = commit_change(&app, admin, RevokeApiToken { id: id.clone() }, &wait).await?;
    let warning = leftovers::token_offboardings(&app.handle.view(), &id);
    Ok(receipt_response(&receipt, &wait, warning.map(|it| it.text)))
}

async fn transfer(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
    Json(NewOwner { owner }): Json<NewOwner>,
) -> Result<Response, ApiError> {
    let question = TransferApiToken { id, owner: resolve_user(&app, owner), by: admin.0.clone() };
    apply_change(&app, admin, question, &wait.or_brief_wait()).await
}
