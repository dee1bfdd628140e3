//! Tests each fault and each phase of a cluster simulation, with a machine that reports what it observes.

#![allow(clippy::unwrap_used, reason = "helper functions of tests")]

use std::collections::BTreeSet;
use std::time::Duration;

use symbolon_engine::cluster::{
    Action, Check, Effect, Event, Machine, Nodes, Request, Schedule, ScheduledStep, Simulation, System,
};
use symbolon_engine::history::{DeliveryOutcome, History, LossReason, WriteOutcome};
use symbolon_engine::testing::{assert_mutants_caught, assert_seeds_pass};
use symbolon_engine::{Bug, Inspection, KeyedRng, Plan, RunMode, Span, World};

#[path = "../examples/counter.rs"]
#[allow(dead_code)]
mod counter;

const PING_MS: u64 = 100;
/// The mutant `slow-recovery` shows an empty log for this long after it starts.
const RECOVERY_MS: u64 = 600;

/// Appends each request to its disk, and sends its clock's reading to all peers. Nothing is replicated.
struct Logger {
    position: (usize, usize),
    seed: u64,
    log: Vec<u8>,
    pending: Vec<(u64, u8)>,
    ticks: u64,
    bug: Option<&'static str>,
}

impl Machine for Logger {
    type Message = u64;
    type Call = u8;
    type Answer = bool;
    type Disk = Vec<u8>;
    type State = bool;

    fn handle(&mut self, now_ms: u64, event: Event<Logger>) -> Vec<Effect<Logger>> {
        match event {
            Event::Begins | Event::Tick => {
                self.ticks += 1;
                let peers = (0..self.position.1).filter(|peer| *peer != self.position.0);
                let pings = peers.map(|to| Effect::Send { to, message: now_ms });
                pings.chain([Effect::Wake { at_ms: now_ms + PING_MS }]).collect()
            }
            Event::Message { .. } => Vec::new(),
            Event::Call { .. } if self.bug == Some("silent") && self.position.0 == 1 => Vec::new(),
            Event::Call { number, call } => {
                self.pending.push((number, call));
                vec![Effect::Write(vec![call, call]), Effect::Send { to: 0, message: u64::MAX }]
            }
            Event::Written => {
                let (number, call) = self.pending.remove(0);
                self.log.extend([call, call]);
                vec![Effect::Answer { number, answer: self.bug != Some("errors") }]
            }
        }
    }

    /// Whether the node has recovered.
    fn state(&self) -> bool {
        match self.bug {
            Some("slow-recovery") => self.ticks * PING_MS > RECOVERY_MS,
            Some("flapping") => self.position.0 == 0 || self.ticks % 4 < 2,
            _ => true,
        }
    }

    fn inspect(&self) -> Vec<(String, String)> {
        vec![("log".into(), format!("{:?}", self.log)), ("seed".into(), self.seed.to_string())]
    }

    fn apply_write(disk: Option<Vec<u8>>, write: Vec<u8>) -> Vec<u8> {
        [disk.unwrap_or_default(), write].concat()
    }

    fn tear_write(write: Vec<u8>, _: KeyedRng) -> Option<Vec<u8>> {
        Some(write[..1].to_vec())
    }

    fn write_failed(&mut self, _: u64) -> Option<Vec<Effect<Logger>>> {
        let (number, _) = self.pending.remove(0);
        (self.bug == Some("survives-errors")).then(|| vec![Effect::Answer { number, answer: false }])
    }
}

#[derive(Clone, Default)]
struct Loggers(u64);

impl System for Loggers {
    type Machine = Logger;

    const PROGRAM: &'static str = "loggers";
    const BUGS: &'static [Bug] = &[
        Bug { name: "silent", does: "n2 ignores requests." },
        Bug { name: "errors", does: "Every response is an error." },
        Bug { name: "flapping", does: "The nodes agree only half of the time." },
        Bug { name: "slow-recovery", does: "Restarted nodes agree on a wrong state at first." },
        Bug { name: "survives-errors", does: "A node reports a write error to the client." },
    ];

    fn seeded(&self, seed: u64) -> Loggers {
        Loggers(seed)
    }

    fn begin(&self, position: (usize, usize), disk: Option<Vec<u8>>, bug: Option<&'static str>) -> Logger {
        Logger { position, seed: self.0, log: disk.unwrap_or_default(), pending: Vec::new(), ticks: 0, bug }
    }

    fn draw(&self, _: KeyedRng) -> u8 {
        0
    }

    fn is_success(&self, answer: &bool) -> bool {
        *answer
    }

    fn check(&self) -> Box<dyn Check<Logger>> {
        Box::new(LoggerCheck)
    }
}

