//! Tests how `make nightly` selects, reports and resumes its parts, in a checkout with fake end-to-end suites.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::common::skip::skip;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
/// Replaces `.ci/e2e`. Each suite records that it ran, and then executes the variable with its name.
const FAKE_SUITES: &str = r#"#!/usr/bin/env bash
if [ "$1" = --list ]; then echo a b c; exit; fi
printf %s "$1" >> target/ran
eval "${!1}"
"#;

struct Checkout(TempDir);

#[derive(Debug)]
struct Run {
    has_passed: bool,
    /// The names of the suites that ran, in order.
    suites: String,
    /// The words of each row of the table.
    rows: Vec<Vec<String>>,
}

impl Checkout {
    /// Returns `None` if the test must be skipped.
    fn create() -> Option<Checkout> {
        if ["git", "python3"].iter().any(|tool| Command::new(tool).arg("--version").output().is_err()) {
            skip("requires git and python3");
            return None;
        }

        let dir = tempfile::tempdir().expect("a directory");
        let mut setup = Command::new("sh");
        let script = r#"git init -q && mkdir .ci target && cp "$0/Makefile" "$0/.gitignore" . &&
            cp "$0/.ci/nightly" .ci && printf %s "$1" > .ci/e2e"#;
        setup.args(["-c", script, ROOT, FAKE_SUITES]).current_dir(dir.path());
        assert!(setup.status().expect("a shell").success());
        fs::set_permissions(dir.path().join(".ci/e2e"), Permissions::from_mode(0o755)).expect("our file");
        Some(Checkout(dir))
    }

    fn run(&self, variables: &[&str]) -> Run {
        let record = self.0.path().join("target/ran");
        fs::write(&record, "").expect("our directory");

        let mut make = Command::new("make");
        make.args(["--silent", "nightly", "PARTS=e2e-*"]).args(variables).env_remove("MAKEFLAGS");
        let output = make.current_dir(self.0.path()).output().expect("make runs");
        eprintln!("{}", String::from_utf8_lossy(&output.stderr));

        let table = String::from_utf8_lossy(&output.stdout);
        Run {
            has_passed: output.status.success(),
            suites: fs::read_to_string(record).expect("the record"),
            rows: table.lines().skip(1).map(|row| row.split_whitespace().map(str::to_owned).collect()).collect(),
        }
    }
}

#[test]
fn interrupted_run_resumes_until_the_source_changes() {
    let Some(checkout) = Checkout::create() else { return };

    let interrupted = checkout.run(&["a=exit 1", "b=echo 'SKIPPED: one case'", "c=kill $$PPID; exec sleep 5"]);
    assert!(!interrupted.has_passed);
    assert_eq!(interrupted.rows[0][1], "FAILED");
    assert_eq!(interrupted.rows[2], ["e2e-c", "not", "run"]);

    let resumed = checkout.run(&[]);
    assert!(resumed.has_passed, "{resumed:?}");
    assert_eq!(resumed.suites, "ca");
    assert_eq!(Vec::from_iter(resumed.rows.iter().map(|row| &row[3])), ["0", "1", "0"], "the numbers of skips");

    assert_eq!(checkout.run(&["FRESH=1", "SKIP=e2e-a"]).suites, "bc");

    fs::write(checkout.0.path().join("new.rs"), "").expect("our directory");
    let changed = checkout.run(&["b=exit 1"]);
    assert!(!changed.has_passed);
    assert_eq!(changed.suites, "abc");
}

#[test]
fn unknown_part_or_empty_selection_is_refused() {
    let Some(checkout) = Checkout::create() else { return };
    for selection in ["PARTS=e2e-a typo", "SKIP=typo", "SKIP=*"] {
        let run = checkout.run(&[selection]);
        assert!(!run.has_passed && run.suites.is_empty(), "{selection}: {run:?}");
    }
}

#[test]
fn workflows_run_every_part() {
    let Some(checkout) = Checkout::create() else { return };
    let listed = checkout.run(&["PARTS=*", "SKIP=e2e-*", "LIST=1"]);
    assert!(listed.has_passed && !listed.rows.is_empty(), "{listed:?}");

    let files = fs::read_dir(Path::new(ROOT).join(".github/workflows")).expect("the workflows").flatten();
    let workflows: String = files.map(|file| fs::read_to_string(file.path()).expect("a workflow")).collect();
    let calls: String =
        workflows.lines().filter(|line| line.contains("PARTS=") || line.contains("part: [")).collect();
    for row in listed.rows {
        assert!(calls.contains(&row[0]), "no workflow runs the part {}", row[0]);
    }
}
