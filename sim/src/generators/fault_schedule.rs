//! Generates the settings and faults of a mixed plan, as a sequence of calm, single-fault and multi-fault periods. Each
//! seed enables a random subset of the fault families.

use std::num::NonZeroU64;
use std::ops::Range;

use super::default_timers::{self, long_partition_ms, uses_default_timers};
use super::generate::{self, one_of, partition_groups, step};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{
    ClockError, ClockShift, InitialMembership, KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step,
    TokenSettings,
};

/// The label of this generator's random draws.
const SCHEDULE_RNG_KEY: u64 = 72;
/// No fault begins before this time, so that the workload can create its population.
const SETUP_MS: u64 = 3_000;
const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The families of [`generate::random_fault`] that require a second node.
const LINK_FAMILIES: [u64; 3] = [6, 7, 10];
/// The longest duration of a fault of [`generate::random_fault`].
const MAX_BRIEF_FAULT_MS: u64 = 4_000;

/// Long enough for a node to trust a stable clock, which takes a minute.
const CLOCK_SETTLING_MS: u64 = 62_000;
/// The families of short faults that [`generate::random_fault`] lacks.
const FULL_DISK_FAMILY: u64 = generate::FAULT_FAMILY_COUNT;
const SLOW_LINK_FAMILY: u64 = FULL_DISK_FAMILY + 1;
const STOP_FAMILY: u64 = FULL_DISK_FAMILY + 2;

/// A plan without operations, and the periods in which the workload should place them.
pub(super) fn generate_faults(seed: u64, is_turmoil: bool) -> (Plan, Vec<Range<u64>>) {
    let rng = KeyedRng::new(seed, SCHEDULE_RNG_KEY);
    let nodes = one_of(rng.at(0).at(0), &[1, 1, 2, 2, 2, 3, 3, 3, 3, 3, 4, 5]);
    let plan = base_plan(seed, rng.at(0), nodes, is_turmoil);
    let mut schedule = ScheduleBuilder::new(plan, is_turmoil);
    let is_enabled =
        |family: &u64| rng.at(1).at(*family).permille(300) && (nodes > 1 || !LINK_FAMILIES.contains(family));
    let families: Vec<u64> = (0..=STOP_FAMILY).filter(is_enabled).collect();
    schedule.add_unresponsive_hosts(rng.at(6));
    schedule.run_workload(2_500);
    schedule.add_brief_faults(rng.at(3), &families);
    generate::separate_clock_jumps(&mut schedule.steps);
    let (period, is_cluster) = (rng.at(7), nodes > 1);
    match rng.at(2).below(20) {
        0..=4 => schedule.add_clock_faults(period),
        5..=7 if is_cluster => schedule.add_long_outage(period),
        8..=10 if is_cluster => schedule.add_node_removal(period),
        11..=12 => schedule.add_restore(period),
        13..=14 if is_cluster && !is_turmoil && schedule.plan.faults.is_healthy() => {
            schedule.add_slow_transfer(period)
        }
        15..=16 if is_cluster => schedule.add_long_absence(period),
        17 if is_cluster => schedule.add_one_way_link(period),
        _ => {}
    }
    if rng.at(4).permille(450) {
        schedule.add_time_skip(rng.at(5));
    }
    schedule.finish()
}

