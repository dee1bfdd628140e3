//! The endpoint at which a Kubernetes pod exchanges its service account token for an invitation.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use axum::response::{IntoResponse, Response};
use hyper::{HeaderMap, StatusCode};
use serde::Deserialize;
use serde_json::json;
use symbolon_base::ports::PodTokenError;
use symbolon_core::admin::Invite;
use symbolon_core::fault::Message;
use symbolon_core::request::{Actor, Question};
use zeroize::Zeroizing;

use super::join;
use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::read::Json;
use crate::middleware::routing::{Routes, post};

pub fn routes() -> Routes {
    Routes::new().route("/api/gossip/pod", post(invite_pod))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PodToken {
    token: Zeroizing<String>,
}

async fn invite_pod(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    Json(PodToken { token }): Json<PodToken>,
) -> Result<Response, ApiError> {
    let Some(pods) = &app.pods else {
        return Err(ApiError::new(
            404,
            "off",
            "joining as a pod is disabled: set kubernetes.account to the pods' service account",
        ));
    };
    join::check_rate_limit(&app, peer)?;
    // The link secret is also required, so that an intercepted token is useless by itself.
    if !join::proves_link_secret(&app, &headers, "/api/gossip/pod") {
        let problem = "joining as a pod requires the link secret: configure the same link.secret_file on all pods";
        return Err(ApiError::new(403, "not_admitted", problem));
    }
    let refuse = |problem: &str| {
        let actor = Actor::Anonymous(peer.ip().to_string());
        app.audit_refusal(&actor, Invite::NAME, "a pod".to_owned(), problem);
    };
    let pod = pods.verify_token(token).await.map_err(|error| {
        refuse(&error.to_string());
        token_error(&error)
    })?;
    let actor = Actor::Anonymous(format!("{}, pod {pod}", peer.ip()));
    let invitation = app.execute(actor, Invite, None).await?.0.inspect_err(|refusal| refuse(&refusal.to_string()))?;
    Ok((StatusCode::CREATED, axum::Json(json!({ "invitation": join::encode_invitation(&app, &invitation) })))
        .into_response())
}

/// The response to a pod whose token was not accepted. A failure of the API server is this member's problem, so it is
/// logged here. The pod has proved the link secret, and may see the cause too.
fn token_error(error: &PodTokenError) -> ApiError {
    let PodTokenError::Unverified(problem) = error else {
        return ApiError::new(
            403,
            "not_admitted",
            "the pod's token was rejected: see the contacted member's audit log for the reason",
        );
    };
    tracing::warn!(
        problem,
        "cannot verify a joining pod's token: check that this pod can reach the Kubernetes API server, and that its \
         service account has the role system:auth-delegator"
    );
    let message = Message::new(
        "pod_token_unverified",
        "the contacted member cannot verify the pod's token with the Kubernetes API server: {problem}",
        &[problem],
    );
    ApiError::with_message(503, "unavailable", message).retryable()
}
