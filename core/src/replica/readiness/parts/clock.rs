//! Tracks this node's wall, monotonic and hybrid logical clocks, and decides whether the wall clock can be trusted.
//! After a jump or a disagreement with peers, the node waits until peers confirm the clock or it has been stable long
//! enough. The caller supplies all readings.
//!
//! Only signed replies vote against a clock, and only clocks that agree with each other form a majority. A clock that
//! has just booted or jumped stays unproven for as long as it is disputed, so that a tie's outcome does not change with
//! time. A clock that neither a peer nor a time source has confirmed wins a tie only against a slower one.
//!
//! A machine may boot with a wrong clock, so a node writes nothing until a peer has confirmed it. If no peer responds,
//! the node trusts its own clock, and a peer that appears later cannot withdraw that permission.

use std::time::Duration;

use crate::config::{CLOCK_SETTLING_TIME, MAX_CLOCK_CORRECTION};
use crate::crdt::{Hlc, HybridClock};
use crate::gossip::{ClockVote, Gossip, Peer};
use crate::mutants::mutate;
use crate::time::{Now, Tick, TimeSource, Wall};
use crate::wire::row::MetaRow;

/// The clocks of this node.
pub struct Clock {
    /// The clock reading of the current event. Everything in one event happens at this instant.
    now: Now,
    /// When this incarnation began.
    started_at: Tick,
    hybrid: HybridClock,
    /// The last reading at which the clock was not in doubt. At boot, it has the time of the last write.
    last_trusted_reading: Now,
    /// The time of the boot or the last jump.
    stable_since: Tick,
    /// The time of the boot, the last jump or the last vote against the clock.
    undisputed_since: Tick,
    /// True if, since the boot or the last jump, a majority or NTP has confirmed the clock, or it has settled undisputed.
    is_proven: bool,
    /// True if, since the boot or the last jump, a peer, a time source or the operator has confirmed the clock.
    was_confirmed: bool,
    /// True if as many members disagree with the clock as agree, and this node does not yield.
    is_tied: bool,
    /// True from the operator's confirmation until the next review.
    is_operator_accepted: bool,
    doubts: ClockDoubts,
    /// True if a peer confirmed the clock since boot, or no peer answered. Peers that are met later change nothing.
    allows_writes: bool,
}

/// The reasons to doubt the wall clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClockDoubts {
    /// The wall clock moved against the monotonic clock by more than `max_clock_drift`.
    pub jumped: bool,
    /// The clock has lost a vote by signed refusals.
    pub outvoted: bool,
    /// The wall clock is behind this node's last write by more than `max_clock_drift`.
    pub behind: bool,
    /// It is behind by more than [`MAX_CLOCK_CORRECTION`].
    pub far_behind: bool,
    /// By this clock, entries were deleted before they expired.
    pub deleted_early: bool,
}

/// The members that agree and disagree with this node's clock.
struct ClockTally {
    /// This node, and the peers that may agree with it.
    agreeing: usize,
    /// The largest group of peers that disagree with this node, but agree with each other.
    opposing: usize,
    /// The same, among peers whose clocks are proven.
    proven_opposing: usize,
}

impl ClockTally {
    fn count_votes(gossip: &Gossip, max_drift: Duration) -> ClockTally {
        let votes = || gossip.peers.values().filter_map(Peer::clock_vote);
        let largest_group = |counts: fn(&ClockVote) -> bool| {
            let group = |lowest: ClockVote| {
                let offsets = lowest.offset_ms..=lowest.offset_ms.saturating_add(max_drift.as_millis() as i64);
                votes().filter(|vote| counts(vote) && offsets.contains(&vote.offset_ms)).count()
            };
            votes().map(group).max().unwrap_or(0)
        };
        // A peer's own rounds show its agreement too, even if this node's last round with it failed.
        let agrees = |peer: &&Peer| peer.failures_since_contact() == 0 && !peer.refuses_clock();
        ClockTally {
            agreeing: 1 + gossip.peers.values().filter(agrees).count(),
            opposing: largest_group(|_| true),
            proven_opposing: largest_group(|vote| vote.is_proven),
        }
    }
}

