//! The manual's account of the mutants matches the catalog. These tests run no mutant, so they need no feature.

use std::collections::BTreeSet;

use symbolon_sim::mutants::DetectionMethod::{ByPlan, BySeeds, ByTurmoilSeeds, InTurmoil};
use symbolon_sim::mutants::{CATALOGUE, CatalogueEntry};
use symbolon_sim::plan::Plan;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const MANUAL: &str = "docs/internals/simulation.md";
/// The plans that `every_mutant_is_caught` replays instead of searching, named after their mutants.
const SAVED_PLANS: &str = "sim/tests/shrunk";

fn read(path: &str) -> String {
    std::fs::read_to_string(format!("{ROOT}/{path}")).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The saved plans, with the names of their mutants.
fn saved_plans() -> Vec<(String, Plan)> {
    let files = std::fs::read_dir(format!("{ROOT}/{SAVED_PLANS}")).expect("the directory exists");
    let plans = files.map(|file| {
        let file = file.expect("a directory entry").file_name().into_string().expect("a UTF-8 name");
        let plan = Plan::parse(&file, &read(&format!("{SAVED_PLANS}/{file}"))).expect("a valid plan");
        (file.trim_end_matches(".toml").to_owned(), plan)
    });
    plans.collect()
}

fn mode(entry: &CatalogueEntry) -> &'static str {
    match entry.shown {
        BySeeds(_) | ByPlan(_) => "core",
        ByTurmoilSeeds(_) | InTurmoil(_) => "turmoil",
    }
}

fn recorded_seed(entry: &CatalogueEntry) -> Option<u64> {
    match entry.shown {
        BySeeds(seed) | ByTurmoilSeeds(seed) => Some(seed),
        ByPlan(_) | InTurmoil(_) => None,
    }
}

fn assert_manual_contains(expected: &str) {
    assert!(read(MANUAL).replace(',', "").contains(&expected.replace(',', "")), "update {MANUAL} with:\n{expected}");
}

#[test]
fn manual_counts_every_mutant_by_how_it_is_caught() {
    let saved: BTreeSet<String> = saved_plans().into_iter().map(|(name, _)| name).collect();
    let method = |entry: &CatalogueEntry| match recorded_seed(entry) {
        None => "A dedicated scenario",
        Some(_) if saved.contains(entry.name) => "A saved plan",
        Some(_) => "Generated plans",
    };
    let rows = ["Generated plans", "A saved plan", "A dedicated scenario", "Total"].map(|row| {
        let entries = || CATALOGUE.iter().filter(|entry| row == "Total" || method(entry) == row);
        let (all, core) = (entries().count(), entries().filter(|entry| mode(entry) == "core").count());
        let share = 100.0 * all as f64 / CATALOGUE.len() as f64;
        format!("| {row} | {core} | {} | {all} | {share:.0}% |\n", all - core)
    });
    assert_manual_contains(&rows.concat());
}

#[test]
fn every_saved_plan_belongs_to_a_mutant_with_a_recorded_seed() {
    for (name, _) in saved_plans() {
        let seed = CATALOGUE.iter().find(|entry| entry.name == name).and_then(recorded_seed);
        assert!(seed.is_some(), "{SAVED_PLANS}/{name}.toml: no such mutant, or it has a dedicated scenario");
    }
}
