//! The routes that locate the cluster CA's key, and copy it to another member. No response contains the key.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use serde_json::json;
use symbolon_api::members::{CaKeyHolders, CaKeyRecipient};
use symbolon_base::certificate::ca_key_holders;
use symbolon_core::crdt::NodeId;
use symbolon_core::request::Actor;

use super::routing::Routes;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::Json;
use crate::middleware::reply::to_json;
use crate::node_name::name_or_id;
use crate::ops::redundancy::KeyReport;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/members/ca-key")
        .get(locate, Requirement::VIEW, |op| {
            op.summary("Lists the members that have the cluster CA's key.").returns::<CaKeyHolders>(200)
        })
        .post(copy, Requirement::NO_API_TOKEN, |op| {
            op.summary(
                "Copies the cluster CA's key to another member. Available only to `symbolon node copy-ca-key` on \
                 the node's host.",
            )
            .body::<CaKeyRecipient>(json!({ "node_id": "…" }))
            .errors(&[409, 502])
            .responds_empty(&[204])
        })
}

async fn locate(State(app): State<Arc<App>>, _: Admin) -> Response {
    let uses_cluster_ca = Some(KeyReport::of_this_node(&app).uses_cluster_ca());
    let mut holders = CaKeyHolders { path: None, others: Vec::new(), uses_cluster_ca };
    if let Some(files) = &app.cluster_ca_files() {
        let others = ca_key_holders(files, &app.members).await;
        holders.others = others.into_iter().map(|node| name_or_id(&app.handle.view(), node).to_string()).collect();
        holders.path = files.ca_report().has_key.then(|| files.ca_key_path().display().to_string());
    }
    to_json(holders).into_response()
}

/// Only the operator on the node's host may copy the key, since that operator can read the file anyway.
async fn copy(
    State(app): State<Arc<App>>,
    admin: Admin,
    Json(CaKeyRecipient { node_id }): Json<CaKeyRecipient>,
) -> Result<Response, ApiError> {
    if admin.0 != Actor::Operator {
        let message = "the CA key can only be copied on the node's host: run `symbolon node copy-ca-key` there";
        return Err(ApiError::new(403, "not_the_operator", message));
    }
    let to = node_id.parse::<NodeId>().ok().filter(|node| app.members.other_members().contains(node));
    let to = to.ok_or_else(|| ApiError::new(400, "invalid", "node_id: must be the ID of another member"))?;
    let files = app.cluster_ca_files().filter(|files| files.ca_report().has_key);
    let files = files.ok_or_else(|| ApiError::new(409, "no_ca_key", "this node does not have the CA key"))?;
    let name = name_or_id(&app.handle.view(), to).to_string();
    files.send_ca_key(&app.members, to).await.map_err(|problem| {
        ApiError::new(502, "not_copied", format!("cannot copy the CA key to {name}: {problem}"))
    })?;
    app.audit_event(&admin.0, "copy_ca_key", format!("{name} ({to})"));
    tracing::info!(node = %to, "copied the cluster CA's key to a member");
    Ok(StatusCode::NO_CONTENT.into_response())
}
