//! Locates a node on this machine: its configuration, or the directory that waits for a first start.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::{Failure, env_var, print};
use symbolon_server::config::{self, Settings};
use symbolon_server::setup::deployment::SYSTEM_DIRS;
use symbolon_server::setup::first_start::{self, CONFIG_FILE, link};
use symbolon_server::storage::privileges::as_caller;

/// The variable that names the directory of a node.
const DIR_VARIABLE: &str = "SYMBOLON_DIR";
/// The variable in which systemd names the state directory of the service, or several.
const STATE_VARIABLE: &str = "STATE_DIRECTORY";
/// The environment file of the service that the Debian package installs.
const SERVICE_ENV_FILE: &str = "/etc/default/symbolon";

/// The node that `symbolon serve` runs.
pub(super) enum ServeTarget {
    /// An existing node's configuration file.
    File(PathBuf),
    /// A directory, perhaps without a node yet.
    Directory(PathBuf),
}

/// The place of the node that `serve` runs, given its options `--config` and `--dir`. Prints a notice if a new node
/// will be created in the default directory.
pub(super) fn serve_target(config: Option<PathBuf>, dir: Option<PathBuf>) -> Result<ServeTarget, Failure> {
    if let Some(config) = config {
        return Ok(ServeTarget::File(config));
    }
    if let Some(dir) = dir.or_else(|| env_var(DIR_VARIABLE).map(PathBuf::from)) {
        return Ok(ServeTarget::Directory(dir));
    }
    let user_dir = user_data_dir();
    let has_config = |dir: &PathBuf| dir.join(CONFIG_FILE).exists();
    if let Some(state) = env_var(STATE_VARIABLE) {
        let state = PathBuf::from(state.split(':').next().unwrap_or_default());
        // The configuration may be in /etc/symbolon, while the state directory has only the data.
        let elsewhere = Some(PathBuf::from(SYSTEM_DIRS[0])).filter(|dir| !has_config(&state) && has_config(dir));
        return Ok(elsewhere.map_or(ServeTarget::Directory(state), |dir| ServeTarget::File(dir.join(CONFIG_FILE))));
    }
    match (search_directories().find(has_config), user_dir) {
        (Some(found), user_dir) if user_dir.as_ref() != Some(&found) => {
            Ok(ServeTarget::File(found.join(CONFIG_FILE)))
        }
        (Some(_), Some(user_dir)) => Ok(ServeTarget::Directory(user_dir)),
        (None, Some(user_dir)) => {
            print(&format!(
                "No node found, so a new one will be created in the default directory, {}.\n\
                 To use another directory, stop the server and pass --dir DIR or set {DIR_VARIABLE}.\n\n",
                user_dir.display()
            ))?;
            Ok(ServeTarget::Directory(user_dir))
        }
        (_, None) => Err(Failure::Usage(format!(
            "no node directory specified: pass --dir DIR or set {DIR_VARIABLE} for a new node, or pass --config \
             FILE for an existing one"
        ))),
    }
}

/// Finds the configuration file of the local node to which commands connect.
pub(super) fn find_config(config: Option<&Path>) -> Result<PathBuf, Failure> {
    if let Some(config) = config {
        let dir = config.parent().unwrap_or(Path::new(""));
        return if awaits_setup(dir) { Err(not_set_up_error(dir)) } else { Ok(config.to_owned()) };
    }
    let mut inaccessible = None;
    for dir in search_directories() {
        if awaits_setup(&dir) {
            return Err(not_set_up_error(&dir));
        }
        match dir.join(CONFIG_FILE).try_exists() {
            Ok(true) => return Ok(dir.join(CONFIG_FILE)),
            Err(problem) if problem.kind() == ErrorKind::PermissionDenied => {
                inaccessible = inaccessible.or(Some(dir))
            }
            Ok(false) | Err(_) => {}
        }
    }
    Err(Failure::Usage(match inaccessible {
        Some(dir) => format!(
            "the node in {} belongs to another user: run this command as that user or with sudo, or pass \
             --url ORIGIN",
            dir.display()
        ),
        None => format!(
            "no node found: pass --config FILE for a local node, or --url ORIGIN for a remote one \
             (looked for {})",
            search_directories()
                .map(|dir| dir.join(CONFIG_FILE).display().to_string())
                .collect::<Vec<_>>()
                .join(" and ")
        ),
    }))
}

/// The directory of the local node, if that node is not set up yet.
pub(super) fn dir_awaiting_setup(config: Option<&Path>) -> Option<PathBuf> {
    let dir = match config {
        Some(config) => config.parent()?.to_owned(),
        None => search_directories().find(|dir| awaits_setup(dir) || dir.join(CONFIG_FILE).exists())?,
    };
    awaits_setup(&dir).then_some(dir)
}

