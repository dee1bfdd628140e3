//! Converts a database of an earlier release to the current store version.
//!
//! | Version | Stored as | Conversion |
//! |---|---|---|
//! | 1 | `user_version` 1, rows of version 1 | The rows are rewritten |
//! | 2 | `user_version` 1 | `user_version` is raised, so that earlier releases refuse the database |
//!
//! A copy is converted next to the database, and replaces it atomically. So the path always has a complete database,
//! and an interrupted conversion starts over. The old file is kept under another name.
//!
//! Only local data can change here. Digests cover the bytes of replicated values, so a value that was rewritten in
//! place would differ from the peers' value of the same version.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rusqlite::{Connection, ErrorCode, OpenFlags, OptionalExtension};
use symbolon_base::crypto::identity::write_atomically;
use symbolon_base::ports::StoreError;
use symbolon_core::replica::{Row, StoreCheck, Table};

use super::fault_points::{DurableStep, FaultPoints, StepError};
use super::sqlite::{STORE_VERSION, for_each_row, read_user_version};
use super::writer::upsert_sql;

/// The suffix of the new database until it is complete.
const UNFINISHED_SUFFIX: &str = "unfinished";
/// The suffixes of a SQLite database's files.
const FILE_SUFFIXES: [&str; 3] = ["", "-wal", "-shm"];

/// The store version of an earlier release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlierVersion {
    One = 1,
    Two = 2,
}

impl EarlierVersion {
    /// The version of the database at `path`, which a node may have open. `None` if the database is missing, cannot be
    /// read, or requires no conversion.
    pub fn of_file(path: &Path) -> Option<EarlierVersion> {
        let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).ok()?;
        EarlierVersion::of(&connection).ok()?
    }

    /// The version of this database, or `None` if it requires no conversion.
    pub(super) fn of(connection: &Connection) -> rusqlite::Result<Option<EarlierVersion>> {
        if !(1..STORE_VERSION).contains(&read_user_version(connection)?) {
            return Ok(None);
        }

        // Each write leaves a row in `meta`. Before the first write, there are only pinned peers.
        let row = match first_row(connection, Table::Meta)? {
            Some(meta) => Some(meta),
            None => first_row(connection, Table::Pinned)?,
        };
        let has_version_1_rows = row.is_some_and(|row| row.is_previous_version());
        Ok(Some(if has_version_1_rows { EarlierVersion::One } else { EarlierVersion::Two }))
    }

    /// The suffix under which the conversion keeps the old files.
    pub fn suffix(self) -> String {
        format!("version-{}", self as u32)
    }
}

fn first_row(connection: &Connection, table: Table) -> rusqlite::Result<Option<Row>> {
    let query = format!("SELECT key, value FROM {} LIMIT 1", table.name());
    connection.query_row(&query, [], |row| Ok(Row { table, key: row.get(0)?, value: row.get(1)? })).optional()
}

/// Converts the open database at `path`. `peers` is the file with the pinned peers.
pub(super) fn migrate(
    path: &Path,
    peers: &Path,
    former: Connection,
    from: EarlierVersion,
    points: &FaultPoints,
) -> Result<(), StoreError> {
    tracing::info!("conversion step 1 of 3: copying the database");
    let kept = replace_database(path, peers, former, from, points)
        .map_err(|problem| StoreError::Former { path: path.to_owned(), problem: problem.to_string() })?;
    tracing::info!(
        former = %kept.display(),
        "converted the database from store version {} to {STORE_VERSION}; delete the old file after the upgrade",
        from as u32
    );
    tracing::info!("conversion step 2 of 3: loading and converting revocations, memberships and merges");
    Ok(())
}

/// Why a database cannot be converted.
#[derive(Debug, thiserror::Error)]
pub(super) enum MigrationError {
    #[error("the disk is full: the conversion requires as much free space as the database occupies")]
    Full,
    #[error("the database is open in another program: close that program")]
    Busy,
    #[error(
        "{0}: restore a backup, or move the database elsewhere so that the node recovers its data from its peers"
    )]
    Damaged(String),
    #[error(transparent)]
    Io(io::Error),
}

