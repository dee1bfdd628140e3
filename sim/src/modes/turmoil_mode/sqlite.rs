//! Runs the production SQLite code on real files, for plans with `sqlite = true`. The simulated disk decides when a
//! commit ends and whether it fails, and its rows are the model: SQLite must return exactly those.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, ensure};
use rusqlite::Connection;
use rusqlite::config::DbConfig;
use symbolon_core::replica::{RecoveredRows, Row, StoreVerifier, Table};
use symbolon_core::testkit::{self, Disk};
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_core::wire::row;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::{AuditSearch, Storage, StoreError};
use symbolon_server::storage::store::{self, Database, LockedDatabase, SqliteStorage};
use tempfile::TempDir;

use super::record::{TraceEvent, TraceLog};
use crate::plan::KeyedRng;

/// A file system in memory, which is used if it has this much free space.
const RAM_DISK: (&str, u64) = ("/dev/shm", 1 << 30);
const DATABASE: &str = "symbolon.db";
const PEERS_FILE: &str = "identity.peers";

pub(super) struct SqliteDisk {
    pub storage: SqliteStorage,
    database: Option<Database>,
    directory: TempDir,
    node: usize,
    trace_log: Arc<TraceLog>,
    /// The rows and the audit entries that the files must contain.
    rows: Disk,
    audit: Vec<Vec<u8>>,
    /// A replicated entry is stored only once.
    replicated: BTreeSet<AuditKey>,
    is_damaged: bool,
    /// False until the first write to a new or restored database, as the manual states.
    has_checksums: bool,
    /// A table that was loaded with wrong rows. The replica may still reject them, but must not run on them.
    wrong_table: Option<Table>,
    scrubs: u64,
}

