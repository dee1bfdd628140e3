//! Tests that commands exit successfully and silently when the reader closes their output early, as `head` does.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const FAILING_SCENARIO: &str = "scenarios/tour/gone-too-early.toml";

/// Runs a command, reads the given number of lines of its output, and closes the pipe. Returns the exit code and what
/// the command printed on standard error.
fn read_lines(arguments: &[&str], lines: usize) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    command.current_dir(ROOT).args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the command runs");
    let mut output = BufReader::with_capacity(1, child.stdout.take().expect("it is a pipe"));
    for _ in 0..lines {
        output.read_line(&mut String::new()).expect("the command prints text");
    }
    drop(output);
    let mut stderr_text = String::new();
    child.stderr.take().expect("it is a pipe").read_to_string(&mut stderr_text).expect("the command prints text");
    (child.wait().expect("the command ends").code(), stderr_text)
}

#[test]
fn commands_exit_quietly_when_stdout_is_closed() {
    let commands: [&[&str]; 12] = [
        &["--help"],
        &["replay", FAILING_SCENARIO],
        &["replay", "7", "--all"],
        &["timeline", "7"],
        &["explain", FAILING_SCENARIO, "--points", "2", "--salts", "1"],
        &["run", FAILING_SCENARIO, "--world", "core"],
        &["run", FAILING_SCENARIO, "--world", "core", "--json"],
        &["fuzz", "--seeds", "0..4"],
        &["fuzz", "--seeds", "0..4", "--json"],
        &["mutants", "--list"],
        &["compare", "--seeds", "0..1"],
        &["convergence", "--nodes", "3", "--changes", "1", "--runs", "1"],
    ];
    for arguments in commands {
        let (code, stderr_text) = read_lines(arguments, 0);
        assert_eq!(code, Some(0), "{arguments:?}: {stderr_text}");
        let is_progress = |line: &str| line.ends_with('…') || line.contains(" per CPU-s ");
        let strange: Vec<&str> = stderr_text.lines().filter(|line| !is_progress(line)).collect();
        assert!(strange.is_empty(), "{arguments:?}: {stderr_text}");
    }
}

#[test]
fn live_run_exits_when_stdout_is_closed() {
    let (code, stderr_text) = read_lines(&["run", "scenarios/demo.toml", "--ports", "auto", "--short"], 9);
    assert_eq!((code, stderr_text.as_str()), (Some(0), ""));
}
