//! Generates a random plan from a seed, using a weighted mix of requests and faults.

use std::ops::RangeInclusive;

use super::schedule::{MAX_DRIFT_PPM, MAX_NODES};
use super::{Action, Conditions, Schedule, ScheduledStep, Trigger};
use crate::faults::random_split;
use crate::rng::KeyedRng;
use crate::span::{ClockShift, Span};

/// The plans that seeds generate.
///
/// Each kind of step has a weight, its relative frequency; 0 disables it. Each seed enables a random half of the kinds of
/// fault (swarm testing), and draws its own latencies and rates up to the maximums here. By default, everything is on
/// except the loss of durable data, which consensus protocols do not tolerate.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultMix {
    /// The number of nodes, at most 1,000. The default is 2 to 5.
    pub nodes: RangeInclusive<usize>,
    /// The maximum time until all faults end. The default is 8 s.
    pub duration: Span,
    /// The maximum number of steps, at most 100,000. The default is 40.
    pub steps: u64,
    /// The maximum length of one fault. The default is 3 s.
    pub fault_length: Span,
    /// The maximum latencies, and the maximum rates of lost, duplicated and slow messages and of torn writes.
    pub conditions: Conditions,
    /// The maximum size of a clock jump. The default is 5 s.
    pub clock_offset: Span,
    /// The maximum clock drift, in parts per million, at most 500,000. The default is 100,000.
    pub clock_drift_ppm: u64,
    /// The weight of client requests.
    pub call: u32,
    /// The weight of crashes at a random time.
    pub crash: u32,
    /// The weight of short crashes right after a write, a sent message or a response.
    pub crash_after: u32,
    /// The weight of pauses.
    pub pause: u32,
    /// The weight of partitions that isolate one node.
    pub isolate: u32,
    /// The weight of partitions between groups.
    pub partition: u32,
    /// The weight of one-way partitions.
    pub one_way: u32,
    /// The weight of clock jumps.
    pub clock: u32,
    /// The weight of clock drift.
    pub drift: u32,
    /// The weight of frozen clocks.
    pub freeze_clock: u32,
    /// The weight of slow disks.
    pub slow_disk: u32,
    /// The weight of failing writes.
    pub fail_writes: u32,
    /// The weight of lost disks. The default is 0.
    pub lose_disk: u32,
    /// The weight of backups, and of restores from them. The default is 0.
    pub restore: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StepKind {
    Call,
    Crash,
    CrashAfter,
    Pause,
    Isolate,
    Partition,
    OneWay,
    Clock,
    Drift,
    FreezeClock,
    SlowDisk,
    FailWrites,
    LoseDisk,
    BackUp,
    Restore,
}

/// Generates a client's request.
pub(super) type CallGenerator<'a, C> = &'a dyn Fn(KeyedRng) -> C;

/// The limit of [`FaultMix::steps`].
const MAX_STEPS: u64 = 100_000;
/// The maximum downtime after a triggered crash. The node is back before its peers notice.
const QUICK_RESTART_MS: u64 = 50;

impl Default for FaultMix {
    fn default() -> FaultMix {
        FaultMix {
            nodes: 2..=5,
            duration: Span::from_ms(8000),
            steps: 40,
            fault_length: Span::from_ms(3000),
            conditions: Conditions {
                latency: Span::from_ms(120),
                commit: Span::from_ms(100),
                lost: 300,
                twice: 100,
                slow: 200,
                slow_by: Span::from_ms(1000),
                torn: 1000,
            },
            clock_offset: Span::from_ms(5000),
            clock_drift_ppm: 100_000,
            call: 20,
            crash: 4,
            crash_after: 12,
            pause: 3,
            isolate: 4,
            partition: 4,
            one_way: 3,
            clock: 2,
            drift: 1,
            freeze_clock: 1,
            slow_disk: 2,
            fail_writes: 2,
            lose_disk: 0,
            restore: 0,
        }
    }
}

