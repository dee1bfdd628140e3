//! The invariant `reports`: a node's gossip statistics and log events agree with the messages that it sent and
//! received.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::RangeInclusive;

use symbolon_core::crdt::{NodeId, ReplicaId, VersionVector};
use symbolon_core::envelope::Purpose;
use symbolon_core::fault::Reject;
use symbolon_core::gossip::{PeerStats, Stats};
use symbolon_core::replica::{Effect, Fact, Replica, Row, Table};
use symbolon_core::state::View;
use symbolon_core::time::{Now, Wall};

use super::lag::EntryLag;
use super::{GossipMonitor, Input, Link, Process, Round, SentFrame, is_attacked};
use crate::checks::{Evidence, Invariant, Scene, Violation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "reports",
    statement: "A node's gossip statistics and log events agree with the messages that it sent and received.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

/// Manual: "`peer is unreachable` is logged once a peer has been silent for one heartbeat and three gossip rounds
/// have failed".
const FAILURES_UNTIL_UNREACHABLE: u64 = 3;
/// A node's statistics are requested at most this often.
pub(crate) const REPORT_INTERVAL_MS: u64 = 700;
/// After this many replies with the same vector, the receiver has certainly decoded it.
const REPLIES_UNTIL_DECODED: u32 = 3;

/// A counter whose value depends on whether frames outside of ordinary rounds count.
#[derive(Clone, Copy, Default)]
struct Bounds {
    least: u64,
    most: u64,
}

#[derive(Default)]
pub(super) struct NodeCounts {
    next_report_ms: u64,
    rejects: BTreeMap<Reject, u64>,
    unproven: u64,
    failed_rounds: u64,
    restored_ops: u64,
    /// Removing a peer also removes its counters.
    pub has_removed_peer: bool,
    /// Whether the current event has published another node's changes.
    has_merged: bool,
    /// The peer of each logged divergence.
    divergences: BTreeSet<NodeId>,
}

#[derive(Default)]
pub(super) struct LinkCounts {
    frames_in: Bounds,
    bytes_in: Bounds,
    frames_out: Bounds,
    bytes_out: Bounds,
    cells_in: u64,
    cells_out: u64,
    rejects: BTreeMap<Reject, u64>,
    pub requests: u64,
    completed_rounds: u64,
    failures: u64,
    failures_since_contact: Bounds,
    /// The time of the last message, or else of the first failure.
    contact_ms: Bounds,
    /// The node's clock on arrival of the last frame and the frame's time, if the node accepted it.
    last_frame: Option<(Wall, Wall)>,
    /// When the last successful round began, and when its reply arrived.
    last_round_ms: Option<(u64, u64)>,
    /// Covers all vectors that the peer has sent.
    announced: VersionVector,
    /// The vector in the peer's latest messages, and the number of replies among them.
    repeated: (VersionVector, u32),
    /// The sender of the latest message. A new incarnation has to acknowledge everything again.
    sender: ReplicaId,
    entry_lag: EntryLag,
    is_reported_lost: bool,
    /// Whether the failure in the current event must be reported as the peer's loss.
    is_loss_due: bool,
}

impl Bounds {
    fn add(&mut self, amount: u64, is_certain: bool) {
        self.least += if is_certain { amount } else { 0 };
        self.most += amount;
    }

    fn range(self) -> RangeInclusive<u64> {
        self.least..=self.most
    }
}

fn ensure(is_right: bool, problem: impl FnOnce() -> String) -> Result<(), Violation> {
    if is_right { Ok(()) } else { Err(INVARIANT.violation(problem())) }
}

fn expect<T: Debug + PartialEq>(name: &str, reported: T, expected: T) -> Result<(), Violation> {
    ensure(reported == expected, || format!("the statistic `{name}` is {reported:?} instead of {expected:?}"))
}

fn expect_within(name: &str, reported: u64, expected: RangeInclusive<u64>) -> Result<(), Violation> {
    ensure(expected.contains(&reported), || format!("the statistic `{name}` is {reported} instead of {expected:?}"))
}

impl NodeCounts {
    pub(super) fn record_write(&mut self, batch: &[Row]) {
        self.has_removed_peer |= batch.iter().any(|row| row.table == Table::Pinned && row.value.is_none());
    }

    pub(super) fn record_view(&mut self, before: &View, after: &View) {
        let changes = after.cells.vector().changes_since(before.cells.vector());
        self.has_merged |= changes.iter().any(|(replica, _)| replica.node != after.identity.node);
    }

    pub(super) fn record_fact(&mut self, fact: &Fact) {
        match fact {
            Fact::Rejected { from, reason } => {
                *self.rejects.entry(*reason).or_default() += 1;
                self.unproven += u64::from(from.is_none());
            }
            Fact::RoundFailed { .. } => self.failed_rounds += 1,
            Fact::Restored { ops, .. } => self.restored_ops += ops,
            _ => {}
        }
    }
}

impl LinkCounts {
    pub(super) fn record_departure(&mut self, frame: &SentFrame) {
        let is_counted = frame.data().is_some() || matches!(frame.purpose, Purpose::Claim | Purpose::ClaimAnswer);
        self.frames_out.add(1, is_counted);
        self.bytes_out.add(frame.bytes, is_counted);
        self.requests += u64::from(frame.purpose == Purpose::Sync);
        self.cells_out += frame.data().and_then(|it| it.part.as_ref()).map_or(0, |part| part.cells.len() as u64);
    }

    pub(super) fn record_arrival(&mut self, scene: &Scene<'_>, frame: &SentFrame, is_accepted: bool) {
        let message = frame.data().filter(|_| is_accepted);
        self.frames_in.add(1, message.is_some());
        self.bytes_in.add(frame.bytes, message.is_some());
        self.last_frame = message.map(|_| (scene.wall(), frame.sent));
        (self.failures_since_contact.least, self.contact_ms.most) = (0, scene.at_ms);
        let vector = frame.view.cells.vector();
        self.announced.join(vector);
        self.entry_lag.record_arrival(frame, message.is_some());
        // An expulsion notice has no vector, and one from a restarted sender voids its earlier acknowledgments.
        let is_notice = !frame.view.pinned.contains_key(&scene.hosts.id(frame.to));
        let is_current = !is_notice && message.is_some_and(|message| message.part.is_none());
        let sender = own_replica(&frame.view);
        let earlier = if self.sender == sender && self.repeated.0 == *vector { self.repeated.1 } else { 0 };
        self.sender = sender;
        self.repeated =
            (vector.clone(), if is_current { earlier + u32::from(frame.purpose == Purpose::SyncReply) } else { 0 });
        if message.is_some() {
            (self.failures_since_contact.most, self.contact_ms.least) = (0, scene.at_ms);
        }
    }

    pub(super) fn record_success(&mut self, scene: &Scene<'_>, round: &Round) {
        self.completed_rounds += 1;
        self.entry_lag.record_success(&round.request);
        (self.failures, self.last_round_ms) = (0, Some((round.sent_ms, scene.at_ms)));
    }

    pub(super) fn record_fact(&mut self, scene: &Scene<'_>, peer: usize, fact: &Fact) -> Result<(), Violation> {
        let (name, heartbeat_ms) = (scene.name(peer), scene.plan.gossip.heartbeat_ms());
        let is_lost =
            |failures, contact_ms| failures >= FAILURES_UNTIL_UNREACHABLE && scene.at_ms >= contact_ms + heartbeat_ms;
        match fact {
            Fact::Rejected { reason, .. } => *self.rejects.entry(*reason).or_default() += 1,
            Fact::Merged { cells, .. } => self.cells_in += *cells as u64,
            Fact::RoundFailed { .. } => {
                self.failures += 1;
                self.failures_since_contact.add(1, true);
                // A frame that arrived before its sender became a peer does not begin the silence.
                if self.contact_ms.least == 0 && self.failures == 1 {
                    self.contact_ms.most = scene.at_ms;
                }
                self.is_loss_due =
                    !self.is_reported_lost && is_lost(self.failures_since_contact.least, self.contact_ms.most);
                // A refusal counts as contact only after its round has failed.
                if self.last_frame.is_none() && self.contact_ms.most == scene.at_ms {
                    self.failures_since_contact.least = 0;
                }
            }
            Fact::PeerLost { .. } => {
                let is_right =
                    !self.is_reported_lost && is_lost(self.failures_since_contact.most, self.contact_ms.least);
                ensure(is_right, || format!("{name} is reported as unreachable too early, or twice"))?;
                (self.is_reported_lost, self.is_loss_due) = (true, false);
            }
            Fact::PeerBack { .. } => {
                let is_right = std::mem::take(&mut self.is_reported_lost) && self.failures == 0;
                ensure(is_right, || format!("{name} is reported as reachable again without a loss or a round"))?;
            }
            _ => {}
        }
        Ok(())
    }

    fn check_stats(&self, scene: &Scene<'_>, stats: &PeerStats, view: &View) -> Result<(), Violation> {
        expect_within("frames_in", stats.frames_in, self.frames_in.range())?;
        expect_within("bytes_in", stats.bytes_in, self.bytes_in.range())?;
        expect_within("frames_out", stats.frames_out, self.frames_out.range())?;
        expect_within("bytes_out", stats.bytes_out, self.bytes_out.range())?;
        expect("cells_in", stats.cells_in, self.cells_in)?;
        expect("cells_out", stats.cells_out, self.cells_out)?;
        expect("rejects", &stats.rejects, &self.rejects)?;
        expect("failures", u64::from(stats.failures), self.failures)?;
        expect_within("failures_unheard", stats.failures_unheard.into(), self.failures_since_contact.range())?;
        expect("diverging_buckets", stats.diverging_buckets, None)?;
        if let Some((arrived, sent)) = self.last_frame {
            expect("last_exchange", stats.last_exchange, Some(arrived))?;
            expect("clock_offset_ms", stats.clock_offset_ms, Some(sent.0 as i64 - arrived.0 as i64))?;
            ensure(stats.state.is_some(), || "the statistic `state` is missing".into())?;
        }
        if let Some((sent_ms, replied_ms)) = self.last_round_ms {
            let round_trip_ms = stats.round_trip.map_or(u64::MAX, |span| span.as_millis() as u64);
            expect_within("round_trip", round_trip_ms, replied_ms - sent_ms..=scene.at_ms - sent_ms)?;
        }
        let is_acknowledged = self.repeated.1 >= REPLIES_UNTIL_DECODED && self.repeated.0.covers(view.cells.vector());
        let own = own_replica(view);
        let unacknowledged = view.cells.vector().get(own).saturating_sub(self.announced.get(own));
        expect_within("lag_ops", stats.lag_ops, unacknowledged..=if is_acknowledged { 0 } else { u64::MAX })?;
        expect_within("lag_entries", stats.lag_entries, self.entry_lag.bounds(view))?;
        ensure(!self.is_reported_lost || self.failures > 0, || "its return was not logged".into())
    }
}

/// Whether the simulator may request a replica's statistics. Any event lets a replica begin the work that is due,
/// which would change the order of the run.
pub(crate) fn may_request(replica: &Replica, now: Now) -> bool {
    replica.deadline().0 > now.tick && replica.view().signer.is_some()
}

fn own_replica(view: &View) -> ReplicaId {
    ReplicaId { node: view.identity.node, incarnation: view.identity.incarnation }
}

impl Process {
    /// The event because of which the statistics may differ from the messages.
    fn find_report_exemption(&self) -> Option<&'static str> {
        let events = [
            (self.counts.has_removed_peer, "peer removed"),
            (self.has_abandoned_rounds, "disk stalled"),
            (self.pending_write.is_some(), "write pending"),
        ];
        events.into_iter().find_map(|(applies, event)| applies.then_some(event))
    }
}

