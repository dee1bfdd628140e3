//! Migrates a database from the previous version to the current one.
//!
//! The new database is built next to the old one and replaces it atomically. So the path always has a complete
//! database, and an interrupted migration starts over. The old file is kept under another name, to allow a rollback
//! to the previous build.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rusqlite::{Connection, ErrorCode, OptionalExtension};
use symbolon_core::replica::{Row, StoreCheck, Table};
use symbolon_server_base::crypto::identity::write_atomically;
use symbolon_server_base::files::sync_parent_dir;
use symbolon_server_base::ports::StoreError;

use super::sqlite::{connect, create_private_file, for_each_row, prepare_database};
use super::writer::upsert_sql;

/// The suffix of the former files, which are kept.
const OLD_VERSION_SUFFIX: &str = "version-1";
/// The suffix of the new database until it is complete.
const UNFINISHED_SUFFIX: &str = "unfinished";
/// The suffixes of a SQLite database's files.
const FILE_SUFFIXES: [&str; 3] = ["", "-wal", "-shm"];

/// Whether the rows in this database have the earlier version. Each write of that version left a row in `meta`; before the first write there are
/// only pinned peers.
pub(super) fn needs_migration(connection: &Connection) -> rusqlite::Result<bool> {
    let has_tables = connection.table_exists(None, Table::Meta.name())?;
    let first = |table: Table| {
        let query = format!("SELECT key, value FROM {} LIMIT 1", table.name());
        let row = connection.query_row(&query, [], |row| Ok(Row { table, key: row.get(0)?, value: row.get(1)? }));
        row.optional()
    };
    Ok(has_tables
        && match first(Table::Meta)? {
            Some(meta) => meta.is_previous_version(),
            None => first(Table::Pinned)?.is_some_and(|pinned| pinned.is_previous_version()),
        })
}

/// Migrates the open database at `path`, and keeps a copy of the file with the pinned peers.
pub(super) fn migrate(path: &Path, peers: &Path, former: Connection) -> Result<(), StoreError> {
    let kept = replace_database(path, peers, former)
        .map_err(|problem| StoreError::Former { path: path.to_owned(), problem: problem.to_string() })?;
    tracing::info!(
        former = %kept.display(),
        "migrated the database from format version 1; the old file was kept: restore it if you downgrade"
    );
    Ok(())
}

/// Why a database cannot be migrated.
#[derive(Debug, thiserror::Error)]
pub(super) enum MigrationError {
    #[error("the disk is full: the new database requires as much space as the old one")]
    Full,
    #[error("the database is open in another program: close that program")]
    Busy,
    #[error(
        "{0}: restore a backup, or move the database elsewhere so that the node recovers its data from its peers"
    )]
    Damaged(String),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<rusqlite::Error> for MigrationError {
    fn from(problem: rusqlite::Error) -> MigrationError {
        match problem.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => MigrationError::Full,
            Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => MigrationError::Busy,
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => {
                MigrationError::Damaged(problem.to_string())
            }
            _ => MigrationError::Io(io::Error::other(problem)),
        }
    }
}

impl From<StoreError> for MigrationError {
    fn from(problem: StoreError) -> MigrationError {
        match problem {
            StoreError::Damaged { source, .. } | StoreError::Sqlite { source, .. } => source.into(),
            other => MigrationError::Io(io::Error::other(other)),
        }
    }
}

/// Replaces the old database with the new one. Returns the new name of the old file.
fn replace_database(path: &Path, peers: &Path, previous: Connection) -> Result<PathBuf, MigrationError> {
    // If the database path is a symlink, the old and the new file belong at its target.
    let path = fs::canonicalize(path)?;
    let new = with_suffix(&path, UNFINISHED_SUFFIX);
    // An interrupted migration may have left a partial file.
    remove_database_files(&new)?;
    if let Err(problem) = write_new_database(&previous, &new) {
        remove_database_files(&new)?;
        return Err(problem);
    }
    drop(previous);
    match fs::read(peers) {
        Ok(text) => write_atomically(&with_suffix(peers, OLD_VERSION_SUFFIX), &text, 0o600)?,
        Err(e) if e.kind() == ErrorKind::NotFound => {}
        Err(e) => return Err(e.into()),
    }
    // A hard link keeps the old file without leaving the path empty at any moment.
    let preserved = link_with_suffix(&path, OLD_VERSION_SUFFIX)?;
    fs::rename(&new, &path)?;
    sync_parent_dir(&path)?;
    Ok(preserved)
}

