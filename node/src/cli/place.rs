//! Locates a node on this machine: its configuration, or the directory that waits for a first start.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::{Failure, print, variable};
use symbolon_server::config::{self, Settings};
use symbolon_server::setup::first_start::{self, CONFIG, link};
use symbolon_server::setup::own_command::OF_MACHINE;

/// The variable that names the directory of a node.
const NAMED: &str = "SYMBOLON_DIR";
/// The variable in which systemd names the state directory of the service, or several.
const STATE: &str = "STATE_DIRECTORY";
/// The environment file of the service that the Debian package installs.
const OF_SERVICE: &str = "/etc/default/symbolon";

/// What `serve` serves.
pub(super) enum ServeTarget {
    /// A configuration that is there.
    File(PathBuf),
    /// A directory, perhaps without a node yet.
    Home(PathBuf),
}

/// The place of the node that `serve` runs, given its options `--config` and `--dir`. Prints a notice if a new node
/// will be created in the default directory.
pub(super) fn of_server(config: Option<PathBuf>, dir: Option<PathBuf>) -> Result<ServeTarget, Failure> {
    if let Some(config) = config {
        return Ok(ServeTarget::File(config));
    }
    if let Some(dir) = dir.or_else(|| variable(NAMED).map(PathBuf::from)) {
        return Ok(ServeTarget::Home(dir));
    }
    let own = of_person();
    let is_there = |dir: &PathBuf| dir.join(CONFIG).exists();
    if let Some(state) = variable(STATE) {
        let state = PathBuf::from(state.split(':').next().unwrap_or_default());
        // The configuration may be in /etc/symbolon, while the state directory has only the data.
        let elsewhere = Some(PathBuf::from(OF_MACHINE[0])).filter(|dir| !is_there(&state) && is_there(dir));
        return Ok(elsewhere.map_or(ServeTarget::Home(state), |dir| ServeTarget::File(dir.join(CONFIG))));
    }
    match (directories().find(is_there), own) {
        (Some(found), own) if own.as_ref() != Some(&found) => Ok(ServeTarget::File(found.join(CONFIG))),
        (Some(_), Some(own)) => Ok(ServeTarget::Home(own)),
        (None, Some(own)) => {
            print(&format!(
                "No node found, so a new one will be created in the default directory, {}.\n\
                 To use another directory, stop the server and pass --dir DIR or set {NAMED}.\n\n",
                own.display()
            ))?;
            Ok(ServeTarget::Home(own))
        }
        (_, None) => Err(Failure::Usage(format!(
            "no node directory specified: pass --dir DIR or set {NAMED} for a new node, or pass --config \
             FILE for an existing one"
        ))),
    }
}

/// The configuration of the node that commands ask.
pub(super) fn of_commands(config: Option<&Path>) -> Result<PathBuf, Failure> {
    if let Some(config) = config {
        let dir = config.parent().unwrap_or(Path::new(""));
        return if waits(dir) { Err(not_yet(dir)) } else { Ok(config.to_owned()) };
    }
    let mut closed = None;
    for dir in directories() {
        if waits(&dir) {
            return Err(not_yet(&dir));
        }
        match dir.join(CONFIG).try_exists() {
            Ok(true) => return Ok(dir.join(CONFIG)),
            Err(problem) if problem.kind() == ErrorKind::PermissionDenied => closed = closed.or(Some(dir)),
            Ok(false) | Err(_) => {}
        }
    }
    Err(Failure::Usage(match closed {
        Some(dir) => format!(
            "the node in {} belongs to another user: run this command as that user or with sudo, or pass \
             --url ORIGIN",
            dir.display()
        ),
        None => format!(
            "no node found: pass --config FILE for a local node, or --url ORIGIN for a remote one \
             (looked for {})",
            directories().map(|dir| dir.join(CONFIG).display().to_string()).collect::<Vec<_>>().join(" and ")
        ),
    }))
}

/// The environment variables that set options of the node at `config`. Commands run as root also read the service's
/// variables, so that they find the address on which the node listens.
pub(super) fn environment(config: &Path) -> Result<Vec<(String, String)>, Failure> {
    let is_of_machine = config.parent().is_some_and(|dir| OF_MACHINE.map(Path::new).contains(&dir));
    let of_service = if is_of_machine { fs::read_to_string(OF_SERVICE).unwrap_or_default() } else { String::new() };
    let mut all = config::variables(&of_service);
    all.extend(super::environment()?);
    Ok(all.into_iter().collect())
}

/// The command that prints another link to the setup page of the new node in this directory.
pub(super) fn command_for_link(dir: &Path) -> String {
    match directories().any(|usual| usual == dir) {
        true => "symbolon setup".to_owned(),
        false => format!("symbolon setup --dir {}", dir.display()),
    }
}

/// Prints another link to the setup page of a new node.
pub(super) fn print_link(dir: Option<PathBuf>) -> Result<(), Failure> {
    let places: Vec<PathBuf> = dir.map_or_else(|| directories().collect(), |dir| vec![dir]);
    if let Some(dir) = places.iter().find(|dir| waits(dir)) {
        let link = first_start::another_link(dir).map_err(Failure::Failed)?;
        let idle =
            || format!("no server is running in {}: run `symbolon serve`, which prints a setup link", shown(dir));
        return print(&format!("{}\n", *link.ok_or_else(|| Failure::Failed(idle()))?));
    }
    Err(Failure::Failed(match places.iter().find(|dir| dir.join(CONFIG).exists()) {
        Some(dir) => format!(
            "the node in {} is already set up: to add an administrator, run `symbolon user add NAME \
             --group admins`",
            shown(dir)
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
            shown(dir),
            command_for_link(dir)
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
            shown(dir)
        ))),
        None => Ok(()),
    }
}

/// Whether a directory waits for its first start. The files of a node may have been put into the directory by other
/// means in the meantime.
fn waits(dir: &Path) -> bool {
    dir.join(link::FILE).exists() && !dir.join("identity.key").exists()
}

fn not_yet(dir: &Path) -> Failure {
    let problem = format!("the node in {} is not set up yet: open the link that `symbolon setup` prints", shown(dir));
    Failure::Failed(problem)
}

fn shown(dir: &Path) -> String {
    if dir.as_os_str().is_empty() { "the current directory".to_owned() } else { dir.display().to_string() }
}

/// The directories in which a node is looked for if none is named, the current directory first.
fn directories() -> impl Iterator<Item = PathBuf> {
    let named = variable(NAMED).map(PathBuf::from);
    [PathBuf::new()].into_iter().chain(named).chain(OF_MACHINE.map(PathBuf::from)).chain(of_person())
}

/// The directory of a node that people run for themselves, without being root.
fn of_person() -> Option<PathBuf> {
    let data = variable("XDG_DATA_HOME").map(PathBuf::from).filter(|data| data.is_absolute());
    let data = data.or_else(|| Some(PathBuf::from(variable("HOME")?).join(".local/share")));
    data.map(|data| data.join("symbolon"))
}
