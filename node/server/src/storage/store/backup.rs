//! Database backups: a copy is taken while the node runs, and is restored while the node is stopped.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use rusqlite::{Connection, OpenFlags, OptionalExtension};
use symbolon_base::ports::StoreError;
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::{BootError, Row, StoreVerifier, Table};
use symbolon_core::state::RecoveryMark;
use symbolon_core::time::Wall;
use symbolon_core::wire::position::WritePosition;
use symbolon_core::wire::row;

use super::fault_points::{DurableStep, FaultPoints};
use super::lock::{DatabaseLock, lock_database};
use super::migration::{EarlierVersion, link_with_suffix, remove_database_files, remove_wal};
use super::position::PositionFile;
use super::sqlite::{check_schema_version, classify_error, connect, create_private_file, for_each_row};
use super::writer::upsert_sql;

/// The suffix of a former database after a backup took its place.
const REPLACED_SUFFIX: &str = "before-restore";

/// Copies a snapshot of the database into a new file, and verifies the copy. A node may write meanwhile. Returns the
/// number of peers in the copy.
///
/// # Errors
/// One of the two files cannot be read or written, or no node could boot from the copy.
pub fn copy_database(
    database: &Path,
    to: &Path,
    verifier: &StoreVerifier,
    points: &FaultPoints,
) -> Result<usize, StoreError> {
    let sqlite = |source| classify_error(database, source);
    let connection = connect(database)?;
    // The copy keeps its store version, so that the release which wrote the database can restore it.
    if EarlierVersion::of(&connection).map_err(sqlite)? == Some(EarlierVersion::One) {
        return Err(invalid_database(
            database,
            "the database has store version 1: start the node once to convert it, then back it up",
        ));
    }
    let name = to.to_str().ok_or_else(|| invalid_database(to, "the path is not valid UTF-8"))?;
    remove_database_files(to).map_err(|source| StoreError::Io { path: to.to_owned(), source })?;
    // The file is created first, so that the copy never has SQLite's default permissions.
    create_private_file(to)?;
    // An error here is about the new file, unless the database cannot be read.
    points
        .run(DurableStep::Snapshot, || connection.execute("VACUUM INTO ?1", [name]))
        .map_err(|source| classify_error(to, source))?;
    verify_copy(to, verifier)
}

/// Reads a database copy as a booting node would. Returns the number of peers in the copy.
///
/// # Errors
/// The copy cannot be read, or does not match its own digest.
pub fn verify_copy(path: &Path, verifier: &StoreVerifier) -> Result<usize, StoreError> {
    let sqlite = |source| classify_error(path, source);
    let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).map_err(sqlite)?;
    check_schema_version(path, &connection)?;
    let verdict: String = connection.query_row("PRAGMA quick_check(1)", [], |row| row.get(0)).map_err(sqlite)?;
    let (mut check, mut outcome, mut peers) = (verifier.clone().begin(), Ok(()), 0);
    let checksums = for_each_row(&connection, |row| {
        peers += usize::from(row.table == Table::Pinned && !row::is_statement_key(&row.key));
        if outcome.is_ok() {
            outcome = check.check_row(row);
        }
    })
    .map_err(sqlite)?;
    outcome.map_err(|problem| invalid_database(path, &problem.to_string()))?;
    match verdict == "ok" && check.is_consistent() {
        true => checksums.verify().map(|()| peers).map_err(sqlite),
        false => Err(invalid_database(path, "the data does not match its stored digest")),
    }
}

/// Returns true if a copy of this node's database is marked as lost, damaged or restored.
///
/// # Errors
/// The copy cannot be read.
pub fn is_unconfirmed(path: &Path, node: NodeId) -> Result<bool, StoreError> {
    let sqlite = |source| classify_error(path, source);
    let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).map_err(sqlite)?;
    // A restored database gets its mark only at the next boot.
    let metas = table_values(&connection, Table::Meta).map_err(sqlite)?;
    let is_restored = metas.iter().any(|value| row::read_meta(value).is_ok_and(|meta| meta.put_back.is_some()));
    let records = table_values(&connection, Table::Records).map_err(sqlite)?;
    let own = records.iter().filter_map(|value| row::read_record(value).ok()).find(|record| record.node == node);
    Ok(is_restored || own.and_then(|record| record.unconfirmed).is_some_and(RecoveryMark::blocks_serving))
}

