//! Authenticates the host's operator, who signs each request with the node's identity file. Other callers need a
//! session or an API token.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use sha2::{Digest, Sha256};
use symbolon_api::configuration;
use symbolon_base::cluster::peer_http::SECRET_HEADER;
use symbolon_core::fault::Message;
use symbolon_core::link::RequestTarget;
use symbolon_core::login::operator::{self, OperatorProof, PREFLIGHT_HEADER, SCHEME, VALIDITY_WINDOW_MS};
use symbolon_core::time::Wall;

use super::{import, import_batches, settings};
use crate::app::App;
use crate::app::component::Component;
use crate::commit::Operator;
use crate::limit::BucketHashKey;
use crate::middleware::error::ApiError;
use crate::middleware::read::{self, MAX_JSON_BYTES};
use crate::peer::secret;

/// The most signed requests in the replay cache. While it is full, the operator has to wait.
const REPLAY_CACHE_CAPACITY: usize = 10_000;

/// The error of a node that does not know its own record yet. The request had no effect, so commands repeat it.
pub const STILL_STARTING: &str = "this node is still starting: try again in a moment";

/// The latest signed requests, so that none can be replayed.
#[derive(Default)]
pub(crate) struct OperatorReplayCache(Mutex<BTreeSet<OperatorProof>>);

impl Component for OperatorReplayCache {
    fn new(_: BucketHashKey) -> OperatorReplayCache {
        OperatorReplayCache::default()
    }
}

impl OperatorReplayCache {
    /// Records a signed request in the replay cache, and refuses a replay.
    fn check_and_insert(&self, proof: OperatorProof, now: Wall) -> Result<(), ApiError> {
        let mut used = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        used.retain(|proof| proof.signed.0 + 2 * VALIDITY_WINDOW_MS > now.0);
        if used.len() >= REPLAY_CACHE_CAPACITY {
            return Err(ApiError::new(503, "busy", "too many operator requests within one minute: try again later")
                .retryable());
        }
        match used.insert(proof) {
            true => Ok(()),
            false => Err(ApiError::new(401, "replayed", "this signed request has already been used")),
        }
    }
}

/// Verifies the operator's signature, if the request has one. Other requests pass through unchanged.
pub async fn check_operator_signature(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let header = request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    match header.filter(|header| header.starts_with(SCHEME)).map(str::to_owned) {
        None => next.run(request).await,
        Some(header) => match authenticate(&app, &header, request).await {
            Ok(request) => next.run(request).await,
            Err(error) => error.into_response(),
        },
    }
}

/// Where the secret of the replica link is required, the operator has to prove it too. Otherwise a stolen identity file would be enough to let a node
/// into the cluster.
fn check_link_secret(app: &App, headers: &HeaderMap, target: RequestTarget<'_>, body: &[u8]) -> Result<(), ApiError> {
    let Some(links) = &app.links else { return Ok(()) };
    let refused = |reason: &str| {
        let message =
            format!("{reason}: this node requires the link secret, so the command must have access to it too");
        ApiError::new(401, "not_the_operator", message)
    };
    let presented = secret::decode_header(headers, SECRET_HEADER);
    let verified = links.verify_request(target, presented.as_deref()).map_err(|status| refused(status.name()))?;
    match verified.is_none_or(|verified| Sha256::digest(body)[..] == verified.digest()) {
        true => Ok(()),
        false => Err(refused("the request body does not match its signed digest")),
    }
}

async fn authenticate(app: &App, header: &str, request: Request) -> Result<Request, ApiError> {
    let (mut parts, body) = request.into_parts();
    let target = parts.uri.path_and_query().map_or("", |target| target.as_str());
    let preflight = parts.headers.get(PREFLIGHT_HEADER).and_then(|value| value.to_str().ok());
    let node = app.handle.view().identity.node;
    let limit = match (parts.uri.path(), preflight) {
        (path, _) if path.starts_with(settings::PATH) => settings::MAX_BODY_BYTES,
        (path, _) if path.starts_with(import::PATH) => import_batches::MAX_BODY_BYTES,
        (path, Some(preflight)) if path.starts_with(configuration::PATH) => {
            // The signature covers the body, so a separate signed preflight must authorize buffering a large one.
            app.component::<OperatorReplayCache>().check_and_insert(
                verify(app, preflight, &operator::Request::preflight(node.0, target))?,
                app.now(),
            )?;
            configuration::MAX_BODY_BYTES
        }
        _ => MAX_JSON_BYTES,
    };
    let bytes = read::body(body, limit).await?;
    let signed = operator::Request { node: node.0, method: parts.method.as_str(), target, body: &bytes };
    let proof = verify(app, header, &signed)?;
    check_link_secret(app, &parts.headers, RequestTarget { to: node.0, path: target }, &bytes)?;
    // Only verified requests are recorded, so unauthenticated callers cannot fill the replay cache.
    app.component::<OperatorReplayCache>().check_and_insert(proof, app.now())?;
    parts.extensions.insert(Operator);
    Ok(Request::from_parts(parts, Body::from(bytes)))
}

fn verify(app: &App, header: &str, signed: &operator::Request<'_>) -> Result<OperatorProof, ApiError> {
    let view = app.handle.view();
    let key = view.nodes.get(&view.identity.node).and_then(|own| app.crypto.ecdsa.verifying_key(&own.gossip_key));
    let starting = || Message::new("node_starting_try_again", STILL_STARTING, &[]);
    let key = key.ok_or_else(|| ApiError::with_message(503, "unavailable", starting()).retryable())?;
    operator::verify(header, signed, &*key, app.now())
        .map_err(|reason| ApiError::new(401, "not_the_operator", reason))
}
