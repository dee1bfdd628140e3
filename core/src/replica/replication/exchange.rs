//! Runs gossip rounds, in which two nodes each send the data that the other lacks. The peer's data is merged and made
//! durable before this node responds.

use super::parts::{DeferredEffect, Freshness, OpenedFrame, RejectedFrame};
use crate::crdt::{Incarnation, NodeId};
use crate::envelope::{Packet, Purpose};
use crate::fault::Reject;
use crate::gossip::{AbortedTransfer, IncomingMessage, LocalState, Peer, PeerDigests, SentSummary};
use crate::replica::readiness::parts::{RoundFailure, WaitEvent};
use crate::replica::{CallId, Destination, Effect, Endpoint, ExchangeId, Fact, Replica};
use crate::time::{Tick, Wall};
use crate::wire::message::{self, Body, FrameRefusal, Message, Nonce};
use crate::wire::presentation;

/// A larger request may take seconds on a slow link, so its delay does not indicate a loss.
const BULK_REQUEST_BYTES: usize = 8 << 10;
/// A message with this many expiring entries belongs to a larger transfer, and not to the peer's current traffic.
const BULK_ENTRIES: usize = 64;

impl Replica {
    /// Handles a frame from a peer: a round, a request for wrapping keys, or the claim of a code.
    pub(in crate::replica) fn on_frame(&mut self, call: CallId, bytes: &[u8]) {
        // An incarnation takes part in gossip only once its number is durable.
        if !self.speaks() {
            self.out.push(Effect::Reply { call, outcome: Err(Reject::Unavailable) });
            return;
        }
        // Apply backpressure before spending time on the signature and the decryption.
        if self.journal.is_full() {
            return self
                .refuse_frame(call, &RejectedFrame { from: None, reason: Reject::Busy, verified_nonce: None });
        }
        if presentation::is_presentation(bytes) {
            return self.on_presentation(call, bytes);
        }
        let purposes = [Purpose::Sync, Purpose::WrappingKey, Purpose::Claim];
        let opened = match self.open_frame(bytes, &purposes, Freshness::Timestamp) {
            Ok(opened) => opened,
            // An expelled node receives the signed proof of its expulsion, so that it stops serving.
            Err(rejected) if rejected.reason == Reject::UnknownSender && self.answer_former_member(call, bytes) => {
                return self.count_rejected_frame(&rejected);
            }
            Err(rejected) => return self.refuse_frame(call, &rejected),
        };
        self.count_received_frame(opened.from, bytes.len());
        let OpenedFrame { from, packet } = opened;
        if packet.purpose != Purpose::Sync && self.recovery.is_verifying_members() {
            return self.out.push(Effect::Reply { call, outcome: Err(Reject::Unavailable) });
        }
        if packet.purpose == Purpose::Claim {
            return self.respond_to_claim(call, from, &packet);
        }
        let max_requests = self.journal.head().config.gossip.thresholds.peer_requests;
        if self.gossip.peers.get(&from).is_some_and(|peer| peer.has_pending_requests(max_requests)) {
            // One peer must not use up the capacity that the others need.
            return self
                .refuse_frame(call, &RejectedFrame { from: Some(from), reason: Reject::Busy, verified_nonce: None });
        }
        if packet.purpose == Purpose::WrappingKey {
            return self.on_wrapping_key_request(call, from, &packet);
        }
        self.on_round_request(call, from, &packet);
    }

