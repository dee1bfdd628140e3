//! Tests the seed runner's command line: merging shards, saving and reporting failures, invalid arguments, and
//! interruption.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

const BINARY: &str = env!("CARGO_BIN_EXE_symbolon-sim");

fn sim(arguments: &[&str]) -> Output {
    Command::new(BINARY).args(arguments).output().expect("the command runs")
}

/// Runs a command that must end with this exit code, and returns its output.
fn expect_exit(code: i32, arguments: &[&str]) -> String {
    let Output { status, stdout, stderr } = sim(arguments);
    let (out, err) = (String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    assert_eq!(status.code(), Some(code), "{arguments:?}\n{out}\n{err}");
    out.into_owned()
}

/// Runs a command that must be refused, and returns the error message.
fn expect_error(arguments: &[&str]) -> String {
    let Output { status, stdout, stderr } = sim(arguments);
    let err = String::from_utf8_lossy(&stderr).into_owned();
    assert_eq!(status.code(), Some(2), "{arguments:?}\n{}\n{err}", String::from_utf8_lossy(&stdout));
    err
}

/// The seed runner's output without timings, which vary between runs. Failures are sorted by seed.
fn without_timings(text: &str) -> Vec<Value> {
    let mut lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("every line is JSON")).collect();
    for line in &mut lines {
        let fields = line.as_object_mut().expect("every line is an object");
        fields.remove("cpu_ms");
        fields.remove("wall_ms");
    }
    lines.sort_by_key(|line| match line["kind"].as_str() {
        Some("head") => (0, 0),
        Some("failed") => (1, line["seed"].as_u64().expect("a seed is a number")),
        _ => (2, 0),
    });
    lines
}

/// Runs one share of the seeds and writes its output to a file.
fn run_shard(dir: &Path, name: &str, arguments: &[&str]) -> String {
    let mut all = vec!["fuzz", "--json", "--failures", "1000"];
    all.extend(arguments);
    let output = sim(&all);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{}", String::from_utf8_lossy(&output.stderr));
    let file = dir.join(name);
    std::fs::write(&file, output.stdout).expect("the directory is there");
    file.to_str().expect("the path is text").to_owned()
}

fn scratch() -> tempfile::TempDir {
    tempfile::tempdir().expect("there is room for a directory")
}

#[test]
fn fuzz_prints_a_summary() {
    let text = expect_exit(0, &["fuzz", "--seeds", "0..4", "--jobs", "2"]);
    assert!(text.starts_with("4 of 4 seeds in 0..4, core mode: 4 passed, 0 failed\n"), "{text}");
    for sentence in ["Ran 4 generated plans", "Injected ", "converged in 4 runs", "No check failed.", "commit"] {
        assert!(text.contains(sentence), "no {sentence} in {text}");
    }
    let kinds = text.lines().find_map(|line| line.strip_prefix("  Kinds of fault: ")?.strip_suffix('.')).unwrap();
    let faults: u64 = kinds.split(", ").map(|kind| kind.split_once('×').unwrap().1.parse::<u64>().unwrap()).sum();
    assert!(text.contains(&format!("Injected {faults} faults")), "{text}");
    let (sentences, table) = text.split_once("\n\n").expect("a table follows the sentences");
    assert!(sentences.lines().count() <= 10 && !text.contains("pull-on-miss"), "{text}");
    let row = table.lines().find(|row| row.starts_with("  convergence ")).expect("the invariant has a row");
    assert_eq!(Vec::from_iter(row.split_whitespace()), ["convergence", "100.0%", "4", "100.0%"]);
}

