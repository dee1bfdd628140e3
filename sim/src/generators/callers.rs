//! Adds the habits of real callers to a generated plan: they repeat requests, and wait for replication.

use super::generate::one_of;
use crate::plan::action::{ActionKind, Repeat, StepAction, TrueFlag};
use crate::plan::{KeyedRng, Plan, PlanEntry, PlanItem, Span, Step};
use crate::runner::actions::NameRef;

const RNG_KEY: u64 = 190;
const MAX_REPEATS: u64 = 6;
/// Repetitions arrive while the original is being committed, while it is being replicated, or afterwards.
const DELAYS_MS: [u64; 6] = [0, 0, 1, 5, 30, 300];

/// Adds `repeat` steps and, in core mode, write concerns. Turmoil mode's generators choose their own write concerns.
pub(crate) fn with_caller_habits(mut plan: Plan, is_turmoil: bool) -> Plan {
    let rng = KeyedRng::new(plan.seed, RNG_KEY);
    if !is_turmoil {
        plan.callers.wait_permille = one_of(rng.at(0), &[50, 200, 600]);
    }

    // Promises and sequences predict the outcome of each of their steps.
    if plan.forgiving && plan.promise.is_none() && !plan.has_sequences() {
        for number in 0..rng.at(1).between(0, MAX_REPEATS) {
            insert_repeat(&mut plan, rng.at(2).at(number));
        }
    }
    plan
}

fn insert_repeat(plan: &mut Plan, rng: KeyedRng) {
    let candidates = Vec::from_iter(plan.acts.iter().enumerate().filter_map(|(index, entry)| match &entry.what {
        PlanItem::Step(step) if is_repeatable(&step.verb) => Some((index, step.at?, &step.on)),
        _ => None,
    }));
    if candidates.is_empty() {
        return;
    }

    let choose = |key| candidates[rng.at(key).below(candidates.len() as u64) as usize];
    let (index, original_at, original_on) = choose(0);
    let on = if rng.at(1).permille(500) { original_on } else { choose(2).2 }.clone();

    // The repetition must directly follow the original, and steps are in time order.
    let next_at = plan.acts[index + 1..].iter().find_map(|entry| match &entry.what {
        PlanItem::Step(step) => step.at,
        PlanItem::Expect(_) => None,
    });
    let at = Span::from_ms(original_at.ms() + one_of(rng.at(3), &DELAYS_MS));
    let at = next_at.map_or(at, |next_at| at.min(next_at));

    // Each seed enables only some kinds of faults.
    let has_crashes = plan.steps().any(|step| matches!(&step.verb, StepAction::Kill(kill) if kill.lasts.is_some()));
    let crash = (has_crashes && rng.at(4).permille(300)).then(|| Span::from_ms(rng.at(5).between(0, 500)));

    let step = Step::new(Some(at), on, Repeat { yes: TrueFlag, crash }.into());
    plan.acts.insert(index + 1, PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) });
}

/// Excludes long operations, and requests that would change the plan's members or the meaning of its names.
fn is_repeatable(action: &StepAction) -> bool {
    match action {
        StepAction::Perform(step) => {
            step.name != "populate" && step.times.is_none() && step.operation().duration_ms == 0
        }
        StepAction::Repeat(_) | StepAction::Join(_) | StepAction::Leave(_) | StepAction::Expel(_) => false,
        _ => {
            action.kind() == ActionKind::Request
                && !action.describe().action().names.iter().any(|name| matches!(name, NameRef::Makes(..)))
        }
    }
}
