//! Seeded damage to real database files and write-ahead logs: truncation, torn pages and flipped bits. Set
//! `DAMAGE_SEEDS` to run more seeds.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;

use rusqlite::Connection;
use symbolon_core::crdt::{Digest, Hlc};
use symbolon_core::replica::{Row, Table, WriteId};
use symbolon_core::wire::row::{self, META_KEY, MetaRow};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::{Storage, StoreError, StoreReport};
use symbolon_server::storage::store::{SqliteStorage, write_peers};
use tempfile::TempDir;

const SECTOR: usize = 512;
const PAGE: usize = 4096;
const COMMITS: usize = 12;

type Rows = BTreeMap<(Table, Vec<u8>), Vec<u8>>;

struct Rng(Digest);

impl Rng {
    fn new(seed: u64) -> Rng {
        Rng(Digest::of(&seed.to_be_bytes()))
    }

    fn gen_range(&mut self, range: Range<usize>) -> usize {
        self.0 = Digest::of(&self.0.0);
        range.start + (u128::from_be_bytes(self.0.0) % range.len() as u128) as usize
    }

    /// Damages a file at or after the offset `start`.
    fn damage(&mut self, file: &[u8], start: usize) -> Vec<u8> {
        let (mut file, end) = (file.to_vec(), file.len());
        let at = self.gen_range(start..end);
        match self.gen_range(0..6) {
            0 => file.truncate(at),
            1 => file[at..end.min(at.next_multiple_of(PAGE))].fill(0),
            2 => file[at..end.min(at + SECTOR)].fill_with(|| self.gen_range(0..256) as u8),
            // Headers are small, so uniform offsets would rarely hit them.
            3 => file[start + self.gen_range(0..120)] ^= 1 << self.gen_range(0..8),
            4 => file[(at / PAGE * PAGE + self.gen_range(0..16)).clamp(start, end - 1)] ^= 1 << self.gen_range(0..8),
            _ => file[at] ^= 1 << self.gen_range(0..8),
        }
        file
    }

    /// Returns a file in which some sectors of an overwrite were lost.
    fn tear_write(&mut self, old: &[u8], new: &[u8]) -> Vec<u8> {
        let (mut file, one_in) = (new.to_vec(), self.gen_range(2..100));
        for (index, sector) in file.chunks_mut(SECTOR).enumerate().filter(|_| self.gen_range(0..one_in) == 0) {
            sector.copy_from_slice(old.chunks(SECTOR).nth(index).unwrap_or(&[0; SECTOR]));
        }
        file
    }

    fn random_row(&mut self) -> Row {
        let (table, key) = (Table::ALL[self.gen_range(0..6)], vec![self.gen_range(0..30) as u8; 16]);
        // Long values overflow their page.
        let length = if self.gen_range(0..10) == 0 { 3000 } else { self.gen_range(1..300) };
        let value = row::encode_statement(&vec![self.gen_range(0..256) as u8; length]);
        Row { table, key, value: (self.gen_range(0..6) > 0).then_some(value) }
    }
}

struct DatabaseFiles(TempDir);

impl DatabaseFiles {
    fn new(database: &[u8], log: &[u8]) -> DatabaseFiles {
        let files = DatabaseFiles(TempDir::new_in("/dev/shm").or_else(|_| TempDir::new()).expect("a directory"));
        for (name, bytes) in [("db", database), ("db-wal", log)] {
            fs::write(files.path(name), bytes).expect("a new file");
            fs::set_permissions(files.path(name), fs::Permissions::from_mode(0o600)).expect("our file");
        }
        files
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).expect("our file")
    }

    fn storage(&self) -> SqliteStorage {
        // A child process that another test is starting briefly inherits the lock.
        fs::remove_file(self.path("db.lock")).ok();
        SqliteStorage::new(self.path("db"), self.path("peers"), Arc::new(SystemClock::default()))
    }

    fn load(&self) -> Result<Rows, StoreError> {
        let mut rows = Rows::new();
        self.storage().open_database(|row| apply(&mut rows, row))?;
        Ok(rows)
    }

    fn connect(&self) -> Connection {
        Connection::open(self.path("db")).expect("a database")
    }
}

