//! Tracks whether a peer is reachable, whether it accepts this node's rounds, and whether the two clocks agree.

use std::time::Duration;

use super::peer::Peer;
use crate::config::PULL_TIMEOUT;
use crate::fault::Reject;
use crate::state::View;
use crate::time::Tick;

/// Two nodes that have just been introduced may refuse each other for this long, until both know of the introduction.
const INTRODUCTION_GRACE: Duration = Duration::from_secs(5);
/// Just after a join or an introduction, a peer is about to learn of this node without a presentation.
const PRESENTATION_DELAY: Duration = Duration::from_millis(1_500);
/// A peer is lost only after this many failed rounds, so that one lost frame does not count.
const LOST_AFTER_FAILURES: u32 = 3;
/// After this many failed rounds with a peer that keeps sending messages, the link is assumed to work in one direction
/// only. An ordinary outage causes up to two: its first round, and one that is lost just before it ends.
const ONE_WAY_AFTER_FAILURES: u32 = 3;

/// A peer's signed reply that shows that its clock and ours differ too much.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockVote {
    /// When the reply arrived.
    pub received_at: Tick,
    /// The peer's clock minus ours.
    pub offset_ms: i64,
    /// False if the peer's clock has just booted or jumped.
    pub is_proven: bool,
}

/// The results of the latest rounds with one peer.
pub(super) struct Reachability {
    /// The time when this replica first learned of the peer.
    first_seen: Tick,
    /// Rounds that failed since the last message from the peer.
    failures_since_contact: u32,
    /// Rounds that failed although the peer had sent a message since the previous failure. A successful round or a
    /// restart of the peer resets the count.
    pub(super) failures_despite_contact: u32,
    /// The time of the peer's last message, set while the peer counts as lost.
    lost_since: Option<Tick>,
    /// True if the peer was able to answer the last round, even if the round failed.
    did_respond: bool,
    /// The time since which the peer has rejected every round as `unavailable`, or for its version.
    unavailable_since: Option<Tick>,
    /// The time since which the peer has refused every round because it does not know this node or does not admit it.
    refused_since: Option<Tick>,
    /// True if the last round failed because one of the two nodes did not prove the replica link secret that the other one requires.
    has_link_secret_mismatch: bool,
    /// True if the peer has another wire version. Only a readable message clears it, so an outage does not.
    has_other_version: bool,
    /// Set while the clocks differ so much that one side refuses the other's frames.
    clock_vote: Option<ClockVote>,
    /// The time of the peer's last signed frame with an acceptable clock.
    last_contact: Option<Tick>,
    /// True if the last round failed only after a caller would have stopped waiting.
    fails_slowly: bool,
    /// True if the last round failed slowly although the peer sent a message in the meantime. This happens when a round
    /// is lost shortly before the peer returns.
    had_contact_during_failure: bool,
    /// True if, in the last failed round, a copy of the request had reached the peer first.
    was_replayed: bool,
    /// True if the peer has sent a message since our clock was last in doubt.
    contact_since_clock_doubt: bool,
}

impl Reachability {
    /// The state of a peer that has never been contacted.
    pub fn new(first_seen: Tick) -> Reachability {
        Reachability {
            first_seen,
            failures_since_contact: 0,
            failures_despite_contact: 0,
            lost_since: None,
            did_respond: false,
            unavailable_since: None,
            refused_since: None,
            has_link_secret_mismatch: false,
            has_other_version: false,
            clock_vote: None,
            last_contact: None,
            fails_slowly: false,
            had_contact_during_failure: false,
            was_replayed: false,
            contact_since_clock_doubt: false,
        }
    }
}

impl Peer {
    /// Records a signed frame that shows that the peer is running, and that its clock agrees with ours.
    pub(crate) fn record_contact(&mut self, now: Tick) {
        let reach = &mut self.reachability;
        (reach.failures_since_contact, reach.contact_since_clock_doubt) = (0, true);
        (reach.last_contact, reach.clock_vote) = (Some(now), None);
        reach.has_other_version = false;
    }

    /// Records that the peer sent a frame of another wire version, or rejected this node's version.
    pub(crate) fn record_other_version(&mut self) {
        self.reachability.has_other_version = true;
    }

    /// Returns true if the peer had another wire version when this node last reached it.
    pub(crate) fn has_other_version(&self) -> bool {
        self.reachability.has_other_version
    }

    /// Returns true if the peer was in contact within two heartbeats, so that a transfer from it may still complete.
    pub(crate) fn has_recent_contact(&self, view: &View, now: Tick) -> bool {
        let is_recent = |at: Tick| now.since(at) < view.config.gossip.heartbeat * 2;
        self.reachability.last_contact.is_some_and(is_recent)
    }

