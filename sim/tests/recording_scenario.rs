//! Converts generated recordings into scenarios, and compares their steps with the faults that were generated.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use symbolon_sim::history::HistoryEvent;
use symbolon_sim::history::recorded::{Incident, Recording, Scenario, Window};
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::{KeyedRng, Plan, Step, StepAction};

use crate::recording_live::outages;

/// 2026-03-01 12:00:00 UTC, the start of every generated recording.
const NOON_MS: i64 = 1_772_366_400_000;
const HOUR_MS: i64 = 3_600_000;
/// The time at which the recorded period begins in a scenario without a setup.
const START_MS: u64 = 5000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum FaultKind {
    Crash,
    Stop,
    Pause,
    LoseDisk,
    FailDisk,
    Restore,
    Isolate,
    /// Messages from the node to n1 are lost.
    CutToFirst,
    Clock(i64),
}

/// A cause, its node, and its start and end in seconds.
type Fault = (FaultKind, usize, i64, i64);

/// Generates the lines of three nodes, one second at a time.
#[derive(Clone, Copy)]
struct RecordingGenerator<'a> {
    faults: &'a [Fault],
    /// The second, node and name of each change.
    changes: &'a [(i64, usize, &'a str)],
    end_s: i64,
    /// Writes the format of release 12eaf8d, which has no monotonic times.
    is_old: bool,
}

fn id(node: usize) -> String {
    format!("c0ffee{node:026}")
}

