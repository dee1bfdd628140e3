//! Migrates a database from the previous version to the current one.
//!
//! The new database is built beside the former one and replaces it atomically. So the path always holds a complete
//! database, and an interrupted migration starts over. The former file is kept under another name, to allow a rollback
//! to the former build.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rusqlite::{Connection, ErrorCode, OptionalExtension};
use symbolon_core::replica::{Audit, Row, Table};

use super::sqlite::{connect, create_private, each_row, prepare};
use super::writer::put;
use crate::crypto::identity::write_over;
use crate::runtime::ports::StoreError;

/// The suffix of the former files, which are kept.
const KEPT: &str = "version-1";
/// The suffix of the new database until it is complete.
const UNFINISHED: &str = "unfinished";
/// The files of a database.
const FILES: [&str; 3] = ["", "-wal", "-shm"];

/// Whether the rows in this database have the earlier version. Each write of that version left a row in `meta`; before the first write there are
/// only pinned peers.
pub(super) fn is_former(connection: &Connection) -> rusqlite::Result<bool> {
    let has_tables = connection.table_exists(None, Table::Meta.name())?;
    let first = |table: Table| {
        let query = format!("SELECT key, value FROM {} LIMIT 1", table.name());
        let row = connection.query_row(&query, [], |row| Ok(Row { table, key: row.get(0)?, value: row.get(1)? }));
        row.optional()
    };
    Ok(has_tables
        && match first(Table::Meta)? {
            Some(meta) => meta.is_former(),
            None => first(Table::Pinned)?.is_some_and(|pinned| pinned.is_former()),
        })
}

/// Migrates the database at `path`, which `former` has open, and keeps a copy of the file with the pinned peers.
pub(super) fn bring_up(path: &Path, peers: &Path, former: Connection) -> Result<(), StoreError> {
    let kept = replace(path, peers, former)
        .map_err(|problem| StoreError::Former { path: path.to_owned(), problem: problem.to_string() })?;
    tracing::info!(
        former = %kept.display(),
        "migrated the database from format version 1; the old file was kept: restore it if you downgrade"
    );
    Ok(())
}

/// Why a database cannot be brought up to date.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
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

impl From<rusqlite::Error> for Obstacle {
    fn from(problem: rusqlite::Error) -> Obstacle {
        match problem.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => Obstacle::Full,
            Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => Obstacle::Busy,
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) => Obstacle::Damaged(problem.to_string()),
            _ => Obstacle::Io(io::Error::other(problem)),
        }
    }
}

impl From<StoreError> for Obstacle {
    fn from(problem: StoreError) -> Obstacle {
        match problem {
            StoreError::Damaged { source, .. } | StoreError::Sqlite { source, .. } => source.into(),
            other => Obstacle::Io(io::Error::other(other)),
        }
    }
}

/// Puts the new database in the place of the former one. Returns the name that the former file has now.
fn replace(path: &Path, peers: &Path, former: Connection) -> Result<PathBuf, Obstacle> {
    // If the database path is a symlink, the old and the new file belong at its target.
    let path = fs::canonicalize(path)?;
    let new = beside(&path, UNFINISHED);
    remove(&new)?;
    if let Err(problem) = write_new(&former, &new) {
        remove(&new)?;
        return Err(problem);
    }
    drop(former);
    match fs::read(peers) {
        Ok(text) => write_over(&beside(peers, KEPT), &text, 0o600)?,
        Err(e) if e.kind() == ErrorKind::NotFound => {}
        Err(e) => return Err(e.into()),
    }
    let kept = keep(&path, KEPT)?;
    fs::rename(&new, &path)?;
    File::open(path.parent().unwrap_or(Path::new("/")))?.sync_all()?;
    Ok(kept)
}

/// Writes the new database and reads it back. Afterwards the old and the new database are each a single file, without a
/// write-ahead log.
fn write_new(former: &Connection, path: &Path) -> Result<(), Obstacle> {
    fold(former)?;
    create_private(path)?;
    let new = connect(path)?;
    // The new database is written without a write-ahead log, which would take as much space once more.
    fold(&new)?;
    prepare(path, &new)?;
    let transaction = new.unchecked_transaction()?;
    let mut outcome = Ok(());
    each_row(former, |row| {
        if outcome.is_ok() {
            outcome = add(&transaction, row);
        }
    })?;
    outcome?;
    transaction.commit()?;
    let (mut audit, mut outcome) = (Audit::default(), Ok(()));
    each_row(&new, |row| {
        if outcome.is_ok() {
            outcome = audit.take(row);
        }
    })?;
    outcome.map_err(|problem| Obstacle::Damaged(problem.to_string()))?;
    if !audit.is_sound() {
        return Err(Obstacle::Damaged("the data does not match its stored digest".into()));
    }
    drop(new);
    Ok(File::open(path)?.sync_all()?)
}

fn add(new: &Connection, row: Row) -> Result<(), Obstacle> {
    let table = row.table;
    let row = row.brought_up().map_err(|problem| Obstacle::Damaged(problem.to_string()))?;
    new.prepare_cached(put(table))?.execute((row.key, row.value))?;
    Ok(())
}

/// Moves the content of the write-ahead log into the database, and removes the log: SQLite would take it for that of another database with the same
/// name.
pub(super) fn fold(connection: &Connection) -> Result<(), Obstacle> {
    let mode: String = connection.pragma_update_and_check(None, "journal_mode", "DELETE", |row| row.get(0))?;
    match &*mode {
        "delete" => Ok(()),
        _ => Err(Obstacle::Busy),
    }
}

/// Gives the file a second name with this suffix. If another file has that name, a number is added.
pub fn keep(path: &Path, end: &str) -> io::Result<PathBuf> {
    let mut number = 1;
    loop {
        let name = match number {
            1 => beside(path, end),
            _ => beside(path, &format!("{end}.{number}")),
        };
        match fs::hard_link(path, &name) {
            Err(e) if e.kind() == ErrorKind::AlreadyExists && !is_same(path, &name)? => number += 1,
            // The file has this second name already: another process ended after this step.
            Err(e) if e.kind() == ErrorKind::AlreadyExists => return Ok(name),
            outcome => return outcome.map(|()| name),
        }
    }
}

fn is_same(one: &Path, other: &Path) -> io::Result<bool> {
    let [one, other] = [fs::metadata(one)?, fs::metadata(other)?];
    Ok((one.dev(), one.ino()) == (other.dev(), other.ino()))
}

pub(super) fn remove(database: &Path) -> io::Result<()> {
    FILES.into_iter().try_for_each(|suffix| {
        let mut name = database.as_os_str().to_owned();
        name.push(suffix);
        match fs::remove_file(PathBuf::from(name)) {
            Err(e) if e.kind() != ErrorKind::NotFound => Err(e),
            _ => Ok(()),
        }
    })
}

fn beside(path: &Path, end: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(end);
    name.into()
}