    /// Returns true if the peer has announced changes that this view lacks, and may still send them.
    pub(crate) fn has_pending_changes(&self, view: &View, now: Tick) -> bool {
        self.has_recent_contact(view, now) && !self.has_sent_all(view)
    }

    /// Records how long a round took to fail.
    pub(super) fn record_failure_duration(&mut self, waited: Duration, now: Tick) {
        let reach = &mut self.reachability;
        reach.fails_slowly = waited >= PULL_TIMEOUT;
        reach.had_contact_during_failure =
            reach.fails_slowly && reach.last_contact.is_some_and(|at| now.since(at) < waited);
    }

    /// Returns true unless a round has failed that began after the peer's last message. A peer that has just joined or
    /// restarted serves requests before a round of this node succeeds, which [`Peer::is_reachable`] requires. A peer
    /// that rejects a duplicate request is running too. A peer behind a one-way link is excluded, because waiting for it
    /// would delay every write.
    pub(crate) fn may_be_serving(&self) -> bool {
        let reach = &self.reachability;
        // That rejection is unsigned, so it must not keep a silent peer reachable for long.
        let rejected_duplicate = reach.was_replayed && reach.failures_since_contact < LOST_AFTER_FAILURES;
        let is_running = reach.failures_since_contact == 0 || reach.had_contact_during_failure || rejected_duplicate;
        is_running && !self.is_behind_one_way_link()
    }

    /// Returns true if this node's rounds keep failing although the peer sends messages. Only a successful round can
    /// show that the link works again.
    pub(crate) fn is_behind_one_way_link(&self) -> bool {
        self.reachability.failures_despite_contact >= ONE_WAY_AFTER_FAILURES
    }

    /// Returns true if the peer is known to be unreachable, and asking it again would delay a caller. A host that
    /// refuses connections does so at once.
    pub(crate) fn is_timing_out(&self, now: Tick) -> bool {
        let is_late = self.open_round.as_ref().is_some_and(|round| now.since(round.sent) >= PULL_TIMEOUT);
        !self.is_reachable()
            && (is_late || (self.reachability.fails_slowly && self.reachability.failures_since_contact > 0))
    }

    /// Attempts that failed since the last message from the peer.
    pub fn failures_since_contact(&self) -> u32 {
        self.reachability.failures_since_contact
    }

    /// Returns true unless the last attempt to reach the peer failed.
    pub fn is_reachable(&self) -> bool {
        self.stats.failures == 0
    }

    /// Returns true if the peer has sent a message, the last round with it succeeded, and no round has been waiting for
    /// it longer than `limit`. This detects a silent peer before the round times out.
    pub(crate) fn is_responsive(&self, limit: Duration, now: Tick) -> bool {
        let is_late = self.open_round.as_ref().is_some_and(|round| now.since(round.sent) > limit);
        self.has_sent_message() && self.is_reachable() && !is_late
    }

    /// Returns true if the peer takes part in rounds that this replica opens.
    pub(crate) fn accepts_us(&self) -> bool {
        self.stats.round_trip.is_some()
            && self.reachability.refused_since.is_none()
            && self.reachability.failures_since_contact <= 1
    }

    /// Returns true if the peer has rejected this node as unknown or not admitted for at least
    /// [`INTRODUCTION_GRACE`]. The delay allows for a peer that learns of this node slightly later than this node
    /// learns of it.
    pub(crate) fn rejects_us(&self, now: Tick) -> bool {
        self.reachability.refused_since.is_some_and(|since| now.since(since) >= INTRODUCTION_GRACE)
    }

    /// Returns true if this node should prove its membership to the peer, which has just refused a round. There is no
    /// delay for a peer that was unreachable before.
    pub(crate) fn needs_presentation(&self, now: Tick) -> bool {
        let is_due =
            |since: Tick| (since == now && self.stats.failures > 1) || now.since(since) >= PRESENTATION_DELAY;
        self.reachability.refused_since.is_some_and(is_due)
    }

    /// Records that the peer has verified this node's membership and is about to admit it, and retries at this time.
    pub(crate) fn expect_admission(&mut self, retry_at: Tick) {
        (self.reachability.refused_since, self.reachability.did_respond) = (None, false);
        (self.urgent, self.not_before) = (true, self.not_before.min(retry_at));
    }

    /// Returns true if the peer was able to answer the last round, even if the round failed.
    pub(crate) fn did_respond(&self) -> bool {
        self.reachability.did_respond
    }

    /// Since when the peer has been unable to store anything. It still sends messages if its disk has only stalled.
    pub(crate) fn unavailable_since(&self) -> Option<Tick> {
        self.reachability.unavailable_since
    }

