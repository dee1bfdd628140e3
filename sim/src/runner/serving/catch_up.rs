//! Checks that a node validates nothing until it has caught up, from the injected faults, the nodes' data and the
//! replies that were delivered.
//!
//! A wait begins when a node starts, which includes a join and a restore, and when its clock is outvoted. When the node
//! next validates, one of these must be true:
//!
//! * It has the changes that some peer had when the wait began. A peer that is `unconfirmed` or in `long_absence` does
//!   not count, because it may lack revocations itself.
//! * It has the changes of every peer that it certainly reached. A peer that has replied counts as reached for two
//!   heartbeats, or until `symbolon node resume`. After a start, so does a peer whose link has had no fault.
//!
//! The guarantees let a running node validate after a pause, after a jump of its clock, and while changes that a peer
//! has announced are in transit, so those begin no wait.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use anyhow::{Result, bail};
use symbolon_core::envelope::Purpose;
use symbolon_core::state::{Activity, EntryKind, View};
use symbolon_core::time::Wall;
use symbolon_core::wire::message::{self, Body};

use super::{ClusterSample, DAY_MS, DETECTION_DELAY_MS, MINUTE_MS, ServingCheck};
use crate::checks::{Observation, RecoveryStep};
use crate::coverage::NamedCounters;
use crate::history::FrameDecoder;
use crate::runner::RunState;

/// A node has handled a delivered message after this time.
const HANDLING_MS: u64 = 50;
/// States are kept for longer than any caller waits for a response.
const RETENTION_MS: u64 = 20_000;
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

#[derive(Clone, Copy, PartialEq, Eq)]
enum WaitCause {
    Start,
    Outvoted,
}

#[derive(Clone)]
struct Wait {
    cause: WaitCause,
    since_ms: u64,
    before: Arc<View>,
}

/// A wait that the node has ended by validating. The next sample judges it, when all faults until then are known.
#[derive(Clone)]
struct EndedWait {
    wait: Wait,
    at_ms: u64,
    view: Arc<View>,
    wall: Wall,
    replied_ms: BTreeMap<usize, u64>,
}

/// A peer's reply that was dated far from the node's clock.
#[derive(Clone, Copy)]
struct ClockVote {
    requested_ms: u64,
    at_ms: u64,
    offset_ms: i64,
}

/// The latest time at which a condition may have been true, given that it only changes at samples.
#[derive(Clone, Copy, Default)]
struct LastSeen {
    is_true: bool,
    at_ms: u64,
}

impl LastSeen {
    fn update(&mut self, is_true: bool, at_ms: u64) {
        if std::mem::replace(&mut self.is_true, is_true) || is_true {
            self.at_ms = at_ms;
        }
    }
}

#[derive(Clone, Copy, Default)]
struct LinkHistory {
    /// Some message may pass.
    open: LastSeen,
    /// A round may fail.
    hindered: LastSeen,
    /// All rounds may fail. On a link that is merely slow, some succeed.
    interrupted: LastSeen,
    /// A message from the peer may take much longer than the network's latency.
    delayed: LastSeen,
}

/// What one node has missed, and what it has received since.
#[derive(Clone, Default)]
pub(super) struct CatchUp {
    booted: Option<(u64, Arc<View>)>,
    wait: Option<Wait>,
    ended: Vec<EndedWait>,
    links: Vec<LinkHistory>,
    /// When each peer last completed a round of this process.
    replied_ms: BTreeMap<usize, u64>,
    votes: BTreeMap<usize, ClockVote>,
    /// The latest frames, with the time at which each was sent.
    sent: VecDeque<(u64, Arc<[u8]>)>,
    /// An operator's `--accept-clock` discards the votes that arrive until this time.
    ignores_votes_until_ms: u64,
    /// After an operator's `symbolon node resume`, a reply that arrives before this time creates no obligation.
    ignores_replies_until_ms: u64,
}

fn reports(view: &View, reasons: &[&str]) -> bool {
    view.readiness.reasons.iter().any(|(reason, _)| reasons.contains(reason))
}

