//! The files that a node's configuration names: the data directory, provider secrets, users and the cluster file.

use std::path::{Path, PathBuf};

use symbolon_base::config::cluster_file::ClusterFile;
use symbolon_base::config::{self, Settings, UsersError};
use symbolon_base::permissions::create_node_dir;
use symbolon_base::runtime::handle::Handle;
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_core::config::StaticUser;
use symbolon_core::state::Roster;
use tokio::sync::watch;

use super::NodeError;

pub(super) fn create_data_dir(settings: &Settings) -> Result<(), NodeError> {
    let failed = |source| NodeError::Io { key: "node.data_dir", path: settings.data_dir.clone(), source };
    create_node_dir(&settings.data_dir).map_err(failed)
}

/// The upstream providers, with the secrets from their files.
pub fn load_upstreams(settings: &Settings) -> Result<Vec<symbolon_core::config::Upstream>, NodeError> {
    symbolon_base::config::upstreams::load_with_secrets(settings).map_err(|(path, problem)| NodeError::Io {
        key: "upstream.client_secret_file",
        path,
        source: std::io::Error::other(problem),
    })
}

/// The users of the static file. Warnings about the file are logged.
pub fn load_users(settings: &Settings) -> Result<Vec<StaticUser>, NodeError> {
    let (users, warnings) = users_with_warnings(settings)?;
    warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    Ok(users)
}

/// The users of the static file, and the warnings about it.
pub fn users_with_warnings(settings: &Settings) -> Result<(Vec<StaticUser>, Vec<UsersError>), NodeError> {
    let Some(path) = &settings.users_file else { return Ok(Default::default()) };
    let text =
        config::read_text(path).map_err(|source| NodeError::Io { key: "users.file", path: path.clone(), source })?;
    Ok(config::parse_users_with_warnings(path, &text)?)
}

/// The file that records which cluster the node belongs to, if there is one.
pub fn load_cluster_file(settings: &Settings) -> Result<Option<ClusterFile>, NodeError> {
    let path = settings.cluster_file();
    ClusterFile::read(&path).map_err(|source| NodeError::Io { key: "node.identity_file", path, source })
}

/// Whether a node without a database can get its data back: it has joined a cluster, and the copy of its peers exists.
pub fn knows_its_peers(settings: &Settings) -> bool {
    let has_joined = |file: ClusterFile| file.statements.iter().any(|statement| statement.invitation.is_some());
    settings.peers_file().exists() && load_cluster_file(settings).ok().flatten().is_some_and(has_joined)
}

/// Writes the cluster file again if it was lost, or names a replaced key. The replica has found the cluster key on its disk, and finds it there again if the file cannot be
/// written.
pub(super) fn rewrite_cluster_file(path: &Path, roster: &Roster) {
    let Some(file) = ClusterFile::from_roster(roster) else { return };
    match file.replace(path) {
        Ok(()) => tracing::info!(
            path = %path.display(),
            "the cluster file was missing or outdated, and has been recreated from local data"
        ),
        Err(problem) => tracing::warn!(
            %problem,
            path = %path.display(),
            "the cluster file is missing or outdated, and cannot be recreated"
        ),
    }
}

/// Rewrites the cluster file whenever the node replaces its cluster key, because `init --like` and backups copy the file.
pub(super) async fn follow_cluster_key(handle: Handle, path: PathBuf, mut stop: watch::Receiver<bool>) {
    let mut known = handle.view().roster.key().copied();
    loop {
        tokio::select! {
            biased;
            () = handle.wait_for_view(|view| view.roster.key().is_some_and(|key| Some(*key) != known)) => {}
            () = wait_for_stop(&mut stop) => return,
        }

        // The command that creates the first key writes the file itself.
        let roster = handle.view().roster.clone();
        if std::mem::replace(&mut known, roster.key().copied()).is_some() {
            rewrite_cluster_file(&path, &roster);
        }
    }
}