/// Writes the new database and reads it back. Afterwards the old and the new database are each a single file, without a
/// write-ahead log.
fn write_new_database(previous: &Connection, path: &Path) -> Result<(), MigrationError> {
    remove_wal(previous)?;
    create_private_file(path)?;
    let new = connect(path)?;
    // The new database is written without a write-ahead log, which would take as much space once more.
    remove_wal(&new)?;
    prepare_database(path, &new)?;
    let transaction = new.unchecked_transaction()?;
    let mut outcome = Ok(());
    for_each_row(previous, |row| {
        if outcome.is_ok() {
            outcome = insert_upgraded_row(&transaction, row);
        }
    })?;
    outcome?;
    transaction.commit()?;
    let (mut audit, mut outcome) = (StoreCheck::default(), Ok(()));
    for_each_row(&new, |row| {
        if outcome.is_ok() {
            outcome = audit.check_row(row);
        }
    })?;
    outcome.map_err(|problem| MigrationError::Damaged(problem.to_string()))?;
    if !audit.is_consistent() {
        return Err(MigrationError::Damaged("the data does not match its stored digest".into()));
    }
    drop(new);
    Ok(File::open(path)?.sync_all()?)
}

fn insert_upgraded_row(new: &Connection, row: Row) -> Result<(), MigrationError> {
    let table = row.table;
    let row = row.upgrade().map_err(|problem| MigrationError::Damaged(problem.to_string()))?;
    new.prepare_cached(upsert_sql(table))?.execute((row.key, row.value))?;
    Ok(())
}

/// Checkpoints and removes the write-ahead log, which SQLite would otherwise apply to another database with the same
/// name.
pub(super) fn remove_wal(connection: &Connection) -> Result<(), MigrationError> {
    let mode: String = connection.pragma_update_and_check(None, "journal_mode", "DELETE", |row| row.get(0))?;
    match &*mode {
        "delete" => Ok(()),
        _ => Err(MigrationError::Busy),
    }
}

/// Creates a hard link to the file with this suffix. If another file has that name, a number is appended.
pub fn link_with_suffix(path: &Path, suffix: &str) -> io::Result<PathBuf> {
    let mut number = 1;
    loop {
        let name = match number {
            1 => with_suffix(path, suffix),
            _ => with_suffix(path, &format!("{suffix}.{number}")),
        };
        match fs::hard_link(path, &name) {
            Err(e) if e.kind() == ErrorKind::AlreadyExists && !is_same_file(path, &name)? => number += 1,
            // The file has this second name already: another process ended after this step.
            Err(e) if e.kind() == ErrorKind::AlreadyExists => return Ok(name),
            outcome => return outcome.map(|()| name),
        }
    }
}

fn is_same_file(one: &Path, other: &Path) -> io::Result<bool> {
    let [one, other] = [fs::metadata(one)?, fs::metadata(other)?];
    Ok((one.dev(), one.ino()) == (other.dev(), other.ino()))
}

pub(super) fn remove_database_files(database: &Path) -> io::Result<()> {
    FILE_SUFFIXES.into_iter().try_for_each(|suffix| {
        let mut name = database.as_os_str().to_owned();
        name.push(suffix);
        match fs::remove_file(PathBuf::from(name)) {
            Err(e) if e.kind() != ErrorKind::NotFound => Err(e),
            _ => Ok(()),
        }
    })
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(suffix);
    name.into()
}