#[test]
fn merge_adds_up_exemptions_and_fails_below_a_minimum() {
    let dir = scratch();
    let output = expect_exit(0, &["fuzz", "--json", "--seeds", "18..19"]);
    let shard = |seeds: &str, serving: Value| {
        let mut lines = Vec::from_iter(output.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()));
        lines[0]["seeds"] = json!([seeds]);
        lines[1]["invariants"] = json!({ "serving": serving });

        let file = dir.path().join(seeds);
        std::fs::write(&file, format!("{}\n{}\n", lines[0], lines[1])).unwrap();
        file.display().to_string()
    };
    let judged = shard("0..1", json!({ "runs": 1, "judged": 90, "exempt": { "message lost": 4 } }));
    let exempt = shard("1..2", json!({ "runs": 0, "judged": 0, "exempt": { "clock jump": 1, "message lost": 5 } }));

    let text = expect_exit(0, &["merge", &judged, &exempt, "--min-judged", "serving=90", "--min-runs", "serving=50"]);
    assert!(text.contains(" 50.0% ") && text.ends_with(" 90.0%  exempt: message lost ×9, clock jump ×1\n"), "{text}");
    for minimum in ["--min-judged=serving=91", "--min-runs=serving=51", "--min-judged=serving=0,edits=1"] {
        expect_exit(1, &["merge", &judged, &exempt, minimum]);
    }
}

#[test]
fn fuzz_fails_if_too_few_runs_have_a_verdict() {
    let dir = scratch();
    let file = dir.path().join("idle.toml").display().to_string();
    std::fs::write(&file, "story = 'Nothing happens.'\nnodes = 1").unwrap();
    let fuzz = ["fuzz", &file, "--seeds", "0..2", "--json", "--min-runs"];

    let json = expect_exit(0, &[&fuzz[..], &["convergence=100"]].concat());
    let totals = &without_timings(&json)[1]["invariants"];
    assert_eq!(totals["convergence"], json!({ "runs": 2, "judged": 2, "exempt": {} }));

    let output = sim(&[&fuzz[..], &["revocation=1"]].concat());
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("`revocation` has a minimum, but counted no sample"));
}

#[test]
fn search_prints_a_summary_that_names_the_failed_check() {
    let dir = scratch();
    let keep = dir.path().to_str().unwrap();
    let search = ["search", "--jobs", "1", "--shrink-runs", "2", "--keep", keep];
    let text = expect_exit(0, &[&search[..], &["--runs", "2"]].concat());
    assert!(text.starts_with("2 runs of guided search, core mode: 2 passed, 0 failed\n"), "{text}");
    assert!(text.ends_with("No check failed.\n") && !text.contains("pull-on-miss"), "{text}");
    let text = expect_exit(1, &[&search[..], &["--runs", "30", "--bug", "lose-writes"]].concat());
    assert!(text.starts_with("symbolon-sim replay ") && text.contains("Failed checks: "), "{text}");
    assert!(!text.contains("No check failed"), "{text}");
}

#[test]
fn counters_are_printed_on_request() {
    let dir = scratch();
    let (keep, shard) = (dir.path().to_str().unwrap(), run_shard(dir.path(), "shard", &["--seeds", "0..1"]));
    for command in [&["fuzz", "--seeds", "0..1"][..], &["merge", &shard], &["search", "--runs", "1", "--keep", keep]]
    {
        let text = expect_exit(0, &[command, &["--counters"]].concat());
        for figure in ["per CPU-second", "frames delivered", "The nodes converged in", "pull-on-miss"] {
            assert!(text.contains(figure), "no {figure} in {text}");
        }
    }
}

#[test]
fn merged_shares_equal_the_run_of_one_machine() {
    let dir = scratch();
    let fleet = ["--seeds", "3..12", "--bug", "lose-writes"];
    let shards: Vec<String> = (1..=3)
        .map(|number| {
            run_shard(dir.path(), &format!("{number}"), &[&fleet[..], &["--shard", &format!("{number}/3")]].concat())
        })
        .collect();
    let alone = run_shard(dir.path(), "alone", &fleet);
    let alone = without_timings(&std::fs::read_to_string(alone).expect("the output was written"));
    assert!(alone.len() > 4, "nothing failed, so nothing is shown: {alone:?}");
    let merged = expect_exit(1, &["merge", "--json", &shards[2], &shards[0], &shards[1]]);
    assert_eq!(without_timings(&merged), alone);
    let one = dir.path().join("all");
    let texts = shards.iter().map(|shard| std::fs::read_to_string(shard).expect("the output was written"));
    std::fs::write(&one, texts.collect::<String>()).expect("the directory is there");
    assert_eq!(
        without_timings(&expect_exit(1, &["merge", "--json", one.to_str().expect("the path is text")])),
        alone
    );
}

