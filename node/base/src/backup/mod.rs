//! Backups: a single tar archive with everything that a node needs. Private files are encrypted with a passphrase, or
//! omitted. This module never uses the terminal or changes a running node.
//!
//! A backup starts with its [`Manifest`] and ends with the hashes of its contents, signed by the node. Write access
//! to the backup storage is therefore not enough to add an administrator to a backup.

mod archive;
pub(crate) mod cipher;
pub mod destination;
mod files;
mod marker;
pub(crate) mod owner;

use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use symbolon_core::time::Wall;

pub use archive::{ArchiveEntry, ArchiveWriter, Backup};
pub use cipher::BackupCipher;
pub use files::{CONFIGURATION, DATABASE, IDENTITY, NodeFile, node_files};
pub use marker::destination_changed;
pub use owner::FileOwner;

/// The backup format version that this build writes, and the newest that it reads.
pub const FORMAT: u32 = 1;

/// The metadata of a backup. It is never encrypted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The backup format version.
    pub format: u32,
    pub build: String,
    /// When the backup was made, in milliseconds since 1970.
    pub made_ms: u64,
    pub node: String,
    pub name: String,
    pub peers: usize,
    /// The position of the database's last write, which reveals a later rollback. Older builds store none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// The path of the node's configuration file at the time of the backup.
    pub configuration: PathBuf,
    /// The key derivation parameters as a PHC string, if the backup is encrypted. An unencrypted backup omits private
    /// files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed: Option<String>,
}

impl Manifest {
    /// When the backup was made.
    pub fn created_at(&self) -> Wall {
        Wall(self.made_ms)
    }
}

/// Why a backup cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// An error of the file system.
    #[error("{path}: {source}", path = path.display())]
    Io {
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The file is not a Symbolon backup.
    #[error("{0} is not a backup created by `symbolon backup`")]
    Strange(PathBuf),
    /// A newer build wrote the file.
    #[error(
        "{path} was created by a newer version, symbolon {build}: restore it with that version",
        path = path.display()
    )]
    Newer { path: PathBuf, build: String },
    /// The backup file has changed since it was written.
    #[error("{path} is damaged ({what}): use another copy or a different backup", path = path.display())]
    Damaged {
        path: PathBuf,
        /// A description of the damage.
        what: String,
    },
    #[error("{0} was encrypted with a different passphrase or key file")]
    WrongKey(PathBuf),
}
