//! Three processes become one cluster by one command, and a mistake in the command is reported before it connects.

use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use symbolon_server::net::client::Client;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::common::output::test_output;
use crate::common::{ChildGuard, TEST_TIMEOUT, free_address, path_in, symbolon};

fn serve(dir: &str) -> ChildGuard {
    let config = format!("{dir}/symbolon.toml");
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["serve", "--config", &config]).stdout(Stdio::null()).stderr(test_output());
    ChildGuard(command.spawn().expect("the binary runs"))
}

fn bootstrap(arguments: &[&str], password: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["cluster", "bootstrap"]).args(arguments);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the binary runs");
    // A command that refuses its arguments reads no password.
    child.stdin.take().expect("it is piped").write_all(format!("{password}\n").as_bytes()).ok();
    child.wait_with_output().expect("it ends")
}

#[allow(clippy::disallowed_methods, reason = "real processes are waited for in real time")]
fn wait_until_it_listens(address: SocketAddr) {
    let begin = Instant::now();
    while std::net::TcpStream::connect(address).is_err() {
        assert!(begin.elapsed() < TEST_TIMEOUT, "nobody listens on {address}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Nodes n1, n2 and so on that run and do not know each other yet.
struct UnjoinedNodes {
    dir: TempDir,
    password: String,
    origins: Vec<String>,
    processes: Vec<ChildGuard>,
}

impl UnjoinedNodes {
    fn start(count: usize) -> UnjoinedNodes {
        let dir = tempfile::tempdir().expect("a directory");
        let first = path_in(dir.path(), "n1");
        let mut strangers =
            UnjoinedNodes { dir, password: String::new(), origins: Vec::new(), processes: Vec::new() };
        for number in 1..=count {
            let (name, address) = (format!("n{number}"), free_address());
            let (home, listen) = (path_in(strangers.dir.path(), &name), address.to_string());
            let mut arguments = vec!["init", &home, "--name", &name, "--listen", &listen];
            if number > 1 {
                arguments.extend(["--like", &first]);
            }
            let made = symbolon(&arguments);
            assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
            if number == 1 {
                let output_text = String::from_utf8_lossy(&made.stdout).into_owned();
                let after = output_text.split("has the password ").nth(1).expect("a password is shown");
                strangers.password = after.split_whitespace().next().expect("a word").to_owned();
            }
            strangers.processes.push(serve(&home));
            wait_until_it_listens(address);
            strangers.origins.push(format!("https://{address}"));
        }
        strangers
    }

    fn ca(&self) -> String {
        path_in(self.dir.path(), "n1/tls/ca.pem")
    }

    /// Runs the bootstrap command on the nodes with these indices. Returns the exit code, stdout and stderr.
    fn bootstrap(&self, indexes: &[usize], password: &str) -> (Option<i32>, String, String) {
        let ca = self.ca();
        let nodes: Vec<&str> = indexes.iter().map(|&index| self.origins[index].as_str()).collect();
        let done = bootstrap(&[&["--ca", &ca], nodes.as_slice()].concat(), password);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (done.status.code(), text(&done.stdout), text(&done.stderr))
    }

    /// How many peers a node has pinned.
    async fn pinned_peer_count(&self, index: usize) -> Value {
        let client = Client::new(Some(Path::new(&self.ca()))).expect("the CA of init");
        let stats = client.send_request(&self.origins[index], ("GET", "/api/gossip/stats"), None, None).await;
        stats.expect("it answers").body["peers"]["configured"].clone()
    }
}

#[test]
fn one_command_makes_three_nodes_one_cluster() {
    let strangers = UnjoinedNodes::start(3);
    let (code, _, error) = strangers.bootstrap(&[0, 1, 2], "wrong");
    assert_eq!(code, Some(1));
    assert!(error.contains("incorrect username or password"), "{error}");

    for attempt in ["first", "second"] {
        let (code, output_text, error) = strangers.bootstrap(&[0, 1, 2], &strangers.password);
        assert_eq!(code, Some(0), "{attempt}: {output_text}{error}");
        assert!(output_text.contains("all 3 nodes converged"), "{output_text}");
    }
}

#[tokio::test]
async fn members_that_the_command_does_not_name_are_pinned_too() {
    let mut strangers = UnjoinedNodes::start(4);
    let (code, output_text, error) = strangers.bootstrap(&[0, 1], &strangers.password);
    assert_eq!(code, Some(0), "{output_text}{error}");
    let (code, output_text, error) = strangers.bootstrap(&[0, 2], &strangers.password);
    assert_eq!(code, Some(0), "{output_text}{error}");
    assert!(output_text.contains("all 3 nodes converged"), "{output_text}");
    for index in 0..3 {
        assert_eq!(strangers.pinned_peer_count(index).await, 2, "n{}", index + 1);
    }

    drop(strangers.processes.remove(1));
    let (code, output_text, error) = strangers.bootstrap(&[0, 3], &strangers.password);
    assert_eq!(code, Some(1), "{output_text}{error}");
    assert!(error.contains("n2") && error.contains(&strangers.origins[1]), "it names who is missing: {error}");
    assert_eq!(strangers.pinned_peer_count(2).await, 3, "all others are pinned");
    assert_eq!(strangers.pinned_peer_count(3).await, 3, "all others are pinned, also the one that is down");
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
