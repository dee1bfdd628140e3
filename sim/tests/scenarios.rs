//! Tests that every scenario passes in core and turmoil modes, and that its timeline matches the snapshot.

#[path = "../../core/tests/common/sample.rs"]
mod sample;
mod timeline_snapshot;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use symbolon_engine::{RunMode, World as _};
use symbolon_sim::checks::Failure;
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::action::{ActionKind, FaultPoint, plannable_points};
use symbolon_sim::plan::{LinkSetting, Plan, PlanItem, SimulationMode, Span, StepAction};
use symbolon_sim::runner::Verdict;

use crate::sample::sample_every;

/// The workspace root. Like the snapshots, the scenarios are read from `INSTA_WORKSPACE_ROOT` if that is set.
fn root() -> PathBuf {
    let checkout = || Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    std::env::var_os("INSTA_WORKSPACE_ROOT").map_or_else(checkout, PathBuf::from)
}

/// The files of a directory under the workspace root, in order. A missing directory has no files, since a fresh clone
/// lacks empty directories.
fn files(of: &str, extension: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(root().join(of)).into_iter().flatten();
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("it can be read").path()).collect();
    // A link is the released name of a scenario.
    files.retain(|file| !file.is_symlink() && file.extension().is_some_and(|end| end == extension));
    files.sort();
    files
}

fn stem(file: &Path) -> String {
    file.file_stem().expect("a file has a name").to_string_lossy().into_owned()
}

/// All scenarios, except those that require another mode.
fn scenarios() -> Vec<(String, Plan)> {
    read_scenarios().filter(|(_, plan)| core_mode::find_unsupported(plan).is_none()).collect()
}

fn read_scenarios() -> impl Iterator<Item = (String, Plan)> {
    files("scenarios", "toml").into_iter().map(|file| {
        let text = std::fs::read_to_string(&file).expect("it can be read");
        let plan = Plan::parse(&file.display().to_string(), &text).unwrap_or_else(|error| panic!("{error}"));
        (stem(&file), plan)
    })
}

/// The failures of these scenarios, one for each that failed.
fn failures(scenarios: &[(String, Plan)], run: impl Fn(&Plan) -> Option<Failure>) -> Vec<String> {
    let failed = scenarios.iter().filter_map(|(name, plan)| Some((name, run(plan)?)));
    failed
        .map(|(name, told)| format!("scenarios/{name}.toml: {} at {} ms: {}", told.check, told.at_ms, told.what))
        .collect()
}