/// The position of the last write in a copy of a database; `None` if it has none, or cannot be read.
pub fn copy_position(path: &Path) -> Option<WritePosition> {
    read_position(&Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).ok()?)
}

pub(super) fn read_position(connection: &Connection) -> Option<WritePosition> {
    WritePosition::from_meta_row(table_values(connection, Table::Meta).ok()?.first()?)
}

fn table_values(connection: &Connection, table: Table) -> rusqlite::Result<Vec<Vec<u8>>> {
    let mut statement = connection.prepare(&format!("SELECT value FROM {}", table.name()))?;
    statement.query_map([], |row| row.get(0))?.collect()
}

fn invalid_database(path: &Path, problem: &str) -> StoreError {
    StoreError::Io { path: path.to_owned(), source: io::Error::other(problem) }
}

/// The path of a database that no node has open. Its lock keeps nodes from opening it until this value is dropped.
pub struct LockedDatabase {
    path: PathBuf,
    points: FaultPoints,
    _lock: DatabaseLock,
}

impl LockedDatabase {
    /// Locks the path of a database, in a directory that exists.
    ///
    /// # Errors
    /// A node has the database open.
    pub fn acquire(path: &Path) -> Result<LockedDatabase, StoreError> {
        Ok(LockedDatabase { path: path.to_owned(), points: FaultPoints::default(), _lock: lock_database(path)? })
    }

    /// Lets a simulation observe and interrupt the durable steps of the commands.
    pub fn with_fault_points(self, points: FaultPoints) -> LockedDatabase {
        LockedDatabase { points, ..self }
    }

    /// The node that last wrote to the database; `None` if the database is missing or unreadable.
    pub fn owner(&self) -> Option<NodeId> {
        let connection = connect(&self.path).ok()?;
        let values = |table: Table| table_values(&connection, table);
        let meta = row::read_meta(values(Table::Meta).ok()?.first()?).ok()?;
        let mut records = values(Table::Records).ok()?.into_iter().filter_map(|value| row::read_record(&value).ok());
        records.find(|record| record.incarnation == meta.incarnation).map(|record| record.node)
    }

    /// Makes the node with this peers file treat the database as rolled back when it starts.
    ///
    /// # Errors
    /// No node has written to the database, or the position file cannot be written.
    pub fn mark_rolled_back(&self, peers: &Path) -> Result<(), StoreError> {
        let position = read_position(&connect(&self.path)?)
            .ok_or_else(|| invalid_database(&self.path, "the database is empty or unreadable"))?;
        let mut evidence = PositionFile::beside(peers);
        let next = WritePosition { sequence: position.sequence.saturating_add(1), ..position };
        let ahead = evidence.read().map_or(next, |stored| stored.max(next));
        let path = evidence.path().to_owned();
        let written = self.points.run(DurableStep::MarkRolledBack, || {
            let file = evidence.write(ahead)?;
            // The command may run as root, and the node must be able to read the file.
            let owner = fs::metadata(&self.path)?.uid();
            if file.metadata()?.uid() != owner {
                fchown(file, Some(owner), None)?;
            }
            self.points.sync_file(file, &path)
        });
        written.map_err(|source| StoreError::Io { path, source })
    }