#[test]
fn skipped_steps_are_reported_and_merged() {
    let dir = scratch();
    let parts = ["0..1", "1..3"].map(|seeds| run_shard(dir.path(), seeds, &["--seeds", seeds]));
    let steps = |text: &str| {
        let sum: serde_json::Value = serde_json::from_str(text.lines().last().unwrap()).unwrap();
        ["total", "missing_target", "missing_target_permille"].map(|key| sum["steps"][key].as_u64().unwrap())
    };
    let [low, high] = parts.each_ref().map(|file| steps(&std::fs::read_to_string(file).unwrap()));
    let (total, missing) = (low[0] + high[0], low[1] + high[1]);
    assert_eq!(
        steps(&expect_exit(0, &["merge", "--json", &parts[0], &parts[1]])),
        [total, missing, 1000 * missing / total]
    );
    let text = expect_exit(0, &["merge", "--counters", &parts[0], &parts[1]]);
    assert!(text.contains(&format!("{missing} of {total} steps (")) && !text.contains("steps:"), "{text}");
}

#[test]
fn adjacent_ranges_are_merged_into_one() {
    let dir = scratch();
    let (low, high) =
        (run_shard(dir.path(), "low", &["--seeds", "0..2"]), run_shard(dir.path(), "high", &["--seeds", "2..4"]));
    let merged = expect_exit(0, &["merge", "--json", &high, &low]);
    let alone = expect_exit(0, &["fuzz", "--json", "--seeds", "0..4"]);
    assert_eq!(without_timings(&merged), without_timings(&alone));
}

#[test]
fn merge_names_missing_shards() {
    let dir = scratch();
    let first = run_shard(dir.path(), "first", &["--seeds", "0..3", "--shard", "1/3"]);
    let third = run_shard(dir.path(), "third", &["--seeds", "0..3", "--shard", "3/3"]);
    let message = expect_error(&["merge", &first, &third]);
    assert!(message.contains("shard 2/3 of 0..3"), "{message}");
    let text = std::fs::read_to_string(&first).expect("the output was written");
    let head = text.lines().next().expect("the head is there").to_owned();
    std::fs::write(&first, head).expect("the directory is there");
    let message = expect_error(&["merge", &first]);
    assert!(message.contains("the totals of shard 1/3 of 0..3 ("), "{message}");
}

#[test]
fn merge_refuses_results_that_do_not_belong_together() {
    let dir = scratch();
    let first = run_shard(dir.path(), "first", &["--seeds", "0..2"]);
    let changed = |name: &str, from: &str, to: &str| {
        let text = std::fs::read_to_string(&first).expect("the output was written");
        assert!(text.contains(from), "{from} is not in {text}");
        let file = dir.path().join(name);
        std::fs::write(&file, text.replacen(from, to, 1)).expect("the directory is there");
        file.to_str().expect("the path is text").to_owned()
    };
    let stamp = binary_build();
    let text = std::fs::read_to_string(&first).expect("the output was written");
    let head = text.lines().next().expect("the head is there").to_owned();
    let cases = [
        (first.clone(), "overlapping seeds"),
        (changed("overlap", "0..2", "1..3"), "overlapping seeds"),
        (changed("commit", &stamp.commit, "0123456789ab"), "commit"),
        (changed("lock", &stamp.lock, "0123456789ab"), "lock file"),
        (changed("world", "core", "turmoil"), "has mode core"),
        (changed("form", "\"form\":1", "\"form\":2"), "this version reads format 1"),
        (changed("kind", "\"head\"", "\"foot\""), "foot"),
        (changed("headless", &head, ""), "not preceded by a `head` line"),
    ];
    for (file, why) in cases {
        let message = expect_error(&["merge", &first, &file]);
        assert!(message.contains(why), "{file}: {message}");
    }
    let message = expect_error(&["merge", "nowhere.jsonl"]);
    assert!(message.contains("nowhere.jsonl"), "{message}");
}