/// The settings of the server that is waiting for setup in this directory.
pub(super) fn settings_before_setup(dir: &Path) -> Result<Settings, Failure> {
    first_start::read_settings(dir, environment(&dir.join(CONFIG_FILE))?).map_err(Failure::Usage)
}

/// The environment variables that set options of the node at `config`. Commands run as root also read the service's
/// variables, so that they find the address on which the node listens.
pub(super) fn environment(config: &Path) -> Result<Vec<(String, String)>, Failure> {
    let is_system = config.parent().is_some_and(|dir| SYSTEM_DIRS.map(Path::new).contains(&dir));
    let service_env = if is_system {
        as_caller(|| fs::read_to_string(SERVICE_ENV_FILE)).unwrap_or_default()
    } else {
        String::new()
    };
    let mut all = config::parse_env_file(&service_env);
    all.extend(super::environment()?);
    Ok(all.into_iter().collect())
}

/// The command that prints another link to the setup page of the new node in this directory.
pub(super) fn setup_link_command(dir: &Path) -> String {
    match search_directories().any(|usual| usual == dir) {
        true => "symbolon setup".to_owned(),
        false => format!("symbolon setup --dir {}", dir.display()),
    }
}

/// Prints another link to the setup page of a new node.
pub(super) fn print_setup_link(dir: Option<PathBuf>) -> Result<(), Failure> {
    let dirs: Vec<PathBuf> = dir.map_or_else(|| search_directories().collect(), |dir| vec![dir]);
    if let Some(dir) = dirs.iter().find(|dir| awaits_setup(dir)) {
        let create = || first_start::new_setup_link(dir).map_err(Failure::Failed);
        let link = super::node_user::as_node_user(&dir.join(CONFIG_FILE), create)?;
        let idle = || {
            format!("no server is running in {}: run `symbolon serve`, which prints a setup link", display_dir(dir))
        };
        return print(&format!("{}\n", *link.ok_or_else(|| Failure::Failed(idle()))?));
    }
    Err(Failure::Failed(match dirs.iter().find(|dir| dir.join(CONFIG_FILE).exists()) {
        Some(dir) => format!(
            "the node in {} is already set up: to add an administrator, run `symbolon user add NAME \
             --group admins`",
            display_dir(dir)
        ),
        None => {
            "no server is waiting for setup on this host: run `symbolon serve`, which prints a setup link".to_owned()
        }
    }))
}

/// Rejects a directory for a new node if a running server is waiting for setup in it.
pub(super) fn check_free_for_init(dir: &Path) -> Result<(), Failure> {
    match link::is_locked(dir) {
        true => Err(Failure::Usage(format!(
            "a server is waiting for setup in {}: stop it first and empty the directory, or open the link that \
             `{}` prints",
            display_dir(dir),
            setup_link_command(dir)
        ))),
        false => Ok(()),
    }
}

/// Rejects a restore if a running server is waiting for setup where the node's files belong. That server has no
/// database to lock yet, and would not load the restored files.
pub(super) fn check_free_for_restore(config: &Path, settings: &Settings) -> Result<(), Failure> {
    let parents = [config, &settings.identity_file, &settings.data_dir].into_iter().filter_map(Path::parent);
    match parents.chain([&*settings.data_dir]).find(|dir| link::is_locked(dir)) {
        Some(dir) => Err(Failure::Failed(format!(
            "a server is waiting for setup in {}: stop it first, and start it again after the restore",
            display_dir(dir)
        ))),
        None => Ok(()),
    }
}

/// Whether a directory waits for its first start. The files of a node may have been put into the directory by other
/// means in the meantime.
fn awaits_setup(dir: &Path) -> bool {
    dir.join(link::KEY_FILE).exists() && !dir.join("identity.key").exists()
}

fn not_set_up_error(dir: &Path) -> Failure {
    let problem =
        format!("the node in {} is not set up yet: open the link that `symbolon setup` prints", display_dir(dir));
    Failure::Failed(problem)
}

fn display_dir(dir: &Path) -> String {
    if dir.as_os_str().is_empty() { "the current directory".to_owned() } else { dir.display().to_string() }
}

/// The directories in which a node is looked for if none is named, the current directory first.
fn search_directories() -> impl Iterator<Item = PathBuf> {
    let named = env_var(DIR_VARIABLE).map(PathBuf::from);
    [PathBuf::new()].into_iter().chain(named).chain(SYSTEM_DIRS.map(PathBuf::from)).chain(user_data_dir())
}

/// The default node directory of an unprivileged user.
fn user_data_dir() -> Option<PathBuf> {
    let data = env_var("XDG_DATA_HOME").map(PathBuf::from).filter(|data| data.is_absolute());
    let data = data.or_else(|| Some(PathBuf::from(env_var("HOME")?).join(".local/share")));
    data.map(|data| data.join("symbolon"))
}
