//! Tests that CI's seeds make every kind of fault follow every other on one node, and aim faults at every event.

use std::collections::BTreeSet;

use symbolon_engine::World as _;
use symbolon_sim::generators::paired_fault_kinds;
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::{Plan, StepAction};
use symbolon_sim::report::CoverageReport;
use symbolon_sim::simulation::SimulationMode;

/// `.ci/run` runs at least the seeds below these.
const CORE_SEEDS: u64 = 208;
const TURMOIL_SEEDS: u64 = 17;

/// The faults that form no pairs, and why.
const UNPAIRED_FAULTS: &[(&str, &str)] = &[
    ("app-down", "it strikes an app"),
    ("silence", "it is permanent, and only changes how peers perceive the node's other faults"),
    ("share-address", "it is permanent, and only changes how peers perceive the node's other faults"),
    ("forge-dots", "the step's node is the attacker"),
    ("lie-about-time", "the step's node is the attacker"),
    ("equivocate", "the step's node is the attacker, and the cluster cannot repair the damage"),
    ("relay", "an attacker outside the node uses its keys"),
    ("intrude", "an attacker outside the node uses its keys"),
    ("crash-at", "only turmoil mode has it, where it leaves the node as `kill` does"),
    ("fail-at", "only turmoil mode has it, where it leaves the node as `fail-disk` does"),
    ("damage-database", "only turmoil mode has it, where it leaves the node as `tear-disk` does"),
    ("clone", "it starts a node that has never run, which only an operator can remove"),
];

/// The kinds whose pairs turmoil mode's few seeds cover.
const PROCESS_AND_DISK_FAULTS: [&str; 11] = [
    "kill",
    "pause",
    "stop",
    "slow-disk",
    "stall-disk",
    "fail-disk",
    "fill-disk",
    "lose-disk",
    "tear-disk",
    "restore",
    "restore-backup",
];

#[test]
fn every_fault_is_paired_or_has_a_reason_not_to_be() {
    let paired = BTreeSet::from_iter([false, true].into_iter().flat_map(paired_fault_kinds));
    for fault in StepAction::fault_keys() {
        let is_exempt = UNPAIRED_FAULTS.iter().any(|(name, _)| *name == fault);
        assert_ne!(
            paired.contains(fault),
            is_exempt,
            "list `{fault}` either in sim/src/generators/aimed/fault_kinds.rs, or in UNPAIRED_FAULTS"
        );
    }
}

#[test]
fn pairs_count_only_faults_that_had_an_effect_on_the_same_node() {
    let text = "story = 's'\nnodes = 3\nstep = [
        { at = '1s', on = 'n1', do = { kill = true, for = '1s' } },
        { at = '1s', on = 'n1', do = { pause = true } },
        { at = '1s', on = 'n2', do = { slow-disk = '5ms' } },
        { at = '1500ms', do = { partition = [['n1'], ['n2', 'n3']], for = '1s' } },
        { at = '4s', on = 'n1', do = { step-clock = '-1s' } },
    ]";
    let mut report = CoverageReport::new(false);
    report.add(&core_mode::run(&Plan::parse("plan.toml", text).expect("the plan is valid")));

    let pairs = ["kill, then partition", "partition, then step-clock back"];
    assert_eq!(Vec::from_iter(report.fault_pairs.keys()), pairs);
    assert_eq!(Vec::from_iter(report.overlapping_fault_pairs.keys()), pairs[..1]);
    assert!(report.to_string().contains("  pause: never followed by any fault"), "{report}");
}

#[test]
fn many_fixed_seeds_anchor_a_fault() {
    for (mode, seeds) in [(SimulationMode::Core, CORE_SEEDS), (SimulationMode::Turmoil, TURMOIL_SEEDS)] {
        let plans = (0..seeds).map(|seed| mode.with_mutant(None).draw(seed));
        let count = plans.filter(|plan| plan.steps().any(|step| step.verb.is_fault() && step.when.is_some())).count();
        assert!(4 * count as u64 >= seeds, "{mode:?}: {count} of {seeds} seeds");
    }
}

/// Runs the fixed seeds of the family that generates pairs, and requires all pairs of these kinds.
fn assert_covers_pairs(mode: SimulationMode, seeds: u64, kinds: &[&str]) {
    let simulation = mode.with_mutant(None);
    let mut report = CoverageReport::new(mode == SimulationMode::Turmoil);
    for plan in (0..seeds).map(|seed| simulation.draw(seed)) {
        if simulation.plan_kind(&plan) == Some("pairs of faults on one node") {
            report.add(&match mode {
                SimulationMode::Core => core_mode::run(&plan),
                SimulationMode::Turmoil => turmoil_mode::run(&plan).verdict,
            });
        }
    }

    assert!(report.failed_seeds.is_empty(), "seeds {:?} fail", report.failed_seeds);
    let missing = kinds.iter().map(|first| (first, report.missing_successors(first, kinds)));
    let missing = Vec::from_iter(missing.filter(|(_, successors)| !successors.is_empty()));
    assert!(missing.is_empty(), "these faults are never followed by those beside them: {missing:?}");

    let all: u64 = report.fault_pairs.values().sum();
    let overlapping: u64 = report.overlapping_fault_pairs.values().sum();
    assert!((all / 4..all * 3 / 4).contains(&overlapping), "{overlapping} of {all} pairs overlap");

    for event in ["write", "queued-write", "durable", "response", "request", "reply", "merge", "start", "fault-end"] {
        assert!(report.anchored_steps.contains_key(event), "no step starts at `{event}`");
    }
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn fixed_core_seeds_execute_every_ordered_pair() {
    assert_covers_pairs(SimulationMode::Core, CORE_SEEDS, &paired_fault_kinds(false));
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn fixed_turmoil_seeds_execute_every_ordered_pair_of_process_and_disk_faults() {
    assert_covers_pairs(SimulationMode::Turmoil, TURMOIL_SEEDS, &PROCESS_AND_DISK_FAULTS);
}
