//! Derives from the replies that the network delivered which transfers progress, and which peers dispute a clock.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use symbolon_core::envelope::Purpose;
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_core::wire::message::{self, Body, Message};

use super::{ClusterSample, DETECTION_DELAY_MS, HANDLING_MS, NodeHistory, ServingCheck};
use crate::environment::conditions::{FaultConditions, FaultyMessage, MessageFault};
use crate::history::FrameDecoder;
use crate::observation::{Observation, RecoveryStep};
use crate::plan::Plan;

/// The number of frames that are kept for each node. The refusal of an older request is not counted as a vote.
const MAX_SENT_FRAMES: usize = 64;

/// A reply that has arrived at the node that sent the request.
pub(crate) struct DeliveredReply<'a> {
    pub node: usize,
    pub peer: usize,
    pub requested_ms: u64,
    pub at_ms: u64,
    /// The node's clock on arrival.
    pub wall: Wall,
    pub frame: &'a [u8],
}

/// The replies of one peer to a node that is catching up.
#[derive(Clone, Copy)]
pub(super) struct Transfer {
    /// When the node sent the latest request whose reply was progress.
    pub requested_ms: u64,
    /// The earliest time at which the node may give up for lack of progress.
    pub stalls_at_ms: u64,
    /// The highest index of a delta part so far.
    pub last_part: Option<u32>,
}

/// A peer's reply that was dated far from the node's clock.
#[derive(Clone, Copy)]
struct ClockVote {
    requested_ms: u64,
    at_ms: u64,
    offset_ms: i64,
}

/// The requests that one node has sent, and the replies that it has received.
#[derive(Clone, Default)]
pub(super) struct ReplyHistory {
    /// When the latest reply of each peer arrived, other than a refusal.
    arrived_ms: BTreeMap<usize, u64>,
    /// When each peer last returned a frame of any kind.
    returned_ms: BTreeMap<usize, u64>,
    /// When an exchange with each peer last failed, or returned a frame that is not authentic.
    failed_ms: BTreeMap<usize, u64>,
    votes: BTreeMap<usize, ClockVote>,
    /// The latest frames, with the time at which each was sent.
    sent: VecDeque<(u64, Arc<[u8]>)>,
    /// The hashes of the latest requests.
    requests: VecDeque<u64>,
    /// An operator's `--accept-clock` discards the votes that arrive until this time.
    ignores_votes_until_ms: u64,
    /// After an operator's `symbolon node resume`, a reply that arrives before this time creates no obligation.
    ignores_replies_until_ms: u64,
}

impl ReplyHistory {
    pub(super) fn observe(&mut self, at_ms: u64, observation: &Observation<'_>) {
        match observation {
            Observation::Booted { .. } | Observation::Ended => self.votes.clear(),
            Observation::Sent(frame) => {
                self.sent.truncate(MAX_SENT_FRAMES - 1);
                self.sent.push_front((at_ms, Arc::from(*frame)));
            }
            Observation::Requested { name, .. } => {
                self.requests.truncate(MAX_SENT_FRAMES - 1);
                self.requests.push_front(*name);
            }
            Observation::Recovery(RecoveryStep::AcceptingClock) => {
                self.ignores_votes_until_ms = at_ms + DETECTION_DELAY_MS;
            }
            _ => {}
        }
    }

    pub(super) fn may_have_replied_since(&self, peer: usize, at_ms: u64) -> bool {
        self.arrived_ms.get(&peer).is_some_and(|arrived_ms| *arrived_ms >= at_ms)
    }

    /// Whether the reply's round is certainly still open. A round can have two requests, which share the timeout of the
    /// first, and the failure of one can end it. `returned_ms` is the arrival of the peer's previous frame.
    fn is_in_open_round(
        &self,
        decoder: &FrameDecoder,
        reply: &DeliveredReply<'_>,
        returned_ms: Option<u64>,
        timeout_ms: u64,
    ) -> bool {
        let DeliveredReply { node, peer, requested_ms, at_ms, .. } = *reply;
        let failed_ms = self.failed_ms.get(&peer).copied();
        let earliest_ms = returned_ms.max(failed_ms).unwrap_or(0).max(requested_ms.saturating_sub(timeout_ms));
        let unanswered = self.sent.iter().filter(|(sent_ms, frame)| {
            (earliest_ms..requested_ms).contains(sent_ms)
                && decoder.open(node, peer, frame).is_some_and(|request| request.purpose == Purpose::Sync)
        });
        let began_ms = unanswered.map(|(sent_ms, _)| *sent_ms).min().unwrap_or(requested_ms);
        // A late reply to the request that this one has hedged ends the round.
        let is_first_reply = returned_ms.is_none_or(|returned_ms| returned_ms <= requested_ms);
        is_first_reply
            && at_ms + HANDLING_MS < began_ms + timeout_ms
            && failed_ms.is_none_or(|failed_ms| failed_ms < requested_ms)
    }

