//! A node's network: the production HTTP client and server over turmoil's streams. The fault profile determines
//! whether a message is delayed, duplicated, corrupted or lost. Turmoil itself implements partitions.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_server::cluster::peer_http::{HttpNet, QUERY_PATH};
use symbolon_server::net::dial::{Dial, Stream};
use symbolon_server::net::server::Listen;
use symbolon_server::net::tcp;
use symbolon_server::pki::tls;
use symbolon_server::runtime::ports::{BoxFuture, Net, NetError, Payload, PeerRequest};
use turmoil::net::TcpListener;

use super::anchors::record_and_yield;
use super::capture::{self, ExchangeId, ExchangeOutcome, TrafficEvent};
use super::clock::true_ms;
use super::host_state::HostState;
use super::network_faults::{NetworkFaults, request_frame};
use super::record::TraceEvent;
use super::socket::Socket;
use crate::modes::message_sampler::{MessageKind, Transmission};
use crate::observation::PeerChannel;
use crate::plan::AnchorEvent;
use crate::runner::anchors::Anchors;

/// The port on which every node listens.
pub(super) const PORT: u16 = 80;

pub(super) struct SimDial;

impl Dial for SimDial {
    fn dial(&self, host: String, port: u16) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let stream = Socket::connect((host.as_str(), port)).await?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }
}

/// Connects to peers with the production code that chooses among the addresses of a host.
struct PeerDial(Arc<NetworkFaults>);

impl Dial for PeerDial {
    fn dial(&self, host: String, port: u16) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let Some(port) = self.0.listener_port(&host, port) else {
            return Box::pin(std::future::ready(Err(io::ErrorKind::ConnectionRefused.into())));
        };

        // Turmoil refuses a connection across a partition, but leaves one to a crashed host pending.
        let fallback = self.0.fallback_host(&host);
        if let Some(fallback) = fallback.clone().filter(|_| self.0.is_stopped(&host)) {
            return SimDial.dial(fallback, PORT);
        }

        let silent = self.0.has_silent_address(&host).then_some(None);
        let connection =
            tcp::race_connections(silent.into_iter().chain([Some(host)]).collect(), move |address| async move {
                match address {
                    Some(host) => SimDial.dial(host, port).await,
                    None => std::future::pending().await,
                }
            });

        Box::pin(async move {
            match (connection.await, fallback) {
                (Err(_), Some(fallback)) => SimDial.dial(fallback, PORT).await,
                (outcome, _) => outcome,
            }
        })
    }
}

pub(super) struct SimListener(TcpListener);

impl SimListener {
    pub(super) async fn bind() -> io::Result<SimListener> {
        SimListener::bind_to(PORT).await
    }

    pub(super) async fn bind_to(port: u16) -> io::Result<SimListener> {
        TcpListener::bind(("0.0.0.0", port)).await.map(SimListener)
    }