    /// Handles the first half of a round that a peer has opened.
    fn on_round_request(&mut self, call: CallId, from: NodeId, packet: &Packet) {
        let nonce = packet.nonce;
        let result = match message::decode(&packet.body) {
            Ok(Body::Message(message)) if self.journal.is_stalled() => {
                return self.reject_round_while_stalled(call, from, Incarnation(packet.incarnation), *message);
            }
            Ok(Body::Message(message)) if message.is_membership_only || self.recovery.is_verifying_members() => {
                return self.reply_with_membership(call, from, nonce, *message);
            }
            Ok(Body::Message(message)) => self.process_round(from, Incarnation(packet.incarnation), *message),
            // A refusal is valid only as a reply.
            Ok(Body::Refusal(_)) => Err(Reject::Mismatched),
            Err(reason) => Err(reason),
        };
        match result {
            Ok(comparison) => {
                if let Some(peer) = self.gossip.peers.get_mut(&from) {
                    peer.record_request();
                    peer.record_link_request(&self.journal.durable().config.gossip, self.clock.tick());
                }
                // The reply acknowledges the peer's data, so it waits until that data is durable.
                self.journal.defer(DeferredEffect::RoundReply { call, peer: from, nonce, comparison });
                self.update_readiness();
            }
            Err(reason) => {
                self.refuse_frame(call, &RejectedFrame { from: Some(from), reason, verified_nonce: Some(nonce) })
            }
        }
    }

    /// Handles a peer's reply.
    pub(in crate::replica) fn on_reply(&mut self, exchange: ExchangeId, bytes: &[u8]) {
        if self.wrapping.is_key_fetch(exchange) {
            return self.on_wrapping_key_reply(exchange, bytes);
        }
        if self.presentations.take_sent(exchange).is_some() || self.end_claim_attempt(exchange, Some(bytes)) {
            return;
        }
        let Some((peer, nonce, sent)) = self.gossip.record_reply(exchange) else {
            return; // The reply arrived after its round had timed out.
        };
        if let Err(rejected) = self.process_reply(exchange, peer, nonce, sent, bytes) {
            self.count_rejected_frame(&rejected);
            if rejected.reason == Reject::Version {
                self.on_round_failed(peer, Some(Reject::Version), true);
                return self.update_readiness();
            }
            self.on_round_failed(peer, None, true);
            if let Some(peer) = self.gossip.peers.get_mut(&peer) {
                peer.record_useless_reply();
            }
        }
    }

    fn process_reply(
        &mut self,
        exchange: ExchangeId,
        peer: NodeId,
        nonce: Nonce,
        sent: Tick,
        bytes: &[u8],
    ) -> Result<(), RejectedFrame> {
        let OpenedFrame { from, packet } = self.open_frame(bytes, &[Purpose::SyncReply], Freshness::EchoedNonce)?;
        let proven = |reason| RejectedFrame { from: Some(from), reason, verified_nonce: Some(packet.nonce) };
        let body = message::decode(&packet.body).map_err(proven)?;
        let answers = match &body {
            Body::Message(message) => message.answers,
            Body::Refusal(refusal) => Some(refusal.answers),
        };
        // The echoed nonce binds the reply to this request, so that an earlier reply cannot be replayed.
        if from != peer || answers != Some(nonce) {
            return Err(RejectedFrame { from: Some(from), reason: Reject::Mismatched, verified_nonce: None });
        }
        self.count_received_frame(peer, bytes.len());
        self.record_clock_offset(peer, packet.sent);
        let has_clock_drift = self.exceeds_clock_drift(packet.sent, sent);
        let message = match body {
            Body::Refusal(refusal) => {
                self.on_refusal(peer, has_clock_drift, refusal);
                return Ok(());
            }
            Body::Message(message) => *message,
        };
        self.gossip.peers.entry(peer).and_modify(|peer| peer.record_link_reply(message.link_status));
        if has_clock_drift {
            // The peer accepted the request, so one of the clocks has jumped since.
            let now = self.clock.tick();
            self.gossip.peers.entry(peer).and_modify(|peer| peer.vote_against_clock(false, now));
            return Err(proven(Reject::ClockDrift));
        }
        if self.journal.is_stalled() {
            self.abandon_round_while_stalled(peer, Incarnation(packet.incarnation), message);
            return Ok(());
        }
        let was_asked = self.presentations.is_asking(peer);
        if message.is_membership_only || self.recovery.is_verifying_members() || was_asked {
            let now = self.clock.tick();
            if self.needs_clock_confirmation_from(peer) {
                self.gossip.peers.entry(peer).and_modify(|peer| peer.record_contact(now));
            }
            self.gossip.complete_round(peer, exchange, now);
            if was_asked {
                self.presentations.stop_awaiting(peer);
                // This round took the place of an ordinary one.
                self.gossip.peers.entry(peer).and_modify(|peer| peer.urgent = true);
            }
            if !was_asked {
                self.record_failure_for_catch_up(peer, Some(exchange), RoundFailure::Rejected);
            }
            self.record_round_success(peer);
            self.merge_membership(peer, message);
            return Ok(());
        }
        let comparison = self.process_round(peer, Incarnation(packet.incarnation), message).map_err(proven)?;
        self.record_merge_for_catch_up(peer, exchange);
        self.journal.defer(DeferredEffect::RoundEnd { peer, exchange, comparison });
        self.update_readiness();
        Ok(())
    }

