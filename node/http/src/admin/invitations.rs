//! Reusable invitation links: creating, listing and revoking them.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use serde_json::json;
use symbolon_api::invitations::{CreatedInvitation, InvitationBody, InvitationResponse, JoinedUser};
use symbolon_core::admin::{CreateInvitation, NewInvitation, RevokeInvitation};
use symbolon_core::state::{InvitationUse, UserInvitation, View};
use symbolon_core::time::Wall;

use super::page::Page;
use super::routing::{Routes, describe_action};
use super::{not_found, receipt_response, with_receipt};
use crate::api_schema::response;
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;

const DEFAULT_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);

pub(super) fn routes() -> Routes {
    let example =
        || json!({ "description": "New colleagues", "expires_in_s": 86400, "max_uses": 5, "groups": ["staff"] });
    Routes::new()
        .at("/api/admin/invitations")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists reusable invitation links.").paginated("invitations", response::<InvitationResponse>())
        })
        .post(create, Requirement::CHANGE, move |op| {
            op.summary(
                "Creates a link with which visitors create their own accounts. The link is returned only once.",
            )
            .body::<InvitationBody>(example())
            .errors(&[404])
            .with_receipt(201, response::<CreatedInvitation>())
        })
        .at("/api/admin/invitations/{id}")
        .get(show, Requirement::VIEW, |op| {
            op.summary("Returns an invitation, without its link.").errors(&[404]).returns::<InvitationResponse>(200)
        })
        .delete(
            revoke,
            Requirement::CHANGE,
            describe_action("Revokes an invitation link. Users who have joined keep their accounts."),
        )
}

/// An invitation as the API and the console show it.
pub fn describe_invitation(view: &View, id: &str, invitation: &UserInvitation, now: Wall) -> InvitationResponse {
    let joined = |usage: &InvitationUse| JoinedUser {
        username: usage.user.clone(),
        sub: usage.sub.to_string(),
        joined: usage.at.seconds(),
        deleted: view.user(&usage.user).is_none_or(|user| user.sub != usage.sub),
    };
    let users: Vec<JoinedUser> = view.invitation_uses(id).into_iter().map(joined).collect();
    let groups = view.invitation_groups(invitation);
    InvitationResponse {
        id: id.to_owned(),
        description: invitation.description.clone(),
        status: view.invitation_status(id, invitation, now).name().to_owned(),
        created_by: invitation.creator.as_ref().map(|creator| creator.user.clone()),
        created: invitation.created.seconds(),
        expires: invitation.expires.seconds(),
        dropped_groups: invitation.groups.keys().filter(|group| !groups.contains(*group)).cloned().collect(),
        groups,
        max_uses: invitation.max_uses,
        uses: users.len(),
        excess_uses: invitation.excess_uses(users.len()),
        users,
    }
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let (view, now) = (app.handle.view(), app.now());
    let invitations = view.all::<UserInvitation>(&page.query.after);
    page.respond("invitations", invitations.map(|(id, invitation)| describe_invitation(&view, id, invitation, now)))
}

async fn show(State(app): State<Arc<App>>, _: Admin, PathParams(id): PathParams) -> Result<Response, ApiError> {
    let view = app.handle.view();
    let invitation = view.get::<UserInvitation>(&id).ok_or_else(|| not_found("invitation", &id))?;
    Ok(to_json(describe_invitation(&view, &id, invitation, app.now())).into_response())
}

async fn create(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(InvitationBody { description, expires_in_s, max_uses, groups }): Json<InvitationBody>,
) -> Result<Response, ApiError> {
    let (lifetime, max_uses) = (expires_in_s.map_or(DEFAULT_LIFETIME, Duration::from_secs), max_uses.unwrap_or(1));
    let groups = super::names::group_keys(&app, &groups);
    let question = CreateInvitation { description, lifetime, max_uses, groups, creator: admin.0.clone() };
    let (NewInvitation { id, link, expires }, receipt) = commit_change(&app, admin, question, &wait).await?;
    let created = CreatedInvitation { id, link: link.to_string(), expires: expires.seconds() };
    let mut response = (StatusCode::CREATED, with_receipt(created, &receipt)).into_response();
    no_store(response.headers_mut());
    Ok(response)
}

async fn revoke(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    // Any node accepts the link, so wait briefly until the reachable ones have the revocation.
    let ((), receipt) = commit_change(&app, admin, RevokeInvitation { id }, &wait.or_brief_wait()).await?;
    Ok(receipt_response(&receipt, &wait, None))
}
