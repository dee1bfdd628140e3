//! Tests overlapping faults, correct but unusual machines, and extreme settings of a cluster simulation.

#![allow(clippy::unwrap_used, reason = "helper functions of tests")]

use std::collections::VecDeque;

use symbolon_engine::cluster::{Check, Effect, Event, Machine, Request, Schedule, Simulation, System};
use symbolon_engine::history::{History, HistoryEvent, HistoryWriter};
use symbolon_engine::testing::assert_seeds_pass;
use symbolon_engine::{KeyedRng, Plan, RunMode, Span, World};

/// The behavior of a correct system.
#[derive(Clone, Copy, Default)]
struct TickerConfig {
    /// The number of messages with its clock's reading that a node sends to n1 on each tick.
    pings: usize,
    /// Whether a node begins the next write as soon as one is durable.
    always_writes: bool,
    /// The number of ticks before a node responds to a request.
    response_ticks: u64,
    /// The number of ticks before the first node has recovered. Each further node requires one more.
    recovery_ticks: u64,
}

const TICK_MS: u64 = 100;

struct Ticker {
    config: TickerConfig,
    index: u64,
    ticks: u64,
    /// The tick at which each request is answered, and its number.
    requests: VecDeque<(u64, u64)>,
    /// The request of each pending write.
    writes: VecDeque<u64>,
}

impl Machine for Ticker {
    type Message = u64;
    type Call = u8;
    type Answer = ();
    type Disk = ();
    type State = bool;

    fn handle(&mut self, now_ms: u64, event: Event<Ticker>) -> Vec<Effect<Ticker>> {
        let mut effects = Vec::new();
        if self.config.always_writes && matches!(event, Event::Begins | Event::Written) {
            effects.push(Effect::Write(()));
        }
        match event {
            Event::Begins | Event::Tick => {
                self.ticks += 1;
                effects.extend((0..self.config.pings).map(|_| Effect::Send { to: 0, message: now_ms }));
                effects.push(Effect::Wake { at_ms: now_ms + TICK_MS });
                while let Some((_, number)) = self.requests.pop_front_if(|(tick, _)| *tick <= self.ticks) {
                    self.writes.push_back(number);
                    effects.push(Effect::Write(()));
                }
            }
            Event::Call { number, .. } => self.requests.push_back((self.ticks + self.config.response_ticks, number)),
            Event::Written => {
                effects.extend(self.writes.pop_front().map(|number| Effect::Answer { number, answer: () }))
            }
            Event::Message { .. } => {}
        }
        effects
    }

    /// Whether the node has recovered.
    fn state(&self) -> bool {
        self.config.recovery_ticks == 0 || self.ticks > self.config.recovery_ticks + self.index
    }
}

impl System for TickerConfig {
    type Machine = Ticker;

    const PROGRAM: &'static str = "tickers";

    fn begin(&self, (index, _): (usize, usize), _: Option<()>, _: Option<&'static str>) -> Ticker {
        Ticker { config: *self, index: index as u64, ticks: 0, requests: VecDeque::new(), writes: VecDeque::new() }
    }

    fn draw(&self, _: KeyedRng) -> u8 {
        0
    }

    fn probe(&self, _: KeyedRng) -> Option<u8> {
        Some(1)
    }

    fn check(&self) -> Box<dyn Check<Ticker>> {
        Box::new(*self)
    }
}

impl Check<Ticker> for TickerConfig {
    fn on_unanswered(&mut self, request: &Request<u8>) -> Result<(), String> {
        if request.call == 1 { Err("a probe has no response".into()) } else { Ok(()) }
    }

    fn end(&mut self, has_recovered: &bool) -> Result<(), String> {
        if *has_recovered { Ok(()) } else { Err("the nodes have not recovered".into()) }
    }
}

/// A plan for two nodes, whose steps are all on n1.
fn plan(until: &str, steps: &[(u64, &str)]) -> Schedule<u8> {
    let step = |(at, action): &(u64, &str)| format!("[[step]]\nat = \"{at}ms\"\non = \"n1\"\ndo = {{ {action} }}\n");
    let steps: String = steps.iter().map(step).collect();
    Plan::read("plan.toml", &format!("nodes = [\"n1\", \"n2\"]\nuntil = \"{until}\"\n{steps}")).unwrap()
}

fn history(steps: &[(u64, &str)]) -> Box<History> {
    let verdict = Simulation::new(TickerConfig { pings: 1, ..TickerConfig::default() })
        .inspect(&plan("2s", steps), None)
        .verdict;
    assert_eq!(verdict.failure, None, "{steps:?}");
    verdict.history.unwrap()
}

#[test]
fn a_node_stays_down_until_its_last_outage_ends() {
    let long = (100, "crash = '1s'");
    let cases: [(&[_], &[u64]); 5] = [
        (&[long, (200, "crash = '5ms'")], &[0, 1100]),
        (&[long, (200, "lose-disk = '0ms'")], &[0, 1100]),
        (&[long, (900, "crash = '500ms'")], &[0, 1400]),
        (&[long, (200, "crash = '400d'")], &[0, 2000]),
        (
            &[(10, "call = 0"), (20, "fail-writes = '1s'"), (101, "pause = '200ms'"), (400, "crash = '5ms'")],
            &[0, 1020],
        ),
    ];
    for (steps, expected) in cases {
        let history = history(steps);
        let starts =
            history.entries.iter().filter(|it| it.node == Some(0) && matches!(it.kind, HistoryEvent::Up { .. }));
        assert_eq!(starts.map(|entry| entry.at_ms).collect::<Vec<_>>(), expected, "{steps:?}");
    }
}

