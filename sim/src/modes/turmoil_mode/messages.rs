//! Reconstructs the messages of a history from captured traffic.
//!
//! A request arrives when its receiver reads its last byte from the socket. A reply is sent when it is written to the
//! socket, and arrives when the exchange returns it. Turmoil does not report dropped segments, so a message is marked as
//! lost as soon as a cut or a crash affects it, and an arrival that is observed later replaces that mark.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;

use super::capture::{ExchangeId, Outcome, StreamId, Traffic};
use super::network::PORT;
use super::record::TraceEvent;
use crate::history::{DeliveryOutcome, Index, LossReason, Recorder};

/// The first byte of a reply on a replica link.
const LINK_REPLY: u8 = 2;

/// The number that pairs a reply with its request on a replica link. HTTP has none.
type Tag = Option<[u8; 4]>;

#[derive(Default)]
pub(super) struct MessageTracker {
    /// The address of each node.
    hosts: Vec<IpAddr>,
    cut: BTreeSet<(usize, usize)>,
    exchanges: BTreeMap<ExchangeId, Exchange>,
    /// The exchanges that have not finished, with the bytes of the request once it is dispatched.
    open: BTreeMap<ExchangeId, Option<Vec<u8>>>,
    streams: BTreeMap<StreamId, Stream>,
    /// For each node, the time of its latest arrival, and the messages that arrived at that time.
    arrivals: BTreeMap<usize, (u64, Vec<Index>)>,
}

struct Exchange {
    link: (usize, usize),
    /// The latest transmission of the request.
    request: Index,
    reply: Option<Index>,
    is_written: bool,
    /// The reply to a duplicate is discarded, and therefore not recorded.
    is_duplicate: bool,
}

/// One direction of a connection between two nodes.
#[derive(Default)]
struct Stream {
    link: (usize, usize),
    written_bytes: usize,
    read_bytes: usize,
    /// Why the stream delivers nothing more. Turmoil does not retransmit, so one dropped segment blocks all later ones.
    broken: Option<LossReason>,
    /// The messages that were not read yet, each with the offset of its end and whether it is a request.
    unread: Vec<(usize, Index, bool)>,
    /// The requests on this stream that have no reply yet.
    unanswered: BTreeMap<Tag, ExchangeId>,
}

impl MessageTracker {
    pub(super) fn new(hosts: Vec<IpAddr>) -> MessageTracker {
        MessageTracker { hosts, ..MessageTracker::default() }
    }

    pub(super) fn observe(&mut self, recorder: &mut Recorder, at_ms: u64, node: usize, what: &TraceEvent) {
        match what {
            TraceEvent::Traffic(traffic) => self.traffic(recorder, at_ms, traffic),
            TraceEvent::Ended => self.node_ended(recorder, node),
            TraceEvent::Logged(Fact::Rejected { from, reason }) => {
                if let Some((_, arrived)) = self.arrivals.get(&node).filter(|(latest_ms, _)| *latest_ms >= at_ms) {
                    recorder.refuse_one_of(arrived, *from, reason.name());
                }
            }
            _ => {}
        }
    }

    fn traffic(&mut self, recorder: &mut Recorder, at_ms: u64, traffic: &Traffic) {
        match traffic {
            // The address of the request is not that of a simulated node.
            Traffic::Requested { link: (from, to), .. } if from == to => {}
            Traffic::Requested { id, link, frame } => {
                self.begin(*id, *link, recorder.sent(link.0, link.1, frame, None), false);
            }
            Traffic::Duplicated { id, of } => {
                let Some(&Exchange { link, request, .. }) = self.exchanges.get(of) else { return };
                let copy = recorder.duplicate(request, link.1);
                recorder.set_corrupt(copy, false);
                self.begin(*id, link, copy, true);
            }
            Traffic::Dispatched { id, frame, corrupt } => {
                let Some(exchange) = self.exchanges.get(id) else { return };
                self.open.insert(*id, Some(frame.clone()));
                recorder.set_corrupt(exchange.request, *corrupt);
                if let Some(loss) = self.obstacle(recorder, exchange.link) {
                    lose(recorder, exchange.request, loss);
                }
            }
            Traffic::Finished { id, outcome } => self.finish(recorder, at_ms, *id, outcome),
            Traffic::Accepted((local, peer)) => {
                let node = |ip: IpAddr| self.hosts.iter().position(|host| *host == ip);
                let (Some(one), Some(other)) = (node(local.ip()), node(peer.ip())) else { return };
                self.streams.insert((*local, *peer), Stream { link: (one, other), ..Stream::default() });
                self.streams.insert((*peer, *local), Stream { link: (other, one), ..Stream::default() });
            }
            Traffic::Written(stream, bytes) => self.written(recorder, *stream, bytes),
            Traffic::Read(stream, count) => self.read(recorder, at_ms, *stream, *count),
            Traffic::LinkChanged { link, is_cut: false } => drop(self.cut.remove(link)),
            Traffic::LinkChanged { link, is_cut: true } => {
                self.cut.insert(*link);
                self.interrupt(recorder, LossReason::Cut, |other| other == *link);
            }
        }
    }

