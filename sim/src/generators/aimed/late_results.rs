//! Generates plans in which the result of a round arrives after a gap that began while the round was open.
//!
//! Such a result describes the time before the gap, so it must not end the node's wait. In each episode, a peer accepts
//! a revocation during a silent partition, which ends just before the gap. The peer's own round is then still open, so
//! the node gets the revocation only by asking again, and `freshness` fails if it validates first.

use std::num::NonZeroU64;

use super::requests::{RequestStyle, Revocation};
use crate::checks::availability::serving::CLOCK_SETTLING_MS;
use crate::generators::generate::{one_of, step};
use crate::generators::script::Script;
use crate::generators::sequences::pick;
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{
    Anchor, AnchorEvent, ClockShift, DurationRange, InitialMembership, KeyedRng, NodeSelector, Plan, Span, Step,
};

const RNG_KEY: u64 = 1_031;
const ROUND_TIMEOUT_MS: u64 = 2_000;
const COMMIT_TIMEOUT_MS: u64 = 1_000;
const DRIFT_MS: u64 = 10_000;
const HOUR_MS: u64 = 3_600_000;
/// An upper bound for the cells that the requests of a plan create.
const MAX_CELLS: usize = 500;

/// A request that prepares a revocation has ended after this time.
const PREPARATION_MS: u64 = 150;

/// The times within an episode. A wrong clock begins at 0, so that the peers can outvote it before the round opens.
const ROUND_MS: u64 = 800;
/// By this time, the round's request has been sent and answered.
const SENT_MS: u64 = ROUND_MS + 60;
/// A commit that stalls after the request is overdue by this time.
const EARLIEST_GAP_MS: u64 = SENT_MS + COMMIT_TIMEOUT_MS + 150;
/// The round is still open at this time.
const LATEST_GAP_MS: u64 = ROUND_MS + ROUND_TIMEOUT_MS - 300;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// The clock jumps by more than the allowed drift, but peers accept it before and after, as after a suspension.
    Suspension,
    JumpAhead,
    FastClockCorrected,
    SlowClockCorrected,
    OverdueCommit,
    Restart,
    /// The process survives, and reloads its database.
    FailedCommit,
}

const CAUSES: [Cause; 7] = [
    Cause::Suspension,
    Cause::JumpAhead,
    Cause::FastClockCorrected,
    Cause::SlowClockCorrected,
    Cause::OverdueCommit,
    Cause::Restart,
    Cause::FailedCommit,
];

/// What arrives after the gap.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LateResult {
    Timeout,
    Reply,
    /// The peer's response to a corrupted request.
    Rejection,
    /// A request of the peer, which announces the state before its revocation.
    PeerRequest,
}

const RESULTS: [LateResult; 4] =
    [LateResult::Timeout, LateResult::Reply, LateResult::Rejection, LateResult::PeerRequest];

pub(crate) fn generate_late_results(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let members = Vec::from_iter(0..one_of(rng.at(0), &[2, 2, 3]));
    let plan = base_plan(seed, members.len(), rng.at(1));
    let recovery_ms = plan.settle_ms() + plan.transfer_ms(MAX_CELLS) + CLOCK_SETTLING_MS;
    let mut script = Script::new(plan, recovery_ms);

    for node in &members {
        script.run(*node, Silence { what: SilenceMode::Host });
    }
    script.converge(&members);

    // Each cause meets a timeout or a reply, and another result.
    let mut cases = Vec::new();
    for cause in CAUSES {
        let rng = rng.at(2).at(cause as u64);
        let first = rng.at(0).below(2) as usize;
        let second = (first + 1 + rng.at(1).below(3) as usize) % RESULTS.len();
        cases.extend([(cause, RESULTS[first]), (cause, RESULTS[second])]);
    }
    cases.sort_by_key(|(cause, result)| rng.at(3).at(*cause as u64).at(*result as u64).to_u64());

    for (number, (cause, result)) in (0..).zip(cases) {
        Episode::new(&members, number, rng.at(5).at(number)).add_to(&mut script, cause, result);
    }
    Episode::new(&members, 2 * CAUSES.len() as u64, rng.at(4)).add_meeting_to(&mut script);
    script.plan
}

