//! Tests scripted operations in generated plans and in scenarios.

use symbolon_sim::generators::{generate_scripted, generate_scripted_http};
use symbolon_sim::modes::{core_mode, live, turmoil_mode};
use symbolon_sim::plan::Plan;
use symbolon_sim::scripts::{Task, check_route_table};

use crate::common::sample::sample_or_full;

fn plan(nodes: usize, steps: &str) -> Plan {
    Plan::parse("p.toml", &format!("story = \"s\"\nnodes = {nodes}\n{steps}")).expect("the text is a plan")
}

fn name(task: Task) -> String {
    serde_json::json!(task).as_str().expect("a task is a word").to_owned()
}

#[test]
fn generated_plans_skip_no_script_and_round_trip() {
    for seed in 0..sample_or_full(1, 4) {
        let generated = Plan { forgiving: false, ..generate_scripted(seed) };
        let verdict = core_mode::run(&generated);
        assert_eq!((verdict.failure, verdict.acts.len()), (None, generated.acts.len()), "seed {seed}");
        let read = Plan::parse("p.toml", &generated.to_toml()).expect("the text is a plan");
        assert_eq!(core_mode::run(&read).trace, verdict.trace, "seed {seed}");
    }
}

#[test]
fn single_node_passes_every_task() {
    let step = |(task, _): &(Task, usize)| format!("[[step]]\ndo = {{ operation = \"{}\" }}\n", name(*task));
    assert_eq!(
        core_mode::run(&plan(
            1,
            &Task::ALL.iter().filter(|(task, _)| !task.needs_http()).map(step).collect::<String>()
        ))
        .failure,
        None
    );
}

#[test]
fn generated_scripts_pass_over_http_and_replay_from_their_plan_file() {
    let generated = generate_scripted_http(5);
    let verdict = turmoil_mode::run(&generated).verdict;
    assert_eq!((verdict.failure, verdict.acts.len()), (None, generated.acts.len()));
    let read = Plan::parse("p.toml", &generated.to_toml()).expect("the text is a plan");
    assert_eq!(turmoil_mode::run(&read).verdict.trace, verdict.trace);
}

#[test]
fn role_table_lists_every_route_of_the_node() {
    check_route_table().unwrap();
}

#[test]
fn session_revoked_outside_the_ledger_fails_the_run() {
    let steps = ["operation = \"sign-in\"", "end-sessions = \"jan\"", "operation = \"look\""];
    let steps = steps.map(|action| format!("[[step]]\non = \"n1\"\ndo = {{ {action} }}\n")).concat();
    let failure = core_mode::run(&plan(2, &steps)).failure.expect("the session is gone");
    assert_eq!(failure.what, "jan's session is rejected, although it is still valid");
}

#[test]
fn modes_reject_unsupported_scripts() {
    let routes = plan(2, "[[step]]\non = \"n1\"\ndo = { operation = \"try-routes\" }\n");
    assert!(turmoil_mode::find_unsupported(&routes).is_none() && core_mode::find_unsupported(&routes).is_some());
    let plan = plan(2, "[[step]]\non = \"n1\"\ndo = { operation = \"sign-in\" }\n");
    assert!(
        turmoil_mode::find_unsupported(&plan).is_none()
            && live::find_unsupported(&plan).is_some()
            && core_mode::find_unsupported(&plan).is_none()
    );
}

#[test]
fn every_task_is_documented() {
    let page = include_str!("../../docs/internals/scenario-format.md");
    for name in Task::ALL.iter().map(|(task, _)| name(*task)) {
        assert!(
            page.contains(&format!("`{name}`")),
            "docs/internals/scenario-format.md says nothing of the errand `{name}`"
        );
    }
}
