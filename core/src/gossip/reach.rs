//! Whether a peer can be reached, whether it takes part in the rounds of this node, and whether both agree on the time. Nothing here
//! opens a round.

use std::time::Duration;

use super::peer::Peer;
use crate::config::PULL_TIMEOUT;
use crate::fault::Reject;
use crate::mutants::{self, Mutant};
use crate::state::View;
use crate::time::Tick;

/// Two nodes that have just been introduced may refuse each other for this long, until both know of the introduction.
const INTRODUCTION: Duration = Duration::from_secs(5);
/// A peer is lost only after this many failed rounds, so that one lost frame does not count.
const LOST_AFTER: u32 = 3;

/// A peer's signed reply that shows that its clock and ours differ too much.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockVote {
    /// When the reply arrived.
    pub cast: Tick,
    /// The peer's clock minus ours.
    pub offset_ms: i64,
    /// False if the peer's clock has just booted or jumped.
    pub is_proven: bool,
}

/// How the latest rounds with one peer went.
pub(super) struct Reach {
    /// The time when this replica first learned of the peer.
    met: Tick,
    /// Rounds that failed since the last message from the peer.
    failures_unheard: u32,
    /// The time of the peer's last message, set while the peer counts as lost.
    silent_since: Option<Tick>,
    /// True if the peer was able to answer the last round, even if the round failed.
    answers: bool,
    /// The time since which the peer has refused every round because it does not know this node or does not admit it.
    refused_since: Option<Tick>,
    /// True if the last round failed because one of the two nodes did not prove the replica link secret that the other one requires.
    has_other_secret: bool,
    /// Set while the clocks differ so much that one side refuses the other's frames.
    clock_vote: Option<ClockVote>,
    /// The time of the peer's last signed frame with an acceptable clock.
    contact: Option<Tick>,
    /// True if the last round failed only after a caller would have stopped waiting.
    fails_slowly: bool,
    /// True if the peer has sent a message since our clock was last in doubt.
    spoke_since_doubt: bool,
}

impl Reach {
    /// The state of a peer that has never been contacted.
    pub fn since(met: Tick) -> Reach {
        Reach {
            met,
            failures_unheard: 0,
            silent_since: None,
            answers: false,
            refused_since: None,
            has_other_secret: false,
            clock_vote: None,
            contact: None,
            fails_slowly: false,
            spoke_since_doubt: false,
        }
    }
}

impl Peer {
    /// Records a signed frame that shows that the peer is running, and that its clock agrees with ours.
    pub(crate) fn note_contact(&mut self, now: Tick) {
        let reach = &mut self.reach;
        (reach.failures_unheard, reach.spoke_since_doubt) = (0, true);
        (reach.contact, reach.clock_vote) = (Some(now), None);
    }

    /// Returns true if the peer was in contact within two heartbeats, so that a transfer from it may still complete.
    pub(crate) fn has_recent_contact(&self, view: &View, now: Tick) -> bool {
        let is_recent = |at: Tick| now.since(at) < view.config.gossip.heartbeat * 2;
        self.reach.contact.is_some_and(|at| is_recent(at) || mutants::on(Mutant::AnnouncementNeverExpires))
    }

    /// Returns true if the peer has announced changes that this view lacks, and may still send them.
    pub(crate) fn has_pending_changes(&self, view: &View, now: Tick) -> bool {
        self.has_recent_contact(view, now) && !self.has_told_all(view)
    }

    /// Returns true if the peer has announced changes that this view lacks, and has long been unreachable.
    pub(crate) fn has_lost_changes(&self, view: &View, now: Tick) -> bool {
        !self.is_reachable() && !self.has_recent_contact(view, now) && self.is_ahead(view)
    }

    /// Records how long a round took to fail.
    pub(super) fn note_wait(&mut self, waited: Duration) {
        self.reach.fails_slowly = waited >= PULL_TIMEOUT;
    }

    /// Returns true if the peer is known to be unreachable, and asking it again would delay a caller. A host that
    /// refuses connections does so at once.
    pub(crate) fn is_timing_out(&self, now: Tick) -> bool {
        let is_late = self.flight.as_ref().is_some_and(|flight| now.since(flight.sent) >= PULL_TIMEOUT);
        !self.is_reachable() && (is_late || (self.reach.fails_slowly && self.reach.failures_unheard > 0))
    }

    /// Attempts that failed since the last message from the peer.
    pub fn failures_unheard(&self) -> u32 {
        self.reach.failures_unheard
    }

    /// Returns true unless the last attempt to reach the peer failed.
    pub fn is_reachable(&self) -> bool {
        self.stats.failures == 0
    }

