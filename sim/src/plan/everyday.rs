//! Draws a plan of errands, which covers weeks of a cluster's operation without a phase of random faults. Between
//! errands minutes or days pass, and nodes crash.

use super::draw::one_of;
use super::names::name;
use super::verb::*;
use super::{Act, ClockError, Codes, KeyedRng, On, Plan, Shift, Span, Start, Step, What};
use crate::scripts::{App, Task, Who};

const EVERYDAY: u64 = 17;
const ERRANDS: u64 = 40;
/// Nodes have this long to reach each other after a start or a partition, and may answer 503 until then. A node refuses
/// frames that are dated before its start, so a peer whose clock is behind has to try again.
pub const MEET_MS: u64 = 15_000;
/// The share of errands, in thousandths, before which the wrapping key is rotated. That must invalidate nothing.
const ROTATION_PERMILLE: u64 = 50;
const HOUR_S: u64 = 3600;

pub fn draw_everyday(seed: u64) -> Plan {
    let chance = KeyedRng::of(seed, EVERYDAY);
    let nodes = chance.at(0).between(2, 3);
    // Half of the tasks are left out (swarm testing), and two apps take part, so that errands often work on the same
    // data.
    let is_on = |task: Task| task == Task::Redeem || chance.at(1).at(task as u64).permille(500);
    let tasks = Task::ALL.iter().filter(|(task, _)| !task.needs_http() && is_on(*task));
    let tasks: Vec<Task> = tasks.flat_map(|(task, weight)| std::iter::repeat_n(*task, *weight)).collect();
    let apps = [2, 3].map(|purpose| pick(chance.at(purpose), &App::FOR_PEOPLE));
    let mut steps = vec![step(0, Wait { span: Span::of_ms(MEET_MS) })];
    for number in 1..=ERRANDS {
        let draw = chance.at(100 + number);
        let task = if number == ERRANDS { Task::Look } else { pick(draw.at(0), &tasks) };
        let is_about_service = matches!(task, Task::Restrict | Task::Deny) && draw.at(1).permille(250);
        let app = pick(draw.at(2), if is_about_service { &[App::Orders, App::Stock] } else { &apps });
        let person = pick(draw.at(3), &[Who::Jan, Who::Jan, Who::Jana]);
        if draw.at(40).permille(ROTATION_PERMILLE) {
            steps.push(step(draw.at(41).below(nodes), SetClusterKey { key: format!("k{number}") }));
        }
        steps.extend(pause(draw.at(4), nodes));
        steps.push(step(draw.at(5).below(nodes), Errand { task, person, app, variant: draw.at(6).below(1000) }));
    }
    let clock = |node| (name(node), ClockError { offset: Shift(chance.at(4).at(node).around(500)), ppm: 0 });
    let mut plan = Plan {
        story: format!("Model-checked operations, generated from seed {seed}."),
        seed,
        forgiving: true,
        start: Start::Acquainted,
        clocks: (0..nodes).map(clock).collect(),
        acts: steps.into_iter().map(|step| Act { line: 0, scene: None, what: What::Step(step) }).collect(),
        ..Plan::of(nodes as usize)
    };
    plan.tokens.jwks_max_age = Some(Span::of_ms(1000));
    plan.tokens.codes = pick(chance.at(5), &[Codes::Eventual, Codes::Eventual, Codes::Strict]);
    plan
}

/// The steps between two errands. During long pauses all nodes are off, which costs the simulation nothing.
fn pause(chance: KeyedRng, nodes: u64) -> Vec<Step> {
    let span = |seconds: &[u64]| Span::of_ms(1000 * one_of(chance.at(1), seconds));
    let off = |on: On, span: Span| {
        let kill = Step { on, ..step(0, Kill { yes: Yes, lasts: Some(span) }) };
        vec![kill, step(0, Wait { span: Span::of_ms(span.ms() + MEET_MS) })]
    };
    match chance.below(40) {
        0..=4 => vec![step(0, Wait { span: span(&[10, 35, 70, 200]) })],
        5 => off(On::One(name(chance.at(2).below(nodes))), span(&[1])),
        6 | 7 => off(On::default(), span(&[400, 900, 2 * HOUR_S, 9 * HOUR_S, 40 * HOUR_S, 240 * HOUR_S])),
        _ => Vec::new(),
    }
}

pub(super) fn step(on: u64, verb: impl Into<Verb>) -> Step {
    Step { at: None, on: On::One(name(on)), refused: false, verb: verb.into() }
}

pub(super) fn pick<T: Copy>(chance: KeyedRng, all: &[T]) -> T {
    all[chance.below(all.len() as u64) as usize]
}
