//! A cluster of real nodes, usually three, each with its own process and database.

use std::process::Output;

use serde_json::Value;
use symbolon_server::net::client::NodeResponse;
use tempfile::TempDir;

use super::process::{NodeProcess, run_with_input, stderr_text};
use super::{disable_rsa, init_node_dir};

/// The nodes n1, n2 and so on, which methods address by their index.
pub struct TestCluster {
    pub dir: TempDir,
    pub nodes: Vec<NodeProcess>,
}

/// Runs `node bootstrap` on these nodes as alice.
pub fn bootstrap_as_alice(nodes: &[&NodeProcess]) -> Output {
    let (ca, origins) = (nodes[0].ca(), Vec::from_iter(nodes.iter().map(|node| node.origin())));
    let mut arguments = vec!["node", "bootstrap", "--user", "alice", "--ca", &ca];
    arguments.extend(origins.iter().map(String::as_str));
    run_with_input(&arguments, "alice123\n")
}

impl TestCluster {
    /// Three running nodes that are one cluster, with the users alice and bob.
    pub fn start() -> TestCluster {
        TestCluster::start_with_config(|text| text)
    }

    /// Like [`TestCluster::start`], after editing each node's configuration file.
    pub fn start_with_config(edit: fn(String) -> String) -> TestCluster {
        let dir = init_node_dir();
        let mut nodes = Vec::from(["n1", "n2", "n3"].map(|name| NodeProcess::init_like(dir.path(), name)));
        // The template is never served, so the first node imports the users in its place.
        std::fs::remove_file(nodes[0].home.join("identity.imports")).expect("init wrote it");
        for node in &mut nodes {
            disable_rsa(node.config());
            node.edit_config(edit);
            node.serve();
        }
        let output = bootstrap_as_alice(&Vec::from_iter(&nodes));
        assert!(output.status.success(), "{}", stderr_text(&output));
        TestCluster { dir, nodes }
    }

    pub fn empty() -> TestCluster {
        TestCluster { dir: tempfile::tempdir().expect("a directory"), nodes: Vec::new() }
    }

    /// Creates the next node with these further arguments of `init`, without starting it.
    pub fn add_node(&mut self, arguments: &[&str]) -> &mut NodeProcess {
        let index = self.nodes.len();
        self.nodes.push(NodeProcess::init(self.dir.path(), &format!("n{}", index + 1), arguments));
        &mut self.nodes[index]
    }

    pub fn config(&self, node: usize) -> String {
        self.nodes[node].config()
    }

    pub fn origin(&self, node: usize) -> String {
        self.nodes[node].origin()
    }

    pub fn serve(&mut self, node: usize) {
        self.nodes[node].serve();
    }

    pub fn stop(&mut self, node: usize) {
        self.nodes[node].stop();
    }

    /// Runs a command at a node, with JSON as its answer.
    pub fn run(&self, node: usize, arguments: &[&str], input: &str) -> Output {
        self.nodes[node].run(&[&["--json"], arguments].concat(), input)
    }

    /// Runs a command that must end with this exit code, and returns its output.
    #[track_caller]
    pub fn run_expecting(&self, node: usize, arguments: &[&str], input: &str, code: i32) -> Value {
        let output = self.run(node, arguments, input);
        let error = stderr_text(&output);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {error}");
        match code {
            0 | 3 => serde_json::from_slice(&output.stdout).expect("JSON"),
            _ => Value::String(error),
        }
    }

    /// Signs in at a node, as a browser would, and returns the cookie.
    pub fn sign_in(&self, node: usize, user: &str, password: &str) -> Option<String> {
        self.nodes[node].login(user, password).cookie.map(|cookie| cookie.to_string())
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
        self.nodes[node].request(endpoint, cookie, body)
    }
}
