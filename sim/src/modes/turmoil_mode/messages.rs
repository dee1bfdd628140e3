//! Reconstructs the messages of a history from captured traffic.
//!
//! A request arrives when its receiver reads its last byte from the socket. A reply is sent when it is written to the
//! socket, and arrives when the exchange returns it. Turmoil does not report dropped segments, so a message is marked as
//! lost as soon as a cut or a crash affects it, and an arrival that is observed later replaces that mark.
//!
//! A request is sent when its exchange starts. Hosts run one after the other within a 4 ms step, so an arrival time
//! that would precede the send time is raised to it. A message is rejected if its request got an error response, or
//! if the receiver reported a rejection in the millisecond of its arrival.
//!
//! Frames that an attacker injects, replays or forges are not recorded as messages, but the receivers' rejections
//! appear as events. As in core mode, error responses and replies to duplicates are not recorded as messages either.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use symbolon_core::fault::Reject;
use symbolon_core::replica::Fact;

use super::capture::{ExchangeId, ExchangeOutcome, StreamId, TrafficEvent};
use super::network::PORT;
use super::record::TraceEvent;
use crate::history::{DeliveryOutcome, Index, LossReason, Recorder};

/// The first byte of a reply on a replica link.
const LINK_REPLY: u8 = 2;

/// The number that pairs a reply with its request on a replica link. HTTP has none.
type CorrelationId = Option<[u8; 4]>;

#[derive(Default)]
pub(super) struct MessageTracker {
    /// The address of each node.
    hosts: Vec<IpAddr>,
    cut_links: BTreeSet<(usize, usize)>,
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
    unanswered: BTreeMap<CorrelationId, ExchangeId>,
}

impl MessageTracker {
    pub(super) fn new(hosts: Vec<IpAddr>) -> MessageTracker {
        MessageTracker { hosts, ..MessageTracker::default() }
    }

    pub(super) fn observe(&mut self, recorder: &mut Recorder, at_ms: u64, node: usize, event: &TraceEvent) {
        match event {
            TraceEvent::Traffic(traffic) => self.handle_traffic(recorder, at_ms, traffic),
            TraceEvent::Ended => self.node_ended(recorder, node),
            TraceEvent::Logged(Fact::Rejected { from, reason }) => {
                if let Some((_, arrived)) = self.arrivals.get(&node).filter(|(latest_ms, _)| *latest_ms >= at_ms) {
                    recorder.attribute_rejection(arrived, *from, reason.name());
                }
            }
            _ => {}
        }
    }

    fn handle_traffic(&mut self, recorder: &mut Recorder, at_ms: u64, traffic: &TrafficEvent) {
        match traffic {
            // The address of the request is not that of a simulated node.
            TrafficEvent::Requested { link: (from, to), .. } if from == to => {}
            TrafficEvent::Requested { id, link, frame } => {
                self.begin_exchange(*id, *link, recorder.record_send(link.0, link.1, frame, None), false);
            }
            TrafficEvent::Duplicated { id, original: of } => {
                let Some(&Exchange { link, request, .. }) = self.exchanges.get(of) else { return };
                let copy = recorder.record_duplicate(request, link.1);
                recorder.set_corrupt(copy, false);
                self.begin_exchange(*id, link, copy, true);
            }
            TrafficEvent::Dispatched { id, frame, corrupt } => {
                let Some(exchange) = self.exchanges.get(id) else { return };
                self.open.insert(*id, Some(frame.clone()));
                recorder.set_corrupt(exchange.request, *corrupt);
                if let Some(loss) = self.loss_reason(recorder, exchange.link) {
                    mark_lost(recorder, exchange.request, loss);
                }
            }
            TrafficEvent::Finished { id, outcome } => self.finish_exchange(recorder, at_ms, *id, outcome),
            TrafficEvent::Accepted((local, peer)) => {
                let node = |ip: IpAddr| self.hosts.iter().position(|host| *host == ip);
                let (Some(one), Some(other)) = (node(local.ip()), node(peer.ip())) else { return };
                self.streams.insert((*local, *peer), Stream { link: (one, other), ..Stream::default() });
                self.streams.insert((*peer, *local), Stream { link: (other, one), ..Stream::default() });
            }
            TrafficEvent::Written(stream, bytes) => self.handle_write(recorder, *stream, bytes),
            TrafficEvent::Read(stream, count) => self.handle_read(recorder, at_ms, *stream, *count),
            TrafficEvent::LinkChanged { link, is_cut: false } => drop(self.cut_links.remove(link)),
            TrafficEvent::LinkChanged { link, is_cut: true } => {
                self.cut_links.insert(*link);
                self.lose_in_flight(recorder, LossReason::Cut, |other| other == *link);
            }
        }
    }

