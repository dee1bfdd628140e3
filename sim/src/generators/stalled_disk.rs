//! Generates disks that stop completing commits, on one node or on storage that all nodes share.

use super::default_timers::uses_default_timers;
use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, one_of, step};
use super::mixed::with_steps;
use crate::plan::action::{StallDisk, TrueFlag};
use crate::plan::{KeyedRng, NodeSelector, Plan, Span};

const RNG_KEY: u64 = 131;
/// The share of plans with a stall, in thousandths.
const SHARE_PERMILLE: u64 = 200;

/// Adds a stall to some plans of random requests and faults. A stall without a duration lasts until the heal.
pub(crate) fn with_stalled_disk(mut plan: Plan) -> Plan {
    let rng = KeyedRng::new(plan.seed, RNG_KEY);
    if !rng.permille(SHARE_PERMILLE) {
        return plan;
    }

    // The default timeout is reached only in plans with a long partition.
    if !uses_default_timers(plan.seed) {
        plan.gossip.commit_timeout = Some(Span::from_ms(one_of(rng.at(0), &[1_000, 2_000])));
    }

    let at_ms = rng.at(1).between(FIRST_STEP_MS, FAULT_PHASE_MS * 2 / 3);
    let lasts = rng.at(2).permille(600).then(|| Span::from_ms(rng.at(3).between(1_000, FAULT_PHASE_MS - at_ms)));
    let mut stall = step(at_ms, rng.at(4).below(plan.nodes.len() as u64), StallDisk { yes: TrueFlag, lasts }.into());
    if rng.at(5).permille(200) {
        stall.on = NodeSelector::default();
    }
    with_steps(plan, vec![stall])
}
