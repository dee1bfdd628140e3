//! The production network: sends frames to peers over HTTP/1.1, with TLS or plain TCP, and keeps one idle connection
//! to each peer. Frames are opaque bytes here.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::{HeaderMap, Request, Response, header};
use rustls::ClientConfig;
use symbolon_core::admission::is_wrong_responder;
use symbolon_core::config::MAX_PEERS;
use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Reject;
use symbolon_core::link::HandshakeStatus;

use crate::net::dial::{Connection, Dial, Dialler, Target};
use crate::ports::{BoxFuture, Net, NetError, Payload, PeerRequest};

/// The content type of frames (RFC 8551, section 3.2.2).
pub const FRAME_CONTENT_TYPE: &str = "application/pkcs7-mime";
/// The endpoint for queries between members that the replica does not answer.
pub const QUERY_PATH: &str = "/api/gossip/query";
/// The header with the unauthenticated ID of the node that sends a request or a response. In requests, it only serves
/// logs and limits, since the frame itself proves its sender.
pub const NODE_ID_HEADER: &str = "x-symbolon-node-id";
/// The header with the intended recipient's node ID. The proof of the link secret covers that ID, so without the
/// header, a node that has taken over the recipient's address would report a different secret.
pub const RECIPIENT_HEADER: &str = "x-symbolon-recipient";
/// The header with the encrypted request for a wrapping key.
pub const FRAME_HEADER: &str = "x-symbolon-frame";
/// The header that proves the secret of the replica link, in requests and in answers. It needs no time or nonce,
/// because the frame has both.
pub const SECRET_HEADER: &str = "x-symbolon-secret";
/// The longest body of an error reply that is read, in bytes.
const MAX_REFUSAL_BYTES: usize = 1024;
/// Pooled connections are not used after this idle time. It is shorter than the server's timeout, because a request
/// on a connection that the peer is closing would fail.
const MAX_IDLE_TIME: Duration = Duration::from_secs(60);
/// Every release answers this request without authentication, and without involving its replica.
const PROBE_PATH: &str = "/livez";
/// Allows for a probe's three round trips on a satellite link, and limits the connections to a dead peer to two.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between two warnings about an address that leads to the wrong node.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Exchanges frames with peers over HTTP.
pub struct HttpNet {
    inner: Arc<PeerConnectionPool>,
}

struct PeerConnectionPool {
    dialler: Dialler,
    idle: Mutex<BTreeMap<Arc<str>, (Connection, tokio::time::Instant)>>,
    /// When a response from the wrong node was last logged.
    warned_at: Mutex<Option<tokio::time::Instant>>,
}

impl HttpNet {
    /// Connects through `dial`. Peers must have a certificate that `tls` trusts.
    pub fn new(dial: Arc<dyn Dial>, tls: Arc<ClientConfig>) -> HttpNet {
        let pool = PeerConnectionPool {
            dialler: Dialler::new(dial, tls),
            idle: Mutex::default(),
            warned_at: Mutex::default(),
        };
        HttpNet { inner: Arc::new(pool) }
    }
}

impl Net for HttpNet {
    fn exchange(&self, request: PeerRequest) -> BoxFuture<Result<Vec<u8>, NetError>> {
        let inner = self.inner.clone();
        Box::pin(async move {
            match tokio::time::timeout(request.timeout, inner.exchange(&request)).await {
                Ok(outcome) => outcome,
                Err(_) => Err(net_error(format!("no response within {:?}", request.timeout))),
            }
        })
    }

    fn probe(&self, sender: NodeId, peer: NodeId, origin: Arc<str>) -> BoxFuture<bool> {
        let inner = self.inner.clone();
        Box::pin(async move {
            let Ok(Some(connection)) = tokio::time::timeout(PROBE_TIMEOUT, inner.probe(sender, peer, &origin)).await
            else {
                return false;
            };
            inner.store_idle(&origin, connection);
            true
        })
    }

    fn trust(&self, tls: Arc<ClientConfig>) {
        self.inner.dialler.set_tls_config(tls);
    }
}

impl PeerConnectionPool {
    async fn exchange(&self, request: &PeerRequest) -> Result<Vec<u8>, NetError> {
        let target = Target::parse(&request.origin).map_err(net_error)?;
        if let Some(mut pooled) = self.take_idle(&request.origin)
            && let Ok(response) = pooled.send_request(build_request(request, &target)?).await
        {
            return self.read_response(request, pooled, response).await;
        }
        // There was no kept connection, or it was closed. The frame can be sent again, because a peer refuses one
        // that it has already received.
        let mut fresh = self.dialler.connect(&target).await.map_err(net_error)?;
        let response =
            fresh.send_request(build_request(request, &target)?).await.map_err(|e| net_error(e.to_string()))?;
        self.read_response(request, fresh, response).await
    }

    /// Returns a new connection on which the peer has answered. Errors are discarded, because rounds report the same.
    async fn probe(&self, sender: NodeId, peer: NodeId, origin: &str) -> Option<Connection> {
        let target = Target::parse(origin).ok()?;
        let request = Request::get(PROBE_PATH)
            .header(header::HOST, &target.authority)
            .header(NODE_ID_HEADER, sender.to_string())
            .body(Full::default())
            .ok()?;

        let mut connection = self.dialler.connect(&target).await.ok()?;
        let (head, body) = connection.send_request(request).await.ok()?.into_parts();
        self.check_responder(peer, origin, &head.headers).ok()?;
        Limited::new(body, MAX_REFUSAL_BYTES).collect().await.ok()?;
        head.status.is_success().then_some(connection)
    }