    fn begin(&mut self, id: ExchangeId, link: (usize, usize), request: Index, is_duplicate: bool) {
        self.exchanges.insert(id, Exchange { link, request, reply: None, is_written: false, is_duplicate });
        self.open.insert(id, None);
    }

    /// Why a message that is sent on this link now cannot arrive.
    fn obstacle(&self, recorder: &Recorder, link: (usize, usize)) -> Option<LossReason> {
        if self.cut.contains(&link) {
            Some(LossReason::Cut)
        } else {
            (!recorder.is_up(link.1)).then_some(LossReason::Down)
        }
    }

    fn written(&mut self, recorder: &mut Recorder, id: StreamId, bytes: &[u8]) {
        let Some(link) = self.streams.get(&id).map(|stream| stream.link) else { return };
        let is_http = id.0.port() == PORT || id.1.port() == PORT;
        let tag = bytes.get(1..5).and_then(|number| number.try_into().ok()).filter(|_| !is_http);
        let request = self.request_in(recorder, link, bytes);
        let message = match request {
            Some((_, message)) => Some(message),
            None => self.reply_in(recorder, (id.1, id.0), tag, bytes),
        };
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.written_bytes += bytes.len();
        stream.unread.extend(message.map(|message| (stream.written_bytes, message, request.is_some())));
        stream.unanswered.extend(request.map(|(exchange, _)| (tag, exchange)));
        if let Some(loss) = stream.broken.or(self.cut.contains(&link).then_some(LossReason::Cut)) {
            stream.interrupt(recorder, loss);
        }
    }

    /// Finds the request that these written bytes contain. A request that the client writes again is a new message.
    fn request_in(
        &mut self,
        recorder: &mut Recorder,
        link: (usize, usize),
        bytes: &[u8],
    ) -> Option<(ExchangeId, Index)> {
        let dispatched = self.open.iter().filter_map(|(id, frame)| Some((*id, frame.as_ref()?)));
        let matching = dispatched.filter(|(id, frame)| self.exchanges[id].link == link && contains(bytes, frame));
        // A duplicate has the same bytes as its original.
        let id = matching.map(|(id, _)| id).min_by_key(|id| self.exchanges[id].is_written)?;
        let exchange = self.exchanges.get_mut(&id)?;
        if std::mem::replace(&mut exchange.is_written, true) {
            for earlier in exchange.reply.take().into_iter().chain([exchange.request]) {
                lose(recorder, earlier, LossReason::Weather);
            }
            exchange.request = recorder.duplicate(exchange.request, link.1);
        }
        Some((id, exchange.request))
    }

    /// Records the reply that these written bytes contain, if they answer a request on the stream `requests`.
    fn reply_in(&mut self, recorder: &mut Recorder, requests: StreamId, tag: Tag, bytes: &[u8]) -> Option<Index> {
        let frame = reply_frame(bytes, tag.is_some())?;
        let id = self.streams.get_mut(&requests)?.unanswered.remove(&tag)?;
        let exchange = self.exchanges.get_mut(&id).filter(|exchange| !exchange.is_duplicate)?;
        let (requester, responder) = exchange.link;
        let reply = recorder.sent(responder, requester, frame, Some(exchange.request));
        exchange.reply = Some(reply);
        if !self.open.contains_key(&id) {
            lose(recorder, reply, self.obstacle(recorder, (responder, requester)).unwrap_or(LossReason::Weather));
        }
        Some(reply)
    }

