//! The endpoint at which an invited node joins the cluster.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, State};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::HeaderMap;
use serde::Deserialize;
use serde_json::{Value, json};
use symbolon_base::acme::AcmeSection;
use symbolon_base::certificate::{
    CertificateOwner, IssuedCertificate, SignedCertificateRequest, request_signing_input,
};
use symbolon_base::cluster::link::Links;
use symbolon_base::cluster::peer_http::SECRET_HEADER;
use symbolon_base::pki::tls::bare_host;
use symbolon_core::admin::{self, Invitation, Join, PeerInfo, welcome_message};
use symbolon_core::link::RequestTarget;
use symbolon_core::request::{Actor, Question};
use symbolon_recipes::key_cache;

use super::{gossip, secret};
use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;
use crate::middleware::read::Json;
use crate::middleware::routing::{Routes, post};
use crate::ops;
use crate::ops::peers::{Peer, peer_info};

/// The burst size and refill interval for join requests from one address.
const JOIN_BURST: u64 = 50;
const REFILL_MS: u64 = 1000;

/// Limits the join requests of one address.
struct JoinLimiter(Limiter<IpAddr>);

impl Component for JoinLimiter {
    fn new(key: BucketHashKey) -> JoinLimiter {
        JoinLimiter(Limiter::new(JOIN_BURST, key))
    }
}

pub fn routes() -> Routes {
    Routes::new().route("/api/gossip/join", post(handle_join))
}

/// A new node, the public key of its invitation, and two signatures over the node: by that key, and by the node's own.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JoinRequest {
    node: Peer,
    invitation: String,
    by_invitation: String,
    by_newcomer: String,
}

/// Counts a request against its address's limit, which all ways of joining share.
pub(super) fn check_rate_limit(app: &App, peer: SocketAddr) -> Result<(), ApiError> {
    if app.component::<JoinLimiter>().0.try_acquire_if_known(
        app.known_network(peer.ip()),
        REFILL_MS,
        app.clock.now().tick,
    ) {
        return Ok(());
    }
    let message = "too many requests from this IP address: try again later";
    Err(ApiError::new(429, "too_many_requests", message).retryable())
}

async fn handle_join(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    Json(join_request): Json<JoinRequest>,
) -> Result<axum::Json<Value>, ApiError> {
    check_rate_limit(&app, peer)?;
    check_link_secret(&app, &join_request.node, &headers, "/api/gossip/join")?;
    let (csr, node) = (join_request.node.certificate.clone(), peer_info(join_request.node)?);
    let info = node.clone();
    let question = Join {
        node,
        invitation: decode_field("invitation", &join_request.invitation)?,
        by_invitation: decode_field("by_invitation", &join_request.by_invitation)?,
        by_newcomer: decode_field("by_newcomer", &join_request.by_newcomer)?,
    };
    let (new_node, subject) = (question.node.node, question.subject());
    let actor = Actor::Anonymous(peer.ip().to_string());
    let (answer, _) = app.execute(actor.clone(), question, None).await?;
    if let Err(refusal) = &answer {
        app.audit_refusal_message(&actor, Join::NAME, subject.clone(), &refusal.message());
    }
    answer?;
    let payload = join_response(&app, &info, csr.as_ref());
    let signature = URL_SAFE_NO_PAD.encode(app.signer.sign(&welcome_message(new_node, &payload)));
    Ok(axum::Json(json!({ "welcome": payload, "signature": signature })))
}

/// Rejects a new node that requires the link secret if the response will not prove that secret. The node would
/// discard the response, leaving the cluster with a member that never serves.
pub(crate) fn check_link_secret(app: &App, new_node: &Peer, headers: &HeaderMap, path: &str) -> Result<(), ApiError> {
    if !new_node.requires_secret || proves_link_secret(app, headers, path) {
        return Ok(());
    }
    let problem = "link.secret_file: the joining node requires a link secret that this node does not have: use the \
         same file on both, or set link.mode to \"permissive\" on the new node until all nodes have the \
         secret";
    Err(ApiError::new(400, "invalid", problem))
}

