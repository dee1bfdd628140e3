//! Middleware that checks the link secret on HTTP requests from peers and joining nodes, before their bodies are
//! read.

use std::sync::{Arc, Mutex, PoisonError};

use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http_body_util::BodyExt;
use hyper::HeaderMap;
use hyper::header::HeaderValue;
use sha2::{Digest, Sha256};
use symbolon_base::cluster::peer_http::{FRAME_HEADER, RECIPIENT_HEADER, SECRET_HEADER};
use symbolon_core::admin::fingerprint;
use symbolon_core::fault::Reject;
use symbolon_core::link::{RequestTarget, UNKNOWN_RECIPIENT, VerifiedRequest};

use crate::app::App;
use crate::middleware::error::ApiError;

/// The path at which new nodes with an invitation ask to join.
const JOIN_PATH: &str = "/api/gossip/join";
/// The path at which new nodes join with a Kerberos ticket. They know only this node's host name, for which the
/// ticket is issued.
const KERBEROS_JOIN_PATH: &str = "/api/gossip/register-kem";
/// Where Kubernetes pods ask for an invitation. They know only the host name of this node, too.
const POD_PATH: &str = "/api/gossip/pod";
/// Where peers ask for the current wrapping key, with a frame in a header.
const WRAPPING_KEY_PATH: &str = "/api/gossip/wrapping-key";

/// Admits requests that prove the link secret, or all requests if none is required. The response proves the secret
/// too.
pub async fn require_link_secret(
    State(app): State<Arc<App>>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let Some(links) = &app.links else { return Ok(next.run(request).await) };
    let recipient = request.headers().get(RECIPIENT_HEADER);
    if recipient.is_some_and(|recipient| *recipient != app.handle.view().identity.node.to_string()) {
        return Err(Reject::NotForUs.into());
    }
    let proof = decode_header(request.headers(), SECRET_HEADER);
    let path = request.uri().path();
    let target = RequestTarget { to: recipient_id(&app, path), path };
    let admitted = links.verify_request(target, proof.as_deref()).map_err(|status| {
        // For the peer, this refusal means the same as not being a member: it may not gossip with this node.
        ApiError::new(
            403,
            Reject::NotAdmitted.name(),
            format!("{status}: members must authenticate with the link secret (link.secret_file)"),
        )
    })?;
    let Some(admitted) = admitted else { return Ok(next.run(request).await) };
    let digest = admitted.digest();
    // The proof covers the hash of the content. A request for a wrapping key has its content in a header, and its body is never read. For all other
    // requests the content is the body, whatever headers they have.
    let request = if path == WRAPPING_KEY_PATH {
        let frame = decode_header(request.headers(), FRAME_HEADER).unwrap_or_default();
        if Sha256::digest(&frame)[..] != digest {
            return Err(Reject::Mismatched.into());
        }
        request
    } else {
        request.map(|body| verify_digest(body, digest))
    };
    add_proof(&admitted, next.run(request).await).await
}

/// The ID by which a request's proof must address this node.
pub(crate) fn recipient_id(app: &App, path: &str) -> [u8; 16] {
    let view = app.handle.view();
    match view.roster.key() {
        // An invitation contains this fingerprint, but not the node's ID.
        Some(key) if path == JOIN_PATH => fingerprint(key, &app.signer.public()),
        _ if path == KERBEROS_JOIN_PATH || path == POD_PATH => UNKNOWN_RECIPIENT,
        _ => view.identity.node.0,
    }
}

/// Adds the proof to a response. An error needs none: an attacker who could forge one could also break the
/// connection.
async fn add_proof(admitted: &VerifiedRequest, response: Response) -> Result<Response, ApiError> {
    if !response.status().is_success() {
        return Ok(response);
    }
    let (mut head, body) = response.into_parts();
    let body = body
        .collect()
        .await
        .map_err(|_| ApiError::new(500, "internal", "the response body is incomplete"))?
        .to_bytes();
    let proof = URL_SAFE_NO_PAD.encode(admitted.sign_response(&body));
    head.headers.insert(SECRET_HEADER, HeaderValue::try_from(proof).expect("base64url is text"));
    Ok(Response::from_parts(head, body.into()))
}

/// Wraps a body so that reading fails at the end unless its hash is `digest`.
fn verify_digest(body: Body, digest: [u8; 32]) -> Body {
    let hash = Arc::new(Mutex::new(Sha256::new()));
    let hashed = hash.clone();
    let body = body.map_frame(move |frame| {
        if let Some(bytes) = frame.data_ref() {
            hashed.lock().unwrap_or_else(PoisonError::into_inner).update(bytes);
        }
        frame
    });
    Body::new(body.with_trailers(async move {
        let hash = std::mem::take(&mut *hash.lock().unwrap_or_else(PoisonError::into_inner)).finalize();
        (hash[..] != digest).then(|| Err(axum::Error::new("the request body does not match its signed digest")))
    }))
}

pub(crate) fn decode_header(headers: &HeaderMap, name: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(headers.get(name)?).ok()
}
