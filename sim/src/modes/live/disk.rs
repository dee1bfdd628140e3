//! Faults of a database file: it is restored from a copy, lost, torn, slow or full. The file of a running node is
//! touched only in ways that SQLite allows another process.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rusqlite::{Connection, OpenFlags};
use tokio::task::JoinHandle;

use crate::plan::KeyedRng;
use crate::plan::action::MAX_DISK_DELAY;

/// The pause between two locks of the database. A waiting commit tries more often than this, so it succeeds in between.
const LOCK_GAP: Duration = Duration::from_millis(150);
/// The suffixes of the files that make up a database.
const FILE_SUFFIXES: [&str; 3] = ["", "-wal", "-shm"];

/// Makes a disk slow for as long as this guard exists.
pub(super) struct SlowDiskGuard {
    stop: Arc<AtomicBool>,
    locker: JoinHandle<()>,
}

/// Copies the database as it is at one moment. Its node may run meanwhile.
pub(super) fn back_up(database: &Path, copy: &Path) -> Result<()> {
    match fs::remove_file(copy) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(error.into()),
        Ok(()) | Err(_) => {}
    }
    let to = copy.to_str().context("the path of the temporary directory is not valid UTF-8")?;
    open(database)?.execute("VACUUM INTO ?1", [to])?;
    // The copy contains secrets, and a node refuses files that others may read.
    Ok(fs::set_permissions(copy, fs::Permissions::from_mode(0o600))?)
}

/// Replaces the database by a copy.
pub(super) fn restore(database: &Path, copy: &Path) -> Result<()> {
    if !copy.exists() {
        bail!("there is no such backup of this node");
    }
    remove(database)?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(database)?;
    std::io::copy(&mut fs::File::open(copy)?, &mut file)?;
    Ok(file.sync_all()?)
}

/// Deletes the database.
pub(super) fn wipe(database: &Path) -> Result<()> {
    if remove(database)? == 0 { bail!("there is no database at {}", database.display()) } else { Ok(()) }
}

/// Cuts one random row in half, as if only a part of its page had reached the disk.
pub(super) fn tear_random_row(database: &Path, rng: KeyedRng) -> Result<()> {
    let connection = open(database)?;
    let rows: u32 = connection.query_row("SELECT count(*) FROM cells", [], |row| row.get(0))?;
    if rows == 0 {
        bail!("the database contains no rows to corrupt");
    }
    let half = "UPDATE cells SET value = substr(value, 1, length(value) / 2) \
                WHERE key = (SELECT key FROM cells ORDER BY key LIMIT 1 OFFSET ?1)";
    connection.execute(half, [rng.below(rows.into()) as u32])?;
    Ok(())
}

/// Makes every commit fail, as on a full disk, until [`end_full_disk`] is called.
pub(super) fn simulate_full_disk(database: &Path) -> Result<()> {
    on_each_table(database, |table| {
        format!(
            "CREATE TRIGGER IF NOT EXISTS full_{table} BEFORE INSERT ON {table} \
             BEGIN SELECT RAISE(ABORT, 'database or disk is full'); END;"
        )
    })
}

/// Removes the triggers that [`simulate_full_disk`] installed, so that commits succeed again.
pub(super) fn end_full_disk(database: &Path) -> Result<()> {
    on_each_table(database, |table| format!("DROP TRIGGER IF EXISTS full_{table};"))
}

/// Locks the database again and again, each time for at most this long, so that commits have to wait.
pub(super) fn slow_down_commits(database: PathBuf, by: Duration, rng: KeyedRng) -> SlowDiskGuard {
    let stop = Arc::<AtomicBool>::default();
    let stopped = stop.clone();
    let locker = tokio::task::spawn_blocking(move || {
        let max_ms = u64::try_from(by.min(MAX_DISK_DELAY.0).as_millis()).unwrap_or_default();
        let mut turn = 0;
        while !stopped.load(Ordering::SeqCst) {
            turn += 1;
            // If there is no database at the moment, there is nothing to slow down.
            if let Ok(connection) = open(&database)
                && connection.execute_batch("BEGIN IMMEDIATE").is_ok()
            {
                std::thread::sleep(Duration::from_millis(rng.at(turn).below(max_ms + 1)));
                let _ = connection.execute_batch("ROLLBACK");
            }
            std::thread::sleep(LOCK_GAP);
        }
    });
    SlowDiskGuard { stop, locker }
}

impl SlowDiskGuard {
    /// Ends the slowness, and waits until the database is no longer locked.
    pub(super) async fn end(mut self) {
        self.stop.store(true, Ordering::SeqCst);
        // If the task has panicked, its lock is released too.
        let _ = (&mut self.locker).await;
    }
}

impl Drop for SlowDiskGuard {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::SeqCst);
    }
}

fn on_each_table(database: &Path, statement: impl Fn(&str) -> String) -> Result<()> {
    let connection = open(database)?;
    let mut names = connection.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'")?;
    let tables: Vec<String> = names.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
    let script: String = tables.iter().map(|table| statement(table)).collect();
    drop(names);
    Ok(connection.execute_batch(&format!("BEGIN IMMEDIATE; {script} COMMIT;"))?)
}

fn open(database: &Path) -> Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    Connection::open_with_flags(database, flags).with_context(|| format!("cannot open {}", database.display()))
}

/// Removes a database with all its files. Returns how many files there were.
fn remove(database: &Path) -> Result<usize> {
    let mut removed = 0;
    for suffix in FILE_SUFFIXES {
        let mut path = database.as_os_str().to_owned();
        path.push(suffix);
        match fs::remove_file(&path) {
            Ok(()) => removed += 1,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(removed)
}
