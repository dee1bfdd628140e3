//! The SQLite store: acknowledged writes survive reopening, only one process can open it, and an unrecognized file is
//! rejected.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::replica::{IdentityKeys, Row, StoreVerifier, Table, WriteId};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::{AuditSearch, Storage, Store, StoreError, StoreReport};
use symbolon_server::storage::store::SqliteStorage;
use tokio::sync::mpsc;

const TIMEOUT: Duration = Duration::from_secs(20);

struct OpenStore {
    store: Box<dyn Store>,
    rows: Vec<Row>,
    reports: mpsc::UnboundedReceiver<StoreReport>,
}

fn storage(path: &Path) -> SqliteStorage {
    SqliteStorage::new(path.to_owned(), path.with_extension("peers"), Arc::new(SystemClock::default()))
}

fn open(path: &Path) -> Result<OpenStore, StoreError> {
    let (sender, reports) = mpsc::unbounded_channel();
    let (store, _) = storage(path).open(sender)?;
    Ok(OpenStore { store, rows: rows(path).expect("it is open"), reports })
}

/// The rows that any process with read access to the file can see.
fn rows(path: &Path) -> rusqlite::Result<Vec<Row>> {
    let connection = rusqlite::Connection::open(path)?;
    let mut rows = Vec::new();
    for table in Table::ALL {
        let mut statement = connection.prepare(&format!("SELECT key, value FROM {} ORDER BY key", table.name()))?;
        let found = statement.query_map([], |row| Ok(Row { table, key: row.get(0)?, value: Some(row.get(1)?) }))?;
        rows.extend(found.collect::<rusqlite::Result<Vec<_>>>()?);
    }
    Ok(rows)
}

fn store_verifier() -> StoreVerifier {
    let crypto = symbolon_server::crypto::provider::production();
    StoreVerifier::new(crypto.clone(), IdentityKeys::generate(&crypto))
}

fn put(table: Table, key: &[u8], value: &[u8]) -> Row {
    Row { table, key: key.to_vec(), value: Some(value.to_vec()) }
}

async fn next_report(opened: &mut OpenStore) -> StoreReport {
    tokio::time::timeout(TIMEOUT, opened.reports.recv()).await.expect("in time").expect("the store lives")
}

async fn expect_written(opened: &mut OpenStore, id: u64) {
    loop {
        match next_report(opened).await {
            StoreReport::Written(WriteId(written)) if written >= id => return,
            StoreReport::Written(_) => {}
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn waiting_for_audit_writes_makes_the_last_entry_visible() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let opened = open(&path).expect("a fresh store");
    // Several transactions, so that a reader who does not wait comes too early.
    for number in 1..=10_000_u64 {
        opened.store.note(put(Table::Audit, &number.to_be_bytes(), number.to_string().as_bytes()));
    }
    opened.store.noted().await;
    let lines = storage(&path).past(&AuditSearch { limit: 1, ..AuditSearch::default() }).expect("it is open");
    assert_eq!(lines, [(10_000, 10_000, b"10000".to_vec())]);
}

#[tokio::test]
async fn blocked_transaction_shows_its_progress_and_limits_the_audit_queue() {
    const MAX_QUEUED_COMMANDS: u64 = 32_768;
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut opened = open(&path).expect("a fresh store");

    let (release, blocked_rows) = std::sync::mpsc::channel::<Row>();
    let batch = (0..1024_u32).map(|key| put(Table::Cells, &key.to_be_bytes(), b"cell")).collect();
    opened.store.commit_with_stream(WriteId(1), batch, Box::new(blocked_rows.into_iter()));
    crate::common::wait::eventually("the transaction has made progress", || opened.store.progress() == 1);

    for number in 1..=MAX_QUEUED_COMMANDS + 10 {
        opened.store.note(put(Table::Audit, &number.to_be_bytes(), number.to_string().as_bytes()));
    }
    opened.store.commit(WriteId(2), vec![put(Table::Cells, b"last", b"cell")]);
    drop(release);
    expect_written(&mut opened, 2).await;

    let newest = storage(&path).past(&AuditSearch { limit: 1, ..AuditSearch::default() }).expect("it is open");
    assert_eq!(newest[0].2, MAX_QUEUED_COMMANDS.to_string().as_bytes());
}

#[tokio::test]
async fn committed_rows_survive_reopening() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut store = open(&path).expect("a fresh store");
    assert_eq!(store.rows, []);
    store.store.commit(WriteId(1), Table::ALL.map(|table| put(table, b"k", table.name().as_bytes())).to_vec());
    store.store.commit(
        WriteId(2),
        vec![put(Table::Meta, b"k", b"new"), Row { value: None, ..put(Table::Cells, b"k", b"") }],
    );
    expect_written(&mut store, 2).await;
    store.store.close().await;

    let store = open(&path).expect("it was closed");
    let expected: Vec<Row> = Table::ALL
        .into_iter()
        .filter(|table| *table != Table::Cells)
        .map(|table| put(table, b"k", if table == Table::Meta { b"new" } else { table.name().as_bytes() }))
        .collect();
    assert_eq!(store.rows, expected);
}

#[tokio::test]
async fn many_writes_share_few_syncs_and_are_reported_in_order() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut store = open(&dir.path().join("symbolon.db")).expect("a fresh store");
    const WRITES: u64 = 2000;
    for id in 1..=WRITES {
        store.store.commit(WriteId(id), vec![put(Table::Cells, &id.to_be_bytes(), b"value")]);
    }
    let (mut last, mut groups) = (0, 0);
    while last < WRITES {
        let StoreReport::Written(WriteId(id)) = next_report(&mut store).await else { panic!("the disk is fine") };
        assert!(id > last);
        (last, groups) = (id, groups + 1);
    }
    assert!(groups < WRITES / 4, "{groups} transactions for {WRITES} writes");
}

