//! Opens the database. It ensures that only one process uses it, that users outside the file's group cannot access it,
//! that the schema version is supported, and that the rows match their checksums.

use std::fs::{self, File, OpenOptions};
use std::io::ErrorKind;
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::thread;

use rusqlite::{Connection, ErrorCode, OpenFlags, ffi};
use symbolon_base::permissions::OTHERS_BITS;
use symbolon_base::ports::{
    AuditExtent, AuditLog, AuditSearch, Clock, DiskSpace, Storage, Store, StoreError, StoreReport,
};
use symbolon_core::replica::{DecodedRow, RecoveredRows, Row, Table};
use symbolon_core::wire::position::WritePosition;
use symbolon_core::wire::row;
use tokio::sync::mpsc;

use super::audit_replication::SqliteAuditLog;
use super::checksum::Checksums;
use super::fault_points::{DurableStep, FaultPoints};
use super::lock::lock_database;
use super::migration::EarlierVersion;
use super::position::PositionFile;
use super::writer::{Database, OpenStore};
use super::{audit_search, audit_table, imports, migration, pins};

/// The store version, kept in SQLite's `user_version`. A database with a lower one is [converted](migration).
pub const STORE_VERSION: u32 = 3;
/// The page cache of each connection, in KiB.
const CACHE_KIB: i32 = 1024;
/// After a large transaction, such as a join, the write-ahead log shrinks to this size.
const MAX_IDLE_WAL_BYTES: i64 = 8 << 20;
/// Enough to select, insert and delete in every table.
const CACHED_STATEMENTS: usize = 32;

/// Follows the name of a damaged database that was moved aside, and precedes the time.
const DAMAGED_SUFFIX: &str = ".unsound-";

/// An SQLite database file.
pub struct SqliteStorage {
    path: PathBuf,
    peers_file: PathBuf,
    backup_position: Option<WritePosition>,
    uncompared_position: OnceLock<Option<WritePosition>>,
    clock: Arc<dyn Clock>,
    points: FaultPoints,
}

impl SqliteStorage {
    /// A database at `path`, created when it is first opened. The file `peers` keeps a copy of the pinned peers, in
    /// case the database is lost. The import record is stored beside that file.
    pub fn new(path: PathBuf, peers: PathBuf, clock: Arc<dyn Clock>) -> SqliteStorage {
        SqliteStorage {
            path,
            peers_file: peers,
            backup_position: None,
            uncompared_position: OnceLock::new(),
            clock,
            points: FaultPoints::default(),
        }
    }

    /// Adds the position of the node's latest backup to the evidence of a rollback.
    pub fn with_backup_position(self, backup_position: Option<WritePosition>) -> SqliteStorage {
        SqliteStorage { backup_position, ..self }
    }

    /// Lets a simulation observe and interrupt the durable steps of this database.
    pub fn with_fault_points(self, points: FaultPoints) -> SqliteStorage {
        SqliteStorage { points, ..self }
    }

    /// Returns true if a damaged database was moved aside in this directory.
    fn has_damaged_copy(&self) -> bool {
        let Some((directory, name)) = self.path.parent().zip(self.path.file_name()) else { return false };
        let prefix = format!("{}{DAMAGED_SUFFIX}", name.to_string_lossy());
        let mut files = fs::read_dir(directory).into_iter().flatten().flatten();
        files.any(|file| file.file_name().to_string_lossy().starts_with(&prefix))
    }