fn apply(rows: &mut Rows, Row { table, key, value }: &Row) {
    match value {
        Some(value) => rows.insert((*table, key.clone()), value.clone()),
        None => rows.remove(&(*table, key.clone())),
    };
}

/// The files after a series of commits, of which the second half is in the log.
struct CommitHistory {
    /// The rows and the length of the log after each commit.
    commits: Vec<(Rows, usize)>,
    database: Vec<u8>,
    log: Vec<u8>,
    /// The database after a checkpoint of that log.
    checkpointed: Vec<u8>,
}

impl CommitHistory {
    fn new(seed: u64) -> CommitHistory {
        let (files, mut rng, mut rows, mut commits) =
            (DatabaseFiles::new(&[], &[]), Rng::new(!seed), Rows::new(), Vec::new());
        let (mut open, _) = files.storage().open_database(|_| ()).expect("a new database");
        for number in 0..COMMITS {
            if number == COMMITS / 2 {
                open.connection().execute_batch("PRAGMA wal_checkpoint(TRUNCATE)").expect("a checkpoint");
            }
            let meta = row::encode_meta(&MetaRow { clock: Hlc(number as u64), ..MetaRow::default() });
            let meta = Row { table: Table::Meta, key: META_KEY.to_vec(), value: Some(meta) };
            let batch: Vec<Row> = (0..20).map(|_| rng.random_row()).chain([meta]).collect();
            open.commit(&batch).expect("a commit");
            batch.iter().for_each(|row| apply(&mut rows, row));
            commits.push((rows.clone(), files.read("db-wal").len()));
        }
        let (database, log) = (files.read("db"), files.read("db-wal"));
        drop(open);
        CommitHistory { commits, database, log, checkpointed: files.read("db") }
    }

    /// Returns true if these are the rows after commit number `first`, or after a later one.
    fn matches_commit_from(&self, first: usize, rows: &Rows) -> bool {
        self.commits[first..].iter().any(|(committed, _)| committed == rows)
    }
}

#[expect(clippy::disallowed_methods, reason = "the variable only selects how many seeds run")]
fn for_each_seed(test: impl Fn(u64, &mut Rng, &CommitHistory)) {
    let seeds: u64 = std::env::var("DAMAGE_SEEDS").map_or(100, |count| count.parse().expect("a number"));
    for first in (0..seeds).step_by(50) {
        let history = CommitHistory::new(first);
        (first..seeds.min(first + 50)).for_each(|seed| test(seed, &mut Rng::new(seed), &history));
    }
}

#[test]
fn damage_to_unsynced_data_loses_no_acknowledged_commit() {
    for_each_seed(|seed, rng, history| {
        let CommitHistory { commits, database, log, checkpointed } = history;
        // The power fails during a commit, or during a checkpoint.
        let (files, acknowledged) = match seed % 2 {
            0 => (DatabaseFiles::new(database, &rng.damage(log, commits[COMMITS - 2].1)), COMMITS - 2),
            _ => (DatabaseFiles::new(&rng.tear_write(database, checkpointed), log), COMMITS - 1),
        };
        let rows = files.load().unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert!(history.matches_commit_from(acknowledged, &rows), "seed {seed}");
    });
}

#[test]
fn damage_to_a_synced_log_loses_only_whole_commits_from_the_damage_on() {
    for_each_seed(|seed, rng, history| {
        let intact = rng.gen_range(COMMITS / 2 - 1..COMMITS - 1);
        let start = if intact < COMMITS / 2 { 0 } else { history.commits[intact].1 };
        let rows = DatabaseFiles::new(&history.database, &rng.damage(&history.log, start)).load();
        let rows = rows.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert!(history.matches_commit_from(intact, &rows), "seed {seed}");
    });
}