impl GossipMonitor {
    /// Checks that an event has caused the log events that it must. It makes the round with `failed_peer` fail.
    pub(super) fn check_log_events(
        &mut self,
        scene: &Scene<'_>,
        input: Input,
        failed_peer: Option<usize>,
        effects: &[Effect],
    ) -> Result<(), Violation> {
        let is_logged = |wanted: &dyn Fn(&Fact) -> bool| {
            effects.iter().any(|it| matches!(it, Effect::Note(fact) if wanted(fact)))
        };
        let process = &mut self.processes[scene.node];
        if std::mem::take(&mut process.counts.has_merged) {
            ensure(is_logged(&|fact| matches!(fact, Fact::Merged { .. })), || "a merge was not logged".into())?;
        }
        for effect in effects {
            if let (Effect::Reply { call, outcome: Err(reason) }, Input::Request { call: own, .. }) = (effect, input)
                && *call == own
                && !matches!(reason, Reject::Unavailable | Reject::Busy | Reject::NotAdmitted)
            {
                let is_logged = is_logged(&|fact| matches!(fact, Fact::Rejected { .. }));
                ensure(is_logged, || format!("a frame was rejected as {} without a log event", reason.name()))?;
            }
        }
        if process.counts.has_removed_peer || scene.hosts.has_failed_disk(scene.node) {
            return Ok(());
        }
        let timeout_ms = scene.plan.gossip.config().round_timeout.as_millis() as u64;
        for (peer, Link { round, counts, .. }) in process.links.iter().enumerate() {
            let is_over = |round: &Round| {
                scene.at_ms >= round.sent_ms + timeout_ms
                    || (failed_peer == Some(peer) && round.sent_ms < scene.at_ms)
            };
            let name = scene.name(peer);
            ensure(!round.as_ref().is_some_and(is_over), || {
                format!("a round with {name} failed without a log event")
            })?;
            ensure(!counts.is_loss_due, || format!("{name} is not reported as unreachable"))?;
        }
        Ok(())
    }