impl RecordingGenerator<'_> {
    fn active_fault(&self, node: usize, now_s: i64) -> Option<FaultKind> {
        let is_active = |(_, at, from_s, to_s): &&Fault| *at == node && (*from_s..*to_s).contains(&now_s);
        self.faults.iter().find(is_active).map(|fault| fault.0)
    }

    fn is_running(&self, node: usize, now_s: i64) -> bool {
        matches!(
            self.active_fault(node, now_s),
            None | Some(FaultKind::Isolate | FaultKind::CutToFirst | FaultKind::Clock(_))
        )
    }

    fn can_deliver(&self, from: usize, to: usize, now_s: i64) -> bool {
        let is_connected =
            |node| self.is_running(node, now_s) && self.active_fault(node, now_s) != Some(FaultKind::Isolate);
        is_connected(from)
            && is_connected(to)
            && (self.active_fault(from, now_s), to) != (Some(FaultKind::CutToFirst), 0)
    }

    fn offset_ms(&self, node: usize, now_s: i64) -> i64 {
        if let Some(FaultKind::Clock(offset_ms)) = self.active_fault(node, now_s) { offset_ms } else { 0 }
    }

    /// The lines that a node writes when it starts after this cause.
    fn startup_lines(&self, node: usize, cause: Option<FaultKind>, now_s: i64) -> Vec<Value> {
        let (digest, cells) = if cause == Some(FaultKind::LoseDisk) { ("empty", 0) } else { ("full", 9) };
        let head =
            json!({ "version": 1, "node": id(node), "name": "vault.corp", "digest": digest, "goes_on": false });
        let booted = json!({ "fact": { "booted": { "incarnation": now_s, "cells": cells } } });
        let restored = json!({ "fact": { "put_back": { "made": NOON_MS + 2000, "is_alone": false } } });
        let lines = [json!({ "recording": head }), booted, json!({ "digest": "full" })];
        lines.into_iter().chain((cause == Some(FaultKind::Restore)).then_some(restored)).collect()
    }

    /// The lines about a peer. `failures` counts the failed rounds since the last successful one.
    fn gossip_lines(&self, (node, peer): (usize, usize), now_s: i64, failures: &mut u32) -> Vec<Value> {
        let about = json!({ "peer": id(peer), "name": "vault.corp", "reason": null, "silent_ms": 1, "away_ms": 1 });
        let hears = self.can_deliver(peer, node, now_s);
        if hears && self.can_deliver(node, peer, now_s) {
            let was_lost = std::mem::take(failures) >= 3;
            return was_lost.then(|| json!({ "fact": { "peer_back": about } })).into_iter().collect();
        }
        *failures += u32::from(now_s % 5 == 0);
        let failed = json!({ "fact": { "round_failed": { "with": id(peer), "reason": null } } });
        let lost = (*failures == 3 && !hears).then(|| json!({ "fact": { "peer_lost": about } }));
        [failed].into_iter().chain(lost).filter(|_| now_s % 5 == 0).collect()
    }

    fn text(&self, node: usize) -> String {
        let (mut text, mut clocks, mut failures) = (String::new(), json!({}), [0; 3]);
        let (mut started_s, mut ran_s, mut beat_s) = (0, -1, 0);
        for now_s in 0..=self.end_s {
            let (cause, before) = (self.active_fault(node, now_s), self.active_fault(node, now_s - 1));
            let (mut lines, mut paused_ms) = (Vec::new(), None);
            match cause.filter(|_| before != cause) {
                Some(FaultKind::Stop) => lines.push(json!({ "stopped": null })),
                Some(FaultKind::FailDisk) => {
                    lines.push(json!({ "fact": { "store_failed": { "reason": "vault.corp" } } }))
                }
                _ => {}
            }
            if self.is_running(node, now_s) {
                if before == Some(FaultKind::Pause) {
                    paused_ms = Some((now_s - ran_s) * 1000);
                } else if now_s == 0 || ran_s < now_s - 1 {
                    (started_s, beat_s, clocks, failures) = (now_s, now_s + 10, json!({}), [0; 3]);
                    lines = self.startup_lines(node, before, now_s);
                }
                for peer in (0..3).filter(|peer| *peer != node) {
                    lines.extend(self.gossip_lines((node, peer), now_s, &mut failures[peer]));
                    if self.can_deliver(peer, node, now_s) {
                        // Load delays some frames, and a pause delays those that waited for the node.
                        let delay_ms = paused_ms.unwrap_or([1, 187, 2, 640, 3, 0, 150][(now_s % 7) as usize]);
                        clocks[id(peer)] =
                            json!(self.offset_ms(peer, now_s) - self.offset_ms(node, now_s) - delay_ms);
                    }
                }
                if now_s >= beat_s {
                    beat_s = now_s + 10;
                    lines.push(json!({ "clocks": clocks }));
                } else if !self.is_old && before != cause {
                    lines.push(json!({ "clocks": {} }));
                }
                let changes = self.changes.iter().filter(|(at_s, at, _)| (*at_s, *at) == (now_s, node));
                lines.extend(changes.map(|(.., request)| json!({ "fact": { "changed": { "request": request } } })));
                ran_s = now_s;
            }
            for mut line in lines {
                line["at_ms"] = json!(NOON_MS + now_s * 1000 + self.offset_ms(node, now_s));
                if !self.is_old {
                    (line["monotonic_ms"], line["paused_ms"]) =
                        (json!((now_s - started_s) * 1000), json!(paused_ms.take()));
                }
                text += &format!("{line}\n");
            }
        }
        text
    }

    fn write(&self, dir: &Path) -> Vec<PathBuf> {
        let write = |node| {
            let path = dir.join(format!("{node}.record"));
            fs::write(&path, self.text(node)).expect("the directory is writable");
            path
        };
        (0..3).map(write).collect()
    }
}

const NO_FAULTS: RecordingGenerator<'static> =
    RecordingGenerator { faults: &[], changes: &[], end_s: 120, is_old: false };

fn convert(files: &[PathBuf], window: Window) -> (Plan, Scenario) {
    let recordings = Recording::read_all(files).expect("the files are recordings");
    let scenario = Incident::from_recordings(&recordings).to_scenario(window, None);
    assert!(!scenario.text.contains("vault") && !scenario.text.contains("c0ffee"), "{}", scenario.text);
    assert!(scenario.notes.iter().all(|note| scenario.text.contains(note)));
    (
        Plan::parse("incident.toml", &scenario.text).unwrap_or_else(|error| panic!("{error}\n{}", scenario.text)),
        scenario,
    )
}

