//! The real directory in which the production store keeps a simulated node's files, and copies of those files.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::storage::store::SqliteStorage;
use tempfile::TempDir;

pub(super) const DATABASE: &str = "symbolon.db";
pub(super) const PEERS_FILE: &str = "identity.peers";
pub(super) const IMPORTS_FILE: &str = "identity.imports";
pub(super) const POSITION_FILE: &str = "identity.position";

const PREFIX: &str = "symbolon-sim-";
/// A file system in memory, which is used if it has enough free space.
const RAM_DISK: &str = "/dev/shm";
const MIN_RAM_DISK_BYTES: u64 = 1 << 30;

pub(super) struct Directory(TempDir);

/// The files that a process would leave behind if it ended now, by name.
#[derive(Clone, Default)]
pub(super) struct Image(pub BTreeMap<String, Vec<u8>>);

impl Directory {
    pub(super) fn new() -> Directory {
        let has_space =
            rustix::fs::statvfs(RAM_DISK).is_ok_and(|space| space.f_bavail * space.f_frsize >= MIN_RAM_DISK_BYTES);
        let in_memory = has_space.then(|| TempDir::with_prefix_in(PREFIX, RAM_DISK).ok()).flatten();
        Directory(in_memory.unwrap_or_else(|| TempDir::with_prefix(PREFIX).expect("temporary files are writable")))
    }

    pub(super) fn root(&self) -> &Path {
        self.0.path()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.root().join(name)
    }

    /// The production store in this directory, without fault points.
    pub(super) fn storage(&self) -> SqliteStorage {
        // The clock only names damaged files, and the node never sees those names.
        SqliteStorage::new(self.path(DATABASE), self.path(PEERS_FILE), Arc::new(SystemClock::default()))
    }

    pub(super) fn capture(&self) -> io::Result<Image> {
        Image::capture(self.root())
    }

    /// Replaces all files. No connection may be open.
    pub(super) fn install(&self, image: &Image) -> io::Result<()> {
        for entry in fs::read_dir(self.root())? {
            fs::remove_file(entry?.path())?;
        }
        image.0.iter().try_for_each(|(name, content)| self.write(name, content))
    }

    pub(super) fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let mut options = OpenOptions::new();
        options.create(true).truncate(true).write(true).mode(0o600).open(self.path(name))?.write_all(content)
    }
}

impl Image {
    pub(super) fn capture(root: &Path) -> io::Result<Image> {
        let mut image = Image::default();
        for entry in fs::read_dir(root)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();

            // The store never reads a database that it has replaced, so only that file's name matters.
            let is_replaced = [".unsound-", ".before-restore", ".version-"].iter().any(|part| name.contains(part));
            if !name.ends_with("-shm") && !name.ends_with(".lock") {
                image.0.insert(name, if is_replaced { Vec::new() } else { fs::read(entry.path())? });
            }
        }
        Ok(image)
    }

    /// Replaces the database and its write-ahead log by a single file, or by nothing.
    pub(super) fn replace_database(&mut self, database: Option<&[u8]>) {
        self.0.remove(DATABASE);
        self.0.remove(&format!("{DATABASE}-wal"));
        self.0.extend(database.map(|content| (DATABASE.to_owned(), content.to_vec())));
    }

    pub(super) fn database(&self) -> Option<&[u8]> {
        self.0.get(DATABASE).map(Vec::as_slice)
    }
}

/// Removes the random names of directories from a message, so that it is the same in every replay.
pub(super) fn without_directories(message: &str) -> String {
    let words = message.split(' ').map(|word| match word.rsplit_once('/') {
        Some((directory, name)) if directory.contains(PREFIX) => name,
        _ => word,
    });
    Vec::from_iter(words).join(" ")
}
