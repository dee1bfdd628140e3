//! Runs the real `symbolon` binary: single commands, and a node in its own process.

use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use rustix::process::Pid;
use serde_json::{Value, json};
use symbolon_server::net::client::{Client, NodeResponse};

use super::output::test_output;
use super::wait::eventually;
use super::{TEST_TIMEOUT, free_address, path_in};

/// A child process that is killed on drop.
pub struct ChildGuard(pub Child);

impl ChildGuard {
    pub fn spawn(command: &mut Command) -> ChildGuard {
        ChildGuard(command.spawn().expect("the binary runs"))
    }
}

impl Drop for ChildGuard {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// A command that is killed if it does not end, so that a test fails instead of hanging.
pub fn bounded_command(arguments: &[&str]) -> Command {
    // macOS lacks `timeout`, but includes Perl. An alarm survives `exec`.
    let wrapper: &[&str] = if cfg!(target_os = "macos") {
        &["perl", "-e", "alarm shift; exec { $ARGV[0] } @ARGV or die $!"]
    } else {
        &["timeout", "--foreground"]
    };
    let mut command = Command::new(wrapper[0]);
    command.args(&wrapper[1..]).arg(TEST_TIMEOUT.as_secs().to_string()).arg(env!("CARGO_BIN_EXE_symbolon"));
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Writes the standard input of a [`bounded_command`], and waits for its output.
pub fn output_with_input(command: &mut Command, input: &[u8]) -> Output {
    let mut child = command.spawn().expect("the command starts");
    // A command that rejects its arguments or its input does not read all of it.
    child.stdin.take().expect("it is piped").write_all(input).ok();
    child.wait_with_output().expect("it ends")
}

/// Runs a command without standard input.
pub fn symbolon(arguments: &[&str]) -> Output {
    bounded_command(arguments).stdin(Stdio::null()).output().expect("the command starts")
}

/// Runs a command with this standard input.
pub fn run_with_input(arguments: &[&str], input: &str) -> Output {
    output_with_input(&mut bounded_command(arguments), input.as_bytes())
}

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
pub fn symbolon_ok(arguments: &[&str]) -> String {
    let output = symbolon(arguments);
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    String::from_utf8(output.stdout).expect("text")
}

/// Like [`symbolon_ok`], without blocking the nodes in this process.
pub async fn symbolon_async(arguments: &[&str]) -> String {
    let arguments: Vec<String> = arguments.iter().map(|argument| (*argument).to_owned()).collect();
    let run = move || symbolon_ok(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    tokio::task::spawn_blocking(run).await.expect("the command succeeds")
}

pub fn stdout_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub fn stderr_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

pub fn split_args(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// `symbolon serve` for this configuration file, with its log in the test's output.
pub fn serve_command(config: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["serve", "--config", config]).stdout(Stdio::null()).stderr(test_output());
    command
}

/// Starts a node, and waits until the command `probe` succeeds on it.
pub fn serve_until(config: &str, probe: &[&str]) -> ChildGuard {
    let process = ChildGuard::spawn(&mut serve_command(config));
    eventually(&format!("{probe:?} succeeds"), || {
        symbolon(&[&["--config", config], probe].concat()).status.success()
    });
    process
}

/// A node's directory, and the process that serves it over TLS while it runs.
pub struct NodeProcess {
    pub home: PathBuf,
    pub address: SocketAddr,
    /// What `init` printed, if this fixture ran it.
    pub init_output: String,
    pub process: Option<ChildGuard>,
}

impl NodeProcess {
    /// Creates a stopped node in the subdirectory `name`, with these further arguments of `init`.
    pub fn init(dir: &Path, name: &str, arguments: &[&str]) -> NodeProcess {
        let (home, address) = (path_in(dir, name), free_address());
        let init_output =
            symbolon_ok(&[&["init", &home, "--name", name, "--listen", &address.to_string()], arguments].concat());
        NodeProcess { home: home.into(), address, init_output, process: None }
    }

    /// Creates a stopped node with `init --like` from the node of [`super::init_node_dir`].
    pub fn init_like(dir: &Path, name: &str) -> NodeProcess {
        NodeProcess::init(dir, name, &["--like", &path_in(dir, "node")])
    }

    /// The node of [`super::init_node_dir`] itself, with a fixed port so that commands can reach it.
    pub fn first(dir: &Path) -> NodeProcess {
        let node = NodeProcess {
            home: dir.join("node"),
            address: free_address(),
            init_output: String::new(),
            process: None,
        };
        node.edit_config(|text| text.replace("127.0.0.1:0", &node.address.to_string()));
        node
    }

    pub fn config(&self) -> String {
        path_in(&self.home, "symbolon.toml")
    }

    pub fn ca(&self) -> String {
        path_in(&self.home, "tls/ca.pem")
    }

    pub fn origin(&self) -> String {
        format!("https://{}", self.address)
    }

    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.process.as_ref().expect("the node runs").0)
    }

    pub fn edit_config(&self, edit: impl FnOnce(String) -> String) {
        let text = std::fs::read_to_string(self.config()).expect("init wrote it");
        std::fs::write(self.config(), edit(text)).expect("it can be written");
    }

    /// Starts or restarts the node, and waits until it answers. It may not be ready yet.
    pub fn serve(&mut self) {
        self.serve_until(&["status"]);
    }

    /// Starts or restarts the node, and waits until the command `probe` succeeds on it.
    pub fn serve_until(&mut self, probe: &[&str]) {
        self.stop();
        self.process = Some(serve_until(&self.config(), probe));
    }

    /// Kills the process.
    pub fn stop(&mut self) {
        self.process = None;
    }

    pub fn wait_until_ready(&self) {
        eventually("the node is ready", || self.request(("GET", "/readyz"), None, None).status == 200);
    }

    /// Runs a command on the node.
    pub fn run(&self, arguments: &[&str], input: &str) -> Output {
        run_with_input(&[&["--config", &self.config()], arguments].concat(), input)
    }

    /// The JSON output of a command, if it succeeds.
    pub fn try_json(&self, arguments: &[&str]) -> Option<Value> {
        let output = symbolon(&[&["--config", &self.config(), "--json"], arguments].concat());
        output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap_or_default())
    }

    /// Sends a JSON request from a test that has no async runtime.
    pub fn request(&self, endpoint: (&str, &str), cookie: Option<&str>, body: Option<&Value>) -> NodeResponse {
        let client = Client::new(Some(Path::new(&self.ca()))).expect("the CA of init");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(client.send_request(&self.origin(), endpoint, cookie, body)).expect("the node answers")
    }

    pub fn login(&self, user: &str, password: &str) -> NodeResponse {
        self.request(("POST", "/api/auth/login"), None, Some(&json!({ "username": user, "password": password })))
    }
}
