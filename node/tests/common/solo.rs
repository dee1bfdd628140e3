//! A single real node in its own process, with helpers for running commands against it.

use std::process::{Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use super::output::test_output;
use super::trio::{eventually, run_with_input};
use super::{ChildGuard, disable_rsa, free_address, init_node_dir, path_in, symbolon};

/// One node.
pub struct SingleNode {
    pub dir: TempDir,
    process: Option<ChildGuard>,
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
        let (home, listen, like) =
            (path_in(dir.path(), "solo"), free_address().to_string(), path_in(dir.path(), "node"));
        let output = symbolon(&["init", &home, "--listen", &listen, "--like", &like]);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        // Without its import record, the node starts a cluster of its own instead of waiting to join one.
        std::fs::remove_file(dir.path().join("solo/identity.imports")).expect("init wrote it");
        let mut solo = SingleNode { dir, process: None };
        let config = solo.config();
        let text = std::fs::read_to_string(&config).expect("init wrote it");
        std::fs::write(&config, edit(&text, &listen)).expect("it can be written");
        disable_rsa(&config);
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(["serve", "--config", &config]).stdout(Stdio::null()).stderr(test_output());
        solo.process = Some(ChildGuard(command.spawn().expect("the binary runs")));
        eventually("the node answers", || solo.run(&["status"], "").status.success());
        solo
    }

    pub fn config(&self) -> String {
        path_in(self.dir.path(), "solo/symbolon.toml")
    }

    /// Runs a command at the node.
    pub fn run(&self, arguments: &[&str], input: &str) -> Output {
        run_with_input(&[&["--config", &self.config()], arguments].concat(), input)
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