impl FaultMix {
    /// Disables every fault, and keeps requests and latencies. Enable the faults that you want afterwards.
    pub fn disable_faults(&mut self) {
        *self = FaultMix {
            conditions: Conditions { lost: 0, twice: 0, slow: 0, torn: 0, ..self.conditions },
            crash: 0,
            crash_after: 0,
            pause: 0,
            isolate: 0,
            partition: 0,
            one_way: 0,
            clock: 0,
            drift: 0,
            freeze_clock: 0,
            slow_disk: 0,
            fail_writes: 0,
            lose_disk: 0,
            restore: 0,
            ..self.clone()
        };
    }

    /// Reduces each setting to its limit, so that times do not overflow and every plan can be read from a file.
    pub(super) fn apply_limits(&mut self) {
        let Conditions { latency, commit, slow_by, .. } = &mut self.conditions;
        for span in [&mut self.duration, &mut self.fault_length, &mut self.clock_offset, latency, commit, slow_by] {
            *span = span.clamp_to_max();
        }
        self.nodes = MAX_NODES.min(*self.nodes.start())..=MAX_NODES.min(*self.nodes.end());
        self.steps = self.steps.min(MAX_STEPS);
    }

    /// The kinds of step that a cluster of this size can have, with their weights.
    pub(super) fn step_weights(&self, nodes: usize) -> Vec<(StepKind, u32)> {
        let between_nodes = u32::from(nodes > 1);
        let all = [
            (StepKind::Call, self.call),
            (StepKind::Crash, self.crash),
            (StepKind::CrashAfter, self.crash_after),
            (StepKind::Pause, self.pause),
            (StepKind::Isolate, self.isolate * between_nodes),
            (StepKind::Partition, self.partition * between_nodes),
            (StepKind::OneWay, self.one_way * between_nodes),
            (StepKind::Clock, self.clock),
            (StepKind::Drift, self.drift),
            (StepKind::FreezeClock, self.freeze_clock),
            (StepKind::SlowDisk, self.slow_disk),
            (StepKind::FailWrites, self.fail_writes),
            (StepKind::LoseDisk, self.lose_disk),
            (StepKind::BackUp, self.restore),
            (StepKind::Restore, self.restore),
        ];
        all.into_iter().filter(|(_, weight)| *weight > 0).collect()
    }

    /// Generates the plan of a seed.
    pub(super) fn generate_plan<C>(&self, seed: u64, call: CallGenerator<'_, C>) -> Schedule<C> {
        let rng = KeyedRng::new(seed, 3);
        let count = rng.at(0).between(*self.nodes.start() as u64, *self.nodes.end() as u64) as usize;
        let nodes: Vec<String> = (1..=count.clamp(1, MAX_NODES)).map(|number| format!("n{number}")).collect();
        // Short plans are cheaper, and their failures are easier to read.
        let until_ms = (self.duration.ms() >> rng.at(1).below(3)).max(1);
        let mut kinds = self.step_weights(nodes.len());
        kinds.retain(|(kind, _)| {
            // A restore needs a backup, so the two are enabled together.
            let key = if *kind == StepKind::BackUp { StepKind::Restore } else { *kind };
            key == StepKind::Call || rng.at(2).at(key as u64).permille(500)
        });
        let step = |number: u64| {
            let rng = rng.at(3).at(number);
            Some(self.generate_step(
                pick_weighted(&kinds, rng.at(0))?,
                rng.at(1).below(until_ms),
                &nodes,
                rng.at(2),
                call,
            ))
        };
        let mut steps: Vec<_> = (0..rng.at(4).between(self.steps.min(1), self.steps)).filter_map(step).collect();
        steps.sort_by_key(|step| step.at);
        Schedule {
            story: format!("Generated from seed {seed}."),
            // TOML integers are signed.
            seed: seed & (u64::MAX >> 1),
            nodes,
            until: Span::from_ms(until_ms),
            conditions: self.generate_conditions(rng.at(5)),
            failure: None,
            steps,
        }
    }

