//! Mutates a plan for coverage-guided search: the new plan repeats an earlier run up to a chosen time, and then
//! diverges from it.

use super::mix::{CallGenerator, pick_weighted, quick_restart_delay};
use super::{Action, FaultMix, Schedule, ScheduledStep, Trigger};
use crate::search::Branch;
use crate::span::Span;

/// The maximum number of random steps that one branch adds.
const MAX_ADDED_STEPS: u64 = 4;
/// Added steps follow the branching time by at most this much.
const WINDOW_MS: u64 = 2048;

pub(super) fn branch_plan<C: Clone>(
    from: &Branch<'_, Schedule<C>>,
    mix: &FaultMix,
    call: CallGenerator<'_, C>,
) -> Option<Schedule<C>> {
    let (mut plan, rng) = (from.plan.clone(), from.rng);
    let heal_ms = plan.heal_time_ms();
    // Without these limits, plans would grow with each generation.
    if from.at_ms > heal_ms.max(2 * mix.duration.ms()) {
        return None;
    }
    let is_full = plan.steps.len() as u64 >= 2 * mix.steps;
    if is_full || rng.at(0).permille(300) {
        plan.steps.retain(|step| step.at.ms() <= from.at_ms);
    }
    if let Some(moment) = from.pick_crash_point(rng.at(1)).filter(|_| mix.crash_after > 0 && rng.at(2).permille(600))
    {
        let next = match moment.is_write {
            true if rng.at(3).permille(500) => Trigger::Write,
            true => Trigger::Written,
            false => Trigger::Send,
        };
        let crash = Action::CrashAfter { next, lasts: quick_restart_delay(rng.at(4)) };
        plan.steps.push(ScheduledStep::new(Span::from_ms(moment.at_ms), Some(&plan.nodes[moment.node]), crash));
    }
    let kinds = mix.step_weights(plan.nodes.len());
    for rng in (0..rng.at(5).between(0, MAX_ADDED_STEPS)).map(|number| rng.at(6).at(number)) {
        let at_ms = from.at_ms + rng.at(0).between(1, WINDOW_MS >> rng.at(1).below(8));
        plan.steps.push(mix.generate_step(pick_weighted(&kinds, rng.at(2))?, at_ms, &plan.nodes, rng.at(3), call));
    }
    plan.steps.sort_by_key(|step| step.at);
    let last_ms = plan.steps.last().map_or(0, |step| step.at.ms());
    plan.until = plan.until.max(Span::from_ms(last_ms.max(from.at_ms) + WINDOW_MS / 2));
    Some(plan)
}
