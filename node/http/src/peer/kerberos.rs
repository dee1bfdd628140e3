//! The endpoint at which a node joins with a Kerberos ticket in `Authorization: Negotiate` (RFC 4559).

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, HeaderValue, WWW_AUTHENTICATE};
use serde::Deserialize;
use serde_json::json;
use symbolon_base::ports::AcceptedTicket;
use symbolon_core::admin::{HostFault, JoinByHost, join_message, welcome_message};
use symbolon_core::request::{Actor, Question};

use super::join;
use crate::app::App;
use crate::app::audit_events::AuditSubject;
use crate::middleware::error::ApiError;
use crate::middleware::read::Json;
use crate::middleware::routing::{Routes, post};
use crate::ops::peers::{Peer, peer_info};

const SCHEME: &str = "Negotiate";

pub fn routes() -> Routes {
    Routes::new().route("/api/gossip/register-kem", post(register_node))
}

/// The new node's `kem-info`, and its signature over that.
#[derive(Deserialize)]
struct Registration {
    #[serde(flatten)]
    node: Peer,
    by_newcomer: String,
}

async fn register_node(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    registration: Result<Json<Registration>, ApiError>,
) -> Result<Response, ApiError> {
    let is_enabled = !app.handle.view().config.gossip.kerberos_realm.is_empty();
    let Some(kerberos) = app.kerberos.as_ref().filter(|_| is_enabled) else {
        let message = "Kerberos is disabled: it requires a binary compiled with the kerberos feature, and the option \
             gossip.kerberos_realm";
        return Err(ApiError::new(404, "off", message));
    };
    join::check_rate_limit(&app, peer)?;
    // Kerberos clients usually send the first request without a ticket, and some without a body, so the challenge
    // precedes body errors.
    let Some(ticket) = negotiate_token(&headers) else {
        return Ok(negotiate_challenge("a Kerberos ticket is required"));
    };
    let Json(registration) = registration?;
    join::check_link_secret(&app, &registration.node, &headers, "/api/gossip/register-kem")?;
    let by_newcomer = join::decode_field("by_newcomer", &registration.by_newcomer)?;
    let (csr, node) = (registration.node.certificate.clone(), peer_info(registration.node)?);
    let actor = Actor::Anonymous(peer.ip().to_string());
    let AcceptedTicket { principal, answer, sign } = match kerberos.accept(ticket, join_message(&node)).await {
        Ok(accepted) => accepted,
        Err(problem) => {
            app.audit_refusal(&actor, JoinByHost::NAME, node.node.to_string(), &problem);
            return Ok(negotiate_challenge(
                "the Kerberos ticket is not valid for this request: see this node's audit log for the reason",
            ));
        }
    };
    let (new_node, info) = (node.node, node.clone());
    let question = JoinByHost { node, principal, by_newcomer };
    let subject = AuditSubject::of(&question);
    if let Err(fault) = app.execute(actor.clone(), question, None).await?.0 {
        app.audit_refusal(&actor, JoinByHost::NAME, subject, &fault.to_string());
        return Err(fault.into());
    }
    let payload = join::join_response(&app, &info, csr.as_ref());
    let signature = sign(&welcome_message(new_node, &payload)).map_err(|problem| {
        ApiError::new(503, "unavailable", format!("cannot sign the response with Kerberos: {problem}")).retryable()
    })?;
    let body = json!({ "welcome": payload, "signature": URL_SAFE_NO_PAD.encode(signature) });
    let header = HeaderValue::try_from(format!("{SCHEME} {}", STANDARD.encode(answer))).expect("base64 is text");
    Ok(([(WWW_AUTHENTICATE, header)], axum::Json(body)).into_response())
}

fn negotiate_token(headers: &HeaderMap) -> Option<Vec<u8>> {
    let (scheme, encoded) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    STANDARD.decode(encoded.trim()).ok().filter(|ticket| scheme.eq_ignore_ascii_case(SCHEME) && !ticket.is_empty())
}

fn negotiate_challenge(message: &str) -> Response {
    let mut response = ApiError::new(401, "no_ticket", message).into_response();
    response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(SCHEME));
    response
}

impl From<HostFault> for ApiError {
    fn from(fault: HostFault) -> ApiError {
        match fault {
            HostFault::Forbidden(message) => ApiError::new(403, "not_admitted", message),
            HostFault::Silent => ApiError::new(503, "directory_silent", fault.to_string()).retryable(),
            HostFault::Refused(refusal) => refusal.into(),
        }
    }
}
