//! Answers the questions of other members about data that is no part of the shared state. Questions and answers are encrypted and signed with the
//! keys that members know of each other, so the asker is known, and nobody else reads the answer.
//!
//! To add a kind of question, write a file in this directory with the name of the kind (`KIND`) and a function that
//! answers it, and add its line to [`answer`]. The node that asks calls [`Members::ask`](crate::cluster::members::Members::ask)
//! with that name. The bytes of question and answer are yours: they have to be bounded, and to leave room for later
//! fields. For a member whose build does not know the kind, the result is
//! [`Silence::Older`](crate::cluster::members::Silence::Older). An answer changes no replicated state.

mod acme;
pub(super) mod audit;
mod certificate;
pub(in crate::http) mod issuer;
pub(in crate::http) mod policies;
pub(in crate::http) mod readiness;
pub(in crate::http) mod settings_test;
pub(in crate::http) mod trail;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use symbolon_core::query::Query;

use crate::cluster::peer_http::FRAME_TYPE;
use crate::http::middleware::read;
use crate::http::middleware::routing::{Routes, post};
use crate::http::{ApiError, App};

pub(in crate::http) fn routes() -> Routes {
    Routes::new().route("/api/gossip/query", post(take))
}

/// The outcome of a query: the answer, or a sentence about why there is none. `None` if this build does not know its
/// kind.
type QueryOutcome = Option<Result<Vec<u8>, String>>;

/// All kinds of questions.
async fn answer(app: &Arc<App>, query: &Query) -> QueryOutcome {
    match &*query.kind {
        trail::KIND => Some(trail::answer(app, query).await),
        acme::KIND => Some(acme::answer(app, query)),
        audit::KIND => Some(audit::answer(app, query).await),
        certificate::KIND => Some(certificate::answer(app, query)),
        issuer::KIND => Some(issuer::answer(app)),
        policies::KIND => Some(policies::answer(app)),
        readiness::KIND => Some(readiness::answer(app)),
        settings_test::KIND => Some(settings_test::answer(app, query).await),
        _ => None,
    }
}

async fn take(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Result<Response, ApiError> {
    if !read::is_type(request.headers(), FRAME_TYPE) {
        return Err(ApiError::new(415, "unsupported_media_type", format!("Content-Type must be {FRAME_TYPE}")));
    }
    let received = app.uploads.receive(peer.ip(), request.into_body()).await?;
    let query = app.members.read(&received.frame)?;
    let answer = answer(&app, &query).await;
    let answer =
        answer.ok_or_else(|| ApiError::new(404, "unknown_kind", "this node does not support this kind of query"))?;
    let frame = app.members.answer(&query, answer.as_deref().map_err(String::as_str))?;
    let mut response = frame.into_response();
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(FRAME_TYPE));
    Ok(response)
}