    /// Checks that a round fails only if no usable reply has arrived in time.
    pub(super) fn check_failure(
        &self,
        scene: &Scene<'_>,
        peer: usize,
        failed_peer: Option<usize>,
    ) -> Result<(), Violation> {
        let timeout_ms = scene.plan.gossip.config().round_timeout.as_millis() as u64;
        let process = &self.processes[scene.node];
        let is_late =
            process.links[peer].round.as_ref().is_some_and(|round| scene.at_ms >= round.sent_ms + timeout_ms);
        ensure(is_late || failed_peer == Some(peer) || process.counts.has_removed_peer, || {
            format!("a round with {} is reported as failed without a cause", scene.name(peer))
        })
    }

    /// Checks that each divergence is logged and counted once, and that its alarm stays raised.
    pub(super) fn check_alarms(&mut self, scene: &Scene<'_>, effects: &[Effect]) -> Result<(), Violation> {
        let counts = &mut self.processes[scene.node].counts;
        for effect in effects {
            match effect {
                Effect::Note(Fact::Diverged { with }) => {
                    ensure(counts.divergences.insert(*with), || "a lasting divergence was logged twice".into())?;
                }
                Effect::Report { stats, .. } => {
                    counts.next_report_ms = scene.at_ms + REPORT_INTERVAL_MS;
                    expect("divergences", stats.divergences, counts.divergences.len() as u64)?;
                    expect("alarms", &stats.alarms, &counts.divergences)?;
                    // A few cells differ, so most of the 256 buckets are equal.
                    for buckets in stats.peers.values().filter_map(|peer| peer.diverging_buckets) {
                        expect_within("diverging_buckets", buckets as u64, 1..=128)?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Whether to request the node's statistics now.
    pub(crate) fn is_report_due(&self, scene: &Scene<'_>) -> bool {
        let process = &self.processes[scene.node];
        let is_comparable =
            || if is_attacked(scene) { self.expects_divergence } else { process.find_report_exemption().is_none() };
        scene.at_ms >= process.counts.next_report_ms && is_comparable()
    }

    pub(super) fn check_stats(&mut self, scene: &Scene<'_>, stats: &Stats) -> Result<(), Violation> {
        self.processes[scene.node].counts.next_report_ms = scene.at_ms + REPORT_INTERVAL_MS;
        let process = &self.processes[scene.node];
        if let Some(event) = process.find_report_exemption() {
            scene.tally.add_exempt(INVARIANT.name, event, 1);
            return Ok(());
        }

        scene.tally.add_verdicts(INVARIANT.name, 1);
        let (Some(view), counts) = (&process.view, &process.counts) else { return Ok(()) };
        let total = |count: fn(&LinkCounts) -> u64| process.links.iter().map(|link| count(&link.counts)).sum::<u64>();
        expect("started_at", stats.started_at, scene.hosts.started_at(scene.node))?;
        expect("rounds_completed", stats.rounds_completed, total(|it| it.completed_rounds))?;
        expect("rounds_failed", stats.rounds_failed, counts.failed_rounds)?;
        expect("rejects", &stats.rejects, &counts.rejects)?;
        expect("unproven", stats.unproven, counts.unproven)?;
        expect("restored_ops", stats.restored_ops, counts.restored_ops)?;
        expect("skips", stats.skips, stats.peers.values().map(|peer| peer.skips).sum())?;
        expect("generation", stats.generation, view.cells.vector().get(own_replica(view)))?;
        expect("digest", &stats.digest, &view.cells.root().to_string())?;
        ensure(stats.state != Default::default(), || "the statistic `state` is missing".into())?;
        expect("divergences", (stats.divergences, stats.alarms.len()), (0, 0))?;
        expect_within("pushes", stats.pushes, 0..=total(|it| it.requests))?;
        let has_round = process.links.iter().any(|link| link.is_working);
        ensure(stats.last_round_at.is_some() || !has_round, || "the statistic `last_round_at` is missing".into())?;
        for (peer, id) in self.ids.iter().enumerate().filter(|(_, id)| view.pinned.contains_key(*id)) {
            let of_peer = |violation: Violation| {
                INVARIANT.violation(format!("for the peer {}, {}", scene.name(peer), violation.what))
            };
            let Some(reported) = stats.peers.get(id) else {
                return Err(of_peer(INVARIANT.violation("there are no statistics")));
            };
            process.links[peer].counts.check_stats(scene, reported, view).map_err(of_peer)?;
            expect("name", reported.name.as_ref(), view.nodes.get(id).map(|record| &record.name)).map_err(of_peer)?;
        }
        Ok(())
    }
}