impl SqliteDisk {
    pub(super) fn new(node: usize, record: Arc<TraceLog>) -> SqliteDisk {
        let has_space =
            rustix::fs::statvfs(RAM_DISK.0).is_ok_and(|space| space.f_bavail * space.f_frsize >= RAM_DISK.1);
        let in_memory = has_space.then(|| TempDir::with_prefix_in("symbolon-sim-", RAM_DISK.0).ok()).flatten();
        let directory = in_memory.unwrap_or_else(|| TempDir::new().expect("the temporary directory is writable"));
        let [database, peers] = [DATABASE, PEERS_FILE].map(|name| directory.path().join(name));
        SqliteDisk {
            // The clock only names damaged files, and the node never sees those names.
            storage: SqliteStorage::new(database, peers, Arc::new(SystemClock::default())),
            database: None,
            directory,
            node,
            trace_log: record,
            rows: Disk::new(),
            audit: Vec::new(),
            replicated: BTreeSet::new(),
            is_damaged: false,
            has_checksums: false,
            wrong_table: None,
            scrubs: 0,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Fails the run if `action` fails.
    fn run_or_fail(&mut self, action: impl FnOnce(&mut SqliteDisk) -> Result<()>) {
        if let Err(error) = action(self) {
            let message = format!("{error:#}").replace(&*self.path("").to_string_lossy(), "");
            self.trace_log.add(0, self.node, TraceEvent::StorageViolation(message));
        }
    }

    pub(super) fn open(&mut self, model: &Disk, verifier: &StoreVerifier) -> Result<RecoveredRows, StoreError> {
        self.run_or_fail(|disk| if disk.sync_with_model(model)? { disk.restore(verifier) } else { Ok(()) });
        let mut loaded = Disk::new();
        let opened = self.storage.open_database(|row| testkit::write(&mut loaded, vec![row.clone()]));
        let (database, recovered) = opened.inspect_err(|error| {
            if !(self.is_damaged && error.is_corrupt()) {
                self.run_or_fail(|_| Err(anyhow!("the node cannot open its database: {error}")));
            }
        })?;
        // Fields of the meta row that the replica skips make no difference.
        if let Some(value) = loaded.get_mut(&(Table::Meta, row::META_KEY.to_vec())) {
            *value = row::read_meta(value).map(|meta| row::encode_meta(&meta)).unwrap_or_default();
        }
        let mut tables = Table::ALL.into_iter().chain([Table::Imports]);
        self.wrong_table = tables.find(|table| table_rows(&loaded, *table).ne(table_rows(model, *table)));
        self.run_or_fail(|_| Ok(database.connection().pragma_update(None, "synchronous", "OFF")?));
        (self.database, self.scrubs) = (Some(database), 0);
        Ok(recovered)
    }

    /// Closes the database, and rebuilds the files if a step has replaced the simulated disk. Returns true if so.
    fn sync_with_model(&mut self, model: &Disk) -> Result<bool> {
        self.close();
        if self.rows == *model {
            return Ok(false);
        }
        *self = SqliteDisk::new(self.node, self.trace_log.clone());
        let pins = table_rows(model, Table::Pinned).map(|(key, value)| (key.clone(), value.clone()));
        store::write_peers(&self.path(PEERS_FILE), pins)?;
        self.database = Some(self.storage.open_database(|_| ())?.0);
        self.commit(&testkit::disk_rows(model).collect::<Vec<_>>());
        self.close();
        Ok(true)
    }

    /// Passes a database that is marked as restored through the code of `symbolon backup` and `symbolon restore`.
    fn restore(&mut self, verifier: &StoreVerifier) -> Result<()> {
        let restored_at =
            table_rows(&self.rows, Table::Meta).find_map(|(_, meta)| row::read_meta(meta).ok()?.put_back);
        let Some(restored_at) = restored_at else { return Ok(()) };
        let (path, copy) = (self.path(DATABASE), self.path("backup.db"));
        store::copy_database(&path, &copy, verifier)?;
        let stopped = LockedDatabase::acquire(&path)?;
        stopped.mark_members_unverified(&copy, true)?;
        stopped.restore(&copy, restored_at)?;
        if let Some(owner) = stopped.owner() {
            ensure!(store::is_unconfirmed(&path, owner)?, "a restored database is not marked as unconfirmed");
        }
        self.has_checksums = false;
        self.close();
        Ok(())
    }

    pub(super) fn commit(&mut self, rows: &[Row]) {
        self.run_or_fail(|disk| {
            if let Some(table) = disk.wrong_table {
                return Err(anyhow!("the node runs on rows of table {} that it did not commit", table.name()));
            }
            disk.write(rows)
        });
        testkit::write(&mut self.rows, rows.to_vec());
        (self.is_damaged, self.has_checksums) = (false, rows.iter().any(|row| row.table == Table::Meta));
    }

    /// Writes an audit entry that belongs to no batch.
    pub(super) fn write_audit_row(&mut self, row: Row) {
        self.run_or_fail(|disk| disk.write(&[row]));
    }

    fn write(&mut self, rows: &[Row]) -> Result<()> {
        let entries = rows.iter().filter(|row| row.table == Table::Audit).filter_map(|row| row.value.clone());
        let database = self.database.as_mut().context("the database is closed")?;
        for entry in entries {
            // A handover assigns IDs outside any commit, and a peer may send those entries back.
            let handed_over = "SELECT 1 FROM audit WHERE entry_id = ?1 AND CAST(line AS TEXT) ->> 'node' IS NULL";
            if let Some(key) = AuditKey::from_encoded(0, &entry)
                && (!self.replicated.insert(key)
                    || database.connection().prepare_cached(handed_over)?.exists([key.1])?)
            {
                continue;
            }
            self.audit.push(entry);
        }
        Ok(database.commit(rows)?)
    }

    /// Makes a transaction fail at its last statement. The next start shows whether any of its rows remained.
    pub(super) fn fail_transaction(&mut self, rows: &[Row]) {
        self.run_or_fail(|disk| {
            let database = disk.database.as_mut().context("the database is closed")?;
            let trigger = "CREATE TEMP TRIGGER fault BEFORE INSERT ON meta BEGIN SELECT RAISE(ABORT, 'full'); END";
            database.connection().execute_batch(trigger)?;
            ensure!(database.commit(rows).is_err(), "a failed transaction was reported as committed");
            Ok(())
        });
    }

    /// Checks the database and searches its audit log, at doubling intervals to keep long runs cheap.
    pub(super) fn scrub(&mut self, verifier: &StoreVerifier) {
        self.scrubs += 1;
        self.run_or_fail(|disk| {
            let Some(database) = disk.database.as_ref().filter(|_| disk.scrubs.is_power_of_two()) else {
                return Ok(());
            };
            ensure!(
                database.is_intact(verifier)? || disk.is_damaged,
                "an undamaged database fails its integrity check"
            );
            disk.search_audit_log()
        });
    }

    fn search_audit_log(&self) -> Result<()> {
        let actor_of = |entry: &Vec<u8>| {
            Some(serde_json::from_slice::<serde_json::Value>(entry).ok()?["actor"].as_str()?.to_owned())
        };
        let past = AuditSearch { actor: self.audit.last().and_then(actor_of), limit: 20, ..AuditSearch::default() };
        let expected = self.audit.iter().rev().filter(|entry| past.actor.is_none() || actor_of(entry) == past.actor);
        let found = self.storage.past(&past)?;
        // A handover adds these fields.
        let content = |entry: &Vec<u8>| {
            Some(AuditEntry {
                entry_id: None,
                origin: None,
                origin_name: None,
                ..serde_json::from_slice(entry).ok()?
            })
        };
        let is_equal = found.iter().map(|(_, _, entry)| content(entry)).eq(expected.take(past.limit).map(content));
        ensure!(is_equal, "a search of the audit log does not return the entries that were committed");
        Ok(())
    }

    pub(super) fn set_aside(&mut self) {
        self.close();
        self.run_or_fail(|disk| {
            disk.storage.set_aside()?;
            ensure!(disk.is_damaged, "an undamaged database was set aside");
            Ok(())
        });
        (self.rows, self.audit) = (testkit::disk_after_loss(&self.rows), Vec::new());
        self.replicated.clear();
        (self.is_damaged, self.has_checksums) = (false, false);
    }

    /// Leaves the write-ahead log behind, as a killed process does.
    pub(super) fn crash(&mut self) {
        if let Some(database) = self.database.take() {
            let option = DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE;
            self.run_or_fail(|_| Ok(database.connection().set_db_config(option, true).map(drop)?));
        }
    }

    fn close(&mut self) {
        self.database = None;
        // A child process that another thread is starting briefly inherits the lock.
        fs::remove_file(self.path(DATABASE).with_extension("lock")).ok();
    }

    /// Damages a random row of a random table, and returns the row as it was.
    pub(super) fn corrupt_random_row(&mut self, model: &Disk, rng: KeyedRng) -> Option<Row> {
        self.run_or_fail(|disk| disk.sync_with_model(model).map(drop));
        let tables: Vec<_> =
            Table::ALL.into_iter().filter(|table| table_rows(model, *table).next().is_some()).collect();
        let table = *tables.get(rng.at(0).below(tables.len() as u64) as usize)?;
        let index = rng.at(1).below(table_rows(model, table).count() as u64);
        let (key, value) = table_rows(model, table).nth(index as usize)?;
        self.run_or_fail(|disk| disk.corrupt_row(table.name(), key, rng));
        (self.is_damaged, self.has_checksums) = (true, false);
        Some(Row { table, key: key.clone(), value: Some(value.clone()) })
    }

    fn corrupt_row(&self, table: &str, key: &[u8], rng: KeyedRng) -> Result<()> {
        let connection = Connection::open(self.path(DATABASE))?;
        let update = |change: &str| format!("UPDATE {table} SET {change} WHERE key = ?1");
        let flip_bit = |column: &str| {
            let select = format!("SELECT {column} FROM {table} WHERE key = ?1");
            let mut bytes: Vec<u8> = connection.query_row(&select, [key], |row| row.get(0))?;
            let bit = rng.at(3).below(8 * bytes.len() as u64) as usize;
            bytes[bit / 8] ^= 1 << (bit % 8);
            connection.execute(&format!("UPDATE OR REPLACE {table} SET {column} = ?2 WHERE key = ?1"), (key, bytes))
        };
        let redefine = |from: &str, to: &str| {
            let change = format!("UPDATE sqlite_schema SET sql = replace(sql, '{from}', '{to}')");
            connection
                .execute_batch(&format!("PRAGMA writable_schema = ON; {change}; PRAGMA writable_schema = RESET"))
        };
        match self.has_checksums.then(|| rng.at(2).below(6)) {
            Some(0) => flip_bit("key")?,
            Some(1) => flip_bit("value")?,
            Some(2) => connection.execute(&update("value = substr(value, 1, length(value) / 2)"), [key])?,
            Some(3) => connection.execute(&format!("DELETE FROM {table} WHERE key = ?1"), [key])?,
            _ => {
                redefine("ROWID, STRICT", "ROWID")?;
                connection.execute(&update("value = CAST(value AS TEXT)"), [key])?;
                return Ok(redefine("ROWID", "ROWID, STRICT")?);
            }
        };
        Ok(())
    }
}

fn table_rows(disk: &Disk, table: Table) -> impl Iterator<Item = (&Vec<u8>, &Vec<u8>)> {
    disk.range((table, Vec::new())..).map_while(move |((of, key), value)| (*of == table).then_some((key, value)))
}
