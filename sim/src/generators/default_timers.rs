//! Gives a share of the seeds the conditions of production: default timers, and faults that return no error. Most
//! other seeds shorten the timers, which fits more rounds into a run, but hides delays that users would notice.

use super::generate::{FAULT_PHASE_MS, FIRST_STEP_MS, one_of, partition_groups, step};
use super::mixed::with_steps;
use crate::plan::action::{Partition, Silence, SilenceMode};
use crate::plan::{GossipSettings, KeyedRng, NodeSelector, Plan, Span, Step, TokenSettings};

const RNG_KEY: u64 = 77;

/// Selects over half of the seeds of the mixed workload, and a share of the races and the random plans.
pub(super) fn uses_default_timers(seed: u64) -> bool {
    matches!(seed % 20, 10 | 11 | 14 | 18 | 19)
        || seed % 40 == 21
        || matches!(seed % 200, 41 | 44 | 81 | 84 | 121 | 161)
}

/// Resets all timers to their defaults, and makes every lost message silent.
pub(super) fn apply_settings(plan: &mut Plan) {
    plan.gossip = GossipSettings { part_cells: plan.gossip.part_cells, ..GossipSettings::default() };
    plan.tokens = TokenSettings { codes: plan.tokens.codes, ..TokenSettings::default() };
    plan.faults.silent = 1000;
}

/// The length of a partition that outlasts several heartbeats, for half of the seeds with default timers.
pub(super) fn long_partition_ms(seed: u64, is_turmoil: bool) -> Option<u64> {
    let rng = KeyedRng::new(seed, RNG_KEY);
    // Turmoil mode simulates idle time step by step.
    let minutes: &[u64] = if is_turmoil { &[2] } else { &[2, 2, 2, 10] };
    (uses_default_timers(seed) && seed % 40 < 20).then(|| one_of(rng.at(0), minutes) * 60_000)
}

/// Adapts a plan of random requests and faults, if its seed uses default timers.
pub(crate) fn with_timers_of_seed(mut plan: Plan, is_turmoil: bool) -> Plan {
    if !uses_default_timers(plan.seed) {
        return plan;
    }
    apply_settings(&mut plan);

    let silence = step(FIRST_STEP_MS, 0, Silence { what: SilenceMode::Host }.into());
    let mut steps = vec![Step { on: NodeSelector::default(), ..silence }];

    // The partition begins amid the requests, so that both sides have changes to exchange afterwards.
    if let Some(span_ms) = long_partition_ms(plan.seed, is_turmoil) {
        let rng = KeyedRng::new(plan.seed, RNG_KEY);
        let at_ms = rng.at(1).between(FAULT_PHASE_MS / 4, FAULT_PHASE_MS * 3 / 4);
        let groups = partition_groups(rng.at(2), plan.nodes.len() as u64);
        steps.push(step(at_ms, 0, Partition { groups, lasts: None }.into()));
        plan.until = Span::from_ms(at_ms + span_ms);
    }
    with_steps(plan, steps)
}