/// A partition of the first node from all others, without other faults. Days may pass during it and after it. The
/// periods are: before the partition, its beginning, its end, and the end of the plan.
pub(super) fn generate_partition(seed: u64, is_turmoil: bool) -> (Plan, Vec<Range<u64>>) {
    let rng = KeyedRng::new(seed, SCHEDULE_RNG_KEY);
    let nodes = one_of(rng.at(1), &[2, 3, 3, 3, 4]);
    let mut plan = Plan { faults: Default::default(), ..base_plan(seed, rng.at(0), nodes, is_turmoil) };
    plan.gossip.heartbeat = Some(Span::from_ms(2_000));
    let mut schedule = ScheduleBuilder::new(plan, is_turmoil);
    let wait = |schedule: &mut ScheduleBuilder, rng: KeyedRng| {
        schedule.at_ms += 3_000;
        if let Some(days) = [2, 6, 25, 35].get(rng.at(0).below(7) as usize) {
            schedule.add_skip_step(days * DAY_MS, rng.at(1).permille(600));
            schedule.at_ms += 5_000;
        }
        schedule.run_workload(1_000);
        schedule.at_ms += 1_000;
    };
    schedule.run_workload(1_000);
    schedule.at_ms += 2_000;
    schedule.add_step(
        0,
        Partition {
            groups: vec![vec![default_node_name(0)], (1..nodes).map(default_node_name).collect()],
            lasts: None,
        },
    );
    schedule.run_workload(1_500);
    schedule.at_ms += long_partition_ms(seed, is_turmoil).unwrap_or(0);
    wait(&mut schedule, rng.at(2));
    schedule.add_step(0, Heal { yes: TrueFlag });
    schedule.at_ms += 3_000;
    wait(&mut schedule, rng.at(3));
    schedule.finish()
}

