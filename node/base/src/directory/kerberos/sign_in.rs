//! Verifies users' Kerberos tickets as a GSSAPI acceptor, each in a short-lived child process of the `symbolon`
//! binary.
//!
//! GSSAPI reads the keytab's path from the environment, which a process with threads cannot change safely. A child also
//! keeps unauthenticated input to the C library out of the node's memory, and reads a replaced keytab at once.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use symbolon_core::config::host_of;
use symbolon_core::time::Tick;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::sync::Semaphore;

use super::Keytab;
use crate::config::Settings;
use crate::directory::DirectoryError;
use crate::ports::{AcceptError, Acceptor, BoxFuture, Clock, VerifiedTicket};
use crate::runtime::clock::SystemClock;

/// The first argument with which the binary runs [`verify_standard_input`] instead of a command.
pub const VERIFY_ARGUMENT: &str = "--internal-verify-kerberos-ticket";
/// The maximum number of tickets that are verified concurrently, and the maximum that are either running or queued.
const MAX_RUNNING: usize = 4;
const MAX_PENDING: usize = 128;
/// The time limit for one ticket, including its wait.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long the result of reading the keytab is used.
const KEYTAB_CACHE_MS: u64 = 1000;
/// The only variables that the child inherits. Others may contain secrets.
const INHERITED_VARIABLES: [&str; 2] = ["KRB5_CONFIG", "LD_LIBRARY_PATH"];

/// The acceptor for the keytab in `kerberos.keytab`, if that is set. The file is not read yet, because a wrong keytab
/// must not prevent other sign-in methods.
///
/// # Errors
/// This build lacks the feature `kerberos`.
pub fn acceptor(settings: &Settings) -> Result<Option<Arc<dyn Acceptor>>, DirectoryError> {
    let Some(keytab) = settings.kerberos_keytab.clone() else { return Ok(None) };
    if cfg!(not(feature = "kerberos")) {
        return Err(DirectoryError::NoKerberos);
    }
    Ok(Some(Arc::new(ChildAcceptor {
        keytab,
        host: host_of(&settings.issuer),
        clock: SystemClock::default(),
        last_keytab_check: Mutex::default(),
        running: Arc::new(Semaphore::new(MAX_RUNNING)),
        pending: Arc::new(Semaphore::new(MAX_PENDING)),
    })))
}

struct ChildAcceptor {
    keytab: PathBuf,
    host: String,
    clock: SystemClock,
    /// When the keytab was last read, and the problem with it.
    last_keytab_check: Mutex<Option<(Tick, Option<String>)>>,
    running: Arc<Semaphore>,
    pending: Arc<Semaphore>,
}

impl Acceptor for ChildAcceptor {
    fn has_keys(&self) -> bool {
        let (mut checked, now) =
            (self.last_keytab_check.lock().unwrap_or_else(PoisonError::into_inner), self.clock.now().tick);
        if checked.as_ref().is_none_or(|(at, _)| at.0 + KEYTAB_CACHE_MS <= now.0) {
            let problem = Keytab::read(&self.keytab).and_then(|keytab| keytab.describe_service(&self.host)).err();
            let former = checked.take().and_then(|(_, former)| former);
            if let Some(problem) = problem.as_ref().filter(|_| problem != former) {
                tracing::error!(path = %self.keytab.display(), problem, "kerberos.keytab cannot be used");
            }
            *checked = Some((now, problem));
        }
        matches!(*checked, Some((_, None)))
    }

    fn verify(&self, token: Vec<u8>) -> BoxFuture<Result<VerifiedTicket, AcceptError>> {
        let (slot, running) = (self.pending.clone().try_acquire_owned(), self.running.clone());
        let keytab = self.keytab.clone();
        Box::pin(async move {
            let _slot = slot.map_err(|_| AcceptError::Unavailable("too many tickets are waiting".to_owned()))?;
            let verified = async {
                let _permit = running.acquire().await.map_err(io::Error::other)?;
                run_child(&keytab, &token).await
            };
            match tokio::time::timeout(TIMEOUT, verified).await {
                Ok(Ok(verdict)) => verdict.map_err(AcceptError::Rejected),
                Ok(Err(problem)) => Err(AcceptError::Unavailable(problem.to_string())),
                Err(_) => Err(AcceptError::Unavailable("the verification timed out".to_owned())),
            }
        })
    }
}

fn child_command(keytab: &Path) -> io::Result<Command> {
    // Unlike the binary's path, this link still works after a package upgrade has replaced the file.
    let executable = Path::new("/proc/self/exe");
    let mut command =
        Command::new(if executable.exists() { executable.to_owned() } else { std::env::current_exe()? });
    let mut name = std::ffi::OsString::from("FILE:");
    name.push(keytab);
    command.arg(VERIFY_ARGUMENT).env_clear().env("KRB5_KTNAME", name);
    // The library's replay cache covers only one host, and needs a writable directory.
    command.env("KRB5RCACHETYPE", "none").env("KRB5RCACHENAME", "none:");
    // The library resolves this machine's hostname, which does not affect the result. A DNS outage would exceed `TIMEOUT`.
    command.env("RES_OPTIONS", "attempts:0");
    command.envs(INHERITED_VARIABLES.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    Ok(command)
}

async fn run_child(keytab: &Path, token: &[u8]) -> io::Result<Result<VerifiedTicket, String>> {
    let mut child = child_command(keytab)?.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    if let Some(mut input) = child.stdin.take() {
        input.write_all(token).await?;
    }
    let output = child.wait_with_output().await?;
    if !output.status.success() {
        // A token that crashes the library must count against the rate limit.
        return Ok(Err(format!("the verifying process failed with {}", output.status)));
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// The child's main function. It reads a token from standard input, and prints the result as JSON.
pub fn verify_standard_input() -> ExitCode {
    let mut token = Vec::new();
    let printed = io::stdin().read_to_end(&mut token).and_then(|_| {
        #[cfg(feature = "kerberos")]
        let verdict = super::gss::verify_user(&token);
        #[cfg(not(feature = "kerberos"))]
        let verdict: Result<VerifiedTicket, String> = Err(DirectoryError::NoKerberos.to_string());
        io::stdout().write_all(&serde_json::to_vec(&verdict)?)?;
        io::stdout().flush()
    });
    if printed.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_needs_neither_dns_nor_a_replay_cache() {
        let command = child_command(Path::new("/etc/http.keytab")).expect("the binary's path");
        for (name, expected) in
            [("KRB5_KTNAME", "FILE:/etc/http.keytab"), ("KRB5RCACHETYPE", "none"), ("RES_OPTIONS", "attempts:0")]
        {
            let value =
                command.as_std().get_envs().find(|(executable, _)| *executable == name).and_then(|(_, value)| value);
            assert_eq!(value.and_then(|value| value.to_str()), Some(expected), "{name}");
        }
    }
}
