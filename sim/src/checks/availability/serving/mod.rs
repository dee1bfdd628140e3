//! Checks the availability guarantee of `docs/reference/guarantees.md` in both simulated modes. The injected faults
//! determine whether a node must serve requests, must refuse to validate credentials, or may do either.
//!
//! A node that validates too early violates `freshness` (safety), and one that serves too late violates `serving`
//! (liveness).

mod catch_up;
mod clocks;
mod gaps;
mod keys;
mod links;
mod missing;
pub(crate) mod one_way;
mod outages;
mod replies;
mod reports;
mod stale;
mod stalled_disk;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use symbolon_core::state::{Activity, View};
use symbolon_core::time::Wall;

use self::clocks::ClockHistory;
use self::gaps::GapHistory;
use self::keys::KeyHistory;
use self::links::LinkHistory;
use self::one_way::OneWayLinks;
use self::outages::OutageHistory;
pub(crate) use self::replies::DeliveredReply;
use self::replies::ReplyHistory;
use self::stale::Staleness;
use self::stalled_disk::CommitHistory;
use super::clock_jumps;
use crate::checks::{Evidence, Invariant, ReplicationLog, Violation};
use crate::coverage::NamedCounters;
use crate::environment::conditions::{FaultConditions, NodeFaults};
use crate::history::FrameDecoder;
use crate::plan::Plan;
use crate::plan::action::StepAction;

pub(crate) static SERVING: Invariant = Invariant {
    name: "serving",
    statement: "A node stops serving only when an injected fault requires or allows it, and resumes in time.",
    evidence: Evidence::Mutant("one-vote-outvotes"),
    observer: None,
    only_in: None,
};

pub(crate) static FRESHNESS: Invariant = Invariant {
    name: "freshness",
    statement: "A node validates nothing while known to be stale, or before catching up with all reachable peers.",
    evidence: Evidence::Mutant("slow-transfer-counts-as-done"),
    observer: None,
    only_in: None,
};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
const MAX_ABSENCE_MS: u64 = 7 * DAY_MS;
/// A node waits for its peers 20 minutes after its last write, and an idle node writes about every ten minutes.
const SHORT_STOP_MS: u64 = 8 * MINUTE_MS;
/// A node trusts a clock that has been stable for this long.
pub(crate) const CLOCK_SETTLING_MS: u64 = MINUTE_MS;
/// The time that a node may take to notice a condition of which no message informs it.
pub(crate) const DETECTION_DELAY_MS: u64 = 2_500;
/// A node has handled a delivered message after this time.
const HANDLING_MS: u64 = 50;
/// States are kept for longer than any caller waits for a response.
const RETENTION_MS: u64 = 20_000;

/// The effects of past faults on each node.
#[derive(Default)]
pub struct ServingCheck {
    nodes: Vec<NodeHistory>,
    /// The time of the last sample.
    sampled_ms: u64,
    pub(crate) log: ReplicationLog,
    decoder: Option<FrameDecoder>,
    pub(crate) one_way_links: OneWayLinks,
}

#[derive(Clone, Default)]
struct NodeHistory {
    /// The faults and the calendar time at the latest sample at which the process ran.
    faults: NodeFaults,
    ran_ms: u64,
    /// The latest start of the process or change of its clock.
    clock_set_ms: u64,
    ready_since_ms: Option<u64>,
    /// The wall clock when the node last served, and the range of its readings since.
    served_ms: Option<u64>,
    wall_range_ms: Option<(u64, u64)>,
    /// The clock has had a fault since the node last served with a correct one.
    may_doubt_clock: bool,
    was_far_ahead: bool,
    /// The latest sample at which the clock was more than a day fast, and its reading.
    far_ahead_reading: Option<(u64, u64)>,
    may_be_unconfirmed: bool,
    /// The node has certainly been absent, and nothing can have ended its wait.
    is_absent: bool,
    /// The peers that the node may have met during that wait.
    contacted_peers: BTreeSet<usize>,
    /// The process started after a short stop, and has neither served nor met a peer.
    is_restarting_alone: bool,
    /// After a restore on a new machine, the peers that cannot have responded yet.
    unanswered: Option<BTreeSet<usize>>,
    outages: OutageHistory,
    clock: ClockHistory,
    keys: KeyHistory,
    gaps: GapHistory,
    links: Vec<LinkHistory>,
    replies: ReplyHistory,
    commits: CommitHistory,
}

