//! Tests that a check detects each mutant (a deliberately injected bug), that the failure replays identically, and
//! that its plan shrinks.

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use symbolon_engine::World as _;
use symbolon_engine::seed_runner::{resolve_names, without_panic_output};
use symbolon_engine::shrink::{Limit, ShrinkLimits};
use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::checks::{Evidence, INVARIANTS};
use symbolon_sim::generators::generate;
use symbolon_sim::modes::core_mode::{run, run_with_mutant};
use symbolon_sim::modes::turmoil_mode;
use symbolon_sim::mutant_search::{Detection, SearchOutcome, find_mutant};
use symbolon_sim::mutants::{CATALOGUE, CatalogueEntry, DetectionMethod};
use symbolon_sim::plan::Plan;
use symbolon_sim::simulation::SimulationMode;

/// The workspace root, for plans and pages.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// The CPU time that may be spent on each bug. Builds without optimisation need a few seconds, others much less.
const CPU_BUDGET: Duration = Duration::from_secs(60);
/// A limit that is enough to see a plan shrink.
const QUICK_SHRINK_LIMITS: ShrinkLimits = ShrinkLimits { runs: 16, ..ShrinkLimits::QUICK };

/// The runs that detect one mutant with a recorded seed, and every mutant with a dedicated scenario in core mode.
fn sample_detections() -> impl Iterator<Item = (&'static CatalogueEntry, Detection)> {
    let is_wanted = |entry: &&CatalogueEntry| entry.name == "seen-may-come-back" || has_core_scenario(entry);
    CATALOGUE.iter().filter(is_wanted).map(|entry| {
        let catch = find_mutant(entry, None, CPU_BUDGET).catch;
        (entry, catch.unwrap_or_else(|| panic!("{} is not caught", entry.name)))
    })
}

fn has_core_scenario(entry: &CatalogueEntry) -> bool {
    matches!(entry.shown, DetectionMethod::ByPlan(_))
}

#[test]
fn every_mutant_is_caught() {
    let next = AtomicUsize::new(0);
    let remaining = || std::iter::from_fn(|| CATALOGUE.get(next.fetch_add(1, Ordering::Relaxed)));
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| assert_caught(remaining()));
        }
    });
}

/// Runs the mutant's saved plan, if it has one. Its recorded seed is then not run.
fn replay_saved(entry: &CatalogueEntry) -> Option<SearchOutcome> {
    let found = format!("sim/tests/shrunk/{}.toml", entry.name);
    let plan = Plan::parse(&found, &std::fs::read_to_string(format!("{ROOT}/{found}")).ok()?).expect("a valid plan");
    let catch = symbolon_engine::mutant_search::mutant_failure(&entry.simulation(), &plan).map(|failure| Detection {
        found,
        plan,
        failure,
    });
    Some(SearchOutcome { catch, runs: 1, spent: Duration::ZERO })
}

fn assert_caught(entries: impl Iterator<Item = &'static CatalogueEntry>) {
    let mut missed = Vec::new();
    let mut obscure = Vec::new();
    let mut unshown = Vec::new();
    for entry in entries {
        let hunt =
            without_panic_output(|| replay_saved(entry).unwrap_or_else(|| find_mutant(entry, None, CPU_BUDGET)));
        let check = hunt.catch.as_ref().map(|catch| catch.failure.check);
        println!("{:<26} {check:?} after {} runs, {:?}", entry.name, hunt.runs, hunt.spent);
        if let Some(shown) = INVARIANTS.iter().find(|it| it.evidence == Evidence::Mutant(entry.name))
            && check != Some(shown.name)
        {
            unshown.push(format!("{} must violate `{}`, but violates {check:?}", entry.name, shown.name));
        }
        match hunt.catch {
            Some(Detection { plan, failure, .. }) => {
                let named = without_panic_output(|| resolve_names(&entry.simulation(), &plan, failure));
                obscure.extend((!is_human_readable(&named.what)).then(|| format!("{}: {}", entry.name, named.what)));
            }
            None => missed.push(entry.name),
        }
    }
    assert!(missed.is_empty(), "not caught: {missed:?}; to search longer: make mutants");
    assert!(unshown.is_empty(), "{unshown:#?}");
    assert!(
        obscure.is_empty(),
        "these failures contain ids or bytes instead of names of the plan:\n{}",
        obscure.join("\n")
    );
}

/// True if a sentence names things as the plan does: it contains no bytes, and no word that is as long as an id.
/// Long error codes, such as `temporarily_unavailable`, are not ids.
fn is_human_readable(sentence: &str) -> bool {
    let words = sentence.split(|other: char| !other.is_ascii_alphanumeric() && other != '_' && other != '-');
    // Error codes, field names and path segments can be long.
    let is_name =
        |word: &str| word.split(['_', '-']).all(|part| part.len() < 20 && part.chars().all(char::is_lowercase));
    !sentence.contains("([") && words.into_iter().all(|word| word.len() < 20 || is_name(word))
}