fn converted(cluster: RecordingGenerator<'_>) -> (Plan, Scenario) {
    let dir = tempfile::tempdir().expect("a directory");
    convert(&cluster.write(dir.path()), Window::default())
}

/// Each step as `SECOND NODES TITLE`, with the time since the start of the recorded period.
fn steps(plan: &Plan) -> Vec<String> {
    let second = |step: &Step| step.at.expect("every step has a time").ms().saturating_sub(START_MS - 1) / 1000;
    plan.steps().map(|step| format!("{} {} {}", second(step), step.on.label(), step.verb.title())).collect()
}

#[track_caller]
fn assert_passes_in_core_mode(plan: &Plan) {
    assert_eq!(core_mode::run(plan).failure.map(|failure| failure.what), None, "{}", plan.to_toml());
}

#[test]
fn each_fault_becomes_its_step_in_both_formats() {
    let cases: &[(Fault, &[&str])] = &[
        ((FaultKind::Crash, 2, 21, 60), &["20 n3 kill for 40s"]),
        ((FaultKind::Crash, 2, 21, 999), &["20 n3 kill"]),
        ((FaultKind::Stop, 0, 25, 28), &["25 n1 stop for 3s"]),
        ((FaultKind::Stop, 0, 25, 999), &["25 n1 stop"]),
        ((FaultKind::Pause, 1, 21, 50), &["20 n2 pause for 30s"]),
        ((FaultKind::Pause, 0, 21, 50), &["20 n1 pause for 30s"]),
        ((FaultKind::LoseDisk, 1, 21, 30), &["20 n2 lose the disk for 10s"]),
        ((FaultKind::FailDisk, 1, 90, 999), &["90 n2 fail disk writes for 30s", "90 n2 define scope unwritten-1"]),
        ((FaultKind::FailDisk, 1, 24, 26), &["24 n2 fail disk writes for 2s", "24 n2 define scope unwritten-1"]),
        (
            (FaultKind::Restore, 1, 21, 30),
            &["2 n2 back up the disk as backup-1", "20 n2 restore the backup backup-1 for 10s"],
        ),
        ((FaultKind::Isolate, 2, 20, 60), &["14 all partition n1 n2 | n3 for 46s"]),
        ((FaultKind::Isolate, 2, 20, 999), &["14 all partition n1 n2 | n3"]),
        ((FaultKind::CutToFirst, 2, 20, 60), &["14 n3 cut the link to n1 for 46s"]),
    ];
    for (fault, expected) in cases {
        for is_old in [false, true] {
            let (plan, _) = converted(RecordingGenerator { faults: &[*fault], is_old, ..NO_FAULTS });
            assert_eq!(steps(&plan), *expected, "{fault:?}, old format: {is_old}");
            if !is_old {
                assert_passes_in_core_mode(&plan);
            }
        }
    }
}

