//! Mutates a test plan for coverage-guided search. The steps before the branch point are unchanged, so the new run
//! reaches the same state as an earlier one before it diverges.
//!
//! The invariants assume what the generators guarantee, so a branch adds only faults that any generated plan may have,
//! and never moves or removes a change of membership, a clock fault or a backup.
//!
//! A branch of a scenario drops its expectations, which may no longer be met; runs that only change the seed keep
//! them. A scenario with model-checked operations gets no added faults, only other variants of its operations.

use symbolon_engine::search::Branch;

use super::candidates::{index_after_operations, sequence_steps};
use super::generate::{one_of, random_fault};
use super::sequences::{FINAL_SEQUENCE, generate_sequences, pick};
use crate::plan::action::*;
use crate::plan::{KeyedRng, MAX_PLAN_ENTRIES, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step};
use crate::workload::Sequence;

/// A branch adds no step to a plan that has this many faults.
const MAX_FAULTS: usize = 24;
/// The families of [`random_fault`] that name no other node and leave clocks and backups alone.
const FAULT_FAMILIES: &[u64] = &[0, 1, 3, 4, 5, 12];
/// Those of these families that lose no data.
const BENIGN_FAMILIES: &[u64] = &[0, 3, 4, 5];
/// A branch keeps at most this many operations of a generated plan.
const MAX_KEPT_OPERATIONS: usize = 20;
/// The share of new operations that repeat the sequence at which the branch begins, in thousandths.
const REPEAT_PERMILLE: u64 = 300;

/// A plan that departs from a kept run at the time of the branch.
pub(crate) fn branch_plan(from: &Branch<'_, Plan>, is_turmoil: bool) -> Plan {
    let mut plan = from.plan.clone();
    let is_written = plan.acts.is_empty() || plan.acts.iter().any(|act| act.line > 0);
    if plan.has_sequences() {
        let done = from.moments.iter().filter(|moment| moment.at_ms < from.at_ms).count() + 1;
        match is_written {
            true => regenerate_variants(&mut plan, done, from.rng),
            false => continue_operations(&mut plan, done, from.rng, is_turmoil),
        }
        return plan;
    }
    if is_written {
        drop_expectations(&mut plan);
    }
    for number in 0..from.rng.at(0).between(1, 3) {
        let draw = from.rng.at(1 + number);
        let has_room = plan.steps().filter(|step| step.verb.is_fault()).count() < MAX_FAULTS;
        match draw.below(10) {
            0..=4 if has_room && plan.acts.len() < MAX_PLAN_ENTRIES => add_fault(&mut plan, from, draw, is_written),
            5 | 6 => drop_some_requests(&mut plan, from.at_ms, draw),
            _ => move_request(&mut plan, from.at_ms, draw),
        }
    }
    plan
}

fn step_entry(step: Step) -> PlanEntry {
    PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }
}

fn entry_time_ms(act: &PlanEntry) -> Option<u64> {
    match &act.what {
        PlanItem::Step(step) => step.at.map(Span::ms),
        PlanItem::Expect(_) => None,
    }
}

/// Makes a scenario lenient. Its expectations describe its own faults, so only the invariants judge a branch.
fn drop_expectations(plan: &mut Plan) {
    (plan.forgiving, plan.promise) = (true, None);
    plan.acts.retain_mut(|act| match &mut act.what {
        PlanItem::Step(step) => {
            (step.refused, step.because, step.within) = (false, None, None);
            true
        }
        PlanItem::Expect(expect) => {
            let Some(within) = expect.within else { return false };
            let wait = Wait { span: Span::from_ms(within.ms().min(2_000)) }.into();
            act.what = PlanItem::Step(Step::new(None, NodeSelector::default(), wait));
            true
        }
    });
}

/// Inserts a step in the order of time. Among steps without times, it gets a random position and no time.
fn insert_step(plan: &mut Plan, mut step: Step, rng: KeyedRng) {
    let index = match plan.acts.iter().all(|act| entry_time_ms(act).is_some()) {
        true => plan.acts.partition_point(|act| entry_time_ms(act) <= step.at.map(Span::ms)),
        false => {
            step.at = None;
            rng.between(0, plan.acts.len() as u64) as usize
        }
    };
    plan.acts.insert(index, step_entry(step));
}

