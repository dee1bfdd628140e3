//! Replicated audit entries survive the loss of a database, and expire by age.

use std::sync::Arc;

use symbolon_core::crdt::{Incarnation, NodeId};
use symbolon_core::replica::{Row, Table};
use symbolon_core::state::Identity;
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::{self, AuditEntry};
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::{AuditSearch, Storage};
use symbolon_server::storage::store::SqliteStorage;

use crate::common::trio::TestCluster;
use crate::common::wait::eventually;

#[test]
fn entry_reaches_an_absent_node_and_a_new_database_through_a_third_node() {
    let mut trio = TestCluster::start();
    let has_entry = |trio: &TestCluster, node| {
        let output = trio.run(node, &["audit", "--here", "--actor", "operator", "--subject", "finance"], "");
        String::from_utf8_lossy(&output.stdout).contains("entry_id")
    };
    trio.stop(2);
    trio.run_expecting(0, &["group", "add", "finance", "--wait", "1"], "", 0);
    trio.stop(0);
    assert!(has_entry(&trio, 1));
    trio.serve(2);
    eventually("the absent node has the entry", || has_entry(&trio, 2));
    std::fs::remove_dir_all(trio.dir.path().join("n1/data")).unwrap();
    trio.serve(0);
    eventually("the author has its entry again", || has_entry(&trio, 0));
}

/// The import is large enough for compressed transfers, and for a write whose rows are streamed.
#[test]
fn import_and_its_entries_reach_an_absent_node_and_survive_its_restart() {
    let mut trio = TestCluster::start();
    let file = trio.dir.path().join("users.csv");
    let rows = Vec::from_iter((0..200).map(|n| format!("u{n},u{n}@example.org"))).join("\n");
    std::fs::write(&file, format!("username,email\n{rows}\n")).unwrap();
    let prints_last_user = |trio: &TestCluster, command: &[&str]| {
        String::from_utf8_lossy(&trio.run(2, command, "").stdout).contains("u199@example.org")
    };
    let show_user = ["user", "show", "u199"];
    trio.stop(2);
    trio.run_expecting(0, &["import", "csv", file.to_str().unwrap(), "--yes"], "", 0);
    // After a restart, only repair delivers the entries.
    trio.stop(0);
    trio.serve(0);
    trio.serve(2);
    eventually("the absent node has the users and the entries", || {
        prints_last_user(&trio, &show_user) && prints_last_user(&trio, &["audit", "--here", "--subject", "u199"])
    });
    for node in 0..3 {
        trio.stop(node);
    }
    trio.serve(2);
    eventually("the users are on its disk", || prints_last_user(&trio, &show_user));
}

#[test]
fn handover_replicates_own_entries_once_and_only_those_expire() {
    let directory = tempfile::tempdir().unwrap();
    let [path, peers] = ["db", "peers"].map(|name| directory.path().join(name));
    let storage = SqliteStorage::new(path, peers, Arc::new(SystemClock::default()));
    let rows = [None, Some("peer"), None, None].into_iter().zip(1..).map(|(node, at_ms)| {
        let entry = AuditEntry { node: node.map(String::from), ..AuditEntry::default() };
        Row { table: Table::Audit, key: audit::key(Wall(at_ms), 0), value: Some(entry.to_bytes()) }
    });
    storage.open_database(|_| ()).unwrap().0.commit(&Vec::from_iter(rows)).unwrap();
    let log = storage.audit_log().unwrap().unwrap();
    let node = Identity { node: NodeId([1; 16]), name: "n1".into(), incarnation: Incarnation(1) };
    let keys = [(); 2].map(|()| {
        log.replicate_own(0, &node).unwrap();
        log.keys(AuditKey::default(), AuditKey::MAX, 10).unwrap()
    });
    assert_eq!((keys[0].len(), &keys[0]), (3, &keys[1]));
    assert_eq!(log.added_after(1).unwrap(), (4, Some(3)));
    assert_eq!(log.expiry_clock_ms().unwrap(), Some(1));
    log.set_expiry_clock(900).unwrap();
    log.set_expiry_clock(9).unwrap();
    assert_eq!(storage.audit_log().unwrap().unwrap().expiry_clock_ms().unwrap(), Some(9));
    for (before_ms, deleted, expired_until_ms) in [(1, 0, None), (3, 1, Some(3)), (2, 0, Some(3))] {
        assert_eq!(log.delete_before(before_ms).unwrap(), deleted);
        assert_eq!(storage.audit_extent().unwrap().expired_until_ms, expired_until_ms);
    }
    let remaining = storage.past(&AuditSearch { limit: 10, ..AuditSearch::default() }).unwrap();
    assert_eq!(Vec::from_iter(remaining.iter().map(|row| row.1)), [4, 3, 2]);
}

#[test]
fn expiry_clock_of_a_rebuilt_node_starts_at_the_oldest_copied_entry() {
    let directory = tempfile::tempdir().unwrap();
    let [path, peers] = ["db", "peers"].map(|name| directory.path().join(name));
    let storage = SqliteStorage::new(path, peers, Arc::new(SystemClock::default()));
    let rows = [900, 5].map(|at_ms| {
        let entry = AuditEntry { entry_id: Some(format!("{at_ms:032x}")), ..AuditEntry::default() };
        Row { table: Table::Audit, key: audit::key(Wall(at_ms), 0), value: Some(entry.to_bytes()) }
    });
    storage.open_database(|_| ()).unwrap().0.commit(&rows).unwrap();
    assert_eq!(storage.audit_log().unwrap().unwrap().expiry_clock_ms().unwrap(), Some(5));
}

#[test]
fn eviction_is_still_reported_after_its_node_has_left() {
    let mut trio = TestCluster::start();
    trio.stop(2);
    // These row numbers are those of a log whose first million entries were evicted.
    let database = rusqlite::Connection::open(trio.dir.path().join("n3/data/symbolon.db")).unwrap();
    assert!(database.execute("UPDATE audit SET id = id + 1000000", []).unwrap() > 0);
    drop(database);
    trio.serve(2);
    eventually("the node leaves", || trio.run(2, &["node", "leave", "--yes"], "").status.success());
    trio.stop(2);
    eventually("a peer reports the gap once", || {
        let output = trio.run(0, &["audit"], "");
        String::from_utf8_lossy(&output.stderr).matches("reached the size limit").count() == 1
    });
}
