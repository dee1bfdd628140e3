//! A temporary working directory for commands that act on a node's files, such as `backup` and `identity`.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

use super::process::{ChildGuard, NodeProcess, bounded_command, output_with_input, serve_until, stderr_text};
use super::{path_in, write_secret};

/// The working directory of all commands, with a node in `n1`.
pub struct WorkDir(TempDir);

impl WorkDir {
    /// A directory whose node has never run.
    pub fn with_node() -> WorkDir {
        let dir = tempfile::tempdir().expect("a directory");
        NodeProcess::init(dir.path(), "n1", &[]);
        WorkDir(dir)
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    pub fn path_of(&self, name: &str) -> String {
        path_in(self.path(), name)
    }

    /// The configuration file of `n1`.
    pub fn config(&self) -> String {
        self.path_of("n1/symbolon.toml")
    }

    /// Writes a private file with a key, and returns its path.
    pub fn write_key_file(&self, name: &str, key: &str) -> String {
        write_secret(self.path_of(name), format!("{key}\n"));
        self.path_of(name)
    }

    /// Makes another user the owner of `n1`. This requires root.
    pub fn give_node_to(&self, user: u32) {
        fn give(path: &Path, user: u32) {
            chown(path, Some(user), Some(user)).expect("root may do that");
            fs::read_dir(path).into_iter().flatten().flatten().for_each(|entry| give(&entry.path(), user));
        }

        fs::set_permissions(self.path(), fs::Permissions::from_mode(0o755)).expect("our directory");
        give(&self.path().join("n1"), user);
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = bounded_command(arguments);
        command.current_dir(self.path());
        command
    }

    pub fn run(&self, arguments: &[&str], input: &[u8]) -> Output {
        output_with_input(&mut self.command(arguments), input)
    }

    #[track_caller]
    pub fn run_ok(&self, arguments: &[&str], input: &[u8]) -> Output {
        let output = self.run(arguments, input);
        assert!(output.status.success(), "{arguments:?}: {}", stderr_text(&output));
        output
    }

    /// Runs the node in this subdirectory until the returned value is dropped. It may not be ready yet.
    pub fn serve(&self, dir: &str) -> ChildGuard {
        serve_until(&self.path_of(&format!("{dir}/symbolon.toml")), &["status"])
    }

    /// Like [`WorkDir::serve`], and waits until the node is ready.
    pub fn serve_ready(&self, dir: &str) -> ChildGuard {
        serve_until(&self.path_of(&format!("{dir}/symbolon.toml")), &["status", "--check"])
    }
}
