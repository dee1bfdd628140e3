//! The queue of the write loop, the integrity check, and the transactions in which the loop writes to SQLite.

use std::borrow::Borrow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Sender, channel};
use std::thread;

use rusqlite::{Connection, Transaction, TransactionBehavior};
use symbolon_base::ports::{BoxFuture, Store, StoreError, StoreReport};
use symbolon_core::mutants::mutate;
use symbolon_core::replica::{Row, RowStream, StoreVerifier, Table, WriteId};
use symbolon_core::wire::row::META_KEY;
use tokio::sync::{mpsc, oneshot};

use super::checksum::Checksums;
use super::fault_points::{DurableStep, FaultPoints};
use super::lock::DatabaseLock;
use super::position::PositionFile;
use super::sqlite::{classify_error, connect, for_each_row};
use super::write_loop::{WriteLoop, WriterCommand, WriterCounters};
use super::{audit_index, audit_table, imports, pins};

/// While this many commands wait for the disk, further audit entries outside a batch are dropped.
const MAX_QUEUED_COMMANDS: usize = 32_768;
/// Stack size of the threads that write and check the database, in bytes.
const STACK_BYTES: usize = 512 << 10;

/// Starts a job, whose name is the first argument.
type Spawner = fn(&str, Box<dyn FnOnce() + Send>) -> std::io::Result<()>;

/// The queue of the write loop. The driver limits the number of batches in it.
pub struct OpenStore {
    commands: Sender<WriterCommand>,
    counters: Arc<WriterCounters>,
    path: PathBuf,
    reports: mpsc::UnboundedSender<StoreReport>,
    spawn: Spawner,
}

impl OpenStore {
    /// A store without threads, for simulations. The caller runs its loop, and an integrity check blocks.
    pub fn without_threads(
        database: Database,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> (OpenStore, WriteLoop) {
        let (commands, queue) = channel();
        let counters = Arc::<WriterCounters>::default();
        let path = database.path.clone();
        let write_loop = WriteLoop::new(database, queue, counters.clone(), reports.clone());

        let spawn: Spawner = |_, job| {
            job();
            Ok(())
        };
        (OpenStore { commands, counters, path, reports, spawn }, write_loop)
    }

    pub(super) fn on_threads(
        database: Database,
        reports: mpsc::UnboundedSender<StoreReport>,
    ) -> std::io::Result<OpenStore> {
        let (store, write_loop) = OpenStore::without_threads(database, reports);
        let spawn: Spawner =
            |name, job| thread::Builder::new().name(name.into()).stack_size(STACK_BYTES).spawn(job).map(drop);

        spawn("store", Box::new(move || write_loop.run()))?;
        Ok(OpenStore { spawn, ..store })
    }

    fn send(&self, command: WriterCommand) {
        self.counters.queued.fetch_add(1, Ordering::Relaxed);
        // This fails only if the thread has ended, and then the error was already reported.
        self.commands.send(command).ok();
    }

    fn is_full(&self) -> bool {
        self.counters.queued.load(Ordering::Relaxed) >= MAX_QUEUED_COMMANDS
    }
}

impl Store for OpenStore {
    fn commit(&self, id: WriteId, batch: Vec<Row>) {
        self.send(WriterCommand::Commit(id, batch, None));
    }

    fn commit_with_stream(&self, id: WriteId, batch: Vec<Row>, stream: RowStream) {
        self.send(WriterCommand::Commit(id, batch, Some(stream)));
    }

    fn progress(&self) -> u64 {
        self.counters.progress.load(Ordering::Relaxed)
    }

    fn note(&self, row: Row) {
        if self.is_full() {
            self.counters.dropped.fetch_add(1, Ordering::Relaxed);
        } else {
            self.send(WriterCommand::BestEffort(row));
        }
    }

    fn noted(&self) -> BoxFuture<()> {
        let (written, wait) = oneshot::channel();
        if !self.is_full() {
            self.send(WriterCommand::Flush(written));
        }
        Box::pin(async move { wait.await.unwrap_or_default() })
    }

    fn scrub(&self, verifier: StoreVerifier) {
        let (path, reports) = (self.path.clone(), self.reports.clone());
        let check = move || match verify_database(&path, &verifier) {
            Ok(sound) => reports.send(StoreReport::Scrubbed { sound }).unwrap_or_default(),
            Err(problem) => tracing::warn!(%problem, "cannot check the database's integrity"),
        };
        if let Err(problem) = (self.spawn)("scrub", Box::new(check)) {
            tracing::warn!(%problem, "cannot check the database's integrity");
        }
    }

