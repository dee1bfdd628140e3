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
const HUNG_UP: &str =
    "the peer disconnected before sending its first message: it may require the link secret, so check its log";

/// A link that is open, and carries nothing yet.
pub(super) struct EstablishedLink {
    peer: NodeId,
    met: AuthenticatedPeer,
    address: IpAddr,
    stream: Box<dyn Stream>,
}

/// Why a link could not be established.
#[derive(Debug)]
pub(super) enum HandshakeError {
    /// One side refused the other.
    Refused(HandshakeStatus),
    /// The connection or the session failed.
    Broken(String),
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
        HandshakeError::Broken(problem.to_string())
    }
}

impl LinkContext {
    pub async fn dial(&self, peer: Arc<PinnedPeer>, host_port: Arc<str>) -> Result<EstablishedLink, HandshakeError> {
        let (Session { peer, exporter, mut stream }, address) = self.sessions.call(peer, host_port).await?;
        let secrets = self.links.secrets.load_full();
        let (hello, waiting) = self.handshake_party(&secrets, peer, exporter).hello();
        stream.write_all(&hello).await?;
        stream.flush().await?;
        let mut answer = [0; FRAME_BYTES];
        stream.read_exact(&mut answer).await?;
        let met = waiting.verify_reply(&answer).map_err(HandshakeError::Refused)?;
        Ok(EstablishedLink { peer, met, address, stream })
    }

    /// Does the handshake with a caller at this address. A failure comes with the peer, if the peer has proved its identity.
    pub async fn accept_handshake(
        &self,
        stream: Box<dyn Stream>,
        address: IpAddr,
    ) -> Result<EstablishedLink, (Option<NodeId>, HandshakeError)> {
        let session = self.sessions.welcome(stream, self.handle.clone()).await.map_err(|e| (None, e.into()))?;
        let Session { peer, exporter, mut stream } = session;
        let met =
            self.respond_to_handshake(&mut stream, peer, exporter).await.map_err(|failed| (Some(peer), failed))?;
        Ok(EstablishedLink { peer, met, address, stream })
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
        let (answer, met) = self.handshake_party(&secrets, peer, exporter).respond_to_hello(&hello);
        stream.write_all(&answer).await?;
        stream.flush().await?;
        if met.is_err() {
            stream.shutdown().await?;
        }
        met.map_err(HandshakeError::Refused)
    }

    fn handshake_party<'a>(&self, secrets: &'a Secrets, peer: NodeId, exporter: [u8; 32]) -> HandshakeParty<'a> {
        let view = self.handle.view();
        let (cluster, identity) = (view.config.cluster_id(), &view.identity);
        HandshakeParty { secrets, cluster, own: identity.node, incarnation: identity.incarnation, peer, exporter }
    }

    /// Keeps an open link until it ends.
    pub async fn run_link(&self, side: HandshakeRole, opened: EstablishedLink) {
        let EstablishedLink { peer, met, address, stream } = opened;
        let (link, outbox) = Link::new(peer, met.proof, address);
        self.links.register(link.clone());
        let _kept = OpenLinkGuard { links: &self.links, link: &link };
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
                    self.handshakes.record_failure(side, Some(peer), &HandshakeError::Broken(HUNG_UP.to_owned()));
                }
                outcome
            }
            None => {
                self.handshakes.record_success(side, peer, met);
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
    meters: Arc<Metrics>,
    /// The last outcome that was logged for each member. Only members are listed, so strangers cannot make the map
    /// grow.
    last_logged: Mutex<BTreeMap<(HandshakeRole, NodeId), &'static str>>,
}

impl HandshakeLog {
    pub fn new(meters: Arc<Metrics>) -> HandshakeLog {
        HandshakeLog { meters, last_logged: Mutex::default() }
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

    pub fn record_failure(&self, side: HandshakeRole, peer: Option<NodeId>, failed: &HandshakeError) {
        let (reason, problem) = match failed {
            HandshakeError::Refused(status) => (status.name(), None),
            HandshakeError::Broken(problem) => ("broken", Some(problem)),
        };
        self.count_outcome(side, reason);
        let is_new = peer.is_some_and(|peer| self.last_logged().insert((side, peer), reason) != Some(reason));
        let peer = peer.map(|peer| peer.to_string());
        match failed {
            HandshakeError::Refused(_) if is_new => {
                warn!(peer, ?side, reason, "replica link rejected; falling back to HTTP")
            }
            HandshakeError::Broken(_) if is_new => {
                info!(peer, ?side, problem, "cannot establish replica link; falling back to HTTP")
            }
            HandshakeError::Refused(_) | HandshakeError::Broken(_) => {
                debug!(peer, ?side, reason, problem, "replica link handshake failed")
            }
        }
    }

    pub fn set_open_links(&self, open: usize) {
        self.meters.set_open_links(open);
    }

    fn count_outcome(&self, side: HandshakeRole, outcome: &'static str) {
        let side = match side {
            HandshakeRole::Initiator => "calling",
            HandshakeRole::Responder => "called",
        };
        self.meters.link_handshake(side, outcome);
    }

    fn last_logged(&self) -> std::sync::MutexGuard<'_, BTreeMap<(HandshakeRole, NodeId), &'static str>> {
        self.last_logged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