/// No disk may contain 13, and a request for 14 requires a response.
struct LoggerCheck;

impl Check<Logger> for LoggerCheck {
    fn invariants(&mut self, nodes: &Nodes<'_, Logger>) -> Result<(), String> {
        let has_it = |(node, _): &(usize, &Logger)| nodes.disk(*node).is_some_and(|disk| disk.contains(&13));
        nodes.running().find(has_it).map_or(Ok(()), |(node, _)| Err(format!("{} stored 13", nodes.names()[node])))
    }

    fn on_unanswered(&mut self, request: &Request<u8>) -> Result<(), String> {
        if request.call == 14 { Err(format!("no response to the request at {}", request.at_ms)) } else { Ok(()) }
    }

    fn end(&mut self, has_recovered: &bool) -> Result<(), String> {
        if *has_recovered { Ok(()) } else { Err("the log is empty".into()) }
    }
}

/// A plan for three nodes. Each step is a time, a node or nothing, and an action.
fn plan_text(faults: &str, steps: &[(u64, &str, &str)]) -> String {
    let step = |(at, on, action): &(u64, &str, &str)| {
        let on = if on.is_empty() { String::new() } else { format!("on = \"{on}\"") };
        format!("[[step]]\nat = \"{at}ms\"\n{on}\ndo = {action}\n")
    };
    let steps: String = steps.iter().map(step).collect();
    format!("nodes = [\"n1\", \"n2\", \"n3\"]\nuntil = \"2s\"\nfaults = {{ {faults} }}\n{steps}")
}

fn plan(faults: &str, steps: &[(u64, &str, &str)]) -> Schedule<u8> {
    Plan::read("plan.toml", &plan_text(faults, steps)).unwrap()
}

fn inspect(bug: Option<&str>, plan: &Schedule<u8>) -> Inspection {
    Simulation::new(Loggers::default()).with_bug(bug).unwrap().inspect(plan, None)
}

fn history(steps: &[(u64, &str, &str)]) -> Box<History> {
    let verdict = inspect(None, &plan("", steps)).verdict;
    assert_eq!(verdict.failure, None);
    verdict.history.unwrap()
}

/// The values that a field of n1 had before the heal.
fn values(run: &Inspection, field: &str) -> Vec<String> {
    let changes = run.details.states.iter().filter(|change| change.node == 0 && change.at.at_ms < 2000);
    changes
        .flat_map(|change| &change.changed)
        .filter(|(name, _)| name == field)
        .filter_map(|it| it.1.clone())
        .collect()
}