    fn generate_conditions(&self, rng: KeyedRng) -> Conditions {
        let max = self.conditions;
        let span = |key: u64, max: Span| Span::from_ms(rng.at(key).between(1, max.ms()));
        let rate = |key: u64, max: u64| match rng.at(key).permille(500) {
            true => rng.at(key).at(0).between(0, max.min(1000)),
            false => 0,
        };
        Conditions {
            latency: span(0, max.latency),
            commit: span(1, max.commit),
            lost: rate(2, max.lost),
            twice: rate(3, max.twice),
            slow: rate(4, max.slow),
            slow_by: span(5, max.slow_by),
            torn: rate(6, max.torn),
        }
    }

    /// Generates one step of this kind.
    pub(super) fn generate_step<C>(
        &self,
        kind: StepKind,
        at_ms: u64,
        nodes: &[String],
        rng: KeyedRng,
        call: CallGenerator<'_, C>,
    ) -> ScheduledStep<C> {
        let duration = Span::from_ms(rng.at(0).between(1, self.fault_length.ms() >> rng.at(1).below(3).pow(2)));
        let action = match kind {
            StepKind::Call => Action::Call(call(rng.at(2))),
            StepKind::Crash => Action::Crash(duration),
            StepKind::CrashAfter => {
                let triggers = [Trigger::Write, Trigger::Written, Trigger::Written, Trigger::Send, Trigger::Response];
                let next = triggers[rng.at(2).below(triggers.len() as u64) as usize];
                Action::CrashAfter { next, lasts: quick_restart_delay(rng) }
            }
            StepKind::Pause => Action::Pause(duration),
            StepKind::Isolate => Action::Isolate(duration),
            StepKind::Partition => {
                Action::Partition { groups: partition_sides(nodes, rng.at(2)).into(), lasts: duration }
            }
            StepKind::OneWay => {
                let [from, to] = partition_sides(nodes, rng.at(2));
                Action::OneWay { from, to, lasts: duration }
            }
            // Clocks start at 0, and cannot show an earlier time.
            StepKind::Clock => {
                Action::Clock(ClockShift(rng.at(2).plus_or_minus(self.clock_offset.ms()).max(-(at_ms as i64))))
            }
            StepKind::Drift => Action::Drift(rng.at(2).plus_or_minus(self.clock_drift_ppm.min(MAX_DRIFT_PPM as u64))),
            StepKind::FreezeClock => Action::FreezeClock(duration),
            StepKind::SlowDisk => {
                Action::SlowDisk { by: Span::from_ms(rng.at(2).between(1, duration.ms())), lasts: duration }
            }
            StepKind::FailWrites => Action::FailWrites(duration),
            StepKind::LoseDisk => Action::LoseDisk(duration),
            StepKind::BackUp => Action::BackUp,
            StepKind::Restore => Action::Restore(duration),
        };
        let node = &nodes[rng.at(3).below(nodes.len() as u64) as usize];
        ScheduledStep::new(Span::from_ms(at_ms), (!action.is_between_nodes()).then_some(node), action)
    }
}

/// The downtime after a triggered crash.
pub(super) fn quick_restart_delay(rng: KeyedRng) -> Span {
    Span::from_ms(rng.at(0).between(1, QUICK_RESTART_MS >> rng.at(1).below(5)))
}

/// Picks a kind by weight. `None` if there is none.
pub(super) fn pick_weighted(kinds: &[(StepKind, u32)], rng: KeyedRng) -> Option<StepKind> {
    let mut remaining = rng.below(kinds.iter().map(|(_, weight)| u64::from(*weight)).sum());
    for (kind, weight) in kinds {
        match remaining.checked_sub(u64::from(*weight)) {
            Some(rest) => remaining = rest,
            None => return Some(*kind),
        }
    }
    None
}

/// Splits at least two nodes into two sides. A bridge, which reaches both sides, is on neither.
fn partition_sides(nodes: &[String], rng: KeyedRng) -> [Vec<String>; 2] {
    let groups = random_split(rng, nodes.len());
    let only = |side: usize| -> Vec<String> {
        let own = groups[side].iter().filter(|node| !groups[1 - side].contains(node));
        own.map(|node| nodes[*node].clone()).collect()
    };
    let (first, second) = (only(0), only(1));
    if first.is_empty() { [vec![nodes[groups[0][0]].clone()], second] } else { [first, second] }
}
