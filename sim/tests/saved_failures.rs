//! Tests that a saved failure replays without options, and that a replay says when it differs from the file.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use symbolon_sim::plan::{Plan, SimulationMode};

/// A plan that fails only in turmoil mode, and only with the mutant `panic-in-task`.
const IDLE_PLAN: &str = "story = 's'\nnodes = 1\nreal-cryptography = true\nstep = [{ do = { wait = '3s' } }]\n";

/// Runs the simulator with these words as its arguments, and returns its standard output and then its standard error.
#[track_caller]
fn simulate(dir: &Path, arguments: &str, code: i32) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    let output = command.args(arguments.split(' ')).current_dir(dir).output().expect("the command runs");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("the output is text");
    assert_eq!(output.status.code(), Some(code), "{arguments}\n{text}");
    text
}

fn read_plan(file: &Path) -> Plan {
    Plan::parse("plan.toml", &std::fs::read_to_string(file).expect("the file exists")).expect("the plan is valid")
}

fn first_json(text: &str) -> Value {
    serde_json::from_str(text.lines().next().expect("there is a line")).expect("the line is JSON")
}

#[test]
fn turmoil_failure_replays_in_its_mode_and_with_its_bug() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    std::fs::write(dir.join("p.toml"), IDLE_PLAN).unwrap();
    let fuzz = "fuzz p.toml --seeds 0..1 --world turmoil --bug panic-in-task --keep . --shrink-runs 3 --json";
    let output = simulate(dir, fuzz, 1);

    for file in ["p-0-panic.toml", "p-0-panic.full.toml"] {
        let plan = read_plan(&dir.join(file));
        let record = plan.failure.expect("the file records its failure");
        assert_eq!(plan.mode, Some(SimulationMode::Turmoil));
        assert_eq!(first_json(&output)["commit"], record.commit);

        let replay = first_json(&simulate(dir, &format!("replay {file} --json"), 1));
        assert_eq!(replay["failed"]["check"], record.check);
        assert_eq!(replay["differs_from_record"], Value::Null);
    }
    for command in ["run", "timeline", "shrink --shrink-runs 1", "fuzz --seeds 0..1"] {
        assert!(!simulate(dir, &format!("{command} p-0-panic.toml"), 1).contains("The file records"), "{command}");
    }

    let in_core_mode = simulate(dir, "replay p-0-panic.full.toml --world core", 0);
    for message in ["is for turmoil mode", "core mode ignores `real-cryptography`", "but this run passed.\nPASS"] {
        assert!(in_core_mode.contains(message), "{in_core_mode}");
    }
}

#[test]
fn shrinking_a_seed_saves_its_full_plan_too() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    simulate(dir, "shrink 18 --bug give-up-on-peers --shrink-runs 8 --out least.toml", 1);

    assert!(read_plan(&dir.join("least.toml")).acts.len() < read_plan(&dir.join("least.full.toml")).acts.len());
    assert!(!simulate(dir, "replay least.toml", 1).contains("The file records"));
    assert_eq!(
        first_json(&simulate(dir, "replay least.full.toml --json", 1)),
        first_json(&simulate(dir, "replay 18 --bug give-up-on-peers --json", 1))
    );

    // The printed command must not enable the recorded bug again.
    let fixed = simulate(dir, "replay least.toml --bug none", 0);
    assert!(fixed.starts_with("symbolon-sim replay least.toml --world core --bug none\n"), "{fixed}");
}

#[test]
fn replay_says_how_its_failure_differs_from_the_record() {
    let dir = tempfile::tempdir().unwrap();
    let write = |record: &str| {
        let plan = "story = 's'\nnodes = 1\nexpect = [{ within = '1s', scope = { id = 'x', is = 'visible' } }]";
        std::fs::write(dir.path().join("p.toml"), format!("{plan}\nfailure = {{ commit = 'abc', {record} }}"))
            .unwrap();
    };

    write("check = 'serving', at = '1s'");
    assert!(simulate(dir.path(), "replay p.toml", 1).contains("but this run violated `expectation`."));

    write("check = 'expectation', at = '7s'");
    assert!(simulate(dir.path(), "replay p.toml", 1).contains("but this run violated it at 1."));

    write("check = 'expectation', at = '1s', bug = 'removed-long-ago'");
    assert!(simulate(dir.path(), "replay p.toml", 2).contains("cannot enable `removed-long-ago`"));
    let output = simulate(dir.path(), "fuzz p.toml --seeds 0..1 --bug none --json", 1);
    assert!(output.contains(r#"--bug none  # "#) && output.contains(r#""reproduced":true"#), "{output}");
}

#[test]
fn printed_plan_of_a_passing_seed_repeats_its_run() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    std::fs::write(dir.join("p.toml"), simulate(dir, "plan 15", 0)).unwrap();
    assert_eq!(simulate(dir, "replay p.toml --json", 0), simulate(dir, "replay 15 --json", 0));

    assert!(simulate(dir, "plan 15 --world turmoil", 0).contains("\nmode = \"turmoil\"\n"));
}

#[test]
fn every_command_warns_about_a_key_that_core_mode_ignores() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("p.toml"), "story = 's'\nnodes = 1\nreal-cryptography = true").unwrap();

    for command in ["replay", "run --world core", "fuzz --seeds 0..1", "search --runs 1 --jobs 1"] {
        let output = simulate(dir.path(), &format!("{command} p.toml"), 0);
        assert!(output.contains("warning: p.toml: core mode ignores `real-cryptography`"), "{command}: {output}");
    }
    assert!(!simulate(dir.path(), "replay p.toml --world turmoil", 0).contains("warning"));
}