#[test]
fn a_damaged_database_opens_unchanged_or_is_rejected() {
    for_each_seed(|seed, rng, history| {
        let files = match seed % 4 {
            0 => DatabaseFiles::new(&rng.tear_write(&history.database, &history.checkpointed), &[]),
            1 => DatabaseFiles::new(&rng.damage(&history.database, 0), &history.log),
            _ => DatabaseFiles::new(&rng.damage(&history.checkpointed, 0), &[]),
        };
        match files.load() {
            // The replica treats an empty database as lost.
            Ok(rows) if rows.is_empty() => assert!(files.read("db").len() < history.database.len(), "seed {seed}"),
            Ok(mut rows) => {
                let (_, meta) = rows.iter_mut().find(|((table, _), _)| *table == Table::Meta).expect("a meta row");
                // The replica rejects an unreadable meta row, and skips unknown fields.
                let Ok(fields) = row::read_meta(meta) else { return };
                *meta = row::encode_meta(&fields);
                assert!(history.matches_commit_from(COMMITS - 1, &rows), "seed {seed}");
            }
            Err(error) if error.is_corrupt() => {
                files.storage().set_aside().expect("the files can be renamed");
                let rows = files.load().unwrap_or_else(|error| panic!("seed {seed}: {error}"));
                assert!(rows.keys().all(|(table, _)| *table == Table::Pinned), "seed {seed}");
            }
            Err(error) => assert!(error.to_string().contains("restore a backup"), "seed {seed}: {error}"),
        }
    });
}

#[test]
fn a_wrong_header_a_missing_table_and_missing_rows_are_damage() {
    let mut database = CommitHistory::new(0).checkpointed;
    let scripts =
        Table::ALL.map(|table| ["DROP TABLE", "DELETE FROM"].map(|verb| format!("{verb} {}", table.name())));
    for script in scripts.as_flattened().iter().map(String::as_str).chain(["PRAGMA user_version = 0"]) {
        let files = DatabaseFiles::new(&database, &[]);
        files.connect().execute_batch(script).expect(script);
        assert!(files.load().is_err_and(|error| error.is_corrupt()), "{script}");
    }
    database[18] = 3;
    assert!(DatabaseFiles::new(&database, &[]).load().is_err_and(|error| error.is_corrupt()));
}

#[tokio::test]
async fn damage_that_only_a_commit_finds_is_reported_as_damage() {
    let mut database = CommitHistory::new(0).checkpointed;
    let query = "SELECT rootpage FROM sqlite_schema WHERE name = 'audit'";
    let page: u32 = DatabaseFiles::new(&database, &[]).connect().query_row(query, [], |row| row.get(0)).expect(query);
    database[(page as usize - 1) * PAGE..][..PAGE].fill(0);
    let (files, (sender, mut reports)) = (DatabaseFiles::new(&database, &[]), tokio::sync::mpsc::unbounded_channel());
    let (store, _) = files.storage().open(sender).expect("starting does not read the audit log");
    store.commit(WriteId(1), vec![Row { table: Table::Audit, key: vec![0; 8], value: Some(b"{}".to_vec()) }]);
    assert_eq!(reports.recv().await, Some(StoreReport::Scrubbed { sound: false }));
    store.close().await;
}

#[test]
fn writes_of_a_build_without_checksums_are_not_damage() {
    let files = DatabaseFiles::new(&CommitHistory::new(0).checkpointed, &[]);
    let mut rows = files.load().expect("it is intact");
    // That build copies a peer from the peers file, and ends before its first batch.
    rows.insert((Table::Pinned, vec![1]), row::encode_statement(b"peer"));
    let pins = rows.clone().into_iter().filter(|((table, _), _)| *table == Table::Pinned);
    write_peers(&files.path("peers"), pins.map(|((_, key), value)| (key, value))).expect("our file");
    files
        .connect()
        .execute("INSERT INTO pinned VALUES (x'01', ?1)", [row::encode_statement(b"peer")])
        .expect("a row");
    assert!(files.load().is_ok_and(|loaded| loaded == rows));

    files.connect().execute("DELETE FROM expiring", []).expect("a batch");
    files
        .connect()
        .execute("UPDATE meta SET value = ?1", [row::encode_meta(&MetaRow::default())])
        .expect("its meta row");
    assert!(files.load().is_ok());
}
