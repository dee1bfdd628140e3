//! Decides when to probe a peer that does not respond, and what an answer to a probe means.
//!
//! Rounds with an unreachable peer back off, because each one is composed, signed and encrypted, and because failures
//! are counted. A probe carries no data and is not authenticated. Its answer makes this node send a request sooner,
//! and delays the alarm for a one-way link. It does not count as contact, and an unanswered probe does not count as a
//! failure.

use std::collections::VecDeque;
use std::time::Duration;

use super::peer::Peer;
use super::schedule::{Gossip, PUSH_PEERS};
use crate::crdt::NodeId;
use crate::time::Tick;

/// The shortest time between two probes of one peer. A round is also not overdue before this time.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The most probes that a node sends in one [`PROBE_INTERVAL`], to all peers together.
const MAX_PROBES_PER_INTERVAL: usize = PUSH_PEERS;
/// After this many answered probes whose rounds failed at once, the backoff applies again. A broken proxy may answer
/// every probe, and fail every round.
const MAX_FUTILE_RETRIES: u32 = 3;

/// The probes of one peer.
pub(super) struct ProbeState {
    /// True if the last round got no response, and no probe was answered since.
    is_unreachable: bool,
    /// The earliest time of the next probe.
    not_before: Tick,
    /// True if the latest probe has no answer so far.
    is_unanswered: bool,
    /// The rounds that probes have started since a round succeeded or timed out, or a probe got no answer.
    retries: u32,
    /// The durations of the last two successful rounds.
    round_durations: [Duration; 2],
}

/// The times of the latest probes of all peers, oldest first.
#[derive(Default)]
pub(super) struct ProbeBudget(VecDeque<Tick>);

impl ProbeState {
    pub fn new(now: Tick) -> ProbeState {
        ProbeState {
            is_unreachable: false,
            not_before: now,
            is_unanswered: false,
            retries: 0,
            round_durations: [Duration::ZERO; 2],
        }
    }

    pub(crate) fn record_successful_round(&mut self, duration: Duration) {
        self.is_unreachable = false;
        self.retries = 0;
        self.round_durations = [self.round_durations[1], duration];
    }

    /// Records the failure of the round that began at `sent`. It tested the connection, and so replaces a probe.
    pub(crate) fn record_failed_round(&mut self, sent: Tick, has_timed_out: bool) {
        self.is_unreachable = false;
        self.not_before = self.not_before.max(sent.after(PROBE_INTERVAL));
        if has_timed_out {
            self.retries = 0;
        }
    }

    fn record_probe(&mut self, now: Tick) {
        if self.is_unanswered {
            self.retries = 0;
        }
        self.is_unanswered = true;
        self.not_before = now.after(PROBE_INTERVAL);
    }

    /// The age at which a round is overdue. It grows on a slow link, but not after a single slow round.
    fn overdue_after(&self) -> Duration {
        let [earlier, later] = self.round_durations;
        PROBE_INTERVAL.max(earlier.min(later) * 2)
    }
}

impl ProbeBudget {
    /// The earliest time of the next probe.
    fn available_at(&self) -> Tick {
        match self.0.front() {
            Some(oldest) if self.0.len() == MAX_PROBES_PER_INTERVAL => oldest.after(PROBE_INTERVAL),
            _ => Tick(0),
        }
    }

    fn spend(&mut self, now: Tick) {
        if self.0.len() == MAX_PROBES_PER_INTERVAL {
            self.0.pop_front();
        }
        self.0.push_back(now);
    }
}

impl Peer {
    /// When this peer is probed next, or `None` if an answer would change nothing.
    fn next_probe_at(&self) -> Option<Tick> {
        let Some(round) = &self.open_round else {
            return self.probe.is_unreachable.then_some(self.probe.not_before);
        };
        if round.has_reply() || self.hedge.is_open() {
            return None;
        }
        if self.probe.is_unreachable {
            return Some(self.probe.not_before);
        }
        if round.contents.is_bulk {
            return None;
        }

        let overdue_at = round.sent.after(self.probe.overdue_after());
        Some(overdue_at.max(self.probe.not_before))
    }

    /// Handles the answer to the probe that left at `sent`. Returns true if the open round has stalled.
    pub(crate) fn record_probe_answer(&mut self, sent: Tick, now: Tick) -> bool {
        self.probe.is_unanswered = false;
        self.directions.record_probe_answer();
        if self.next_probe_at().is_none() {
            return false;
        }

        let Some(round) = &self.open_round else {
            if self.probe.retries < MAX_FUTILE_RETRIES {
                self.probe.is_unreachable = false;
                self.probe.retries += 1;
                self.schedule_urgent_round(false, now);
            }
            return false;
        };

        // Only a probe that has overtaken the request indicates its loss.
        if sent <= round.sent {
            return false;
        }
        self.probe.is_unreachable = false;

        // A probe also overtakes a transfer that is merely slow. A transfer has stalled only if it began during the
        // outage, which an earlier probe without an answer shows.
        !round.contents.is_bulk || sent.since(round.sent) > PROBE_INTERVAL
    }
}

impl Gossip {
    /// Starts to probe a peer whose round has just failed without a response.
    pub(crate) fn start_probing(&mut self, node: NodeId) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.probe.is_unreachable = true;
        }
    }

    /// The time of the next probe, and its peer. The peer that has waited longest comes first.
    pub(super) fn next_probe(&self) -> Option<(Tick, NodeId)> {
        let (at, node) = self.peers.values().filter_map(|peer| Some((peer.next_probe_at()?, peer.node))).min()?;
        Some((at.max(self.probe_budget.available_at()), node))
    }

    /// Returns a peer whose probe is due, and records that the probe is sent now.
    pub(crate) fn take_due_probe(&mut self, now: Tick) -> Option<NodeId> {
        let (_, node) = self.next_probe().filter(|(at, _)| *at <= now)?;
        let peer = self.peers.get_mut(&node)?;
        if peer.probe.is_unanswered {
            peer.directions.record_loss();
        }

        peer.probe.record_probe(now);
        self.probe_budget.spend(now);
        Some(node)
    }
}
