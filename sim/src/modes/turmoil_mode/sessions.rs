//! Simulates the TLS sessions that carry replica links between members. Each end learns the other's public key, and
//! both get a shared value that stands in for the TLS exporter. An attacker with the keys of both nodes can sit between
//! them. Then there are two sessions, and the two ends get different exporter values.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use symbolon_core::crdt::{Incarnation, NodeId};
use symbolon_core::crypto::{PublicPoint, node_id};
use symbolon_core::link::{FRAME_BYTES, HandshakeParty, Secrets};
use symbolon_core::state::PinnedPeer;
use symbolon_server::cluster::link::{Session, Sessions, is_member};
use symbolon_server::net::dial::Stream;
use symbolon_server::runtime::handle::Handle;
use symbolon_server::runtime::ports::BoxFuture;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use turmoil::net::TcpListener;

use super::clock::true_ms;
use super::host_state::HostState;
use super::record::TraceEvent;
use super::socket::Socket;
use crate::observation::PeerChannel;

/// The port on which members accept simulated TLS sessions for replica links.
pub(super) const PORT: u16 = 81;
const INTRUSION_TIMEOUT: Duration = Duration::from_secs(5);
/// The buffer of an attacker who relays a session, in bytes.
const RELAY_BYTES: usize = 1 << 16;

/// The address at which a node accepts simulated TLS sessions for replica links.
pub(super) fn address(node: &str) -> String {
    format!("{node}:{PORT}")
}

/// The state that all nodes share in place of TLS handshakes: pending sessions, and the attackers who relay them.
pub(super) struct SessionRegistry {
    nodes: Vec<String>,
    inner: Mutex<RegistryState>,
}

#[derive(Default)]
struct RegistryState {
    /// The simulated TLS sessions that a caller has begun and the called node has not accepted yet. The key is the
    /// session number, which the caller sends first on the stream. The value is the caller's public key, and the
    /// exporter value for the called node.
    pending: BTreeMap<u64, (PublicPoint, [u8; 32])>,
    last: u64,
    /// Pairs of nodes with an attacker between them, each with the number of attackers.
    relayed: BTreeMap<(usize, usize), u32>,
}

/// The caller's end of an established session, with the caller's exporter value.
struct OutboundSession {
    stream: Socket,
    exporter: [u8; 32],
    is_relayed: bool,
}

impl SessionRegistry {
    pub(super) fn new(nodes: Vec<String>) -> SessionRegistry {
        SessionRegistry { nodes, inner: Mutex::default() }
    }

    /// Puts an attacker between these nodes, or removes one if `stays` is false.
    pub(super) fn set_interception(&self, links: &[(usize, usize)], stays: bool) {
        let mut inner = self.inner();
        for (one, other) in links {
            let times = inner.relayed.entry((*one.min(other), *one.max(other))).or_default();
            *times = if stays { *times + 1 } else { times.saturating_sub(1) };
        }
    }

    pub(super) fn has_interception(&self) -> bool {
        self.inner().relayed.values().any(|attackers| *attackers > 0)
    }

    pub(super) fn clear(&self) {
        self.inner().relayed.clear();
    }

    /// Opens a session to the node at the given address. It fails unless that node presents the public key `called`.
    async fn open(&self, caller: &HostState, called: &PublicPoint, place: &str) -> io::Result<OutboundSession> {
        let mut stream = Socket::connect(place).await?;
        let to = self.nodes.iter().position(|node| address(node) == place).unwrap_or(caller.index);
        let (number, exporter, is_relayed) = self.begin_session(caller.keys().gossip_key(), (caller.index, to));
        stream.write_u64(number).await?;
        let mut presented: PublicPoint = [0; 65];
        stream.read_exact(&mut presented).await?;
        if is_relayed {
            caller.record.add(
                true_ms(),
                caller.index,
                TraceEvent::LinkAttack("a connection passes through an attacker"),
            );
        }
        match presented == *called {
            true => Ok(OutboundSession { stream, exporter, is_relayed }),
            false => Err(io::Error::other("the peer presented an unexpected public key")),
        }
    }

    fn begin_session(&self, caller: PublicPoint, (from, to): (usize, usize)) -> (u64, [u8; 32], bool) {
        let mut inner = self.inner();
        inner.last += 1;
        let number = inner.last;
        let is_relayed = inner.relayed.get(&(from.min(to), from.max(to))).is_some_and(|times| *times > 0);
        let exporter = |session: u8| *blake3::hash(&[&number.to_be_bytes()[..], &[session]].concat()).as_bytes();
        inner.pending.insert(number, (caller, exporter(u8::from(is_relayed))));
        (number, exporter(0), is_relayed)
    }

    fn inner(&self) -> MutexGuard<'_, RegistryState> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) struct NodeSessions {
    host: Arc<HostState>,
    listener: Arc<TcpListener>,
}

impl NodeSessions {
    pub(super) async fn bind(place: Arc<HostState>) -> io::Result<NodeSessions> {
        let listener = Arc::new(TcpListener::bind(("0.0.0.0", PORT)).await?);
        Ok(NodeSessions { host: place, listener })
    }
}

impl Sessions for NodeSessions {
    fn accept(&self) -> BoxFuture<io::Result<(Box<dyn Stream>, IpAddr)>> {
        let listener = self.listener.clone();
        Box::pin(async move {
            let (stream, from) = Socket::accept(&listener).await?;
            Ok((Box::new(stream) as Box<dyn Stream>, from.ip()))
        })
    }

