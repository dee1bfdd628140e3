//! The replica link: persistent connections between cluster members, on a dedicated port. They carry the same signed
//! and encrypted frames as HTTP, which is the fallback for peers without a link.
//!
//! [`Links`] sends frames to peers. [`LinkEndpoint::run`] accepts connections, and opens those that this node must
//! initiate.

mod accept;
mod connection;
mod dial;
mod handshake;
mod session;
mod slots;
mod tls;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use rustls::ClientConfig;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::link::{HandshakeStatus, RequestTarget, Secrets, VerifiedRequest};
use tokio::sync::{Notify, watch};

use self::handshake::HandshakeLog;
use crate::cluster::peer_http::QUERY_PATH;
use crate::ports::{BoxFuture, Net, NetError, Payload, PeerRequest};
use crate::runtime::handle::Handle;
use crate::telemetry::Metrics;

pub use self::connection::{HEAD_BYTES, Link, MAX_IN_FLIGHT, Outbox};
pub use self::session::{Session, Sessions, TlsSessions};
pub use self::slots::{HandshakeSlots, MAX_HANDSHAKES, MAX_PER_ADDRESS, MemberAddresses};
pub use self::tls::{Identity, exporter_secret, is_member};

/// The pause between two log lines about requests that do not prove the link secret.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The open links of a node, and HTTP for peers without a link.
pub struct Links {
    http: Arc<dyn Net>,
    secrets: Arc<ArcSwap<Secrets>>,
    open: Mutex<BTreeMap<NodeId, Arc<Link>>>,
    /// When a refused request was logged last.
    refusal_logged_at: Mutex<Option<tokio::time::Instant>>,
    /// Notified when the secrets change, so that peers are dialed again immediately.
    changed: Notify,
}

/// A node's endpoint for replica links, before it is started.
pub struct LinkEndpoint {
    pub sessions: Arc<dyn Sessions>,
    pub links: Arc<Links>,
    /// The source of randomness.
    pub crypto: Crypto,
}

/// State shared by the accepting and dialing tasks.
struct LinkContext {
    links: Arc<Links>,
    sessions: Arc<dyn Sessions>,
    handle: Handle,
    handshakes: HandshakeLog,
    crypto: Crypto,
    /// The addresses of members, by their records and by their earlier links.
    member_addresses: Mutex<MemberAddresses>,
}

impl Links {
    /// Begins without links. Frames to peers without a link go over `http`.
    pub fn new(http: Arc<dyn Net>, secrets: Secrets) -> Arc<Links> {
        let (secrets, changed) = (Arc::new(ArcSwap::from_pointee(secrets)), Notify::new());
        Arc::new(Links { http, secrets, open: Mutex::default(), refusal_logged_at: Mutex::default(), changed })
    }

    /// Replaces the link secrets. Links that the new secrets do not allow are ended.
    pub fn change_secrets(&self, secrets: Secrets) {
        self.secrets.store(Arc::new(secrets));
        self.changed.notify_one();
    }

    /// Checks the link secret in the header of an HTTP request. `None` if the header does not prove the secret and no
    /// proof is required.
    ///
    /// # Errors
    /// The header has to prove the secret, and does not.
    pub fn verify_request(
        &self,
        target: RequestTarget<'_>,
        header: Option<&[u8]>,
    ) -> Result<Option<VerifiedRequest>, HandshakeStatus> {
        let verified = self.secrets.load().verify_request(target, header);
        if let Err(status) = &verified {
            self.log_refusal(*status);
        }
        verified
    }

    /// Logs a request that does not prove the link secret, at most once a minute, because unauthenticated clients can
    /// send such requests.
    fn log_refusal(&self, status: HandshakeStatus) {
        let mut logged_at = self.refusal_logged_at.lock().unwrap_or_else(PoisonError::into_inner);
        if logged_at.is_some_and(|at| at.elapsed() < REFUSAL_LOG_INTERVAL) {
            return;
        }
        *logged_at = Some(tokio::time::Instant::now());
        let reason = status.name();
        match status {
            HandshakeStatus::MacMismatch => {
                tracing::warn!(
                    reason,
                    "rejected a node with a different link secret: link.secret_file must contain the same secret on \
                     all nodes"
                );
            }
            _ => tracing::info!(reason, "rejected a request without the link secret"),
        }
    }

    /// The members with which a link is open.
    pub fn peers(&self) -> Vec<NodeId> {
        self.lock_links().keys().copied().collect()
    }

    fn all_links(&self) -> Vec<Arc<Link>> {
        self.lock_links().values().cloned().collect()
    }

    fn link_to(&self, peer: NodeId) -> Option<Arc<Link>> {
        self.lock_links().get(&peer).cloned()
    }

    /// Registers a link, and closes any earlier link with the same peer, since there is only one per peer.
    fn register(&self, link: Arc<Link>) {
        if let Some(former) = self.lock_links().insert(link.peer, link) {
            former.abort();
        }
    }

    fn unregister(&self, link: &Arc<Link>) {
        let mut open = self.lock_links();
        // A newer link to the same peer may have replaced this one, and must stay registered.
        if open.get(&link.peer).is_some_and(|current| Arc::ptr_eq(current, link)) {
            open.remove(&link.peer);
        }
    }

    fn lock_links(&self) -> MutexGuard<'_, BTreeMap<NodeId, Arc<Link>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Net for Links {
    fn exchange(&self, mut request: PeerRequest) -> BoxFuture<Result<Vec<u8>, NetError>> {
        // Queries go over HTTP: links deliver frames to the replica, which does not answer queries.
        let link = self.link_to(request.peer).filter(|_| request.path != QUERY_PATH);
        let (http, secrets) = (self.http.clone(), self.secrets.clone());
        Box::pin(async move {
            if let Some(link) = link {
                let started = tokio::time::Instant::now();
                if let Some(outcome) = link.exchange(&request).await {
                    return outcome;
                }
                // The link is busy or has ended. The frame can be sent again, because a peer refuses one that it has already received.
                request.timeout = request.timeout.saturating_sub(started.elapsed());
            }
            let (Payload::Body(frame) | Payload::Header(frame)) = &request.payload;
            request.proof =
                secrets.load().sign_request(RequestTarget { to: request.peer.0, path: request.path }, frame);
            http.exchange(request).await
        })
    }

    fn probe(&self, sender: NodeId, peer: NodeId, origin: Arc<str>) -> BoxFuture<bool> {
        if let Some(link) = self.link_to(peer) {
            link.suspend_if_waiting();
        }
        self.http.probe(sender, peer, origin)
    }

    fn trust(&self, tls: Arc<ClientConfig>) {
        self.http.trust(tls);
    }
}

impl LinkEndpoint {
    /// Opens and keeps links until `stop` becomes true.
    pub async fn run(self, handle: Handle, metrics: Arc<Metrics>, stop: watch::Receiver<bool>) {
        let LinkEndpoint { sessions, links, crypto } = self;
        let (handshakes, addresses) = (HandshakeLog::new(metrics), Mutex::default());
        let context =
            Arc::new(LinkContext { links, sessions, handle, handshakes, crypto, member_addresses: addresses });
        tokio::join!(accept::accept_links(&context, stop.clone()), dial::maintain_links(&context, stop.clone()));
    }
}
