//! The gossip endpoints. Encrypted frames are passed unchanged to the replica, which validates them.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{HeaderMap, StatusCode};
use serde_json::{Value, json};
use symbolon_api::statistics::{MemberAddress, PeerCounts, Statistics};
use symbolon_api::status::PeerStatus;
use symbolon_base::callers::client_network;
use symbolon_base::cluster::peer_http::{FRAME_CONTENT_TYPE, FRAME_HEADER};
use symbolon_base::runtime::handle::ReplyError;
use symbolon_core::admission;
use symbolon_core::crypto::{spki_der_ml_kem, spki_der_p256};
use symbolon_core::fault::Reject;
use symbolon_core::gossip::{PeerStats, Stats};
use symbolon_core::request::Unavailable;
use symbolon_core::state::{NodeRecord, View};
use symbolon_core::wire::presentation::is_presentation;

use super::uploads::busy_error;
use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;
use crate::middleware::read;
use crate::middleware::reply::{to_fields, to_json};
use crate::middleware::routing::{Routes, get, post};
use crate::ops::CountCache;
use crate::peer::uploads::UploadTracker;
use crate::session;

/// Requests for the public keys of this node in one burst from one address.
const KEM_INFO_BURST: u64 = 20;
/// After this many milliseconds, an address may request the keys once more.
const KEM_INFO_REFILL_MS: u64 = 100;

/// Limits one address's requests for the public keys of this node.
struct KemInfoLimiter(Limiter<IpAddr>);

impl Component for KemInfoLimiter {
    fn new(key: BucketHashKey) -> KemInfoLimiter {
        KemInfoLimiter(Limiter::new(KEM_INFO_BURST, key))
    }
}

pub fn routes() -> Routes {
    Routes::new().route("/api/gossip/kem-info", get(kem_info)).route("/api/gossip/stats", get(serve_statistics))
}

/// The endpoints that take frames.
pub fn frame_routes() -> Routes {
    Routes::new().route("/api/gossip/sync", post(handle_sync)).route("/api/gossip/wrapping-key", get(wrapping_key))
}

/// Rejects a request whose content type is not that of a frame.
pub(super) fn require_frame(headers: &HeaderMap) -> Result<(), ApiError> {
    if read::has_content_type(headers, FRAME_CONTENT_TYPE) {
        return Ok(());
    }
    Err(ApiError::new(415, "unsupported_media_type", format!("Content-Type must be {FRAME_CONTENT_TYPE}")))
}

async fn handle_sync(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
) -> Result<Response, ApiError> {
    require_frame(request.headers())?;
    let mut received = app.component::<UploadTracker>().receive_frame(peer.ip(), request.into_body()).await?;
    // The replica's limit on presentations is shared by all senders, so one address must not exhaust it, not even a
    // gateway.
    if is_presentation(&received.frame)
        && !app.component::<KemInfoLimiter>().0.try_acquire(
            client_network(peer.ip()),
            KEM_INFO_REFILL_MS,
            app.clock.now().tick,
        )
    {
        return Err(Reject::Unavailable.into());
    }
    exchange_frame(&app, std::mem::take(&mut received.frame)).await
}

async fn wrapping_key(State(app): State<Arc<App>>, headers: HeaderMap) -> Result<Response, ApiError> {
    let frame = headers.get(FRAME_HEADER).and_then(|value| URL_SAFE_NO_PAD.decode(value).ok());
    let frame = frame.ok_or(Reject::Malformed)?;
    exchange_frame(&app, frame).await
}

async fn exchange_frame(app: &App, frame: Vec<u8>) -> Result<Response, ApiError> {
    let answer = tokio::time::timeout(app.handle.frame_timeout(), app.handle.deliver_frame(frame))
        .await
        .map_err(|_| busy_error())?;
    match answer {
        Ok(frame) => {
            let mut response = frame.into_response();
            response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(FRAME_CONTENT_TYPE));
            Ok(response)
        }
        Err(ReplyError::Rejected(reject)) => Err(reject.into()),
        Err(ReplyError::Busy) => Err(busy_error()),
        Err(ReplyError::Stopped) => {
            Err(ApiError::new(503, "unavailable", "the node is shutting down, or its store has failed").retryable())
        }
    }
}

async fn kem_info(State(app): State<Arc<App>>, ConnectInfo(peer): ConnectInfo<SocketAddr>) -> Response {
    if !app.component::<KemInfoLimiter>().0.try_acquire_if_known(
        app.known_network(peer.ip()),
        KEM_INFO_REFILL_MS,
        app.clock.now().tick,
    ) {
        return ApiError::new(429, "too_many_requests", "too many requests from this IP address: try again later")
            .retryable()
            .into_response();
    }
    let view = app.handle.view();
    let Some(record) = view.nodes.get(&view.identity.node) else {
        return (StatusCode::NOT_FOUND, axum::Json(json!({ "registered": false }))).into_response();
    };
    let mut info = connection_info(record);
    info["registered"] = true.into();
    // A node that wants to join compares these values with its own settings first.
    info["cluster"] = json!(view.config.cluster);
    info["issuer"] = json!(view.config.issuer);
    axum::Json(info).into_response()
}

