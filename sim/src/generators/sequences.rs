//! Generates a plan of sequences that covers weeks of a cluster's life, without a phase of random faults. Between
//! sequences, minutes or days pass and nodes crash.

use crate::numbers::HOUR_S;
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{
    ClockError, ClockShift, CodePolicy, InitialMembership, KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem,
    RECONNECT_MS, Span, Step,
};
use crate::workload::Sequence;

const RNG_KEY: u64 = 17;
/// The number of sequences in a plan. Simulated time is expensive in turmoil mode.
const CORE_SEQUENCES: u64 = 40;
const TURMOIL_SEQUENCES: u64 = 16;
/// The share of sequences, in thousandths, before which the wrapping key is rotated. A rotation must not invalidate
/// anything.
const ROTATION_PERMILLE: u64 = 50;
/// The sequence that only probes all credentials. Every plan ends with it.
pub(super) const FINAL_SEQUENCE: &str = "look";

/// The plan of a seed.
pub fn generate_sequences(seed: u64, is_turmoil: bool) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let nodes = rng.at(0).between(2, 3);

    // Half of the sequences are omitted (swarm testing) and only two apps take part, so that operations often touch
    // the same data.
    let mut names = Vec::new();
    for (index, sequence) in (0..).zip(Sequence::all()) {
        let is_enabled = sequence.name == "redeem" || rng.at(1).at(index).permille(500);
        if is_enabled && (is_turmoil || !sequence.needs_http) {
            names.extend(std::iter::repeat_n(sequence.name, sequence.weight));
        }
    }
    let apps = [2, 3].map(|purpose| pick(rng.at(purpose), &Sequence::APPS));

    let count = if is_turmoil { TURMOIL_SEQUENCES } else { CORE_SEQUENCES };
    let mut steps = vec![step(0, Wait { span: Span::from_ms(RECONNECT_MS) })];
    for number in 1..=count {
        let rng = rng.at(100 + number);
        if rng.at(40).permille(ROTATION_PERMILLE) {
            steps.push(step(rng.at(41).below(nodes), SetClusterKey { key: format!("k{number}") }));
        }
        steps.extend(pause_steps(rng.at(4), nodes, is_turmoil));

        let name = if number == count { FINAL_SEQUENCE } else { pick(rng.at(0), &names) };
        let is_about_service = matches!(name, "restrict" | "deny") && rng.at(1).permille(250);
        let sequence = RunSequence {
            name: name.into(),
            person: pick(rng.at(3), &["jan", "jan", "jana"]).into(),
            app: pick(rng.at(2), if is_about_service { &Sequence::SERVICES } else { &apps }).into(),
            variant: rng.at(6).below(100_000),
        };
        steps.push(step(rng.at(5).below(nodes), sequence));
    }

    let max_offset_ms = if is_turmoil { 40 } else { 500 };
    let clock = |node| ClockError { offset: ClockShift(rng.at(4).at(node).plus_or_minus(max_offset_ms)), ppm: 0 };
    let mut plan = Plan {
        story: format!("Model-checked operations, generated from seed {seed}."),
        seed,
        forgiving: true,
        start: InitialMembership::Acquainted,
        clocks: (0..nodes).map(|node| (default_node_name(node), clock(node))).collect(),
        acts: steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }).collect(),
        ..Plan::with_nodes(nodes as usize)
    };
    if is_turmoil {
        // Every operation waits for convergence.
        plan.gossip.interval = Some(Span::from_ms(100));
        plan.gossip.heartbeat = Some(Span::from_ms(1000));
    }
    plan.tokens.jwks_max_age = Some(Span::from_ms(1000));
    plan.tokens.codes = pick(rng.at(5), &[CodePolicy::Eventual, CodePolicy::Eventual, CodePolicy::Strict]);
    plan
}

/// The steps between two sequences. All nodes are stopped during long pauses, which makes those free to simulate.
fn pause_steps(rng: KeyedRng, nodes: u64, is_turmoil: bool) -> Vec<Step> {
    let span = |seconds: &[u64]| Span::from_ms(1000 * pick(rng.at(1), seconds));
    let off = |on: NodeSelector, span: Span| {
        let kill = Step { on, ..step(0, Kill { yes: TrueFlag, lasts: Some(span) }) };
        vec![kill, step(0, Wait { span: Span::from_ms(span.ms() + RECONNECT_MS) })]
    };

    match rng.below(40) {
        0..=4 if is_turmoil => off(NodeSelector::default(), span(&[35, 70, 400, 930])),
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
