//! The conversion of earlier stores: after any interruption, either the old store or the new one is in place, and the
//! old one is kept.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use symbolon_core::replica::Row;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::{Storage, StoreError};
use symbolon_server::storage::store::{EarlierVersion, STORE_VERSION, SqliteStorage};
use tempfile::TempDir;
use tokio::sync::mpsc;

use super::{V1_STORE_COMMIT, copy_of_release, rows};
use crate::common::process::{bounded_command, output_with_input, stdout_text};

const V2_STORE_COMMIT: &str = "73f66e8a8";
/// A release of each earlier store version, and the suffix under which its database is kept.
const EARLIER_STORES: [(&str, &str); 2] = [(V1_STORE_COMMIT, ".version-1"), (V2_STORE_COMMIT, ".version-2")];

fn database(dir: &TempDir) -> PathBuf {
    dir.path().join("node/data/symbolon.db")
}

fn with_suffix(path: &Path, end: &str) -> PathBuf {
    PathBuf::from(format!("{}{end}", path.display()))
}

fn query_number(path: &Path, query: &str) -> u32 {
    rusqlite::Connection::open(path).and_then(|it| it.query_row(query, [], |row| row.get(0))).expect("a number")
}

/// Opens a store as a node does, and closes it.
async fn open(path: &Path) -> Result<(), StoreError> {
    let peers = path.with_file_name("identity.peers");
    let storage = SqliteStorage::new(path.to_owned(), peers, Arc::new(SystemClock::default()));
    let (store, _) = storage.open(mpsc::unbounded_channel().0)?;
    store.close().await;
    Ok(())
}

/// The names of the files beside a database, but for the lock.
fn sibling_files(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path.parent().expect("a directory")).expect("it is there");
    let names = entries.map(|entry| entry.expect("an entry").file_name().into_string().expect("text"));
    let mut names: Vec<String> = names.filter(|name| !name.ends_with(".lock")).collect();
    names.sort();
    names
}

fn upgraded_rows(path: &Path) -> Vec<Row> {
    let mut rows: Vec<Row> = rows(path).into_iter().map(|row| row.upgrade().expect("it can be read")).collect();
    rows.sort_by(|one, other| (one.table, &one.key).cmp(&(other.table, &other.key)));
    rows
}

