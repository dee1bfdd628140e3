//! Tests that audit entries replicate together with the changes that they record.

use std::collections::BTreeSet;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::gossip::audit_repair::advance_expiry_clock;
use symbolon_core::replica::Table;
use symbolon_core::request::{RequiredAcks, WriteConcern};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::{AuditEntry, MAX_ENTRY_BYTES};
use symbolon_core::wire::audit_copy::{AuditKey, stored_form};

use crate::common::cluster::{Cluster, FaultProfile, scope};

fn entries(cluster: &Cluster, node: usize) -> BTreeSet<AuditKey> {
    let rows = cluster.nodes[node].disk.iter().filter(|((table, _), _)| *table == Table::Audit);
    rows.filter_map(|(_, line)| AuditKey::from_encoded(0, line)).collect()
}

#[test]
fn write_concern_waits_for_a_backlog_of_entries() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.set_partitioned(0, 1, true);
    (0..200).for_each(|number| cluster.define_scope(0, &format!("scope{number}")));
    cluster.set_partitioned(0, 1, false);
    cluster.faults = Some(FaultProfile::new(1, 0, 100, 20));
    let concern = WriteConcern { holders: RequiredAcks::All, within: Duration::from_secs(60) };
    let call = cluster.begin_request(0, scope("last"), Some(concern));
    while !cluster.answers.contains_key(&call) {
        cluster.run_ms(1);
    }
    assert!(entries(&cluster, 1).len() > 200);
    assert_eq!(entries(&cluster, 0), entries(&cluster, 1));
}

#[test]
fn entries_arrive_after_restarts_and_lost_messages() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.faults = Some(FaultProfile::new(2, 200, 100, 20));
    for round in 0..6 {
        cluster.reboot(round % 2);
        cluster.run_ms(60_000);
        let before = entries(&cluster, 1).len();
        cluster.define_scope(0, &format!("scope{round}"));
        cluster.run_ms(120_000);
        assert_eq!(entries(&cluster, 1).len(), before + 1);
    }
}

#[test]
fn copy_returns_to_its_author_unchanged_and_invalid_entries_are_refused() {
    let [author, second, third] = [1, 2, 3].map(|byte| NodeId([byte; 16]));
    let entry =
        AuditEntry { entry_id: Some("ab".repeat(16)), origin: Some(author.to_string()), ..Default::default() };
    let (key, copy) = stored_form(7, &entry.to_bytes(), second).unwrap();
    let read: AuditEntry = serde_json::from_slice(&copy).unwrap();
    assert_eq!((&read.node, read.written_ms), (&entry.origin, Some(7)));
    assert_eq!(stored_form(7, &copy, third), Some((key, copy.clone())));
    assert_eq!(stored_form(7, &copy, author), Some((key, entry.to_bytes())));
    assert_eq!(stored_form(8, &copy, third), None);
    for invalid in [AuditEntry { subject: "x".repeat(MAX_ENTRY_BYTES), ..entry }, AuditEntry::default()] {
        assert_eq!(stored_form(7, &invalid.to_bytes(), second), None);
    }
}

#[test]
fn expiry_clock_follows_the_time_but_not_a_jump() {
    let hour = |count: u64| Wall(count * 3_600_000);
    for (mark, now, expected) in [(101, 101, 101), (9600, 9600, 104), (0, 101, 100), (100, 50, 50)] {
        assert_eq!(advance_expiry_clock(hour(100), hour(mark), hour(now)), hour(expected));
    }
}