    pub(super) fn address(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

impl Listen for SimListener {
    type Stream = Socket;

    async fn accept(&self) -> io::Result<(Socket, SocketAddr)> {
        Socket::accept(&self.0).await
    }
}

/// The HTTP client of production, over streams of the simulation.
pub(super) fn http_client(network: Arc<NetworkFaults>) -> HttpNet {
    let trust = tls::node_client_config(None).expect("to trust nobody takes no file");
    HttpNet::new(Arc::new(PeerDial(network)), trust)
}

/// Injects the fault profile's faults into a node's exchanges with its peers.
pub(super) struct FaultyNet {
    pub host: Arc<HostState>,
    pub faults: Arc<NetworkFaults>,
    /// The underlying network, which sends the messages that the simulated faults let pass.
    pub inner: Arc<dyn Net>,
}

impl Net for FaultyNet {
    fn exchange(&self, request: PeerRequest) -> BoxFuture<Result<Vec<u8>, NetError>> {
        let (host, network, inner) = (self.host.clone(), self.faults.clone(), self.inner.clone());
        Box::pin(async move {
            host.suspension.wait_until_resumed().await;
            if request.path == QUERY_PATH {
                record_and_yield(&host.anchors, host.index, AnchorEvent::Query).await;
            }

            let at_ms = true_ms();
            let (is_query, frame) = (request.path == QUERY_PATH, request_frame(&request).to_vec());
            host.record.add(
                at_ms,
                host.index,
                if is_query { TraceEvent::Query(frame) } else { TraceEvent::Sent(frame) },
            );
            host.anchors.record(host.index, AnchorEvent::Request);
            network.capture_frame(request_frame(&request));
            let link = network.begin_exchange(host.index, &request);
            let id = capture::next_exchange();
            capture::emit(|| TrafficEvent::Requested { id, link, frame: request_frame(&request).to_vec() });
            let channel = channel_of(&host, &request);
            let timeout = request.timeout;
            let sent = request_frame(&request).to_vec();
            let outcome =
                tokio::time::timeout(timeout, send_with_faults(id, link, &network, &inner, &host.anchors, request))
                    .await;
            let outcome = outcome.unwrap_or_else(|_| Err(net_error("the request timed out")));
            host.suspension.wait_until_resumed().await;

            let is_corrupt = outcome.as_ref().is_ok_and(|reply| reply.is_corrupt);
            let outcome = outcome.map(|reply| reply.frame);
            capture_end(id, &outcome, is_corrupt, at_ms, timeout);
            match &outcome {
                Ok(reply) if is_query => host.record.add(true_ms(), host.index, TraceEvent::Query(reply.clone())),
                Ok(reply) => {
                    let event = TraceEvent::Returned {
                        frame: reply.clone(),
                        request: sent,
                        peer: link.1,
                        requested_ms: at_ms,
                    };
                    host.record.add(true_ms(), host.index, event);
                    if let Some(channel) = channel {
                        host.record.add(
                            true_ms(),
                            link.1,
                            TraceEvent::Admitted { from: host.index, asked_ms: at_ms, channel },
                        );
                    }
                }
                Err(NetError { status: Some(status), .. }) if !is_query => {
                    let time_left = timeout.saturating_sub(Duration::from_millis(true_ms() - at_ms));
                    network.record_refusal(link, *status, time_left);
                    host.record.add(true_ms(), host.index, TraceEvent::Refused);
                }
                Err(_) => {}
            }
            outcome
        })
    }

    fn probe(&self, sender: NodeId, peer: NodeId, origin: Arc<str>) -> BoxFuture<bool> {
        let Some(delay_ms) = self.faults.sample_probe_delay_ms(self.host.index, &origin, true_ms()) else {
            return Box::pin(std::future::ready(false));
        };

        let host = self.host.clone();
        let probe = self.inner.probe(sender, peer, origin);
        Box::pin(async move {
            let is_answered = probe.await;
            tokio::time::sleep(Duration::from_millis(delay_ms)).await;
            host.suspension.wait_until_resumed().await;
            is_answered
        })
    }
}

/// Whether this request goes over an open replica link or over HTTP. `None` if the plan has no port for links.
fn channel_of(host: &HostState, request: &PeerRequest) -> Option<PeerChannel> {
    let incarnation = host.incarnation();
    let is_open = incarnation.links.as_ref()?.peers().contains(&request.peer);
    Some(if is_open { PeerChannel::Link } else { PeerChannel::Http })
}

/// A successful reply, as the requesting node receives it.
struct ReceivedReply {
    frame: Vec<u8>,
    is_corrupt: bool,
}

async fn send_with_faults(
    id: ExchangeId,
    link: (usize, usize),
    network: &NetworkFaults,
    inner: &Arc<dyn Net>,
    anchors: &Anchors,
    mut request: PeerRequest,
) -> Result<ReceivedReply, NetError> {
    let started = tokio::time::Instant::now();
    let bytes = request_frame(&request).len();
    let faults = network.sample_faults(Transmission { link, kind: MessageKind::Request, bytes, at_ms: true_ms() });
    let is_discarded = network.state().abandoned.discards_request(link, true_ms());
    if is_discarded {
        capture::emit(|| TrafficEvent::Finished { id, outcome: ExchangeOutcome::Discarded });
    }
    delay_message(network, link, faults.span_ms).await;
    if network.blocks_inbound(link.1) {
        if request.path != QUERY_PATH {
            network.state().blocked_requests.push(link);
        }
        return drop_message(id, network.is_failure_silent(link, &faults)).await;
    }
    if faults.lost || is_discarded {
        return drop_message(id, faults.silent).await;
    }

    if let Some(delay_ms) = faults.twice_ms {
        tokio::spawn(send_duplicate(id, delay_ms, inner.clone(), request.clone()));
    }
    let (Payload::Body(frame) | Payload::Header(frame)) = &mut request.payload;
    let corrupt = faults.apply_corruption(frame);
    capture::emit(|| TrafficEvent::Dispatched { id, frame: frame.clone(), corrupt });

    // The transport must see its own timeout, because it then closes the connection.
    request.timeout = request.timeout.saturating_sub(started.elapsed());
    match inner.exchange(request).await {
        Err(error @ NetError { status: None, reason: None, .. }) => {
            // Turmoil refuses a connection at once, even across a partition.
            if network.is_failure_silent(link, &faults) {
                std::future::pending::<()>().await;
            }
            Err(error)
        }
        response => {
            // The reply counts as in flight until its faults are applied.
            record_and_yield(anchors, link.1, AnchorEvent::Reply).await;
            receive_with_faults(id, link, network, response).await
        }
    }
}

/// Applies the faults of the return path to a peer's response, which may be a rejection.
async fn receive_with_faults(
    id: ExchangeId,
    (node, peer): (usize, usize),
    network: &NetworkFaults,
    response: Result<Vec<u8>, NetError>,
) -> Result<ReceivedReply, NetError> {
    let link = (peer, node);
    let bytes = response.as_ref().map_or(0, Vec::len);
    let faults = network.sample_faults(Transmission { link, kind: MessageKind::Reply, bytes, at_ms: true_ms() });
    delay_message(network, link, faults.span_ms).await;

    // A partition may have begun during the delay.
    if network.state().cut.has_fault(link) {
        return drop_message(id, network.is_failure_silent((node, peer), &faults)).await;
    }
    if faults.lost {
        return drop_message(id, faults.silent).await;
    }

    let mut frame = response?;
    network.state().abandoned.record_contact(node, peer);
    let is_corrupt = faults.apply_corruption(&mut frame);
    Ok(ReceivedReply { frame, is_corrupt })
}

/// Sends a second copy of a request, and discards its reply.
async fn send_duplicate(original: ExchangeId, delay_ms: u64, inner: Arc<dyn Net>, request: PeerRequest) {
    tokio::time::sleep(Duration::from_millis(delay_ms)).await;

    let id = capture::next_exchange();
    capture::emit(|| TrafficEvent::Duplicated { id, original });
    capture::emit(|| TrafficEvent::Dispatched { id, frame: request_frame(&request).to_vec(), corrupt: false });

    let at_ms = true_ms();
    let timeout = request.timeout;
    capture_end(id, &inner.exchange(request).await, false, at_ms, timeout);
}

/// Waits for a message's sampled delay, and for the end of any clog.
async fn delay_message(network: &NetworkFaults, link: (usize, usize), delay_ms: u64) {
    if delay_ms > 0 {
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
    }
    wait_unclogged(network, link).await;
}

/// Waits until the link is not clogged.
pub(super) async fn wait_unclogged(network: &NetworkFaults, link: (usize, usize)) {
    while network.is_clogged(link) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Captures the result of an exchange that began at `begun_ms`. `corrupt` is true if its reply was altered.
fn capture_end(id: ExchangeId, result: &Result<Vec<u8>, NetError>, corrupt: bool, begun_ms: u64, timeout: Duration) {
    capture::emit(|| {
        let outcome = match result {
            Ok(_) => ExchangeOutcome::Replied { corrupt },
            Err(NetError { status: Some(_), reason, .. }) => ExchangeOutcome::Refused(*reason),
            Err(NetError { reason: Some(reason), .. }) => ExchangeOutcome::ReplyRefused(*reason),
            Err(_) if Duration::from_millis(true_ms() - begun_ms) >= timeout => ExchangeOutcome::Dropped,
            Err(_) => ExchangeOutcome::Disconnected,
        };
        TrafficEvent::Finished { id, outcome }
    });
}

async fn drop_message(id: ExchangeId, silently: bool) -> Result<ReceivedReply, NetError> {
    capture::emit(|| TrafficEvent::Finished { id, outcome: ExchangeOutcome::Dropped });
    if silently {
        std::future::pending::<()>().await;
    }
    Err(net_error("the message was lost"))
}

fn net_error(problem: &str) -> NetError {
    NetError { status: None, reason: None, problem: problem.into() }
}
