//! Stores of version 1: their rows are converted to the current format, and a cluster converges after each member has
//! migrated separately.

use std::time::Duration;

use symbolon_core::replica::{BootError, Row, Table};
use symbolon_core::state::EntryId;
use symbolon_core::testkit::disk_rows;
use symbolon_core::wire::row;

use crate::common::cluster::{Cluster, Disk, RevokeAll};

/// The disk as version 1 would have written it. Its only expiring entries were revoked tokens and sessions.
fn as_version_1(disk: &Disk) -> Disk {
    let former = |((table, key), value): (&(Table, Vec<u8>), &Vec<u8>)| {
        let (mut key, mut value) = (key.clone(), value.clone());
        match table {
            Table::Secrets => {}
            Table::Imports => return None,
            Table::Expiring => {
                let (kind, id, expiry, _) = row::read_entry(&key, &value).expect("it was written just now");
                let kind = kind.0.checked_sub(1).filter(|kind| *kind < 2)?;
                key = [&[kind], &id[..]].concat();
                value = [&[0x82, 1, 0x1b], &expiry.0.to_be_bytes()[..]].concat();
            }
            _ => value[1] = 1,
        }
        Some(((*table, key), value))
    };
    disk.iter().filter_map(former).collect()
}

fn upgrade(disk: &Disk) -> Result<Disk, BootError> {
    let to_entry = |row: Row| ((row.table, row.key), row.value.unwrap_or_default());
    disk_rows(disk).map(|row| row.upgrade().map(to_entry)).collect()
}

#[test]
fn separately_upgraded_members_converge() {
    let mut cluster = Cluster::with_nodes(3);
    let revoked = EntryId::token([7; 16]);
    cluster.set_partitioned(0, 1, true);
    cluster.set_partitioned(0, 2, true);
    cluster.define_scope(0, "written-apart");
    cluster.define_scope(1, "written-on-the-other-side");
    let expiry = cluster.now(0).wall.after(Duration::from_secs(3600));
    cluster.ask(0, RevokeAll(vec![(revoked, expiry)]));
    cluster.run_ms(1_000);
    for to_entry in 0..3 {
        cluster.kill(to_entry);
        let former = as_version_1(&cluster.nodes[to_entry].disk);
        cluster.nodes[to_entry].disk = former.clone();
        let refused = cluster.boot(to_entry);
        assert_eq!(refused, Err(BootError::OtherStore { found: 1, known: row::VERSION }), "nobody reads it unseen");
        cluster.nodes[to_entry].disk = upgrade(&former).expect("each row can be read");
    }
    cluster.set_partitioned(0, 1, false);
    cluster.set_partitioned(0, 2, false);
    (0..3).for_each(|to_entry| cluster.boot(to_entry).expect("the digest is as it was"));
    cluster.run_ms(20_000);
    assert!(cluster.converged());
    for node in &cluster.nodes {
        assert!(node.view.entries.contains(&revoked), "a revocation is never lost");
    }
    cluster.define_scope(2, "written-afterwards");
    cluster.run_ms(5_000);
    assert!(cluster.converged());
}

#[test]
fn upgrade_reports_malformed_rows_and_keeps_current_ones() {
    let cluster = Cluster::with_nodes(1);
    for row in disk_rows(&cluster.nodes[0].disk) {
        assert_eq!(row.clone().upgrade(), Ok(row));
    }
    let bad = |table, key: &[u8], value: &[u8]| {
        Row { table, key: key.to_vec(), value: Some(value.to_vec()) }.upgrade().expect_err("it is none").to_string()
    };
    for (key, value) in [(&[2; 17][..], &[0x82, 1, 0][..]), (&[0; 16], &[0x82, 1, 0]), (&[0; 17], &[0x82, 1])] {
        assert!(bad(Table::Expiring, key, value).contains("cannot read a row of table expiring"));
    }
}
