//! Establishes mutually authenticated sessions on the replica link, the optional dedicated port for traffic between
//! cluster members. Production uses TLS, which simulations replace. The shared link secret is checked elsewhere.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use rustls_pki_types::{IpAddr as TlsIpAddr, Ipv4Addr, ServerName};
use symbolon_core::crdt::NodeId;
use symbolon_core::state::PinnedPeer;
use tokio::net::TcpListener;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::tls::{self, Identity};
use crate::formats::urls::without_brackets;
use crate::net::dial::Stream;
use crate::net::server::Listen;
use crate::net::tcp;
use crate::ports::BoxFuture;
use crate::runtime::handle::Handle;

pub struct Session {
    /// The member at the other end.
    pub peer: NodeId,
    /// A value that only the two ends of this session know.
    pub exporter: [u8; 32],
    pub stream: Box<dyn Stream>,
}

/// Establishes authenticated sessions for the replica link. Simulations may use their own implementation.
pub trait Sessions: Send + Sync {
    /// Waits for the next connection. Only the address of the caller is known.
    fn accept(&self) -> BoxFuture<io::Result<(Box<dyn Stream>, IpAddr)>>;

    /// Establishes a session on an accepted connection. The peer must be a member according to [`tls::is_member`].
    fn welcome(&self, stream: Box<dyn Stream>, members: Handle) -> BoxFuture<io::Result<Session>>;

    /// Opens a session at a host and port, and accepts only this peer there. Also returns the peer's address.
    fn call(&self, peer: Arc<PinnedPeer>, place: Arc<str>) -> BoxFuture<io::Result<(Session, IpAddr)>>;
}

pub struct TlsSessions {
    listener: Option<Arc<TcpListener>>,
    identity: Identity,
}

impl TlsSessions {
    /// Creates TLS sessions that authenticate with this identity. Without a listener, no peer can connect to this node.
    pub fn new(listener: Option<TcpListener>, identity: Identity) -> TlsSessions {
        TlsSessions { listener: listener.map(Arc::new), identity }
    }
}

impl Sessions for TlsSessions {
    fn accept(&self) -> BoxFuture<io::Result<(Box<dyn Stream>, IpAddr)>> {
        let Some(listener) = self.listener.clone() else { return Box::pin(std::future::pending()) };
        Box::pin(async move {
            let (stream, from) = Listen::accept(&*listener).await?;
            Ok((Box::new(stream) as Box<dyn Stream>, from.ip()))
        })
    }

    fn welcome(&self, stream: Box<dyn Stream>, members: Handle) -> BoxFuture<io::Result<Session>> {
        let tls = TlsAcceptor::from(self.identity.server_config(members));
        Box::pin(async move {
            let stream = tls.accept(stream).await?;
            let session = stream.get_ref().1;
            let peer =
                tls::peer_node_id(session).ok_or_else(|| io::Error::other("the peer presented no identity key"))?;
            let exporter = tls::exporter_secret(session).map_err(io::Error::other)?;
            Ok(Session { peer, exporter, stream: Box::new(stream) })
        })
    }

    fn call(&self, peer: Arc<PinnedPeer>, endpoint: Arc<str>) -> BoxFuture<io::Result<(Session, IpAddr)>> {
        let tls = TlsConnector::from(self.identity.client_config(peer.gossip_key));
        Box::pin(async move {
            let parts = endpoint.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
            let (host, port) = parts.ok_or_else(|| io::Error::other("the peer's link address has no valid port"))?;
            let stream = tcp::resolve_and_connect(without_brackets(host), port).await?;
            let address = stream.peer_addr()?.ip();
            // The peer is identified by its key. Its name is neither sent nor compared.
            let placeholder = ServerName::IpAddress(TlsIpAddr::V4(Ipv4Addr::from([0; 4])));
            let stream = tls.connect(placeholder, stream).await?;
            let exporter = tls::exporter_secret(stream.get_ref().1).map_err(io::Error::other)?;
            Ok((Session { peer: peer.node, exporter, stream: Box::new(stream) }, address))
        })
    }
}
