//! Backups: one file that holds all that a node needs, which `tar` can list. The private parts are sealed under a passphrase, or left out. This
//! module never uses the terminal, and never touches a running node.
//!
//! A backup begins with its [`Manifest`] and ends with the hashes of all that it holds, signed by the node. So write access to the place where
//! backups are kept is not enough to add an administrator to one.

mod archive;
pub(crate) mod destination;
mod files;
mod owner;
mod seal;

use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use symbolon_core::time::Wall;

pub use archive::{ArchiveEntry, ArchiveWriter, Backup};
pub use files::{CONFIGURATION, DATABASE, IDENTITY, NodeFile, parts};
pub use owner::FileOwner;
pub use seal::Seal;

/// The backup format version that this build writes, and the newest that it reads.
pub const FORMAT: u32 = 1;

/// The manifest of a backup. It is not encrypted, so everybody who has the file can read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The form of the file.
    pub format: u32,
    pub build: String,
    /// When the backup was made, in milliseconds since 1970.
    pub made_ms: u64,
    pub node: String,
    pub name: String,
    pub peers: usize,
    /// Where its configuration lay.
    pub configuration: PathBuf,
    /// How the key is derived from the passphrase (a PHC string), if the members are sealed. If they are not, the private ones are left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed: Option<String>,
}

impl Manifest {
    /// When the backup was made.
    pub fn made(&self) -> Wall {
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
    /// Another program wrote the file.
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
        /// Where it shows.
        what: String,
    },
    #[error("{0} was encrypted with a different passphrase or key file")]
    WrongKey(PathBuf),
}
