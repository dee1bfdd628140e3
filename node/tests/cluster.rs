//! Three processes become one cluster by one command, and a mistake in the command is reported before it connects.

use std::process::Output;

use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::common::path_in;
use crate::common::process::{run_with_input, stderr_text, stdout_text};
use crate::common::trio::TestCluster;

fn bootstrap(arguments: &[&str], password: &str) -> Output {
    run_with_input(&[&["node", "bootstrap"], arguments].concat(), &format!("{password}\n"))
}

/// Running nodes that do not know each other yet, and the administrator's password.
fn start_unjoined(count: usize) -> (TestCluster, String) {
    let mut cluster = TestCluster::empty();
    let like = path_in(cluster.dir.path(), "n1");
    cluster.add_node(&[]).serve();
    for _ in 1..count {
        cluster.add_node(&["--like", &like]).serve();
    }
    let after = cluster.nodes[0].init_output.split("has the password ").nth(1).expect("a password is shown");
    let password = after.split_whitespace().next().expect("a word").to_owned();
    (cluster, password)
}

/// Runs the bootstrap command on the nodes with these indices. Returns the exit code, stdout and stderr.
fn bootstrap_nodes(cluster: &TestCluster, indexes: &[usize], password: &str) -> (Option<i32>, String, String) {
    let (ca, origins) = (cluster.nodes[0].ca(), Vec::from_iter(indexes.iter().map(|&index| cluster.origin(index))));
    let mut arguments = vec!["--ca", &ca];
    arguments.extend(origins.iter().map(String::as_str));
    let done = bootstrap(&arguments, password);
    (done.status.code(), stdout_text(&done), stderr_text(&done))
}

/// How many peers a node has pinned.
fn pinned_peer_count(cluster: &TestCluster, index: usize) -> Value {
    cluster.nodes[index].request(("GET", "/api/gossip/stats"), None, None).body["peers"]["configured"].clone()
}

#[test]
fn one_command_makes_three_nodes_one_cluster() {
    let (strangers, password) = start_unjoined(3);
    let (code, _, error) = bootstrap_nodes(&strangers, &[0, 1, 2], "wrong");
    assert_eq!(code, Some(1));
    assert!(error.contains("incorrect username or password"), "{error}");

    for attempt in ["first", "second"] {
        let (code, output_text, error) = bootstrap_nodes(&strangers, &[0, 1, 2], &password);
        assert_eq!(code, Some(0), "{attempt}: {output_text}{error}");
        assert!(output_text.contains("all 3 nodes converged"), "{output_text}");
    }
}

#[test]
fn members_that_the_command_does_not_name_are_pinned_too() {
    let (mut strangers, password) = start_unjoined(4);
    let (code, output_text, error) = bootstrap_nodes(&strangers, &[0, 1], &password);
    assert_eq!(code, Some(0), "{output_text}{error}");
    let (code, output_text, error) = bootstrap_nodes(&strangers, &[0, 2], &password);
    assert_eq!(code, Some(0), "{output_text}{error}");
    assert!(output_text.contains("all 3 nodes converged"), "{output_text}");
    for index in 0..3 {
        assert_eq!(pinned_peer_count(&strangers, index), 2, "n{}", index + 1);
    }

    strangers.stop(1);
    let (code, output_text, error) = bootstrap_nodes(&strangers, &[0, 3], &password);
    assert_eq!(code, Some(1), "{output_text}{error}");
    assert!(error.contains("n2") && error.contains(&strangers.origin(1)), "it names who is missing: {error}");
    assert_eq!(pinned_peer_count(&strangers, 2), 3, "all others are pinned");
    assert_eq!(pinned_peer_count(&strangers, 3), 3, "all others are pinned, also the one that is down");
}

#[test]
fn a_remote_node_is_not_dialled_without_its_ca() {
    let refused = bootstrap(&["https://192.0.2.1:8443", "https://192.0.2.2:8443"], "any");
    assert_eq!(refused.status.code(), Some(1));
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(error.contains("is a remote host: specify its CA certificate with --ca"), "{error}");
    let lonely = bootstrap(&["https://127.0.0.1:1"], "any");
    assert_eq!(lonely.status.code(), Some(2), "one node is no cluster");
}

#[tokio::test]
async fn a_node_that_has_just_started_is_waited_for() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let origin = format!("http://{}", listener.local_addr().expect("it has one"));
    let answers = [
        ("404 Not Found", r#"{"registered":false}"#),
        ("503 Service Unavailable", "{}"),
        ("400 Bad Request", r#"{"message":"it was asked again"}"#),
    ];
    tokio::spawn(async move {
        for (status, body) in answers {
            let (mut caller, _) = listener.accept().await.expect("a caller");
            assert!(caller.read(&mut [0; 4096]).await.expect("a request") > 0);
            let answer = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            caller.write_all(answer.as_bytes()).await.expect("it listens");
        }
    });
    let asked = tokio::task::spawn_blocking(move || bootstrap(&[&origin, &origin], "any"));
    let error = String::from_utf8_lossy(&asked.await.expect("it ends").stderr).into_owned();
    assert!(error.contains("it was asked again"), "{error}");
}
