//! `symbolon-sim run` as its callers see it: what it prints, and how it exits.

use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::Value;

/// A temporary directory for runs of the command. Each plan is written to a file first.
struct Workspace(tempfile::TempDir);

impl Workspace {
    fn new() -> Workspace {
        Workspace(tempfile::tempdir().expect("there is room for files"))
    }

    fn plan(&self, steps: &str) -> PathBuf {
        let file = self.0.path().join("p.toml");
        std::fs::write(&file, format!("story = \"s\"\nnodes = 3\n{steps}")).expect("there is room for a plan");
        file
    }

    fn run(&self, steps: &str, arguments: &[&str]) -> Output {
        run(&self.plan(steps).display().to_string(), arguments)
    }
}

fn run(file: &str, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/..")).args(["run", file]).args(arguments);
    command.output().expect("it was built")
}

fn stdout_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Asserts a usage error: one line that names the mistake, and exit code 2.
#[track_caller]
fn assert_usage_error(output: &Output, with: &str) {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(stderr.contains(with), "{stderr:?} does not say {with:?}");
    assert!(output.stdout.is_empty(), "{}", stdout_of(output));
}

const CORE_MODE: [&str; 2] = ["--world", "core"];
const PASSING_PLAN: &str = r#"[[step]]
at = "1s"
on = "n1"
do = { create-client = "shop" }
[[expect]]
within = "5s"
client = { id = "shop", is = "visible" }
"#;

#[test]
fn passing_plan_exits_with_0() {
    let output = Workspace::new().run(PASSING_PLAN, &CORE_MODE);
    let stderr = stdout_of(&output);
    assert_eq!(output.status.code(), Some(0), "{stderr}");
    for line in
        ["create public client shop", "client shop is visible", "PASS  2 of 2 steps and all invariants passed"]
    {
        assert!(stderr.contains(line), "{line:?} is not in {stderr}");
    }
}

#[test]
fn failing_plan_exits_with_1_and_reports_the_line() {
    let broken = PASSING_PLAN.replace("visible", "gone").replace("within = \"5s\"\n", "")
        + "[[step]]\ndo = { wait = \"1s\" }\n";
    let workspace = Workspace::new();
    let late = broken.replace("[[expect]]", "[[step]]\ndo = { wait = \"3s\" }\n[[expect]]");
    let output = workspace.run(&late, &CORE_MODE);
    let stderr = stdout_of(&output);
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    assert!(stderr.contains("p.toml:9: expected client shop to be gone, but on n1 it is still present"), "{stderr}");
    assert!(
        stderr.trim_start().starts_with("FAILED: 1 of 1 expectation not met\n")
            && stderr.contains("symbolon-sim replay"),
        "{stderr}"
    );
    assert!(!stderr.contains("wait 1s"), "nothing is done after a failure: {stderr}");
}

#[test]
fn json_report_matches_text_output() {
    let output = Workspace::new().run(PASSING_PLAN, &["--world", "core", "--json"]);
    let record: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&record["world"], &record["pass"]), (&"core".into(), &true.into()));
    let steps = record["acts"].as_array().unwrap();
    assert_eq!(steps.len(), 2);
    assert_eq!((&steps[0]["line"], &steps[0]["at_ms"], &steps[0]["pass"]), (&3.into(), &1000.into(), &true.into()));
    assert!(record["simulated"]["converged_ms"].is_u64() && record["simulated"]["failed"].is_null(), "{record}");
}

#[test]
fn the_same_plan_gives_the_same_run() {
    let workspace = Workspace::new();
    let trace = || {
        let output = workspace.run(PASSING_PLAN, &["--world", "core", "--json"]);
        serde_json::from_slice::<Value>(&output.stdout).unwrap()["simulated"]["trace"].clone()
    };
    let first = trace();
    assert!(first.is_string());
    assert_eq!(first, trace());
}