    /// Returns true if the sender's clock differs too much from ours. The reply must have been made between our request
    /// and now.
    fn exceeds_clock_drift(&self, replied_at: Wall, requested_at: Tick) -> bool {
        let budget = self.journal.durable().config.gossip.max_clock_drift;
        let earliest = self.clock.wall().before(self.clock.tick().since(requested_at)).before(budget);
        replied_at < earliest || replied_at > self.clock.wall().after(budget)
    }

    pub(in crate::replica) fn on_exchange_failed(
        &mut self,
        exchange: ExchangeId,
        status: Option<u16>,
        reason: Option<Reject>,
    ) {
        if self.wrapping.is_key_fetch(exchange) {
            self.abort_wrapping_fetch(exchange);
        } else if let Some(peer) = self.gossip.in_flight(exchange) {
            // A server error without a reason comes from a proxy that cannot reach the peer.
            let has_response = reason.is_some() || status.is_some_and(|status| status < 500);
            self.on_round_failed(peer, reason, has_response);
            if !has_response {
                self.gossip.start_probing(peer);
            }
            if reason == Some(Reject::UnknownSender) {
                self.present_to_peer(peer);
            }
            self.update_readiness();
        } else if let Some(request) = self.presentations.take_sent(exchange) {
            self.on_request_refused(request, reason);
        } else {
            self.end_claim_attempt(exchange, None);
        }
    }

    fn on_round_failed(&mut self, peer: NodeId, reason: Option<Reject>, has_response: bool) {
        let exchange = self.gossip.peers.get(&peer).and_then(Peer::open_exchange);
        let config = self.journal.durable().config.clone();
        self.gossip.fail_round(peer, &config.gossip, self.clock.tick());
        self.note(Fact::RoundFailed { with: peer, reason });
        self.record_round_failure(peer, reason);
        self.presentations.record_failure(peer, reason);
        if reason == Some(Reject::Unavailable) {
            // A node that verifies a restored list of members rejects all rounds until it has reached this node.
            self.gossip.peers.entry(peer).and_modify(Peer::repeat_address);
        }

        let failure = match reason {
            Some(Reject::Busy | Reject::Replayed) => RoundFailure::Transient,
            // A peer of another version will not reply before it restarts, so it counts as unreachable.
            Some(Reject::Version) => RoundFailure::NoResponse,
            _ if has_response => RoundFailure::Rejected,
            _ => RoundFailure::NoResponse,
        };
        self.record_failure_for_catch_up(peer, exchange, failure);
        if reason == Some(Reject::Replayed) {
            self.retry_awaited_peer(peer);
        }

        if reason == Some(Reject::Replayed) && self.questions.has_lookup_awaiting(peer) {
            // A copy of the request arrived first. The peer is running, so it is asked again.
            let now = self.clock.tick();
            self.gossip.peers.entry(peer).and_modify(|peer| peer.schedule_urgent_round(true, now));
        } else {
            self.questions.note_round_failed(peer, self.awaits_changes_of(peer));
        }
    }