/// The settings. The last node is a newcomer.
fn base_plan(seed: u64, members: usize, rng: KeyedRng) -> Plan {
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        newcomers: vec![default_node_name(members as u64)],
        ..Plan::with_nodes(members + 1)
    };

    let span = |key: u64, choices_ms: &[u64]| Span::from_ms(one_of(rng.at(key), choices_ms));
    plan.faults.latency = DurationRange { min: Span::from_ms(1), max: span(0, &[2, 5, 12]) };
    plan.faults.commit = DurationRange { min: Span::from_ms(1), max: span(1, &[2, 10]) };
    plan.faults.silent = 1_000;

    plan.gossip.interval = Some(span(2, &[1_000, 2_000]));
    plan.gossip.heartbeat = Some(span(3, &[4_000, 8_000]));
    plan.gossip.round_timeout = Some(Span::from_ms(ROUND_TIMEOUT_MS));
    plan.gossip.commit_timeout = Some(Span::from_ms(COMMIT_TIMEOUT_MS));
    plan.gossip.max_clock_drift = Some(Span::from_ms(DRIFT_MS));
    plan.gossip.part_cells = pick(rng.at(4), &[None, None, Some(4)]);
    plan
}

struct Episode<'a> {
    members: &'a [u64],
    /// The node that has the gap, and the one that has the revocation.
    victim: u64,
    peer: u64,
    /// The name of the episode's objects.
    name: String,
    gap_ms: u64,
    rng: KeyedRng,
    steps: Vec<Step>,
}