#[test]
fn every_mutant_has_a_unique_name_and_a_description() {
    let mut names: Vec<_> = CATALOGUE.iter().map(|entry| entry.name).collect();
    names.sort_unstable();
    assert!(names.windows(2).all(|pair| pair[0] != pair[1]));
    for entry in CATALOGUE {
        assert_eq!(entry.name.parse(), Ok(entry.planted));
        assert!(entry.does.ends_with('.') && !entry.source.is_empty(), "{}", entry.name);
    }
}

#[test]
fn every_saved_plan_belongs_to_a_mutant_with_a_recorded_seed() {
    for file in std::fs::read_dir(format!("{ROOT}/sim/tests/shrunk")).expect("the directory exists") {
        let path = file.expect("a directory entry").path();
        let entry = CATALOGUE.iter().find(|entry| path.file_stem().is_some_and(|name| name == entry.name));
        let has_seed = matches!(
            entry.map(|entry| entry.shown),
            Some(DetectionMethod::BySeeds(_) | DetectionMethod::ByTurmoilSeeds(_))
        );
        assert!(has_seed, "{}: no such mutant, or it has a dedicated scenario", path.display());
    }
}

#[test]
fn mutant_is_deactivated_after_the_run() {
    let plan = generate(0);
    let honest = run_with_mutant(&plan, None);
    let _ = run_with_mutant(&plan, Some(ActiveMutant::Core(symbolon_core::mutants::Mutant::SeenMayComeBack)));
    assert_eq!(run_with_mutant(&plan, None).trace, honest.trace);
}

#[test]
fn a_replay_fails_at_the_same_event() {
    for (entry, catch) in sample_detections() {
        let found = catch.found.to_string();
        let mut replay = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        let replay = replay.args(["replay", &found, "--bug", entry.name]).current_dir(ROOT);
        let stdout =
            String::from_utf8(replay.output().expect("the command runs").stdout).expect("the output is text");
        let at = format!("at {}.{:03} s", catch.failure.at_ms / 1000, catch.failure.at_ms % 1000);
        assert!(
            stdout.contains(&at) && stdout.contains(catch.failure.check),
            "{at}, {}:\n{stdout}",
            catch.failure.check
        );
    }
}

#[test]
fn a_report_states_what_exposed_the_failure() {
    for (name, exposure) in [
        ("sent-counts-as-held", "the step “redeem code g0"),
        ("refresh-never-spent", "the final checks"),
        ("audit-omits-users", "a continuous check of n1"),
    ] {
        let mut replay = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        replay.args(["replay", &format!("sim/tests/shrunk/{name}.toml"), "--story", "--bug", name]).current_dir(ROOT);
        let stdout =
            String::from_utf8(replay.output().expect("the command runs").stdout).expect("the output is text");
        assert!(stdout.contains(&format!("\nExposed by: {exposure}")), "{stdout}");
    }
}

#[test]
fn a_shrunk_plan_shows_the_same_bug_and_nothing_else() {
    for (entry, catch) in sample_detections() {
        let shrunk = catch.shrink(entry, QUICK_SHRINK_LIMITS).expect("the plan fails");
        let acts = (catch.plan.acts.len(), shrunk.plan.acts.len());
        assert!(has_core_scenario(entry) || acts.1 < acts.0 / 2, "{}: {acts:?}", entry.name);
        let written = Plan::parse("least.toml", &shrunk.plan.to_toml()).expect("the text is a plan");
        let failure = run_with_mutant(&written, Some(entry.planted)).failure.expect("the shrunk plan still fails");
        assert_eq!(failure.check, catch.failure.check, "{}", entry.name);
        assert_eq!(run(&written).failure, None, "{}", entry.name);
        assert!(
            shrunk.limit.is_none_or(|limit| limit == Limit::Runs(QUICK_SHRINK_LIMITS.runs)),
            "{:?}",
            shrunk.limit
        );
        assert!(shrunk.runs <= QUICK_SHRINK_LIMITS.runs, "{} runs", shrunk.runs);
    }
}

#[test]
fn unanswered_request_is_detected_in_turmoil_mode() {
    let entry = CATALOGUE.iter().find(|entry| entry.name == "caller-forgotten").expect("the bug is in the catalogue");
    let failure =
        turmoil_mode::run_with_mutant(&SimulationMode::Turmoil.with_mutant(None).draw(0), Some(entry.planted))
            .verdict
            .failure;
    assert_eq!(failure.map(|failure| failure.check), Some("answers"));
}
