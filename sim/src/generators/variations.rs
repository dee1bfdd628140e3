//! Variations that apply across the families of generated plans: the transport, lower thresholds, configuration
//! changes, and the reduction to a single fault. They have their own random stream, so the rest of a plan stays.

use super::default_timers::uses_default_timers;
use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, one_of, step};
use super::mixed::with_steps;
use super::sequences::pick;
use super::thresholds::lower_thresholds;
use crate::plan::action::{
    BlackholeLinks, ChangeAddress, Kill, Reconfigure, ReloadableOption, ShareAddress, TrueFlag,
};
use crate::plan::{FaultProfile, KeyedRng, LinkSetting, Plan, PlanItem, Span, Step, StepAction};

const RNG_KEY: u64 = 88;
/// By this time, the nodes have usually met and opened their replica links.
const FIRST_FAULT_MS: u64 = 2_000;

// The shares of the eligible plans that get each variation, in thousandths.
const LINK_PERMILLE: u64 = 350;
const DEAD_LINK_PERMILLE: u64 = 750;
const THRESHOLDS_PERMILLE: u64 = 500;
const ADDRESS_PERMILLE: u64 = 250;
const SHARED_ADDRESS_PERMILLE: u64 = 100;
const RECONFIGURE_PERMILLE: u64 = 200;
const SINGLE_FAULT_PERMILLE: u64 = 150;

pub(crate) fn with_variations(mut plan: Plan, is_turmoil: bool) -> Plan {
    let rng = KeyedRng::new(plan.seed, RNG_KEY);
    if is_turmoil && plan.link == LinkSetting::None && rng.at(0).permille(LINK_PERMILLE) {
        // Some operations send peers' requests without the link secret.
        plan.link = pick(rng.at(1), &[LinkSetting::Off, LinkSetting::Permissive]);
    }
    if !has_random_requests(&plan) {
        return plan;
    }

    let mut steps = Vec::new();
    if plan.link != LinkSetting::None && rng.at(2).permille(DEAD_LINK_PERMILLE) {
        steps.extend(repeat_on_one_node(&plan, rng.at(3), 2, |_| BlackholeLinks { yes: TrueFlag }.into()));
    }
    // Only one node moves. Two that moved without contact in between would need an operator.
    if plan.heals.is_empty() && rng.at(4).permille(ADDRESS_PERMILLE) {
        steps.extend(repeat_on_one_node(&plan, rng.at(5), rng.at(6).between(1, 2), address_change));
    }
    if plan.heals.is_empty() && rng.at(195).permille(SHARED_ADDRESS_PERMILLE) {
        steps.extend(shared_address(&plan, rng.at(41)));
    }
    if uses_default_timers(plan.seed) {
        return with_steps(plan, steps);
    }

    if rng.at(7).permille(RECONFIGURE_PERMILLE) {
        steps.extend(repeat_on_one_node(&plan, rng.at(8), 2, |rng| reconfiguration(&plan, rng)));
    }
    if rng.at(9).permille(THRESHOLDS_PERMILLE) {
        lower_thresholds(&mut plan.gossip, rng.at(10));
    }
    // This attack signs changes for a past incarnation. If the same key also closes that incarnation without them,
    // it has equivocated, which the cluster reports but cannot repair.
    if plan.steps().any(|step| matches!(step.verb, StepAction::LieAboutTime(_))) {
        plan.gossip.thresholds.incarnations = None;
    }
    // Such a step may have to succeed. Random operations rotate the key too, and accept a refusal.
    if plan.steps().any(|step| matches!(step.verb, StepAction::SetClusterKey(_))) {
        plan.gossip.thresholds.wrapping_keys = None;
    }
    if let Some(incarnations) = plan.gossip.thresholds.incarnations.filter(|_| plan.heals.is_empty()) {
        steps.extend(repeat_on_one_node(&plan, rng.at(11), incarnations as u64, brief_restart));
    }

    let mut plan = with_steps(plan, steps);
    if plan.heals.is_empty() && rng.at(12).permille(SINGLE_FAULT_PERMILLE) {
        keep_single_fault(&mut plan, rng.at(13));
    }
    plan
}