/// The build of the binary, which alone is stamped with the commit.
fn binary_build() -> symbolon_engine::Build {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let output = expect_exit(0, &["fuzz", "--seeds", "0..1", "--json"]);
    let (_, rest) = output.split_once("\"commit\":\"").expect("the first line names the commit");
    let commit = rest.split('"').next().unwrap_or_default().to_owned();
    assert!(commit != "unknown" || !root.join(".git/logs/HEAD").exists(), "the binary is not stamped");
    symbolon_engine::Build { commit, ..symbolon_sim::simulation::build_info() }
}

#[test]
fn a_failure_begins_with_the_command_that_repeats_it() {
    let stamp = binary_build();
    let text =
        expect_exit(1, &["fuzz", "--seeds", "1..300", "--jobs", "1", "--failures", "1", "--bug", "lose-writes"]);
    let mut lines = text.lines();
    let line = lines.next().expect("there is a line");
    let sentence = lines.next().expect("there is a second line").trim();
    let (command, stamped) = line.split_once("  # ").expect("the build stands behind the command");
    assert_eq!(stamped, format!("commit {}, lock {}", stamp.commit, stamp.lock));
    let words: Vec<&str> = command.split(' ').collect();
    assert_eq!(words[..2], ["symbolon-sim", "replay"]);
    let again = expect_exit(1, &words[1..]);
    assert_eq!(again.lines().last(), Some(format!("FAIL {sentence}").as_str()));
    assert_eq!(stamp.lock.len(), 12);
    assert!(stamp.commit == "unknown" || stamp.commit.bytes().all(|byte| byte.is_ascii_hexdigit()), "{stamp:?}");
}

#[test]
fn the_plan_of_a_failing_seed_is_kept() {
    let dir = scratch();
    let keep = dir.path().join("new/failures");
    let keep = keep.to_str().expect("the path is text");
    let mutant_args = ["--bug", "lose-writes"];
    expect_exit(
        1,
        &[&["fuzz", "--seeds", "1..300", "--failures", "1", "--jobs", "1", "--keep", keep], &mutant_args[..]]
            .concat(),
    );
    let mut kept: Vec<PathBuf> = std::fs::read_dir(keep)
        .expect("the directory was made")
        .map(|entry| entry.expect("the entry can be read").path())
        .collect();
    kept.sort();
    let [full, shrunk] = &kept[..] else { panic!("two plans were to be kept, not {kept:?}") };
    assert_eq!(*full, shrunk.with_extension("full.toml"));
    let name = shrunk.file_stem().and_then(|name| name.to_str()).expect("the name is text");
    let (seed, check) = name.split_once('-').expect("the name is SEED-CHECK");
    assert!(seed.parse::<u64>().is_ok(), "{name}");

    for file in [full, shrunk] {
        let again = expect_exit(1, &["replay", file.to_str().expect("the path is text")]);
        assert!(again.lines().last().is_some_and(|line| line.starts_with(&format!("FAIL {check} at"))), "{again}");
        assert!(!again.contains("The file records"), "{again}");
    }
}