#[test]
fn clock_steps_are_attributed_to_the_right_node_and_delays_are_not_offsets() {
    for is_old in [false, true] {
        let (plan, _) = converted(RecordingGenerator { is_old, ..NO_FAULTS });
        assert!(plan.acts.is_empty() && plan.clocks.is_empty());
        for (node, by_ms) in [(0, HOUR_MS), (0, -HOUR_MS), (2, HOUR_MS), (2, -HOUR_MS), (1, 5000), (1, -5000)] {
            let faults = &[(FaultKind::Clock(by_ms), node, 40, 100)];
            let (plan, scenario) = converted(RecordingGenerator { faults, is_old, end_s: 160, ..NO_FAULTS });
            assert_eq!(plan.acts.len(), 2, "{}", scenario.text);
            for (step, (at_ms, by_ms)) in plan.steps().zip([(40_000, by_ms), (100_000, 0)]) {
                let StepAction::StepClock(clock) = &step.verb else { panic!("{}", scenario.text) };
                let late_ms = step.at.expect("a time").ms().abs_diff(START_MS + at_ms);
                let is_right =
                    step.on.label() == plan.nodes[node] && (clock.by.0 - by_ms).abs() < 200 && late_ms < 200;
                assert!(is_right, "{faults:?}, old format: {is_old}\n{}", scenario.text);
            }
        }
        let (plan, _) =
            converted(RecordingGenerator { faults: &[(FaultKind::Clock(-1500), 1, -1, 999)], is_old, ..NO_FAULTS });
        assert!(plan.acts.is_empty() && plan.clocks.len() == 1 && (plan.clocks["n2"].offset.0 + 1500).abs() < 10);
    }
    // A simulated restart ends a clock step, so the scenario repeats it.
    let faults = &[(FaultKind::Crash, 1, 21, 30), (FaultKind::Clock(HOUR_MS), 1, -1, 999)];
    let (plan, _) = converted(RecordingGenerator { faults, ..NO_FAULTS });
    assert_eq!(plan.steps().map(|step| step.verb.key()).collect::<Vec<_>>(), ["step-clock", "kill", "step-clock"]);
    assert_passes_in_core_mode(&plan);
}

#[test]
fn random_outages_are_the_same_in_the_recording_and_in_the_run() {
    for seed in 0..4 {
        let random = |index: i64, which: u64, limit: u64| KeyedRng::new(seed, index as u64).at(which).below(limit);
        let fault = |index: i64| {
            let cause = [FaultKind::Crash, FaultKind::Stop, FaultKind::Pause, FaultKind::LoseDisk]
                [random(index, 0, 4) as usize];
            let from_s = 15 + index * 50 + random(index, 1, 10) as i64;
            (cause, random(index, 2, 3) as usize, from_s, from_s + 13 + random(index, 3, 12) as i64)
        };
        let (faults, dir) = ([fault(0), fault(1)], tempfile::tempdir().expect("a directory"));
        let files = RecordingGenerator { faults: &faults, is_old: seed % 2 == 1, ..NO_FAULTS }.write(dir.path());
        let recordings = Recording::read_all(&files).expect("the files are recordings");
        let history = Incident::from_recordings(&recordings).history(Window::default());
        assert!(
            !history
                .entries
                .iter()
                .any(|entry| matches!(entry.kind, HistoryEvent::Cut { .. } | HistoryEvent::Clock { .. }))
        );
        let verdict = core_mode::run_with_history(&convert(&files, Window::default()).0);
        assert!(verdict.failure.is_none(), "seed {seed}");
        let (recorded, simulated) = (outages(&history), outages(&verdict.history.expect("the run has a history")));
        assert_eq!((recorded.len(), simulated.len()), (2, 2), "{faults:?}");
        for ((cause, node, from_s, to_s), (recorded, mut simulated)) in
            faults.into_iter().zip(recorded.into_iter().zip(simulated))
        {
            simulated.from_ms -= START_MS;
            assert_eq!(simulated, recorded, "{faults:?}");
            assert_eq!((recorded.node, recorded.is_pause), (node, cause == FaultKind::Pause), "{faults:?}");
            assert!((0..=10_000).contains(&(from_s * 1000 - recorded.from_ms as i64)), "{faults:?}: {recorded:?}");
            assert_eq!((recorded.from_ms + recorded.length_ms) as i64, to_s * 1000, "{faults:?}");
        }
    }
}