    fn begin_exchange(&mut self, id: ExchangeId, link: (usize, usize), request: Index, is_duplicate: bool) {
        self.exchanges.insert(id, Exchange { link, request, reply: None, is_written: false, is_duplicate });
        self.open.insert(id, None);
    }

    /// Why a message that is sent on this link now cannot arrive.
    fn loss_reason(&self, recorder: &Recorder, link: (usize, usize)) -> Option<LossReason> {
        if self.cut_links.contains(&link) {
            Some(LossReason::Cut)
        } else {
            (!recorder.is_up(link.1)).then_some(LossReason::Down)
        }
    }

    fn handle_write(&mut self, recorder: &mut Recorder, id: StreamId, bytes: &[u8]) {
        let Some(link) = self.streams.get(&id).map(|stream| stream.link) else { return };
        let is_http = id.0.port() == PORT || id.1.port() == PORT;
        let tag = bytes.get(1..5).and_then(|number| number.try_into().ok()).filter(|_| !is_http);
        let request = self.find_request(recorder, link, bytes);
        let message = match request {
            Some((_, message)) => Some(message),
            None => self.record_reply(recorder, (id.1, id.0), tag, bytes),
        };
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.written_bytes += bytes.len();
        stream.unread.extend(message.map(|message| (stream.written_bytes, message, request.is_some())));
        stream.unanswered.extend(request.map(|(exchange, _)| (tag, exchange)));
        if let Some(loss) = stream.broken.or(self.cut_links.contains(&link).then_some(LossReason::Cut)) {
            stream.mark_broken(recorder, loss);
        }
    }

    /// Finds the request that these written bytes contain. A request that the client writes again is a new message.
    fn find_request(
        &mut self,
        recorder: &mut Recorder,
        link: (usize, usize),
        bytes: &[u8],
    ) -> Option<(ExchangeId, Index)> {
        let dispatched = self.open.iter().filter_map(|(id, frame)| Some((*id, frame.as_ref()?)));
        let matching =
            dispatched.filter(|(id, frame)| self.exchanges[id].link == link && contains_request_frame(bytes, frame));
        // A duplicate has the same bytes as its original.
        let id = matching.map(|(id, _)| id).min_by_key(|id| self.exchanges[id].is_written)?;
        let exchange = self.exchanges.get_mut(&id)?;
        if std::mem::replace(&mut exchange.is_written, true) {
            for earlier in exchange.reply.take().into_iter().chain([exchange.request]) {
                mark_lost(recorder, earlier, LossReason::Weather);
            }
            exchange.request = recorder.record_duplicate(exchange.request, link.1);
        }
        Some((id, exchange.request))
    }

    /// Records the reply that these written bytes contain, if they answer a request on the stream `requests`.
    fn record_reply(
        &mut self,
        recorder: &mut Recorder,
        requests: StreamId,
        tag: CorrelationId,
        bytes: &[u8],
    ) -> Option<Index> {
        let frame = reply_frame(bytes, tag.is_some())?;
        let id = self.streams.get_mut(&requests)?.unanswered.remove(&tag)?;
        let exchange = self.exchanges.get_mut(&id).filter(|exchange| !exchange.is_duplicate)?;
        let (requester, responder) = exchange.link;
        let reply = recorder.record_send(responder, requester, frame, Some(exchange.request));
        exchange.reply = Some(reply);
        if !self.open.contains_key(&id) {
            mark_lost(
                recorder,
                reply,
                self.loss_reason(recorder, (responder, requester)).unwrap_or(LossReason::Weather),
            );
        }
        Some(reply)
    }