/// Whether no step of the plan relies on the absence of further faults.
pub(super) fn has_random_requests(plan: &Plan) -> bool {
    plan.promise.is_none() && !plan.has_sequences() && (plan.patterns || plan.has_workload())
}

/// Steps on a random founding member, spread over the fault phase so that requests follow each of them.
fn repeat_on_one_node(plan: &Plan, rng: KeyedRng, count: u64, action: impl Fn(KeyedRng) -> StepAction) -> Vec<Step> {
    let members = founding_members(plan);
    if members.is_empty() {
        return Vec::new();
    }
    let node = pick(rng.at(0), &members) as u64;
    let part_ms = (FAULT_PHASE_MS - FIRST_FAULT_MS) / (count + 1);

    let generate = |number: u64| {
        let rng = rng.at(1).at(number);
        step(FIRST_FAULT_MS + number * part_ms + rng.at(0).below(part_ms), node, action(rng.at(1)))
    };
    (0..count).map(generate).collect()
}

pub(super) fn founding_members(plan: &Plan) -> Vec<usize> {
    (0..plan.nodes.len()).filter(|node| plan.starts_first(*node) && plan.is_member(*node)).collect()
}

/// Lets one member take over the addresses of the others. Half of the plans also stop one of those for most of the
/// fault phase, because a node acts on rejections only once they have lasted for several seconds.
fn shared_address(plan: &Plan, rng: KeyedRng) -> Vec<Step> {
    let mut others = founding_members(plan);
    if others.len() < 2 {
        return Vec::new();
    }
    let survivor = others.remove(rng.at(0).below(others.len() as u64) as usize);

    let share = ShareAddress { with: plan.nodes[survivor].clone() };
    let mut steps = Vec::from_iter(others.iter().map(|node| step(FIRST_STEP_MS, *node as u64, share.clone().into())));
    if rng.at(1).permille(500) {
        let lasts = Some(Span::from_ms(FAULT_PHASE_MS - FIRST_FAULT_MS - rng.at(2).between(100, 1_000)));
        steps.push(step(FIRST_FAULT_MS, pick(rng.at(3), &others) as u64, Kill { yes: TrueFlag, lasts }.into()));
    }
    steps
}

fn address_change(rng: KeyedRng) -> StepAction {
    ChangeAddress { yes: TrueFlag, lasts: Some(Span::from_ms(rng.below(1_500))) }.into()
}

fn brief_restart(rng: KeyedRng) -> StepAction {
    Kill { yes: TrueFlag, lasts: Some(Span::from_ms(rng.below(100))) }.into()
}

fn reconfiguration(plan: &Plan, rng: KeyedRng) -> StepAction {
    // The model of the mixed workload assumes the default lifetimes.
    let options: &[ReloadableOption] = match plan.has_workload() {
        true => &[ReloadableOption::RemoveHorizon],
        false => &[ReloadableOption::RemoveHorizon, ReloadableOption::AccessTtl, ReloadableOption::KeyLifetime],
    };
    Reconfigure { option: pick(rng.at(0), options), to: Span::from_ms(one_of(rng.at(1), &[5_000, 900_000])) }.into()
}

/// Removes all faults but one. A later restart or failed round resets much of a node's state, and could therefore hide
/// an incomplete recovery.
fn keep_single_fault(plan: &mut Plan, rng: KeyedRng) {
    let faults = Vec::from_iter(plan.steps().filter(|step| step.verb.is_fault()));
    if faults.is_empty() {
        return;
    }
    let kept = pick(rng, &faults).clone();

    plan.acts.retain(|entry| !matches!(&entry.what, PlanItem::Step(step) if step.verb.is_fault() && *step != kept));
    let FaultProfile { latency, commit, silent, .. } = plan.faults;
    plan.faults = FaultProfile { latency, commit, silent, ..FaultProfile::default() };
}