    /// Opens the database for synchronous use, and passes each loaded row to `observe`.
    ///
    /// # Errors
    /// The database is locked, inaccessible, damaged or too new.
    pub fn open_database(
        &self,
        mut observe: impl FnMut(&Row) + Send,
    ) -> Result<(Database, RecoveredRows), StoreError> {
        let lock = lock_database(&self.path)?;
        let import_record = imports::read(&imports::path_for(&self.peers_file))?;
        create_private_file(&self.path)?;
        check_header(&self.path)?;
        let mut connection = connect(&self.path)?;
        // This comes before any row is read, because the tables of a newer schema could look damaged.
        check_schema_version(&self.path, &connection)?;
        if let Some(from) = EarlierVersion::of(&connection).map_err(|source| classify_error(&self.path, source))? {
            migration::migrate(&self.path, &self.peers_file, connection, from, &self.points)?;
            connection = connect(&self.path)?;
        }
        prepare_database(&self.path, &connection, &self.points)?;
        pins::restore_pins(&self.peers_file, &connection, &self.points).map_err(|source| {
            match source.downcast::<rusqlite::Error>() {
                Ok(source) => classify_error(&self.path, source),
                Err(source) => StoreError::Io { path: self.peers_file.clone(), source },
            }
        })?;
        import_record.iter().for_each(&mut observe);
        let (connection, checksums, mut recovered) =
            load(connection, observe).map_err(|source| classify_error(&self.path, source))?;
        import_record.into_iter().for_each(|row| recovered.add_row(DecodedRow::decode(row)));
        if self.has_damaged_copy() {
            recovered.record_damaged_copy();
        }
        let position = PositionFile::beside(&self.peers_file);
        if let Some(latest) = position.read().max(self.backup_position) {
            recovered.record_external_position(latest);
        }
        self.uncompared_position.get_or_init(|| {
            // After a restore or a detected rollback, newer backups are expected.
            let is_uncompared = self.backup_position.is_none() && !recovered.is_restored();
            super::backup::read_position(&connection)
                .filter(|opened| is_uncompared && position.read() <= Some(*opened))
        });
        connection.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
        let database = Database {
            connection,
            checksums,
            path: self.path.clone(),
            peers_path: self.peers_file.clone(),
            position,
            points: self.points.clone(),
            _lock: lock,
        };
        Ok((database, recovered))
    }
}

impl Storage for SqliteStorage {
    fn uncompared_position(&self) -> Option<WritePosition> {
        *self.uncompared_position.get()?
    }

    fn open(
        &self,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> Result<(Box<dyn Store>, RecoveredRows), StoreError> {
        let (database, recovered) = self.open_database(|_| ()).map_err(|error| match self.room() {
            Some(space) => error.with_free_space(space.free_bytes),
            None => error,
        })?;
        let store = OpenStore::on_threads(database, reports)
            .map_err(|source| StoreError::Io { path: self.path.clone(), source })?;
        Ok((Box::new(store), recovered))
    }

    fn audit_log(&self) -> Result<Option<Box<dyn AuditLog>>, StoreError> {
        Ok(Some(Box::new(SqliteAuditLog {
            connection: connect(&self.path)?,
            path: self.path.clone(),
            points: self.points.clone(),
        })))
    }

    fn set_aside(&self) -> Result<String, StoreError> {
        let _lock = lock_database(&self.path)?;
        let seconds = self.clock.now().wall.seconds();
        let new_path = |suffix: &str| -> PathBuf {
            let mut name = self.path.clone().into_os_string();
            name.push(format!("{DAMAGED_SUFFIX}{seconds}{suffix}"));
            name.into()
        };
        for suffix in ["-wal", "-shm", ""] {
            let mut from = self.path.clone().into_os_string();
            from.push(suffix);
            let from = PathBuf::from(from);
            match self.points.run(DurableStep::SetAside, || fs::rename(&from, new_path(suffix))) {
                Ok(()) => {}
                Err(e) if e.kind() == ErrorKind::NotFound => {}
                Err(source) => return Err(StoreError::Io { path: from, source }),
            }
        }
        Ok(new_path("").display().to_string())
    }

    fn audit_extent(&self) -> Result<AuditExtent, StoreError> {
        audit_table::read_extent(&connect(&self.path)?).map_err(|source| classify_error(&self.path, source))
    }

    fn past(&self, query: &AuditSearch) -> Result<Vec<(i64, i64, Vec<u8>)>, StoreError> {
        audit_search::search_entries(&connect(&self.path)?, query)
            .map_err(|source| classify_error(&self.path, source))
    }

    fn room(&self) -> Option<DiskSpace> {
        let files = ["", "-wal", "-shm"].map(|suffix| {
            let mut name = self.path.clone().into_os_string();
            name.push(suffix);
            fs::metadata(name).map_or(0, |file| file.len())
        });
        let disk = rustix::fs::statvfs(self.path.parent()?).ok()?;
        Some(DiskSpace { used_bytes: files.iter().sum(), free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize) })
    }
}

