//! Tests that the promises in `scenarios/promises/` cover the manual, run in the fixed seeds, and explain their failures.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use symbolon_engine::seed_runner::Seeds;
use symbolon_engine::shrink::{ShrinkLimits, shrink};
use symbolon_engine::{Plan as _, World};
use symbolon_sim::generators::choose_promise;
use symbolon_sim::modes::core_mode;
use symbolon_sim::plan::{Plan, Promise};
use symbolon_sim::simulation::SimulationMode;

/// The pages in which every table row and every bold statement needs a promise.
const PAGES: [&str; 2] = ["reference/guarantees.md", "concepts/consistency.md"];

const BROKEN: &str = r#"story = "A partition delays nothing."
nodes = 2
[promise]
manual = "concepts/consistency.md#during-a-partition"
[vary]
app = [{ name = "shop" }, { name = "store" }]
[[step]]
do = { partition = [["n1"], ["n2"]] }
[[step]]
on = "n1"
do = { create-client = "$app.name" }
[[expect]]
within = "100ms"
client = { id = "$app.name", is = "visible" }
"#;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn page(name: &str) -> String {
    std::fs::read_to_string(root().join("docs").join(name)).unwrap_or_else(|error| panic!("docs/{name}: {error}"))
}

fn promises() -> Vec<(String, Promise)> {
    let files = std::fs::read_dir(root().join("scenarios/promises")).expect("the folder exists");
    let read = |file: PathBuf| {
        let id = file.file_stem().expect("a file has a name").to_string_lossy().into_owned();
        let text = std::fs::read_to_string(&file).expect("it can be read");
        let plan = Plan::parse(&id, &text).unwrap_or_else(|error| panic!("{error}"));
        (id, plan.promise.expect("a promise has the table [promise]"))
    };
    files.map(|entry| read(entry.expect("it can be read").path())).collect()
}

/// The plans of the seeds that `.ci/run` requires to pass.
fn fixed_plans(mode: SimulationMode) -> impl Iterator<Item = Plan> {
    let variable = format!("{}_SEEDS=", mode.name().to_uppercase());
    let range = include_str!("../../.ci/fixed-seeds").lines().find_map(|line| line.strip_prefix(&variable));
    let seeds: Seeds = range.expect("each mode has fixed seeds").parse().expect("the range is valid");
    (seeds.first..seeds.end).map(move |seed| mode.with_mutant(None).draw(seed))
}

fn spliced(text: &str, seed: u64) -> Plan {
    let mut plan = Plan::parse("promise.toml", text).expect("the plan is valid");
    plan.reseed(seed);
    plan
}

/// The statement IDs that a text declares, each as `<!-- id: NAME -->`.
fn statement_ids(text: &str) -> impl Iterator<Item = &str> {
    text.split("<!-- id: ").skip(1).filter_map(|rest| Some(rest.split_once(" -->")?.0))
}

/// Compares the statements on these pages with the IDs that promises cite.
fn coverage_problems(pages: &str, cited: &BTreeSet<&str>) -> Vec<String> {
    let mut problems = Vec::new();

    let lines = Vec::from_iter(pages.lines().chain([""]));
    for [line, next] in lines.array_windows() {
        let is_row = line.starts_with("| ") && !next.starts_with("|-");
        if (is_row || line.starts_with("**")) && statement_ids(line).next().is_none() {
            problems.push(format!("add `<!-- id: NAME -->` to: {line}"));
        }
    }

    let mut declared = BTreeSet::new();
    for id in statement_ids(pages) {
        if !declared.insert(id) {
            problems.push(format!("two statements have the ID {id}"));
        }
    }

    problems.extend(declared.difference(cited).map(|id| format!("no promise covers {id}")));
    problems.extend(cited.difference(&declared).map(|id| format!("a promise covers the unknown ID {id}")));
    problems
}