impl ServingCheck {
    pub(crate) fn new(plan: &Plan) -> ServingCheck {
        ServingCheck { nodes: vec![NodeHistory::default(); plan.nodes.len()], ..ServingCheck::default() }
    }

    /// Records the lasting effects of a step that begins.
    pub(crate) fn record_step(&mut self, node: usize, action: &StepAction) {
        if action.loses_data() {
            self.end_wait(node);
            let history = &mut self.nodes[node];
            (history.may_be_unconfirmed, history.served_ms, history.ready_since_ms) = (true, None, None);
        }
    }

    /// Records that a node's list of members comes from a backup.
    pub(crate) fn record_new_machine(&mut self, plan: &Plan, node: usize) {
        let peers =
            (0..plan.nodes.len()).filter(|peer| *peer != node && plan.is_member(*peer) && !plan.is_newcomer(*peer));
        self.nodes[node].unanswered = plan.has_cluster_key().then(|| peers.collect());
    }

    /// Records a command that may end the node's wait for its peers.
    pub(crate) fn end_wait(&mut self, node: usize) {
        let history = &mut self.nodes[node];
        history.is_absent = false;
        history.unanswered.iter_mut().for_each(BTreeSet::clear);
    }

    pub(crate) fn is_on_new_machine(&self, node: usize) -> bool {
        self.nodes[node].unanswered.is_some()
    }

    /// Whether the node's clock was more than a day fast, and the node has not recovered since.
    pub(crate) fn was_far_ahead(&self, node: usize) -> bool {
        self.nodes[node].was_far_ahead
    }

    /// Whether the node's clock may show that it has not served for too long. A replaced database may have any age.
    pub(crate) fn may_exceed_max_absence(&self, node: usize) -> bool {
        let history = &self.nodes[node];
        history.may_be_unconfirmed
            || history.wall_range_ms.is_some_and(|(low, high)| high - low > MAX_ABSENCE_MS - HOUR_MS)
    }

    fn is_pinned(&self, view: &View, peer: usize) -> bool {
        self.nodes[peer].gaps.booted.as_ref().is_some_and(|(_, its)| view.pinned.contains_key(&its.identity.node))
    }

    /// The peers in a node's view that have run at some time.
    fn peers_of(&self, node: usize, view: &View) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(move |peer| *peer != node && self.is_pinned(view, *peer))
    }
}

/// Whether a view has this reason for not being ready.
fn reports(view: &View, reason: &str) -> bool {
    view.readiness.reasons.iter().any(|(name, _)| *name == reason)
}

/// The cluster at one instant.
pub struct ClusterSample<'a> {
    at_ms: u64,
    plan: &'a Plan,
    conditions: &'a FaultConditions,
    views: Vec<Option<Arc<View>>>,
    walls_ms: Vec<u64>,
    round_timeout_ms: u64,
}

