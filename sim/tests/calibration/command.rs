//! Runs `symbolon-sim` on the text of a scenario.

use std::process::Command;

#[derive(Debug)]
pub struct Report {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

/// Runs the command with these arguments, followed by a file that contains the scenario.
pub fn simulate(scenario: &str, arguments: &[&str]) -> Report {
    let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    std::fs::write(&file, scenario).expect("the scenario can be written");

    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    let output = command.args(arguments).arg(file.path()).output().expect("the command runs");
    Report {
        code: output.status.code(),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}