#[test]
fn promises_cover_every_statement_of_the_guarantees() {
    let promises = promises();
    let cited = promises.iter().flat_map(|(_, promise)| &promise.covers).map(String::as_str).collect();

    let problems = coverage_problems(&PAGES.map(page).join("\n"), &cited);
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn missing_duplicate_uncited_and_unknown_ids_are_reported() {
    let page = "| Heading |\n|---|\n| Cited <!-- id: a --> |\n| Row |\n\n**Bold.**\n\nProse.\n\n\
                **Repeated.** <!-- id: a --> Uncited. <!-- id: b -->";
    assert_eq!(
        coverage_problems(page, &BTreeSet::from(["a", "c"])),
        [
            "add `<!-- id: NAME -->` to: | Row |",
            "add `<!-- id: NAME -->` to: **Bold.**",
            "two statements have the ID a",
            "no promise covers b",
            "a promise covers the unknown ID c",
        ]
    );
}

#[test]
fn every_promise_cites_an_existing_section() {
    for (id, promise) in promises() {
        let (name, anchor) = promise.manual.split_once('#').unwrap_or((&promise.manual, ""));
        let text = page(name);

        let mut anchors = text.lines().filter(|line| line.starts_with('#')).map(|line| {
            let heading = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
            heading.replace(|it: char| !it.is_alphanumeric() && !"-_".contains(it), "")
        });
        assert!(anchor.is_empty() || anchors.any(|it| it == anchor), "{id}: docs/{name} has no heading #{anchor}");
    }
}

#[test]
fn the_fixed_seeds_run_every_promise() {
    let plans = [SimulationMode::Core, SimulationMode::Turmoil].into_iter().flat_map(fixed_plans);
    let drawn: BTreeSet<String> = plans.filter_map(|plan| plan.promise?.id).collect();

    let undrawn = Vec::from_iter(promises().into_iter().map(|(id, _)| id).filter(|id| !drawn.contains(id)));
    assert!(
        undrawn.is_empty(),
        "no fixed seed runs {undrawn:?}; give each an unused `fixed-seed` that ends in 2, 6 or 7, and \
         extend the ranges in .ci/fixed-seeds to include it"
    );
}

#[test]
fn adding_a_promise_changes_only_the_seeds_that_run_it() {
    let with_id = |(id, mut promise): (String, Promise)| {
        promise.id = Some(id);
        Plan { promise: Some(promise), ..Plan::with_nodes(1) }
    };
    let after = Vec::from_iter(promises().into_iter().map(with_id));
    let (added, before) = after.split_first().unwrap();

    let seeds = 1_000..5_000;
    let mut changed = 0;
    for seed in seeds.clone() {
        let chosen = choose_promise(&after, seed, true);
        if chosen != choose_promise(before, seed, true) {
            assert_eq!(chosen, Some(added), "seed {seed}");
            changed += 1;
        }
    }

    let fair_share = seeds.count() / after.len();
    assert!((fair_share / 3..fair_share * 2).contains(&changed), "{changed} seeds run it, instead of {fair_share}");
}

#[test]
fn a_broken_promise_cites_the_manual_and_shrinks_to_its_own_entries() {
    let plan = spliced(BROKEN, 3);
    assert!(plan.steps().count() > 50, "the mixed workload precedes the promise");
    let failure = core_mode::run(&Plan::parse("saved.toml", &plan.to_toml()).unwrap()).failure.unwrap();
    assert!(failure.what.ends_with("docs/concepts/consistency.md#during-a-partition: A partition delays nothing."));
    let shrunk = shrink(&SimulationMode::Core.with_mutant(None), &plan, ShrinkLimits::QUICK).unwrap();
    assert_eq!(
        Vec::from_iter(shrunk.plan.steps().map(|step| step.verb.key())),
        ["wait", "partition", "create-client"]
    );
}

#[test]
fn the_manual_shows_a_real_promise() {
    assert!(
        page("internals/extending.md")
            .contains(include_str!("../../scenarios/promises/deleted-app-stays-deleted.toml"))
    );
}

#[test]
fn seeds_choose_every_value_of_a_variation() {
    let plans = Vec::from_iter((0..8).map(|seed| spliced(BROKEN, seed).to_toml()));
    for name in ["shop", "store"] {
        assert!(plans.iter().any(|plan| plan.contains(&format!("create-client = \"{name}\""))), "{name}");
    }
}

#[test]
fn a_mistake_in_a_promise_is_refused_with_its_cause() {
    for (right, wrong, cause) in [
        ("$app", "$client", "`vary.app` is not used"),
        ("name = \"store\"", "name = 7", "must be a string"),
        ("nodes = 2", "nodes = ['n2', 'n1']", "cannot name its nodes"),
        ("nodes = 2", "nodes = 2\nlenient = true", "remove `lenient`"),
        ("on = \"n1\"", "at = '1s'", "`at` and `when`"),
    ] {
        let error = Plan::parse("promise.toml", &BROKEN.replace(right, wrong)).unwrap_err();
        assert!(error.problem.contains(cause), "{wrong}: {error}");
    }
}

#[test]
fn a_step_fails_if_it_is_late_or_refused_for_another_reason() {
    for (step, problem) in [
        ("within = '10ms', do = { wait = '1s' }", Some("more than 10ms")),
        ("within = '2s', do = { wait = '1s' }", None),
        ("refused = true, because = 'full', do = { disable-user = 'eva' }", Some("a rejection with `full`")),
        ("refused = true, because = 'full|eva', do = { disable-user = 'eva' }", None),
    ] {
        let text =
            format!("story = 's'\nnodes = 1\nlenient = true\nstep = [{{ do = {{ wait = '1s' }} }}, {{ {step} }}]");
        let failure = core_mode::run(&Plan::parse("plan.toml", &text).unwrap()).failure.map(|failure| failure.what);
        assert_eq!(failure.is_some(), problem.is_some(), "{step}: {failure:?}");
        assert!(failure.iter().zip(problem).all(|(what, problem)| what.contains(problem)), "{step}: {failure:?}");
    }
}
