//! Calibrates convergence time: it must follow a known delay, in both simulated modes and in every report.

use std::process::Command;

use serde_json::Value;
use symbolon_sim::generators::generate;
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::Plan;
use symbolon_sim::runner::{ConvergenceOutcome, Verdict};

const REVOKE: &str = r#"{ at = "3100ms", on = "n1", do = { revoke = "t" } }"#;
const DEFINE_SCOPE: &str = r#"{ at = "3100ms", on = "n1", do = { define-scope = "s" } }"#;
/// Delays the push of a change until 3.4 s, without losing it.
const CLOG: &str = r#"{ at = "3s", on = "n1", do = { clog = "n2", for = "400ms" } }"#;

/// Two nodes that are idle from 3 s on, and whose commits take exactly this long.
fn scenario(commit_ms: u64, steps: &[&str]) -> String {
    format!(
        r#"story = "Calibrates convergence time."
        nodes = 2
        until = "7s"
        gossip = {{ heartbeat = "2s", interval = "500ms" }}
        faults = {{ latency = {{ min = "1ms", max = "1ms" }}, commit = {{ min = "{commit_ms}ms", max = "{commit_ms}ms" }} }}
        step = [
            {{ at = "2s", on = "n1", do = {{ create-client = "shop", auth = "client_secret_post" }} }},
            {{ at = "2800ms", on = "n1", do = {{ token = "t", client = "shop" }} }},
            {}
        ]"#,
        steps.join(",\n")
    )
}

fn run_in_both_modes(text: &str) -> [Verdict; 2] {
    let plan = Plan::parse("calibration", text).expect("the plan is valid");
    let verdicts = [core_mode::run(&plan), turmoil_mode::run(&plan).verdict];
    verdicts.iter().for_each(|verdict| assert_eq!(verdict.failure, None));
    verdicts
}

fn output(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_symbolon-sim")).args(arguments).output().expect("the binary runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("the output is UTF-8")
}

#[test]
fn convergence_time_follows_the_commit_time_of_the_receiver() {
    for change in [REVOKE, DEFINE_SCOPE] {
        for commit_ms in [7, 130] {
            for verdict in run_in_both_modes(&scenario(commit_ms, &[CLOG, change])) {
                let [fault] = &verdict.convergence[..] else { panic!("{:?}", verdict.convergence) };

                assert_eq!((fault.ended_ms, fault.outcome), (3_400, ConvergenceOutcome::Converged));
                assert!((commit_ms..commit_ms + 30).contains(&fault.elapsed_ms), "{commit_ms}, {change}: {fault:?}");
                assert!(!fault.overlapped);
                assert_eq!(verdict.converged_ms, Some(fault.elapsed_ms));
            }
        }
    }
}

#[test]
fn nothing_differs_if_the_only_change_follows_the_fault() {
    for verdict in run_in_both_modes(&scenario(7, &[CLOG, &REVOKE.replace("3100ms", "3404ms")])) {
        assert_eq!(verdict.convergence[0].outcome, ConvergenceOutcome::NothingDiffered);
        assert_eq!(verdict.converged_ms, Some(0));
    }
}

#[test]
fn each_fault_has_its_own_time_and_the_summary_separates_overlapped_ones() {
    let kill = r#"{ at = "3s", on = "n2", do = { kill = true, for = "1s" } }"#;
    let partition = r#"{ at = "3s", do = { partition = [["n1"], ["n2"]], for = "3s" } }"#;
    for verdict in run_in_both_modes(&scenario(7, &[kill, partition, REVOKE])) {
        let [start, heal] = &verdict.convergence[..] else { panic!("{:?}", verdict.convergence) };

        assert!(start.overlapped && start.elapsed_ms >= 2_000, "{start:?}");
        assert!(!heal.overlapped && heal.ended_ms == 6_000, "{heal:?}");
        assert_eq!(verdict.converged_ms, Some(heal.elapsed_ms));
    }

    let report = super::command::simulate(&scenario(7, &[kill, partition, REVOKE]), &["replay"]).stdout;
    let verdict = report.lines().last().unwrap();
    assert!(verdict.contains("after a fault: ") && verdict.contains("; during another fault: "), "{verdict}");
}

#[test]
fn losing_the_only_stale_node_does_not_count_as_convergence() {
    let kill = r#"{ at = "3440ms", on = "n2", do = { kill = true } }"#;
    for verdict in run_in_both_modes(&scenario(130, &[CLOG, REVOKE, kill])) {
        assert_eq!(verdict.convergence[0].outcome, ConvergenceOutcome::Interrupted);

        // Only the node's return may have a time, and it has none if nothing differs by then.
        assert_eq!(verdict.converged_ms, Some(verdict.convergence[1].elapsed_ms));
    }
}

/// The final check compares states independently, so it exposes a measurement that waits for the wrong data.
#[test]
fn no_measurement_is_unfinished_after_a_generated_plan_has_converged() {
    let mut measured = 0;
    for seed in 0..20 {
        let verdict = core_mode::run(&generate(seed));
        for fault in verdict.convergence.iter().filter(|_| verdict.converged_ms.is_some()) {
            assert_ne!(fault.outcome, ConvergenceOutcome::Unfinished, "seed {seed}: {fault:?}");
            measured += 1;
        }
    }
    assert!(measured > 0);
}

#[test]
fn every_report_prints_the_measured_time() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("plan.toml");
    std::fs::write(&path, scenario(130, &[CLOG, REVOKE])).unwrap();
    let file = path.to_str().unwrap();

    // The released push travels for 1 ms, and its commit takes 130 ms.
    let report: Value = serde_json::from_str(&output(&["run", file, "--world", "core", "--json"])).unwrap();
    assert_eq!(report["simulated"]["converged_ms"], 131);
    assert_eq!(report["simulated"]["convergence"][0]["elapsed_ms"], 131);
    assert!(output(&["run", file, "--world", "core"]).contains(": 131 ms"));
    assert!(output(&["replay", file]).ends_with(": 131 ms\n"));
    assert!(output(&["timeline", file]).contains("the heal: 0.131 s"));
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn convergence_command_follows_the_injected_latency_and_outages() {
    let json = output(&["convergence", "--nodes", "2", "--changes", "5", "--runs", "1", "--json"]);
    let rows: Vec<Value> = serde_json::from_str(&json).unwrap();
    let figure = |what: &str, field: &str| rows.iter().find(|row| row["what"] == what).unwrap()[field].as_u64();

    // A push waits for 5 ms, travels for 1 to 10 ms, and is committed in 1 to 4 ms.
    for what in ["change", "revocation", "idle"] {
        assert!((7..=19).contains(&figure(what, "p50_ms").unwrap()), "{json}");
    }
    assert!(figure("change", "p99_ms").is_some());
    assert!(figure("lost_push", "p50_ms") > Some(100), "{json}");

    // The length of a partition must not be a part of its convergence time.
    for what in ["partition_2s", "partition_2m", "partition_1h"] {
        assert_eq!((figure(what, "samples"), figure(what, "p99_ms")), (Some(10), None));
        assert!((20..=3_000).contains(&figure(what, "max_ms").unwrap()), "{json}");
    }
}