/// The details that peers need to connect to a node.
pub(crate) fn connection_info(record: &NodeRecord) -> Value {
    json!({
        "node_id": record.node.to_string(),
        "name": &*record.name,
        "address": &*record.address,
        "kem_public_key_der": URL_SAFE_NO_PAD.encode(spki_der_ml_kem(&record.kem_key)),
        "gossip_signing_pub_key_der": URL_SAFE_NO_PAD.encode(spki_der_p256(&record.gossip_key)),
    })
}

/// Serves the gossip statistics. Counts are public; details require an administrator.
async fn serve_statistics(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let peer = peer.ip().to_string();
    let is_admin = session::bootstrap_session(&app, &headers).is_some()
        || session::from_cookie(&app, &headers, peer)
            .await
            .is_ok_and(|session| app.handle.view().is_admin(&session.user));
    let stats = app.handle.gossip_stats().await.ok_or(Unavailable::Busy)?;
    let view = app.handle.view();
    let details = is_admin.then(|| {
        to_fields(json!({
            // A string, because the incarnation may be too large for a JSON parser's numbers.
            "incarnation": view.identity.incarnation.0.to_string(),
            "active_signing_kid": view.signer.as_ref().map(|signer| &*signer.kid),
            "gossip": gossip_counters(&stats),
        }))
    });
    let body = Statistics {
        node_id: view.identity.node.to_string(),
        crdt_generation: stats.generation,
        counts: app.component::<CountCache>().get_or_count(&view, app.clock.now()),
        peers: PeerCounts { configured: view.pinned.len(), discovered: view.nodes.len().saturating_sub(1) },
        kem_enrolled: view.nodes.contains_key(&view.identity.node),
        gossip_signing_enrolled: view.nodes.contains_key(&view.identity.node),
        digest: stats.digest.clone(),
        state_digest: stats.state.to_string(),
        unconfirmed: Some(view.own_recovery_mark().is_some()),
        members: is_admin.then(|| member_addresses(&view)),
        details: details.unwrap_or_default(),
    };
    Ok(to_json(body).into_response())
}

/// The other nodes that this one counts as members, whether or not they are pinned here.
fn member_addresses(view: &View) -> Vec<MemberAddress> {
    let others = view.nodes.values().filter(|record| record.node != view.identity.node);
    let members = others.filter(|record| admission::may_sign_tokens(view, record));
    members
        .map(|record| MemberAddress {
            node_id: record.node.to_string(),
            name: record.name.to_string(),
            address: record.address.to_string(),
        })
        .collect()
}

fn gossip_counters(stats: &Stats) -> Value {
    let seconds = |wall: symbolon_core::time::Wall| wall.0 as f64 / 1e3;
    let last: Value = stats
        .peers
        .iter()
        .map(|(node, peer)| (node.to_string(), json!(peer.last_exchange.map(seconds))))
        .collect::<serde_json::Map<_, _>>()
        .into();
    let peers: Value = stats
        .peers
        .iter()
        .map(|(id, stats)| (id.to_string(), json!(peer_status(stats))))
        .collect::<serde_json::Map<_, _>>()
        .into();
    json!({
        "started_at": seconds(stats.started_at),
        "rounds_completed": stats.rounds_completed,
        "rounds_failed": stats.rounds_failed,
        "last_round_at": stats.last_round_at.map(seconds),
        "peer_last_sync": last,
        "persist_errors": stats.persist_errors,
        "wrapping_key_pull_errors": stats.wrapping_key_pull_errors,
        "skips": stats.skips,
        "pushes": stats.pushes,
        "divergences": stats.divergences,
        "restored_changes": stats.restored_ops,
        "impersonations": stats.impersonations,
        "rejects": rejection_counts_json(&stats.rejects),
        "unproven": stats.unproven,
        "peers": peers,
    })
}

/// The gossip counters of one peer.
pub(crate) fn peer_status(peer: &PeerStats) -> PeerStatus {
    let counters = json!({
        "name": peer.name.as_deref(),
        "address": &*peer.address,
        "ops_in": peer.cells_in,
        "ops_out": peer.cells_out,
        "bytes_in": peer.bytes_in,
        "bytes_out": peer.bytes_out,
        "frames_in": peer.frames_in,
        "frames_out": peer.frames_out,
        "skips": peer.skips,
        "failures": peer.failures,
        "rejects": rejection_counts_json(&peer.rejects),
        "round_trip_ms": peer.round_trip.map(|trip| trip.as_secs_f64() * 1e3),
        "diverging_buckets": peer.diverging_buckets,
    });
    PeerStatus {
        last_exchange: peer.last_exchange.map(|wall| wall.0 as f64 / 1e3),
        clock_offset_ms: peer.clock_offset_ms,
        lag_ops: peer.lag_ops,
        lag_changes: peer.lag_changes(),
        version_mismatch: peer.has_other_version,
        counters: to_fields(counters),
    }
}

fn rejection_counts_json(counts: &std::collections::BTreeMap<Reject, u64>) -> Value {
    counts
        .iter()
        .map(|(reject, count)| (reject.name().to_owned(), json!(count)))
        .collect::<serde_json::Map<_, _>>()
        .into()
}