    fn close(self: Box<Self>) -> BoxFuture<()> {
        let (closed, wait) = oneshot::channel();
        self.send(WriterCommand::Close(closed));
        Box::pin(async move { wait.await.unwrap_or_default() })
    }
}

/// Returns true if the database is intact and its data matches the stored digest.
fn verify_database(path: &Path, verifier: &StoreVerifier) -> Result<bool, StoreError> {
    match verify_contents(path, verifier) {
        // Damage is the result of this check, not a failure to run it.
        Err(StoreError::Damaged { .. }) => Ok(false),
        outcome => outcome,
    }
}

fn verify_contents(path: &Path, verifier: &StoreVerifier) -> Result<bool, StoreError> {
    let sqlite = |source| classify_error(path, source);
    let connection = connect(path)?;
    let verdict: String = connection.query_row("PRAGMA quick_check(1)", [], |row| row.get(0)).map_err(sqlite)?;
    if verdict != "ok" {
        return Ok(false);
    }
    // A single transaction, so that all rows belong to the same state.
    let snapshot = connection.unchecked_transaction().map_err(sqlite)?;
    let (mut audit, mut is_readable) = (verifier.clone().begin(), true);
    let checksums =
        for_each_row(&snapshot, |row| is_readable = is_readable && audit.check_row(row).is_ok()).map_err(sqlite)?;
    Ok(is_readable && audit.is_consistent() && checksums.verify().is_ok())
}

/// An open, locked database. Its methods block.
pub struct Database {
    pub(super) connection: Connection,
    pub(super) checksums: Checksums,
    pub(super) path: PathBuf,
    pub(super) peers_path: PathBuf,
    pub(super) position: PositionFile,
    pub(super) points: FaultPoints,
    /// Declared last, so that it is released after the connection is closed.
    pub(super) _lock: DatabaseLock,
}

impl Database {
    /// The connection, through which tests inject faults.
    pub fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Indexes some audit entries, and evicts some of those beyond `max_rows` of their kind. Returns true if more
    /// remain to be indexed.
    ///
    /// # Errors
    /// The transaction failed.
    pub fn maintain_audit_log(&self, max_rows: i64) -> rusqlite::Result<bool> {
        let transaction = self.connection.unchecked_transaction()?;
        let has_more = audit_index::maintain_index(&transaction, max_rows)?;
        self.points.run(DurableStep::IndexAudit, || transaction.commit()).map(|()| has_more)
    }

    /// Writes the rows in one transaction.
    ///
    /// # Errors
    /// The transaction failed. Unless it had only audit entries, the database must be reopened before the next commit.
    pub fn commit<'a>(&mut self, rows: impl IntoIterator<Item = &'a Row>) -> rusqlite::Result<()> {
        self.commit_rows(rows).map(|()| self.position.flush(&self.points))
    }

    pub(super) fn commit_rows(&mut self, rows: impl IntoIterator<Item = impl Borrow<Row>>) -> rusqlite::Result<()> {
        let Database { connection, checksums, peers_path: peers, position, points, .. } = self;
        // A deferred transaction that reads first would fail instead of waiting for another program's write lock.
        let transaction = Transaction::new(connection, TransactionBehavior::Immediate)?;
        let (mut import_record, mut meta, mut changed, mut pinned) = (None, None, false, false);
        for row in rows {
            let row @ Row { table, key, value }: &Row = row.borrow();
            match table {
                Table::Audit => audit_table::insert_entry(&transaction, key, value.as_deref().unwrap_or_default())?,
                Table::Imports => import_record = value.clone(),
                Table::Meta if key == META_KEY => meta = value.clone(),
                _ => {
                    checksums.update_for_row(&transaction, row)?;
                    match value {
                        Some(value) => transaction.prepare_cached(upsert_sql(*table))?.execute((key, value))?,
                        None => transaction.prepare_cached(delete_sql(*table))?.execute([key])?,
                    };
                    changed = true;
                    pinned |= *table == Table::Pinned;
                }
            }
        }
        if changed || meta.is_some() {
            checksums.store(&transaction, meta.as_deref())?;
        }
        points.run(DurableStep::Commit, || transaction.commit())?;
        if let Some(meta) = meta {
            position.record_commit(&meta);
        }
        // The record follows the transaction: after a crash between the two, the next start derives it from the database.
        if let Some(record) = import_record {
            imports::write(&imports::path_for(peers), &record, points);
        }
        if pinned && let Err(problem) = pins::rewrite_peers_file(peers, connection, points) {
            tracing::warn!(%problem, path = %peers.display(), "cannot write the pinned peers file");
        }
        Ok(())
    }
}

pub(super) fn upsert_sql(table: Table) -> &'static str {
    match table {
        Table::Cells => "INSERT OR REPLACE INTO cells (key, value) VALUES (?1, ?2)",
        Table::Marks => "INSERT OR REPLACE INTO marks (key, value) VALUES (?1, ?2)",
        Table::Records => "INSERT OR REPLACE INTO records (key, value) VALUES (?1, ?2)",
        Table::Expiring => {
            mutate!(SqliteKeepsFirstEntry, "INSERT OR REPLACE INTO expiring (key, value) VALUES (?1, ?2)", {
                "INSERT OR IGNORE INTO expiring (key, value) VALUES (?1, ?2)"
            })
        }
        Table::Pinned => "INSERT OR REPLACE INTO pinned (key, value) VALUES (?1, ?2)",
        Table::Secrets => "INSERT OR REPLACE INTO secrets (key, value) VALUES (?1, ?2)",
        Table::Meta => "INSERT OR REPLACE INTO meta (key, value) VALUES (?1, ?2)",
        Table::Audit => unreachable!("lines of the audit trail are added by `trail`"),
        Table::Imports => unreachable!("the import record is a file"),
    }
}

fn delete_sql(table: Table) -> &'static str {
    match table {
        Table::Cells => "DELETE FROM cells WHERE key = ?1",
        Table::Marks => "DELETE FROM marks WHERE key = ?1",
        Table::Records => "DELETE FROM records WHERE key = ?1",
        Table::Expiring => "DELETE FROM expiring WHERE key = ?1",
        Table::Pinned => "DELETE FROM pinned WHERE key = ?1",
        Table::Secrets => "DELETE FROM secrets WHERE key = ?1",
        Table::Meta => "DELETE FROM meta WHERE key = ?1",
        Table::Audit => unreachable!("lines of the audit trail are removed by `trail`"),
        Table::Imports => unreachable!("the import record is a file"),
    }
}