    /// Refusals of key requests, code claims and presentations have the same purpose, but only rounds carry votes.
    fn answers_round(&self, decoder: &FrameDecoder, reply: &DeliveredReply<'_>, body: &Body) -> bool {
        let Body::Refusal(refusal) = body else { return true };
        let frames = self.sent.iter().filter(|(sent_ms, _)| *sent_ms == reply.requested_ms);
        let mut requests = frames.filter_map(|(_, request)| decoder.open(reply.node, reply.peer, request));
        requests.any(|request| request.purpose == Purpose::Sync && request.nonce == refusal.answers)
    }
}

impl NodeHistory {
    /// Records a reply that the node must accept. It then has to wait until the transfer stalls for `patience_ms`.
    fn record_progress(&mut self, reply: &DeliveredReply<'_>, message: &Message, patience_ms: u64) {
        let DeliveredReply { peer, requested_ms, at_ms, .. } = *reply;
        let Some(gap) = self.gaps.open.as_mut().filter(|gap| gap.at_ms <= requested_ms) else { return };
        let is_catching_up = self.gaps.stored.as_ref().is_some_and(|view| !view.is_caught_up);
        if !is_catching_up || at_ms < self.replies.ignores_replies_until_ms {
            return;
        }

        // The peer's own request may have announced its changes at any time since the gap.
        let first = Transfer { requested_ms, stalls_at_ms: gap.at_ms + patience_ms, last_part: None };
        let mut transfer = gap.transfers.get(&peer).copied().unwrap_or(first);
        if at_ms + HANDLING_MS >= transfer.stalls_at_ms {
            return;
        }

        let part = message.part.as_ref().filter(|part| !part.cells.is_empty()).map(|part| part.index);
        if part > transfer.last_part {
            transfer = Transfer { requested_ms, stalls_at_ms: requested_ms + patience_ms, last_part: part };
        }
        gap.transfers.insert(peer, transfer);
    }
}

impl ServingCheck {
    /// A request with an acceptable time withdraws its sender's vote, even if it was delayed since before the sender's
    /// clock jumped. Its time looks the same as that of a request after a correction.
    pub(super) fn record_accepted_request(&mut self, node: usize, hash: u64) {
        if let Some(peer) = self.nodes.iter().position(|sender| sender.replies.requests.contains(&hash)) {
            self.nodes[node].replies.votes.remove(&peer);
        }
    }

    /// A connection ends at once, because other checks ask for it between two samples.
    pub(crate) fn record_faulty_message(&mut self, message: FaultyMessage) {
        let (from, to) = message.link;
        if MessageFault::DISTURBING.contains(&message.fault) {
            self.log.connected_ms.remove(&(from, to));
            self.log.connected_ms.remove(&(to, from));
        }
    }

    /// Records that an exchange has ended without an authentic reply.
    pub(crate) fn record_failed_exchange(&mut self, at_ms: u64, node: usize, peer: usize) {
        self.nodes[node].replies.failed_ms.insert(peer, at_ms);
    }

    /// With `symbolon node resume`, the operator accepts that the node lacks what it has not received so far.
    pub(crate) fn record_resume(&mut self, at_ms: u64, node: usize) {
        let history = &mut self.nodes[node];
        history.replies.ignores_replies_until_ms = at_ms + HANDLING_MS;
        if let Some(gap) = &mut history.gaps.open {
            gap.transfers.clear();
        }
    }

