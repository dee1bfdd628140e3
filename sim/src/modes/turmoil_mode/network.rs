//! A node's network: the production HTTP client and server over turmoil's streams. The fault profile determines
//! whether a message is delayed, duplicated, corrupted or lost. Turmoil itself implements partitions.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use symbolon_server::cluster::peer_http::{HttpNet, QUERY_PATH};
use symbolon_server::net::dial::{Dial, Stream};
use symbolon_server::net::server::Listen;
use symbolon_server::net::tcp;
use symbolon_server::pki::tls;
use symbolon_server::runtime::ports::{BoxFuture, Net, NetError, Payload, PeerRequest};
use turmoil::net::TcpListener;

use super::capture::{self, ExchangeId, ExchangeOutcome, TrafficEvent};
use super::clock::true_ms;
use super::host_state::HostState;
use super::network_faults::{ExchangeFaults, NetworkFaults, request_frame};
use super::record::TraceEvent;
use super::socket::Socket;
use crate::checks::PeerChannel;
use crate::environment::conditions::transfer_ms;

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
        let silent = self.0.has_silent_address(&host).then_some(None);
        Box::pin(tcp::race_connections(silent.into_iter().chain([Some(host)]).collect(), move |address| async move {
            match address {
                Some(host) => SimDial.dial(host, port).await,
                None => std::future::pending().await,
            }
        }))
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
            let at_ms = true_ms();
            let (is_query, frame) = (request.path == QUERY_PATH, request_frame(&request).to_vec());
            host.record.add(
                at_ms,
                host.index,
                if is_query { TraceEvent::Query(frame) } else { TraceEvent::Sent(frame) },
            );
            network.capture_frame(request_frame(&request));
            let faults = network.sample_faults(host.index, &request, at_ms);
            let id = capture::next_exchange();
            capture::emit(|| TrafficEvent::Requested {
                id,
                link: faults.link,
                frame: request_frame(&request).to_vec(),
            });
            let channel = channel_of(&host, &request);
            let timeout = request.timeout;
            let outcome =
                tokio::time::timeout(timeout, send_with_faults(id, faults, &network, &inner, request)).await;
            let outcome = outcome.unwrap_or_else(|_| Err(net_error("the request timed out")));
            capture_end(id, &outcome, faults.damage_reply.alters_bytes(), at_ms, timeout);
            match &outcome {
                Ok(reply) if is_query => host.record.add(true_ms(), host.index, TraceEvent::Query(reply.clone())),
                Ok(reply) => {
                    let event =
                        TraceEvent::Returned { frame: reply.clone(), peer: faults.link.1, requested_ms: at_ms };
                    host.record.add(true_ms(), host.index, event);
                    if let Some(channel) = channel {
                        host.record.add(
                            true_ms(),
                            faults.link.1,
                            TraceEvent::Admitted { from: host.index, asked_ms: at_ms, channel },
                        );
                    }
                }
                Err(NetError { status: Some(status), .. }) if !is_query => {
                    let time_left = timeout.saturating_sub(Duration::from_millis(true_ms() - at_ms));
                    network.record_refusal(faults.link, *status, time_left);
                    host.record.add(true_ms(), host.index, TraceEvent::Refused);
                }
                Err(_) => {}
            }
            outcome
        })
    }
}

/// Whether this request goes over an open replica link or over HTTP. `None` if the plan has no port for links.
fn channel_of(host: &HostState, request: &PeerRequest) -> Option<PeerChannel> {
    let incarnation = host.incarnation();
    let is_open = incarnation.links.as_ref()?.peers().contains(&request.peer);
    Some(if is_open { PeerChannel::Link } else { PeerChannel::Http })
}

async fn send_with_faults(
    id: ExchangeId,
    faults: ExchangeFaults,
    network: &NetworkFaults,
    inner: &Arc<dyn Net>,
    mut request: PeerRequest,
) -> Result<Vec<u8>, NetError> {
    let (from, to) = faults.link;
    if let Some(late_ms) = faults.twice_ms {
        let (inner, duplicate) = (inner.clone(), request.clone());
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(late_ms)).await;
            let (copy, at_ms, timeout) = (capture::next_exchange(), true_ms(), duplicate.timeout);
            capture::emit(|| TrafficEvent::Duplicated { id: copy, original: id });
            capture::emit(|| TrafficEvent::Dispatched {
                id: copy,
                frame: request_frame(&duplicate).to_vec(),
                corrupt: false,
            });
            capture_end(copy, &inner.exchange(duplicate).await, false, at_ms, timeout);
        });
    }
    if faults.slow_ms > 0 {
        tokio::time::sleep(Duration::from_millis(faults.slow_ms)).await;
    }
    wait_unclogged(network, (from, to)).await;
    if faults.request_lost {
        return drop_message(id, faults.silent).await;
    }
    let (Payload::Body(frame) | Payload::Header(frame)) = &mut request.payload;
    faults.damage_request.apply(frame);
    capture::emit(|| TrafficEvent::Dispatched {
        id,
        frame: frame.clone(),
        corrupt: faults.damage_request.alters_bytes(),
    });
    let outcome = inner.exchange(request).await;
    if matches!(outcome, Err(NetError { status: None, reason: None, .. })) && network.state().hosts[to].is_silent {
        std::future::pending::<()>().await;
    }
    let mut reply = outcome?;
    let slow_ms = transfer_ms(&network.state().hosts, (to, from), reply.len());
    if slow_ms > 0 {
        tokio::time::sleep(Duration::from_millis(slow_ms)).await;
    }
    wait_unclogged(network, (to, from)).await;
    if faults.reply_lost {
        return drop_message(id, faults.silent).await;
    }
    faults.damage_reply.apply(&mut reply);
    Ok(reply)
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

async fn drop_message(id: ExchangeId, silently: bool) -> Result<Vec<u8>, NetError> {
    capture::emit(|| TrafficEvent::Finished { id, outcome: ExchangeOutcome::Dropped });
    if silently {
        std::future::pending::<()>().await;
    }
    Err(net_error("the message was lost"))
}

fn net_error(problem: &str) -> NetError {
    NetError { status: None, reason: None, problem: problem.into() }
}
