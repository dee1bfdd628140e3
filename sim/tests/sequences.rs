//! Tests the step `operation`, in generated plans and in scenarios.

use symbolon_engine::history::HistoryEvent;
use symbolon_engine::{RunMode, World as _};
use symbolon_sim::generators::generate_sequences;
use symbolon_sim::modes::{core_mode, live, turmoil_mode};
use symbolon_sim::plan::Plan;
use symbolon_sim::simulation::SimulationMode;
use symbolon_sim::workload::Sequence;

use crate::common::sample::{sample_every, sample_or_full};

const MANUAL: &str = include_str!("../../docs/internals/scenario-format.md");

/// A plan that runs these actions on n1, one after the other.
fn plan(nodes: usize, actions: &[&str]) -> Plan {
    let settings = "start = 'acquainted'\ngossip = { interval = '100ms', heartbeat = '1s' }";
    let steps = String::from_iter(actions.iter().map(|action| format!("{{ on = 'n1', do = {{ {action} }} }},")));
    let text = format!("story = 's'\nnodes = {nodes}\n{settings}\nstep = [{steps}]");
    Plan::parse("p.toml", &text).unwrap_or_else(|error| panic!("{error}"))
}

/// Asserts that each sequence, alone on a new cluster, passes and completes all its operations.
fn assert_complete(mode: SimulationMode, nodes: usize, sequences: impl Iterator<Item = &'static Sequence>) {
    let mut problems = Vec::new();
    for sequence in sequences {
        let plan = plan(nodes, &[&format!("operation = '{}'", sequence.name)]);
        let verdict = mode.with_mutant(None).run(&plan, RunMode::WithHistory);
        let history = verdict.history.expect("the run was recorded");

        let rows = Vec::from_iter(history.entries.iter().filter_map(|entry| match &entry.kind {
            HistoryEvent::Answer { what, step: Some(_) } => Some(what),
            HistoryEvent::Vain { why, .. } => Some(why),
            _ => None,
        }));
        let is_complete = |row: &str| row.ends_with(": ok") || nodes == 1 && row.ends_with("requires a second node");
        if verdict.failure.is_some() || !rows.iter().any(|row| is_complete(row)) {
            problems.push(format!("{}: {:?} {rows:?}", sequence.name, verdict.failure));
        }
    }
    assert!(problems.is_empty(), "on {nodes} nodes:\n{}", problems.join("\n"));
}

#[test]
fn sequences_complete_in_core_mode() {
    for nodes in [2, 1] {
        assert_complete(SimulationMode::Core, nodes, Sequence::all().filter(|sequence| !sequence.needs_http));
    }
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn sequences_complete_in_turmoil_mode() {
    assert_complete(SimulationMode::Turmoil, 2, sample_every(3, Sequence::all()));
}

#[test]
fn generated_plans_pass_and_replay_from_their_file() {
    for seed in 0..sample_or_full(1, 4) {
        let generated = Plan { forgiving: false, ..generate_sequences(seed, false) };
        let verdict = core_mode::run(&generated);
        assert_eq!((verdict.failure, verdict.acts.len()), (None, generated.acts.len()), "seed {seed}");
        let read = Plan::parse("p.toml", &generated.to_toml()).expect("the text is a plan");
        assert_eq!(core_mode::run(&read).trace, verdict.trace, "seed {seed}");
    }
}

#[test]
fn session_revoked_outside_the_model_fails_the_run() {
    let plan = plan(2, &["operation = 'sign-in'", "end-sessions = 'jan'", "operation = 'look'"]);
    let failure = core_mode::run(&plan).failure.expect("the session is gone");
    assert_eq!(failure.check, "credentials");
    assert!(failure.what.contains("jan's session"), "{}", failure.what);
}

#[test]
fn sequences_and_single_operations_share_one_model() {
    let plan = plan(2, &["operation = 'sign-in'", "perform = 'end-sessions', user = 'jan'", "operation = 'look'"]);
    assert_eq!(core_mode::run(&plan).failure, None);
}

#[test]
fn modes_reject_unsupported_sequences() {
    let routes = plan(2, &["operation = 'try-routes'"]);
    assert!(turmoil_mode::find_unsupported(&routes).is_none());
    assert!(core_mode::find_unsupported(&routes).is_some());

    let sign_in = plan(2, &["operation = 'sign-in'"]);
    assert!(turmoil_mode::find_unsupported(&sign_in).is_none());
    assert!(core_mode::find_unsupported(&sign_in).is_none());
    assert!(live::find_unsupported(&sign_in).is_some());
}

#[test]
fn manual_lists_every_sequence_under_its_modes() {
    let (_, section) = MANUAL.split_once("| Area | Core and turmoil mode |").expect("the table exists");
    for sequence in Sequence::all() {
        let column = if sequence.needs_http { 3 } else { 2 };
        let mut cells = section.lines().filter_map(|row| row.split('|').nth(column));
        assert!(cells.any(|cell| cell.contains(&format!("`{}`", sequence.name))), "{}", sequence.name);
    }
}
