//! The routes that recover a node's database, and the authentication of `node bootstrap` on a joining node.

use std::sync::Arc;

use axum::extract::{FromRequestParts, State};
use axum::response::Response;
use hyper::http::request::Parts;
use serde_json::json;
use symbolon_api::recovery::{DatabaseReview, ResumeRequest};
use symbolon_core::admin::{AcceptDatabase, ClearClone, MarkRolledBack, RecoveryReview, ResumeWithoutPeers};
use symbolon_core::fault::Message;
use symbolon_core::request::Actor;

use super::routing::Routes;
use super::{apply_change, with_receipt};
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::{self, Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::origin::SameOrigin;
use crate::middleware::read::{Json, Params, WaitParams};
use crate::session::bootstrap_session;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/database/accept")
        .post(accept_database, Requirement::NO_API_TOKEN, |op| {
            op.summary(
                "Accepts this node's unconfirmed database as authoritative, and revokes all sessions, grants, \
                 links and keys.",
            )
            .with_write_concern()
            .returns::<DatabaseReview>(200)
        })
        .at("/api/admin/database/resume")
        .post(resume, Requirement::NO_API_TOKEN, |op| {
            op.summary("Stops waiting for unreachable peers after a long absence or a restore.")
                .body::<ResumeRequest>(json!({ "peer": "n2" }))
                .errors(&[404])
                .responds_empty(&[204])
        })
        .at("/api/admin/database/mark-rolled-back")
        .post(mark_rolled_back, Requirement::NO_API_TOKEN, |op| {
            op.summary("Marks this node's database as an unconfirmed, older copy. Available only on the node's host.")
                .responds_empty(&[204])
        })
        .at("/api/admin/database/clear-clone")
        .post(clear_clone, Requirement::NO_API_TOKEN, |op| {
            op.summary("Returns a node that detected its clone to the cluster. Available only on the node's host.")
                .responds_empty(&[204])
        })
}

fn require_operator(admin: &Admin) -> Result<(), ApiError> {
    if admin.0 == Actor::Operator {
        return Ok(());
    }
    let message =
        Message::new("command_requires_host", "this command works only on the node's host: run it there", &[]);
    Err(ApiError::with_message(403, "not_the_operator", message))
}

async fn mark_rolled_back(State(app): State<Arc<App>>, admin: Admin) -> Result<Response, ApiError> {
    require_operator(&admin)?;
    apply_change(&app, admin, MarkRolledBack, &WaitParams::default()).await
}

async fn clear_clone(State(app): State<Arc<App>>, admin: Admin) -> Result<Response, ApiError> {
    require_operator(&admin)?;
    apply_change(&app, admin, ClearClone, &WaitParams::default()).await
}

async fn resume(
    State(app): State<Arc<App>>,
    admin: Admin,
    Json(ResumeRequest { peer }): Json<ResumeRequest>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, ResumeWithoutPeers { peer }, &WaitParams::default()).await
}

async fn accept_database(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let (RecoveryReview { administrators, providers }, receipt) =
        commit_change(&app, admin, AcceptDatabase, &wait).await?;
    Ok(with_receipt(DatabaseReview { administrators, providers }, &receipt))
}

/// A caller who may introduce peers to this node: an administrator, or the owner of a [`bootstrap_session`].
pub(super) struct PeerIntroducer(pub(super) Admin);

impl FromRequestParts<Arc<App>> for PeerIntroducer {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<PeerIntroducer, ApiError> {
        let Some(session) = bootstrap_session(app, &parts.headers) else {
            return Admin::from_request_parts(parts, app).await.map(PeerIntroducer);
        };
        SameOrigin::from_request_parts(parts, app).await?;
        commit::reject_unexpected(parts)?;
        Ok(PeerIntroducer(Admin::from_session(&session)))
    }
}
