//! Confirms a failure by replaying it in a fresh process. A run that depends on earlier runs in its process, on the
//! thread or on the machine is a bug in the simulator, whatever the failed check reports.

use std::io::{self, Read as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::scenario::{Scenario, file_argument, replay_arguments};
use super::workers::Run;
use crate::failure::describe_failure;
use crate::world::World;

/// A replay is stopped after this time, plus [`TIMEOUT_FACTOR`] times the duration of the original run.
const TIMEOUT: Duration = Duration::from_secs(120);
const TIMEOUT_FACTOR: u32 = 20;

/// The result of one run, as `replay --json` prints it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplayOutcome {
    pub pass: bool,
    /// The hash of everything that happened, in hexadecimal.
    pub trace: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<FailedCheck>,
    /// How the run differs from the failure that the plan's file records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub differs_from_record: Option<String>,
}

/// The check that failed in a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailedCheck {
    pub check: String,
    pub at_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    pub what: String,
}

/// The result of replaying a failure in a fresh process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// The same check failed at the same time, and the traces are equal.
    Reproduced,
    /// The replay ended differently, as described.
    Diverged(String),
    /// The replay could not be run, for this reason.
    Unavailable(String),
}

impl ReplayOutcome {
    pub fn from_run(run: &Run) -> ReplayOutcome {
        let failed = run.verdict.failure.clone().map(|failure| FailedCheck {
            check: failure.check.to_owned(),
            at_ms: failure.at_ms,
            node: run.node.clone(),
            what: failure.what,
        });
        ReplayOutcome {
            pass: failed.is_none(),
            trace: blake3::Hash::from_bytes(run.verdict.trace).to_string(),
            failed,
            differs_from_record: None,
        }
    }

    /// Compares this outcome with that of its replay.
    fn compare(&self, replay: &ReplayOutcome) -> Confirmation {
        let (Some(first), Some(second)) = (&self.failed, &replay.failed) else {
            return Confirmation::Diverged("the replay passed".into());
        };
        if (&first.check, first.at_ms) != (&second.check, second.at_ms) {
            let failure = describe_failure(&second.check, second.at_ms, second.node.as_deref(), &second.what);
            return Confirmation::Diverged(format!("the replay failed with {failure}"));
        }
        match self.trace == replay.trace {
            true => Confirmation::Reproduced,
            false => {
                Confirmation::Diverged(format!("the replay has trace {:.16}, not {:.16}", replay.trace, self.trace))
            }
        }
    }
}

/// Runs this program's `replay` command for a failed run that took `elapsed`, and compares the outcomes.
pub fn confirm(world: &impl World, scenario: Option<&Scenario>, run: &Run, elapsed: Duration) -> Confirmation {
    let changed = || {
        let file = scenario.filter(|scenario| !scenario.is_unchanged())?.file.display();
        Some(Confirmation::Unavailable(format!("{file} has changed or is no longer readable")))
    };
    if let Some(changed) = changed() {
        return changed;
    }
    match replay([replay_arguments(scenario, run.seed), world.arguments()].concat(), elapsed) {
        // The file may have been edited during the replay, which must not be reported as nondeterminism.
        Ok(replay) => changed().unwrap_or_else(|| ReplayOutcome::from_run(run).compare(&replay)),
        Err(reason) => Confirmation::Unavailable(reason),
    }
}

/// Runs this program's `replay` command for the file of a failed run that took `elapsed`, and compares the outcomes.
/// The file must select the world by itself.
pub fn confirm_file(file: &Path, run: &Run, elapsed: Duration) -> Confirmation {
    let replay = replay(vec![file_argument(file)], elapsed);
    replay.map_or_else(Confirmation::Unavailable, |replay| ReplayOutcome::from_run(run).compare(&replay))
}

/// Replays the plan that these arguments select in a fresh process.
fn replay(selection: Vec<String>, elapsed: Duration) -> Result<ReplayOutcome, String> {
    let arguments = [vec!["replay".into()], selection, vec!["--json".into()]];
    let ended = run_subprocess(&arguments.concat(), TIMEOUT + elapsed * TIMEOUT_FACTOR);
    let (status, output) = ended.map_err(|error| error.to_string())?;
    // The system under test may print lines of its own.
    let outcome = output.lines().rev().find_map(|line| serde_json::from_str(line).ok());
    outcome.ok_or_else(|| format!("the replay printed no result ({status})"))
}

/// Runs this program with other arguments, and returns its exit status and its standard output.
fn run_subprocess(arguments: &[String], timeout: Duration) -> io::Result<(ExitStatus, String)> {
    let mut command = Command::new(current_executable()?);
    // In its own process group, the replay survives the Ctrl-C that asks the seed runner to finish its current seeds.
    command.args(arguments).process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    let mut stdout = child.stdout.take().expect("standard output is a pipe");
    let (sender, receiver) = mpsc::channel();
    // Reading from a pipe has no timeout, so another thread reads while this one waits.
    thread::spawn(move || {
        let mut bytes = Vec::new();
        sender.send(stdout.read_to_end(&mut bytes).map(|_| bytes))
    });
    let Ok(bytes) = receiver.recv_timeout(timeout) else {
        child.kill()?;
        child.wait()?;
        return Err(io::Error::other(format!("the replay did not finish within {} s", timeout.as_secs())));
    };
    Ok((child.wait()?, String::from_utf8_lossy(&bytes?).into_owned()))
}

/// The path of the running program. On Linux it names the same build even after a compiler has replaced the file.
fn current_executable() -> io::Result<PathBuf> {
    let running = Path::new("/proc/self/exe");
    if running.exists() { Ok(running.to_owned()) } else { std::env::current_exe() }
}
