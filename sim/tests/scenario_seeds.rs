//! Tests scenario files as inputs of the command line: many seeds for one file, printed commands that replay a failure,
//! and reports that begin with the cause.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// Half of all requests are lost, so the seed decides whether the client arrives in time.
const LOSSY_PLAN: &str = r#"story = "A client is expected soon, on a lossy network."
nodes = 2
[faults]
latency = { min = "1ms", max = "20ms" }
lost-requests = 500
[[step]]
at = "3s"
on = "n1"
do = { create-client = "shop" }
[[expect]]
within = "150ms"
on = "n2"
client = { id = "shop", is = "visible" }
[[expect]]
within = "30s"
converged = true
"#;

/// A directory with one scenario file.
fn directory(name: &str, text: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a temporary directory can be created");
    std::fs::write(dir.path().join(name), text).expect("the directory is writable");
    dir
}

/// Runs a shell command as a user would paste it, and returns its standard output, or standard error for exit code 2.
#[track_caller]
fn shell(dir: &tempfile::TempDir, command: &str, code: i32) -> String {
    let bin = Path::new(env!("CARGO_BIN_EXE_symbolon-sim")).parent().expect("the binary is in a directory");
    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default());
    let output = Command::new("sh").args(["-c", command]).current_dir(dir).env("PATH", path).output();
    let output = output.expect("a shell is installed");
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("it is text"));
    assert_eq!(output.status.code(), Some(code), "{command}\n{out}\n{err}");
    if code == 2 { err } else { out }
}

fn failures(json: &str) -> Vec<Value> {
    let lines = json.lines().map(|line| serde_json::from_str::<Value>(line).expect("each line is JSON"));
    lines.filter(|line| line["kind"] == "failed").collect()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

#[test]
fn every_command_reproduces_a_failing_seed_of_a_scenario() {
    let (dir, file) = (directory("Bob's plan.txt", LOSSY_PLAN), "\"Bob's plan.txt\"");
    let fuzz = format!("symbolon-sim fuzz {file} --seeds 1..9 --jobs 1 --json --keep kept --shrink-runs 5");
    let failed = failures(&shell(&dir, &fuzz, 1));
    assert!((1..8).contains(&failed.len()), "some seeds must pass and some must fail: {failed:?}");
    assert!(failed.iter().all(|failed| failed["reproduced"] == true), "{failed:?}");
    let (seed, what) = (&failed[0]["seed"], text(&failed[0]["what"]));
    let replay = shell(&dir, text(&failed[0]["replay"]), 1);
    assert!(replay.lines().last().is_some_and(|line| line.ends_with(what)), "{replay}");
    shell(&dir, &format!("symbolon-sim replay \"{}\"", text(&failed[0]["kept"])), 1);

    let passing = (1..9).find(|seed| failed.iter().all(|failed| failed["seed"] != *seed)).expect("a seed passes");
    for command in
        ["run --world core", "replay", "timeline", "shrink --shrink-runs 2", "explain --points 1 --salts 1"]
    {
        shell(&dir, &format!("symbolon-sim {command} {file} --seed {seed}"), 1);
        shell(&dir, &format!("symbolon-sim {command} {file} --seed {passing}"), 0);
    }
}

#[test]
fn run_prints_the_cause_first_and_a_command_with_its_mode_seed_and_bug() {
    let dir = directory("p.toml", &LOSSY_PLAN.replace("150ms", "0ms").replace("= 500", "= 0"));
    let run = shell(&dir, "symbolon-sim run p.toml --world turmoil --seed 7 --bug pin-strangers", 1);
    let lines: Vec<&str> = run.trim().lines().map(str::trim).collect();
    assert_eq!(lines[0], "FAILED: 1 of 2 expectations not met, 1 not reached");
    assert!(
        lines[1].starts_with("p.toml:10: expected client shop to be visible, but on n2 it is not found"),
        "{run}"
    );
    let command = lines[lines.len() - 1];
    assert!(command.ends_with("--bug pin-strangers"), "{command}");
    let replay = shell(&dir, command, 1);
    assert!(replay.starts_with("FAILED: expectation at 3."), "{replay}");
    let trace = replay.lines().find(|line| line.starts_with("trace ")).expect("replay prints the trace");
    assert!(run.contains(&format!("seed 7, {trace}")), "{trace} is not in {run}");
}

#[test]
fn results_of_different_scenarios_are_not_merged() {
    let dir = directory("a.toml", "story = \"a\"\nnodes = 1\n");
    shell(
        &dir,
        "symbolon-sim fuzz a.toml --seeds 0..1 --json > 0; symbolon-sim fuzz a.toml --seeds 1..2 --json > 1",
        0,
    );
    assert!(shell(&dir, "symbolon-sim merge 0 1", 0).starts_with("2 of 2 seeds in 0..2 for a.toml, "));
    shell(&dir, "echo 'until = \"1s\"' >> a.toml; symbolon-sim fuzz a.toml --seeds 1..2 --json > 1", 0);
    assert!(shell(&dir, "symbolon-sim merge 0 1", 2).contains("0 has scenario "));
}

#[test]
fn fuzz_rejects_a_scenario_that_it_cannot_run() {
    let dir =
        directory("p.toml", "story = \"s\"\nnodes = 2\nlink = \"required\"\n[[step]]\ndo = { roll-secret = true }\n");
    assert!(shell(&dir, "symbolon-sim fuzz p.toml", 2).starts_with("p.toml:4: `roll-secret`"));
    assert!(shell(&dir, "symbolon-sim fuzz missing.toml", 2).starts_with("missing.toml: "));
}

#[test]
fn a_few_skipped_steps_are_listed_and_many_are_counted() {
    let plan = |steps| {
        let step = "[[step]]\non = \"n1\"\ndo = { revoke = \"t\" }\n";
        directory("p.toml", &format!("story = \"s\"\nnodes = 1\nlenient = true\n{}", step.repeat(steps)))
    };
    let (few, many) = (plan(1), plan(4));
    for command in ["symbolon-sim timeline p.toml", "symbolon-sim run p.toml --world core"] {
        assert!(shell(&few, command, 0).contains("skipped, no such token"), "{command}");
        let folded = shell(&many, command, 0);
        assert!(folded.contains("4 skipped steps are not shown") && !folded.contains("revoke"), "{folded}");
    }
    assert!(shell(&many, "symbolon-sim timeline p.toml --all", 0).contains("revoke token t: skipped, no such token"));
}

#[test]
fn encodings_and_line_endings_do_not_change_the_result() {
    let plan = LOSSY_PLAN
        .replace("150ms", "0ms")
        .replace("\"A client", "\"\"\"\nÄ client\n")
        .replace("network.\"", "\"\"\"");
    let dir = directory("p.toml", &plan);
    let expected = shell(&dir, "symbolon-sim replay p.toml", 1);
    let windows = format!("\u{feff}{}", plan.replace('\n', "\r\n"));
    let variants: [Vec<u8>; 4] = [
        windows.clone().into(),
        plan.replace('\n', "\r").into(),
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for bytes in variants {
        std::fs::write(dir.path().join("p.toml"), bytes).expect("the directory is writable");
        assert_eq!(shell(&dir, "symbolon-sim replay p.toml", 1), expected);
    }
}
