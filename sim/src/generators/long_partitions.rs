//! Prolongs the partitions of a promise beyond the nodes' retention periods, so that each side cleans up before it
//! receives the other's changes.

use super::generate::one_of;
use crate::plan::action::{SkipTime, Wait};
use crate::plan::{KeyedRng, NodeSelector, Plan, PlanEntry, PlanItem, Span, Step, StepAction};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// Allows for a shortened retention period, and for the rounds of maintenance that remove a marker and its tombstone.
const CLEANUP_MS: u64 = 6_000;
const SHORT_RETENTION: Span = Span::from_ms(1_000);

/// The added times. The longer ones outlast deletion markers and access tokens; tombstones and sessions; and sign-outs
/// and retired keys.
const EXTENSIONS_MS: [u64; 6] = [0, CLEANUP_MS, CLEANUP_MS, 2 * HOUR_MS, 35 * DAY_MS, 65 * DAY_MS];

/// Adds up to `longest` before each `heal`.
pub(super) fn prolong_partitions(plan: &mut Plan, longest: Span, rng: KeyedRng) {
    let allowed = EXTENSIONS_MS.partition_point(|extension_ms| *extension_ms <= longest.ms());
    let extension_ms = one_of(rng, &EXTENSIONS_MS[..allowed]);

    let mut actions: Vec<StepAction> = Vec::new();
    match extension_ms {
        0 => return,
        // Skipping time restarts the nodes, which then forget what their peers had acknowledged. This does not.
        CLEANUP_MS => {
            plan.gossip.remove_horizon.get_or_insert(SHORT_RETENTION);
            plan.gossip.thresholds.deletion_marker_ttl.get_or_insert(SHORT_RETENTION);
        }
        _ => actions.push(SkipTime { span: Span::from_ms(extension_ms), running: true }.into()),
    }
    actions.push(Wait { span: Span::from_ms(CLEANUP_MS) }.into());

    for entry in std::mem::take(&mut plan.acts) {
        if matches!(&entry.what, PlanItem::Step(Step { verb: StepAction::Heal(_), .. })) {
            let steps = actions.iter().map(|action| Step::new(None, NodeSelector::default(), action.clone()));
            plan.acts.extend(steps.map(|step| PlanEntry { line: 0, scene: None, what: PlanItem::Step(step) }));
        }
        plan.acts.push(entry);
    }
}