impl ServingCheck {
    /// Manual: a node can lack a revocation if it "has not reached a peer [...] since you ran `symbolon node resume`".
    pub(crate) fn record_resume(&mut self, at_ms: u64, node: usize) {
        let state = &mut self.nodes[node].catch_up;
        state.replied_ms.clear();
        state.ignores_replies_until_ms = at_ms + HANDLING_MS;
    }

    /// Records the states of a node, and the beginning and the end of its waits.
    pub(crate) fn observe(&mut self, at_ms: u64, node: usize, observation: &Observation<'_>) {
        let state = &mut self.nodes[node].catch_up;
        match observation {
            Observation::Booted { view, .. } => {
                state.booted = Some((at_ms, Arc::clone(view)));
                state.wait = Some(Wait { cause: WaitCause::Start, since_ms: at_ms, before: Arc::clone(view) });
            }
            Observation::Ended => state.wait = None,
            Observation::Sent(frame) => {
                state.sent.truncate(MAX_SENT_FRAMES - 1);
                return state.sent.push_front((at_ms, Arc::from(*frame)));
            }
            Observation::Recovery(RecoveryStep::AcceptingClock) => {
                return state.ignores_votes_until_ms = at_ms + DETECTION_DELAY_MS;
            }
            Observation::Published { before, after, wall } => {
                // The node's report only adds an obligation. `has_lost_vote` determines when it is due.
                if reports(before, &["clock_outvoted"]) || reports(after, &["clock_outvoted"]) {
                    state.wait =
                        Some(Wait { cause: WaitCause::Outvoted, since_ms: at_ms, before: Arc::clone(before) });
                }
                if let Some(wait) = state.wait.take_if(|_| after.may(Activity::Validate)) {
                    let (view, replied_ms) = (Arc::clone(after), state.replied_ms.clone());
                    state.ended.push(EndedWait { wait, at_ms, view, wall: *wall, replied_ms });
                }
                return self.log.record(at_ms, node, (!reports(after, &["starting"])).then(|| Arc::clone(after)));
            }
            _ => return,
        }
        state.replied_ms.clear();
        state.votes.clear();
        self.log.connected_ms.retain(|(one, other), _| *one != node && *other != node);
        self.log.record(at_ms, node, None);
    }
}

impl RunState {
    /// Records a reply before the node handles it. It is decrypted only if a rule can depend on it.
    pub(crate) fn record_reply(&mut self, reply: DeliveredReply<'_>, decoder: impl FnOnce() -> FrameDecoder) {
        let DeliveredReply { node, peer, requested_ms, at_ms, wall, frame } = reply;
        let (serving, faults) = (&mut self.serving, &self.conditions);
        let state = &mut serving.nodes[node].catch_up;
        let connects =
            state.links.get(peer).is_some_and(|link| !link.hindered.is_true && link.hindered.at_ms < requested_ms)
                && !serving.log.connected_ms.contains_key(&(node, peer));
        let may_vote = faults.faults(node).clock_fault.or(faults.faults(peer).clock_fault).is_some();
        if !(connects || may_vote || state.wait.is_some()) || faults.faults(node).is_paused {
            return;
        }
        let gossip = self.plan.gossip.config();
        let is_awaited = at_ms + HANDLING_MS < requested_ms + gossip.round_timeout.as_millis() as u64
            && state.booted.as_ref().is_some_and(|(booted_ms, _)| *booted_ms <= requested_ms);
        let decoder = &*serving.decoder.get_or_insert_with(decoder);
        let packet = decoder.open(peer, node, frame);
        let Some(packet) = packet.filter(|packet| is_awaited && packet.purpose == Purpose::SyncReply) else { return };
        let (offset_ms, drift_ms) = (packet.sent.0 as i64 - wall.0 as i64, gossip.max_clock_drift.as_millis() as u64);
        state.votes.remove(&peer);
        // Refusals of key requests, code claims and presentations have the same purpose, but only rounds carry votes.
        let answers_round = || {
            let Ok(Body::Refusal(refusal)) = message::decode(&packet.body) else { return true };
            let frames = state.sent.iter().filter(|(sent_ms, _)| *sent_ms == requested_ms);
            let mut requests = frames.filter_map(|(_, request)| decoder.open(node, peer, request));
            requests.any(|request| request.purpose == Purpose::Sync && request.nonce == refusal.answers)
        };
        if offset_ms.unsigned_abs() > 2 * drift_ms && requested_ms > state.ignores_votes_until_ms && answers_round() {
            state.votes.insert(peer, ClockVote { requested_ms, at_ms, offset_ms });
        } else if offset_ms.unsigned_abs() < drift_ms / 2
            && matches!(message::decode(&packet.body), Ok(Body::Message(message)) if !message.is_membership_only)
        {
            if at_ms >= state.ignores_replies_until_ms {
                state.replied_ms.insert(peer, at_ms);
            }
            if connects {
                serving.log.connected_ms.insert((node, peer), at_ms);
            }
        }
    }
}

