//! Generates a plan of scripted operations for turmoil mode. Simulated time is expensive there while nodes run, so
//! nodes gossip at short intervals, and all long pauses pass while they are stopped.

use super::scripted::{pick, step};
use crate::plan::action::*;
use crate::plan::action::{App, ScriptUser, Task};
use crate::plan::names::default_node_name;
use crate::plan::{
    ClockError, ClockShift, CodePolicy, InitialMembership, KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem, Span,
    Step,
};

const RNG_KEY: u64 = 18;
const OPERATION_COUNT: u64 = 24;
/// A pause before the operation with this number makes the sessions from the first operation stale.
const SESSIONS_STALE_AT_OPERATION: u64 = 5;
const HOUR_S: u64 = 3600;
/// The time that restarted nodes have before the next operation is sent.
const BOOT_MS: u64 = 100;

pub fn generate_scripted_http(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let nodes = pick(rng.at(0), &[2, 2, 3]);
    // Half of the ledger's tasks are omitted (swarm testing), so that operations often touch the same data.
    let is_on = |task: Task| task.needs_http() || task == Task::Redeem || rng.at(1).at(task as u64).permille(500);
    let tasks = Task::ALL.iter().filter(|(task, _)| is_on(*task));
    let tasks: Vec<Task> = tasks.flat_map(|(task, weight)| std::iter::repeat_n(*task, *weight)).collect();
    let apps = [2, 3].map(|purpose| pick(rng.at(purpose), &App::USER_FACING));
    let mut steps = Vec::new();
    for number in 1..=OPERATION_COUNT {
        let draw = rng.at(100 + number);
        let task = if number == OPERATION_COUNT { Task::Look } else { pick(draw.at(0), &tasks) };
        let (app, person) =
            (pick(draw.at(1), &apps), pick(draw.at(2), &[ScriptUser::Jan, ScriptUser::Jan, ScriptUser::Jana]));
        if number == SESSIONS_STALE_AT_OPERATION {
            steps.extend(stop_all(pick(draw.at(3), &[930, 930, 2 * HOUR_S, 9 * HOUR_S])));
        } else if number > 1 && draw.at(4).permille(80) {
            steps.extend(stop_all(pick(draw.at(3), &[35, 70, 400, 800, 9 * HOUR_S, 40 * HOUR_S, 240 * HOUR_S])));
        }
        steps.push(step(draw.at(5).below(nodes), Errand { task, person, app, variant: draw.at(6).below(100_000) }));
        if matches!(task, Task::RepeatImport | Task::UpgradeImportedSecret) {
            // These partition the nodes amid traffic. An interrupted round ends only with its timeout.
            steps.push(step(0, Wait { span: Span::from_ms(6_000) }));
        }
    }
    let clock = |node| {
        (default_node_name(node), ClockError { offset: ClockShift(rng.at(4).at(node).plus_or_minus(40)), ppm: 0 })
    };
    let mut plan = Plan {
        story: format!("Model-checked operations over HTTP, generated from seed {seed}."),
        seed,
        start: InitialMembership::Acquainted,
        clocks: (0..nodes).map(clock).collect(),
        acts: steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }).collect(),
        ..Plan::with_nodes(nodes as usize)
    };
    (plan.gossip.interval, plan.gossip.heartbeat) = (Some(Span::from_ms(100)), Some(Span::from_ms(1000)));
    plan.tokens.jwks_max_age = Some(Span::from_ms(1000));
    plan.tokens.codes = pick(rng.at(5), &[CodePolicy::Eventual, CodePolicy::Eventual, CodePolicy::Strict]);
    plan
}

fn stop_all(seconds: u64) -> [Step; 2] {
    let span = Span::from_ms(1000 * seconds);
    let kill = Step { on: NodeSelector::default(), ..step(0, Kill { yes: TrueFlag, lasts: Some(span) }) };
    [kill, step(0, Wait { span: Span::from_ms(span.ms() + BOOT_MS) })]
}
