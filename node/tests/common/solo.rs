//! A single real node in its own process, with helpers for running commands against it.

use std::process::Output;

use serde_json::Value;
use tempfile::TempDir;

use super::process::NodeProcess;
use super::{disable_rsa, init_node_dir};

/// One node.
pub struct SingleNode {
    pub dir: TempDir,
    pub node: NodeProcess,
}

impl SingleNode {
    /// Starts a node with these further lines in its configuration.
    pub fn start(lines: &str) -> SingleNode {
        SingleNode::start_with(|text, _| format!("{text}\n{lines}\n"))
    }

    /// Starts a node whose issuer URL has its real port, instead of port 0.
    pub fn with_usable_issuer() -> SingleNode {
        SingleNode::start_with(|text, listen| text.replace("127.0.0.1:0", listen))
    }

    /// Starts a node after editing its configuration. `edit` also receives the node's address.
    pub fn start_with(edit: impl FnOnce(&str, &str) -> String) -> SingleNode {
        let dir = init_node_dir();
        let mut node = NodeProcess::init_like(dir.path(), "solo");
        // Without its import record, the node starts a cluster of its own instead of waiting to join one.
        std::fs::remove_file(node.home.join("identity.imports")).expect("init wrote it");
        node.edit_config(|text| edit(&text, &node.address.to_string()));
        disable_rsa(node.config());
        node.serve();
        SingleNode { dir, node }
    }

    pub fn config(&self) -> String {
        self.node.config()
    }

    /// Runs a command at the node.
    pub fn run(&self, arguments: &[&str], input: &str) -> Output {
        self.node.run(arguments, input)
    }

    /// Runs a command that must succeed, and returns its output as JSON.
    #[track_caller]
    pub fn run_json(&self, arguments: &[&str], input: &str) -> Value {
        let output = self.run(&[&["--json"], arguments].concat(), input);
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        serde_json::from_slice(&output.stdout).expect("JSON")
    }

    /// Runs a command that must fail, and returns its error message.
    #[track_caller]
    pub fn run_failing(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments, "");
        assert!(!output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stdout));
        String::from_utf8_lossy(&output.stderr).into_owned()
    }
}