    fn handle_read(&mut self, recorder: &mut Recorder, at_ms: u64, id: StreamId, count: usize) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.read_bytes += count;
        if stream.read_bytes == stream.written_bytes {
            stream.broken = None;
        }
        let complete = stream.unread.partition_point(|(end, ..)| *end <= stream.read_bytes);
        let complete: Vec<_> = stream.unread.drain(..complete).collect();
        for (_, request, _) in complete.into_iter().filter(|(.., is_request)| *is_request) {
            self.mark_arrived(recorder, at_ms, request);
        }
    }

    fn mark_arrived(&mut self, recorder: &mut Recorder, at_ms: u64, index: Index) {
        let Some(message) = recorder.message(index) else { return };
        // Hosts run one after the other within a step of time, so the receiver's time can be behind the sender's.
        let at_ms = at_ms.max(message.sent_ms);
        let (latest_ms, arrived) = self.arrivals.entry(message.to).or_default();
        if std::mem::replace(latest_ms, at_ms) != at_ms {
            arrived.clear();
        }
        arrived.push(index);
        recorder.set_time(at_ms);
        recorder.record_arrival(index);
    }

    fn finish_exchange(&mut self, recorder: &mut Recorder, at_ms: u64, id: ExchangeId, outcome: &ExchangeOutcome) {
        // A silent loss is followed by a timeout of the same exchange.
        if self.open.remove(&id).is_none() {
            return;
        }
        let Exchange { link, request, reply, .. } = self.exchanges[&id];
        match (outcome, reply) {
            (ExchangeOutcome::Replied { corrupt }, Some(reply)) => {
                recorder.set_corrupt(reply, *corrupt);
                self.mark_arrived(recorder, at_ms, reply);
            }
            (ExchangeOutcome::ReplyRefused(reason), Some(reply)) => {
                self.mark_arrived(recorder, at_ms, reply);
                recorder.record_rejection(reply, reason.name());
            }
            (ExchangeOutcome::Refused(reason), _) => {
                recorder.record_rejection(request, reason.map_or("http_error", Reject::name))
            }
            (ExchangeOutcome::Discarded, _) => mark_lost(recorder, request, LossReason::Discarded),
            (ExchangeOutcome::Disconnected, None) => {
                mark_lost(recorder, request, self.loss_reason(recorder, link).unwrap_or(LossReason::Down));
            }
            (_, Some(reply)) => mark_lost(recorder, reply, LossReason::Weather),
            (_, None) => {
                mark_lost(recorder, request, self.loss_reason(recorder, link).unwrap_or(LossReason::Weather))
            }
        }
    }

    fn node_ended(&mut self, recorder: &mut Recorder, node: usize) {
        self.lose_in_flight(recorder, LossReason::Down, |(_, to)| to == node);
        for (id, _) in self.open.extract_if(.., |id, _| self.exchanges[id].link.0 == node) {
            match self.exchanges[&id] {
                Exchange { reply: Some(reply), .. } => mark_lost(recorder, reply, LossReason::Down),
                Exchange { is_written: false, request, .. } => mark_lost(recorder, request, LossReason::Weather),
                // A request that has left the node can still arrive.
                Exchange { .. } => {}
            }
        }
    }

    /// Marks the messages in flight on some links as lost, including requests that still wait for a connection.
    fn lose_in_flight(
        &mut self,
        recorder: &mut Recorder,
        loss: LossReason,
        is_affected: impl Fn((usize, usize)) -> bool,
    ) {
        for stream in self.streams.values_mut().filter(|stream| is_affected(stream.link)) {
            if loss == LossReason::Down || stream.read_bytes < stream.written_bytes {
                stream.mark_broken(recorder, loss);
            }
        }
        let dispatched = self.open.iter().filter(|(_, frame)| frame.is_some()).map(|(id, _)| &self.exchanges[id]);
        for exchange in dispatched.filter(|exchange| is_affected(exchange.link)) {
            mark_lost(recorder, exchange.request, loss);
        }
    }
}

impl Stream {
    fn mark_broken(&mut self, recorder: &mut Recorder, loss: LossReason) {
        self.broken = Some(loss);
        self.unread.iter().for_each(|(_, message, _)| mark_lost(recorder, *message, loss));
    }
}

/// Marks a message as lost, unless it has arrived or was lost for an earlier reason.
fn mark_lost(recorder: &mut Recorder, message: Index, loss: LossReason) {
    if recorder.message(message).is_some_and(|message| message.fate == DeliveryOutcome::UnderWay) {
        recorder.record_loss(message, loss);
    }
}

/// Whether written bytes are a request with this frame. Both transports write a whole message at once.
fn contains_request_frame(bytes: &[u8], frame: &[u8]) -> bool {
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
