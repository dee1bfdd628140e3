//! Runs the operator's program that creates and removes TXT records for DNS-01.

use std::path::Path;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process_group};
use serde::{Deserialize, Serialize};
use tokio::process::Command;

use crate::config::{ENV_PREFIX, Settings};

/// One TXT record. Other nodes may have records with the same name at the same time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct TxtRecord {
    /// Fully qualified, with a trailing dot.
    pub name: String,
    pub value: String,
}

/// Kills the hook and its children when the call times out or is canceled.
struct ProcessGroup(Option<Pid>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            // The group may have ended by itself.
            kill_process_group(leader, Signal::KILL).ok();
        }
    }
}

/// Calls the hook with `present` or `cleanup`. Its output is discarded, because it may contain API credentials.
pub(super) async fn run_hook(settings: &Settings, action: &str, record: &TxtRecord) -> Result<(), String> {
    let (program, arguments) = settings.acme.dns_hook.split_first().ok_or("acme.dns_hook is not set")?;
    let file = std::path::absolute(&settings.file).map_err(|e| e.to_string())?;
    let config_dir = file.parent().unwrap_or(Path::new("/"));
    let mut command = Command::new(if program.contains('/') { config_dir.join(program) } else { program.into() });
    command.args(arguments).args([action, &record.name, &record.value]).current_dir(config_dir).process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    // The node's own variables may contain secrets.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with(ENV_PREFIX)) {
        command.env_remove(name);
    }
    let mut child = command.spawn().map_err(|problem| format!("cannot run acme.dns_hook: {problem}"))?;
    let mut group = ProcessGroup(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    let timeout = settings.acme.dns_hook_timeout;
    let exit = tokio::time::timeout(timeout, child.wait()).await.map_err(|_| {
        format!("acme.dns_hook did not finish `{action}` within {} s (acme.dns_hook_timeout_s)", timeout.as_secs())
    })?;
    // The hook has exited, so its process group must no longer be killed on drop.
    group.0 = None;
    match exit.map_err(|problem| format!("cannot wait for acme.dns_hook: {problem}"))? {
        status if status.success() => Ok(()),
        status => Err(format!(
            "acme.dns_hook failed ({status}): to see its output, run it with the arguments `{action} {} {}`",
            record.name, record.value
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn the_hook_receives_the_record_and_fails_by_status_or_timeout() {
        let record = TxtRecord { name: "_acme-challenge.id.example.org.".into(), value: "-value".into() };
        for (script, timeout_ms, succeeds) in [
            (r#"test "$*" = "present _acme-challenge.id.example.org. -value""#, 30_000, true),
            ("exit 3", 30_000, false),
            ("sleep 600", 50, false),
        ] {
            let mut settings = Settings::blank();
            settings.file = "symbolon.toml".into();
            settings.acme.dns_hook = ["sh", "-c", script, "hook"].map(String::from).into();
            settings.acme.dns_hook_timeout = Duration::from_millis(timeout_ms);
            assert_eq!(run_hook(&settings, "present", &record).await.is_ok(), succeeds, "{script}");
        }
    }
}