#[test]
fn every_scenario_passes_in_turmoil_mode() {
    let mut scenarios = scenarios();
    let left_out: Vec<_> =
        scenarios.iter().filter_map(|(name, plan)| Some((name, turmoil_mode::find_unsupported(plan)?))).collect();
    assert!(left_out.is_empty(), "{left_out:?}");
    // The snapshot test runs the others.
    scenarios.retain(|(_, plan)| !has_turmoil_snapshot(plan));
    let others = scenarios.split_off(scenarios.len() / 2);
    let run = |scenarios: Vec<_>| move || failures(&scenarios, |plan| turmoil_mode::run(plan).verdict.failure);
    let other = std::thread::spawn(run(others));
    let mut failures = run(scenarios)();
    failures.extend(other.join().expect("what fails is a verdict, not a panic"));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Scenarios of the replica link run in turmoil mode only, because core mode has no port for links.
#[test]
fn every_replica_link_scenario_passes() {
    let scenarios: Vec<_> = read_scenarios().filter(|(_, plan)| plan.link != LinkSetting::None).collect();
    assert!(scenarios.len() >= 3 && scenarios.iter().all(|(_, plan)| core_mode::find_unsupported(plan).is_some()));
    let failures = failures(&scenarios, |plan| turmoil_mode::run(plan).verdict.failure);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// A new fault point needs a step in `scenarios/store/`, or a trial at the end of a run.
#[test]
fn store_scenarios_pass_and_reach_every_fault_point() {
    let mut unchecked = BTreeSet::from_iter(FaultPoint::all().map(|point| point.to_string()));
    let mut uninjected = BTreeSet::from_iter(plannable_points().map(|point| point.to_string()));

    for file in files("scenarios/store", "toml") {
        let text = std::fs::read_to_string(&file).expect("it can be read");
        let plan = Plan::parse(&file.display().to_string(), &text).unwrap_or_else(|error| panic!("{error}"));
        let verdict = turmoil_mode::run(&plan).verdict;
        assert_eq!(verdict.failure, None, "symbolon-sim replay scenarios/store/{}.toml", stem(&file));

        let checked = verdict.tally.group("store crashes checked");
        unchecked.retain(|point| !checked.contains_key(point));
        let injected = verdict.tally.group("store faults injected");
        uninjected.retain(|point| !injected.contains_key(point));
    }

    assert!(unchecked.is_empty(), "no crash is checked at {unchecked:?}");
    assert!(uninjected.is_empty(), "no fault is injected at {uninjected:?}");
}

#[test]
fn every_timeline_snapshot_has_a_scenario() {
    let reviewed: Vec<_> = files("snapshots", "snap").iter().map(|file| stem(file)).collect();
    let expected: Vec<_> = scenarios().into_iter().map(|(name, _)| name).collect();
    assert_eq!(reviewed, expected);
}

/// Compares the timeline of a scenario with its snapshot in a directory under the workspace root.
fn assert_timeline(dir: &str, name: &str, verdict: &Verdict) {
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path(format!("../../{dir}"));
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    let page = timeline_snapshot::render(verdict);
    settings.bind(|| insta::assert_snapshot!(name, page));
}

#[test]
fn every_timeline_matches_its_snapshot() {
    let scenarios = scenarios();
    assert!(scenarios.len() >= 20, "{} scenarios", scenarios.len());
    for (name, plan) in scenarios {
        let verdict = core_mode::run_with_history(&plan);
        assert_eq!(verdict.failure, None, "symbolon-sim replay scenarios/{name}.toml");
        assert_timeline("snapshots", &name, &verdict);
    }
}

#[test]
fn one_more_millisecond_of_latency_changes_few_snapshot_lines() {
    let render = |plan: &Plan| timeline_snapshot::render(&core_mode::run_with_history(plan));
    let mut total = 0;
    let mut changed = 0;
    for (_, mut plan) in sample_every(3, scenarios()) {
        // The story cannot change, so it must not count toward the total.
        plan.story.clear();
        let before = render(&plan);

        let latency = &mut plan.faults.latency;
        latency.min = Span::from_ms(latency.min.ms() + 1);
        latency.max = Span::from_ms(latency.max.ms() + 1);
        total += before.lines().count();
        changed += timeline_snapshot::changed_lines(&before, &render(&plan));
    }
    assert!(total > 0 && changed * 20 <= total, "{changed} of {total} lines changed");
}

#[test]
fn slow_convergence_changes_only_its_own_snapshot_line() {
    let (_, plan) = read_scenarios().find(|(name, _)| name == "split-and-heal").expect("the scenario exists");
    let mut verdict = core_mode::run_with_history(&plan);
    let before = timeline_snapshot::render(&verdict);
    assert!(before.contains("=> n1 n2 | n3 n4 n5\n"), "{before}");

    verdict.convergence[0].elapsed_ms += 3_000;
    assert_eq!(timeline_snapshot::changed_lines(&before, &timeline_snapshot::render(&verdict)), 1);
}

/// Whether a scenario disrupts the network between nodes, or expects them to converge.
fn has_turmoil_snapshot(plan: &Plan) -> bool {
    let qualifies = plan.acts.iter().any(|act| match &act.what {
        PlanItem::Step(step) => {
            matches!(step.verb, StepAction::Partition(_) | StepAction::Cut(_) | StepAction::Clog(_))
        }
        PlanItem::Expect(expect) => expect.converged.is_some(),
    });
    qualifies && plan.link == LinkSetting::None && turmoil_mode::find_unsupported(plan).is_none()
}

#[test]
fn partition_and_convergence_scenarios_pass_and_match_their_turmoil_snapshots() {
    let scenarios: Vec<_> = read_scenarios().filter(|(_, plan)| has_turmoil_snapshot(plan)).collect();
    let mut failures = Vec::new();
    for (name, plan) in &scenarios {
        let verdict = turmoil_mode::run_in_mode(plan, None, RunMode::WithHistory).verdict;
        assert_timeline("snapshots/turmoil", name, &verdict);
        failures.extend(verdict.failure.map(|failure| format!("scenarios/{name}.toml: {}", failure.what)));
    }
    assert!(failures.is_empty(), "with --world turmoil: {failures:#?}");

    let stored: Vec<_> = files("snapshots/turmoil", "snap").iter().map(|file| stem(file)).collect();
    assert_eq!(stored, scenarios.into_iter().map(|(name, _)| name).collect::<Vec<_>>());
}

/// A scenario that passes only with its own seed depends on a race.
#[test]
fn every_scenario_passes_with_other_seeds() {
    let scenarios: Vec<_> = sample_every(6, scenarios()).collect();
    for seed in 101..103 {
        let failures = failures(&scenarios, |plan| core_mode::run(&Plan { seed, ..plan.clone() }).failure);
        assert!(failures.is_empty(), "with --seed {seed}:\n{}", failures.join("\n"));
    }
}

/// `make demo` presents the simulated scenario as having the faults of the live one.
#[test]
fn simulated_demo_has_the_faults_of_the_live_demo() {
    let faults = |name: &str| {
        let (_, plan) = read_scenarios().find(|(stem, _)| stem == name).expect("the scenario exists");
        let faults = plan.steps().filter(|step| step.verb.kind() == ActionKind::Fault);
        faults.map(|step| (step.on.clone(), step.verb.clone())).collect::<Vec<_>>()
    };
    assert!(matches!(
        faults("demo")[..],
        [(_, StepAction::Pause(_)), (_, StepAction::Kill(_)), (_, StepAction::Partition(_))]
    ));
    assert_eq!(faults("demo-simulated"), faults("demo"));
}

#[test]
fn every_fourth_regression_plan_passes() {
    check_regression_plans(|index| index.is_multiple_of(4));
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn every_remaining_regression_plan_passes() {
    check_regression_plans(|index| !index.is_multiple_of(4));
}

/// Runs a saved plan in its mode and without a mutant. That mode must apply all of the plan.
fn run_saved_plan(file: &Path) -> (Plan, Option<Failure>) {
    let name = file.display().to_string();
    let text = std::fs::read_to_string(file).expect("it can be read");
    let plan = Plan::parse(&name, &text).unwrap_or_else(|error| panic!("{error}"));

    let mode = plan.mode.unwrap_or_default();
    let simulation = mode.with_mutant(None);
    assert_eq!(simulation.unsupported(&name, &plan), None, "set the plan's `mode`");
    if mode == SimulationMode::Core {
        assert_eq!(core_mode::ignored_keys(&plan), [""; 0], "{name}: set `mode = \"turmoil\"`, or remove these keys");
    }

    let failure = simulation.run(&plan, RunMode::Plain).failure;
    (plan, failure)
}

/// Regression plans must pass. Each is the smallest plan that showed a bug which is fixed now.
fn check_regression_plans(is_selected: fn(usize) -> bool) {
    let plans = files("scenarios/regressions", "toml");
    assert!(!plans.is_empty());
    for (_, file) in plans.into_iter().enumerate().filter(|(index, _)| is_selected(*index)) {
        let (_, failure) = run_saved_plan(&file);
        assert_eq!(failure, None, "symbolon-sim replay scenarios/regressions/{}.toml --bug none", stem(&file));
    }
}

/// Plans of open bugs must still fail as they record. A plan that passes was fixed, and belongs with the regressions.
#[test]
fn plans_of_open_bugs_still_fail() {
    for file in files("scenarios/open", "toml") {
        let (plan, failure) = run_saved_plan(&file);
        let record = plan.failure.expect("the plan of an open bug keeps its table [failure]");
        let failure = failure.expect("the bug is still open; otherwise move its plan to scenarios/regressions");
        assert_eq!(failure.check, record.check, "{}", file.display());
    }
}