#[test]
fn invalid_input_reports_its_line_and_exits_with_2() {
    let workspace = Workspace::new();
    assert_usage_error(&run("nowhere.toml", &CORE_MODE), "nowhere.toml: No such file");
    assert_usage_error(&run(".", &CORE_MODE), ".: Is a directory");
    assert_usage_error(&workspace.run("wether = 1\n", &CORE_MODE), "p.toml:3: unknown field `wether`");
    assert_usage_error(
        &workspace.run("version = 2\n", &CORE_MODE),
        "p.toml:3: unsupported scenario format version 2",
    );
    assert_usage_error(
        &workspace.run("[[step]]\ndo = { explode = true }\n", &CORE_MODE),
        "p.toml:4: unknown action `explode`",
    );
    assert_usage_error(
        &workspace.run("[[step]]\non = \"n9\"\ndo = { kill = true }\n", &CORE_MODE),
        "p.toml:3: unknown node `n9`",
    );
    assert_usage_error(
        &workspace.run("[[step]]\ndo = { revoke = \"t\" }\n", &CORE_MODE),
        "no earlier step creates the token `t`",
    );
    assert_usage_error(&workspace.run("story = ", &CORE_MODE), "p.toml:3: ");
    assert_usage_error(&workspace.run(PASSING_PLAN, &["--world", "slow"]), "invalid value 'slow'");
    assert_usage_error(&workspace.run(PASSING_PLAN, &["--world", "core", "--interactive"]), "--world live");
    assert_usage_error(&workspace.run(PASSING_PLAN, &["--wordl", "core"]), "unexpected argument '--wordl'");
    std::fs::write(workspace.0.path().join("b.toml"), b"# a\n# \xe4\n").unwrap();
    assert_usage_error(
        &run(&workspace.0.path().join("b.toml").display().to_string(), &CORE_MODE),
        "b.toml:2: the text is not valid UTF-8",
    );
}

#[test]
fn unsupported_plan_is_rejected_before_running() {
    let workspace = Workspace::new();
    let traffic =
        "[[step]]\ndo = { create-client = \"c\" }\n[[step]]\ndo = { traffic = \"1s\", clients = [\"c\"] }\n";
    assert_usage_error(&workspace.run(traffic, &CORE_MODE), "p.toml:5: `traffic` is not supported in core mode");
    let live = ["--world", "live", "--ports", "auto"];
    let steps = "[[step]]\ndo = { step-clock = \"+1h\" }\n";
    assert_usage_error(&workspace.run(steps, &live), "p.toml:3: `step-clock` is not supported in live mode");
    assert_usage_error(
        &workspace.run("clocks.n1.offset = \"+1h\"\n", &live),
        "p.toml:1: `clocks`: real processes use this machine's clock",
    );
}

#[test]
fn step_with_expected_refusal_must_be_refused() {
    let workspace = Workspace::new();
    let down = "[[step]]\non = \"n1\"\ndo = { kill = true }\n";
    let asks = "[[step]]\non = \"n1\"\nrefused = true\ndo = { define-scope = \"x\" }\n";
    assert_eq!(workspace.run(&format!("{down}{asks}"), &CORE_MODE).status.code(), Some(0));
    let up = workspace.run(&format!("[[step]]\ndo = {{ wait = \"1s\" }}\n{asks}"), &CORE_MODE);
    assert_eq!(up.status.code(), Some(1));
    assert!(stdout_of(&up).contains("p.toml:5: define scope x: the step succeeded"), "{}", stdout_of(&up));
    let plain = asks.replace("refused = true\n", "");
    assert_eq!(workspace.run(&format!("{down}{plain}"), &CORE_MODE).status.code(), Some(1));
}

#[test]
fn live_run_reports_no_steps_after_a_failure() {
    let late = r#"[[step]]
on = "n1"
do = { kill = true }
[[step]]
at = "200ms"
on = "n1"
do = { define-scope = "read" }
[[step]]
do = { wait = "100ms" }
"#;
    let output = Workspace::new().run(late, &["--world", "live", "--ports", "auto"]);
    let stderr = stdout_of(&output);
    assert_eq!(output.status.code(), Some(1), "{stderr}");
    let (_, after) =
        stderr.split_once('✗').unwrap_or_else(|| panic!("a node that is down defines no scope: {stderr}"));
    assert!(after.contains("define scope read") && !after.contains('✓'), "{stderr}");
    assert!(after.contains("p.toml:6: define scope read: "), "{stderr}");
}