    /// Processes one half of a round. All of it is checked before any of it is merged. The next message to the peer waits
    /// until the merged data is durable.
    fn process_round(
        &mut self,
        from: NodeId,
        incarnation: Incarnation,
        message: Message,
    ) -> Result<PeerDigests, Reject> {
        let own = self.journal.durable().identity.incarnation;
        let records = self.verify_records(&message.records)?;
        let peer = self.gossip.peers.get_mut(&from).ok_or(Reject::NotAdmitted)?;
        let is_reply = message.answers.is_some();
        let is_backlog = message.has_more_arrivals || message.arrivals.len() >= BULK_ENTRIES;
        let staged_parts = peer.staged_parts();
        let incoming = IncomingMessage { incarnation, own, message, now: self.clock.tick() };
        let received = peer.receive_with(incoming, &self.journal.head().config.gossip.thresholds);
        // A peer behind a one-way link can send any number of first parts.
        if peer.staged_parts() > staged_parts.max(1) {
            self.record_part_for_catch_up(from);
        }
        self.log_aborted_delta(from);
        let received = received?;
        let complete = received.complete.map(|complete| self.verify_delta(complete, &records)).transpose()?;
        if let Some(None) = complete {
            self.note(Fact::DeltaDeferred { from });
        }
        self.merge_records(from, records);
        received.audit_entries.iter().for_each(|(at, line)| self.journal.copy_audit_entry(*at, line));

        let entry_count = received.arrivals.len();
        let cursor = self.journal.head().entries.arrivals_end();
        self.merge_entries(from, received.arrivals);
        // A backlog begins with entries that this node has. But requests over a one-way link only repeat each other.
        if is_backlog && (is_reply || self.journal.head().entries.arrivals_end() > cursor) {
            self.record_for_catch_up(from, WaitEvent::Entries(entry_count));
        }

        if let Some(complete) = complete.flatten() {
            self.merge_delta(from, complete)?;
            if self.recovery.awaiting_confirmation_since().is_some() {
                self.record_imports();
            }
        }
        Ok(received.after)
    }

    /// Reports a delta that was given up before it was complete.
    pub(in crate::replica) fn log_aborted_delta(&mut self, from: NodeId) {
        let aborted = self.gossip.peers.get_mut(&from).and_then(|peer| peer.take_aborted_transfer());
        if let Some(AbortedTransfer { parts, begun }) = aborted {
            self.note(Fact::DeltaAborted {
                from,
                parts,
                after_ms: self.clock.tick().since(begun).as_millis() as u64,
            });
        }
    }

    /// Handles a signed refusal from a peer.
    fn on_refusal(&mut self, from: NodeId, has_clock_drift: bool, refusal: FrameRefusal) {
        self.on_round_failed(from, Some(refusal.reason), true);
        // Only a reply can prove that the clocks differ: a request may have been delayed on its way.
        match (self.gossip.peers.get_mut(&from), self.clock.tick()) {
            (Some(peer), now) if has_clock_drift || refusal.reason == Reject::ClockDrift => {
                peer.vote_against_clock(!refusal.is_clock_unproven, now);
            }
            // The peer's clock was fast, and it accepts requests again once its correction is confirmed.
            (Some(peer), now) if refusal.reason == Reject::Stale => {
                peer.record_contact(now);
                peer.urgent = true;
            }
            _ => {}
        }
        if let (Reject::Superseded, Some((raw, signature))) = (refusal.reason, refusal.record) {
            self.check_superseding_record(from, &raw, signature);
        }
        if refusal.reason == Reject::Superseded && !self.journal.is_stalled() {
            self.retry_incarnation();
        }
        self.update_readiness();
    }