    /// Returns true if the peer has sent a message, the last round with it succeeded, and no round has been waiting for
    /// it longer than `limit`. This detects a silent peer before the round times out.
    pub fn is_responsive(&self, limit: Duration, now: Tick) -> bool {
        let is_late = self.flight.as_ref().is_some_and(|flight| now.since(flight.sent) > limit);
        self.has_spoken() && self.is_reachable() && !is_late
    }

    /// Returns true if the peer takes part in rounds that this replica opens.
    pub fn takes_us(&self) -> bool {
        self.stats.round_trip.is_some() && self.reach.refused_since.is_none() && self.reach.failures_unheard <= 1
    }

    /// Returns true if the peer refuses this node, because it does not know this node or does not admit it. This takes
    /// [`INTRODUCTION`], because a peer may learn of this node a moment later than this node learns of the peer.
    pub fn shuts_us_out(&self, now: Tick) -> bool {
        self.reach.refused_since.is_some_and(|since| now.since(since) >= INTRODUCTION)
    }

    /// Returns true if the peer was able to answer the last round, even if the round failed.
    pub fn answers(&self) -> bool {
        self.reach.answers
    }

    /// Returns true if the peer and this node have different secrets of the replica link.
    pub fn has_other_secret(&self) -> bool {
        self.reach.has_other_secret
    }

    /// Records how a round failed. Returns how long the peer has been silent if it counts as lost from now on: when no
    /// message has come from it for a heartbeat, and [`LOST_AFTER`] rounds have failed in this time. It is back when a
    /// round with it succeeds, and not before. So a peer that is restarted in a few seconds, or that can still reach this
    /// node, causes no alternating reports.
    pub fn note_failure(&mut self, reason: Option<Reject>, heartbeat: Duration, now: Tick) -> Option<Duration> {
        let reach = &mut self.reach;
        // A peer whose store has failed reports the failure, but it can take no part in a round.
        reach.answers = reason.is_some_and(|reason| !matches!(reason, Reject::Unavailable | Reject::Busy));
        let is_refusal = matches!(reason, Some(Reject::UnknownSender | Reject::NotAdmitted | Reject::LinkSecret));
        reach.has_other_secret = reason == Some(Reject::LinkSecret);
        reach.refused_since = is_refusal.then(|| reach.refused_since.unwrap_or(now));
        reach.failures_unheard = reach.failures_unheard.saturating_add(1);
        let heard = self.last_exchange.unwrap_or(reach.met);
        let is_lost = reach.failures_unheard >= LOST_AFTER && now.since(heard) >= heartbeat;
        if !is_lost || reach.silent_since.is_some() {
            return None;
        }
        reach.silent_since = Some(heard);
        Some(now.since(heard))
    }

    /// Records that a reply arrived which could not be used.
    pub fn note_useless_reply(&mut self) {
        self.reach.answers = true;
    }

    /// Records that a round succeeded. Returns how long the peer was away if it had counted as lost.
    pub fn note_success(&mut self, now: Tick) -> Option<Duration> {
        let reach = &mut self.reach;
        (reach.answers, reach.refused_since, reach.has_other_secret) = (true, None, false);
        reach.silent_since.take().map(|since| now.since(since))
    }

    /// Records whether the clocks differ so much that one side refuses the other's frames.
    pub fn refuse_clock(&mut self, is_refused: bool) {
        match is_refused {
            true => self.vote_against_clock(true, self.last_exchange.unwrap_or(self.reach.met)),
            false => self.reach.clock_vote = None,
        }
    }

    /// Records a signed reply whose time differs too much from ours.
    pub(crate) fn vote_against_clock(&mut self, is_proven: bool, now: Tick) {
        let offset_ms = self.stats.clock_offset_ms.unwrap_or_default();
        self.reach.clock_vote = Some(ClockVote { cast: now, offset_ms, is_proven });
        self.reach.spoke_since_doubt = false;
    }

    /// The peer's vote against our clock.
    pub(crate) fn clock_vote(&self) -> Option<ClockVote> {
        self.reach.clock_vote
    }

    /// Returns true if the clocks differ so much that one side refused the other's frames.
    pub fn refuses_clock(&self) -> bool {
        self.reach.clock_vote.is_some()
    }

    /// Returns true if the peer has accepted our clock as right since the clock was last in doubt.
    pub fn confirms_clock(&self) -> bool {
        self.has_spoken_since_doubt() && !self.refuses_clock()
    }

    /// Returns true if the peer has sent a message since our clock was last in doubt.
    pub(super) fn has_spoken_since_doubt(&self) -> bool {
        self.reach.spoke_since_doubt
    }

    /// Our clock is in doubt: only the peer can confirm it, so it is contacted at once.
    pub(super) fn doubt_clock(&mut self) {
        (self.confirmed_at, self.has_synchronized, self.urgent) = (None, false, true);
        self.reach.spoke_since_doubt = false;
    }
}
