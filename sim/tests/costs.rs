//! Tests that the plans in `scenarios/costs/` cost what their baselines say, and that the comparison notices a change.

use std::path::{Path, PathBuf};
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Runs `costs`, and returns its exit code and output.
fn costs(plans: &[PathBuf], options: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    let output = command.arg("costs").args(plans).args(options).current_dir(ROOT).output().expect("the command runs");
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).expect("the output is text"))
}

fn assert_within_baselines(mode: &str) {
    let files = std::fs::read_dir(Path::new(ROOT).join("scenarios/costs")).expect("the directory exists");
    let plans: Vec<PathBuf> = files.map(|file| file.expect("a directory entry").path()).collect();

    let (code, output) = costs(&plans, &["--world", mode]);
    assert_eq!(code, Some(0), "{output}");
}

#[test]
fn costs_in_core_mode_match_their_baselines() {
    assert_within_baselines("core");
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn costs_in_turmoil_mode_match_their_baselines() {
    assert_within_baselines("turmoil");
}

#[test]
fn comparison_reports_known_figures_and_fails_if_they_double_or_halve() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let plans = [directory.path().join("split.toml")];
    let run = |partition_s: u32, options: &[&str]| {
        let plan = format!(
            r#"
            story = "The nodes differ for as long as the partition lasts."
            nodes = 2
            until = "45s"
            step = [
                {{ at = "21s", do = {{ partition = [["n1"], ["n2"]], for = "{partition_s}s" }} }},
                {{ at = "21s", on = "n1", do = {{ define-scope = "read" }} }},
            ]"#
        );
        std::fs::write(&plans[0], plan).expect("the directory is writable");
        costs(&plans, &[&["--baselines", directory.path().to_str().expect("the path is text")], options].concat())
    };
    let diverged =
        |output: &str| output.lines().find(|line| line.contains("diverged-ms")).expect("a figure").to_owned();

    let (code, output) = run(10, &[]);
    assert!(code == Some(2) && output.contains("--update"), "{output}");

    let (code, output) = run(10, &["--update"]);
    assert_eq!(code, Some(0), "{output}");
    let diverged_ms: u64 =
        diverged(&output).split_whitespace().nth(1).expect("a mean").replace(',', "").parse().expect("a number");
    assert!((10_000..12_000).contains(&diverged_ms), "{output}");

    for partition_s in [5, 20] {
        let (code, output) = run(partition_s, &[]);
        assert!(code == Some(1) && diverged(&output).contains("OUTSIDE"), "{output}");
    }
}

#[test]
fn plan_that_would_measure_nothing_or_skip_a_step_is_rejected() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let plans = [directory.path().join("plan.toml")];
    let options = ["--update", "--baselines", directory.path().to_str().expect("the path is text")];

    for (step, expected_code, problem) in [
        ("{ on = 'n1', do = { define-scope = 'read' } }", 1, "nothing was measured"),
        ("{ at = '21s', on = 'n1', do = { restart = true }, when = { event = 'part' } }", 1, "had no effect"),
        ("{ at = '21s', on = 'n1', do = { crash-at = 'after-commit' } }", 2, "not supported in core mode"),
    ] {
        std::fs::write(&plans[0], format!("story = 's'\nnodes = 2\nstep = [{step}]")).expect("it is writable");
        let (code, output) = costs(&plans, &options);
        assert!(code == Some(expected_code) && output.contains(problem), "{step}: {output}");
    }

    let (code, output) = costs(&[plans[0].clone(), plans[0].clone()], &[&options[..], &["--world=turmoil"]].concat());
    assert!(code == Some(2) && output.contains("share a baseline"), "{output}");
    assert_eq!(std::fs::read_dir(directory.path()).expect("it is readable").count(), 1, "a baseline was written");
}