impl From<io::Error> for MigrationError {
    fn from(problem: io::Error) -> MigrationError {
        match problem.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => MigrationError::Full,
            _ => MigrationError::Io(problem),
        }
    }
}

impl StepError for MigrationError {
    fn from_injected(error: io::Error) -> MigrationError {
        error.into()
    }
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

/// Replaces the old database with the new one. Returns the new name of the old file.
fn replace_database(
    path: &Path,
    peers: &Path,
    previous: Connection,
    from: EarlierVersion,
    points: &FaultPoints,
) -> Result<PathBuf, MigrationError> {
    // If the database path is a symlink, the old and the new file belong at its target.
    let path = fs::canonicalize(path)?;
    let new = with_suffix(&path, UNFINISHED_SUFFIX);

    // An interrupted conversion may have left a partial file.
    remove_database_files(&new)?;
    if let Err(problem) =
        points.run(DurableStep::Convert, || write_converted_copy(&previous, &path, &new, from, points))
    {
        remove_database_files(&new)?;
        return Err(problem);
    }
    drop(previous);

    // The peers file contains rows too, and the node will rewrite them in the current version.
    if from == EarlierVersion::One {
        match fs::read(peers) {
            Ok(text) => write_atomically(&with_suffix(peers, &from.suffix()), &text, 0o600)?,
            Err(e) if e.kind() == ErrorKind::NotFound => {}
            Err(e) => return Err(e.into()),
        }
    }

    // A hard link keeps the old file without leaving the path empty at any moment.
    let preserved = points.run(DurableStep::KeepOriginal, || link_with_suffix(&path, &from.suffix()))?;
    points.run(DurableStep::InstallConverted, || fs::rename(&new, &path))?;
    points.run(DurableStep::SyncConverted, || points.sync_parent_dir(&path))?;
    Ok(preserved)
}

/// Copies the database at `path` to `to`, and converts the copy. Afterwards each is a single file, without a
/// write-ahead log.
fn write_converted_copy(
    previous: &Connection,
    path: &Path,
    to: &Path,
    from: EarlierVersion,
    points: &FaultPoints,
) -> Result<(), MigrationError> {
    remove_wal(previous)?;
    fs::copy(path, to)?;

    // A failure discards the copy, so it requires no journal, which would take as much space again.
    let new = Connection::open_with_flags(to, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    new.pragma_update(None, "journal_mode", "OFF")?;
    if from == EarlierVersion::One {
        upgrade_rows(previous, &new)?;
    }
    new.pragma_update(None, "user_version", STORE_VERSION)?;
    drop(new);

    Ok(points.sync_file(&File::open(to)?, to)?)
}

/// Replaces the rows of version 1 in `new` with their current form, and reads them back.
fn upgrade_rows(previous: &Connection, new: &Connection) -> Result<(), MigrationError> {
    let transaction = new.unchecked_transaction()?;
    for table in Table::ALL {
        transaction.execute(&format!("DELETE FROM {}", table.name()), [])?;
    }
    let mut outcome = Ok(());
    for_each_row(previous, |row| {
        if outcome.is_ok() {
            outcome = insert_upgraded_row(&transaction, row);
        }
    })?;
    outcome?;
    transaction.commit()?;

    let mut audit = StoreCheck::default();
    let mut outcome = Ok(());
    for_each_row(new, |row| {
        if outcome.is_ok() {
            outcome = audit.check_row(row);
        }
    })?;
    outcome.map_err(|problem| MigrationError::Damaged(problem.to_string()))?;
    if !audit.is_consistent() {
        return Err(MigrationError::Damaged("the data does not match its stored digest".into()));
    }
    Ok(())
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
