//! The two-frame handshake that turns a session into an open link. Both sides log and count the outcome under the same
//! names.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::link::{AuthenticatedPeer, FRAME_BYTES, HandshakeParty, HandshakeStatus, Secrets};
use symbolon_core::state::PinnedPeer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tracing::{debug, info, warn};

use super::connection::Link;
use super::session::Session;
use super::{LinkContext, Links};
use crate::net::dial::Stream;
use crate::telemetry::Metrics;

/// The session and the handshake together may take this long.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The log message when a caller closes the connection without accepting this side's proof.
const CLOSED_EARLY_MESSAGE: &str =
    "the peer disconnected before sending its first message: it may require the link secret, so check its log";

/// A link that has completed its handshake but is not running yet.
pub(super) struct EstablishedLink {
    peer: NodeId,
    authenticated: AuthenticatedPeer,
    address: IpAddr,
    stream: Box<dyn Stream>,
}

/// Why a link could not be established.
#[derive(Debug)]
pub(super) enum HandshakeError {
    /// One side refused the other.
    Refused(HandshakeStatus),
    /// The connection or the session failed.
    ConnectionFailed(String),
}

/// Which side this node was.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum HandshakeRole {
    /// This node opened the connection.
    Initiator,
    /// This node accepted the connection.
    Responder,
}

impl From<io::Error> for HandshakeError {
    fn from(problem: io::Error) -> HandshakeError {
        HandshakeError::ConnectionFailed(problem.to_string())
    }
}

impl LinkContext {
    pub async fn dial(&self, peer: Arc<PinnedPeer>, host_port: Arc<str>) -> Result<EstablishedLink, HandshakeError> {
        let (Session { peer, exporter, mut stream }, address) = self.sessions.call(peer, host_port).await?;
        let secrets = self.links.secrets.load_full();
        let (hello, initiator) = self.handshake_party(&secrets, peer, exporter).hello();
        stream.write_all(&hello).await?;
        stream.flush().await?;
        let mut reply = [0; FRAME_BYTES];
        stream.read_exact(&mut reply).await?;
        let authenticated = initiator.verify_reply(&reply).map_err(HandshakeError::Refused)?;
        Ok(EstablishedLink { peer, authenticated, address, stream })
    }

    /// Performs the responder's side of the handshake. An error includes the peer's ID if TLS has authenticated the
    /// peer.
    pub(crate) async fn accept_handshake(
        &self,
        stream: Box<dyn Stream>,
        address: IpAddr,
    ) -> Result<EstablishedLink, (Option<NodeId>, HandshakeError)> {
        let session = self.sessions.welcome(stream, self.handle.clone()).await.map_err(|e| (None, e.into()))?;
        let Session { peer, exporter, mut stream } = session;
        let authenticated =
            self.respond_to_handshake(&mut stream, peer, exporter).await.map_err(|error| (Some(peer), error))?;
        Ok(EstablishedLink { peer, authenticated, address, stream })
    }

    async fn respond_to_handshake(
        &self,
        stream: &mut Box<dyn Stream>,
        peer: NodeId,
        exporter: [u8; 32],
    ) -> Result<AuthenticatedPeer, HandshakeError> {
        let mut hello = [0; FRAME_BYTES];
        stream.read_exact(&mut hello).await?;
        let secrets = self.links.secrets.load_full();
        let (reply, authenticated) = self.handshake_party(&secrets, peer, exporter).respond_to_hello(&hello);
        stream.write_all(&reply).await?;
        stream.flush().await?;
        if authenticated.is_err() {
            stream.shutdown().await?;
        }
        authenticated.map_err(HandshakeError::Refused)
    }