    async fn read_response(
        &self,
        request: &PeerRequest,
        connection: Connection,
        response: Response<Incoming>,
    ) -> Result<Vec<u8>, NetError> {
        let (head, body) = response.into_parts();
        // A connection to the wrong node is not kept, because a new one may reach the peer.
        self.check_responder(request.peer, &request.origin, &head.headers)?;

        let success = head.status.is_success();
        let limit = if success { request.max_reply_bytes } else { MAX_REFUSAL_BYTES };
        let body = Limited::new(body, limit).collect().await.map(|body| body.to_bytes());
        // An HTTP/1.1 connection can be reused only after its response has been read completely.
        if body.is_ok() {
            self.store_idle(&request.origin, connection);
        }
        match body {
            Ok(bytes) if success => match verify_link_secret_proof(request, &head.headers, &bytes) {
                Ok(()) => Ok(bytes.into()),
                Err(status) => Err(NetError {
                    status: None,
                    reason: Some(Reject::LinkSecret),
                    problem: format!("{status}: the response was not authenticated with the link secret"),
                }),
            },
            Err(problem) if success => Err(net_error(format!("cannot read the response: {problem}"))),
            body => Err(NetError {
                status: Some(head.status.as_u16()),
                reason: body.ok().as_deref().and_then(parse_reject_reason),
                problem: head.status.to_string(),
            }),
        }
    }

    /// Fails as if the peer were unreachable if another node has responded at its address.
    fn check_responder(&self, peer: NodeId, origin: &str, headers: &HeaderMap) -> Result<(), NetError> {
        let responder = headers.get(NODE_ID_HEADER).and_then(|value| value.to_str().ok()?.parse::<NodeId>().ok());
        if !is_wrong_responder(peer, responder) {
            return Ok(());
        }

        let mut warned_at = self.warned_at.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *warned_at = Some(tokio::time::Instant::now());
            tracing::warn!(
                %peer,
                address = origin,
                responder = responder.map(|id| id.to_string()),
                "a peer's address leads to a different node, so the peer counts as unreachable; if it still exists, \
                 run `symbolon node set-address` on its host"
            );
        }
        Err(net_error(format!("{origin} leads to a different node")))
    }

    fn take_idle(&self, origin: &str) -> Option<Connection> {
        let (connection, since) = self.lock_idle_connections().remove(origin)?;
        (connection.is_ready() && since.elapsed() < MAX_IDLE_TIME).then_some(connection)
    }

    fn store_idle(&self, origin: &Arc<str>, connection: Connection) {
        let mut idle = self.lock_idle_connections();
        if idle.len() < MAX_PEERS || idle.contains_key(origin) {
            idle.insert(origin.clone(), (connection, tokio::time::Instant::now()));
        }
    }

    fn lock_idle_connections(
        &self,
    ) -> std::sync::MutexGuard<'_, BTreeMap<Arc<str>, (Connection, tokio::time::Instant)>> {
        self.idle.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

fn build_request(request: &PeerRequest, target: &Target) -> Result<Request<Full<Bytes>>, NetError> {
    let mut builder = Request::builder()
        .uri(request.path)
        .header(header::HOST, &target.authority)
        .header(header::ACCEPT, FRAME_CONTENT_TYPE)
        .header(NODE_ID_HEADER, &request.node);
    if let Some(proof) = &request.proof {
        builder = builder.header(SECRET_HEADER, URL_SAFE_NO_PAD.encode(proof.header()));
        builder = builder.header(RECIPIENT_HEADER, request.peer.to_string());
    }
    match &request.payload {
        Payload::Body(frame) => builder
            .method("POST")
            .header(header::CONTENT_TYPE, FRAME_CONTENT_TYPE)
            .body(Full::new(Bytes::copy_from_slice(frame))),
        Payload::Header(frame) => {
            builder.method("GET").header(FRAME_HEADER, URL_SAFE_NO_PAD.encode(frame)).body(Full::default())
        }
    }
    .map_err(|e| net_error(e.to_string()))
}

/// Checks that the answer proves the link secret. An attacker who has the identity of a peer, and took its place in the network, may still lack the
/// secret.
fn verify_link_secret_proof(
    request: &PeerRequest,
    headers: &HeaderMap,
    response: &[u8],
) -> Result<(), HandshakeStatus> {
    let presented = headers.get(SECRET_HEADER).and_then(|value| URL_SAFE_NO_PAD.decode(value).ok());
    request.proof.as_ref().map_or(Ok(()), |proof| proof.verify_response(presented.as_deref(), response))
}

fn parse_reject_reason(refusal: &[u8]) -> Option<Reject> {
    let refusal: serde_json::Value = serde_json::from_slice(refusal).ok()?;
    let reason = Reject::parse(refusal.get("error")?.as_str()?)?;
    // A node that does not prove the link secret is refused as not admitted. The message then begins with the status of
    // the handshake, which distinguishes this case from others.
    let message = refusal.get("message").and_then(|message| message.as_str()).unwrap_or_default();
    let has_status =
        |status: HandshakeStatus| message.strip_prefix(status.name()).is_some_and(|rest| rest.starts_with(':'));
    let lacks_secret = [HandshakeStatus::AuthRequired, HandshakeStatus::MacMismatch].into_iter().any(has_status);
    Some(if reason == Reject::NotAdmitted && lacks_secret { Reject::LinkSecret } else { reason })
}

fn net_error(problem: String) -> NetError {
    NetError { status: None, reason: None, problem }
}