    fn welcome(&self, mut stream: Box<dyn Stream>, members: Handle) -> BoxFuture<io::Result<Session>> {
        let place = self.host.clone();
        Box::pin(async move {
            let number = stream.read_u64().await?;
            let begun = place.register.inner().pending.remove(&number);
            let (caller, exporter) = begun
                .filter(|(caller, _)| is_member(&members.view(), caller))
                .ok_or_else(|| io::Error::other("the connecting node is not a member"))?;
            stream.write_all(&place.keys().gossip_key()).await?;
            Ok(Session { peer: NodeId(node_id(&caller)), exporter, stream })
        })
    }

    fn call(&self, peer: Arc<PinnedPeer>, place: Arc<str>) -> BoxFuture<io::Result<(Session, IpAddr)>> {
        let caller = self.host.clone();
        Box::pin(async move {
            let OutboundSession { stream, exporter, is_relayed } =
                caller.register.open(&caller, &peer.gossip_key, &place).await?;
            let address = stream.peer_addr()?.ip();
            let stream: Box<dyn Stream> = match is_relayed {
                true => Box::new(intercept(stream, caller, &place)),
                false => Box::new(stream),
            };
            Ok((Session { peer: peer.node, exporter, stream }, address))
        })
    }
}

/// Routes a session through an attacker, who relays its bytes in both directions. Returns the caller's stream.
fn intercept(far: Socket, caller: Arc<HostState>, place: &str) -> DuplexStream {
    let (near, end) = tokio::io::duplex(RELAY_BYTES);
    let to = caller.register.nodes.iter().position(|node| address(node) == place);
    let asked_ms = true_ms();
    tokio::spawn(relay_bytes(end, far, move |is_from_caller| {
        let called = to.unwrap_or(caller.index);
        let (sender, from) = if is_from_caller { (caller.index, called) } else { (called, caller.index) };
        caller.record.add(true_ms(), sender, TraceEvent::Admitted { from, asked_ms, channel: PeerChannel::Relay });
    }));
    near
}

/// Relays the two handshake frames and all later bytes. Calls `on_accept` if any bytes follow the handshake, which
/// means that their sender accepted the relayed link. Its argument is true if the caller sent them.
async fn relay_bytes(mut caller: DuplexStream, mut called: Socket, on_accept: impl FnOnce(bool)) -> io::Result<()> {
    let mut frame = [0; FRAME_BYTES];
    caller.read_exact(&mut frame).await?;
    called.write_all(&frame).await?;
    called.read_exact(&mut frame).await?;
    caller.write_all(&frame).await?;
    let (mut from_called, mut from_caller) = ([0], [0]);
    let follows = tokio::select! {
        biased;
        read = called.read(&mut from_called) => {
            let read = read?;
            caller.write_all(&from_called[..read]).await?;
            (read > 0).then_some(false)
        }
        read = caller.read(&mut from_caller) => {
            let read = read?;
            called.write_all(&from_caller[..read]).await?;
            (read > 0).then_some(true)
        }
    };
    if let Some(is_from_caller) = follows {
        on_accept(is_from_caller);
        let (mut caller_reader, mut caller_writer) = tokio::io::split(caller);
        let (mut called_reader, mut called_writer) = tokio::io::split(called);
        // The socket counts as the caller's, so it must close with the caller's stream, even if the link is dead.
        tokio::select! {
            biased;
            result = tokio::io::copy(&mut caller_reader, &mut called_writer) => result?,
            result = tokio::io::copy(&mut called_reader, &mut caller_writer) => result?,
        };
    }
    Ok(())
}

/// An attacker connects to a node with the identity of another one. Either they do not know the link secret, or they
/// know it, and give the ids of both ends the other way round.
pub(super) async fn impersonate_node(caller: Arc<HostState>, called: Arc<HostState>, swapped: bool) {
    let asked_ms = true_ms();
    let outcome = tokio::time::timeout(INTRUSION_TIMEOUT, is_admitted(&caller, &called, swapped)).await;
    if matches!(outcome, Ok(Ok(true))) {
        let way = if swapped { PeerChannel::Swapped } else { PeerChannel::Intruder };
        called.record.add(
            true_ms(),
            called.index,
            TraceEvent::Admitted { from: caller.index, asked_ms, channel: way },
        );
    } else {
        called.record.add(true_ms(), called.index, TraceEvent::LinkAttack("the handshake of an attacker fails"));
    }
}

async fn is_admitted(caller: &HostState, called: &HostState, swapped: bool) -> io::Result<bool> {
    let place = address(&called.config.name);
    let session = caller.register.open(caller, &called.keys().gossip_key(), &place).await?;
    let (mut stream, exporter) = (session.stream, session.exporter);
    let (own, peer) = (caller.keys().node(), called.keys().node());
    let ((own, peer), secrets) = match swapped {
        true => ((peer, own), called.keyring.secrets()),
        false => ((own, peer), Secrets::default()),
    };
    let cluster = called.config.cluster_id();
    let (hello, waiting) =
        HandshakeParty { secrets: &secrets, cluster, own, incarnation: Incarnation(1), peer, exporter }.hello();
    stream.write_all(&hello).await?;
    let mut answer = [0; FRAME_BYTES];
    stream.read_exact(&mut answer).await?;
    Ok(waiting.verify_reply(&answer).is_ok())
}
