//! Tests playback of recordings from real nodes: outages, divergence, convergence and invalid files.

use crate::common;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::common::HEARTBEAT;
use symbolon_sim::modes::live::{Cluster, ClusterLayout};
use symbolon_sim::plan::action::Auth;
use symbolon_sim::plan::{GossipSettings, Span};

/// Exit code, standard output and standard error of `symbolon-sim recording`.
fn play_recording(arguments: &[&Path]) -> (Option<i32>, String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
    let output = command.arg("recording").args(arguments).output().expect("the command runs");
    let [report, said] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).expect("text"));
    (output.status.code(), report, said)
}

/// A line of the summary or the timeline that has all these words.
#[track_caller]
fn find_line<'a>(report: &'a str, words: &[&str]) -> &'a str {
    let has_all = |line: &&str| words.iter().all(|word| line.contains(word));
    report.lines().find(has_all).unwrap_or_else(|| panic!("no line with {words:?}:\n{report}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn playback_of_three_nodes_reports_outage_and_convergence() {
    let gossip = GossipSettings {
        interval: Some(Span(HEARTBEAT / 10)),
        heartbeat: Some(Span(HEARTBEAT)),
        ..GossipSettings::default()
    };
    let mut cluster =
        Cluster::create_files(&ClusterLayout { gossip, ..ClusterLayout::with_nodes(3) }).await.expect("files");
    let files: Vec<PathBuf> = ["n1", "n2", "n3"].map(|node| cluster.dir().join(format!("{node}.record"))).into();
    for node in ["n1", "n2", "n3"] {
        let config = cluster.dir().join(format!("{node}.toml"));
        let mut config = OpenOptions::new().append(true).open(config).expect("it was laid out");
        writeln!(config, "\n[record]\nfile = \"{node}.record\"").expect("there is room");
    }
    cluster.start().await.expect("they start");
    let admins = cluster.bootstrap().await.expect("they join");
    common::await_converged(&cluster, &admins).await;
    cluster.kill(2).await.expect("it runs");
    let [first, second, _] = cluster.nodes() else { panic!("three nodes") };
    let client =
        first.api.create_client(&admins[0], "meanwhile", Auth::ClientSecretBasic, "").await.expect("created");
    let lost = |file: &Path| fs::read_to_string(file).expect("it is written").contains("peer_lost");
    common::poll_until(Duration::from_secs(20), "both miss the third", async || lost(&files[0]) && lost(&files[1]))
        .await;
    cluster.restart(2).await.expect("it starts");
    common::await_converged(&cluster, &admins).await;
    let back = |file: &Path| fs::read_to_string(file).expect("it is written").contains("peer_back");
    common::poll_until(Duration::from_secs(20), "both hear it", async || back(&files[0]) && back(&files[1])).await;
    let token = second.api.request_client_token(&client, None).await.expect("a token");
    cluster.stop_all().await.expect("they end");

    let page = cluster.dir().join("page.html");
    let arguments: Vec<&Path> = files.iter().map(PathBuf::as_path).chain([Path::new("--html"), &page]).collect();
    let (code, report, said) = play_recording(&arguments);
    assert_eq!((code, said.as_str()), (Some(0), ""), "{report}");
    let (timeline, short) = report.split_once("Summary").expect("a story");
    let (_, killed) = short.split_once("n3: recording ends unexpectedly").expect("it was killed");
    let (_, started) = killed.split_once("n3: up").expect("it was started again");
    assert!(started.contains("n3: down"), "it was stopped: {short}");
    assert!(!short.contains("partition"), "the crash explains the failed rounds: {short}");
    let parted = find_line(short, &["n1 n2 | n3  diverged; converged at "]);
    let (_, moment) = parted.split_once("converged at ").expect("it says when");
    let moment = moment.split(',').next().expect("a time");
    let agreed = find_line(timeline, &[moment, "n3", "merge"]);
    let letters: Vec<&str> = agreed.split_whitespace().rev().take(3).collect();
    assert!(letters.iter().all(|letter| *letter == letters[0]), "{agreed}");
    find_line(timeline, &["n1", "n3 is unreachable"]);
    find_line(timeline, &["key k1 of n2 is active"]);

    let page = fs::read_to_string(page).expect("it was drawn");
    assert!(page.contains("diverged; converged at"));
    for text in files.iter().map(|file| fs::read_to_string(file).expect("text")).chain([report, page]) {
        let cookies = admins.iter().filter_map(|admin| admin.value());
        for secret in cookies.chain([&*client.id, &*token, "alice"]) {
            assert!(!text.contains(secret), "{secret} was recorded");
        }
    }
}

/// A recording of a node that is named after the last digit of its id.
fn write_recording(dir: &Path, node: u8, lines: &[(u64, &str)]) -> PathBuf {
    let path = dir.join(format!("n{node}"));
    let head =
        format!(r#""recording":{{"version":1,"node":"{node:032}","name":"n{node}","digest":"a","goes_on":false}}"#);
    let lines = [(lines[0].0, &*head)].into_iter().chain(lines.iter().copied());
    let text: String = lines.map(|(at_ms, what)| format!("{{\"at_ms\":{at_ms},{what}}}\n")).collect();
    fs::write(&path, text).expect("there is room");
    path
}

#[test]
fn lines_are_in_order_although_clocks_differ() {
    const NOON: u64 = 43_200_000;
    const HOUR: u64 = 3_600_000;
    let dir = tempfile::tempdir().expect("a directory");
    let changed = r#""fact":{"changed":{"request":"set_scope"}}"#;
    let merged = format!(r#""fact":{{"merged":{{"from":"{:032}","cells":1,"full":false}}}}"#, 1);
    let clocks = format!(r#""clocks":{{"{:032}":-{HOUR}}}"#, 1);
    let first = write_recording(
        dir.path(),
        1,
        &[(NOON, r#""digest":"a""#), (NOON + 5000, r#""digest":"b""#), (NOON + 5000, changed)],
    );
    let second = write_recording(
        dir.path(),
        2,
        &[(NOON + HOUR + 7, &clocks), (NOON + HOUR + 8000, r#""digest":"b""#), (NOON + HOUR + 8000, &merged)],
    );
    let (code, report, _) = play_recording(&[&first, &second]);
    assert_eq!(code, Some(0));
    find_line(&report, &["clock of n2: +3600000 to +3600000 ms relative to n1"]);
    find_line(&report, &["n2", "clock is 60 min ahead"]);
    let places =
        ["12:00:05.000  n1    set scope", "12:00:08.000  n2    merge 1 change from n1"].map(|text| report.find(text));
    assert!(places.iter().all(Option::is_some) && places.is_sorted(), "{report}");
    find_line(&report, &["12:00:05.000  n1 | n2  diverged; converged at 12:00:08.000, after 3.0 s"]);
    let (_, report, _) = play_recording(&[&first, &second, Path::new("--last"), Path::new("2s")]);
    assert!(
        !report.contains("set scope") && !report.contains("not recorded") && report.contains("merge 1"),
        "{report}"
    );
}

#[test]
fn invalid_recording_is_rejected_with_a_reason() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = write_recording(dir.path(), 1, &[(5, r#""digest":"b""#), (6, r#""fact":{"sneezed":{}}"#)]);
    let text = fs::read_to_string(&path).expect("text");
    fs::write(&path, format!("{text}{{\"at_ms\":7,\"dig")).expect("there is room");
    let (code, report, said) = play_recording(&[&path]);
    assert_eq!(code, Some(0), "what can be read is told: {report}");
    assert!(
        said.contains(":3: skipped a line that is not valid")
            && said.contains(":4: skipped a line that is truncated")
    );
    let far = format!(r#""clocks":{{"{:032}":{}}}"#, 1, i64::MIN);
    let [first, second] =
        [1, 2].map(|node| write_recording(dir.path(), node, &[(0, &far), (u64::MAX, &far), (7, &far)]));
    assert_eq!(play_recording(&[&first, &second]).0, Some(0), "nonsense is told as it stands");
    for (text, why) in [
        (text.replace("\"version\":1", "\"version\":9"), "format 9; this version reads format 1"),
        ("a letter\n".into(), "not a node recording"),
        (String::new(), "not a node recording"),
    ] {
        fs::write(&path, text).expect("there is room");
        let (code, _, said) = play_recording(&[&path]);
        assert!(code == Some(2) && said.contains(why) && said.contains("n1: "), "{said}");
    }
    let (code, _, said) = play_recording(&[&dir.path().join("missing")]);
    assert!(code == Some(2) && said.contains("missing: No such file"), "{said}");
}
