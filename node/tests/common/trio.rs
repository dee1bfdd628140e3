//! A cluster of three real nodes, each with its own process and database, and helpers for running commands against
//! them.

use std::io::Write;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use symbolon_server::net::client::{Client, NodeResponse};
use tempfile::TempDir;

use super::output::test_output;
use super::{ChildGuard, TEST_TIMEOUT, disable_rsa, free_address, init_node_dir, path_in, symbolon};

/// Three nodes that are one cluster.
pub struct TestCluster {
    pub dir: TempDir,
    pub nodes: [Option<ChildGuard>; 3],
}

/// Runs a command with this standard input.
pub fn run_with_input(arguments: &[&str], input: &str) -> Output {
    let mut command = Command::new("timeout");
    command.arg(TEST_TIMEOUT.as_secs().to_string()).arg(env!("CARGO_BIN_EXE_symbolon")).args(arguments);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("coreutils has timeout");
    child.stdin.take().expect("it is piped").write_all(input.as_bytes()).ok();
    child.wait_with_output().expect("it ends")
}

#[allow(clippy::disallowed_methods, reason = "real processes are waited for in real time")]
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < TEST_TIMEOUT, "in time: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

impl TestCluster {
    pub fn start() -> TestCluster {
        let dir = init_node_dir();
        let mut origins = Vec::new();
        for name in ["n1", "n2", "n3"] {
            let (home, listen) = (path_in(dir.path(), name), free_address().to_string());
            let like = path_in(dir.path(), "node");
            let output = symbolon(&["init", &home, "--name", name, "--listen", &listen, "--like", &like]);
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            disable_rsa(format!("{home}/symbolon.toml"));
            origins.push(format!("https://{listen}"));
        }
        // The template is never served, so the first node imports the users in its place.
        std::fs::remove_file(dir.path().join("n1/identity.imports")).expect("init wrote it");
        let mut trio = TestCluster { dir, nodes: [None, None, None] };
        (0..3).for_each(|node| trio.serve(node));
        let ca = path_in(trio.dir.path(), "node/tls/ca.pem");
        let mut arguments = vec!["cluster", "bootstrap", "--user", "alice", "--ca", &ca];
        arguments.extend(origins.iter().map(String::as_str));
        let output = run_with_input(&arguments, "alice123\n");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        trio
    }

    pub fn config(&self, node: usize) -> String {
        path_in(self.dir.path(), &format!("n{}/symbolon.toml", node + 1))
    }

    pub fn serve(&mut self, node: usize) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(["serve", "--config", &self.config(node)]).stdout(Stdio::null()).stderr(test_output());
        self.nodes[node] = Some(ChildGuard(command.spawn().expect("the binary runs")));
        eventually("the node answers", || self.run(node, &["status"], "").status.success());
    }

    pub fn stop(&mut self, node: usize) {
        self.nodes[node] = None;
    }

    /// Runs a command at a node, with JSON as its answer.
    pub fn run(&self, node: usize, arguments: &[&str], input: &str) -> Output {
        let config = self.config(node);
        run_with_input(&[&["--config", &config, "--json"], arguments].concat(), input)
    }

    /// Runs a command that must end with this exit code, and returns its output.
    #[track_caller]
    pub fn run_expecting(&self, node: usize, arguments: &[&str], input: &str, code: i32) -> Value {
        let output = self.run(node, arguments, input);
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {error}");
        match code {
            0 | 3 => serde_json::from_slice(&output.stdout).expect("JSON"),
            _ => Value::String(error.into_owned()),
        }
    }

    /// Signs in at a node, as a browser would, and returns the cookie.
    pub fn sign_in(&self, node: usize, user: &str, password: &str) -> Option<String> {
        let body = json!({ "username": user, "password": password });
        let answer = self.browser_request(node, ("POST", "/api/auth/login"), None, Some(&body));
        answer.cookie.map(|cookie| cookie.to_string())
    }

    pub fn is_signed_in(&self, node: usize, cookie: &str) -> bool {
        self.browser_request(node, ("GET", "/api/auth/session"), Some(cookie), None).status == 200
    }

    pub fn browser_request(
        &self,
        node: usize,
        endpoint: (&str, &str),
        cookie: Option<&str>,
        body: Option<&Value>,
    ) -> NodeResponse {
        let client = Client::new(Some(&self.dir.path().join("node/tls/ca.pem"))).expect("a CA");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(client.send_request(&self.origin(node), endpoint, cookie, body)).expect("an answer")
    }

    pub fn origin(&self, node: usize) -> String {
        let text = std::fs::read_to_string(self.config(node)).expect("init wrote it");
        let listen = text.lines().find_map(|line| line.strip_prefix("listen = ")).expect("it listens somewhere");
        format!("https://{}", listen.trim_matches('"'))
    }
}
