//! Tests of errands: randomly drawn plans skip none of their errands, and hand-written plans get clear answers.

use symbolon_sim::plan::{Plan, draw_everyday, draw_everyday_http};
use symbolon_sim::scripts::{Task, check_route_table};
use symbolon_sim::worlds::{core_mode, live, turmoil_mode};

fn plan(nodes: usize, steps: &str) -> Plan {
    Plan::parse("p.toml", &format!("story = \"s\"\nnodes = {nodes}\n{steps}")).expect("the text is a plan")
}

fn name(task: Task) -> String {
    serde_json::json!(task).as_str().expect("a task is a word").to_owned()
}

#[test]
fn drawn_plans_skip_no_errand_and_are_read_back() {
    for seed in 0..4 {
        let drawn = Plan { forgiving: false, ..draw_everyday(seed) };
        let verdict = core_mode::run(&drawn);
        assert_eq!((verdict.failure, verdict.acts.len()), (None, drawn.acts.len()), "seed {seed}");
        let read = Plan::parse("p.toml", &drawn.to_toml()).expect("the text is a plan");
        assert_eq!(core_mode::run(&read).trace, verdict.trace, "seed {seed}");
    }
}

#[test]
fn a_lone_node_does_every_task() {
    let step = |(task, _): &(Task, usize)| format!("[[step]]\ndo = {{ errand = \"{}\" }}\n", name(*task));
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
fn generated_errands_pass_over_http_and_replay_from_their_plan_file() {
    let drawn = draw_everyday_http(5);
    let verdict = turmoil_mode::run(&drawn).verdict;
    assert_eq!((verdict.failure, verdict.acts.len()), (None, drawn.acts.len()));
    let read = Plan::parse("p.toml", &drawn.to_toml()).expect("the text is a plan");
    assert_eq!(turmoil_mode::run(&read).verdict.trace, verdict.trace);
}

#[test]
fn role_table_lists_every_route_of_the_node() {
    check_route_table().unwrap();
}

#[test]
fn a_session_that_ends_behind_the_back_of_the_ledger_is_missed() {
    let steps = ["errand = \"sign-in\"", "end-sessions = \"jan\"", "errand = \"look\""];
    let steps = steps.map(|verb| format!("[[step]]\non = \"n1\"\ndo = {{ {verb} }}\n")).concat();
    let failure = core_mode::run(&plan(2, &steps)).failure.expect("the session is gone");
    assert_eq!(failure.what, "jan's session is rejected, although it is still valid");
}

#[test]
fn worlds_refuse_errands_that_they_cannot_run() {
    let routes = plan(2, "[[step]]\non = \"n1\"\ndo = { errand = \"try-routes\" }\n");
    assert!(turmoil_mode::cannot(&routes).is_none() && core_mode::cannot(&routes).is_some());
    let plan = plan(2, "[[step]]\non = \"n1\"\ndo = { errand = \"sign-in\" }\n");
    assert!(
        turmoil_mode::cannot(&plan).is_none() && live::cannot(&plan).is_some() && core_mode::cannot(&plan).is_none()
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
