//! Checks that the store replaces files in a way that survives a power loss: it syncs the new file, renames it, and
//! syncs the directory. SQLite's own writes are not modeled.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Result, ensure};

use super::directory::{DATABASE, IMPORTS_FILE, PEERS_FILE};

const TRACKED_FILES: [&str; 3] = [DATABASE, PEERS_FILE, IMPORTS_FILE];

/// Identifies a file and, except for the database, its content.
#[derive(Clone, Copy, PartialEq, Eq)]
struct FileVersion {
    inode: u64,
    bytes: u64,
    modified: Option<SystemTime>,
}

pub(super) struct SyncTracker {
    root: PathBuf,
    /// The tracked files at the last sync of the directory.
    durable: [Option<FileVersion>; 3],
    /// The files that have been synced since then.
    synced: Vec<FileVersion>,
}

impl SyncTracker {
    pub(super) fn new(root: &Path) -> SyncTracker {
        SyncTracker { root: root.to_owned(), durable: [None; 3], synced: Vec::new() }
    }

    pub(super) fn record_sync(&mut self, path: &Path) -> Result<()> {
        if !path.is_dir() {
            self.synced.extend(version(path));
            return Ok(());
        }

        self.check_replacements()?;
        self.assume_durable();
        Ok(())
    }

    /// Accepts the present files, after the simulator has changed them or interrupted the store.
    pub(super) fn assume_durable(&mut self) {
        self.durable = TRACKED_FILES.map(|name| version(&self.root.join(name)));
        self.synced.clear();
    }

    /// Checks that a power loss would now leave each file whole. Returns a file whose replacement it could undo.
    pub(super) fn check_replacements(&mut self) -> Result<Option<&'static str>> {
        let mut undurable = None;
        for (name, durable) in TRACKED_FILES.into_iter().zip(&mut self.durable) {
            let current = version(&self.root.join(name));
            let is_same_file = current.map(|file| file.inode) == durable.map(|file| file.inode);

            // SQLite creates and changes the database itself.
            if name == DATABASE && (is_same_file || current.is_none() || durable.is_none()) {
                *durable = current;
            } else if current != *durable {
                let is_synced = current.is_some_and(|file| self.synced.contains(&file));
                ensure!(current.is_some(), "{name} is missing, so a crash would lose it");
                ensure!(!is_same_file, "{name} is overwritten in place, so a crash could leave half of it");
                ensure!(
                    is_synced,
                    "{name} is replaced by a file that was not synced, which a power loss could empty"
                );
                undurable = Some(name);
            }
        }
        Ok(undurable)
    }
}

fn version(path: &Path) -> Option<FileVersion> {
    let file = fs::metadata(path).ok()?;
    Some(FileVersion { inode: file.ino(), bytes: file.len(), modified: file.modified().ok() })
}