#[test]
fn partitions_cut_exactly_their_links_until_they_end() {
    let cases: [(&str, &str, &[(usize, usize)]); 4] = [
        ("n1", r#"{ isolate = "500ms" }"#, &[(0, 1), (0, 2), (1, 0), (2, 0)]),
        (
            "",
            r#"{ partition = { groups = [["n1", "n2"], ["n3"]], for = "500ms" } }"#,
            &[(0, 2), (1, 2), (2, 0), (2, 1)],
        ),
        ("", r#"{ partition = { groups = [["n1"], ["n3"]], for = "500ms" } }"#, &[(0, 2), (2, 0)]),
        ("", r#"{ one-way = { from = ["n2"], to = ["n1", "n3"], for = "500ms" } }"#, &[(1, 0), (1, 2)]),
    ];
    for (on, action, links) in cases {
        let history = history(&[(250, on, action)]);
        let cut: Vec<_> = history
            .messages
            .iter()
            .filter(|message| message.fate == DeliveryOutcome::Lost(LossReason::Cut))
            .collect();
        assert!(cut.iter().all(|message| (250..750).contains(&message.sent_ms)), "{action}");
        let cut: BTreeSet<_> = cut.iter().map(|message| (message.from, message.to)).collect();
        assert_eq!(cut.into_iter().collect::<Vec<_>>(), links, "{action}");
    }
}

#[test]
fn pauses_and_clock_faults_change_when_a_node_runs_and_which_time_it_reads() {
    let cases: [(&str, [(u64, u64); 3]); 4] = [
        (r#"{ pause = "300ms" }"#, [(450, 450), (550, 550), (650, 650)]),
        (r#"{ clock = "+1s" }"#, [(200, 1200), (300, 1300), (400, 1400)]),
        (r#"{ drift = 250000 }"#, [(200, 213), (280, 313), (360, 413)]),
        (r#"{ freeze-clock = "200ms" }"#, [(200, 150), (300, 150), (400, 400)]),
    ];
    for (action, expected) in cases {
        let history = history(&[(150, "n1", action)]);
        let pings = history.messages.iter().filter(|ping| (ping.from, ping.to) == (0, 1) && ping.sent_ms > 150);
        let pings: Vec<_> = pings.map(|ping| (ping.sent_ms, ping.carried.what.parse().unwrap())).collect();
        assert_eq!(pings[..3], expected, "{action}");
        assert_eq!(pings.last().map(|ping| ping.0), pings.last().map(|ping| ping.1), "the heal ends {action}");
    }
}

#[test]
fn a_crash_after_a_write_keeps_loses_or_tears_it() {
    let steps = [(10, "n1", r#"{ crash-after = { next = "write", for = "5ms" } }"#), (500, "n1", "{ call = 7 }")];
    let mut seen = BTreeSet::new();
    for seed in 0..20 {
        let mut plan = plan("torn = 500", &steps);
        plan.reseed(seed);
        let run = inspect(None, &plan);
        let expected = match run.details.writes[0].ended.unwrap() {
            (at, WriteOutcome::Durable) if at.at_ms == 500 => "[7, 7]",
            (_, WriteOutcome::Torn) => "[7]",
            (_, WriteOutcome::Lost) => "[]",
            other => panic!("{other:?}"),
        };
        assert_eq!(values(&run, "log"), ["[]", expected]);
        assert!(run.details.operations[0].returned.is_none());
        assert!(matches!(&values(&run, "seed")[..], [first, second] if first != second), "each start has a seed");
        seen.insert(expected);
    }
    assert_eq!(seen.len(), 3);
}

#[test]
fn disks_fail_and_are_lost_and_restored() {
    let (first, second) = ((100, "n1", "{ call = 1 }"), (700, "n1", "{ call = 2 }"));
    let (fails, restores) = ((50, "n1", r#"{ fail-writes = "300ms" }"#), (900, "n1", r#"{ restore = "5ms" }"#));
    let cases: [(Option<&str>, &[_], &[&str]); 5] = [
        (None, &[fails, first, second], &["[]", "[]", "[2, 2]"]),
        (Some("survives-errors"), &[fails, first, second], &["[]", "[2, 2]"]),
        (None, &[first, (500, "n1", r#"{ lose-disk = "5ms" }"#), second], &["[]", "[1, 1]", "[]", "[2, 2]"]),
        (None, &[first, (500, "n1", r#""back-up""#), second, restores], &["[]", "[1, 1]", "[1, 1, 2, 2]", "[1, 1]"]),
        (None, &[first, restores], &["[]", "[1, 1]"]),
    ];
    for (bug, steps, logs) in cases {
        let run = inspect(bug, &plan("", steps));
        assert_eq!(
            (values(&run, "log"), run.verdict.failure),
            (logs.iter().map(|log| (*log).into()).collect(), None)
        );
    }
    let slow = (50, "n1", r#"{ slow-disk = { by = "400ms", for = "500ms" } }"#);
    let writes = inspect(None, &plan("", &[slow, first, second])).details.writes;
    let took_ms = |index: usize| writes[index].ended.unwrap().0.at_ms - writes[index].requested.at_ms;
    assert!(took_ms(0) > 2 && took_ms(1) <= 2);
}

#[test]
fn each_phase_of_a_run_reports_its_own_failure() {
    let crash = (100, "n3", r#"{ crash-after = { next = "write", for = "5ms" } }"#);
    let cases: [(Option<&str>, &[_], _); 5] = [
        (None, &[(500, "n2", "{ call = 13 }")], ("invariant", Some(1))),
        (None, &[crash, (500, "n3", "{ call = 14 }")], ("answers", Some(2))),
        (Some("silent"), &[], ("liveness", Some(1))),
        (Some("errors"), &[], ("liveness", None)),
        (Some("flapping"), &[], ("agreement", None)),
    ];
    for (bug, steps, expected) in cases {
        let run = inspect(bug, &plan("", steps));
        let failure = run.verdict.failure.unwrap();
        assert_eq!((failure.check, failure.node), expected, "{bug:?}");
        assert!(run.story.len() > 1, "{bug:?}");
    }
}

#[test]
fn agreement_before_recovery_is_not_a_failure() {
    let crashes = ["n1", "n2", "n3"].map(|node| (1000, node, r#"{ crash = "5s" }"#));
    assert_eq!(inspect(Some("slow-recovery"), &plan("", &crashes)).verdict.failure, None);
}

#[test]
fn a_step_does_not_change_the_fate_of_other_messages() {
    let fates = |steps: &[_]| {
        let history = inspect(None, &plan(r#"latency = "80ms", lost = 300"#, steps)).verdict.history.unwrap();
        let pings = history.messages.iter().filter(|message| message.carried.what != u64::MAX.to_string());
        pings.map(|ping| (ping.from, ping.to, ping.sent_ms, ping.fate.arrived_ms())).collect::<Vec<_>>()
    };
    assert_eq!(fates(&[]), fates(&[(150, "n2", "{ call = 1 }")]));
}

#[test]
fn the_story_of_a_lost_acknowledged_write_names_the_write_and_its_node() {
    let world = Simulation::new(counter::CounterSystem).with_bug(Some("answer-too-early")).unwrap();
    let steps = [
        (100, "n3", r#"{ crash = "200ms" }"#),
        (400, "n2", r#"{ crash-after = { next = "response", for = "5ms" } }"#),
        (500, "n2", "{ call = { add = 5 } }"),
    ];
    let plan = Plan::read("plan.toml", &plan_text("", &steps)).unwrap();
    let runs = (0..20).map(|seed| {
        let mut plan = Schedule::clone(&plan);
        plan.reseed(seed);
        world.inspect(&plan, None)
    });
    let run = runs.into_iter().find(|run| run.verdict.failure.is_some()).unwrap();
    let history = run.verdict.history.as_deref().unwrap();
    let lost = run.details.writes.iter().find_map(|write| write.ended.filter(|end| end.1 == WriteOutcome::Lost));
    let entries: Vec<usize> = run.story.iter().flat_map(|sentence| sentence.entries.clone()).collect();
    assert!(entries.contains(&lost.unwrap().0.entries), "{:#?}", run.story);
    assert!(entries.iter().all(|entry| history.entries[*entry].node != Some(2)), "{:#?}", run.story);
}

#[test]
fn seeds_use_the_configured_faults_and_their_plans_survive_a_file() {
    let kinds = |world: Simulation<counter::CounterSystem>| {
        let plans: Vec<_> = (0..100).map(|seed| world.draw(seed)).collect();
        assert!(plans.iter().all(|plan| Plan::read("plan.toml", &plan.text()).as_ref() == Ok(plan)));
        let kind = |action: &Action<_>| format!("{action:?}").split(['(', ' ']).next().unwrap().to_owned();
        plans.iter().flat_map(|plan| &plan.steps).map(|step| kind(&step.action)).collect::<BTreeSet<_>>()
    };
    let world = || Simulation::new(counter::CounterSystem);
    assert_eq!(kinds(world()).len(), 12);
    assert_eq!(kinds(world().with_faults(|mix| (mix.lose_disk, mix.restore) = (1, 1))).len(), 15);
    assert_eq!(kinds(world().with_faults(|mix| mix.nodes = 1..=1)).len(), 9);
    let only_pauses = world().with_faults(|mix| {
        mix.disable_faults();
        mix.pause = 1;
    });
    assert_eq!(kinds(only_pauses), ["Call", "Pause"].map(String::from).into());
}

#[test]
fn an_invalid_plan_is_refused_with_its_cause() {
    let cases = [
        ("", (5, "n9", r#"{ pause = "1s" }"#), "step 1 (at 5ms): unknown node \"n9\""),
        ("", (5, "", r#"{ pause = "1s" }"#), "requires a node"),
        ("", (5, "n1", r#"{ one-way = { from = ["n1"], to = ["n2"], for = "1s" } }"#), "`on` does not apply"),
        ("", (5, "", r#"{ one-way = { from = ["n1"], to = ["n1"], for = "1s" } }"#), "\"n1\" twice"),
        ("", (5, "", r#"{ partition = { groups = [["n1", "n2"]], for = "1s" } }"#), "two sides"),
        ("", (5, "n1", "{ drift = -1000000 }"), "parts per million"),
        ("lost = 1001", (5, "n1", "{ call = 1 }"), "thousandths"),
        ("lost = 0.1", (5, "n1", "{ call = 1 }"), "thousandths"),
        ("", (2001, "n1", "{ call = 1 }"), "increase `until`"),
    ];
    for (faults, step, cause) in cases {
        let error = Schedule::<u8>::read("plan.toml", &plan_text(faults, &[step])).unwrap_err();
        assert!(error.starts_with("plan.toml: ") && error.contains(cause), "{error}");
    }
}

#[test]
fn recording_does_not_change_a_run() {
    let world = Simulation::new(counter::CounterSystem);
    for plan in (0..10).map(|seed| world.draw(seed)) {
        let verdicts = [world.inspect(&plan, None).verdict, world.explore(&plan).verdict];
        assert_eq!(verdicts.map(|verdict| verdict.trace), [world.run(&plan, RunMode::Plain).trace; 2]);
    }
}

#[test]
fn the_assertions_pass_for_a_correct_system_and_panic_with_a_shrunk_plan_otherwise() {
    let world = Simulation::new(counter::CounterSystem);
    assert_seeds_pass(&world, 0..50);
    assert_mutants_caught(&world, Duration::from_secs(60));
    let mutant = world.with_bug(Some("answer-too-early")).unwrap();
    let panic = std::panic::catch_unwind(|| assert_seeds_pass(&mutant, 0..5000)).unwrap_err();
    assert!(panic.downcast_ref::<String>().unwrap().contains("[[step]]"));
}

/// A machine without clients, timers or disk, whose nodes never agree.
#[derive(Clone)]
struct IdleMachine(usize);

impl Machine for IdleMachine {
    type Message = ();
    type Call = ();
    type Answer = ();
    type Disk = ();
    type State = usize;

    fn handle(&mut self, _: u64, _: Event<IdleMachine>) -> Vec<Effect<IdleMachine>> {
        Vec::new()
    }

    fn state(&self) -> usize {
        self.0
    }
}

impl Check<IdleMachine> for IdleMachine {}

impl System for IdleMachine {
    type Machine = IdleMachine;

    const PROGRAM: &'static str = "idle";

    fn begin(&self, (node, _): (usize, usize), _: Option<()>, _: Option<&'static str>) -> IdleMachine {
        IdleMachine(node * self.0)
    }

    fn draw(&self, _: KeyedRng) {}

    fn check(&self) -> Box<dyn Check<IdleMachine>> {
        Box::new(IdleMachine(0))
    }
}

#[test]
fn a_system_without_clients_gets_no_requests_and_its_plans_can_be_saved() {
    assert_seeds_pass(&Simulation::new(IdleMachine(0)), 0..10);
    let world = Simulation::new(IdleMachine(1));
    for plan in (0..10).map(|seed| world.draw(seed)) {
        assert_eq!(Plan::read("plan.toml", &plan.text()).as_ref(), Ok(&plan));
        let run = world.inspect(&plan, None);
        assert!(run.story.iter().any(|sentence| sentence.text.contains("no pending timer")), "{:#?}", run.story);
    }
}

#[test]
fn a_plan_keeps_requests_with_any_64_bit_number() {
    let step = ScheduledStep::new(Span::from_ms(1), Some("n1"), Action::Call(counter::CounterRequest::Add(u64::MAX)));
    let mut plan = Simulation::new(counter::CounterSystem).draw(u64::MAX);
    plan.steps = vec![step];
    assert_eq!(Plan::read("plan.toml", &plan.text()), Ok(plan));
}
