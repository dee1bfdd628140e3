//! Generates nodes that join by invitation, the expulsion of the member that invited them, and
//! replacements of the cluster key.

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, step, trust_file_loss_steps};
use crate::plan::action::*;
use crate::plan::names::default_node_name;
use crate::plan::{KeyedRng, Plan, Step};

const SHARE_PERMILLE: u64 = 160;
/// The share of these plans in which the inviter is expelled, if at least two other members remain.
const EXPELLED_PERMILLE: u64 = 450;
/// The share of these plans in which the first invitation is revoked, shortly before or during its use.
const REVOKED_PERMILLE: u64 = 200;
const KEY_REPLACEMENT_PERMILLE: u64 = 100;

/// In some plans whose nodes are all members, turns one node into a newcomer. Returns the steps by which it joins.
pub(super) fn generate_join(plan: &mut Plan, rng: KeyedRng) -> Vec<Step> {
    if !plan.heals.is_empty() || !plan.uninvited.is_empty() || !rng.permille(SHARE_PERMILLE) {
        return Vec::new();
    }
    let last = plan.nodes.len() as u64 - 1;
    let expels = last >= 3 && rng.at(0).permille(EXPELLED_PERMILLE);
    let inviter = if expels { last - 1 } else { rng.at(1).below(last) };
    plan.newcomers = vec![default_node_name(last)];
    let at_ms = rng.at(2).between(FIRST_STEP_MS, 2_500);
    let invite = |invitation: &str| InviteNode { invitation: invitation.into() }.into();
    let join = || Join { node: default_node_name(last), invitation: "i*".into() }.into();
    // The second attempt is a retry, a join with another invitation, or a request to the wrong member.
    let second = if rng.at(3).permille(250) { rng.at(4).below(last) } else { inviter };
    let mut steps = vec![
        step(at_ms, inviter, invite("i0")),
        step(at_ms + 400, inviter, join()),
        step(at_ms + 1_500, inviter, invite("i1")),
        step(at_ms + 1_900, second, join()),
    ];
    if rng.at(8).permille(REVOKED_PERMILLE) {
        let revoke = RevokeNodeInvitation { invitation: "i0".into() }.into();
        steps.push(step(at_ms + rng.at(9).between(200, 420), rng.at(10).below(last), revoke));
    }
    if expels {
        plan.heals = (0..inviter).map(default_node_name).collect();
        let (at_ms, on) = (rng.at(5).between(at_ms, FAULT_PHASE_MS), rng.at(6).below(inviter));
        steps.push(step(at_ms, on, Expel { node: default_node_name(inviter) }.into()));
        steps.extend(trust_file_loss_steps(rng.at(7), inviter));
    }
    steps
}

/// In some plans whose members do not change, the operator replaces the cluster key on most nodes, one after another.
pub(super) fn generate_key_replacement(plan: &Plan, rng: KeyedRng) -> Vec<Step> {
    let is_stable = [&plan.heals, &plan.uninvited, &plan.newcomers].iter().all(|nodes| nodes.is_empty());
    if !is_stable || !rng.permille(KEY_REPLACEMENT_PERMILLE) {
        return Vec::new();
    }

    let nodes = plan.nodes.len() as u64;
    let replace = |node: u64| {
        let at_ms = rng.at(0).at(node).between(FIRST_STEP_MS, FAULT_PHASE_MS);
        step(at_ms, node, ReplaceClusterKey { yes: TrueFlag }.into())
    };
    let replacements = (0..nodes).filter(|node| rng.at(1).at(*node).permille(800)).map(replace);
    replacements.chain(trust_file_loss_steps(rng.at(2), nodes)).collect()
}
