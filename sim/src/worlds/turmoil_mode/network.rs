//! The network of a node: the production HTTP client and server over turmoil's streams. The weather of the plan decides
//! whether a message arrives late, twice, altered, or not at all. Partitions are those of turmoil.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use symbolon_server::cluster::peer_http::{HttpNet, QUERY_PATH};
use symbolon_server::net::dial::{Dial, Stream};
use symbolon_server::net::server::Listen;
use symbolon_server::net::tcp;
use symbolon_server::pki::tls;
use symbolon_server::runtime::ports::{Net, NetFault, Outgoing, Payload, Pending};
use turmoil::net::TcpListener;

use super::capture::{self, ExchangeId, Outcome, Traffic};
use super::clock::true_ms;
use super::place::Place;
use super::record::Seen;
use super::socket::Socket;
use super::weather::{ExchangeFate, NetworkFaults, bytes_of};
use crate::checks::Way;
use crate::worlds::stage::conditions::transfer_ms;

/// The port on which every node listens.
pub(super) const PORT: u16 = 80;

pub(super) struct SimDial;

impl Dial for SimDial {
    fn dial(&self, host: String, port: u16) -> Pending<io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let stream = Socket::connect((host.as_str(), port)).await?;
            Ok(Box::new(stream) as Box<dyn Stream>)
        })
    }
}

/// Connects to peers with the production code that chooses among the addresses of a host.
struct PeerDial(Arc<NetworkFaults>);

