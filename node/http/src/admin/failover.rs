//! The routes that return and record the results of the failover drill.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_api::failover::{DrillResult, DrilledNode, FailoverReport, PATH};
use symbolon_core::admin::RecordFailoverDrill;

use super::routing::Routes;
use super::{apply_change, issuer_url};
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, WaitParams};
use crate::middleware::reply::to_json;
use crate::node_name::name_or_id;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at(PATH)
        .get(report, Requirement::VIEW, |op| {
            op.summary("Returns each member's result in the failover drill.").returns::<FailoverReport>(200)
        })
        .post(record, Requirement::CHANGE, |op| {
            op.summary("Records what `symbolon check failover` measured while one machine was down.")
                .body::<DrillResult>(json!({
                    "issuer": "https://id.example.org", "nodes": ["…"], "survivors": ["…"], "gap_ms": 2000,
                }))
                .errors(&[404])
                .empty_or_receipt()
        })
}

async fn report(State(app): State<Arc<App>>, _: Admin) -> Response {
    let view = app.handle.view();
    let mut nodes = Vec::from_iter(issuer_url::member_addresses(&view).map(|(node, address)| {
        let record = view.drill_record(node);
        DrilledNode {
            node_id: node.to_string(),
            name: name_or_id(&view, node).to_string(),
            address: address.to_owned(),
            tested_at: record.map(|record| record.at.seconds()),
            gap_ms: record.and_then(|record| record.gap_ms),
        }
    }));
    nodes.sort_by(|one, other| one.name.cmp(&other.name));

    let issuer = view.config.issuer.clone();
    to_json(FailoverReport { issuer, verified: view.is_failover_verified(), nodes }).into_response()
}

async fn record(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(DrillResult { issuer, nodes, survivors, gap_ms, was_standby }): Json<DrillResult>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, RecordFailoverDrill { issuer, nodes, survivors, gap_ms, was_standby }, &wait).await
}