    /// Replies to a peer's half of a round, which is merged and durable now.
    pub(in crate::replica) fn send_round_reply(
        &mut self,
        call: CallId,
        node: NodeId,
        nonce: Nonce,
        comparison: &PeerDigests,
    ) {
        if let Some(peer) = self.gossip.peers.get_mut(&node) {
            peer.record_response();
        }
        let reply = self.with_local_state(|replica, local| {
            let peer = replica.gossip.peers.get_mut(&node)?;
            let request = peer.compare_message(local, comparison);
            let (message, sent) = peer.compose(local);
            peer.assume_delivered(local, sent);
            let link_status = peer.outbound_status();
            replica.record_for_catch_up(node, WaitEvent::Request(&request));
            replica.retry_awaited_peer(node);
            let wants_pause = replica.gossip.should_pause_delta(node, local.view, local.now);
            Some(Message {
                answers: Some(nonce),
                wants_pause,
                link_status,
                is_absent: replica.withholds_confirmation(node),
                ..message
            })
        });
        self.on_digests_compared(node);
        if self.questions.awaits_acks() {
            // The peer confirms the data in this reply only in its next message, so a round with it is opened soon.
            self.gossip.push_within(self.journal.durable().config.gossip.debounce, self.clock.tick());
        }
        let frame = reply.and_then(|message| self.encrypt_message(node, Purpose::SyncReply, &message));
        let frame = frame.map(|(frame, _)| frame);
        match &frame {
            Some(frame) => self.count_sent_frame(node, frame.len()),
            None => _ = self.gossip.peers.entry(node).and_modify(Peer::record_unsendable_message),
        }
        self.out.push(Effect::Reply { call, outcome: frame.ok_or(Reject::NotAdmitted) });
    }

    /// Ends a round that this replica opened, after the reply is merged and durable. If something is left to send, another
    /// round follows.
    pub(in crate::replica) fn end_round(&mut self, node: NodeId, exchange: ExchangeId, comparison: &PeerDigests) {
        let Some(flight) = self.gossip.complete_round(node, exchange, self.clock.tick()) else {
            return;
        };
        self.gossip.stats.last_round_at = Some(self.clock.wall());
        self.record_round_success(node);
        // In a large cluster, authors cannot push their changes to all nodes, so every node passes on what it learned. And
        // recovered keys sign only once a peer has agreed on all records.
        let eager = self.gossip.must_relay() || !self.signing.may_sign();
        let is_complete = self.with_local_state(|replica, local| {
            let peer = replica.gossip.peers.get_mut(&node)?;
            let reply = peer.compare_message(local, comparison);
            peer.urgent |= peer.needs_another_round(&flight, local.view, local.record_digest, eager);
            let is_complete = peer.has_sent_all(local.view);
            replica.record_reply_for_catch_up(node, exchange, reply);
            Some(is_complete)
        });
        self.on_digests_compared(node);
        if is_complete == Some(true) {
            // A round that was opened just before an entry lookup, in the same millisecond, did not set `resync`.
            let lookup = self.gossip.peers.get(&node).and_then(Peer::resync_due_since);
            let sent = lookup.map_or(flight.sent, |since| flight.sent.min(Tick(since.0.saturating_sub(1))));
            self.questions.record_peer_synced(node, sent);
        }
        self.update_readiness();
    }

    fn on_digests_compared(&mut self, node: NodeId) {
        let diverged = self.gossip.peers.get(&node).is_some_and(Peer::has_diverged);
        if diverged && self.gossip.stats.alarms.insert(node) {
            self.gossip.stats.divergences += 1;
            self.note(Fact::Diverged { with: node });
        } else if !diverged {
            self.gossip.stats.alarms.remove(&node);
        }
        let awaited = self.gossip.peers.get(&node).zip(self.recovery.awaiting_confirmation_since());
        if awaited.is_some_and(|(peer, since)| peer.has_confirmed(since)) {
            self.upkeep.schedule(self.clock.tick());
        }
        self.send_replicated_responses();
    }

    /// Opens the rounds that are due.
    pub(in crate::replica) fn open_due_rounds(&mut self) {
        if !self.speaks() || self.gossip.is_idle(self.clock.tick()) {
            return;
        }
        for node in self.gossip.timed_out_peers(self.clock.tick()) {
            self.on_round_failed(node, None, false);
            self.gossip.start_probing(node);
        }
        let view = self.journal.durable().clone();
        let awaited = self.questions.awaits_acks();
        for node in self.gossip.due_peers(&view, self.journal.record_digest(), awaited, self.clock.tick()) {
            self.open_round(node);
        }
    }