#[test]
fn every_convertible_change_succeeds_on_its_node_in_both_modes() {
    let requests = "create_client edit_client rotate_secret delete_client set_scope remove_scope put remove \
        set_exchange_rule remove_exchange_rule set_trusted_issuer remove_trusted_issuer add_user \
        edit_user set_disabled set_disabled delete_user set_denial set_denial login end_session \
        end_sessions make_link use_link set_up_authenticator take_back_access allow_app revoke \
        rotate_signing_key withdraw_signing_key set_wrapping_key end_everything";
    let mut changes: Vec<_> =
        (1..).zip(requests.split_whitespace()).map(|(at_s, name)| (at_s, at_s as usize % 3, name)).collect();
    let count = changes.len();
    changes.extend([(3, 0, "edit_group"), (4, 1, "edit_group"), (5, 1, "vault.corp")]);
    let (plan, scenario) = converted(RecordingGenerator { changes: &changes, end_s: count as i64 + 1, ..NO_FAULTS });
    assert_eq!(scenario.text.matches("\n# 2026-03-01 12:00:").count(), count);
    assert!(scenario.notes.iter().any(|note| note.contains("edit_group (2)")), "{:?}", scenario.notes);
    assert!(scenario.notes.iter().any(|note| note.contains("unknown (1)")), "{:?}", scenario.notes);
    let deletion =
        plan.steps().find(|step| matches!(step.verb, StepAction::DeleteClient(_))).expect("it is converted");
    let creation = plan.steps().find(|step| step.verb.title().contains("app-1")).expect("it is converted");
    assert_eq!(deletion.at.zip(creation.at).map(|(late, early)| late.ms() - early.ms()), Some(3000));
    assert_eq!([creation.on.label(), deletion.on.label()], ["n2", "n2"]);
    for verdict in [core_mode::run(&plan), turmoil_mode::run(&plan).verdict] {
        assert_eq!(verdict.failure.map(|failure| failure.what), None);
        for done in verdict.acts {
            assert_eq!(done.saw.as_deref(), Ok(""), "line {} of\n{}", plan.acts[done.act].line, scenario.text);
        }
    }
}

#[test]
fn a_partition_begins_after_the_last_merge_and_before_the_change_that_it_blocked() {
    let dir = tempfile::tempdir().expect("a directory");
    let changes = &[(16, 0, "set_scope"), (19, 0, "create_client")];
    let files =
        RecordingGenerator { faults: &[(FaultKind::Isolate, 2, 18, 60)], changes, ..NO_FAULTS }.write(dir.path());
    insert_event(&files[2], 16_010, &json!({ "merged": { "from": id(0), "cells": 1, "full": false } }));
    let (plan, _) = convert(&files, Window::default());
    let keys: Vec<&str> = plan.steps().map(|step| step.verb.key()).collect();
    assert_eq!(keys, ["define-scope", "partition", "create-client"]);
}

/// Inserts a fact into a recording of a process that started at second 0.
fn insert_event(file: &Path, at_ms: i64, fact: &Value) {
    let line = json!({ "at_ms": NOON_MS + at_ms, "monotonic_ms": at_ms, "fact": fact }).to_string();
    let text = fs::read_to_string(file).expect("text");
    let mut lines: Vec<&str> = text.lines().chain([&*line]).collect();
    lines.sort_by_key(|line| serde_json::from_str::<Value>(line).expect("JSON")["at_ms"].as_i64());
    fs::write(file, lines.join("\n")).expect("the directory is writable");
}

#[test]
fn a_node_that_starts_late_had_an_outage_unless_it_has_just_joined() {
    for (has_joined, recorded, expected) in [(false, 3, 1), (false, 2, 1), (true, 3, 0), (true, 2, 0)] {
        let dir = tempfile::tempdir().expect("a directory");
        let files = RecordingGenerator { faults: &[(FaultKind::Crash, 2, -1, 8)], ..NO_FAULTS }.write(dir.path());
        for file in files[..2].iter().filter(|_| has_joined) {
            // The fact follows the header, and precedes the first failed round.
            let joined = json!({ "at_ms": NOON_MS, "monotonic_ms": 0, "fact": { "joined": { "node": id(2) } } });
            let text = fs::read_to_string(file).expect("text").replacen('\n', &format!("\n{joined}\n"), 1);
            fs::write(file, text).expect("the directory is writable");
        }
        let (plan, scenario) = convert(&files[..recorded], Window::default());
        assert_eq!(plan.acts.len(), expected, "{}", scenario.text);
    }
}