    /// Makes the node verify its list of members after `copy` is restored, unless that list is current. A list from
    /// an earlier restore that was never verified is not current. Returns true if the node will verify it.
    ///
    /// # Errors
    /// The copy is not a node's database.
    pub fn mark_members_unverified(&self, copy: &Path, is_current: bool) -> Result<bool, StoreError> {
        let previous = Connection::open_with_flags(&self.path, OpenFlags::SQLITE_OPEN_READ_WRITE);
        let metas = previous.and_then(|previous| table_values(&previous, Table::Meta)).unwrap_or_default();
        if is_current && !metas.iter().any(|value| row::read_meta(value).is_ok_and(|meta| meta.has_restored_members))
        {
            return Ok(false);
        }
        edit_meta(copy, &self.points, Row::with_restored_members).map(|()| true)
    }

    /// Replaces the database by a copy that was made at this time. The swap is atomic, so the path never holds a
    /// partial database. Returns the new name of the former database.
    ///
    /// # Errors
    /// A file system error occurred, or the copy is not a node's database.
    pub fn restore(&self, copy: &Path, created_at: Wall) -> Result<Option<PathBuf>, StoreError> {
        edit_meta(copy, &self.points, |meta| meta.mark_restored(created_at))?;
        let io = |source| StoreError::Io { path: self.path.clone(), source };
        let preserved = match fs::canonicalize(&self.path) {
            Ok(path) => Some(self.preserve_old_database(&path).map_err(io)?),
            Err(e) if e.kind() == io::ErrorKind::NotFound => None,
            Err(e) => return Err(io(e)),
        };
        let path = fs::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone());
        if preserved.is_none() {
            // SQLite would mistake a leftover write-ahead log for that of the new database.
            remove_database_files(&path).map_err(io)?;
        }
        self.points.run(DurableStep::InstallBackup, || fs::rename(copy, &path)).map_err(io)?;
        self.points.run(DurableStep::SyncBackup, || self.points.sync_parent_dir(&path)).map_err(io)?;
        Ok(preserved)
    }

    /// Keeps the former database under a second name, including the content of its write-ahead log.
    fn preserve_old_database(&self, path: &Path) -> io::Result<PathBuf> {
        let is_checkpointed = connect(path).is_ok_and(|connection| remove_wal(&connection).is_ok());
        let preserved = self.points.run(DurableStep::KeepReplaced, || link_with_suffix(path, REPLACED_SUFFIX))?;
        for suffix in ["-wal", "-shm"].into_iter().filter(|_| !is_checkpointed) {
            let with_suffix = |path: &Path| {
                PathBuf::from([path.as_os_str(), suffix.as_ref()].into_iter().collect::<std::ffi::OsString>())
            };
            match fs::rename(with_suffix(path), with_suffix(&preserved)) {
                Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
                _ => {}
            }
        }
        Ok(preserved)
    }
}

/// Changes the meta row of a database copy, from which the next boot learns how it was restored. This drops the
/// checksums, which the first commit stores again.
fn edit_meta(
    copy: &Path,
    points: &FaultPoints,
    edit: impl FnOnce(Row) -> Result<Row, BootError>,
) -> Result<(), StoreError> {
    let sqlite = |source| classify_error(copy, source);
    let connection = Connection::open_with_flags(copy, OpenFlags::SQLITE_OPEN_READ_WRITE).map_err(sqlite)?;
    let table = Table::Meta;
    let query = format!("SELECT value FROM {} WHERE key = ?1", table.name());
    let value = connection.query_row(&query, [row::META_KEY], |row| row.get(0)).optional().map_err(sqlite)?;
    // If the meta row is missing, no node has written to this database yet.
    if value.is_some() {
        let marked = edit(Row { table, key: row::META_KEY.to_vec(), value });
        let Row { key, value, .. } = marked.map_err(|problem| invalid_database(copy, &problem.to_string()))?;
        points
            .run(DurableStep::MarkBackup, || connection.execute(upsert_sql(table), (key, value)))
            .map_err(sqlite)?;
    }
    drop(connection);
    let synced = File::open(copy).and_then(|file| points.sync_file(&file, copy));
    synced.map_err(|source| StoreError::Io { path: copy.to_owned(), source })
}
