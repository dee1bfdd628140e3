//! The simulated network. The fault profile determines whether a message is delayed, duplicated, corrupted or lost.

use symbolon_core::admission::is_wrong_responder;
use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Destination, Event, ExchangeId};
use symbolon_core::time::Wall;

use super::event_loop::{CoreWorld, ReplyTo, WorldEvent};
use crate::checks::availability::serving::DeliveredReply;
use crate::history::{FrameDecoder, Index, LossReason, MAX_ENTRIES};
use crate::modes::message_faults::MessageFaults;
use crate::modes::message_sampler::{MessageKind, Transmission};
use crate::observation::{Observation, frame_hash};
use crate::plan::AnchorEvent;
use crate::workload::PeerExchange;

const LINK_RNG_STREAM: u64 = 300;
/// The number of old frames that are kept for replays.
const MAX_CAPTURED_FRAMES: usize = 48;

impl CoreWorld<'_> {
    /// Samples the delay and the faults of a message that is sent now. Also returns the cause of the loss, if any.
    fn sample_faults(
        &mut self,
        from: usize,
        to: usize,
        bytes: usize,
        kind: MessageKind,
    ) -> (MessageFaults, Option<LossReason>) {
        let message = Transmission { link: (from, to), kind, bytes, at_ms: self.at_ms };
        let hosts = &self.run.conditions.hosts;
        let rng = self.run.chance.at(LINK_RNG_STREAM);
        let mut faults = self.sampler.sample(message, &self.run.plan.faults, hosts, self.run.healed, rng);

        let is_blocked = hosts[to].blocks_inbound && matches!(kind, MessageKind::Request);
        let is_cut = is_blocked || self.cut.has_fault((from, to));
        if is_blocked {
            let delivers_replies = !self.cut.has_fault((from, to)) && !self.clogged.has_fault((from, to));
            self.run.serving.one_way_links.record_blocked_request((from, to), delivers_replies, self.at_ms);
        }

        faults.silent |= hosts[to].is_silent && is_cut;
        self.apply_targeted_fault(from, to, &mut faults);
        self.sampler.take_faulty_messages().into_iter().for_each(|message| self.run.record_faulty_message(message));
        let loss = if is_cut { Some(LossReason::Cut) } else { faults.lost.then_some(LossReason::Weather) };
        (faults, loss)
    }

    /// The index of the node that has this destination's address now, whatever its ID.
    pub(super) fn resolve_destination(&self, to: &Destination) -> Option<usize> {
        self.nodes.iter().position(|node| node.config.address == *to.address)
    }

    /// The node that currently receives the sender's requests to this peer in its place.
    fn address_fallback(&self, from: usize, peer: usize) -> Option<usize> {
        let fallback = self.run.conditions.hosts[peer].address_fallback?;
        (self.nodes[peer].replica.is_none() || self.cut.has_fault((from, peer))).then_some(fallback)
    }

    /// Sends a request to an address that no node has. It fails as if the intended receiver were down.
    pub(super) fn send_to_unused_address(
        &mut self,
        from: usize,
        to: &Destination,
        exchange: ExchangeId,
        frame: &[u8],
    ) {
        let Some(peer) = self.nodes.iter().position(|node| node.keys.node() == to.node) else { return };
        self.report_former_address(from, peer, to);

        self.nodes[from].requests_sent += 1;
        let (message, _) = self.register_send(from, peer, frame);
        self.with_recorder(|recorder| recorder.record_loss(message, LossReason::Down));

        let (faults, _) = self.sample_faults(from, peer, frame.len(), MessageKind::Request);
        if faults.silent || self.run.conditions.hosts[peer].is_silent {
            return;
        }
        let to = ReplyTo {
            node: from,
            incarnation: self.nodes[from].incarnation,
            exchange,
            from: peer,
            intended: peer,
            requested_ms: self.at_ms,
            is_cut_silent: false,
            message,
        };
        self.schedule(
            self.at_ms + faults.span_ms,
            WorldEvent::Reply { to, outcome: Err(None), message: MAX_ENTRIES },
        );
    }

    fn report_former_address(&mut self, from: usize, peer: usize, used: &Destination) {
        let Some(view) = self.nodes[from].view.clone() else { return };
        let config = self.nodes[peer].config.clone();
        let observation =
            Observation::Misaddressed { view: &view, peer: used.node, used: &used.address, current: &config.address };
        self.observe(from, &observation);
    }

    pub(super) fn send(&mut self, from: usize, to: usize, exchange: ExchangeId, mut frame: Vec<u8>) {
        self.nodes[from].requests_sent += 1;
        self.run.anchors.record(from, AnchorEvent::Request);
        let (message, name) = self.register_send(from, to, &frame);
        let (incarnation, requested_ms) = (self.nodes[from].incarnation, self.at_ms);
        let (faults, loss) = self.sample_faults(from, to, frame.len(), MessageKind::Request);
        let loss = self.abandoned.discards_request((from, to), self.at_ms).then_some(LossReason::Discarded).or(loss);
        let is_cut_silent = faults.silent || self.run.conditions.hosts[to].is_silent;
        let reply_to = ReplyTo {
            node: from,
            incarnation,
            exchange,
            from: to,
            intended: to,
            requested_ms,
            is_cut_silent,
            message,
        };
        let at_ms = self.at_ms + faults.span_ms;
        if let Some(fallback) = self.address_fallback(from, to) {
            // The history shows the message as lost, because its intended receiver never gets it.
            self.with_recorder(|recorder| recorder.record_loss(message, loss.unwrap_or(LossReason::Down)));
            let reply_to = Some(ReplyTo { from: fallback, ..reply_to });
            let request = WorldEvent::Request {
                from,
                to: fallback,
                bytes: frame,
                name: Some(name),
                reply_to,
                message: MAX_ENTRIES,
            };
            return self.schedule(at_ms, request);
        }
        if let Some(loss) = loss {
            self.with_recorder(|recorder| recorder.record_loss(message, loss));
            if !faults.silent {
                self.schedule(at_ms, WorldEvent::Reply { to: reply_to, outcome: Err(None), message: MAX_ENTRIES });
            }
            return;
        }
        if let Some(late_ms) = faults.twice_ms {
            let late_ms = at_ms + late_ms;
            let bytes = frame.clone();
            let message = self.record_duplicate(message, to);
            self.schedule(
                late_ms,
                WorldEvent::Request { from, to, bytes, name: Some(name), reply_to: None, message },
            );
        }
        let corrupted = faults.apply_corruption(&mut frame);
        if corrupted {
            self.with_recorder(|recorder| recorder.record_corruption(message));
        }
        let (bytes, name, reply_to) = (frame, (!corrupted).then_some(name), Some(reply_to));
        self.schedule(at_ms, WorldEvent::Request { from, to, bytes, name, reply_to, message });
    }

    fn register_send(&mut self, from: usize, to: usize, frame: &[u8]) -> (Index, u64) {
        let wall = self.nodes[from].now(self.at_ms).wall;
        self.register_send_at(from, to, frame, wall)
    }

    /// Records a frame that leaves with this time of sending. Returns its index in the history, and its hash.
    pub(super) fn register_send_at(&mut self, from: usize, to: usize, frame: &[u8], wall: Wall) -> (Index, u64) {
        let message = self.record_sent(from, to, frame, None);
        self.trace.record_frame(self.at_ms, from, frame);
        self.observe(from, &Observation::Sent(frame));
        let name = frame_hash(frame);
        self.observe(from, &Observation::Requested { name, wall });
        self.capture_frame(to, frame, message);
        (message, name)
    }

    /// Keeps a frame for replays, if the plan has any. It reuses the memory of the oldest one.
    fn capture_frame(&mut self, to: usize, frame: &[u8], message: Index) {
        if !self.captures_frames {
            return;
        }
        let oldest = if self.captured.len() == MAX_CAPTURED_FRAMES { self.captured.pop_front() } else { None };
        if !self.run.healed {
            let mut bytes = oldest.map(|(_, bytes, _)| bytes).unwrap_or_default();
            bytes.clear();
            bytes.extend_from_slice(frame);
            self.captured.push_back((to, bytes, message));
        }
    }

    pub(super) fn deliver_request(
        &mut self,
        from: usize,
        to: usize,
        (bytes, name): (Vec<u8>, Option<u64>),
        reply_to: Option<ReplyTo>,
        message: Index,
    ) {
        if self.clogged.has_fault((from, to)) {
            return self.delayed.push(((from, to), WorldEvent::Request { from, to, bytes, name, reply_to, message }));
        }
        let down = self.nodes[to].replica.is_none();
        if down || self.cut.has_fault((from, to)) {
            self.with_recorder(|recorder| {
                recorder.record_loss(message, if down { LossReason::Down } else { LossReason::Cut })
            });
            if let Some(reply_to) = reply_to
                && !self.run.conditions.hosts[to].is_silent
                && !(reply_to.is_cut_silent && self.cut.has_fault((from, to)))
            {
                self.schedule(
                    self.at_ms + 1,
                    WorldEvent::Reply { to: reply_to, outcome: Err(None), message: MAX_ENTRIES },
                );
            }
            return;
        }
        self.run.counts.delivered += 1;
        self.with_recorder(|recorder| recorder.record_arrival(message));
        self.run.anchors.observe_frame(from, to, &bytes, || self.frame_decoder(to));
        let call = self.next_call_id();
        self.open.insert(call, reply_to.map(|to| (to, bytes.clone())));
        self.handle_with_hash(to, Event::Frame { call, bytes }, name);
    }

    fn record_acknowledgement(&self, to: ReplyTo, request: &[u8], reply: &[u8]) {
        let ReplyTo { node: sender, from: receiver, requested_ms, .. } = to;
        let exchange = PeerExchange { sender, receiver, request, reply, requested_ms, replied_ms: self.at_ms };
        self.run.names.workload.record_exchange(&exchange, &self.run.conditions, || self.frame_decoder(receiver));
    }

    fn frame_decoder(&self, node: usize) -> FrameDecoder {
        let host = &self.nodes[node];
        FrameDecoder::new(host.envelope.clone(), &host.crypto, self.nodes.iter().map(|node| &node.keys))
    }

    pub(super) fn send_reply(&mut self, node: usize, call: CallId, outcome: Result<Vec<u8>, Reject>) {
        if let Ok(frame) = &outcome {
            self.trace.record_frame(self.at_ms, node, frame);
            self.observe(node, &Observation::Sent(frame));
        }
        let Some(Some((to, request))) = self.open.remove(&call) else {
            return;
        };
        if let Ok(reply) = &outcome {
            self.record_acknowledgement(to, &request, reply);
        }
        let message = match &outcome {
            Ok(frame) => self.record_sent(node, to.node, frame, Some(to.message)),
            Err(_) => MAX_ENTRIES,
        };
        self.run.anchors.record(node, AnchorEvent::Reply);
        let bytes = outcome.as_ref().map_or(0, Vec::len);
        let (faults, loss) = self.sample_faults(node, to.node, bytes, MessageKind::Reply);
        let at_ms = self.at_ms + faults.span_ms;
        if let Some(loss) = loss {
            self.with_recorder(|recorder| recorder.record_loss(message, loss));
        }
        let outcome = match outcome {
            _ if loss.is_some() && faults.silent => return,
            _ if loss.is_some() => Err(None),
            Ok(mut frame) => {
                if faults.apply_corruption(&mut frame) {
                    self.with_recorder(|recorder| recorder.record_corruption(message));
                }
                Ok(frame)
            }
            Err(_) if is_wrong_responder(self.nodes[to.intended].keys.node(), Some(self.nodes[node].keys.node())) => {
                Err(None)
            }
            Err(reject) => Err(Some(reject)),
        };
        self.schedule(at_ms, WorldEvent::Reply { to, outcome, message });
    }

    pub(super) fn deliver_reply(&mut self, to: ReplyTo, outcome: Result<Vec<u8>, Option<Reject>>, message: Index) {
        if self.nodes[to.node].incarnation != to.incarnation {
            return self.with_recorder(|recorder| recorder.record_loss(message, LossReason::Down));
        }
        if self.clogged.has_fault((to.from, to.node)) {
            return self.delayed.push(((to.from, to.node), WorldEvent::Reply { to, outcome, message }));
        }
        let exchange = to.exchange;
        let lost = self.cut.has_fault((to.from, to.node));
        match &outcome {
            Ok(_) if lost => self.with_recorder(|recorder| recorder.record_loss(message, LossReason::Cut)),
            Ok(_) => self.with_recorder(|recorder| recorder.record_arrival(message)),
            Err(_) => {}
        }
        match outcome {
            Ok(_) | Err(Some(_)) if lost && to.is_cut_silent => {}
            Ok(bytes) if !lost => {
                self.abandoned.record_contact(to.node, to.from);
                self.run.anchors.observe_frame(to.from, to.node, &bytes, || self.frame_decoder(to.node));
                self.run.counts.delivered += 1;
                let ReplyTo { node, from: peer, requested_ms, .. } = to;
                let (at_ms, host) = (self.at_ms, &self.nodes[node]);
                let reply =
                    DeliveredReply { node, peer, requested_ms, at_ms, wall: host.now(at_ms).wall, frame: &bytes };
                let keys = self.nodes.iter().map(|node| &node.keys);
                self.run.record_reply(reply, || FrameDecoder::new(host.envelope.clone(), &host.crypto, keys));
                self.handle_event(to.node, Event::Returned { exchange, bytes });
            }
            Ok(_) | Err(None) => {
                self.run.serving.record_failed_exchange(self.at_ms, to.node, to.from);
                self.handle_event(to.node, Event::Failed { exchange, status: None, reason: None });
            }
            Err(Some(reject)) => {
                self.run.serving.record_failed_exchange(self.at_ms, to.node, to.from);
                let (status, reason) = (Some(reject.status()), Some(reject));
                self.handle_event(to.node, Event::Failed { exchange, status, reason });
            }
        }
    }

    /// Releases, in order, the messages that waited on links which are no longer clogged.
    pub(super) fn release_delayed(&mut self) {
        for (link, event) in std::mem::take(&mut self.delayed) {
            if self.clogged.has_fault(link) {
                self.delayed.push((link, event));
            } else {
                self.schedule(self.at_ms + 1, event);
            }
        }
    }
}