#[test]
fn two_failed_rounds_are_no_partition_if_changes_crossed_in_both_directions_between_them() {
    for (receivers, expected) in [(&[][..], 2), (&[0], 1), (&[0, 1], 0)] {
        let dir = tempfile::tempdir().expect("a directory");
        let files = NO_FAULTS.write(dir.path());
        for at_ms in [21_000, 55_000] {
            insert_event(&files[0], at_ms, &json!({ "round_failed": { "with": id(1), "reason": null } }));
        }
        for &node in receivers {
            insert_event(
                &files[node],
                33_000,
                &json!({ "merged": { "from": id(1 - node), "cells": 1, "full": false } }),
            );
        }
        let (plan, scenario) = convert(&files, Window::default());
        assert_eq!(plan.acts.len(), expected, "{}", scenario.text);
    }
}

#[test]
fn missing_rotated_and_truncated_files_are_converted_with_notes() {
    let dir = tempfile::tempdir().expect("a directory");
    let files = RecordingGenerator { faults: &[(FaultKind::Crash, 2, 21, 60)], ..NO_FAULTS }.write(dir.path());
    let (plan, scenario) = convert(&files[..2], Window::default());
    assert_eq!(steps(&plan), ["19 all partition n1 n2 | n3 for 41s"]);
    assert!(scenario.notes[0].starts_with("n3 has no recording"));
    assert_eq!(convert(&files[2..], Window::default()).0.nodes.len(), 3);

    // The rotated file ends with the crash, and the shell's wildcard lists both files.
    let (text, rotated) = (fs::read_to_string(&files[2]).expect("text"), dir.path().join("2.record.1"));
    let restart = text[..text.rfind("\"recording\"").expect("a restart")].rfind('\n').expect("an earlier line") + 1;
    fs::write(&rotated, &text[..restart]).expect("the directory is writable");
    fs::write(&files[2], &text[restart..]).expect("the directory is writable");
    let all = [&files[..], &[rotated]].concat();
    assert_eq!(steps(&convert(&all, Window::default()).0), ["20 n3 kill for 40s"]);
    fs::write(&files[2], "").expect("the directory is writable");
    assert_eq!(steps(&convert(&all, Window::default()).0), ["20 n3 kill"]);
    assert!(Recording::read_all(&[files[0].clone(), files[0].clone()]).is_err());

    // A file that was copied too early shows no outage, because no peer missed its node.
    let files = NO_FAULTS.write(dir.path());
    let text = fs::read_to_string(&files[1]).expect("text");
    fs::write(&files[1], &text[..text.len() / 2]).expect("the directory is writable");
    let (plan, scenario) = convert(&files[..2], Window::default());
    assert!(plan.acts.is_empty() && scenario.notes.iter().any(|note| note.starts_with("n2 has no recording after")));
}

/// The recording of a node without peers, with the given seconds and lines after its header.
fn single_node(dir: &Path, lines: impl Iterator<Item = (i64, Value)>) -> PathBuf {
    let line = |(at_s, mut line): (i64, Value)| {
        (line["at_ms"], line["monotonic_ms"]) = (json!(NOON_MS + at_s * 1000), json!(at_s * 1000));
        format!("{line}\n")
    };
    let head = NO_FAULTS.startup_lines(0, None, 0).swap_remove(0);
    fs::write(dir.join("one"), [(0, head)].into_iter().chain(lines).map(line).collect::<String>()).expect("written");
    dir.join("one")
}

