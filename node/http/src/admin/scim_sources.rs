//! The routes that list SCIM sources, create their tokens and link their users.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use serde_json::json;
use symbolon_api::api_tokens::CreatedApiToken;
use symbolon_api::scim::{NewScimToken, ScimLink, ScimSourceInfo};
use symbolon_core::admin::scim::ApproveScimLink;
use symbolon_core::admin::{CreateApiToken, CreateScimToken};
use symbolon_core::request::Actor;
use symbolon_core::state::{Namespace, ScimSource, TokenRole, View};
use symbolon_core::time::Wall;

use super::api_tokens::created_response;
use super::apply_change;
use super::page::Page;
use super::routing::Routes;
use crate::api_schema::response;
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::ops::scim_health::needs_token;

/// The longest lifetime of an API token, because sources cannot renew theirs.
const DEFAULT_LIFETIME_S: u64 = 366 * 24 * 3600;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/scim-sources")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the SCIM sources.").paginated("sources", response::<ScimSourceInfo>())
        })
        .at("/api/admin/scim-sources/{name}/tokens")
        .post(create_token, Requirement::ISSUE_TOKENS, |op| {
            op.summary("Creates a source's token, which is returned only once. Requires a sign-in within the last 15 minutes.")
                .body::<NewScimToken>(json!({ "expires_in": 86_400 }))
                .errors(&[404, 409])
                .with_receipt(201, response::<CreatedApiToken>())
        })
        .at("/api/admin/scim-sources/{name}/links")
        .post(approve_link, Requirement::ALL_SECTIONS, |op| {
            op.summary("Decides whether a user whom the source has yet to create is an existing user.")
                .body::<ScimLink>(json!({ "user_name": "ada@example.org", "user": "ada" }))
                .errors(&[404])
                .empty_or_receipt()
        })
}

pub fn describe_source(view: &View, source: ScimSource, now: Wall) -> ScimSourceInfo {
    ScimSourceInfo {
        url: format!("{}/scim/v2", view.config.issuer.trim_end_matches('/')),
        users: view.scim_ids(&source.name, Namespace::Users).len(),
        groups: view.scim_ids(&source.name, Namespace::Groups).len(),
        tokens: view.active_tokens(now).filter(|(_, token)| token.source_name() == Some(&*source.name)).count(),
        needs_token: needs_token(view, &source.name, now),
        name: source.name,
        provider: source.provider,
        paused: source.is_paused,
    }
}

pub fn token_request(app: &App, source: String, body: NewScimToken, creator: Actor) -> CreateScimToken {
    let view = app.handle.view();
    let taken = Vec::from_iter(view.active_tokens(app.now()).map(|(_, token)| &token.name));
    let numbered = (2..=taken.len() + 1).map(|number| format!("scim-{source}-{number}"));
    let free = std::iter::once(format!("scim-{source}")).chain(numbered).find(|name| !taken.contains(&name));
    let token = CreateApiToken {
        name: body.name.or(free).unwrap_or_default(),
        role: TokenRole::Scim,
        grants: Default::default(),
        lifetime: Duration::from_secs(body.expires_in.unwrap_or(DEFAULT_LIFETIME_S)),
        owner: body.owner.map(|typed| resolve_user(app, typed)),
        creator,
    };
    CreateScimToken { source, token }
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let (view, after) = (app.handle.view(), page.query.after.clone());
    let sources = view.scim_sources().filter(|source| source.name > after);
    page.respond("sources", sources.map(|source| describe_source(&view, source, app.now())))
}

async fn create_token(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(source): PathParams,
    Params(wait): Params<WaitParams>,
    Json(body): Json<NewScimToken>,
) -> Result<Response, ApiError> {
    let question = token_request(&app, source, body, admin.0.clone());
    let (created, receipt) = commit_change(&app, admin, question, &wait.or_brief_wait()).await?;
    created_response(&app, created, &receipt)
}

async fn approve_link(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(source): PathParams,
    Params(wait): Params<WaitParams>,
    Json(ScimLink { user_name, user }): Json<ScimLink>,
) -> Result<Response, ApiError> {
    let question = ApproveScimLink { source, user_name, user: user.map(|typed| resolve_user(&app, typed)) };
    apply_change(&app, admin, question, &wait.or_brief_wait()).await
}