/// A step of the migration, and a function that creates the files that a kill after it leaves.
type CrashPoint = (&'static str, fn(&Path, &str));

const CRASH_POINTS: &[CrashPoint] = &[
    ("nothing was done", |_, _| ()),
    ("the new database was begun", |path, _| {
        fs::write(with_suffix(path, ".unfinished"), b"SQLite format 3\0").expect("our directory");
        fs::write(with_suffix(path, ".unfinished-wal"), [7; 5000]).expect("our directory");
        fs::write(with_suffix(path, ".unfinished-shm"), [7; 32768]).expect("our directory");
    }),
    ("the new database was complete", |path, _| {
        fs::copy(path, with_suffix(path, ".unfinished")).expect("our directory");
    }),
    ("the former file had its second name", |path, kept| {
        fs::copy(path, with_suffix(path, ".unfinished")).expect("our directory");
        fs::hard_link(path, with_suffix(path, kept)).expect("our directory");
    }),
];

#[tokio::test]
async fn a_process_that_was_killed_on_the_way_lost_nothing() {
    for (commit, kept) in EARLIER_STORES {
        for (step, leave) in CRASH_POINTS {
            let dir = copy_of_release(commit);
            let path = database(&dir);
            let (former, expected) = (rows(&path), upgraded_rows(&path));
            leave(&path, kept);
            for _ in 0..2 {
                open(&path).await.unwrap_or_else(|problem| panic!("{commit}, {step}: {problem}"));
                assert_eq!(rows(&path), expected, "{commit}, {step}");
                assert_eq!(rows(&with_suffix(&path, kept)), former, "{commit}, {step}");
            }
            let databases = sibling_files(&path).into_iter().filter(|name| name.starts_with("symbolon.db"));
            assert_eq!(Vec::from_iter(databases), ["symbolon.db".into(), format!("symbolon.db{kept}")], "{step}");
        }
    }
}

/// Earlier releases refuse a `user_version` above 1.
#[tokio::test]
async fn only_the_converted_database_has_the_current_version() {
    for (commit, kept) in EARLIER_STORES {
        let dir = copy_of_release(commit);
        let path = database(&dir);
        open(&path).await.expect("an intact database");
        assert_eq!(query_number(&path, "PRAGMA user_version"), STORE_VERSION, "{commit}");
        assert_eq!(query_number(&with_suffix(&path, kept), "PRAGMA user_version"), 1, "{commit}");
    }
}

#[tokio::test]
async fn conversion_keeps_the_audit_log() {
    let dir = copy_of_release(V2_STORE_COMMIT);
    let path = database(&dir);
    let entries = query_number(&path, "SELECT count(*) FROM audit");
    assert!(entries > 0);
    open(&path).await.expect("an intact database");
    assert_eq!(query_number(&path, "SELECT count(*) FROM audit"), entries);
}

/// The node then moves it aside and recovers from its peers, as it would without an upgrade.
#[tokio::test]
async fn damaged_database_of_version_2_is_reported_as_damaged() {
    let dir = copy_of_release(V2_STORE_COMMIT);
    let path = database(&dir);
    rusqlite::Connection::open(&path).and_then(|it| it.execute("DELETE FROM marks", [])).expect("a change");
    assert!(open(&path).await.is_err_and(|problem| problem.is_corrupt()));
}

#[tokio::test]
async fn config_check_announces_the_conversion_and_a_backup_keeps_the_old_version() {
    let dir = copy_of_release(V2_STORE_COMMIT);
    let path = database(&dir);
    let config = dir.path().join("node/symbolon.toml").display().to_string();
    let archive = dir.path().join("backup.tar");
    // The recorded node has no TLS key.
    let run = |arguments: &[&str]| {
        let mut command = bounded_command(&[&["--config", &config], arguments].concat());
        let output = output_with_input(command.env("SYMBOLON_HTTP__PLAIN", "true"), b"");
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        stdout_text(&output)
    };
    let check = || run(&["config", "check"]);

    let report = check();
    assert!(report.contains("from store version 2 to 3") && report.contains("a downgrade needs"), "{report}");
    run(&["backup", &archive.display().to_string(), "--without-identity"]);
    assert_eq!(EarlierVersion::of_file(&path), Some(EarlierVersion::Two));

    // The archive is not compressed, and SQLite's header has `user_version` at offset 60.
    let bytes = fs::read(&archive).expect("an archive");
    let header = bytes.windows(16).position(|it| it == b"SQLite format 3\0").expect("a database");
    assert_eq!(bytes[header + 60..header + 64], 1_u32.to_be_bytes());

    open(&path).await.expect("an intact database");
    assert!(!check().contains("store version"));
}

/// The old build was killed too, so its last writes are in the write-ahead log.
#[tokio::test]
async fn the_log_of_a_killed_build_counts() {
    let (left, dir) = (copy_of_release(V1_STORE_COMMIT), copy_of_release(V1_STORE_COMMIT));
    let (running, path) = (database(&left), database(&dir));
    let connection = rusqlite::Connection::open(&running).expect("a database");
    connection.pragma_update(None, "journal_mode", "WAL").expect("it can have a log");
    connection.execute("INSERT INTO secrets (key, value) VALUES (x'07', x'07')", []).expect("a row");
    for end in ["", "-wal"] {
        fs::copy(with_suffix(&running, end), with_suffix(&path, end)).expect("a copy");
    }
    open(&path).await.expect("it is sound");
    for path in [&path, &with_suffix(&path, ".version-1")] {
        assert!(rows(path).iter().any(|row| row.key == [7]), "{}", path.display());
    }
}

#[tokio::test]
async fn a_way_back_that_was_taken_is_kept_once_more() {
    let dir = copy_of_release(V1_STORE_COMMIT);
    let path = database(&dir);
    open(&path).await.expect("it is sound");
    fs::copy(with_suffix(&path, ".version-1"), &path).expect("the former build runs again");
    open(&path).await.expect("and this one afterwards");
    assert_eq!(sibling_files(&path), ["symbolon.db", "symbolon.db.version-1", "symbolon.db.version-1.2"]);
}

#[tokio::test]
async fn what_cannot_be_brought_up_stays_as_it_is() {
    let damage: [(&str, &str); 3] = [
        ("UPDATE cells SET value = (SELECT value FROM cells LIMIT 1)", "does not match its stored digest"),
        ("UPDATE records SET value = x'8301ff'", "cannot read a row of table records"),
        ("DELETE FROM marks", "does not match its stored digest"),
    ];
    for (statement, reason) in damage {
        let dir = copy_of_release(V1_STORE_COMMIT);
        let path = database(&dir);
        rusqlite::Connection::open(&path).and_then(|it| it.execute(statement, [])).expect("a change");
        let before = rows(&path);
        let problem = open(&path).await.expect_err(statement);
        assert!(!problem.is_corrupt(), "it is not moved aside");
        let message = problem.to_string();
        assert!(message.contains(reason) && message.contains("restore a backup"), "{message}");
        assert_eq!(rows(&path), before);
        assert_eq!(sibling_files(&path), ["symbolon.db"]);
    }
}

#[tokio::test]
async fn another_program_that_reads_it_is_named() {
    let dir = copy_of_release(V1_STORE_COMMIT);
    let path = database(&dir);
    let connection = rusqlite::Connection::open(&path).expect("a database");
    connection.pragma_update(None, "journal_mode", "WAL").expect("it can have a log");
    let reading = connection.unchecked_transaction().expect("a transaction");
    let _: u32 = reading.query_row("SELECT count(*) FROM cells", [], |row| row.get(0)).expect("a number");
    let message = open(&path).await.expect_err("its log cannot be removed").to_string();
    assert!(message.contains("open in another program"), "{message}");
}

/// Files may grow to 34 KiB: enough for the shared memory of SQLite, too little for the new database.
#[test]
fn a_full_disk_changes_nothing() {
    let dir = copy_of_release(V1_STORE_COMMIT);
    let path = database(&dir);
    let before = rows(&path);
    let config = dir.path().join("node/symbolon.toml").display().to_string();
    let script = "ulimit -f 34; trap '' XFSZ; exec timeout 30 \"$0\" serve --config \"$1\"";
    let mut command = std::process::Command::new("bash");
    command.args(["-c", script, env!("CARGO_BIN_EXE_symbolon"), &config]).env("SYMBOLON_HTTP__LISTEN", "127.0.0.1:0");
    let refused = command.output().expect("there is a shell");
    let message = String::from_utf8_lossy(&refused.stderr).into_owned() + &String::from_utf8_lossy(&refused.stdout);
    assert_eq!(refused.status.code(), Some(1), "{message}");
    assert!(message.contains("was left unchanged"), "{message}");
    assert_eq!(rows(&path), before);
    assert_eq!(sibling_files(&path), ["symbolon.db"]);
}
