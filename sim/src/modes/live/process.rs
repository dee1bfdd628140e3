//! One child process. Its output goes to a file, it can get signals and be waited for, and it is killed when it is
//! dropped.

use std::fs::OpenOptions;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tokio::process::{Child, Command};

/// How long a process may take to end when asked to; then it is killed.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);
/// The number of bytes at the end of a log that are read to show its last lines.
const TAIL_BYTES: u64 = 8 << 10;
/// The number of lines from the end of a log that an error shows.
const TAIL_LINES: usize = 15;

pub(crate) struct Process {
    child: Child,
    pid: u32,
    is_paused: AtomicBool,
}

impl Process {
    /// Starts `program` with `workers` threads for its tasks, and its output appended to `log`.
    ///
    /// # Errors
    /// The program or the file cannot be opened.
    pub(crate) fn start(program: &Path, arguments: &[&str], workers: Option<usize>, log: &Path) -> Result<Process> {
        let output = OpenOptions::new().create(true).append(true).open(log)?;
        let workers = workers.map(|count| ("TOKIO_WORKER_THREADS", count.to_string()));
        let child = Command::new(program)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output)
            // Environment variables that configure the developer's own node must not reach the child process.
            .env_clear()
            .envs(std::env::vars().filter(|(name, _)| !name.starts_with("SYMBOLON_")))
            .envs(workers)
            .kill_on_drop(true)
            // Ctrl-C must reach only the simulator, which then shuts the nodes down in order.
            .process_group(0)
            .spawn()
            .with_context(|| format!("cannot start {}", program.display()))?;
        let pid = child.id().ok_or_else(|| anyhow!("the process exited immediately"))?;
        Ok(Process { child, pid, is_paused: AtomicBool::new(false) })
    }

    pub(crate) fn pid(&self) -> u32 {
        self.pid
    }

    /// The exit status, if the process has ended.
    pub(crate) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Kills the process, and waits until it is gone.
    pub(crate) async fn kill(mut self) -> Result<()> {
        self.child.kill().await.context("cannot kill the process")
    }

    /// Asks the process to end, and kills it if it does not within the grace period.
    pub(crate) async fn stop(mut self) -> Result<()> {
        // A frozen process would not notice SIGTERM, so it gets SIGCONT first. Both fail if the process has ended.
        let signalled = self.send_signal(Signal::CONT).and_then(|()| self.send_signal(Signal::TERM));
        if signalled.is_ok() && tokio::time::timeout(SHUTDOWN_GRACE, self.child.wait()).await.is_ok() {
            return Ok(());
        }
        self.kill().await
    }

    pub(crate) fn pause(&self) -> Result<()> {
        self.send_signal(Signal::STOP)?;
        self.is_paused.store(true, Ordering::SeqCst);

        // Until one thread has received the signal, the others keep serving requests.
        let pid = self.running_pid()?;
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        rustix::io::retry_on_intr(|| waitid(WaitId::Pid(pid), options))
            .with_context(|| format!("cannot wait for process {} to stop", self.pid))?;
        Ok(())
    }

    pub(crate) fn resume(&self) -> Result<()> {
        self.send_signal(Signal::CONT).map(|()| self.is_paused.store(false, Ordering::SeqCst))
    }

    pub(super) fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::SeqCst)
    }

    fn send_signal(&self, signal: Signal) -> Result<()> {
        kill_process(self.running_pid()?, signal)
            .with_context(|| format!("cannot send a signal to process {}", self.pid))
    }

    fn running_pid(&self) -> Result<Pid> {
        // The child has no id any more once it was reaped, so the signal never reaches another process.
        let pid = self.child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        pid.context("the process has exited")
    }
}

/// Runs `program` to its end.
///
/// # Errors
/// The program does not start, or fails; the error shows its output.
pub fn run(program: &Path, arguments: &[&str]) -> Result<()> {
    let output = std::process::Command::new(program).args(arguments).stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("cannot start {}", program.display()))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        bail!("{} {} failed with {}: {stderr}", program.display(), arguments.join(" "), output.status);
    }
    Ok(())
}

/// The last lines of a log, indented.
pub(crate) fn log_tail(log: &Path) -> String {
    let read = || -> std::io::Result<String> {
        let mut file = std::fs::File::open(log)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES)))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    };
    let text = read().unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines.iter().skip(lines.len().saturating_sub(TAIL_LINES)).map(|line| format!("      │ {line}\n")).collect()
}

/// The node's executable. Unless the environment variable `SYMBOLON` names it, it is beside our own, or further up for
/// tests, which Cargo builds in `build/PACKAGE/HASH/out`.
///
/// # Errors
/// The executable is missing; the error names the command that builds it.
pub(crate) fn node_binary() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("SYMBOLON").filter(|path| !path.is_empty()) {
        return Ok(std::path::absolute(path)?);
    }

    let own = std::env::current_exe()?;
    let found = own.ancestors().skip(1).take(5).map(|dir| dir.join("symbolon")).find(|path| path.is_file());
    found.ok_or_else(|| {
        let release = if symbolon_core::IS_DEV_BUILD { "" } else { " --release" };
        let dir = own.parent().unwrap_or(Path::new(".")).display();
        anyhow!("the `symbolon` binary is not in {dir}; build it with: cargo build -p symbolon-node{release}")
    })
}
