//! The errors from opening or using a node's database. Each names the file that it is about.

use std::path::PathBuf;

use rusqlite::ErrorCode;

/// The reason why the store cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another process uses the database.
    #[error("{0} is in use by another process: give each node its own node.data_dir")]
    Locked(PathBuf),
    /// A newer build has written the database.
    #[error(
        "{path} has store version {found}, but this version of Symbolon supports only up to {known}: run the newer \
         version, or restore a backup"
    )]
    Newer {
        path: PathBuf,
        /// The schema version of the database.
        found: u32,
        /// The newest schema version that this build supports.
        known: u32,
    },
    /// An earlier build has written the database, and it cannot be brought up to date.
    #[error("{path} was written by an earlier version and cannot be converted, so it was left unchanged: {problem}")]
    Former {
        path: PathBuf,
        /// The reason why the migration failed, and how to fix it.
        problem: String,
    },
    /// The node may not write to the database file or to its directory.
    #[error(
        "{0} is not writable: the file and its directory must be owned by the user that runs the node, and the file \
         must have mode 600"
    )]
    ReadOnly(PathBuf),
    /// Other users may access the file.
    #[error("{path} has mode {mode:03o} but contains secrets: run chmod 600 on it")]
    Mode {
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The file is damaged or not a database.
    #[error("{path} is damaged: {source}{}", damage_remedy(.source))]
    Damaged { path: PathBuf, source: rusqlite::Error },
    /// The file system has no space for the database.
    #[error(
        "cannot open {path}, because the disk is full ({free_bytes} bytes free): free some space or enlarge the disk, \
         but do not delete the database's -wal file"
    )]
    Full {
        path: PathBuf,
        /// The space that is available to the node's user.
        free_bytes: u64,
    },
    /// Any other error of SQLite.
    #[error("{path}: {source}")]
    Sqlite { path: PathBuf, source: rusqlite::Error },
    /// An error of the file system.
    #[error("{path}: {source}")]
    Io {
        path: PathBuf,
        /// The error of the operating system.
        source: std::io::Error,
    },
}

/// The remedy for damage that the node does not set aside automatically.
fn damage_remedy(source: &rusqlite::Error) -> &'static str {
    match source.sqlite_error_code() {
        Some(ErrorCode::NotADatabase) => {
            ": restore a backup, or move the file elsewhere so that the node recovers its data from its peers"
        }
        _ => "",
    }
}

/// With less free space than this, a failed write is attributed to the disk being full.
const LOW_SPACE_BYTES: u64 = 1 << 20;

impl StoreError {
    /// Converts this error to [`StoreError::Full`] if a lack of space explains it. SQLite reports only a general I/O
    /// error when it cannot extend its shared-memory file.
    pub fn with_free_space(self, free_bytes: u64) -> StoreError {
        let is_full = |source: &rusqlite::Error| match source.sqlite_error_code() {
            Some(ErrorCode::SystemIoFailure | ErrorCode::CannotOpen) => free_bytes < LOW_SPACE_BYTES,
            code => code == Some(ErrorCode::DiskFull),
        };
        match self {
            StoreError::Sqlite { path, source } if is_full(&source) => StoreError::Full { path, free_bytes },
            StoreError::Io { path, source } if source.kind() == std::io::ErrorKind::StorageFull => {
                StoreError::Full { path, free_bytes }
            }
            other => other,
        }
    }

    /// Returns true if the file is a damaged database. A file that is not a database at all may belong to another
    /// program, so the node must not move it.
    pub fn is_corrupt(&self) -> bool {
        match self {
            StoreError::Damaged { source, .. } => source.sqlite_error_code() != Some(ErrorCode::NotADatabase),
            StoreError::Locked(_) | StoreError::Newer { .. } | StoreError::Full { .. } => false,
            StoreError::ReadOnly(_) | StoreError::Mode { .. } => false,
            StoreError::Former { .. } | StoreError::Sqlite { .. } | StoreError::Io { .. } => false,
        }
    }
}
