//! Generates a plan of scripted operations that covers weeks of a cluster's life, without a phase of random faults.
//! Between operations, minutes or days pass and nodes crash.

use super::generate::one_of;
use crate::plan::action::*;
use crate::plan::action::{App, ScriptUser, Task};
use crate::plan::names::default_node_name;
use crate::plan::{
    ClockError, ClockShift, CodePolicy, InitialMembership, KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem,
    RECONNECT_MS, Span, Step,
};

const SCRIPT_RNG_KEY: u64 = 17;
const OPERATION_COUNT: u64 = 40;
/// The share of operations, in thousandths, before which the wrapping key is rotated. A rotation must not invalidate
/// anything.
const ROTATION_PERMILLE: u64 = 50;
const HOUR_S: u64 = 3600;

pub fn generate_scripted(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, SCRIPT_RNG_KEY);
    let nodes = rng.at(0).between(2, 3);
    // Half of the tasks are omitted (swarm testing) and only two apps take part, so that operations often touch the
    // same data.
    let is_on = |task: Task| task == Task::Redeem || rng.at(1).at(task as u64).permille(500);
    let tasks = Task::ALL.iter().filter(|(task, _)| !task.needs_http() && is_on(*task));
    let tasks: Vec<Task> = tasks.flat_map(|(task, weight)| std::iter::repeat_n(*task, *weight)).collect();
    let apps = [2, 3].map(|purpose| pick(rng.at(purpose), &App::USER_FACING));
    let mut steps = vec![step(0, Wait { span: Span::from_ms(RECONNECT_MS) })];
    for number in 1..=OPERATION_COUNT {
        let step_rng = rng.at(100 + number);
        let task = if number == OPERATION_COUNT { Task::Look } else { pick(step_rng.at(0), &tasks) };
        let is_about_service = matches!(task, Task::Restrict | Task::Deny) && step_rng.at(1).permille(250);
        let app = pick(step_rng.at(2), if is_about_service { &[App::Orders, App::Stock] } else { &apps });
        let user = pick(step_rng.at(3), &[ScriptUser::Jan, ScriptUser::Jan, ScriptUser::Jana]);
        if step_rng.at(40).permille(ROTATION_PERMILLE) {
            steps.push(step(step_rng.at(41).below(nodes), SetClusterKey { key: format!("k{number}") }));
        }
        steps.extend(pause_steps(step_rng.at(4), nodes));
        steps.push(step(
            step_rng.at(5).below(nodes),
            Errand { task, person: user, app, variant: step_rng.at(6).below(1000) },
        ));
    }
    let clock = |node| {
        (default_node_name(node), ClockError { offset: ClockShift(rng.at(4).at(node).plus_or_minus(500)), ppm: 0 })
    };
    let mut plan = Plan {
        story: format!("Model-checked operations, generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        clocks: (0..nodes).map(clock).collect(),
        acts: steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }).collect(),
        ..Plan::with_nodes(nodes as usize)
    };
    plan.tokens.jwks_max_age = Some(Span::from_ms(1000));
    plan.tokens.codes = pick(rng.at(5), &[CodePolicy::Eventual, CodePolicy::Eventual, CodePolicy::Strict]);
    plan
}

/// The steps between two operations. All nodes are stopped during long pauses, which makes those free to simulate.
fn pause_steps(rng: KeyedRng, nodes: u64) -> Vec<Step> {
    let span = |seconds: &[u64]| Span::from_ms(1000 * one_of(rng.at(1), seconds));
    let off = |on: NodeSelector, span: Span| {
        let kill = Step { on, ..step(0, Kill { yes: TrueFlag, lasts: Some(span) }) };
        vec![kill, step(0, Wait { span: Span::from_ms(span.ms() + RECONNECT_MS) })]
    };
    match rng.below(40) {
        0..=4 => vec![step(0, Wait { span: span(&[10, 35, 70, 200]) })],
        5 => off(NodeSelector::One(default_node_name(rng.at(2).below(nodes))), span(&[1])),
        6 | 7 => off(NodeSelector::default(), span(&[400, 900, 2 * HOUR_S, 9 * HOUR_S, 40 * HOUR_S, 240 * HOUR_S])),
        _ => Vec::new(),
    }
}

pub(super) fn step(on: u64, action: impl Into<StepAction>) -> Step {
    Step::new(None, NodeSelector::One(default_node_name(on)), action.into())
}

pub(super) fn pick<T: Copy>(rng: KeyedRng, all: &[T]) -> T {
    all[rng.below(all.len() as u64) as usize]
}
