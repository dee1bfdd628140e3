//! Tests what `replay` prints around the timeline: invariants, the kind of plan, faults, and the causes of a failure.

use std::process::Command;

use symbolon_engine::World;
use symbolon_engine::history::{HistoryEvent, HistoryWriter, ReplicatedItem};
use symbolon_engine::report::story::explain_failure;
use symbolon_sim::plan::Plan;
use symbolon_sim::simulation::SimulationMode;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

fn replay(arguments: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    let output = command.current_dir(ROOT).arg("replay").args(arguments).arg("--story").output();
    String::from_utf8(output.expect("the command runs").stdout).expect("the output is text")
}

/// The events that led to the failure of a plan with two nodes.
fn story(plan: &str) -> String {
    let plan = Plan::parse("plan.toml", &format!("story = 'Fails.'\nnodes = 2\n{plan}")).expect("the plan is valid");
    let run = SimulationMode::Core.with_mutant(None).inspect(&plan, None);
    assert!(run.story.last().is_some_and(|sentence| sentence.text.contains("FAILS")), "{:#?}", run.story);
    run.story.iter().map(|sentence| sentence.text.clone() + "\n").collect()
}

#[test]
fn a_failure_states_its_invariant_and_counts_the_faults() {
    let report = replay(&["scenarios/tour/gone-too-early.toml"]);
    let lines: Vec<&str> = report.lines().collect();
    assert!(lines[1].starts_with("Violated invariant: Every expectation"), "{report}");
    assert!(lines[2].starts_with("Exposed by: the expectation at line "), "{report}");
    assert!(lines.contains(&"faults injected: partition ×1"), "{report}");
    assert!(lines[lines.len() - 1].starts_with("FAIL expectation"), "{report}");
    assert!(!report.contains("invariants checked") && !report.contains("Kind of plan"), "{report}");
}

#[test]
fn a_passing_run_names_its_kind_and_the_invariants_of_its_mode() {
    let report = replay(&["39"]);
    assert!(report.contains("Kind of plan: a few operations race"), "{report}");
    assert!(report.contains("\n  credentials ") && !report.contains("\n  readiness "), "{report}");
    assert!(report.lines().last().is_some_and(|line| line.starts_with("PASS")), "{report}");
}

#[test]
fn a_partition_is_listed_only_if_it_delayed_a_relevant_change() {
    let plan = |created: &str| {
        format!(
            r#"step = [
                {{ at = "2s", do = {{ partition = [["n1"], ["n2"]], for = "500ms" }} }},
                {{ at = "{created}", on = "n1", do = {{ create-client = "shop" }} }},
                {{ do = {{ wait = "5s" }} }},
            ]
            expect = [{{ on = "n2", client = {{ id = "shop", is = "gone" }} }}]"#
        )
    };
    let (delayed, unaffected) = (story(&plan("2200ms")), story(&plan("2900ms")));
    assert!(delayed.contains("partition n1 | n2"), "{delayed}");
    assert!(!unaffected.contains("partition"), "{unaffected}");
}

#[test]
fn a_scripted_partition_is_listed_only_while_it_lasts() {
    for is_healed in [false, true] {
        let mut writer = HistoryWriter::new(vec!["n1".into(), "n2".into()]);
        let cut = writer.record_cut(None, vec![(0, 1), (1, 0)]);
        if is_healed {
            writer.record(None, HistoryEvent::Mended { cut: Some(cut) }, Vec::new());
        }
        writer.record(Some(0), HistoryEvent::Failed { check: "credentials", what: "wrong".into() }, Vec::new());
        let story = explain_failure(&writer.history);
        assert_eq!(story.iter().any(|sentence| sentence.text.contains("partition")), !is_healed, "{story:#?}");
    }
}

#[test]
fn a_failure_on_one_node_omits_repeated_rejections_and_events_elsewhere() {
    let mut writer = HistoryWriter::new(vec!["n1".into(), "n2".into()]);
    writer.now_ms = 1000;
    for node in [0, 1] {
        writer.record(Some(node), HistoryEvent::Down, Vec::new());
    }
    for at_ms in 2000..2008 {
        writer.now_ms = at_ms;
        writer.record(Some(0), HistoryEvent::Refused { from: Some(1), reason: "stale" }, Vec::new());
    }
    let (what, about, spread) = ("create client shop".into(), Vec::new(), Vec::new());
    let item = ReplicatedItem { author: 1, at_ms: 900, step: None, what, is_record: false, way: 0, about, spread };
    (writer.history.items, writer.history.failed) = (vec![item], vec![0]);
    writer.record(Some(0), HistoryEvent::Failed { check: "dots", what: "wrong".into() }, Vec::new());
    let story = Vec::from_iter(explain_failure(&writer.history).into_iter().map(|sentence| sentence.text));
    let expected =
        ["1.000 s  n1: down.", "2.007 s  n1: reject a message from n2: stale.", "2.007 s  n1: FAILS dots: wrong"];
    assert_eq!(story, expected);
}

#[test]
fn steps_are_listed_if_the_failure_cites_their_time_or_object() {
    let mut writer = HistoryWriter::new(vec!["n1".into(), "n2".into()]);
    for (at_ms, title) in [(1, "sign in"), (2, "redeem code g1"), (3, "redeem code g12"), (4, "refresh code g1")] {
        writer.now_ms = at_ms;
        writer.record(Some(1), HistoryEvent::Step { title: title.into(), fault: false, asked: true }, Vec::new());
    }
    let what = "n1 accepts code g1 of the session that began at 1 ms".into();
    writer.record(None, HistoryEvent::Failed { check: "codes", what }, Vec::new());
    let entries = Vec::from_iter(explain_failure(&writer.history).into_iter().flat_map(|sentence| sentence.entries));
    assert_eq!(entries, [0, 1, 3, 4]);
}

#[test]
fn stale_messages_are_connected_to_clock_skew() {
    let plan = |wait: &str| {
        format!(
            r#"clocks = {{ n1 = {{ offset = "+4s" }}, n2 = {{ offset = "-3s" }} }}
            step = [{{ at = "1s", on = "n1", do = {{ create-client = "shop" }} }}, {{ do = {{ wait = "{wait}" }} }}]
            expect = [{{ on = "n1", client = {{ id = "shop", is = "gone" }} }}]"#
        )
    };
    let (soon, later) = (story(&plan("5s")), story(&plan("40s")));
    assert!(soon.contains("rejected as stale, and the clocks start 7.0 s apart"), "{soon}");
    assert!(!later.contains("skew"), "{later}");
}

#[test]
fn a_failing_procedure_names_its_file_request_and_statuses() {
    // The procedure's password is shorter than this policy requires.
    let text = r#"story = "Fails."
        lenient = true
        nodes = 2
        start = "acquainted"
        cluster-key = true
        step = [
            { at = "2800ms", on = "n1", do = { perform = "populate" } },
            { at = "3500ms", on = "n1", do = { edit = { "settings/policies" = { min_password_length = 30 } } } },
            { at = "4s", on = "n1", do = { perform = "use-realm" } },
        ]"#;
    let plan = Plan::parse("plan.toml", text).expect("the plan is valid");
    let verdict = SimulationMode::Turmoil.with_mutant(None).run(&plan, symbolon_engine::RunMode::Plain);
    let failure = verdict.failure.expect("the procedure fails").what;
    assert!(failure.contains("procedures/use-realm.txt:3: POST users"), "{failure}");
    assert!(failure.ends_with(": expected success, got status 400"), "{failure}");
}
