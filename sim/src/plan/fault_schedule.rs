//! Generates the settings and faults of a mixed plan, as a sequence of calm, single-fault and multi-fault periods. Each
//! seed enables a random subset of the fault families.

use std::ops::Range;

use super::draw::{self, groups, one_of, step};
use super::names::name;
use super::verb::*;
use super::{Act, ClockError, KeyedRng, Plan, Span, Start, Step, Tokens, What};

/// The label of this generator's random draws.
const SCHEDULE: u64 = 72;
/// No fault begins before this time, so that the workload can create its population.
const SETUP_MS: u64 = 3_000;
const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The families of [`draw::fault`] that require a second node.
const LINK_FAMILIES: [u64; 3] = [6, 7, 10];
/// The longest duration of a fault of [`draw::fault`].
const BRIEF_MS: u64 = 4_000;

/// A plan without requests, and the periods in which the workload should place them.
pub(super) fn draw_faults(seed: u64, is_turmoil: bool) -> (Plan, Vec<Range<u64>>) {
    let rng = KeyedRng::of(seed, SCHEDULE);
    let plan = settings(seed, rng.at(0), is_turmoil);
    let nodes = plan.nodes.len() as u64;
    let mut schedule = Schedule { plan, nodes, at_ms: SETUP_MS, steps: Vec::new(), windows: Vec::new() };
    let is_enabled =
        |family: &u64| rng.at(1).at(*family).permille(300) && (nodes > 1 || !LINK_FAMILIES.contains(family));
    let families: Vec<u64> = (0..draw::FAMILIES).filter(is_enabled).collect();
    schedule.operate(2_000);
    for period in 0..rng.at(2).between(1, 2) {
        schedule.brief_faults(rng.at(3).at(period), &families);
    }
    if rng.at(4).permille(400) {
        schedule.time_skip(rng.at(5));
    }
    schedule.finish()
}

fn settings(seed: u64, rng: KeyedRng, is_turmoil: bool) -> Plan {
    let nodes = one_of(rng.at(0), &[1, 1, 2, 2, 2, 3, 3, 3, 3, 3, 4, 5]);
    let (gossip, tokens) = draw::pace(rng.at(1));
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: Start::Acquainted,
        cluster_key: true,
        gossip,
        tokens: Tokens { codes: tokens.codes, ..Tokens::default() },
        ..Plan::of(nodes as usize)
    };
    if rng.at(2).permille(500) {
        plan.weather = draw::weather(rng.at(3), rng.at(4));
    }
    let clocks = (0..nodes).map(|node| (name(node), draw::clock(rng.at(5), node)));
    plan.clocks = clocks.filter(|(_, error)| *error != ClockError::default()).collect();
    if nodes > 1 && rng.at(6).permille(80) {
        plan.previous_release = vec![name(rng.at(7).below(nodes))];
    }
    if is_turmoil {
        // Many waits last two heartbeats, and simulated time is expensive in this mode.
        plan.gossip.heartbeat = Some(Span::of_ms(2_000));
    }
    plan.callers.poll_readiness = is_turmoil.then_some(Span::of_ms(5_000));
    plan
}

/// A plan under construction. Each period begins at `at_ms` and advances it.
struct Schedule {
    plan: Plan,
    nodes: u64,
    at_ms: u64,
    steps: Vec<Step>,
    windows: Vec<Range<u64>>,
}

impl Schedule {
    fn add(&mut self, node: u64, verb: impl Into<Verb>) {
        self.steps.push(step(self.at_ms, node, verb.into()));
    }

    /// Lets time pass with operations.
    fn operate(&mut self, span_ms: u64) {
        self.windows.push(self.at_ms..self.at_ms + span_ms);
        self.at_ms += span_ms;
    }

    /// One short fault, or several that overlap, followed by a calm period.
    fn brief_faults(&mut self, rng: KeyedRng, families: &[u64]) {
        let count = if families.is_empty() { 0 } else { one_of(rng.at(0), &[1, 1, 3, 5]) };
        for rng in (0..count).map(|number| rng.at(1).at(number)) {
            for step in draw::fault(rng, self.steps.len() as u64, self.nodes, families) {
                let at_ms = match step.verb {
                    Verb::Backup(_) => rng.at(20).between(SETUP_MS, self.at_ms),
                    _ => self.at_ms + rng.at(21).below(1_000),
                };
                self.steps.push(Step { at: Some(Span::of_ms(at_ms)), ..step });
            }
        }
        self.operate(BRIEF_MS);
        self.at_ms += 3_000;
        self.operate(1_500);
    }

    /// Hours or days pass, often during a partition with operations on both sides.
    fn time_skip(&mut self, rng: KeyedRng) {
        let is_split = self.nodes > 1 && rng.at(0).permille(600);
        if is_split {
            self.add(0, Partition { groups: groups(rng.at(1), self.nodes), lasts: None });
            self.operate(2_000);
        }
        let hours = one_of(rng.at(2), &[1, 9, 48, 8 * 24, 29 * 24 + 12, 35 * 24, 35 * 24, 400 * 24]);
        let span = Span::of_ms(hours * HOUR_MS);
        let skip = SkipTime { span, running: span.ms() < 40 * DAY_MS && rng.at(3).permille(600) };
        self.add(0, skip.clone());
        self.at_ms += skip.duration_ms(&self.plan);
        self.operate(1_500);
        if is_split {
            self.add(0, Heal { yes: Yes });
            self.at_ms += self.plan.gossip.heartbeat_ms();
        }
        self.operate(2_500);
    }

    fn finish(mut self) -> (Plan, Vec<Range<u64>>) {
        draw::set_apart(&mut self.steps);
        self.steps.sort_by_key(|step| step.at);
        let acts = self.steps.into_iter().map(|step| Act { line: 0, scene: None, what: What::Step(step) });
        (Plan { acts: acts.collect(), until: Span::of_ms(self.at_ms), ..self.plan }, self.windows)
    }
}