#[test]
fn a_node_can_be_expected_not_to_be_ready() {
    let workspace = Workspace::new();
    let jump = r#"[[expect]]
within = "10s"
ready = true
[[step]]
on = "n1"
do = { step-clock = "+1h" }
[[expect]]
within = "2s"
on = "n1"
ready = false
"#;
    assert_eq!(workspace.run(jump, &CORE_MODE).status.code(), Some(0));
    assert_eq!(workspace.run(&jump.replace("+1h", "+1s"), &CORE_MODE).status.code(), Some(1));
}

const WRONG_PASSWORD: &str = "on = \"n1\"\ndo = { login = \"alice\", password = \"wrong\" }\n";

#[test]
fn a_step_that_fails_after_a_while_gets_a_cross_and_no_tick() {
    let steps = format!("[[step]]\ndo = {{ wait = \"1s\" }}\n[[step]]\n{WRONG_PASSWORD}");
    for steps in [steps, format!("[[step]]\n{WRONG_PASSWORD}")] {
        let text = stdout_of(&Workspace::new().run(&steps, &["--world", "core"]));
        let lines: Vec<&str> = text.lines().filter(|line| line.contains("  sign in alice")).collect();
        assert!(matches!(lines[..], [only] if only.contains('✗')), "{text}");
    }
}

#[test]
fn the_refusal_of_a_timed_step_is_shown() {
    let text =
        stdout_of(&Workspace::new().run(&format!("[[step]]\nat = \"1s\"\n{WRONG_PASSWORD}"), &["--world", "core"]));
    assert!(text.contains("rejected (the run did not wait for this step): incorrect username or password"), "{text}");
}

#[test]
fn new_scenario_passes_on_real_nodes_and_replaces_no_file() {
    let workspace = Workspace::new();
    let file = workspace.0.path().join("mine.toml").display().to_string();
    let new = || Command::new(env!("CARGO_BIN_EXE_symbolon-sim")).args(["new", &file]).output().unwrap();
    assert_eq!(new().status.code(), Some(0));
    assert_usage_error(&new(), "already exists");
    let output = run(&file, &[]);
    assert_eq!(output.status.code(), Some(0), "{}", stdout_of(&output));
}

#[test]
fn user_expectation_fails_for_other_groups_and_for_a_change_during_its_period() {
    let plan = |expectation: &str| {
        format!(
            r#"[[step]]
on = "n1"
do = {{ add-user = "eva", password = "correct horse battery", admin = true }}
[[step]]
on = "n1"
do = {{ partition = [["n1", "n2"], ["n3"]], for = "2s" }}
[[step]]
on = "n1"
do = {{ add-user = "tom" }}
[[expect]]
{expectation}
"#
        )
    };
    for (expectation, failure) in [
        (r#"on = "n1"; user = { id = "eva", is = "enabled", groups = ["admins"] }"#, None),
        (r#"on = "n1"; user = { id = "eva", is = "enabled", groups = [] }"#, Some("the user is in admins")),
        (r#"on = "n3"; for = "1s"; user = { id = "tom", is = "gone" }"#, None),
        (r#"on = "n3"; for = "2m"; user = { id = "tom", is = "gone" }"#, Some("ms into the period")),
    ] {
        let output = Workspace::new().run(&plan(&expectation.replace("; ", "\n")), &CORE_MODE);
        let text = stdout_of(&output);
        assert_eq!(output.status.code(), Some(i32::from(failure.is_some())), "{expectation}: {text}");
        assert!(text.contains(failure.unwrap_or("PASS")), "{expectation}: {text}");
    }
}
