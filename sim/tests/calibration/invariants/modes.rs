//! Tests that each simulated mode supplies the input of the invariants that are declared for it.

use std::collections::BTreeSet;
use std::fs;

use symbolon_sim::checks::INVARIANTS;
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::simulation::SimulationMode;

use super::plan;

/// The observations that only turmoil mode reports. They concern the replica link and SQLite.
const TURMOIL_OBSERVATIONS: [&str; 4] = ["DeadLink", "LinkSecretsSet", "PeerAdmitted", "StoreMismatch"];

/// The invariants whose checks each mode calls itself, so that no observation shows that they run.
const CALLED_BY_MODES: [&str; 7] = ["driver", "economy", "promptness", "receipts", "reload", "reports", "transport"];
/// Timing can explain fewer verdicts than this in one mode and none in the other.
const MANY_VERDICTS: u64 = 10;

/// The variants of `Observation` that a mode's source names.
fn observations(mode: &str) -> BTreeSet<String> {
    let directory = format!("{}/src/modes/{mode}", env!("CARGO_MANIFEST_DIR"));
    let mut variants = BTreeSet::new();
    for entry in fs::read_dir(directory).expect("the mode has a directory") {
        let path = entry.expect("the directory is readable").path();
        let source = if path.is_file() { fs::read_to_string(path).expect("the file is text") } else { continue };
        let names =
            source.split("Observation::").skip(1).filter_map(|rest| rest.split(|c: char| !c.is_alphabetic()).next());
        variants.extend(names.map(str::to_owned));
    }
    variants
}

/// The runner, which both modes share, reports all other observations.
#[test]
fn both_modes_report_the_same_observations() {
    let in_core = observations("core_mode");
    let in_turmoil = observations("turmoil_mode");

    assert_eq!(Vec::from_iter(in_core.difference(&in_turmoil)), [""; 0]);
    assert_eq!(Vec::from_iter(in_turmoil.difference(&in_core)), TURMOIL_OBSERVATIONS);
}

#[test]
fn an_invariant_has_verdicts_in_exactly_the_modes_that_it_declares() {
    let plan = plan(
        r#"step = [
            { on = "n1", do = { create-client = "shop" } },
            { on = "n2", do = { kill = true, for = "3s" } },
            { on = "n1", do = { create-client = "wiki" } },
            { do = { wait = "10s" } },
        ]"#,
    );
    let runs =
        [(SimulationMode::Core, core_mode::run(&plan)), (SimulationMode::Turmoil, turmoil_mode::run(&plan).verdict)];
    assert_eq!(runs.each_ref().map(|(_, run)| run.failure.clone()), [None, None]);

    for invariant in INVARIANTS {
        let name = invariant.name;
        let counts = runs.each_ref().map(|(mode, run)| (*mode, run.tally.verdicts().get(name).copied().unwrap_or(0)));
        let is_exercised = CALLED_BY_MODES.contains(&name) || counts.iter().any(|(_, count)| *count >= MANY_VERDICTS);

        for (mode, count) in counts {
            let is_as_declared = if mode.checks(invariant) { count > 0 || !is_exercised } else { count == 0 };
            assert!(is_as_declared, "`{name}` has `only_in: {:?}`, and the verdicts {counts:?}", invariant.only_in);
        }
    }
}