pub(super) fn create_private_file(path: &Path) -> Result<(), StoreError> {
    let io = |source: std::io::Error| match source.kind() {
        ErrorKind::PermissionDenied if path.exists() => StoreError::ReadOnly(path.to_owned()),
        _ => StoreError::Io { path: path.to_owned(), source },
    };
    let file = OpenOptions::new().create(true).truncate(false).write(true).mode(0o600).open(path).map_err(io)?;
    let mode = file.metadata().map_err(io)?.permissions().mode() & 0o777;
    match mode & OTHERS_BITS {
        0 => Ok(()),
        _ => Err(StoreError::Mode { path: path.to_owned(), mode }),
    }
}

/// Rejects an unknown write version in byte 18 of the header, which SQLite would report as a read-only file.
fn check_header(path: &Path) -> Result<(), StoreError> {
    let mut header = [0; 19];
    let is_read = File::open(path).and_then(|file| file.read_exact_at(&mut header, 0)).is_ok();
    if is_read && header.starts_with(b"SQLite format 3\0") && header[18] > 2 {
        return Err(classify_error(path, corruption_error("the file header has an invalid write version")));
    }
    Ok(())
}

/// Opens a new connection to an existing database.
pub(super) fn connect(path: &Path) -> Result<Connection, StoreError> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags).map_err(|source| classify_error(path, source))?;
    let configure = || -> rusqlite::Result<()> {
        connection.pragma_update(None, "journal_mode", "WAL")?;
        // In WAL mode, only FULL syncs each commit, and an acknowledged write must survive a power loss.
        connection.pragma_update(None, "synchronous", "FULL")?;
        // Deleted users and replaced secrets would otherwise stay in free pages, and in copies of the file.
        connection.pragma_update(None, "secure_delete", "ON")?;
        connection.pragma_update(None, "journal_size_limit", MAX_IDLE_WAL_BYTES)?;
        // SQLite interprets a negative size as KiB instead of pages.
        connection.pragma_update(None, "cache_size", -CACHE_KIB)?;
        connection.pragma_update(None, "temp_store", "MEMORY")
    };
    configure().map_err(|source| classify_error(path, source))?;
    Ok(connection)
}

pub(super) fn read_user_version(connection: &Connection) -> rusqlite::Result<u32> {
    connection.pragma_query_value(None, "user_version", |row| row.get(0))
}

/// Returns the schema version, unless it is newer than this build supports.
pub(super) fn check_schema_version(path: &Path, connection: &Connection) -> Result<u32, StoreError> {
    let found = read_user_version(connection).map_err(|source| classify_error(path, source))?;
    if found > STORE_VERSION {
        return Err(StoreError::Newer { path: path.to_owned(), found, known: STORE_VERSION });
    }
    Ok(found)
}

fn prepare_database(path: &Path, connection: &Connection, points: &FaultPoints) -> Result<(), StoreError> {
    let sqlite = |source| classify_error(path, source);
    if check_schema_version(path, connection)? == 0 {
        if connection.table_exists(None, Table::Cells.name()).map_err(sqlite)? {
            return Err(sqlite(corruption_error("the database has tables, but no schema version")));
        }
        let mut script = String::from("BEGIN;");
        for table in Table::ALL {
            let name = table.name();
            script +=
                &format!("CREATE TABLE {name} (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID, STRICT;");
        }
        script += &format!("PRAGMA user_version = {STORE_VERSION}; COMMIT;");
        points.run(DurableStep::CreateTables, || connection.execute_batch(&script)).map_err(sqlite)?;
    }
    connection.execute_batch(audit_table::CREATE_TABLE).map_err(sqlite)?;
    // Booting does not read this table, but with a damaged column name every write would fail.
    connection.prepare("SELECT id, at_ms, line FROM audit").map_err(sqlite)?;
    audit_table::upgrade_schema(connection, points).map_err(sqlite)
}

/// Rows in each batch that the reading thread hands over.
const LOAD_BATCH_ROWS: usize = 512;
/// Batches that may wait between the two threads.
const MAX_QUEUED_BATCHES: usize = 8;

