//! Generates the slow life of a cluster: nodes join while others are off, and any subset of the nodes dies, leaves or
//! is expelled. The survivors may never have met.

use super::generate::{
    FAULT_PHASE_MS, FIRST_STEP_MS, random_clock_error, random_fault, random_profile, step, timing_settings,
};
use super::mixed::operator_steps;
use super::workload;
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{InitialMembership, KeyedRng, Plan, PlanEntry, PlanItem, Span, Step};

const RNG_KEY: u64 = 74;
/// The first node joins after this time, when the founders have some data.
const FIRST_JOIN_MS: u64 = 1_500;
/// The time between two joins, in which a newcomer usually becomes ready.
const JOIN_INTERVAL_MS: u64 = 2_500;
/// Crashes, lost and slow disks, pauses, and partitions of each kind.
const FAULT_FAMILIES: &[u64] = &[0, 1, 4, 5, 6, 7, 10];

/// One node's entry into the cluster.
struct Arrival {
    node: u64,
    inviter: u64,
    at_ms: u64,
}

/// A plan in which machines are replaced under load.
pub(crate) fn generate_replacements(seed: u64) -> Plan {
    let rng = KeyedRng::new(seed, RNG_KEY);
    let founders = rng.at(0).between(2, 3);
    let nodes = founders + rng.at(1).between(1, 3);
    let arrival = |node: u64| Arrival {
        node,
        inviter: rng.at(2).at(node).below(node),
        at_ms: FIRST_JOIN_MS + (node - founders) * JOIN_INTERVAL_MS + rng.at(3).at(node).below(500),
    };
    let arrivals: Vec<Arrival> = (founders..nodes).map(arrival).collect();
    let survivor = rng.at(4).below(nodes);
    let (survivors, lost): (Vec<u64>, Vec<u64>) =
        (0..nodes).partition(|node| *node == survivor || rng.at(5).at(*node).permille(550));

    let mut steps = workload::client_steps(rng.at(6), founders + 1);
    steps.extend(workload::user_steps(rng.at(7), founders + 1));
    steps.extend(arrivals.iter().flat_map(|arrival| join_steps(rng.at(8).at(arrival.node), arrival)));
    steps.extend(lost.iter().flat_map(|node| loss_steps(rng.at(9).at(*node), *node, &arrivals, &survivors)));
    let faults = 0..rng.at(10).below(4);
    steps.extend(faults.flat_map(|number| random_fault(rng.at(11).at(number), number, nodes, FAULT_FAMILIES)));
    if matches!(seed % 100, 60 | 80) {
        steps.extend(operator_steps(seed, nodes, &[FIRST_STEP_MS..FIRST_JOIN_MS, FIRST_JOIN_MS..FAULT_PHASE_MS]));
    }
    steps.sort_by_key(|step| step.at);

    let (gossip, tokens) = timing_settings(rng.at(12));
    let clocks = (0..nodes).map(|node| (default_node_name(node), random_clock_error(rng.at(13), node)));
    Plan {
        story: format!("Replaced machines, generated from seed {seed}."),
        seed,
        forgiving: true,
        patterns: true,
        start: InitialMembership::Acquainted,
        newcomers: (founders..nodes).map(default_node_name).collect(),
        until: Span::from_ms(FAULT_PHASE_MS),
        heals: survivors.into_iter().map(default_node_name).collect(),
        gossip,
        tokens,
        faults: if rng.at(14).permille(400) { random_profile(rng.at(15), rng.at(16)) } else { Default::default() },
        clocks: clocks.filter(|(_, error)| *error != Default::default()).collect(),
        acts: steps.into_iter().map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }).collect(),
        ..Plan::with_nodes(nodes as usize)
    }
}

/// The steps by which a node joins. Each member except its inviter may be off meanwhile, often until the faults end.
fn join_steps(rng: KeyedRng, &Arrival { node, inviter, at_ms }: &Arrival) -> Vec<Step> {
    let invitation = format!("i{node}");
    let join = || Join { node: default_node_name(node), invitation: invitation.clone() }.into();
    let mut steps = vec![
        step(at_ms, inviter, InviteNode { invitation: invitation.clone() }.into()),
        step(at_ms + 300, inviter, join()),
        step(at_ms + 800, inviter, join()),
    ];
    for other in (0..node).filter(|other| *other != inviter && rng.at(*other).permille(500)) {
        let rng = rng.at(other);
        let lasts = rng.at(0).permille(600).then(|| Span::from_ms(rng.at(1).between(1_000, 5_000)));
        steps.push(step(at_ms - rng.at(2).below(300), other, Kill { yes: TrueFlag, lasts }.into()));
    }
    steps
}

/// The steps by which a node is permanently lost, after the nodes that it invites have joined.
fn loss_steps(rng: KeyedRng, node: u64, arrivals: &[Arrival], survivors: &[u64]) -> Vec<Step> {
    let involved = arrivals.iter().filter(|arrival| arrival.node == node || arrival.inviter == node);
    let from_ms = involved.map(|arrival| arrival.at_ms + 300).max().unwrap_or(FIRST_JOIN_MS);
    let at_ms = from_ms + rng.at(0).below(2_000);
    let kill = |at_ms: u64| step(at_ms, node, Kill { yes: TrueFlag, lasts: None }.into());
    let leave = |at_ms: u64| step(at_ms, node, Leave { yes: TrueFlag }.into());
    // The nodes that an expelled node has invited would lose their membership too.
    let is_inviter = arrivals.iter().any(|arrival| arrival.inviter == node);
    match rng.at(1).below(4) {
        0 => vec![leave(at_ms), leave(at_ms + 2_200), kill(at_ms + 2_700)],
        1 if !is_inviter => {
            let on = survivors[rng.at(2).below(survivors.len() as u64) as usize];
            vec![step(at_ms, on, Expel { node: default_node_name(node) }.into())]
        }
        _ => vec![kill(at_ms)],
    }
}