/// Whether a request proves the link secret, in which case the response proves it too.
pub(crate) fn proves_link_secret(app: &App, headers: &HeaderMap, path: &str) -> bool {
    let proof = secret::decode_header(headers, SECRET_HEADER);
    let target = RequestTarget { to: secret::recipient_id(app, path), path };
    let is_proven = |links: &Links| matches!(links.verify_request(target, proof.as_deref()), Ok(Some(_)));
    app.links.as_ref().is_some_and(|links| is_proven(links))
}

/// An invitation as text: the address of this node, and the code that the new node presents to it.
pub fn encode_invitation(app: &App, invitation: &Invitation) -> String {
    let code = URL_SAFE_NO_PAD.encode([&invitation.fingerprint[..], &invitation.seed[..]].concat());
    let address = app.handle.view().config.address.clone();
    format!("{}/{code}", address.strip_prefix("https://").unwrap_or(&address))
}

/// Signs the certificate that a new node requests, if this node has the CA key. The certificate covers only the hosts
/// of the node's address and of the issuer.
fn issue_certificate(app: &App, newcomer: &PeerInfo, csr: &SignedCertificateRequest) -> Option<IssuedCertificate> {
    let signature = URL_SAFE_NO_PAD.decode(&csr.signature).ok()?.try_into().ok()?;
    let key = app.crypto.ecdsa.verifying_key(&newcomer.gossip_key)?;
    if !key.verify(&request_signing_input(&admin::join_message(newcomer), &csr.wanted), &signature) {
        return None;
    }
    let (host, view) = (bare_host(&newcomer.address), app.handle.view());
    let owner = CertificateOwner { name: &host, address: &newcomer.address, issuer: &view.config.issuer };
    // A member whose CA is not the cluster's must not spread it.
    match app.cluster_ca_files().filter(|_| !app.ca_alarms.has_wrong_ca())?.issue(&csr.wanted, &owner, &[], app.now())
    {
        Ok(issued) => {
            tracing::info!(node = %newcomer.node, address = newcomer.address, "issued a certificate to the new member");
            Some(issued)
        }
        Err(problem) => {
            tracing::info!(
                node = %newcomer.node,
                problem,
                "could not issue a certificate to the new member; another member may be able to issue one"
            );
            None
        }
    }
}

/// Builds the response to a new node: the cluster, its members and an optional certificate. It is returned as a
/// string because the signature covers its exact bytes.
pub(crate) fn join_response(app: &App, info: &PeerInfo, csr: Option<&SignedCertificateRequest>) -> String {
    let new_node = info.node;
    let view = app.handle.view();
    let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    let members = view.nodes.values().filter(|record| view.roster.is_member(record.node) && record.node != new_node);
    json!({
        "cluster": view.config.cluster,
        "issuer": view.config.issuer,
        "cluster_key": view.roster.key().map(|key| encode(key)),
        "statements": view.roster.statements().map(|statement| encode(&statement.to_bytes())).collect::<Vec<_>>(),
        "peers": members.map(|record| gossip::connection_info(record)).collect::<Vec<_>>(),
        "certificate": csr.and_then(|csr| issue_certificate(app, info, csr)),
        "acme": ops::acme_state(app).and_then(|acme| AcmeSection::to_inherit(&acme.settings)),
        "key_cache_warnings": key_cache::warnings(&key_cache::caching_apps(&view)),
    })
    .to_string()
}

/// Decodes a field of exactly `N` bytes in base64url.
pub(crate) fn decode_field<const N: usize>(name: &str, text: &str) -> Result<[u8; N], ApiError> {
    let decoded = URL_SAFE_NO_PAD.decode(text).ok().and_then(|bytes| bytes.try_into().ok());
    decoded.ok_or_else(|| ApiError::new(400, "invalid", format!("{name}: must be {N} bytes in base64url")))
}