/// Loads the whole database. One thread reads and decodes the rows while this one assembles the state.
fn load(
    connection: Connection,
    mut observe: impl FnMut(&Row) + Send,
) -> rusqlite::Result<(Connection, Checksums, RecoveredRows)> {
    let (sender, batches) = std::sync::mpsc::sync_channel::<Vec<DecodedRow>>(MAX_QUEUED_BATCHES);
    thread::scope(|scope| {
        let reading = scope.spawn(move || {
            let mut batch = Vec::with_capacity(LOAD_BATCH_ROWS);
            let mut versions = RowVersions::default();
            let outcome = for_each_row(&connection, |row| {
                versions.observe(&row);
                observe(&row);
                batch.push(DecodedRow::decode(row));
                if batch.len() == LOAD_BATCH_ROWS {
                    sender.send(std::mem::replace(&mut batch, Vec::with_capacity(LOAD_BATCH_ROWS))).ok();
                }
            });
            sender.send(batch).ok();
            outcome.and_then(|checksums| versions.check_uniform().map(|()| (connection, checksums)))
        });
        let recovered = batches.into_iter().flatten().collect();
        let (connection, checksums) = reading.join().expect("reading a row does not panic")?;
        checksums.verify()?;
        Ok((connection, checksums, recovered))
    })
}

/// The format versions that occur in a database. A migration rewrites all rows at once, so a mix of versions is damage,
/// and not the work of a newer build.
#[derive(Default)]
struct RowVersions {
    has_current: bool,
    has_other: bool,
}

impl RowVersions {
    fn observe(&mut self, row: &Row) {
        match row.value.as_deref().filter(|_| row.table != Table::Secrets).and_then(row::row_version) {
            // Pinned peers may have just been copied from the peers file, so they do not show the database's version.
            Some(row::VERSION) => self.has_current |= row.table != Table::Pinned,
            Some(_) => self.has_other = true,
            None => {}
        }
    }

    fn check_uniform(&self) -> rusqlite::Result<()> {
        if self.has_current && self.has_other {
            return Err(corruption_error("the rows have different format versions"));
        }
        Ok(())
    }
}

/// Passes every row that a replica needs for booting to `take`.
pub(super) fn for_each_row(connection: &Connection, take: impl FnMut(Row)) -> rusqlite::Result<Checksums> {
    for_each_table_row(connection, &Table::ALL, take)
}

pub(super) fn for_each_table_row(
    connection: &Connection,
    tables: &[Table],
    mut take: impl FnMut(Row),
) -> rusqlite::Result<Checksums> {
    let mut checksums = Checksums::default();
    for &table in tables {
        let mut statement = connection.prepare(&format!("SELECT key, value FROM {}", table.name()))?;
        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            take(checksums.add_loaded_row(table, row.get(0)?, row.get(1)?));
        }
    }
    Ok(checksums)
}

/// The error for damage that SQLite itself does not detect.
pub(super) fn corruption_error(problem: &str) -> rusqlite::Error {
    rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_CORRUPT), Some(problem.to_owned()))
}

pub(super) fn classify_error(path: &Path, source: rusqlite::Error) -> StoreError {
    match source.sqlite_error_code() {
        Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt) => {
            StoreError::Damaged { path: path.to_owned(), source }
        }
        Some(ErrorCode::ReadOnly) => StoreError::ReadOnly(path.to_owned()),
        // The file is truncated, but the write-ahead log still has its former size.
        _ if source.sqlite_error().is_some_and(|error| error.extended_code.get() == ffi::SQLITE_IOERR_SHORT_READ) => {
            StoreError::Damaged { path: path.to_owned(), source: corruption_error("the file is truncated") }
        }
        _ if is_schema_mismatch(&source) => StoreError::Damaged { path: path.to_owned(), source },
        _ => StoreError::Sqlite { path: path.to_owned(), source },
    }
}

/// Returns true if a value, column or table is not what this store wrote. SQLite checks types only when it writes, and does not
/// report such damage as corruption.
fn is_schema_mismatch(error: &rusqlite::Error) -> bool {
    use rusqlite::Error;
    match error {
        Error::InvalidColumnType(..)
        | Error::FromSqlConversionFailure(..)
        | Error::IntegralValueOutOfRange(..)
        | Error::Utf8Error(..) => true,
        // These failures have no error code of their own.
        Error::SqlInputError { msg, .. } | Error::SqliteFailure(_, Some(msg)) => {
            ["no such table", "no such column", "has no column named", "unsupported file format"]
                .iter()
                .any(|text| msg.contains(text))
        }
        _ => false,
    }
}