impl<'a> Episode<'a> {
    fn new(members: &'a [u64], number: u64, rng: KeyedRng) -> Episode<'a> {
        let count = members.len() as u64;
        let victim = rng.at(0).below(count);
        let peer = (victim + 1 + rng.at(1).below(count - 1)) % count;
        let gap_ms = rng.at(2).between(EARLIEST_GAP_MS, LATEST_GAP_MS);
        Episode { members, victim, peer, name: format!("late{number}"), gap_ms, rng, steps: Vec::new() }
    }

    fn add_to(mut self, script: &mut Script, cause: Cause, result: LateResult) {
        let revocation = self.prepare_revocation(script);

        self.add_open_round(result);
        self.add_gap(cause);
        self.add(self.gap_ms - one_of(self.rng.at(4), &[80, 300, 900]), self.peer, revocation.request);

        // The first request makes the node ask its peers, and also waits for their answers across the gap.
        if self.rng.at(5).permille(500) {
            self.add(self.gap_ms - 40, self.victim, revocation.probe.clone());
        }
        self.add(self.gap_ms + self.rng.at(6).below(ROUND_TIMEOUT_MS / 2), self.victim, revocation.probe.clone());
        self.add(self.gap_ms + ROUND_TIMEOUT_MS, self.victim, revocation.probe);

        script.start_timed(self.steps);
        script.converge(self.members);
    }

    /// Opens a round whose result is due after the gap, and isolates the peer until just before the gap.
    fn add_open_round(&mut self, result: LateResult) {
        let first = NonZeroU64::MIN;
        if result != LateResult::Timeout {
            let by = Span::from_ms(self.gap_ms - ROUND_MS + one_of(self.rng.at(7), &[10, 60, 200]));
            self.add(ROUND_MS, self.peer, DelayMessage { number: first, to: default_node_name(self.victim), by });
        }
        if result == LateResult::Rejection {
            self.add(ROUND_MS, self.victim, CorruptMessage { number: first, to: default_node_name(self.peer) });
        }

        let from_ms = if result == LateResult::Timeout { ROUND_MS } else { SENT_MS };
        self.add(from_ms, self.peer, self.partition(&[self.peer], self.until_gap(from_ms + 20)));

        let writer = if result == LateResult::PeerRequest { self.peer } else { self.victim };
        self.add(ROUND_MS, writer, self.write(8));
    }

    fn add_gap(&mut self, cause: Cause) {
        let Episode { victim, gap_ms, .. } = *self;
        let error_ms = one_of(self.rng.at(9), &[25_000, HOUR_MS, 9 * HOUR_MS]) as i64;
        let brief = Some(Span::from_ms(one_of(self.rng.at(10), &[5, 30])));

        match cause {
            Cause::Suspension => {
                let shift_ms = DRIFT_MS as i64 * 6 / 10;
                let lasts = Some(Span::from_ms(ROUND_TIMEOUT_MS - 100));
                self.add(0, victim, StepClock { by: ClockShift(-shift_ms), lasts: None });
                self.add(gap_ms, victim, StepClock { by: ClockShift(shift_ms), lasts });
            }
            Cause::JumpAhead => {
                let lasts = Some(Span::from_ms(one_of(self.rng.at(11), &[100, 1_200])));
                self.add(gap_ms, victim, StepClock { by: ClockShift(error_ms), lasts });
            }
            Cause::FastClockCorrected => {
                self.add(0, victim, StepClock { by: ClockShift(error_ms), lasts: self.until_gap(0) });
            }
            Cause::SlowClockCorrected => {
                self.add(0, victim, StepClock { by: ClockShift(-error_ms), lasts: self.until_gap(0) });
            }
            Cause::OverdueCommit => {
                self.add(SENT_MS, victim, StallDisk { yes: TrueFlag, lasts: self.until_gap(SENT_MS) });
                self.add(SENT_MS, victim, self.write(12));
            }
            Cause::Restart => self.add(gap_ms - 10, victim, Kill { yes: TrueFlag, lasts: brief }),
            Cause::FailedCommit => {
                self.add(gap_ms - 10, victim, FailDisk { yes: TrueFlag, lasts: brief });
                self.add(gap_ms - 10, victim, self.write(12));
            }
        }
    }

    /// The victim meets a newcomer that has joined without its knowledge. It first asks its known peers, so the gap
    /// begins with the timeout of a round.
    fn add_meeting_to(mut self, script: &mut Script) {
        let Episode { victim, peer, .. } = self;
        let newcomer = self.newcomer();
        let revocation = self.prepare_revocation(script);

        script.run(victim, self.partition(&[victim], None));
        script.run(peer, InviteNode { invitation: self.name.clone() });
        script.run(peer, Join { node: default_node_name(newcomer), invitation: self.name.clone() });
        script.converge(&Vec::from_iter((0..=newcomer).filter(|node| *node != victim)));

        self.add(0, victim, Heal { yes: TrueFlag });
        self.add(0, victim, self.partition(&[victim, newcomer], None));
        self.add(0, newcomer, self.write(8));

        // The round begins when the victim rejects the newcomer. After the heal, the peer must not introduce the
        // newcomer, and the newcomer must not relay the revocation.
        let heal_ms = ROUND_TIMEOUT_MS - one_of(self.rng.at(4), &[50, 300]);
        let lasts = Some(Span::from_ms(700));
        let steps = [
            (heal_ms - 200, peer, revocation.request),
            (heal_ms, victim, BlockInbound { yes: TrueFlag, lasts }.into()),
            (heal_ms, victim, Heal { yes: TrueFlag }.into()),
            (heal_ms + 1, peer, Cut { to: default_node_name(newcomer), lasts }.into()),
        ];
        for (delay_ms, node, action) in steps {
            let when = Anchor {
                on: Some(NodeSelector::One(default_node_name(victim))),
                delay: Span::from_ms(delay_ms),
                timeout: Some(Span::from_ms(3 * ROUND_TIMEOUT_MS)),
                ..Anchor::new(AnchorEvent::Reply)
            };
            self.steps.push(Step { when: Some(when), ..step(0, node, action) });
        }

        self.add(5 * ROUND_TIMEOUT_MS, victim, revocation.probe);
        script.start_timed(self.steps);
    }

    /// Obtains a credential on the peer, and lets the members agree.
    fn prepare_revocation(&self, script: &mut Script) -> Revocation {
        let mut revocation = RequestStyle::Steps.revocation(&self.name, self.rng.at(3));
        for action in revocation.preparation.drain(..) {
            script.start(self.peer, action);
            script.wait(PREPARATION_MS);
        }
        script.converge(self.members);
        revocation
    }

    /// A partition between these nodes and all others.
    fn partition(&self, side: &[u64], lasts: Option<Span>) -> Partition {
        let others = (0..=self.newcomer()).filter(|node| !side.contains(node)).map(default_node_name).collect();
        Partition { groups: vec![side.iter().copied().map(default_node_name).collect(), others], lasts }
    }

    fn newcomer(&self) -> u64 {
        self.members.len() as u64
    }

    fn until_gap(&self, from_ms: u64) -> Option<Span> {
        Some(Span::from_ms(self.gap_ms - from_ms))
    }

    fn write(&self, key: u64) -> StepAction {
        RequestStyle::Steps.write(&format!("{}-{key}", self.name), self.rng.at(key))
    }

    fn add(&mut self, at_ms: u64, node: u64, action: impl Into<StepAction>) {
        self.steps.push(step(at_ms, node, action.into()));
    }
}