    /// Returns true if the peer and this node have different link secrets.
    pub(crate) fn has_other_secret(&self) -> bool {
        self.reachability.has_link_secret_mismatch
    }

    /// Records a failed round. If the peer now counts as lost, returns the time since its last message.
    ///
    /// A peer is lost once it has sent no message for a heartbeat and [`LOST_AFTER_FAILURES`] rounds have failed in
    /// that time. It recovers only when a round succeeds. This avoids flapping for a peer that restarts quickly, or
    /// that can still reach this node.
    pub fn record_failure(&mut self, reason: Option<Reject>, heartbeat: Duration, now: Tick) -> Option<Duration> {
        let reach = &mut self.reachability;
        // A peer with a failed store or another wire version reports that, but it can take no part in a round.
        let is_unavailable = matches!(reason, Some(Reject::Unavailable | Reject::Version));
        reach.did_respond = reason.is_some_and(|reason| !is_unavailable && reason != Reject::Busy);
        reach.was_replayed = reason == Some(Reject::Replayed);
        reach.has_other_version |= reason == Some(Reject::Version);
        reach.unavailable_since = is_unavailable.then(|| reach.unavailable_since.unwrap_or(now));
        let is_refusal = matches!(reason, Some(Reject::UnknownSender | Reject::NotAdmitted | Reject::LinkSecret));
        reach.has_link_secret_mismatch = reason == Some(Reject::LinkSecret);
        // Keep the time of the first refusal, from which `INTRODUCTION_GRACE` is measured.
        reach.refused_since = is_refusal.then(|| reach.refused_since.unwrap_or(now));
        if reach.failures_since_contact == 0 {
            reach.failures_despite_contact = reach.failures_despite_contact.saturating_add(1);
        }
        reach.failures_since_contact = reach.failures_since_contact.saturating_add(1);
        let last_message = self.last_exchange.unwrap_or(reach.first_seen);
        let is_lost = reach.failures_since_contact >= LOST_AFTER_FAILURES && now.since(last_message) >= heartbeat;
        // Report the loss once, not after every further failure.
        if !is_lost || reach.lost_since.is_some() {
            return None;
        }
        reach.lost_since = Some(last_message);
        Some(now.since(last_message))
    }

    /// Records that a reply arrived which could not be used.
    pub(crate) fn record_useless_reply(&mut self) {
        self.reachability.did_respond = true;
    }

    /// Records that a round succeeded. Returns how long the peer was away if it had counted as lost.
    pub fn record_success(&mut self, now: Tick) -> Option<Duration> {
        let reach = &mut self.reachability;
        (reach.did_respond, reach.refused_since, reach.has_link_secret_mismatch) = (true, None, false);
        reach.failures_despite_contact = 0;
        reach.unavailable_since = None;
        reach.lost_since.take().map(|since| now.since(since))
    }

    /// Records whether the clocks differ so much that one side refuses the other's frames.
    pub(crate) fn refuse_clock(&mut self, is_refused: bool) {
        match is_refused {
            true => self.vote_against_clock(true, self.last_exchange.unwrap_or(self.reachability.first_seen)),
            false => self.reachability.clock_vote = None,
        }
    }

    /// Records a signed reply whose time differs too much from ours.
    pub(crate) fn vote_against_clock(&mut self, is_proven: bool, now: Tick) {
        let offset_ms = self.stats.clock_offset_ms.unwrap_or_default();
        self.reachability.clock_vote = Some(ClockVote { received_at: now, offset_ms, is_proven });
        self.reachability.contact_since_clock_doubt = false;
    }

    /// The peer's vote against our clock.
    pub(crate) fn clock_vote(&self) -> Option<ClockVote> {
        self.reachability.clock_vote
    }

    /// Returns true if the clocks differ so much that one side refused the other's frames.
    pub(crate) fn refuses_clock(&self) -> bool {
        self.reachability.clock_vote.is_some()
    }

    /// Returns true if the peer has accepted our clock as right since the clock was last in doubt.
    pub(crate) fn confirms_clock(&self) -> bool {
        self.has_contact_since_doubt() && !self.refuses_clock()
    }

    /// Returns true if the peer has sent a message since our clock was last in doubt.
    pub(super) fn has_contact_since_doubt(&self) -> bool {
        self.reachability.contact_since_clock_doubt
    }

    /// Discards the peer's earlier confirmations and schedules an immediate round, because this node's clock may be
    /// wrong.
    pub(super) fn request_clock_confirmation(&mut self) {
        (self.confirmed_at, self.has_synchronized, self.urgent) = (None, false, true);
        self.reachability.contact_since_clock_doubt = false;
    }
}