#[tokio::test]
async fn a_commit_waits_for_the_write_lock_of_another_program() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut store = open(&path).expect("a fresh store");
    let other = rusqlite::Connection::open(&path).expect("a database");
    other.execute_batch("BEGIN IMMEDIATE").expect("the lock is free");
    store.store.commit(WriteId(1), vec![put(Table::Cells, b"k", b"v")]);
    tokio::time::sleep(Duration::from_millis(100)).await;
    drop(other);
    expect_written(&mut store, 1).await;
}

/// The files of an open store are what a killed process would leave.
#[tokio::test]
async fn a_killed_process_loses_nothing_that_was_reported() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut store = open(&path).expect("a fresh store");
    for id in 1..=50u64 {
        store.store.commit(WriteId(id), vec![put(Table::Cells, &id.to_be_bytes(), b"value")]);
    }
    expect_written(&mut store, 50).await;
    let crashed = dir.path().join("crashed.db");
    std::fs::copy(&path, &crashed).expect("a copy");
    std::fs::copy(dir.path().join("symbolon.db-wal"), dir.path().join("crashed.db-wal"))
        .expect("the log was not folded in");
    assert_eq!(open(&crashed).expect("it recovers").rows.len(), 50);
}

#[tokio::test]
async fn second_process_gets_a_lock_error() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let first = open(&path).expect("the first has it");
    let error = open(&path).err().expect("the second has not").to_string();
    assert!(error.ends_with("is in use by another process: give each node its own node.data_dir"), "{error}");
    first.store.close().await;
    open(&path).expect("now it is free");
}

#[tokio::test]
async fn a_newer_schema_is_refused_untouched() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    open(&path).expect("a fresh store").store.close().await;
    let connection = rusqlite::Connection::open(&path).expect("a database");
    connection.pragma_update(None, "user_version", 7).expect("a newer version");
    drop(connection);
    let error = open(&path).err().expect("too new").to_string();
    assert!(error.contains("has store version 7, but this version of Symbolon supports only up to 3"), "{error}");
}

#[tokio::test]
async fn overly_readable_and_non_database_files_are_rejected() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    open(&path).expect("a fresh store").store.close().await;
    let mode = std::fs::metadata(&path).expect("a file").permissions().mode() & 0o777;
    assert_eq!(mode, 0o600);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).expect("our file");
    let error = open(&path).err().expect("others can read it").to_string();
    assert!(error.ends_with("has mode 644 but contains secrets: run chmod 600 on it"), "{error}");

    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).expect("our file");
    std::fs::write(&path, vec![b'x'; 4096]).expect("our file");
    assert!(matches!(open(&path).err(), Some(StoreError::Damaged { .. })));
}

#[tokio::test]
async fn a_refusing_disk_is_reported_once_and_nothing_is_written_after() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    open(&path).expect("a fresh store").store.close().await;
    let connection = rusqlite::Connection::open(&path).expect("a database");
    connection.execute_batch("DROP TABLE marks").expect("a table less");
    connection.execute_batch("CREATE VIEW marks AS SELECT key, value FROM cells").expect("a view in its place");
    drop(connection);
    let mut store = open(&path).expect("it reads");
    store.store.commit(WriteId(1), vec![put(Table::Marks, b"k", b"v")]);
    assert!(matches!(next_report(&mut store).await, StoreReport::Failed(_)));
    store.store.commit(WriteId(2), vec![put(Table::Meta, b"k", b"v")]);
    store.store.close().await;
    assert!(store.reports.try_recv().is_err(), "it is said once");
    assert_eq!(open(&path).expect("it reads").rows, []);
}