    fn read(&mut self, recorder: &mut Recorder, at_ms: u64, id: StreamId, count: usize) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.read_bytes += count;
        if stream.read_bytes == stream.written_bytes {
            stream.broken = None;
        }
        let complete = stream.unread.partition_point(|(end, ..)| *end <= stream.read_bytes);
        let complete: Vec<_> = stream.unread.drain(..complete).collect();
        for (_, request, _) in complete.into_iter().filter(|(.., is_request)| *is_request) {
            self.arrive(recorder, at_ms, request);
        }
    }

    fn arrive(&mut self, recorder: &mut Recorder, at_ms: u64, place: Index) {
        let Some(message) = recorder.message(place) else { return };
        // Hosts run one after the other within a step of time, so the receiver's time can be behind the sender's.
        let at_ms = at_ms.max(message.sent_ms);
        let (latest_ms, arrived) = self.arrivals.entry(message.to).or_default();
        if std::mem::replace(latest_ms, at_ms) != at_ms {
            arrived.clear();
        }
        arrived.push(place);
        recorder.at(at_ms);
        recorder.arrived(place);
    }

    fn finish(&mut self, recorder: &mut Recorder, at_ms: u64, id: ExchangeId, outcome: &Outcome) {
        // A silent loss is followed by a timeout of the same exchange.
        if self.open.remove(&id).is_none() {
            return;
        }
        let Exchange { link, request, reply, .. } = self.exchanges[&id];
        match (outcome, reply) {
            (Outcome::Replied { corrupt }, Some(reply)) => {
                recorder.set_corrupt(reply, *corrupt);
                self.arrive(recorder, at_ms, reply);
            }
            (Outcome::ReplyRefused(reason), Some(reply)) => {
                self.arrive(recorder, at_ms, reply);
                recorder.refuse(reply, reason.name());
            }
            (Outcome::Refused(reason), _) => recorder.refuse(request, reason.map_or("http_error", Reject::name)),
            (Outcome::Disconnected, None) => {
                lose(recorder, request, self.obstacle(recorder, link).unwrap_or(LossReason::Down));
            }
            (_, Some(reply)) => lose(recorder, reply, LossReason::Weather),
            (_, None) => lose(recorder, request, self.obstacle(recorder, link).unwrap_or(LossReason::Weather)),
        }
    }

    fn node_ended(&mut self, recorder: &mut Recorder, node: usize) {
        self.interrupt(recorder, LossReason::Down, |(_, to)| to == node);
        for (id, _) in self.open.extract_if(.., |id, _| self.exchanges[id].link.0 == node) {
            match self.exchanges[&id] {
                Exchange { reply: Some(reply), .. } => lose(recorder, reply, LossReason::Down),
                Exchange { is_written: false, request, .. } => lose(recorder, request, LossReason::Weather),
                // A request that has left the node can still arrive.
                Exchange { .. } => {}
            }
        }
    }

    /// Marks the messages in flight on some links as lost, including requests that still wait for a connection.
    fn interrupt(&mut self, recorder: &mut Recorder, loss: LossReason, is_affected: impl Fn((usize, usize)) -> bool) {
        for stream in self.streams.values_mut().filter(|stream| is_affected(stream.link)) {
            if loss == LossReason::Down || stream.read_bytes < stream.written_bytes {
                stream.interrupt(recorder, loss);
            }
        }
        let dispatched = self.open.iter().filter(|(_, frame)| frame.is_some()).map(|(id, _)| &self.exchanges[id]);
        for exchange in dispatched.filter(|exchange| is_affected(exchange.link)) {
            lose(recorder, exchange.request, loss);
        }
    }
}

impl Stream {
    fn interrupt(&mut self, recorder: &mut Recorder, loss: LossReason) {
        self.broken = Some(loss);
        self.unread.iter().for_each(|(_, message, _)| lose(recorder, *message, loss));
    }
}

/// Marks a message as lost, unless it has arrived or was lost for an earlier reason.
fn lose(recorder: &mut Recorder, message: Index, loss: LossReason) {
    if recorder.message(message).is_some_and(|message| message.fate == DeliveryOutcome::UnderWay) {
        recorder.lost(message, loss);
    }
}

/// Whether written bytes are a request with this frame. Both transports write a whole message at once.
fn contains(bytes: &[u8], frame: &[u8]) -> bool {
    match bytes.starts_with(b"GET ") {
        true => String::from_utf8_lossy(bytes).contains(&URL_SAFE_NO_PAD.encode(frame)),
        false => bytes.ends_with(frame),
    }
}

/// The frame in written bytes, if they are a successful response.
fn reply_frame(bytes: &[u8], is_link: bool) -> Option<&[u8]> {
    if is_link {
        let [LINK_REPLY, _, _, _, _, _, _, _, _, frame @ ..] = bytes else { return None };
        return Some(frame);
    }
    let response = bytes.strip_prefix(b"HTTP/1.1 200")?;
    response.get(response.windows(4).position(|window| window == b"\r\n\r\n")? + 4..)
}
