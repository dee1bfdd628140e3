//! Tests that enough seeds run under the conditions of production: default timers and silent loss.

use symbolon_engine::World as _;
use symbolon_sim::plan::{GossipSettings, Plan, StepAction};
use symbolon_sim::simulation::SimulationMode;

const SEED_COUNT: usize = 200;

fn has_default_timers_and_silent_loss(plan: &Plan) -> bool {
    GossipSettings { part_cells: None, ..plan.gossip } == GossipSettings::default() && plan.faults.silent == 1000
}

/// Whether a partition lasts for at least two minutes.
fn has_long_partition(plan: &Plan) -> bool {
    plan.steps().any(|step| {
        let (StepAction::Partition(partition), Some(start)) = (&step.verb, step.at) else { return false };
        let heals = plan.steps().filter(|step| matches!(step.verb, StepAction::Heal(_)));
        let end = heals.filter_map(|step| step.at).find(|at| *at >= start).unwrap_or(plan.until);
        partition.lasts.is_none() && end.ms() >= start.ms() + 120_000
    })
}

#[test]
fn quarter_of_seeds_use_default_timers_with_silent_loss_and_some_have_long_partitions() {
    for mode in [SimulationMode::Core, SimulationMode::Turmoil] {
        let plans = (0..SEED_COUNT as u64).map(|seed| mode.with_mutant(None).draw(seed));
        let plans: Vec<Plan> = plans.filter(has_default_timers_and_silent_loss).collect();
        assert!(plans.len() >= SEED_COUNT / 4, "{mode:?}: {} of {SEED_COUNT} seeds", plans.len());

        let long_partitions = plans.iter().filter(|plan| has_long_partition(plan)).count();
        assert!(long_partitions >= SEED_COUNT / 40, "{mode:?}: {long_partitions} of {SEED_COUNT} seeds");
    }
}
