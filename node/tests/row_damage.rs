//! Damage that SQLite does not report as corruption is recognized too.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rusqlite::Connection;
use symbolon_core::replica::{IdentityKeys, StoreVerifier, Table};
use symbolon_server::crypto::provider;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::{Storage, Store, StoreError, StoreReport};
use symbolon_server::storage::store::SqliteStorage;
use tokio::sync::mpsc;

fn open(path: &Path) -> Result<(Box<dyn Store>, mpsc::UnboundedReceiver<StoreReport>), StoreError> {
    // A child process that another test is starting briefly inherits the lock of the store that was just closed.
    std::fs::remove_file(path.with_extension("lock")).ok();
    let (sender, reports) = mpsc::unbounded_channel();
    let storage = SqliteStorage::new(path.to_owned(), path.with_extension("peers"), Arc::new(SystemClock::default()));
    Ok((storage.open(sender)?.0, reports))
}

fn execute(path: &Path, script: &str) {
    Connection::open(path).and_then(|database| database.execute_batch(script)).expect(script);
}

/// Stores a row that the table's definition forbids, as a flipped bit in a record's header does.
fn insert_unchecked(path: &Path, table: &str, row: &str) {
    let redefine = |from: &str, to: &str| {
        execute(
            path,
            &format!("PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, '{from}', '{to}')"),
        );
    };
    let (strict, lax) = ("BLOB NOT NULL) WITHOUT ROWID, STRICT", "BLOB) WITHOUT ROWID");
    redefine(strict, lax);
    execute(path, &format!("INSERT INTO {table} VALUES ({row})"));
    redefine(lax, strict);
}

#[tokio::test]
async fn a_value_of_the_wrong_type_is_damage_at_startup_and_in_the_background() {
    let crypto = provider::production();
    let auditor = StoreVerifier::new(crypto.clone(), IdentityKeys::generate(&crypto));
    let rows =
        ["x'01', 'text'", "x'01', CAST(x'ff' AS TEXT)", "x'01', 7", "x'01', 0.5", "x'01', NULL", "'text', x'01'"];
    for (table, row) in Table::ALL.into_iter().flat_map(|table| rows.map(|row| (table.name(), row))) {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("symbolon.db");
        let (store, mut reports) = open(&path).expect("a new store");
        insert_unchecked(&path, table, row);
        store.scrub(auditor.clone());
        let report = tokio::time::timeout(Duration::from_secs(20), reports.recv()).await;
        assert_eq!(report, Ok(Some(StoreReport::Scrubbed { sound: false })), "{table}: {row}");
        store.close().await;
        let error = open(&path).err();
        assert!(error.as_ref().is_some_and(StoreError::is_corrupt), "{table}: {row}: {error:?}");
    }
}

#[tokio::test]
async fn a_changed_column_name_is_damage_unless_the_schema_is_newer() {
    for (table, column) in Table::ALL.into_iter().map(|table| (table.name(), "value")).chain([("audit", "line")]) {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("symbolon.db");
        open(&path).expect("a new store").0.close().await;
        execute(&path, &format!("ALTER TABLE {table} RENAME COLUMN {column} TO other"));
        assert!(open(&path).is_err_and(|error| error.is_corrupt()), "{table}");
        execute(&path, "PRAGMA user_version = 4");
        assert!(matches!(open(&path), Err(StoreError::Newer { .. })), "{table}");
    }
}

#[tokio::test]
async fn another_format_version_is_damage_unless_all_rows_have_it() {
    for (cell, meta, is_damage) in [(3, 2, true), (0, 2, true), (2, 6, true), (3, 3, false)] {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("symbolon.db");
        open(&path).expect("a new store").0.close().await;
        // A row is a CBOR array that starts with its version.
        execute(&path, &format!("INSERT INTO cells VALUES (x'01', x'810{cell}')"));
        execute(&path, &format!("INSERT INTO meta VALUES (x'01', x'810{meta}')"));
        assert_eq!(open(&path).is_err_and(|error| error.is_corrupt()), is_damage, "{cell} and {meta}");
    }
}
