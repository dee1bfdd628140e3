//! Enables the replica link in some generated plans, and generates secret rotations and attacks on it. It uses a
//! separate random stream, so it does not affect the rest of a plan.

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, step};
use crate::plan::action::{Intrude, LoseSecret, LostSecret, Relay, RollSecret, TrueFlag};
use crate::plan::names::default_node_name;
use crate::plan::{KeyedRng, LinkSetting, Plan, Span, Step};

const RNG_STREAM: u64 = 11;
/// The share of plans that have a port for replica links, in thousandths.
const SHARE_PERMILLE: u64 = 250;
/// In a rotation of the link secret, all nodes take one step within this time, before any node takes the next one.
const ROTATION_PHASE_MS: u64 = 2_500;

/// Generates a plan's replica link setting and the steps that concern the link.
pub(super) fn generate_link_steps(plan: &Plan) -> (LinkSetting, Vec<Step>) {
    let (rng, nodes) = (KeyedRng::new(plan.seed, RNG_STREAM), plan.nodes.len() as u64);
    if !rng.permille(SHARE_PERMILLE) {
        return (LinkSetting::None, Vec::new());
    }
    let link = match rng.at(0).below(10) {
        0 | 1 => LinkSetting::Off,
        2 | 3 => LinkSetting::Permissive,
        _ => LinkSetting::Required,
    };
    let mut steps = secret_rotations(rng.at(1), nodes);
    steps.extend((0..nodes).filter_map(|node| secret_loss(rng.at(2).at(node), node)));
    steps.extend((0..rng.at(3).below(3)).map(|n| relay_attack_step(rng.at(4).at(n), nodes)));
    steps.extend((0..rng.at(5).below(5)).map(|n| intrusion_step(rng.at(6).at(n), nodes)));
    (link, steps)
}

/// Picks two distinct nodes. Returns the index of the first and the name of the second.
fn pick_pair(rng: KeyedRng, nodes: u64) -> (u64, String) {
    let one = rng.at(0).below(nodes);
    (one, default_node_name((one + 1 + rng.at(1).below(nodes - 1)) % nodes))
}

/// All nodes change to another link secret together, step by step. In the end, some of them are one step ahead.
fn secret_rotations(chance: KeyedRng, nodes: u64) -> Vec<Step> {
    let all = chance.at(0).below(4);
    let one = |roll: u64, node: u64| {
        let rng = chance.at(1).at(roll).at(node);
        let advances = roll < all || rng.at(0).permille(500);
        let at_ms = FIRST_STEP_MS + roll * ROTATION_PHASE_MS + rng.at(1).below(ROTATION_PHASE_MS);
        advances.then(|| step(at_ms.min(FAULT_PHASE_MS), node, RollSecret { yes: TrueFlag }.into()))
    };
    (0..=all).flat_map(|roll| (0..nodes).filter_map(move |node| one(roll, node))).collect()
}

fn secret_loss(rng: KeyedRng, node: u64) -> Option<Step> {
    let loss = if rng.at(0).permille(500) { LostSecret::Absent } else { LostSecret::Wrong };
    let lose = LoseSecret { what: loss, lasts: Some(Span::from_ms(rng.at(1).between(1_500, 5_000))) };
    let at_ms = rng.at(2).between(FIRST_STEP_MS, FAULT_PHASE_MS);
    rng.at(3).permille(250).then(|| step(at_ms, node, lose.into()))
}

fn relay_attack_step(rng: KeyedRng, nodes: u64) -> Step {
    let (on, to) = pick_pair(rng, nodes);
    let lasts = Some(Span::from_ms(rng.at(2).between(1_000, 8_000)));
    // Half of the attackers come early, because most links open in the first two seconds.
    let until_ms = if rng.at(4).permille(500) { FIRST_STEP_MS } else { FAULT_PHASE_MS / 2 };
    step(rng.at(3).below(until_ms), on, Relay { to, lasts }.into())
}

fn intrusion_step(rng: KeyedRng, nodes: u64) -> Step {
    let (on, to) = pick_pair(rng, nodes);
    let intrude = Intrude { to, swapped: rng.at(2).permille(500) };
    step(rng.at(3).between(FIRST_STEP_MS, FAULT_PHASE_MS), on, intrude.into())
}