impl Dial for PeerDial {
    fn dial(&self, host: String, port: u16) -> Pending<io::Result<Box<dyn Stream>>> {
        let silent = self.0.has_silent_address(&host).then_some(None);
        Box::pin(tcp::race(silent.into_iter().chain([Some(host)]).collect(), move |address| async move {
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
pub(super) fn http(weather: Arc<NetworkFaults>) -> HttpNet {
    let trust = tls::client(None).expect("to trust nobody takes no file");
    HttpNet::new(Arc::new(PeerDial(weather)), trust)
}

/// The exchanges of one node with its peers, with the faults of the weather.
pub(super) struct WeatheredNet {
    pub place: Arc<Place>,
    pub weather: Arc<NetworkFaults>,
    /// The underlying network, which sends the messages that the simulated faults let pass.
    pub inner: Arc<dyn Net>,
}

impl Net for WeatheredNet {
    fn exchange(&self, request: Outgoing) -> Pending<Result<Vec<u8>, NetFault>> {
        let (place, weather, inner) = (self.place.clone(), self.weather.clone(), self.inner.clone());
        Box::pin(async move {
            let at_ms = true_ms();
            let (is_query, frame) = (request.path == QUERY_PATH, bytes_of(&request).to_vec());
            place.record.add(at_ms, place.index, if is_query { Seen::Query(frame) } else { Seen::Sent(frame) });
            weather.hear(bytes_of(&request));
            let fate = weather.fate(place.index, &request, at_ms);
            let id = capture::next_exchange();
            capture::emit(|| Traffic::Requested { id, link: fate.link, frame: bytes_of(&request).to_vec() });
            let way = way(&place, &request);
            let patience = request.timeout;
            let outcome = tokio::time::timeout(patience, through(id, fate, &weather, &inner, request)).await;
            let outcome = outcome.unwrap_or_else(|_| Err(fault("the request timed out")));
            capture_end(id, &outcome, fate.damage_reply.alters(), at_ms, patience);
            match &outcome {
                Ok(reply) if is_query => place.record.add(true_ms(), place.index, Seen::Query(reply.clone())),
                Ok(reply) => {
                    place.record.add(true_ms(), place.index, Seen::Returned(reply.clone()));
                    if let Some(way) = way {
                        place.record.add(
                            true_ms(),
                            fate.link.1,
                            Seen::LetIn { from: place.index, asked_ms: at_ms, way },
                        );
                    }
                }
                Err(NetFault { status: Some(status), .. }) if !is_query => {
                    let time_left = patience.saturating_sub(Duration::from_millis(true_ms() - at_ms));
                    weather.note_refusal(fate.link, *status, time_left);
                    place.record.add(true_ms(), place.index, Seen::Refused);
                }
                Err(_) => {}
            }
            outcome
        })
    }
}

/// Whether this request goes over an open replica link or over HTTP. `None` if the plan has no port for links.
fn way(place: &Place, request: &Outgoing) -> Option<Way> {
    let incarnation = place.incarnation();
    let is_open = incarnation.links.as_ref()?.peers().contains(&request.peer);
    Some(if is_open { Way::Link } else { Way::Http })
}

async fn through(
    id: ExchangeId,
    fate: ExchangeFate,
    weather: &NetworkFaults,
    inner: &Arc<dyn Net>,
    mut request: Outgoing,
) -> Result<Vec<u8>, NetFault> {
    let (from, to) = fate.link;
    if let Some(late_ms) = fate.twice_ms {
        let (inner, again) = (inner.clone(), request.clone());
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(late_ms)).await;
            let (copy, at_ms, patience) = (capture::next_exchange(), true_ms(), again.timeout);
            capture::emit(|| Traffic::Duplicated { id: copy, of: id });
            capture::emit(|| Traffic::Dispatched { id: copy, frame: bytes_of(&again).to_vec(), corrupt: false });
            capture_end(copy, &inner.exchange(again).await, false, at_ms, patience);
        });
    }
    if fate.slow_ms > 0 {
        tokio::time::sleep(Duration::from_millis(fate.slow_ms)).await;
    }
    unclogged(weather, (from, to)).await;
    if fate.request_lost {
        return vanish(id, fate.silent).await;
    }
    let (Payload::Body(frame) | Payload::Header(frame)) = &mut request.payload;
    fate.damage_request.apply(frame);
    capture::emit(|| Traffic::Dispatched { id, frame: frame.clone(), corrupt: fate.damage_request.alters() });
    let outcome = inner.exchange(request).await;
    if matches!(outcome, Err(NetFault { status: None, reason: None, .. })) && weather.sky().hosts[to].is_silent {
        std::future::pending::<()>().await;
    }
    let mut reply = outcome?;
    let slow_ms = transfer_ms(&weather.sky().hosts, (to, from), reply.len());
    if slow_ms > 0 {
        tokio::time::sleep(Duration::from_millis(slow_ms)).await;
    }
    unclogged(weather, (to, from)).await;
    if fate.reply_lost {
        return vanish(id, fate.silent).await;
    }
    fate.damage_reply.apply(&mut reply);
    Ok(reply)
}

/// Waits until the link is not clogged.
pub(super) async fn unclogged(weather: &NetworkFaults, link: (usize, usize)) {
    while weather.is_clogged(link) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Captures the result of an exchange that began at `begun_ms`. `corrupt` is true if its reply was altered.
fn capture_end(id: ExchangeId, result: &Result<Vec<u8>, NetFault>, corrupt: bool, begun_ms: u64, timeout: Duration) {
    capture::emit(|| {
        let outcome = match result {
            Ok(_) => Outcome::Replied { corrupt },
            Err(NetFault { status: Some(_), reason, .. }) => Outcome::Refused(*reason),
            Err(NetFault { reason: Some(reason), .. }) => Outcome::ReplyRefused(*reason),
            Err(_) if Duration::from_millis(true_ms() - begun_ms) >= timeout => Outcome::Dropped,
            Err(_) => Outcome::Disconnected,
        };
        Traffic::Finished { id, outcome }
    });
}

async fn vanish(id: ExchangeId, silently: bool) -> Result<Vec<u8>, NetFault> {
    capture::emit(|| Traffic::Finished { id, outcome: Outcome::Dropped });
    if silently {
        std::future::pending::<()>().await;
    }
    Err(fault("the message was lost"))
}

fn fault(problem: &str) -> NetFault {
    NetFault { status: None, reason: None, problem: problem.into() }
}
