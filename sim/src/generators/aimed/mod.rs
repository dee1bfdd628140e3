//! Aims faults at events, and requests at faults.
//!
//! A commit or a round trip takes a few milliseconds, so a fault at a random time almost never interrupts one. These
//! generators send a request, and anchor the fault to an event that the request causes.

mod episode;
mod fault_kinds;
mod interruptions;
mod late_results;
mod pairs;
mod requests;

pub(crate) use self::late_results::generate_late_results;
pub use self::pairs::paired_fault_kinds;
pub(crate) use self::pairs::{generate_fault_pairs, runs_fault_pairs};

use self::episode::{Episode, ONSET_TIMEOUT_MS, Outage};
use self::fault_kinds::{FaultSite, SECOND_FAULTS};
use self::interruptions::interruptions;
use self::requests::RequestStyle;
use super::sequences::pick;
use crate::plan::action::ActionKind;
use crate::plan::{KeyedRng, Plan, PlanEntry, PlanItem, Step, StepAction};

const RNG_KEY: u64 = 318;
/// The share of plans whose faults are aimed, in thousandths. The others keep their quiet periods.
const SHARE_PERMILLE: u64 = 600;
const MAX_AIMED_FAULTS: usize = 3;
const SECOND_FAULT_PERMILLE: u64 = 400;
const MAX_BRIEF_FAULT_MS: u64 = 300;
/// The cluster has usually formed by this time, so that a revocation can be prepared.
const FIRST_FAULT_MS: u64 = 1_500;
/// The steps that follow a node's return are over after this time.
const RETURN_MS: u64 = 1_000;

/// Anchors some of a generated plan's faults, and surrounds them with revocations, probes and second faults. Also
/// interrupts some of its requests.
pub(crate) fn with_aimed_faults(mut plan: Plan) -> Plan {
    let rng = KeyedRng::new(plan.seed, RNG_KEY);
    // Sequences predict the outcome of each step, and further requests would exempt days of key rotation from
    // `cached-keys`.
    let skips_days = plan.steps().any(|step| matches!(step.verb, StepAction::SkipTime(_)));
    if !rng.permille(SHARE_PERMILLE) || plan.has_sequences() || (skips_days && !plan.has_workload()) {
        return plan;
    }

    let mut faults = Vec::from_iter((0..plan.acts.len()).filter(|index| can_aim(&plan, *index)));
    faults.sort_by_key(|index| rng.at(0).at(*index as u64).to_u64());
    faults.truncate(MAX_AIMED_FAULTS);

    // Without such a fault, the plan's point is that nothing else happens.
    let mut added = if faults.is_empty() { Vec::new() } else { interruptions(&plan, rng.at(2)) };
    for (number, index) in (0..).zip(faults) {
        let Some(mut fault) = timed_step(&plan.acts[index]).cloned() else { continue };
        added.extend(aim_fault(&plan, &mut fault, number, rng.at(1).at(number)));
        plan.acts[index].what = PlanItem::Step(fault);
    }

    for step in added {
        let is_earlier = |entry: &&PlanEntry| timed_step(entry).is_some_and(|other| other.at <= step.at);
        let index = plan.acts.iter().take_while(is_earlier).count();
        plan.acts.insert(index, PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) });
    }
    plan
}

fn timed_step(entry: &PlanEntry) -> Option<&Step> {
    match &entry.what {
        PlanItem::Step(step) if step.at.is_some() => Some(step),
        PlanItem::Step(_) | PlanItem::Expect(_) => None,
    }
}

fn start_ms(step: &Step) -> u64 {
    step.at.unwrap_or_default().ms()
}

/// The time of the first `heal` step after this time.
fn next_heal_ms(plan: &Plan, after_ms: u64) -> Option<u64> {
    let heals = plan.steps().filter(|step| matches!(step.verb, StepAction::Heal(_)));
    heals.map(start_ms).find(|at_ms| *at_ms > after_ms)
}

/// The time by which the added steps must be over. A promise begins after a heal, and allows no further faults.
fn deadline_ms(plan: &Plan) -> u64 {
    if plan.promise.is_some() { next_heal_ms(plan, 0).unwrap_or(0) } else { plan.until.ms() }
}

/// How long a fault lasts, if the plan ends it.
fn duration_ms(plan: &Plan, fault: &Step) -> Option<u64> {
    match (fault.verb.duration(), &fault.verb) {
        (Some(span), _) => Some(span.ms()),
        (None, StepAction::Partition(_)) => Some(next_heal_ms(plan, start_ms(fault))? - start_ms(fault)),
        (None, _) => None,
    }
}

fn can_aim(plan: &Plan, index: usize) -> bool {
    timed_step(&plan.acts[index]).is_some_and(|step| {
        step.verb.kind() == ActionKind::Fault
            && step.when.is_none()
            && !matches!(step.verb, StepAction::AppDown(_))
            && (FIRST_FAULT_MS..deadline_ms(plan).saturating_sub(RETURN_MS)).contains(&start_ms(step))
            && duration_ms(plan, step).is_some()
    })
}

/// Anchors a fault, and returns the steps around it.
fn aim_fault(plan: &Plan, fault: &mut Step, number: u64, rng: KeyedRng) -> Vec<Step> {
    let nodes = match fault.verb {
        StepAction::Partition(_) => Vec::from_iter(0..plan.nodes.len()),
        _ => fault.on.resolve(&plan.nodes).unwrap_or_default(),
    };
    let victim = pick(rng.at(0), &nodes);
    let mut episode = Episode::new(plan, RequestStyle::of(plan), victim, number, rng.at(1));
    let outage = Outage::new(fault, duration_ms(plan, fault).unwrap_or(0));

    // The plan's faults and commands must stay in their order.
    let window = start_ms(fault)..=start_ms(fault) + ONSET_TIMEOUT_MS;
    let neighbors = plan.steps().filter(|step| step.verb.kind() != ActionKind::Request);
    let is_alone = neighbors.filter(|step| window.contains(&start_ms(step))).count() == 1;
    let anchor = episode.revoke_at_onset(&outage);
    if is_alone {
        fault.when = Some(anchor);
    }
    if outage.latest_end_ms() + RETURN_MS > deadline_ms(plan) {
        return episode.into_steps();
    }

    episode.revoke_before_end(&outage);
    episode.probe_return(&outage);

    // The end of a second fault would restart a node that must stay down.
    if plan.nodes.len() > 1 && plan.is_in_healed_set(victim) && rng.at(2).permille(SECOND_FAULT_PERMILLE) {
        let site = FaultSite::new(plan, victim, number, rng.at(3).below(MAX_BRIEF_FAULT_MS), rng.at(4));
        let action = (pick(rng.at(5), SECOND_FAULTS).action)(&site);
        let step = episode.step_at_return(&outage, action, rng.at(6));
        episode.add(step);
    }
    episode.into_steps()
}