#[test]
fn wrong_arguments_are_refused() {
    let cases: [(&[&str], &str); 16] = [
        (&["fuzz", "--seeds", "many..3"], "\"many\" is not an unsigned 64-bit integer"),
        (&["fuzz", "--seeds", "0..18446744073709551616"], "is not an unsigned 64-bit integer"),
        (&["fuzz", "--seeds", "12"], "has no `..`"),
        (&["fuzz", "--seeds", "3..3"], "is empty"),
        (&["fuzz", "--shard", "4/3"], "with I between 1 and N"),
        (&["fuzz", "--shard", "0/3"], "with I between 1 and N"),
        (&["fuzz", "--shard", "1"], "expected I/N"),
        (&["fuzz", "--jobs", "0"], "between 1 and 1024"),
        (&["fuzz", "--failures", "0"], "0"),
        (&["fuzz", "--budget", "soon"], "such as 60s"),
        (&["fuzz", "--min-judged", "serving=101"], "from 0 to 100"),
        (&["fuzz", "--min-runs", "servng=1"], "unknown invariant `servng`"),
        (&["fuzz", "--world", "flat"], "flat"),
        (&["fuzz", "--keep", "/dev/null/x"], "/dev/null/x"),
        (&["replay", "thirty-eight"], "neither a seed"),
        (&["determinism", "--seeds", "0..1", "--against", "no/such/program"], "no/such/program"),
    ];
    for (arguments, why) in cases {
        let message = expect_error(arguments);
        assert!(message.contains(why), "{arguments:?}: {message}");
    }
    assert!(expect_error(&["merge"]).contains("FILES"));
}

#[test]
fn exhausted_budget_is_not_a_failure() {
    let text = expect_exit(0, &["fuzz", "--seeds", "0..1000000", "--budget", "1s", "--jobs", "1"]);
    assert!(text.lines().next().is_some_and(|line| line.ends_with("0 failed; time limit reached")), "{text}");
}

/// Interrupts the seed runner and returns its exit code and last line.
fn run_and_interrupt(signal: Signal, more: &[&str]) -> (Option<i32>, Value) {
    let mut child = Command::new(BINARY)
        .args(["fuzz", "--json", "--seeds", "1..1000000", "--failures", "1000000", "--jobs", "1"])
        .args(more)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the command runs");
    let mut lines = BufReader::new(child.stdout.take().expect("the output is piped")).lines();
    // The command listens for signals before it prints the head.
    lines.next().expect("the head comes first").expect("the output is text");
    if !more.is_empty() {
        lines.next().expect("something fails").expect("the output is text");
    }
    let pid = Pid::from_child(&child);
    kill_process(pid, signal).expect("the command still runs");
    let last = lines.map(|line| line.expect("the output is text")).last().expect("a sum comes last");
    let code = child.wait().expect("the command ends").code();
    (code, serde_json::from_str(&last).expect("every line is JSON"))
}

#[test]
fn interrupted_seed_run_prints_its_totals() {
    for signal in [Signal::INT, Signal::TERM] {
        let (code, sum) = run_and_interrupt(signal, &[]);
        assert_eq!((code, &sum["kind"], &sum["ended"]), (Some(130), &"sum".into(), &"interrupted".into()));
    }
    let (code, sum) = run_and_interrupt(Signal::INT, &["--bug", "lose-writes"]);
    assert_eq!((code, &sum["ended"]), (Some(1), &"interrupted".into()));
    assert_ne!(sum["failed"], 0);
}

#[test]
fn a_seed_has_one_trace_however_it_is_run() {
    let text = expect_exit(0, &["determinism", "--seeds", "0..3"]);
    assert_eq!(text, "3 seeds produced identical traces alone, after other seeds and on 2 threads\n");
}

#[test]
fn the_first_step_that_differs_is_named() {
    let dir = scratch();
    let other = dir.path().join("other");
    std::fs::write(&other, format!("#!/bin/sh\nexec '{BINARY}' \"$@\" --bug lose-writes\n"))
        .expect("the disk has room");
    std::fs::set_permissions(&other, PermissionsExt::from_mode(0o755)).expect("the file is ours");
    let text =
        expect_exit(1, &["determinism", "--seeds", "1..3", "--against", other.to_str().expect("the path is text")]);
    assert!(text.starts_with("traces differ when run in two processes: seeds 1"), "{text}");
    assert!(text.contains(" differs:\n"), "{text}");
    let [one, other] = ["  - ", "  + "].map(|mark| text.lines().find_map(|line| line.strip_prefix(mark)));
    assert!(one.is_some() && other.is_some() && one != other, "{text}");
}
