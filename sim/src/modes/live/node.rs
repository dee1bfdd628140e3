//! One node of a live cluster, up or down: its process, its endpoints and the paths of its files. This module never
//! touches a file that a running process owns.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail};
use tokio::sync::{Mutex, OnceCell};

use super::process::{self, Process};
use super::proxy::Proxy;
use crate::client::api::Api;

/// How long a node may take until it is ready.
pub(super) const READY_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause between two checks whether a node is ready.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub struct LiveNode {
    pub name: String,
    pub port: u16,
    pub api: Api,
    /// The lock is held while the process starts or ends, so that a start and a stop never overlap.
    process: Mutex<Option<Process>>,
    /// The number of times that the node was started.
    start_count: AtomicU64,
    info: OnceCell<serde_json::Value>,
    files: NodeFiles,
    program: Arc<NodeProgram>,
    // Peers connect to this proxy, which ends with the node.
    _proxy: Option<Proxy>,
}

pub(super) struct NodeProgram {
    pub binary: PathBuf,
    /// The number of threads that serve requests; the node's default if absent.
    pub workers: Option<usize>,
}

pub(super) struct NodeFiles {
    pub config: PathBuf,
    pub data: PathBuf,
    pub log: PathBuf,
}

/// Whether an operator confirms the clock when a node starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockTrust {
    /// The node decides itself whether it trusts its clock.
    Judged,
    /// The operator confirms it (`--accept-clock`).
    Accepted,
}

impl LiveNode {
    /// Creates the handle of a node, without starting its process.
    pub(super) fn new(
        name: &str,
        port: u16,
        api: Api,
        proxy: Option<Proxy>,
        files: NodeFiles,
        program: Arc<NodeProgram>,
    ) -> LiveNode {
        LiveNode {
            name: name.into(),
            port,
            api,
            process: Mutex::default(),
            start_count: AtomicU64::new(0),
            info: OnceCell::new(),
            files,
            program,
            _proxy: proxy,
        }
    }

    /// The id of the node's process.
    ///
    /// # Errors
    /// The node is down.
    pub async fn pid(&self) -> Result<u32> {
        self.process.lock().await.as_ref().map(Process::pid).with_context(|| self.down_error())
    }

    /// Whether the node has a process, or is just starting or ending one.
    pub(super) fn is_up(&self) -> bool {
        self.process.try_lock().map_or(true, |process| process.is_some())
    }

    pub(super) fn is_paused(&self) -> bool {
        self.process.try_lock().is_ok_and(|process| process.as_ref().is_some_and(Process::is_paused))
    }

    /// The number of times that the node was started.
    pub(crate) fn start_count(&self) -> u64 {
        self.start_count.load(Ordering::SeqCst)
    }

    pub async fn pause(&self) -> Result<()> {
        self.process.lock().await.as_ref().with_context(|| self.down_error())?.pause()
    }

    pub async fn resume(&self) -> Result<()> {
        self.process.lock().await.as_ref().with_context(|| self.down_error())?.resume()
    }

    /// Kills the node's process at once. Unlike after a power cut, its port then refuses connections.
    pub async fn kill(&self) -> Result<()> {
        let mut process = self.process.lock().await;
        self.api.http().drop_idle_connections();
        process.take().with_context(|| self.down_error())?.kill().await
    }

    /// Asks the node's process to end, and waits until it has.
    pub async fn stop(&self) -> Result<()> {
        let mut process = self.process.lock().await;
        self.api.http().drop_idle_connections();
        process.take().with_context(|| self.down_error())?.stop().await
    }

    /// Starts the node, unless it runs. Returns whether it was down. The node is not ready yet.
    pub async fn launch(&self, clock: ClockTrust) -> Result<bool> {
        let mut process = self.process.lock().await;
        if process.is_some() {
            return Ok(false);
        }
        let config = self.files.config.to_str().context("the path of the temporary directory is not valid UTF-8")?;
        let mut arguments = vec!["serve", "--config", config];
        if clock == ClockTrust::Accepted {
            arguments.push("--accept-clock");
        }
        *process = Some(Process::start(&self.program.binary, &arguments, self.program.workers, &self.files.log)?);
        self.start_count.fetch_add(1, Ordering::SeqCst);
        Ok(true)
    }

    /// The `symbolon` command, as the operator runs it for this node.
    pub fn command(&self) -> tokio::process::Command {
        let mut command = tokio::process::Command::new(&self.program.binary);
        command.env_clear().kill_on_drop(true).arg("--config").arg(&self.files.config);
        command
    }

    /// Polls `/readyz` until the node is ready.
    ///
    /// # Errors
    /// The node ended, or is not ready in time; the error shows the end of its log.
    pub(crate) async fn wait_ready(&self, within: Duration) -> Result<()> {
        let begin = Instant::now();
        loop {
            self.ensure_running().await?;
            let reason = match self.api.unready_reason().await {
                Ok(None) => return Ok(()),
                Ok(Some(why)) => why,
                Err(error) => format!("{error:#}"),
            };
            if begin.elapsed() >= within {
                let (name, tail) = (&self.name, self.log_tail());
                bail!("{name} is not ready after {} s ({reason}); last lines of its log:\n{tail}", within.as_secs());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// The answer of `kem-info`: the node's public keys and its address. They never change, so it is asked for only
    /// once.
    pub async fn kem_info(&self) -> Result<&serde_json::Value> {
        self.info.get_or_try_init(|| self.api.kem_info()).await
    }

    pub(crate) fn log_tail(&self) -> String {
        process::log_tail(&self.files.log)
    }

    /// The path of the node's database, whether or not the file exists.
    pub fn database(&self) -> PathBuf {
        self.files.data.join("symbolon.db")
    }

    /// Changes the files of the node while it is down, and keeps it from starting meanwhile.
    ///
    /// # Errors
    /// The node runs, or the change failed.
    pub(super) async fn while_down<T>(&self, action: impl FnOnce(&Path) -> Result<T>) -> Result<T> {
        let process = self.process.lock().await;
        if process.is_some() {
            bail!("{} is running; kill or stop it first", self.name);
        }
        action(&self.database())
    }

    async fn ensure_running(&self) -> Result<()> {
        let mut process = self.process.lock().await;
        let Some(running) = process.as_mut() else { bail!("{} was stopped while it was starting", self.name) };
        if let Some(status) = running.exit_status() {
            *process = None;
            bail!("{} exited ({status}); last lines of its log:\n{}", self.name, self.log_tail());
        }
        Ok(())
    }

    /// Takes the process away from this node, in order to end it.
    pub(super) async fn take_process(&self) -> Option<Process> {
        self.process.lock().await.take()
    }

    fn down_error(&self) -> anyhow::Error {
        anyhow!("{} is down", self.name)
    }
}
