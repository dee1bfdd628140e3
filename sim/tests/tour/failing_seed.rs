//! Tests the README's failing seed: it shrinks to a partition, and passes without its bug.

use symbolon_engine::World as _;
use symbolon_sim::modes::core_mode;
use symbolon_sim::plan::{GossipSettings, PlanItem, StepAction};
use symbolon_sim::simulation::SimulationMode;

use super::{ROOT, read, symbolon_sim};

/// The values of `SEED` and `BUG` in the README's `make replay` command.
fn readme_seed_and_bug() -> (String, String) {
    let readme = std::fs::read_to_string(format!("{ROOT}/README.md")).expect("the README exists");
    let (before, after) = readme.split_once(" BUG=").expect("a command enables a bug");
    let (_, seed) = before.rsplit_once("make replay SEED=").expect("the command replays a seed");
    let (bug, _) = after.split_once([' ', '`', '\n']).expect("the command ends");
    (seed.into(), bug.into())
}

fn exit_code(arguments: &[&str]) -> Option<i32> {
    symbolon_sim(arguments).status.code()
}

#[test]
fn readme_seed_has_default_timers_and_fails_only_with_its_bug() {
    let (seed, bug) = readme_seed_and_bug();
    let plan = SimulationMode::Core.with_mutant(None).draw(seed.parse().expect("the seed is a number"));
    assert_eq!(GossipSettings { part_cells: None, ..plan.gossip }, GossipSettings::default());
    assert_eq!(plan.faults.silent, 1000);

    let output = symbolon_sim(&["replay", &seed, "--bug", &bug]);
    let report = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{report}");
    let (explanation, _) = report.split_once("FAILS").expect("the explanation ends with the failure");
    assert!(explanation.contains("partition n1 | n2"), "{report}");

    assert_eq!(exit_code(&["replay", &seed]), Some(0));
}

#[test]
fn shrunk_readme_seed_needs_both_its_partition_and_its_bug() {
    let (seed, bug) = readme_seed_and_bug();
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("least.toml").display().to_string();
    symbolon_sim(&["shrink", &seed, "--bug", &bug, "--out", &file]);

    let mut plan = read(&file);
    assert!(plan.acts.len() <= 4, "{}", plan.to_toml());
    for mode in ["core", "turmoil"] {
        let output = symbolon_sim(&["replay", &file, "--world", mode, "--bug", &bug]);
        let report = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(1), "{mode}");
        assert!(report.contains("discarded by the sender") && !report.contains("lost message"), "{report}");
        assert_eq!(exit_code(&["replay", &file, "--world", mode, "--bug", "none"]), Some(0), "{mode}");
    }

    plan.acts
        .retain(|act| !matches!(&act.what, PlanItem::Step(step) if matches!(step.verb, StepAction::Partition(_))));
    let mutant = bug.parse().expect("every build has this mutant");
    assert_eq!(core_mode::run_with_mutant(&plan, Some(mutant)).failure, None);
}