/// Adds a fault right after a write or a send, on the node that made it. Half of these faults are short crashes.
fn add_fault(plan: &mut Plan, from: &Branch<'_, Plan>, rng: KeyedRng, is_written: bool) {
    let Some(moment) = from.pick_crash_point(rng.at(0)) else { return };
    let (node, at_ms) = (&plan.nodes[moment.node], moment.at_ms + one_of(rng.at(1), &[1, 1, 2, 10, 50]));
    let others: Vec<String> = plan.nodes.iter().filter(|other| *other != node).cloned().collect();
    let lasts = |most_ms| Some(Span::from_ms(rng.at(2).between(1, most_ms)));
    let verb = match rng.at(3).below(8) {
        4 if !others.is_empty() => Partition { groups: vec![vec![node.clone()], others], lasts: lasts(4_000) }.into(),
        5 if !others.is_empty() => {
            let to = others[rng.at(4).below(others.len() as u64) as usize].clone();
            Clog { to, lasts: lasts(4_000) }.into()
        }
        6 | 7 => {
            let families = if is_written { BENIGN_FAMILIES } else { FAULT_FAMILIES };
            random_fault(rng.at(4), 0, plan.nodes.len() as u64, families).swap_remove(0).verb
        }
        _ => Kill { yes: TrueFlag, lasts: lasts(one_of(rng.at(4), &[20, 200, 2_000])) }.into(),
    };
    let step = Step::new(Some(Span::from_ms(at_ms)), NodeSelector::One(node.clone()), verb);
    insert_step(plan, step, rng.at(5));
}

/// Whether a step is a generated request after this time that changes no membership.
fn is_movable_request(act: &PlanEntry, after_ms: u64) -> bool {
    let PlanItem::Step(step) = &act.what else { return false };
    let changes_members = matches!(
        step.verb,
        StepAction::InviteNode(_) | StepAction::RevokeNodeInvitation(_) | StepAction::Join(_) | StepAction::Expel(_)
    );
    act.line == 0
        && entry_time_ms(act) > Some(after_ms)
        && step.verb.kind() == ActionKind::Request
        && !changes_members
}

/// Removes some of the later requests. Many invariants apply only if no other step explains what they observe.
fn drop_some_requests(plan: &mut Plan, after_ms: u64, rng: KeyedRng) {
    let (rate, mut number) = (one_of(rng.at(0), &[200, 500]), 0);
    plan.acts.retain(|act| {
        number += 1;
        !(is_movable_request(act, after_ms) && rng.at(number).permille(rate))
    });
}

/// Sends a later request to another node.
fn move_request(plan: &mut Plan, after_ms: u64, rng: KeyedRng) {
    let node = plan.nodes[rng.at(0).below(plan.nodes.len() as u64) as usize].clone();
    let mut free: Vec<&mut PlanEntry> =
        plan.acts.iter_mut().filter(|act| is_movable_request(act, after_ms)).collect();
    let index = rng.at(1).below(free.len().min(8) as u64) as usize;
    if let Some(PlanItem::Step(step)) = free.get_mut(index).map(|act| &mut act.what) {
        step.on = NodeSelector::One(node);
    }
}

/// Draws the choices within the later operations of a scenario again.
fn regenerate_variants(plan: &mut Plan, done: usize, rng: KeyedRng) {
    for (number, sequence) in sequence_steps(plan).enumerate().skip(done - 1) {
        sequence.variant = rng.at(number as u64).below(100_000);
    }
}

/// Replaces everything after the first `done` operations with the end of another generated plan, applied to the user
/// and the app of the last operation that stays.
fn continue_operations(plan: &mut Plan, done: usize, rng: KeyedRng, is_turmoil: bool) {
    let done = done.min(MAX_KEPT_OPERATIONS);
    let (Some(end), Some(last)) = (index_after_operations(plan, done), sequence_steps(plan).nth(done - 1).cloned())
    else {
        return;
    };
    let seed = rng.at(0).to_u64() >> 32;
    let mut donor = generate_sequences(seed, is_turmoil);
    let total = sequence_steps(&mut donor).count();
    let Some(begin) = index_after_operations(&donor, total - pick(rng.at(1), &[4, 8, 12])) else { return };
    donor.acts.drain(..begin);
    for (number, sequence) in
        sequence_steps(&mut donor).filter(|sequence| sequence.name != FINAL_SEQUENCE).enumerate()
    {
        if [&sequence.app, &last.app].iter().all(|app| Sequence::APPS.contains(&app.as_str())) {
            (sequence.person, sequence.app) = (last.person.clone(), last.app.clone());
            if rng.at(200 + number as u64).permille(REPEAT_PERMILLE) {
                sequence.name.clone_from(&last.name);
            }
        }
    }
    for (number, act) in donor.acts.iter_mut().enumerate() {
        let PlanItem::Step(step) = &mut act.what else { continue };
        if step.on.resolve(&plan.nodes).is_err() {
            step.on = NodeSelector::One(plan.nodes[0].clone());
        }
        if let StepAction::SetClusterKey(set) = &mut step.verb {
            set.key = format!("k{seed}-{number}");
        }
    }
    plan.acts.truncate(end);
    plan.acts.append(&mut donor.acts);
}