impl<'a> ClusterSample<'a> {
    /// `views` has the state from which each running node serves, and `walls_ms` the reading of each wall clock.
    pub fn new(
        at_ms: u64,
        plan: &'a Plan,
        conditions: &'a FaultConditions,
        views: Vec<Option<Arc<View>>>,
        walls_ms: Vec<u64>,
    ) -> ClusterSample<'a> {
        let round_timeout_ms = plan.gossip.config().round_timeout.as_millis() as u64;
        ClusterSample { at_ms, plan, conditions, views, walls_ms, round_timeout_ms }
    }

    /// Updates the history of every running node, and compares its actual readiness with the expected one.
    pub fn check(&self, serving: &mut ServingCheck, tally: &NamedCounters) -> Result<(), Violation> {
        let mut nodes = 0..self.views.len();
        for node in nodes.clone().filter(|node| self.conditions.faults(*node).process.is_some()) {
            self.record_faults(&mut serving.nodes[node], node);
        }
        self.record_links(serving);
        serving.log.discard_before(self.at_ms.saturating_sub(RETENTION_MS.max(2 * self.drift_ms())));

        nodes.try_for_each(|node| self.check_node(serving, node, tally))?;
        serving.sampled_ms = self.at_ms;
        serving.nodes.iter_mut().for_each(|history| history.commits.end_sample());
        self.check_one_way_links(serving, tally)
    }

    /// All other nodes of the plan.
    fn peers(&self, node: usize) -> impl Iterator<Item = usize> + use<> {
        (0..self.views.len()).filter(move |peer| *peer != node)
    }

    /// Whether a peer runs, and may exchange some messages with the node.
    fn may_reach(&self, node: usize, peer: usize) -> bool {
        let is_open = |from: usize, to: usize| !self.conditions.faults(from).blocked.contains(&to);
        let runs = self.conditions.faults(peer).process.is_some() || self.views[peer].is_some();
        peer != node && runs && (is_open(node, peer) || is_open(peer, node))
    }

    fn possibly_reachable_peers(&self, node: usize) -> impl Iterator<Item = usize> {
        (0..self.views.len()).filter(move |peer| self.may_reach(node, *peer))
    }

    /// The members that the node certainly reaches.
    fn reachable_members(&self, node: usize) -> impl Iterator<Item = usize> {
        self.possibly_reachable_peers(node).filter(move |peer| {
            self.conditions.can_communicate(node, *peer)
                && !self.may_be_removed(*peer)
                && self.are_peers(node, *peer)
                && !self.conditions.attacks.affects(node, *peer, self.at_ms)
        })
    }

    fn are_peers(&self, a: usize, b: usize) -> bool {
        let pins = |one: &View, other: &View| one.pinned.contains_key(&other.identity.node);
        self.views[a].as_ref().zip(self.views[b].as_ref()).is_some_and(|(a, b)| pins(a, b) && pins(b, a))
    }

    fn is_ready(&self, node: usize) -> bool {
        self.views[node].as_ref().is_some_and(|view| view.readiness.is_ready())
    }

    fn is_majority(&self, node: usize, count: usize) -> bool {
        self.views[node].as_ref().is_some_and(|view| count * 2 > view.pinned.len() + 1)
    }

    fn may_be_removed(&self, node: usize) -> bool {
        self.conditions.periods(node).removed.has_occurred()
    }

    fn drift_ms(&self) -> u64 {
        self.plan.gossip.config().max_clock_drift.as_millis() as u64
    }

    fn clocks_agree(&self, a: usize, b: usize) -> bool {
        self.walls_ms[a].abs_diff(self.walls_ms[b]) < self.drift_ms() / 2
    }

    fn record_faults(&self, history: &mut NodeHistory, node: usize) {
        let faults = self.conditions.faults(node);
        let wall_ms = self.walls_ms[node];
        let calendar_ms = self.conditions.calendar_ms(self.at_ms);

        if history.faults.process != faults.process {
            self.record_start(history, node);
        }
        if (history.faults.process, history.faults.clock_fault) != (faults.process, faults.clock_fault) {
            history.clock_set_ms = self.at_ms;
            history.ready_since_ms = None;
        }

        self.record_clock(&mut history.clock, node, history.faults.is_paused);
        history.gaps.sample_clock(self.at_ms, wall_ms);
        history.may_doubt_clock |= faults.clock_fault.is_some();
        if wall_ms > calendar_ms + DAY_MS {
            history.was_far_ahead = true;
            history.far_ahead_reading = Some((self.at_ms, wall_ms));
        }
        let (low_ms, high_ms) = history.wall_range_ms.unwrap_or((wall_ms, wall_ms));
        history.wall_range_ms = Some((low_ms.min(wall_ms), high_ms.max(wall_ms)));

        history.faults.clone_from(faults);
        history.ran_ms = calendar_ms;
    }

    fn record_start(&self, history: &mut NodeHistory, node: usize) {
        let wall_ms = self.walls_ms[node];
        let stopped_ms = self.conditions.calendar_ms(self.at_ms) - history.ran_ms;

        // A process with a wrong clock may have stored any time as that of its last write.
        let served_ms = history.served_ms.filter(|_| !history.may_doubt_clock);
        history.is_absent = served_ms.is_some() && (history.is_absent || stopped_ms > MAX_ABSENCE_MS + HOUR_MS);
        history.is_restarting_alone =
            history.ready_since_ms.is_some() && served_ms.is_some_and(|ms| wall_ms < ms + SHORT_STOP_MS);

        history.clock = ClockHistory::at_start(self.at_ms, wall_ms, served_ms);
        history.outages.record_new_process(self.at_ms);
    }

    /// Ends the waits that a peer may have ended, and forgets the faults from which the node has recovered.
    fn record_contacts(&self, serving: &mut ServingCheck, node: usize) {
        if (0..self.views.len()).any(|peer| self.conditions.attacks.may_forge(node, peer, self.at_ms)) {
            serving.end_wait(node);
        }
        let contacts: Vec<usize> = self.possibly_reachable_peers(node).collect();
        let may_be_current =
            contacts.iter().map(|peer| &serving.nodes[*peer]).any(|peer| !peer.is_absent || peer.may_doubt_clock);
        // A node whose backup predates the cluster key serves alone until a member shows that its data is outdated.
        let may_rejoin = self.views[node]
            .as_ref()
            .is_some_and(|view| view.roster.key().is_none() && self.may_meet_member(serving, node, view));
        let history = &mut serving.nodes[node];
        history.contacted_peers.retain(|_| history.is_absent);
        history.contacted_peers.extend(&contacts);
        history.is_absent &= !may_be_current && !self.is_majority(node, history.contacted_peers.len() + 1);
        history.is_restarting_alone &= contacts.is_empty() && !self.is_ready(node) && !history.may_doubt_clock;
        history.unanswered.iter_mut().for_each(|peers| peers.retain(|peer| !contacts.contains(peer)));
        let is_serving = self.is_ready(node) && self.conditions.can_communicate(node, node);
        history.ready_since_ms = is_serving.then(|| history.ready_since_ms.unwrap_or(self.at_ms));
        if history.ready_since_ms.is_some_and(|since_ms| self.at_ms > since_ms + DETECTION_DELAY_MS) {
            history.may_be_unconfirmed &= may_rejoin;
            history.unanswered = None;
            if history.faults.clock_fault.is_none() {
                (history.may_doubt_clock, history.was_far_ahead) = (false, false);
                let wall_ms = self.walls_ms[node];
                (history.served_ms, history.wall_range_ms) = (Some(wall_ms), Some((wall_ms, wall_ms)));
            }
        }
    }

    fn check_node(&self, serving: &mut ServingCheck, node: usize, tally: &NamedCounters) -> Result<(), Violation> {
        self.check_catch_up(serving, node, tally).map_err(|error| self.violation(&FRESHNESS, node, error))?;
        if self.conditions.faults(node).process.is_none() {
            return Ok(());
        }
        self.record_contacts(serving, node);

        let mut staleness = None;
        if let Some(view) = &self.views[node] {
            self.check_stalled_disk(serving, node, view, tally)?;
            staleness = self.staleness(serving, node, view);
            tally.add_verdicts(FRESHNESS.name, u64::from(staleness.is_some()));
            if let Some(cause) = staleness.filter(|_| view.may(Activity::Validate)) {
                let problem = format!("validates credentials although {}", cause.description());
                return Err(self.violation(&FRESHNESS, node, problem));
            }
        }

        self.check_serving(serving, node, staleness.map(Staleness::exemption), tally)
            .map_err(|error| self.violation(&SERVING, node, error))?;

        let Some(view) = &self.views[node] else { return Ok(()) };
        self.check_unconfirmed_clock(serving, node)
            .map_err(|error| self.violation(&clock_jumps::INVARIANT, node, error))?;
        self.check_reports(serving, node, view)
            .and_then(|()| self.check_expiry(&serving.nodes[node], node, view))
            .map_err(|error| self.violation(&SERVING, node, error))
    }

    fn violation(&self, invariant: &'static Invariant, node: usize, problem: impl Display) -> Violation {
        invariant.violation(format!("{} {problem}", self.plan.nodes[node])).on(node)
    }

    fn check_expiry(&self, history: &NodeHistory, node: usize, view: &View) -> Result<()> {
        let wall = Wall(self.walls_ms[node]);
        let in_future = wall.after(Duration::from_millis(3 * self.drift_ms()));
        let has_noticed = history.ready_since_ms.is_some_and(|since_ms| self.at_ms > since_ms + DETECTION_DELAY_MS);
        ensure!(
            !has_noticed || !view.has_expired(in_future, wall),
            "is ready, but regards new credentials as expired"
        );
        Ok(())
    }

    /// The time that the largest transfer between the node and a peer may take.
    fn transfer_ms(&self, node: usize, view: &View) -> u64 {
        let sizes = self
            .possibly_reachable_peers(node)
            .filter_map(|peer| Some(self.views[peer].as_ref()?.cells.len().max(view.cells.len())));
        self.plan.transfer_ms(sizes.max().unwrap_or(0))
    }
}