impl Clock {
    /// The clocks of an incarnation that begins. `stamped` is the latest timestamp of this node's own ops.
    pub fn new(now: Now, stamped: Hlc, meta: &MetaRow) -> Clock {
        Clock {
            now,
            started_at: now.tick,
            hybrid: HybridClock::new(meta.clock.max(stamped)),
            last_trusted_reading: Now { wall: meta.active_at.unwrap_or(stamped.wall()), ..now },
            stable_since: now.tick,
            undisputed_since: now.tick,
            is_proven: false,
            was_confirmed: false,
            is_tied: false,
            is_operator_accepted: false,
            doubts: ClockDoubts::default(),
            allows_writes: false,
        }
    }

    /// Both readings of this event.
    pub fn now(&self) -> Now {
        self.now
    }

    /// The monotonic reading.
    pub fn tick(&self) -> Tick {
        self.now.tick
    }

    /// The wall clock reading.
    pub fn wall(&self) -> Wall {
        self.now.wall
    }

    /// When this incarnation began.
    pub fn started_at(&self) -> Tick {
        self.started_at
    }

    /// Takes the clock reading of a new event. Returns true if the wall clock has jumped since the previous one.
    pub fn advance(&mut self, now: Now, max_drift: Duration) -> bool {
        // The monotonic clock cannot be set, so it predicts what the wall clock should read.
        let expected = self.now.wall.after(now.tick.since(self.now.tick));
        let jumps = now.wall.distance(expected) > max_drift;
        let jumps = mutate!(ClockStepBackUndetected, jumps, { jumps && now.wall >= expected });
        if jumps {
            (self.doubts.jumped, self.is_proven) = (true, false);
            self.was_confirmed = false;
            (self.stable_since, self.undisputed_since) = (now.tick, now.tick);
        } else if !self.is_doubtful() {
            self.last_trusted_reading = now;
        }
        self.now = now;
        jumps
    }

    /// The reasons to doubt the wall clock now.
    pub(crate) fn doubts(&self) -> ClockDoubts {
        self.doubts
    }

    /// Returns true if there is any doubt about the clock.
    pub fn is_doubtful(&self) -> bool {
        self.doubts != ClockDoubts::default()
    }

    /// A timestamp for a change of this event.
    pub fn stamp(&mut self) -> Hlc {
        self.hybrid.stamp(self.now.wall)
    }

    /// Records a merged timestamp, so that all timestamps issued later are greater.
    pub fn observe(&mut self, stamp: Hlc) {
        self.hybrid.observe(stamp);
    }

    /// The greatest timestamp issued or observed.
    pub(crate) fn last_timestamp(&self) -> Hlc {
        self.hybrid.last()
    }

    /// Makes the hybrid clock continue after this timestamp, even if it was ahead of it.
    pub(crate) fn reset_to(&mut self, stamp: Hlc) {
        self.hybrid = HybridClock::new(stamp);
    }

    /// Accepts the clock as correct, at the operator's request.
    pub fn accept(&mut self) {
        self.was_confirmed = true;
        (self.doubts, self.allows_writes, self.is_proven, self.is_operator_accepted) =
            (ClockDoubts::default(), true, true, true);
    }

    /// Records that a time source of this machine agrees with the clock. That decides ties, but does not overrule
    /// a majority, because the source may be wrong too.
    pub(crate) fn record_verification(&mut self, source: TimeSource) {
        self.was_confirmed = true;
        self.is_proven |= source == TimeSource::Network;
    }