    fn handshake_party<'a>(&self, secrets: &'a Secrets, peer: NodeId, exporter: [u8; 32]) -> HandshakeParty<'a> {
        let view = self.handle.view();
        let (cluster, identity) = (view.config.cluster_id(), &view.identity);
        HandshakeParty { secrets, cluster, own: identity.node, incarnation: identity.incarnation, peer, exporter }
    }

    /// Registers an established link and runs it until it closes.
    pub(crate) async fn run_link(&self, side: HandshakeRole, opened: EstablishedLink) {
        let EstablishedLink { peer, authenticated, address, stream } = opened;
        let (link, outbox) = Link::new(peer, authenticated.proof, address);
        self.links.register(link.clone());
        let _guard = OpenLinkGuard { links: &self.links, link: &link };
        let mut running = pin!(link.run(stream, outbox, &self.handle));
        // The caller may refuse this side's proof. Then it closes the connection without a message.
        let early = match side {
            HandshakeRole::Initiator => None,
            HandshakeRole::Responder => tokio::select! {
                biased;
                () = link.first_message() => None,
                outcome = &mut running => Some(outcome),
            },
        };
        let outcome = match early {
            Some(outcome) => {
                if outcome.is_err() {
                    self.handshakes.record_failure(
                        side,
                        Some(peer),
                        &HandshakeError::ConnectionFailed(CLOSED_EARLY_MESSAGE.to_owned()),
                    );
                }
                outcome
            }
            None => {
                self.handshakes.record_success(side, peer, authenticated);
                running.await
            }
        };
        let why = outcome.err().map(|problem| problem.to_string());
        debug!(%peer, why, "replica link closed");
    }
}

/// A link in the list of open links. It is removed from the list when its task ends, also if the task is dropped or panics.
struct OpenLinkGuard<'a> {
    links: &'a Links,
    link: &'a Arc<Link>,
}

impl Drop for OpenLinkGuard<'_> {
    fn drop(&mut self) {
        self.links.unregister(self.link);
    }
}

/// Logs the outcomes of handshakes, once for each peer and reason.
pub(super) struct HandshakeLog {
    metrics: Arc<Metrics>,
    /// The last outcome that was logged for each member. Only members are listed, so unauthenticated clients cannot
    /// make the map grow.
    last_logged: Mutex<BTreeMap<(HandshakeRole, NodeId), &'static str>>,
}

impl HandshakeLog {
    pub fn new(metrics: Arc<Metrics>) -> HandshakeLog {
        HandshakeLog { metrics, last_logged: Mutex::default() }
    }

    pub fn record_success(
        &self,
        side: HandshakeRole,
        peer: NodeId,
        AuthenticatedPeer { incarnation, proof }: AuthenticatedPeer,
    ) {
        self.count_outcome(side, HandshakeStatus::Ok.name());
        self.last_logged().remove(&(side, peer));
        info!(%peer, incarnation = incarnation.0, ?proof, "replica link established");
    }

    pub fn record_failure(&self, side: HandshakeRole, peer: Option<NodeId>, error: &HandshakeError) {
        let (reason, problem) = match error {
            HandshakeError::Refused(status) => (status.name(), None),
            HandshakeError::ConnectionFailed(problem) => ("broken", Some(problem)),
        };
        self.count_outcome(side, reason);
        let is_new = peer.is_some_and(|peer| self.last_logged().insert((side, peer), reason) != Some(reason));
        let peer = peer.map(|peer| peer.to_string());
        match error {
            HandshakeError::Refused(_) if is_new => {
                warn!(peer, ?side, reason, "replica link rejected; falling back to HTTP")
            }
            HandshakeError::ConnectionFailed(_) if is_new => {
                info!(peer, ?side, problem, "cannot establish replica link; falling back to HTTP")
            }
            HandshakeError::Refused(_) | HandshakeError::ConnectionFailed(_) => {
                debug!(peer, ?side, reason, problem, "replica link handshake failed")
            }
        }
    }

    pub(crate) fn set_open_links(&self, open: usize) {
        self.metrics.set_open_links(open);
    }

    fn count_outcome(&self, side: HandshakeRole, outcome: &'static str) {
        let side = match side {
            HandshakeRole::Initiator => "calling",
            HandshakeRole::Responder => "called",
        };
        self.metrics.count_link_handshake(side, outcome);
    }

    fn last_logged(&self) -> std::sync::MutexGuard<'_, BTreeMap<(HandshakeRole, NodeId), &'static str>> {
        self.last_logged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
