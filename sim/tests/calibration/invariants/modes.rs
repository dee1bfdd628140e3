//! Tests that each simulated mode supplies the input of the invariants that are declared for it.

use std::collections::BTreeSet;
use std::fs;

use symbolon_sim::checks::{INVARIANTS, Invariant, OnlyIn};
use symbolon_sim::modes::{core_mode, turmoil_mode};

use super::plan;

/// The observations that only turmoil mode reports. They concern the replica link and SQLite.
const TURMOIL_OBSERVATIONS: [&str; 4] = ["DeadLink", "LinkSecretsSet", "PeerAdmitted", "StoreMismatch"];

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
    let core = observations("core_mode");
    let turmoil = observations("turmoil_mode");

    assert_eq!(Vec::from_iter(core.difference(&turmoil)), [""; 0]);
    assert_eq!(Vec::from_iter(turmoil.difference(&core)), TURMOIL_OBSERVATIONS);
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
    let [core, turmoil] = [core_mode::run(&plan), turmoil_mode::run(&plan).verdict].map(|verdict| {
        assert_eq!(verdict.failure, None);
        verdict.tally.verdicts()
    });

    // The modes call these checks themselves, so no observation shows that they run.
    for name in ["economy", "promptness", "receipts", "reload", "reports", "serving", "driver", "transport"] {
        assert!(turmoil.contains_key(name), "`{name}` has no verdict in turmoil mode");
    }

    for Invariant { name, only_in, .. } in INVARIANTS {
        let has_verdicts = [&core, &turmoil].map(|verdicts| verdicts.contains_key(*name));
        let is_as_declared = match only_in {
            None => has_verdicts[0] == has_verdicts[1],
            Some(OnlyIn::Core(_)) => !has_verdicts[1],
            Some(OnlyIn::Turmoil(_)) => !has_verdicts[0],
        };
        assert!(
            is_as_declared,
            "`{name}` is declared as {only_in:?}; verdicts in core and turmoil mode: {has_verdicts:?}"
        );
    }
}