#[test]
fn a_long_recording_is_shortened_and_limited_with_notes() {
    let dir = tempfile::tempdir().expect("a directory");
    let change = json!({ "fact": { "changed": { "request": "set_scope" } } });
    let changes = (1..=600).map(|index| (index * 600, change.clone()));
    let file = [single_node(dir.path(), changes)];
    let (plan, scenario) = convert(&file, Window::default());
    assert_eq!((plan.nodes.len(), plan.acts.len(), scenario.notes.len()), (1, 500, 2));
    assert!(plan.until.ms() <= START_MS + HOUR_MS as u64);
    let (plan, _) = convert(&file, Window { last_ms: Some(900_000), ..Window::default() });
    assert_eq!(steps(&plan), ["120 n1 define scope scope", "240 n1 define scope scope"]);
    assert_passes_in_core_mode(&plan);

    // Idle time is taken from between the faults first.
    let head = NO_FAULTS.startup_lines(0, None, 0).swap_remove(0);
    let outage = |index: i64| [(index * 7200, json!({ "stopped": null })), (index * 7200 + 45, head.clone())];
    let (plan, _) = convert(&[single_node(dir.path(), (1..=40).flat_map(outage))], Window::default());
    assert_eq!(plan.steps().filter(|step| step.verb.title() == "stop for 45s").count(), 40);
    assert!(plan.until.ms() <= START_MS + HOUR_MS as u64);

    let restarts = (1..=510).map(|index| (index * 5, NO_FAULTS.startup_lines(0, None, 0).swap_remove(0)));
    let (plan, scenario) = convert(&[single_node(dir.path(), restarts)], Window::default());
    assert!(plan.acts.len() == 500 && scenario.notes[0].contains("(10)"), "{:?}", scenario.notes);
}

#[test]
fn the_command_writes_a_window_and_prints_commands_that_work() {
    let dir = tempfile::tempdir().expect("a directory");
    let faults = &[(FaultKind::Crash, 2, 21, 70), (FaultKind::Pause, 1, 91, 110)];
    RecordingGenerator { faults, changes: &[(65, 0, "edit_group")], ..NO_FAULTS }.write(dir.path());
    let run = |arguments: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        let output = command.current_dir(dir.path()).args(arguments.split(' ')).output().expect("the command runs");
        let [out, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("text"));
        (output.status.code(), out, errors)
    };
    let record = |options: &str| run(&format!("recording 0.record 1.record 2.record {options}"));
    let (code, out, errors) = record("--scenario out.toml --from 2026-03-01T12:01 --to 2026-03-01T13:01:20+01:00");
    assert!(code == Some(0) && errors.contains("edit_group (1)"), "{errors}");
    let text = fs::read_to_string(dir.path().join("out.toml")).expect("the file was written");
    assert_eq!(steps(&Plan::parse("out.toml", &text).expect("the scenario is valid")), ["0 n3 kill for 10s"]);
    let fuzz = out.lines().find_map(|line| line.strip_prefix("  symbolon-sim fuzz ")).expect("it is suggested");
    assert_eq!(run(&format!("fuzz {fuzz} --seeds 0..2")).0, Some(0));
    for options in ["--from 2027-01-01T00:00", "--to yesterday", "--max-idle 1m"] {
        assert_eq!(record(options).0, Some(2), "{options}");
    }
    // No output overwrites an input, which a shell wildcard after the option would do.
    for (command, input) in [
        ("recording --scenario 0.record 1.record 2.record", "0.record"),
        ("recording --html 0.record 1.record 2.record", "0.record"),
        ("replay out.toml --html ./out.toml", "out.toml"),
        ("history out.toml --out ./out.toml", "out.toml"),
    ] {
        let read = || fs::read(dir.path().join(input)).expect("the file exists");
        let (before, (code, _, errors)) = (read(), run(command));
        assert!(code == Some(2) && errors.contains(input) && read() == before, "{command}: {errors}");
    }
    let (_, out, _) = record("--last 20s");
    assert!(out.contains(": paused") && out.contains(": resumed") && !out.contains("partition"), "{out}");
}