    /// Records a reply before the node handles it. It is decrypted only if a rule can depend on it.
    pub(crate) fn record_reply(
        &mut self,
        plan: &Plan,
        conditions: &FaultConditions,
        reply: DeliveredReply<'_>,
        decoder: impl FnOnce() -> FrameDecoder,
    ) {
        let DeliveredReply { node, peer, requested_ms, at_ms, wall, frame } = reply;
        let may_be_superseded = self.nodes[peer].gaps.may_be_superseded();
        let history = &mut self.nodes[node];
        let returned_ms = history.replies.returned_ms.insert(peer, at_ms);
        let gossip = plan.gossip.config();
        let drift_ms = gossip.max_clock_drift.as_millis() as u64;

        // The delay of a request, or of its reply's handling, looks like a difference between the clocks.
        let link = history.links.get(peer).copied().unwrap_or_default();
        let is_delayed = at_ms > requested_ms + drift_ms / 2 || conditions.faults(node).is_paused;
        // So does a step of both clocks during the exchange.
        let has_stepped = history.clock.may_have_stepped_after(requested_ms);
        if is_delayed || has_stepped || link.different_clock.was_active_since(requested_ms) {
            history.clock.record_possible_vote(at_ms, peer);
        }

        let is_undisturbed = !link.hindered.was_active_since(requested_ms)
            && conditions.message_faults.find(node, peer, &MessageFault::DISTURBING, requested_ms).is_none();
        let connects = is_undisturbed && !self.log.connected_ms.contains_key(&(node, peer));
        let may_end_alarm = is_undisturbed && self.one_way_links.awaits_reply(node, peer);
        let may_vote = [node, peer].iter().any(|end| conditions.faults(*end).clock_fault.is_some());
        if !(connects || may_end_alarm || may_vote || history.clock.awaits_reply(peer) || history.gaps.open.is_some())
        {
            return;
        }

        let decoder = &*self.decoder.get_or_insert_with(decoder);
        let Some(packet) = decoder.open(peer, node, frame) else {
            return self.record_failed_exchange(at_ms, node, peer);
        };
        if packet.purpose != Purpose::SyncReply {
            return;
        }

        let Ok(body) = message::decode(&packet.body) else { return };
        if matches!(body, Body::Message(_)) {
            history.replies.arrived_ms.insert(peer, at_ms);
        }

        let timeout_ms = gossip.round_timeout.as_millis() as u64;
        let is_awaited = history.replies.is_in_open_round(decoder, &reply, returned_ms, timeout_ms)
            && history.gaps.booted.as_ref().is_some_and(|(booted_ms, _)| *booted_ms <= requested_ms);
        if !is_awaited || conditions.faults(node).is_paused {
            return;
        }

        let offset_ms = packet.sent.0 as i64 - wall.0 as i64;
        let is_handled = matches!(&body, Body::Message(message) if !message.is_membership_only)
            && !may_be_superseded
            && !conditions.faults(node).has_failed_disk
            && history.commits.handles_replies(at_ms, &gossip);
        // A delayed reply can have the peer's time from before a step, which a later reply has already shown.
        let is_outdated =
            conditions.periods(peer).clock_fault.was_active_since(requested_ms) && link.different_clock.is_active();
        if is_handled && !is_outdated && offset_ms.unsigned_abs() + HANDLING_MS < drift_ms {
            history.clock.record_agreement(peer, requested_ms);
        }

        history.replies.votes.remove(&peer);
        if offset_ms.unsigned_abs() > 2 * drift_ms
            && requested_ms > history.replies.ignores_votes_until_ms
            && history.replies.answers_round(decoder, &reply, &body)
        {
            history.replies.votes.insert(peer, ClockVote { requested_ms, at_ms, offset_ms });
        } else if let Body::Message(message) = &body
            && offset_ms.unsigned_abs() < drift_ms / 2
            && !message.is_membership_only
        {
            history.record_progress(&reply, message, 2 * plan.gossip.heartbeat_ms());
            if connects {
                self.log.connected_ms.insert((node, peer), at_ms);
            }
            let peer_connected_ms = self.log.connected_ms.get(&(peer, node));
            if may_end_alarm && peer_connected_ms.is_some_and(|ms| ms + HANDLING_MS < requested_ms) {
                self.one_way_links.record_round_trip(node, peer, at_ms);
            }
        }
    }
}

impl ClusterSample<'_> {
    /// Whether the node has recently received replies from a majority of the members that agree on another time.
    pub(super) fn has_lost_vote(&self, serving: &ServingCheck, node: usize, view: &View) -> bool {
        let is_current = |(peer, vote): &(&usize, &ClockVote)| {
            vote.requested_ms > serving.nodes[node].clock_set_ms.max(serving.nodes[**peer].clock_set_ms)
                && (vote.at_ms + HANDLING_MS..vote.at_ms + self.plan.gossip.heartbeat_ms()).contains(&self.at_ms)
                && serving.is_pinned(view, **peer)
                && !self.conditions.attacks.may_forge(node, **peer, vote.at_ms)
        };
        let offsets = || serving.nodes[node].replies.votes.iter().filter(is_current).map(|(_, vote)| vote.offset_ms);
        offsets().any(|lowest| {
            let group = lowest..lowest + self.drift_ms() as i64 / 2;
            self.is_majority(node, offsets().filter(|offset| group.contains(offset)).count())
        })
    }
}