#[tokio::test]
async fn scrub_passes_an_intact_file_and_damaged_data_is_moved_aside() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut store = open(&path).expect("a fresh store");
    store.store.commit(WriteId(1), vec![put(Table::Secrets, b"k", b"v")]);
    expect_written(&mut store, 1).await;
    store.store.scrub(store_verifier());
    assert_eq!(next_report(&mut store).await, StoreReport::Scrubbed { sound: true });
    store.store.close().await;
    let lies = storage(&path).set_aside().expect("nobody has it open");
    assert!(lies.contains("symbolon.db.unsound-"), "{lies}");
    assert_eq!(open(&path).expect("a fresh store").rows, []);
    assert_eq!(open(Path::new(&lies)).expect("the former one").rows.len(), 1);
}

#[tokio::test]
async fn scrub_detects_an_overwritten_file() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut store = open(&path).expect("a fresh store");
    let rows = (0..500_u16).map(|i| put(Table::Secrets, &i.to_be_bytes(), &[7; 200])).collect();
    store.store.commit(WriteId(1), rows);
    expect_written(&mut store, 1).await;
    store.store.close().await;
    let mut store = open(&path).expect("it was closed");
    let file = std::fs::OpenOptions::new().write(true).open(&path).expect("our file");
    let end = file.metadata().expect("our file").len();
    for page in (4096..end).step_by(4096) {
        std::os::unix::fs::FileExt::write_all_at(&file, &[0xa5; 4096], page).expect("our file");
    }
    store.store.scrub(store_verifier());
    assert_eq!(next_report(&mut store).await, StoreReport::Scrubbed { sound: false });
    store.store.close().await;
}

#[tokio::test]
async fn pinned_peers_outlive_the_database() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut store = open(&path).expect("a fresh store");
    let peers = vec![put(Table::Pinned, b"one", b"first"), put(Table::Pinned, b"two", b"second")];
    store.store.commit(WriteId(1), [peers.clone(), vec![put(Table::Cells, b"k", b"v")]].concat());
    expect_written(&mut store, 1).await;
    store.store.close().await;
    for file in ["symbolon.db", "symbolon.db-wal", "symbolon.db-shm"] {
        std::fs::remove_file(dir.path().join(file)).ok();
    }

    let mut store = open(&path).expect("a fresh store");
    assert_eq!(store.rows, peers, "the peers, and nothing else");
    store.store.commit(WriteId(1), vec![put(Table::Pinned, b"one", b"moved")]);
    expect_written(&mut store, 1).await;
    store.store.close().await;
    let store = open(&path).expect("it was closed");
    assert_eq!(store.rows, [put(Table::Pinned, b"one", b"moved"), put(Table::Pinned, b"two", b"second")]);
    store.store.close().await;

    std::fs::write(dir.path().join("symbolon.peers"), "garbage").expect("our file");
    assert!(matches!(open(&path), Err(StoreError::Io { .. })), "a damaged file is said, not ignored");
}

#[tokio::test]
async fn scrub_validates_row_contents() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("symbolon.db");
    let mut store = open(&path).expect("a fresh store");
    store.store.scrub(store_verifier());
    assert_eq!(next_report(&mut store).await, StoreReport::Scrubbed { sound: true });
    store.store.commit(WriteId(1), vec![put(Table::Cells, b"k", b"no cell")]);
    expect_written(&mut store, 1).await;
    store.store.scrub(store_verifier());
    assert_eq!(next_report(&mut store).await, StoreReport::Scrubbed { sound: false });
    store.store.close().await;
}

#[test]
fn an_io_error_is_attributed_to_a_full_disk_only_if_space_is_low() {
    use rusqlite::ffi::{Error, SQLITE_BUSY, SQLITE_FULL, SQLITE_IOERR_SHMSIZE};
    let cases = [
        (SQLITE_IOERR_SHMSIZE, 4096, true),
        (SQLITE_IOERR_SHMSIZE, 1 << 30, false),
        (SQLITE_FULL, 1 << 30, true),
        (SQLITE_BUSY, 0, false),
    ];
    for (code, free_bytes, is_full) in cases {
        let source = rusqlite::Error::SqliteFailure(Error::new(code), None);
        let error = StoreError::Sqlite { path: "symbolon.db".into(), source }.with_free_space(free_bytes);
        assert_eq!(error.to_string().contains(&format!("{free_bytes} bytes free")), is_full, "{error}");
        assert!(!error.is_corrupt(), "{error}");
    }
}
