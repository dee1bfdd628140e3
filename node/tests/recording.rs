//! Tests the recording, a file in which a node logs its replication events. Its size is bounded, only its owner can
//! read it, and write errors never affect the node.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::{RecordedEvent, RecordingLine};
use symbolon_core::request::Actor;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Observer;
use symbolon_server::storage::recording::Recording;

use crate::common::{TestNode, WriteGate, init_node_dir};

/// More lines than the queue to the disk can hold.
const OVERFLOW_LINES: usize = 20_000;

async fn recording_node(file: &str) -> TestNode {
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_RECORD__FILE", file)];
    let world = TestNode::spawn(init_node_dir(), &environment, WriteGate::default()).await;
    world.wait_until_ready().await;
    world
}

fn read_recording(path: &Path) -> Vec<RecordingLine> {
    let text: &'static str = std::fs::read_to_string(path).expect("it was written").leak();
    let lines = text.lines().filter(|line| !line.is_empty());
    lines.map(|line| serde_json::from_str(line).expect("a line")).collect()
}

#[tokio::test]
async fn recording_contains_the_lifecycle_but_no_secrets() {
    let world = recording_node("record").await;
    let path = world.dir.path().join("node/record");
    let cookie = world.login("alice", "alice123").await.expect(200).header("set-cookie").to_owned();
    world.login("hunter2", "hunter2").await.expect(401);
    let (id, secret) = world.create_client("client_secret_post").await;
    let form = format!("grant_type=client_credentials&client_id={id}&client_secret={secret}");
    let token = world.post_form("/token", None, &form).await.expect(200).json();
    let dir = world.stop().await;
    let mode = std::fs::metadata(&path).expect("it is there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let recorded = read_recording(&path);
    assert!(
        matches!(&recorded[0].what, RecordedEvent::Recording(head) if head.name == "node" && !head.goes_on),
        "{recorded:?}"
    );
    assert!(
        recorded.iter().any(|line| matches!(&line.what, RecordedEvent::Fact(Fact::Changed { .. }))),
        "{recorded:?}"
    );
    assert!(recorded.iter().any(|line| matches!(&line.what, RecordedEvent::Digest(_))), "{recorded:?}");
    assert_eq!(recorded.last().map(|line| &line.what), Some(&RecordedEvent::Stopped));
    let text = std::fs::read_to_string(&path).expect("text");
    let value = cookie.split(['=', ';']).nth(1).expect("a cookie has a value");
    for secret in ["alice", "hunter2", "127.0.0.1", value, &id, &secret, token["access_token"].as_str().expect("one")]
    {
        assert!(secret.len() > 4 && !text.contains(secret), "{secret} is in the recording");
    }
    drop(dir);
}

#[tokio::test]
async fn recording_rotates_between_two_bounded_files() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, former) = (dir.path().join("record"), dir.path().join("record.1"));
    let world = recording_node("").await;
    let recording = Recording::begin(path.clone(), 40_000, Arc::new(SystemClock::default()));
    recording.booted(&world.node.handle.view());
    for cells in 0..2000 {
        recording.noted(&Fact::Dropped { cells });
    }
    recording.end().await;
    let bytes = [&path, &former].map(|path| std::fs::metadata(path).expect("both are there").len());
    assert!(bytes.iter().sum::<u64>() <= 40_000 && bytes[1] > 19_000, "{bytes:?}");
    let (before, after) = (read_recording(&former), read_recording(&path));
    for recorded in [&before, &after] {
        assert!(matches!(&recorded[0].what, RecordedEvent::Recording(head) if head.goes_on), "{:?}", recorded[0]);
    }
    let dropped = before.iter().chain(&after).filter_map(|line| match line.what {
        RecordedEvent::Fact(Fact::Dropped { cells }) => Some(cells),
        _ => None,
    });
    let dropped: Vec<usize> = dropped.collect();
    assert_eq!(dropped, (2000 - dropped.len()..2000).collect::<Vec<_>>(), "none is missing before the last");
    world.stop().await;
}

#[tokio::test]
async fn changes_of_plain_collections_are_recorded_under_their_own_names() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("record");
    let recording = Recording::begin(path.clone(), 1_000_000, Arc::new(SystemClock::default()));
    let cases = [
        ("put", "scopes/payroll", "set_scope"),
        ("remove", "scopes/pay/roll", "remove_scope"),
        ("put", "exchange_rules/payroll", "set_exchange_rule"),
        ("remove", "trusted_issuers/payroll", "remove_trusted_issuer"),
        ("edit_group", "scopes/payroll", "edit_group"),
    ];
    for (request, subject, _) in cases {
        recording.noted(&Fact::Changed {
            actor: Actor::Operator,
            request,
            subject: subject.into(),
            request_id: None,
        });
    }
    recording.end().await;
    let recorded = read_recording(&path).into_iter().filter_map(|line| match line.what {
        RecordedEvent::Fact(Fact::Changed { request, .. }) => Some(request),
        _ => None,
    });
    assert_eq!(recorded.collect::<Vec<_>>(), cases.map(|(.., name)| name));
    assert!(!std::fs::read_to_string(&path).expect("text").contains("roll"));
}

#[tokio::test]
async fn unauthenticated_clients_cannot_fill_the_recording() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("record");
    let recording = Recording::begin(path.clone(), 1_000_000, Arc::new(SystemClock::default()));
    let reason = symbolon_core::fault::Reject::Malformed;
    for _ in 0..1000 {
        recording.noted(&Fact::Rejected { from: None, reason });
    }
    recording.noted(&Fact::Rejected { from: Some(NodeId([7; 16])), reason });
    recording.end().await;
    assert!((3..10).contains(&read_recording(&path).len()), "a line a second, one of the peer, and the last one");
}

#[tokio::test]
async fn node_keeps_serving_if_recording_fails() {
    let foreign = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(foreign.path(), "a letter\n").expect("it can be written");
    for file in [foreign.path().to_str().expect("text"), "missing/record"] {
        let world = recording_node(file).await;
        world.login("alice", "alice123").await.expect(200);
        world.stop().await;
    }
    assert_eq!(std::fs::read_to_string(foreign.path()).expect("text"), "a letter\n", "no other file is written to");
}

#[tokio::test]
async fn slow_disk_does_not_block_the_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&path).status().expect("coreutils has it").success());
    // Nothing writes to the pipe, so reading its first line blocks indefinitely.
    let recording = Recording::begin(path, 1_000_000, Arc::new(SystemClock::default()));
    let many = async {
        (0..OVERFLOW_LINES).for_each(|cells| recording.noted(&Fact::Dropped { cells }));
        recording.end().await;
    };
    tokio::time::timeout(Duration::from_secs(10), many).await.expect("in time");
}