impl ClusterSample<'_> {
    /// Updates the history of every link, including those of nodes that are down.
    pub(super) fn record_links(&self, serving: &mut ServingCheck) {
        let (count, may_duplicate) = (self.views.len(), self.plan.weather.twice > 0);
        let (is_lossy, has_weather) = (self.conditions.is_lossy(), !self.plan.weather.is_healthy());
        for node in 0..count {
            let mut links = std::mem::take(&mut serving.nodes[node].catch_up.links);
            links.resize(count, LinkHistory::default());
            for (peer, link) in links.iter_mut().enumerate().filter(|(peer, _)| *peer != node) {
                let is_slow =
                    |end: usize| self.conditions.faults(end).is_paused || self.conditions.has_disk_fault(end);
                let is_blocked = |from: usize, to: usize| self.conditions.faults(from).blocked.contains(&to);
                let is_cut = is_blocked(node, peer) || is_blocked(peer, node);
                let is_stalled = is_slow(node) || is_slow(peer) || is_cut;
                let is_refused = is_stalled || !self.accepts_rounds(serving, node, peer);
                let (is_delayed, is_hindered) = (is_stalled || is_lossy, is_refused || is_lossy);
                let may_lose_all = is_lossy && (has_weather || self.is_too_slow(node) || self.is_too_slow(peer));
                link.interrupted.update(is_refused || may_lose_all, self.at_ms);
                link.open.update(self.may_reach(node, peer), self.at_ms);
                link.delayed.update(is_delayed || may_duplicate, self.at_ms);
                link.hindered.update(is_hindered, self.at_ms);
                if is_hindered {
                    serving.log.connected_ms.remove(&(node, peer));
                }
            }
            serving.nodes[node].catch_up.links = links;
        }
    }

    /// Manual: "A link that carries less than 40 KiB per round timeout can act as a partition."
    fn is_too_slow(&self, node: usize) -> bool {
        self.conditions.hosts[node]
            .kib_per_s
            .is_some_and(|rate| rate.get().saturating_mul(self.round_timeout_ms) < 40 * 1000)
    }

    /// Whether a peer certainly answers the node's rounds if they arrive.
    fn accepts_rounds(&self, serving: &ServingCheck, node: usize, peer: usize) -> bool {
        let booted = |end: usize| serving.nodes[end].catch_up.booted.as_ref();
        let (Some((_, own)), Some((booted_ms, _)), Some(view)) = (booted(node), booted(peer), &self.views[peer])
        else {
            return false;
        };
        let is_ordinary = |end: usize| {
            let history = &serving.nodes[end];
            !history.may_be_removed && !history.may_doubt_clock && !self.conditions.hosts[end].has_silent_address
        };
        // A peer rejects frames that seem to be from before its start.
        let is_settled = self.at_ms > booted_ms + self.walls_ms[node].abs_diff(self.walls_ms[peer]) + HANDLING_MS;
        // A round may have to open a connection first.
        let round_ms = 4 * self.plan.weather.latency.max.ms() + 2 * self.plan.weather.commit.max.ms() + HANDLING_MS;
        // Manual: a node that verifies a restored list of members "rejects all other requests".
        let may_verify_members = serving.is_on_new_machine(peer) && !self.is_ready(peer);
        self.conditions.faults(peer).process.is_some()
            && is_settled
            && !may_verify_members
            && !reports(view, &["starting"])
            && view.pinned.contains_key(&own.identity.node)
            && is_ordinary(node)
            && is_ordinary(peer)
            && self.clocks_agree(node, peer)
            && round_ms < self.round_timeout_ms
            && !serving.excludes_older
            && !serving.attacks.affects(node, peer, self.at_ms)
    }

    /// Whether the node has recently received replies from a majority of the members that agree on another time.
    pub(super) fn has_lost_vote(&self, serving: &ServingCheck, node: usize, view: &View) -> bool {
        let is_current = |(peer, vote): &(&usize, &ClockVote)| {
            vote.requested_ms > serving.nodes[node].clock_set_ms.max(serving.nodes[**peer].clock_set_ms)
                && (vote.at_ms + HANDLING_MS..vote.at_ms + self.plan.gossip.heartbeat_ms()).contains(&self.at_ms)
                && is_pinned(serving, view, **peer)
                && !serving.attacks.may_forge(node, **peer, vote.at_ms)
        };
        let offsets = || serving.nodes[node].catch_up.votes.iter().filter(is_current).map(|(_, vote)| vote.offset_ms);
        offsets().any(|lowest| {
            let group = lowest..lowest + self.drift_ms() as i64 / 2;
            self.is_majority(node, offsets().filter(|offset| group.contains(offset)).count())
        })
    }

    /// Judges the waits that a node has ended since the last sample.
    pub(super) fn check_catch_up(
        &self,
        serving: &mut ServingCheck,
        node: usize,
        tally: &NamedCounters,
    ) -> Result<()> {
        let ended = std::mem::take(&mut serving.nodes[node].catch_up.ended);
        ended.iter().try_for_each(|ended| self.check_wait(serving, node, ended, tally))
    }

    pub(super) fn discard_old_states(&self, serving: &mut ServingCheck) {
        let waits = serving.nodes.iter().filter_map(|history| history.catch_up.wait.as_ref());
        let oldest_ms = waits.map(|wait| wait.since_ms).fold(self.at_ms, u64::min);
        serving.log.discard_before(oldest_ms.saturating_sub(RETENTION_MS.max(2 * self.drift_ms())));
    }

    fn check_wait(
        &self,
        serving: &ServingCheck,
        node: usize,
        ended: &EndedWait,
        tally: &NamedCounters,
    ) -> Result<()> {
        let EndedWait { wait, view, wall, .. } = ended;
        let peers = || (0..self.views.len()).filter(|peer| *peer != node && is_pinned(serving, view, *peer));
        // A compromised member can claim that the node has all its changes.
        if serving.excludes_older || peers().any(|peer| serving.attacks.may_forge(node, peer, wait.since_ms)) {
            return Ok(());
        }
        // Older releases replicate fewer kinds of entries, and do not report that their data is stale.
        let is_uniform = self.plan.without_capabilities.is_empty()
            && (0..self.views.len()).all(|member| self.plan.runs_current_build(member));
        let states = |peer: usize| serving.log.views_since(peer, self.oldest_offer_ms(serving, node, peer, wait));
        let contains = |ours: &View, theirs: &View| {
            ours.cells.vector().covers(theirs.cells.vector()) && (!is_uniform || has_entries(ours, theirs, *wall))
        };
        let is_source = |ours: &View, peer: usize| {
            let is_stale = |theirs: &View| is_uniform && reports(theirs, &["unconfirmed", "long_absence"]);
            serving.nodes[node].catch_up.links[peer].open.at_ms >= self.oldest_offer_ms(serving, node, peer, wait)
                && states(peer).any(|(_, theirs)| !is_stale(theirs) && contains(ours, theirs))
        };
        let awaited_peer = |ours: &View| {
            let is_awaited = |peer: &usize| {
                self.has_reached(serving, node, *peer, ended)
                    && !states(*peer).any(|(_, theirs)| contains(ours, theirs))
            };
            peers().find(is_awaited).filter(|_| !peers().any(|peer| is_source(ours, peer)))
        };
        let (counter, event) = match wait.cause {
            WaitCause::Start => ("catch-up-after-start", "it started"),
            WaitCause::Outvoted => ("catch-up-after-vote", "its clock was last outvoted"),
        };
        let label = if awaited_peer(&wait.before).is_some() { "required" } else { "optional" };
        tally.increment("outcome", &format!("{counter} {label}"));
        let Some(peer) = awaited_peer(view) else { return Ok(()) };
        let (peer, since_ms) = (&self.plan.nodes[peer], wait.since_ms);
        bail!(
            "validates credentials although it has not received the changes that its reachable peer {peer} had when \
             {event}, at {}.{:03} s",
            since_ms / 1000,
            since_ms % 1000
        )
    }

    /// Whether the node cannot have regarded a peer as unreachable when it ended a wait.
    fn has_reached(&self, serving: &ServingCheck, node: usize, peer: usize, ended: &EndedWait) -> bool {
        // Manual: announced changes are awaited for "two heartbeats after its last message".
        let awaited_ms = 2 * self.plan.gossip.heartbeat_ms();
        let has_replied =
            ended.replied_ms.get(&peer).is_some_and(|at_ms| ended.at_ms + HANDLING_MS < at_ms + awaited_ms);
        // Peers reject the first incarnation of a replaced database if they know a later one.
        let is_undisturbed = ended.wait.cause == WaitCause::Start
            && serving.nodes[node].catch_up.links[peer].interrupted.at_ms < ended.wait.since_ms
            && !serving.nodes[node].may_be_unconfirmed
            && is_pinned(serving, &ended.wait.before, peer);
        has_replied || is_undisturbed
    }

    /// The earliest time at which a peer can have sent a message that the node accepted during a wait.
    fn oldest_offer_ms(&self, serving: &ServingCheck, node: usize, peer: usize, wait: &Wait) -> u64 {
        let transit_ms = self.plan.weather.latency.max.ms() + self.plan.weather.commit.max.ms() + HANDLING_MS;
        let delayed_ms = serving.nodes[node].catch_up.links[peer].delayed.at_ms;
        let mut age_ms = if delayed_ms + transit_ms < wait.since_ms { transit_ms } else { 2 * self.drift_ms() };
        // A node rejects requests that are dated before its start.
        if wait.cause == WaitCause::Start
            && !self.conditions.has_clock_fault_since(wait.since_ms.saturating_sub(age_ms))
        {
            age_ms = age_ms.min(self.walls_ms[peer].saturating_sub(self.walls_ms[node]) + HANDLING_MS);
        }
        wait.since_ms.saturating_sub(age_ms)
    }
}

fn is_pinned(serving: &ServingCheck, view: &View, peer: usize) -> bool {
    serving.nodes[peer].catch_up.booted.as_ref().is_some_and(|(_, its)| view.pinned.contains_key(&its.identity.node))
}

/// Whether a view has another's expiring entries, such as revocations, apart from those that it may purge or refuse.
fn has_entries(ours: &View, theirs: &View, wall: Wall) -> bool {
    let current_ms = wall.max(ours.entries.purge_mark()).0 + MINUTE_MS..wall.0 + 365 * DAY_MS;
    theirs.entries.iter().all(|(expiry, id, _)| {
        let is_optional = id.kind.is_best_effort() || [EntryKind::LISTED, EntryKind::RETIRED_KEY].contains(&id.kind);
        is_optional || !current_ms.contains(&expiry.0) || ours.entries.contains(id)
    })
}
