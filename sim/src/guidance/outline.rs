//! Summarizes a test plan before it runs, for coverage-guided search: its settings, its kinds of steps, the order of
//! steps on one object, and its estimated cost.

use std::collections::BTreeMap;

use symbolon_engine::search::{PlanOutline, fingerprint};

use crate::checks::scans_frames;
use crate::plan::action::ActionKind;
use crate::plan::{LinkSetting, NodeSelector, Plan, Step, StepAction};
use crate::runner::actions::NameRef;

/// A step is paired with this many earlier steps on the same object.
const PAIRING_WINDOW: usize = 3;
/// A setting is paired with this many steps, so that it weighs as much as they do.
const SETTING_WEIGHT: usize = 8;
/// A step is paired with a fault on its node that began at most this long before.
const AFTER_FAULT_MS: u64 = 4_000;
/// Generated plans stop all nodes during a wait of this length, so it costs nothing.
const LONG_WAIT_MS: u64 = 300_000;

/// The features and the estimated cost of a plan.
pub(crate) fn outline(plan: &Plan, is_turmoil: bool) -> PlanOutline {
    let mut outline = PlanOutline::new(estimated_cost_us(plan, is_turmoil));
    let cluster = (plan.nodes.len().min(3), plan.tokens.codes as u8);
    // The kinds of the earlier steps on each object.
    let mut earlier: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
    // The kind and the time of the latest fault on each node.
    let mut faults: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    for step in plan.steps() {
        let kind = action_key(&step.verb);
        if let (Some(at), NodeSelector::One(node)) = (step.at, &step.on) {
            let recent = faults.get(&fingerprint(node)).filter(|(_, at_ms)| at.ms() <= at_ms + AFTER_FAULT_MS);
            recent.into_iter().for_each(|(fault, _)| outline.add(("after", fault, kind)));
            if step.verb.is_fault() {
                faults.insert(fingerprint(node), (kind, at.ms()));
            }
        }
        outline.add(kind);
        outline.add((kind, cluster));
        for object in object_keys(step) {
            let earlier = earlier.entry(object).or_default();
            earlier.iter().rev().take(PAIRING_WINDOW).for_each(|before| outline.add((before, kind)));
            earlier.retain(|before| *before != kind);
            earlier.push(kind);
        }
    }
    for setting in unusual_settings(plan).into_iter().flatten() {
        plan.steps().take(SETTING_WEIGHT).for_each(|step| outline.add((setting, action_key(&step.verb))));
    }
    outline
}

/// The settings in which a plan differs from most others.
fn unusual_settings(plan: &Plan) -> [Option<&'static str>; 8] {
    [
        (plan.link != LinkSetting::None).then_some("a replica link"),
        scans_frames(plan).then_some("frames are scanned"),
        plan.real_cryptography.then_some("real cryptography"),
        (!plan.heals.is_empty()).then_some("a node never heals"),
        (!plan.absent.is_empty()).then_some("a node starts late"),
        (!plan.uninvited.is_empty()).then_some("a node is no member"),
        plan.gossip.part_cells.map(|_| "deltas in parts"),
        (plan.faults.truncated + plan.faults.bandwidth > 0).then_some("rare network faults"),
    ]
}

/// The action of a step with its options, but without names, nodes and times.
fn action_key(action: &StepAction) -> u64 {
    let options = match action {
        StepAction::CreateClient(new) => {
            fingerprint((new.auth as u8, new.app, new.asks, new.hears, new.without_pkce))
        }
        StepAction::Authorize(how) => fingerprint((how.allows, how.offline)),
        StepAction::Refresh(how) => fingerprint((how.stolen, how.lost)),
        StepAction::AnswerDevice(answer) => u64::from(answer.refuses),
        StepAction::UseLink(used) => u64::from(used.factor),
        StepAction::StepClock(step) => u64::from(step.by.0 < 0),
        StepAction::Forge(forge) => forge.what as u64,
        StepAction::RunSequence(step) => fingerprint(&step.name),
        StepAction::Wait(wait) => u64::from(wait.span.ms().max(1).ilog10()),
        _ => 0,
    };
    fingerprint((action.key(), options))
}

/// The objects on which a step acts. All faults act on one object, and so do all operations and waits.
fn object_keys(step: &Step) -> Vec<u64> {
    let user = match &step.verb {
        StepAction::RunSequence(_) | StepAction::Wait(_) | StepAction::SetClusterKey(_) => return vec![0],
        action if action.kind() != ActionKind::Request => return vec![1],
        StepAction::Login(action) => Some(&action.user),
        StepAction::AddUser(action) => Some(&action.user),
        StepAction::SetPassword(action) => Some(&action.user),
        StepAction::DisableUser(action) => Some(&action.user),
        StepAction::EnableUser(action) => Some(&action.user),
        StepAction::DeleteUser(action) => Some(&action.user),
        StepAction::EndSessions(action) => Some(&action.user),
        _ => None,
    };
    let named = step.verb.describe().action().names.into_iter().filter_map(|name| match name {
        NameRef::Needs(kind, name) => Some(fingerprint((kind, name))),
        NameRef::Makes(kind, name) => Some(fingerprint((kind, &*name))),
        NameRef::Node(_) | NameRef::Port => None,
    });
    named.chain(user.map(fingerprint)).collect()
}

/// A rough estimate of the CPU time of a run. Only the ratios between plans matter.
fn estimated_cost_us(plan: &Plan, is_turmoil: bool) -> u64 {
    // In turmoil mode, every simulated second is expensive, even if nothing happens in it.
    let (second_us, operation_us, request_us) = if is_turmoil { (2_500, 8_000, 150) } else { (50, 1_000, 40) };
    let step_us = |step: &Step| match &step.verb {
        StepAction::RunSequence(_) => operation_us,
        StepAction::Wait(wait) if wait.span.ms() < LONG_WAIT_MS => wait.span.ms() / 5_000 * second_us,
        _ => request_us,
    };
    let seconds = (plan.until.ms() + 3 * plan.gossip.heartbeat_ms()) / 1000;
    let node_us = 500 + seconds * second_us + plan.steps().map(step_us).sum::<u64>();
    let factor = if is_turmoil && plan.real_cryptography { 2 } else { 1 };
    node_us * plan.nodes.len() as u64 * factor
}
