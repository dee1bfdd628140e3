//! Handles other members' queries for data outside the replicated state. Queries and responses are encrypted and
//! signed with the members' keys, so the sender is authenticated and only it can read the response.
//!
//! To add a query kind, create a module here with its name (`KIND`) and a handler, and add it to [`dispatch`]. The
//! querying node passes that name to `PeerQueryClient::send_query`. Each kind defines its
//! own encoding, which must be bounded and allow for additional fields. A member refuses a kind that it does not
//! support. A handler must not change replicated state.

mod acme;
pub(crate) mod backups;
mod certificate;
pub mod issuer;
pub(crate) mod policies;
pub(crate) mod settings_test;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use symbolon_base::cluster::peer_http::FRAME_CONTENT_TYPE;
use symbolon_core::query::Query;

use crate::app::App;
use crate::audit::{audit_search, repair_query};
use crate::middleware::error::ApiError;
use crate::middleware::routing::{Routes, post};
use crate::ops::readiness_query;
use crate::peer::uploads::UploadTracker;
use crate::tasks::delivery::version_vector;

pub fn routes() -> Routes {
    Routes::new().route("/api/gossip/query", post(handle_query))
}

/// The response to a query, or an error message. `None` if this build does not support the query's kind.
type QueryOutcome = Option<Result<Vec<u8>, String>>;

/// Calls the handler for the query's kind.
async fn dispatch(app: &Arc<App>, query: &Query) -> QueryOutcome {
    match &*query.kind {
        audit_search::KIND => Some(audit_search::handle_query(app, query).await),
        acme::KIND => Some(acme::handle_query(app, query)),
        repair_query::KIND | repair_query::COMPRESSED_KIND => Some(repair_query::handle_query(app, query).await),
        backups::KIND => Some(backups::handle_query(app).await),
        certificate::KIND => Some(certificate::handle_query(app, query)),
        certificate::CA_QUERY => Some(certificate::report_ca(app)),
        certificate::CA_KEY_QUERY => Some(certificate::receive_ca_key(app, query)),
        issuer::KIND => Some(issuer::handle_query(app)),
        policies::KIND => Some(policies::handle_query(app)),
        readiness_query::KIND => Some(readiness_query::handle_query(app)),
        settings_test::KIND => Some(settings_test::handle_query(app, query).await),
        version_vector::KIND => Some(version_vector::handle_query(app)),
        _ => None,
    }
}

async fn handle_query(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Result<Response, ApiError> {
    super::gossip::require_frame(request.headers())?;
    let received = app.component::<UploadTracker>().receive_frame(peer.ip(), request.into_body()).await?;
    let query = app.members.read(&received.frame)?;
    let answer = dispatch(&app, &query).await;
    let answer =
        answer.ok_or_else(|| ApiError::new(404, "unknown_kind", "this node does not support this kind of query"))?;
    let frame = app.members.encode_response(&query, answer.as_deref().map_err(String::as_str))?;
    let mut response = frame.into_response();
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(FRAME_CONTENT_TYPE));
    Ok(response)
}
