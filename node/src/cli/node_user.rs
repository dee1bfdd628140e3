//! Runs the parts of a command that access a local node's files as the user to whom the node belongs.

use std::path::Path;

use symbolon_server::config::Settings;
use symbolon_server::storage::privileges::{Account, as_caller, is_controlled_by_root};

use super::{Failure, load_settings};

/// Runs `work` with the rights of the node's user, if root runs the command.
pub(super) fn as_node_user<T>(config: &Path, work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    // A configuration that only root can change may be trusted to name the data directory.
    let by_data_dir = || {
        let settings = rustix::process::getuid().is_root().then(|| load_settings(config).ok())??;
        Account::controlling(&settings.data_dir)
    };
    let Some(account) = Account::controlling(config).or_else(by_data_dir) else { return work() };

    let user = account.user;
    let explain = |message: String| match message.contains("Permission denied") {
        true => format!("{message}\nThis command uses the rights of the node's user ({user}): give that user access"),
        false => message,
    };
    match account.run(work) {
        Ok(Err(Failure::Usage(message))) => Err(Failure::Usage(explain(message))),
        Ok(Err(Failure::Failed(message))) => Err(Failure::Failed(explain(message))),
        Ok(result) => result,
        Err(problem) => Err(Failure::Failed(format!(
            "cannot switch to the node's user ({user}): {problem}: run this command as that user"
        ))),
    }
}

/// Loads a node's settings, and uses them with the rights of its user.
pub(super) fn with_settings<T>(
    config: &Path,
    work: impl FnOnce(Settings) -> Result<T, Failure>,
) -> Result<T, Failure> {
    as_node_user(config, || work(load_settings(config)?))
}

/// Writes a file that `config` names. Root keeps its rights if the node's user controls neither, as in /etc/symbolon.
pub(super) fn write_configured<T>(config: &Path, path: &Path, write: impl FnOnce() -> T) -> T {
    if is_controlled_by_root(config) && is_controlled_by_root(path) { as_caller(write) } else { write() }
}
