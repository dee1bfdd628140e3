//! Proposes simpler forms of a generated step: round times, and fewer options.

use crate::plan::{Plan, PlanItem, Span, Step, StepAction};

/// Times are rounded down to a multiple of one of these. The coarsest that keeps the failure is used.
const ROUNDING_UNITS_MS: [u64; 3] = [10_000, 1_000, 100];
/// The option that gives the length of a fault.
const DURATION_KEY: &str = "for";

/// The variants of a plan in which the step with this index is simpler. A step that a person has written stays as it
/// is, because its expectations rely on its options.
pub(super) fn with_simpler_step(plan: &Plan, index: usize) -> Vec<Plan> {
    let PlanItem::Step(step) = &plan.acts[index].what else { return Vec::new() };
    let Some(at) = step.at.filter(|_| plan.forgiving) else { return Vec::new() };

    let earlier = rounder_spans(at).into_iter().map(|at| Step { at: Some(at), ..step.clone() });
    let simpler = simpler_actions(&step.verb).into_iter().map(|verb| Step { verb, ..step.clone() });
    let variants = earlier.chain(simpler).map(|step| {
        let mut variant = plan.clone();
        variant.acts[index].what = PlanItem::Step(step);
        variant
    });
    variants.collect()
}

/// The action without each of its options in turn, and with rounder durations.
fn simpler_actions(action: &StepAction) -> Vec<StepAction> {
    let Ok(table) = toml::Table::try_from(action) else { return Vec::new() };

    let mut tables = Vec::new();
    for (key, value) in table.iter().filter(|(key, _)| *key != action.key()) {
        if key == DURATION_KEY {
            // Without its end, the fault would be more severe, and could fail for a reason of its own.
            for span in value.as_str().and_then(Span::parse).map(rounder_spans).unwrap_or_default() {
                let mut rounded = table.clone();
                rounded.insert(key.clone(), span.to_string().into());
                tables.push(rounded);
            }
        } else {
            let mut shorter = table.clone();
            shorter.remove(key);
            tables.push(shorter);
        }
    }

    // A table that lacks a required option is not an action.
    tables.iter().filter_map(|table| action.with_options(table)).collect()
}

/// The distinct, shorter spans to which this one can be rounded without becoming zero, the roundest first.
fn rounder_spans(span: Span) -> Vec<Span> {
    let mut spans = ROUNDING_UNITS_MS.map(|unit_ms| round_down(span, unit_ms)).to_vec();
    spans.retain(|rounded| *rounded != span && rounded.ms() > 0);
    spans.dedup();
    spans
}

pub(super) fn round_down(span: Span, unit_ms: u64) -> Span {
    Span::from_ms(span.ms() - span.ms() % unit_ms)
}