    fn open_round(&mut self, node: NodeId) {
        if !self.journal.durable().pinned.contains_key(&node) {
            return; // The peer's pin is not durable yet. No request is sent, so no round has failed.
        }
        let is_membership_only = self.presentations.begin_asking(node)
            || self.recovery.is_verifying_members()
            || self.needs_clock_confirmation_from(node);
        let half = match is_membership_only {
            true => Some((self.membership_message(None), SentSummary::default())),
            false => self
                .with_local_state(|replica, local| Some(replica.gossip.peers.get_mut(&node)?.compose_request(local))),
        };
        let Some((message, mut sent_summary)) = half else {
            return;
        };
        let durable = self.journal.durable().clone();
        let sealed = self.seal_request(node, message);
        let Some(((frame, nonce), to)) = sealed.zip(self.destination(node)) else {
            self.gossip.peers.entry(node).and_modify(Peer::record_unsendable_message);
            return self.on_round_failed(node, None, false);
        };
        sent_summary.is_bulk |= frame.len() > BULK_REQUEST_BYTES;
        let exchange = self.gossip.start_round(node, sent_summary, nonce, &durable, self.clock.tick());
        self.count_sent_frame(node, frame.len());
        self.out.push(Effect::Send { exchange, to, endpoint: Endpoint::Sync, frame });
    }

    /// Completes and encrypts the request of a round.
    pub(in crate::replica) fn seal_request(&self, node: NodeId, message: Message) -> Option<(Vec<u8>, Nonce)> {
        let wants_pause = self.gossip.should_pause_delta(node, self.journal.durable(), self.clock.tick());
        let message = Message { wants_pause, is_absent: self.withholds_confirmation(node), ..message };
        self.encrypt_message(node, Purpose::Sync, &message)
    }

    pub(in crate::replica) fn destination(&self, node: NodeId) -> Option<Destination> {
        Some(Destination { node, address: self.gossip.peers.get(&node)?.address.clone() })
    }

    pub(in crate::replica) fn encrypt_message(
        &self,
        to: NodeId,
        purpose: Purpose,
        message: &Message,
    ) -> Option<(Vec<u8>, Nonce)> {
        self.seal_frame(to, purpose, message::encode_compressed_message(message))
    }

    /// Calls `act` with the durable state, as rounds describe it.
    pub(in crate::replica) fn with_local_state<T>(
        &mut self,
        act: impl FnOnce(&mut Replica, &LocalState<'_>) -> Option<T>,
    ) -> Option<T> {
        let view = self.journal.durable().clone();
        let marks = self.journal.marks();
        let local = LocalState {
            number: self.journal.view_number(),
            record_digest: self.journal.record_digest(),
            expiring: self.journal.expiring_digest(),
            kinds: view.entry_kinds(),
            marks: &marks,
            alarmed: !self.gossip.stats.alarms.is_empty(),
            awaits_confirmation: self.recovery.awaiting_confirmation_since().is_some()
                || self.is_stale_after_downtime(),
            now: self.clock.tick(),
            view: &view,
        };
        act(self, &local)
    }

    pub(in crate::replica) fn count_received_frame(&mut self, from: NodeId, bytes: usize) {
        if let Some(peer) = self.gossip.peers.get_mut(&from) {
            peer.stats.frames_in += 1;
            peer.stats.bytes_in += bytes as u64;
            peer.stats.last_exchange = Some(self.clock.wall());
        }
    }

    pub(in crate::replica) fn count_sent_frame(&mut self, to: NodeId, bytes: usize) {
        if let Some(peer) = self.gossip.peers.get_mut(&to) {
            peer.stats.frames_out += 1;
            peer.stats.bytes_out += bytes as u64;
        }
    }
}
