//! Finds the position of a single node's latest scheduled backup. Backups on another disk are the only evidence that
//! survives a rollback of the whole machine.

use std::fs;
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use symbolon_base::backup::Manifest;
use symbolon_base::config::Settings;
use symbolon_core::crdt::NodeId;
use symbolon_core::wire::position::WritePosition;

use super::store;

/// A start waits this long for the backup directory, which may be on a network file system that hangs.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How many of the latest backups are read. A wrong clock may have dated some of them.
const MAX_BACKUPS: usize = 8;

/// The greatest position in the node's scheduled backups. `None` if it has peers, or none can be read in time.
pub(crate) fn latest_backup_position(settings: &Settings) -> Option<WritePosition> {
    if store::has_peers(&settings.peers_file()) {
        return None;
    }
    let node = store::recorded_node(&settings.imports_file())?;
    let directory = settings.backup_dir.clone().unwrap_or_else(|| settings.data_dir.join("backups"));
    let (sender, result) = mpsc::channel();
    thread::Builder::new().name("backup-scan".into()).spawn(move || sender.send(scan(&directory, node))).ok()?;
    result.recv_timeout(TIMEOUT).unwrap_or_else(|_| {
        tracing::warn!("node.backup_dir does not respond, so the database was not compared with the latest backup");
        None
    })
}

/// The greatest position in the latest backups of `node`. This blocks if the directory hangs.
pub(crate) fn scan(directory: &Path, node: NodeId) -> Option<WritePosition> {
    let prefix = format!("scheduled-{node}-");
    let names = fs::read_dir(directory).ok()?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let mut names: Vec<String> = names.filter(|name| name.starts_with(&prefix) && name.ends_with(".tar")).collect();
    names.sort_unstable();
    let manifests = names.iter().rev().take(MAX_BACKUPS).filter_map(|name| Manifest::peek(&directory.join(name)));
    let own = manifests.filter(|manifest| manifest.node == node.to_string());
    own.filter_map(|manifest| WritePosition::parse(&manifest.position?)).max()
}
