//! Data that released builds stored still works, and the names in their interfaces still exist.
//!
//! `released/COMMIT/` holds the directory of a node as that build left it, and `expected.json` says what is in it: names, secrets and tokens,
//! all made for these tests. A test opens it with the clock of the day on which it was made, since tokens and grants expire.
//!
//! `released/names/` has the commands, routes, options and metrics of the last release.

mod migration;
mod names;
mod stores;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde_json::Value;
use symbolon_core::replica::{Row, Table};
use tempfile::TempDir;

/// A store of version 1.
const V1_STORE_COMMIT: &str = "fe771d8";
/// The released builds, oldest first. `released/leave.py` creates the directory for another one.
const RELEASES: &[&str] = &["12b34a1", "12eaf8d", "e7f74b7", "bd046471", "5d571e724", "73f66e8a8"];

fn release_dir(commit: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(commit)
}

fn expected_data(commit: &str) -> Value {
    let text = std::fs::read_to_string(release_dir(commit).join("expected.json")).expect("it lies beside this test");
    serde_json::from_str(&text).expect("JSON")
}

/// Copies a directory. Only the owner may read the copies: git keeps no such mode.
fn copy_dir(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("our directory");
    for entry in std::fs::read_dir(from).expect("it is there") {
        let entry = entry.expect("an entry");
        let to = to.join(entry.file_name());
        if entry.file_type().expect("a type").is_dir() {
            copy_dir(&entry.path(), &to);
            continue;
        }
        std::fs::copy(entry.path(), &to).expect("a copy");
        std::fs::set_permissions(&to, std::fs::Permissions::from_mode(0o600)).expect("it is ours");
    }
}

/// The directory of the node that a build left.
fn copy_of_release(commit: &str) -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    copy_dir(&release_dir(commit).join("n1"), &dir.path().join("node"));
    dir
}

/// All rows of a database. The file's bytes alone prove nothing, since the write-ahead log is part of the data.
fn rows(path: &Path) -> Vec<Row> {
    let connection = rusqlite::Connection::open(path).expect("a database");
    let mut rows = Vec::new();
    for table in Table::ALL {
        let mut statement =
            connection.prepare(&format!("SELECT key, value FROM {} ORDER BY key", table.name())).expect("a table");
        let found = statement
            .query_map([], |row| Ok(Row { table, key: row.get(0)?, value: Some(row.get(1)?) }))
            .expect("it can be read");
        rows.extend(found.map(|row| row.expect("a row")));
    }
    rows
}
