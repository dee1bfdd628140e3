//! Gives some of the drawn plans a port for replica links, on which members keep connections to each other, and draws
//! what happens to the secret of these links. It has random draws of its own, so that all other plans stay as they are.

use super::draw::{FIRST_MS, STORM_MS, step};
use super::names::name;
use super::verb::{Intrude, LoseSecret, LostSecret, Relay, RollSecret, Yes};
use super::{KeyedRng, Link, Plan, Span, Step};

const LINKED: u64 = 11;
/// The share of plans that have a port for replica links, in thousandths.
const SHARE: u64 = 250;
/// In a rotation of the link secret, all nodes take one step within this time, before any node takes the next one.
const ROLL_MS: u64 = 2_500;

/// Draws a plan's setting for the replica link port, and the steps that concern that port.
pub(super) fn link(plan: &Plan) -> (Link, Vec<Step>) {
    let (chance, nodes) = (KeyedRng::of(plan.seed, LINKED), plan.nodes.len() as u64);
    if !chance.permille(SHARE) {
        return (Link::None, Vec::new());
    }
    let link = match chance.at(0).below(10) {
        0 | 1 => Link::Off,
        2 | 3 => Link::Permissive,
        _ => Link::Required,
    };
    let mut steps = rolls(chance.at(1), nodes);
    steps.extend((0..nodes).filter_map(|node| loss(chance.at(2).at(node), node)));
    steps.extend((0..chance.at(3).below(3)).map(|n| relay(chance.at(4).at(n), nodes)));
    steps.extend((0..chance.at(5).below(5)).map(|n| intruder(chance.at(6).at(n), nodes)));
    (link, steps)
}

/// Draws two nodes: the index of the one, and the name of the other.
fn two(draw: KeyedRng, nodes: u64) -> (u64, String) {
    let one = draw.at(0).below(nodes);
    (one, name((one + 1 + draw.at(1).below(nodes - 1)) % nodes))
}

/// All nodes change to another link secret together, step by step. In the end, some of them are one step ahead.
fn rolls(chance: KeyedRng, nodes: u64) -> Vec<Step> {
    let all = chance.at(0).below(4);
    let one = |roll: u64, node: u64| {
        let draw = chance.at(1).at(roll).at(node);
        let takes_it = roll < all || draw.at(0).permille(500);
        let at_ms = FIRST_MS + roll * ROLL_MS + draw.at(1).below(ROLL_MS);
        takes_it.then(|| step(at_ms.min(STORM_MS), node, RollSecret { yes: Yes }.into()))
    };
    (0..=all).flat_map(|roll| (0..nodes).filter_map(move |node| one(roll, node))).collect()
}

fn loss(draw: KeyedRng, node: u64) -> Option<Step> {
    let what = if draw.at(0).permille(500) { LostSecret::Absent } else { LostSecret::Wrong };
    let lose = LoseSecret { what, lasts: Some(Span::of_ms(draw.at(1).between(1_500, 5_000))) };
    let at_ms = draw.at(2).between(FIRST_MS, STORM_MS);
    draw.at(3).permille(250).then(|| step(at_ms, node, lose.into()))
}

fn relay(draw: KeyedRng, nodes: u64) -> Step {
    let (on, to) = two(draw, nodes);
    let lasts = Some(Span::of_ms(draw.at(2).between(1_000, 8_000)));
    // Half of the attackers come early, because most links open in the first two seconds.
    let until_ms = if draw.at(4).permille(500) { FIRST_MS } else { STORM_MS / 2 };
    step(draw.at(3).below(until_ms), on, Relay { to, lasts }.into())
}

fn intruder(draw: KeyedRng, nodes: u64) -> Step {
    let (on, to) = two(draw, nodes);
    let intrude = Intrude { to, swapped: draw.at(2).permille(500) };
    step(draw.at(3).between(FIRST_MS, STORM_MS), on, intrude.into())
}