#[test]
fn clock_faults_combine() {
    let freeze = (150, "freeze-clock = '300ms'");
    let cases: [(&[_], [u64; 4]); 4] = [
        (&[freeze, (210, "freeze-clock = '10ms'")], [150, 150, 150, 500]),
        (&[freeze, (210, "drift = 0")], [150, 150, 150, 500]),
        (&[freeze, (210, "clock = '+1s'")], [150, 150, 150, 1500]),
        (&[(150, "clock = '-400d'")], [50, 150, 250, 350]),
    ];
    for (steps, expected) in cases {
        let history = history(steps);
        let pings = history.messages.iter().filter(|ping| ping.from == 0 && ping.sent_ms > 150);
        let readings: Vec<u64> = pings.take(4).map(|ping| ping.carried.what.parse().unwrap()).collect();
        assert_eq!(readings, expected, "{steps:?}");
    }
}

#[test]
fn the_heal_ends_a_slow_write() {
    history(&[(10, "slow-disk = { by = '400d', for = '400d' }"), (20, "call = 0")]);
}

#[test]
fn a_machine_that_always_has_a_pending_write_passes() {
    let world = Simulation::new(TickerConfig { always_writes: true, ..TickerConfig::default() });
    assert_eq!(world.run(&plan("1s", &[]), RunMode::Plain).failure, None);
}

#[test]
fn the_backlog_of_a_pause_is_not_an_endless_loop() {
    let world = Simulation::new(TickerConfig { pings: 20, ..TickerConfig::default() });
    assert_eq!(world.run(&plan("55s", &[(10, "pause = '54s'")]), RunMode::Plain).failure, None);
}

#[test]
fn repeated_probes_have_time_for_their_responses() {
    let world = Simulation::new(TickerConfig { response_ticks: 40, ..TickerConfig::default() });
    assert_eq!(world.run(&plan("1s", &[]), RunMode::Plain).failure, None);
}

#[test]
fn the_time_to_leave_a_rejected_state_grows_with_the_settings() {
    for (recovery_ticks, deadline_ms, stable_ms) in [(150, 120_000, 1000), (140, 30_000, 10_000)] {
        let world =
            Simulation::new(TickerConfig { recovery_ticks, ..TickerConfig::default() }).with_liveness(|liveness| {
                (liveness.deadline, liveness.stable_for) = (Span::from_ms(deadline_ms), Span::from_ms(stable_ms));
            });
        assert_eq!(world.run(&plan("1s", &[]), RunMode::Plain).failure, None, "{recovery_ticks}");
    }
}

#[test]
fn extreme_settings_give_valid_plans_that_pass() {
    let (zero, forever) = (Span::from_ms(0), Span::from_ms(u64::MAX));
    let world = || Simulation::new(TickerConfig::default());
    let passing = [
        world().with_liveness(|liveness| (liveness.deadline, liveness.retry) = (forever, forever)),
        world().with_liveness(|liveness| (liveness.retry, liveness.stable_for) = (zero, zero)),
        world().with_faults(|mix| (mix.duration, mix.fault_length, mix.nodes) = (zero, zero, 0..=1)),
        world().with_faults(|mix| (mix.fault_length, mix.clock_offset) = (forever, forever)),
        world().with_faults(|mix| (mix.conditions.slow_by, mix.clock_drift_ppm) = (forever, u64::MAX)),
        world().with_faults(|mix| (mix.crash, mix.lose_disk, mix.restore) = (u32::MAX, u32::MAX, u32::MAX)),
    ];
    passing.iter().for_each(|world| assert_seeds_pass(world, 0..20));
    let huge = world().with_faults(|mix| {
        (mix.nodes, mix.steps, mix.duration) = (0..=usize::MAX, 2, forever);
        (mix.conditions.latency, mix.conditions.commit) = (forever, forever);
    });
    for plan in passing.iter().chain([&huge]).flat_map(|world| (0..5).map(|seed| world.draw(seed))) {
        assert_eq!(Plan::read("plan.toml", &plan.text()), Ok(plan));
    }
}

#[test]
fn the_explanation_of_a_run_that_is_too_long_to_record_says_so() {
    let world =
        Simulation::new(TickerConfig { pings: 1700, recovery_ticks: u64::MAX / 2, ..TickerConfig::default() })
            .with_liveness(|liveness| liveness.stable_for = Span::from_ms(0));
    let run = world.inspect(&plan("1s", &[]), None);
    assert!(run.verdict.history.unwrap().left_out > 0);
    assert!(run.story.iter().any(|sentence| sentence.text.contains("incomplete")), "{:#?}", run.story);
}

#[test]
fn a_large_cluster_records_fewer_entries() {
    let mut scribe = HistoryWriter::new(vec![String::new(); 1000]);
    for _ in 0..20_001 {
        scribe.record(None, HistoryEvent::Heal, Vec::new());
    }
    assert_eq!((scribe.history.entries.len(), scribe.history.left_out), (20_000, 1));
}

#[test]
fn convergence_time_follows_the_recovery_time_of_a_restarted_node() {
    let plan = plan("9s", &[(2_000, "crash = '333ms'")]);

    for recovery_ticks in [0, 3, 11] {
        let simulation = Simulation::new(TickerConfig { recovery_ticks, ..TickerConfig::default() });
        assert_eq!(simulation.run(&plan, RunMode::Plain).converged_ms, Some(recovery_ticks * TICK_MS));
    }
}