fn base_plan(seed: u64, rng: KeyedRng, nodes: u64, is_turmoil: bool) -> Plan {
    let (gossip, tokens) = generate::timing_settings(rng.at(1));
    let mut plan = Plan {
        story: format!("Generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        cluster_key: true,
        gossip,
        tokens: TokenSettings { codes: tokens.codes, ..TokenSettings::default() },
        ..Plan::with_nodes(nodes as usize)
    };
    if rng.at(2).permille(500) {
        plan.faults = generate::random_profile(rng.at(3), rng.at(4));
    }
    let clocks = (0..nodes).map(|node| (default_node_name(node), generate::random_clock_error(rng.at(5), node)));
    plan.clocks = clocks.filter(|(_, error)| *error != ClockError::default()).collect();
    if is_turmoil {
        // Many waits last two heartbeats, and simulated time is expensive in this mode.
        plan.gossip.heartbeat = Some(Span::from_ms(2_000));
    }
    plan.callers.poll_readiness = is_turmoil.then_some(Span::from_ms(5_000));
    plan
}

/// A plan under construction. Each period begins at `at_ms` and advances it.
struct ScheduleBuilder {
    plan: Plan,
    nodes: u64,
    is_turmoil: bool,
    at_ms: u64,
    steps: Vec<Step>,
    windows: Vec<Range<u64>>,
}

impl ScheduleBuilder {
    fn new(mut plan: Plan, is_turmoil: bool) -> ScheduleBuilder {
        // The lengths of many periods depend on the timers, so those are chosen first.
        if uses_default_timers(plan.seed) {
            default_timers::apply_settings(&mut plan);
        }

        let nodes = plan.nodes.len() as u64;
        ScheduleBuilder { plan, nodes, is_turmoil, at_ms: SETUP_MS, steps: Vec::new(), windows: Vec::new() }
    }

    fn add_step(&mut self, node: u64, action: impl Into<StepAction>) {
        self.steps.push(step(self.at_ms, node, action.into()));
    }

    fn add_on_nodes(&mut self, nodes: Range<u64>, action: impl Into<StepAction>) {
        // One step for all nodes lets the shrinker remove a node and keep the fault.
        let action = action.into();
        match nodes == (0..self.nodes) {
            true => self.steps.push(Step { on: NodeSelector::default(), ..step(self.at_ms, 0, action) }),
            false => nodes.for_each(|node| self.add_step(node, action.clone())),
        }
    }

    /// Lets time pass with operations.
    fn run_workload(&mut self, span_ms: u64) {
        self.windows.push(self.at_ms..self.at_ms + span_ms);
        self.at_ms += span_ms;
    }

    /// One short fault, or several that overlap, followed by a calm period.
    fn add_brief_faults(&mut self, rng: KeyedRng, families: &[u64]) {
        let count = if families.is_empty() { 0 } else { one_of(rng.at(0), &[1, 1, 3, 5]) };
        for rng in (0..count).map(|number| rng.at(1).at(number)) {
            for step in self.brief_fault(rng, one_of(rng.at(22), families)) {
                let at_ms = match step.verb {
                    StepAction::Backup(_) => rng.at(20).between(SETUP_MS, self.at_ms),
                    _ => self.at_ms + rng.at(21).below(1_000),
                };
                self.steps.push(Step { at: Some(Span::from_ms(at_ms)), ..step });
            }
        }
        self.run_workload(MAX_BRIEF_FAULT_MS);
        self.at_ms += 3_000;
        self.run_workload(1_500);
    }

    fn brief_fault(&self, rng: KeyedRng, family: u64) -> Vec<Step> {
        let lasts = Some(Span::from_ms(rng.at(0).between(500, MAX_BRIEF_FAULT_MS)));
        let action = match family {
            FULL_DISK_FAMILY => FillDisk { yes: TrueFlag, lasts }.into(),
            SLOW_LINK_FAMILY => self.slow_link(lasts).into(),
            STOP_FAMILY => Stop { yes: TrueFlag, lasts }.into(),
            _ => return generate::random_fault(rng, self.steps.len() as u64, self.nodes, &[family]),
        };
        vec![step(0, rng.at(1).below(self.nodes), action)]
    }

    /// A link that carries about 40 KiB within a round timeout.
    fn slow_link(&self, lasts: Option<Span>) -> SlowLink {
        let timeout_ms = self.plan.gossip.config().round_timeout.as_millis() as u64;
        SlowLink { kib_per_s: NonZeroU64::MIN.saturating_add(40_000 / timeout_ms), lasts }
    }

    fn add_unresponsive_hosts(&mut self, rng: KeyedRng) {
        if self.nodes > 1 && (uses_default_timers(self.plan.seed) || rng.at(0).permille(500)) {
            self.add_on_nodes(0..self.nodes, Silence { what: SilenceMode::Host });
        }
        // With a high latency as well, no connection would open within the shortest round timeout.
        if self.is_turmoil && self.plan.faults.is_healthy() && rng.at(1).permille(200) {
            self.add_on_nodes(0..self.nodes, Silence { what: SilenceMode::Address });
        }
    }

    /// Some or all clocks boot wrong or jump by the same amount, and are corrected with or without a restart.
    fn add_clock_faults(&mut self, rng: KeyedRng) {
        let wrong = 0..one_of(rng.at(0), &[1, self.nodes / 2 + 1, self.nodes]);
        let hours = [-35 * 24, -3 * 24, -20, -1, 1, 2, 9, 9, 23, 23, 3 * 24];
        let shift = hours.get(rng.at(1).below(12) as usize).map(|hours| ClockShift(hours * HOUR_MS as i64));
        // The longest wait outlasts the window in which peers remember frames.
        let waits_ms: &[u64] = if self.is_turmoil { &[0] } else { &[0, CLOCK_SETTLING_MS, 200_000] };
        let wait_ms = one_of(rng.at(2), waits_ms) + self.plan.recovery_ms() + 2_000;
        let ending = rng.at(3).below(4);
        let lasts = (ending > 1).then_some(Span::from_ms(wait_ms + 3_000));
        match shift {
            Some(by) if rng.at(4).permille(300) => self.add_on_nodes(wrong.clone(), StepClock { by, lasts }),
            _ => self.add_on_nodes(
                wrong.clone(),
                BootClock { time: shift.map_or(BootTime::UnixEpoch, BootTime::Shifted), lasts },
            ),
        }
        self.run_workload(1_000);
        self.at_ms += wait_ms;
        self.run_workload(2_000);
        if lasts.is_none() {
            let down_ms = ending * (self.plan.recovery_ms() + 2_000);
            self.add_on_nodes(wrong, Kill { yes: TrueFlag, lasts: Some(Span::from_ms(down_ms)) });
            self.at_ms += down_ms;
        }
        self.run_workload(1_000);
        self.at_ms += if self.nodes == 1 { CLOCK_SETTLING_MS } else { 2 * self.plan.gossip.heartbeat_ms() };
        self.run_workload(2_500);
    }

    /// A fault that outlasts every timeout. It begins amid operations, and the first node may restart during it.
    fn add_long_outage(&mut self, rng: KeyedRng) {
        let victims = rng.at(0).between(1, self.nodes - 1)..self.nodes;
        if rng.at(1).permille(400) {
            // Transfers take long, so the fault is likely to interrupt one.
            self.plan.gossip.part_cells = Some(1);
            self.add_on_nodes(victims.clone(), self.slow_link(Some(Span::from_ms(1_000))));
            self.run_workload(1_000);
        }
        let lasts = Some(Span::from_ms(self.plan.recovery_ms() + 5_000));
        match rng.at(2).below(6) {
            0 => self.add_on_nodes(victims, FillDisk { yes: TrueFlag, lasts }),
            1 => self.add_on_nodes(victims, Cut { to: default_node_name(0), lasts }),
            2 => self.add_step(0, Partition { groups: partition_groups(rng.at(3), self.nodes), lasts }),
            _ => self.add_on_nodes(victims, Kill { yes: TrueFlag, lasts }),
        }
        self.run_workload(1_000);
        if rng.at(4).permille(400) {
            self.add_step(0, Kill { yes: TrueFlag, lasts: Some(Span::from_ms(100)) });
        }
        self.run_workload(1_000);
        self.at_ms += self.plan.recovery_ms();
        self.run_workload(4_500);
    }

    /// A node is behind NAT until its peers must have noticed that. Any node may restart at the beginning.
    fn add_one_way_link(&mut self, rng: KeyedRng) {
        // The alarm has a time limit only if the fanout covers all peers, as the default does in small clusters.
        self.plan.gossip.fanout = None;

        let wait_ms = self.plan.one_way_detection_ms();
        let lasts = Some(Span::from_ms(wait_ms + 5_000));
        self.add_step(rng.at(0).below(self.nodes), BlockInbound { yes: TrueFlag, lasts });
        if rng.at(1).permille(400) {
            self.add_step(rng.at(2).below(self.nodes), Kill { yes: TrueFlag, lasts: Some(Span::from_ms(100)) });
        }

        self.run_workload(2_000);
        self.at_ms += wait_ms;
        self.run_workload(4_000);
        self.at_ms += self.plan.recovery_ms();
    }

    /// The last node dies, leaves or is expelled. The first may then be restored from an earlier backup.
    fn add_node_removal(&mut self, rng: KeyedRng) {
        let (last, kind) = (self.nodes - 1, rng.at(0).below(4));
        self.plan.heals = (0..last).map(default_node_name).collect();
        if kind <= 1 {
            self.add_step(last, Kill { yes: TrueFlag, lasts: None });
        }
        match kind {
            0 => {}
            1 | 2 => self.add_step(last - 1, Expel { node: default_node_name(last) }),
            _ => self.add_step(last, Leave { yes: TrueFlag }),
        }
        self.run_workload(1_500);
        self.at_ms += 2 * self.plan.gossip.heartbeat_ms();
        self.run_workload(2_000);
        if last > 1 && rng.at(1).permille(400) {
            self.add_restore(rng.at(2));
        }
    }

    /// The first node is restored from an early backup, often while some or all of its peers are down.
    fn add_restore(&mut self, rng: KeyedRng) {
        let backup = "nightly".to_owned();
        self.steps.push(step(SETUP_MS + rng.at(0).below(2_000), 0, Backup { backup: backup.clone() }.into()));
        let members = (0..self.nodes).filter(|node| self.plan.is_in_healed_set(*node as usize)).count() as u64;
        let (down, new_machine) = (rng.at(1).between(1, members)..members, rng.at(2).permille(500));
        self.add_on_nodes(down.clone(), Kill { yes: TrueFlag, lasts: Some(Span::from_ms(4_000)) });
        self.add_step(0, Restore { backup, new_machine, lasts: Some(Span::from_ms(100)) });
        self.run_workload(2_500);
        if !down.is_empty() && rng.at(3).permille(300) {
            match down.start {
                // Accepting an earlier list of members would undo the removal, so the operator waits for the peers.
                1 if new_machine && members < self.nodes => {}
                1 => self.add_step(0, AcceptDatabase { yes: TrueFlag }),
                _ => self.add_step(0, ResumeNode { yes: TrueFlag, from: Some(default_node_name(1)) }),
            }
        }
        self.at_ms += 2_500;
        self.run_workload(2_500);
    }

    /// A node misses more changes than its link carries in one round.
    fn add_slow_transfer(&mut self, rng: KeyedRng) {
        self.plan.gossip.part_cells = None;
        self.add_step(1, Kill { yes: TrueFlag, lasts: Some(Span::from_ms(2_000)) });
        self.add_step(1, self.slow_link(Some(Span::from_ms(12_000))));
        let count = rng.between(450, 550) as usize;
        self.add_step(0, CreateClients { prefix: "bulk".into(), count, auth: Auth::default(), scope: String::new() });
        self.run_workload(5_000);
        self.at_ms += 7_000;
        self.run_workload(1_000);
    }

    /// The first node is off for days, and returns without its peers, perhaps with the time at which it stopped.
    fn add_long_absence(&mut self, rng: KeyedRng) {
        self.add_step(0, Kill { yes: TrueFlag, lasts: None });
        self.run_workload(1_000);
        let span_ms = one_of(rng.at(0), &[2, 8, 35, 35]) * DAY_MS;
        self.add_skip_step(span_ms, rng.at(1).permille(600));
        let wait_ms = 2 * self.plan.gossip.heartbeat_ms() + 1_000;
        self.at_ms += wait_ms;
        self.run_workload(1_500);
        let lasts = Some(Span::from_ms(wait_ms + 2_500));
        self.add_step(
            0,
            Partition {
                groups: vec![vec![default_node_name(0)], (1..self.nodes).map(default_node_name).collect()],
                lasts,
            },
        );
        match rng.at(2).permille(400) {
            true => self.add_step(0, BootClock { time: BootTime::Shifted(ClockShift(-(span_ms as i64))), lasts }),
            false if rng.at(4).permille(500) => self.add_step(0, Restart { yes: TrueFlag }),
            false => {
                self.add_step(0, Restart { yes: TrueFlag });
                self.steps.push(step(
                    self.at_ms + 500,
                    0,
                    Kill { yes: TrueFlag, lasts: Some(Span::from_ms(100)) }.into(),
                ));
            }
        }
        self.at_ms += wait_ms;
        if rng.at(3).permille(300) {
            self.add_step(0, ResumeNode { yes: TrueFlag, from: None });
        }
        self.run_workload(2_500);
        self.at_ms += wait_ms;
        self.run_workload(2_500);
    }

    fn add_skip_step(&mut self, span_ms: u64, running: bool) {
        let skip = SkipTime { span: Span::from_ms(span_ms), running: running && span_ms < 40 * DAY_MS };
        self.add_step(0, skip.clone());
        self.at_ms += skip.duration_ms(&self.plan);
    }

    /// Hours or days pass, often during a partition with operations on both sides.
    fn add_time_skip(&mut self, rng: KeyedRng) {
        let is_split = self.nodes > 1 && rng.at(0).permille(600);
        if is_split {
            self.add_step(0, Partition { groups: partition_groups(rng.at(1), self.nodes), lasts: None });
            self.run_workload(2_000);
        }
        let hours = one_of(rng.at(2), &[1, 9, 48, 8 * 24, 29 * 24 + 12, 35 * 24, 35 * 24, 35 * 24, 400 * 24]);
        self.add_skip_step(hours * HOUR_MS, rng.at(3).permille(600));
        self.run_workload(500);
        if is_split {
            self.at_ms += 2 * self.plan.gossip.heartbeat_ms();
            self.run_workload(1_500);
            self.add_step(0, Heal { yes: TrueFlag });
        }
        self.at_ms += self.plan.gossip.heartbeat_ms();
        self.run_workload(2_000);
        // What was revoked before the first skip may expire before what was issued after it.
        if is_split && rng.at(4).permille(300) {
            self.add_skip_step(one_of(rng.at(5), &[2, 25]) * DAY_MS, false);
            self.at_ms += self.plan.gossip.heartbeat_ms();
            self.run_workload(1_500);
        }
    }

    fn finish(mut self) -> (Plan, Vec<Range<u64>>) {
        self.steps.sort_by_key(|step| step.at);
        let acts = self.steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) });
        (Plan { acts: acts.collect(), until: Span::from_ms(self.at_ms), ..self.plan }, self.windows)
    }
}