    /// Returns true if changes may be written under this clock: some peer has accepted it since boot, or no peer can be reached.
    pub(crate) fn allows_writes(&self, gossip: &Gossip) -> bool {
        let peers = || gossip.peers.values();
        self.allows_writes || peers().any(Peer::confirms_clock) || !peers().any(Peer::is_reachable)
    }

    /// Updates the doubts about the clock, except for [`ClockDoubts::deleted_early`].
    pub(crate) fn update_doubts(&mut self, gossip: &Gossip, max_drift: Duration) {
        self.allows_writes = self.allows_writes(gossip);
        self.was_confirmed |= gossip.peers.values().any(Peer::confirms_clock);
        let (members, tally, now) = (gossip.peers.len() + 1, ClockTally::count_votes(gossip, max_drift), self.now);
        let has_majority = members > 1 && is_confirmed_by_majority(gossip);
        if tally.opposing > 0 {
            self.undisputed_since = now.tick;
        }
        let lag = self.last_trusted_reading.wall.since(now.wall);
        let is_plausible = lag <= MAX_CLOCK_CORRECTION;
        self.is_proven |=
            has_majority || (is_plausible && now.tick.since(self.undisputed_since) >= CLOCK_SETTLING_TIME);
        // A clock that has just booted or jumped is more likely to be wrong, so it also loses a tie against proven
        // clocks.
        let outvoted = tally.opposing * 2 > members || (!self.is_proven && tally.proven_opposing >= tally.agreeing);
        let outvoted = mutate!(OneVoteOutvotes, outvoted, { outvoted || tally.opposing * 2 >= members });
        self.is_tied = !outvoted && tally.opposing >= tally.agreeing;
        let is_stable = now.tick.since(self.stable_since) >= CLOCK_SETTLING_TIME;
        let is_credible = std::mem::take(&mut self.is_operator_accepted)
            || has_majority
            || (is_stable && is_plausible && !outvoted);
        self.doubts = ClockDoubts {
            jumped: self.doubts.jumped && !is_credible,
            outvoted,
            behind: lag > max_drift && !is_credible,
            far_behind: !is_plausible && !is_credible,
            ..self.doubts
        };
    }

    /// Sets [`ClockDoubts::deleted_early`].
    pub(crate) fn set_deleted_early(&mut self, deleted_early: bool) {
        self.doubts.deleted_early = deleted_early;
    }

    /// Returns how far the clock was set back while it was in doubt, once. Call this only when no doubt is left.
    pub(crate) fn take_correction(&mut self) -> Duration {
        let former = std::mem::replace(&mut self.last_trusted_reading, self.now);
        former.wall.since(self.now.wall)
    }

    /// The last time at which the clock was not in doubt.
    pub(crate) fn last_trusted(&self) -> Wall {
        self.last_trusted_reading.wall
    }

    /// Returns false if the clock has just booted or jumped. Such a clock yields in a tie with a proven one.
    pub fn is_proven(&self) -> bool {
        self.is_proven
    }

    /// Returns true if this peer's clock, unless it is proven too, must yield to this one in a tie.
    pub(crate) fn wins_tie_against(&self, peer: &Peer) -> bool {
        // A machine without a hardware clock boots with a time in the past, and running alone does not reveal that.
        let is_peer_behind = peer.clock_vote().is_some_and(|vote| vote.offset_ms < 0);
        self.is_proven && (self.was_confirmed || is_peer_behind)
    }

    /// Returns true if this node continues although as many members disagree with its clock as agree.
    pub(crate) fn is_vote_tied(&self) -> bool {
        self.is_tied
    }
}

/// Returns true if a majority accepts this node's clock, counting this node itself. Peers count if they accepted the clock since the
/// start, or since it was last in doubt.
pub(crate) fn is_confirmed_by_majority(gossip: &Gossip) -> bool {
    let (peers, agreeing) = (gossip.peers.len(), gossip.peers.values().filter(|peer| peer.confirms_clock()).count());
    peers == 0 || (agreeing + 1) * 2 > peers + 1
}
