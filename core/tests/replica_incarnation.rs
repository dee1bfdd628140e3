//! Tests of disks: acknowledged writes survive, lost data is recovered, and failed writes are not acknowledged.

use symbolon_core::admin::DeleteClient;
use symbolon_core::config::{MAX_INCARNATIONS, MAX_WAITING, OPEN_INCARNATIONS};
use symbolon_core::crdt::Incarnation;
use symbolon_core::fault::Reject;
use symbolon_core::replica::{BootError, Event, Fact, Row, Table};
use symbolon_core::request::Unavailable;
use symbolon_core::state::{Client, EntryId, RevocationMark, Scope};
use symbolon_core::time::Wall;
use symbolon_core::wire::row;

use crate::common::cluster::{CallResult, Cluster, Disk, RevokeAll, scope};

fn restart(cluster: &mut Cluster, index: usize) -> Result<(), BootError> {
    cluster.kill(index);
    cluster.run_ms(100);
    cluster.boot(index)
}

fn incarnation(cluster: &Cluster, index: usize) -> Incarnation {
    cluster.nodes[index].view.identity.incarnation
}

#[test]
fn every_acknowledged_change_survives_a_restart() {
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(10);
    let ids: Vec<String> = (0..10).map(|_| cluster.create_client(0)).collect();
    cluster.ask(0, DeleteClient { id: ids[0].clone() }).expect("it is there");
    let expiry = cluster.now(0).wall.after(std::time::Duration::from_secs(600));
    cluster.ask(0, RevokeAll(vec![(EntryId::session([1; 16]), expiry)]));
    let (before, root) = (incarnation(&cluster, 0), cluster.nodes[0].view.cells.root());
    let kid = cluster.nodes[0].view.signer.as_ref().expect("ready").kid.clone();
    restart(&mut cluster, 0).expect("its disk is sound");
    cluster.run_ms(10);
    let view = &cluster.nodes[0].view;
    assert_eq!(view.cells.root(), root);
    assert!(view.get::<Client>(&ids[0]).is_none() && ids[1..].iter().all(|id| view.get::<Client>(id).is_some()));
    assert_eq!(view.entries.len(), 2, "the revoked session, and the notice of the deleted client");
    assert_eq!(view.signer.as_ref().expect("ready").kid, kid, "a restart keeps the active key");
    assert!(incarnation(&cluster, 0) > before, "every boot takes a fresh incarnation");
    assert!(view.readiness.is_ready());
}

#[test]
fn rolled_back_disk_recovers_its_ops_from_peers() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.define_scope(0, "early");
    let old = cluster.nodes[0].disk.clone();
    cluster.define_scope(0, "late");
    let id = cluster.create_client(0);
    cluster.run_ms(100);
    cluster.kill(0);
    cluster.nodes[0].disk = old;
    cluster.nodes[0].facts.clear();
    cluster.boot(0).expect("an old disk is sound");
    cluster.define_scope(0, "later");
    cluster.run_ms(10_000);
    for node in &cluster.nodes {
        assert!(["early", "late", "later"].iter().all(|scope| node.view.get::<Scope>(scope).is_some()));
        assert!(node.view.get::<Client>(&id).is_some());
    }
    assert!(cluster.nodes[0].facts.iter().any(|fact| matches!(fact, Fact::Restored { ops, .. } if *ops > 0)));
    cluster.assert_converged();
}

/// Boots a node from an older disk, as if restored from a backup taken at `backup_time`.
fn restore(cluster: &mut Cluster, index: usize, mut disk: Disk, backup_time: Wall) {
    let (key, value) = disk.iter_mut().find(|((table, _), _)| *table == Table::Meta).expect("it has booted");
    let row = Row { table: key.0, key: key.1.clone(), value: Some(value.clone()) };
    *value = row.mark_restored(backup_time).expect("a meta row").value.expect("it stays");
    cluster.kill(index);
    cluster.nodes[index].disk = disk;
    cluster.nodes[index].facts.clear();
    cluster.boot(index).expect("a backup is sound");
    cluster.run_ms(100);
}

fn restore_events(cluster: &Cluster, index: usize) -> Vec<(Wall, bool)> {
    let facts = cluster.nodes[index].facts.iter();
    let events = facts.filter_map(|fact| match fact {
        Fact::RestoredFromBackup { made: backup_time, is_alone } => Some((*backup_time, *is_alone)),
        _ => None,
    });
    events.collect()
}

/// A restored node has no record of who was signed out after the backup.
#[test]
fn restoring_a_lone_node_revokes_all_sessions() {
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(100);
    let (backup, backup_time) = (cluster.nodes[0].disk.clone(), cluster.now(0).wall);
    let known = cluster.nodes[0].view.stamp(&[RevocationMark::Cluster]);
    // The new machine's clock is not set correctly yet.
    cluster.nodes[0].skew_ms = -8_000;
    restore(&mut cluster, 0, backup, backup_time);
    assert_eq!(restore_events(&cluster, 0), [(backup_time, true)]);
    let view = &cluster.nodes[0].view;
    assert!(view.has_revocation_since(&[RevocationMark::Cluster], &known), "what was given out before is void");

    // Sessions are ended once after the restore, not at each start.
    let known = view.stamp(&[RevocationMark::Cluster]);
    cluster.nodes[0].facts.clear();
    restart(&mut cluster, 0).expect("its disk is sound");
    cluster.run_ms(100);
    assert_eq!(restore_events(&cluster, 0), []);
    assert!(!cluster.nodes[0].view.has_revocation_since(&[RevocationMark::Cluster], &known));
}

#[test]
fn restoring_a_member_revokes_no_sessions() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(100);
    let (backup, backup_time) = (cluster.nodes[0].disk.clone(), cluster.now(0).wall);
    let known = cluster.nodes[0].view.stamp(&[RevocationMark::Cluster]);
    restore(&mut cluster, 0, backup, backup_time);
    assert_eq!(restore_events(&cluster, 0), [(backup_time, false)]);
    cluster.run_ms(5_000);
    assert!(cluster.nodes.iter().all(|node| !node.view.has_revocation_since(&[RevocationMark::Cluster], &known)));
    cluster.assert_converged();
}

#[test]
fn node_with_lost_disk_catches_up_and_republishes_its_keys() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.define_scope(1, "read");
    cluster.run_ms(5_000);
    let former = cluster.nodes[0].view.signer.as_ref().expect("ready").kid.clone();
    cluster.kill(0);
    cluster.nodes[0].disk.clear();
    cluster.boot(0).expect("an empty disk boots");
    cluster.pin_all();
    let known = |cluster: &Cluster| cluster.nodes.iter().all(|node| node.view.token_keys.contains_key(&former));
    for step in 0..100 {
        cluster.run_ms(100);
        for index in 1..3 {
            let keys = &cluster.view(index).token_keys;
            assert!(
                keys.contains_key(&former),
                "after {step} steps {index} has forgotten a key whose tokens are about"
            );
        }
    }
    assert!(known(&cluster), "it publishes its former key itself");
    assert_ne!(cluster.nodes[0].view.signer.as_ref().expect("ready").kid, former);
    assert!(cluster.nodes[0].view.get::<Scope>("read").is_some());
    cluster.assert_converged();
    for _ in 0..50 {
        cluster.elapsed_ms += 3_600_000; // All sleep together: no clock moves against another.
        cluster.run_ms(10_000);
    }
    assert!(cluster.nodes.iter().all(|node| !node.view.token_keys.contains_key(&former)), "gone with its last token");
}

#[test]
fn a_lost_disk_and_a_clock_that_went_back_end_in_a_greater_incarnation() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(60_000);
    let before = incarnation(&cluster, 0);
    cluster.kill(0);
    cluster.nodes[0].disk.clear();
    cluster.nodes[0].skew_ms = -50_000;
    cluster.boot(0).expect("an empty disk boots");
    cluster.pin_all();
    cluster.run_ms(2_000);
    cluster.nodes[0].skew_ms = 0;
    cluster.run_ms(60_000);
    assert!(incarnation(&cluster, 0) > before);
    let stopped = cluster.nodes[0].facts.iter().any(|fact| matches!(fact, Fact::Superseded { stops: true, .. }));
    assert!(!stopped, "two peers that say the same are no clone");
    cluster.define_scope(0, "again");
    cluster.run_ms(10_000);
    cluster.assert_converged();
}

#[test]
fn of_two_clones_one_stops() {
    let mut cluster = Cluster::with_nodes(2);
    let clone = cluster.add("clone");
    cluster.kill(clone);
    cluster.nodes[clone].keys = cluster.nodes[0].keys.clone();
    cluster.nodes[clone].disk = cluster.nodes[0].disk.clone();
    cluster.run_ms(1_000);
    cluster.boot(clone).expect("a copied disk is sound");
    cluster.run_ms(120_000);
    let stopped: Vec<usize> = (0..3)
        .filter(|index| {
            cluster.nodes[*index].facts.iter().any(|fact| matches!(fact, Fact::Superseded { stops: true, .. }))
        })
        .collect();
    assert!(stopped == [0] || stopped == [clone], "{stopped:?}");
    assert!(!cluster.nodes[stopped[0]].view.readiness.is_ready());
}

#[test]
fn corrupted_store_fails_to_boot() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.define_scope(0, "read");
    cluster.run_ms(1_000);
    let sound = cluster.nodes[0].disk.clone();
    let mut boot = |change: &dyn Fn(&mut crate::common::cluster::Disk)| {
        cluster.kill(0);
        cluster.nodes[0].disk = sound.clone();
        change(&mut cluster.nodes[0].disk);
        cluster.boot(0)
    };
    assert_eq!(boot(&|_| {}), Ok(()));
    let first =
        |disk: &crate::common::cluster::Disk, table| disk.keys().find(|(of, _)| *of == table).expect("a row").clone();
    let lost_cell = boot(&|disk| {
        disk.remove(&first(disk, Table::Cells));
    });
    assert_eq!(lost_cell, Err(BootError::Unsound));
    let lost_meta = boot(&|disk| {
        disk.remove(&first(disk, Table::Meta));
    });
    assert_eq!(lost_meta, Err(BootError::Unsound));
    let own = disk_owner(&sound);
    let lost_mark = boot(&|disk| {
        let foreign =
            disk.keys().find(|(of, key)| *of == Table::Marks && !contains(key, &own)).expect("a row").clone();
        disk.remove(&foreign);
    });
    assert_eq!(lost_mark, Err(BootError::Unsound));
    let garbage = boot(&|disk| {
        let row = first(disk, Table::Cells);
        disk.insert(row, vec![0x83, row::VERSION as u8, 0xff]);
    });
    assert!(matches!(garbage, Err(BootError::BadRow { table: "cells", .. })), "{garbage:?}");
    let newer = boot(&|disk| {
        let row = first(disk, Table::Records);
        disk.insert(row, vec![0x83, row::VERSION as u8 + 1, 0xff]);
    });
    assert_eq!(newer, Err(BootError::OtherStore { found: row::VERSION + 1, known: row::VERSION }));
}

/// Finds the node that owns a disk, by the only mark that is not signed yet.
fn disk_owner(disk: &crate::common::cluster::Disk) -> Vec<u8> {
    let (key, _) =
        disk.iter().find(|((table, _), _)| *table == Table::Secrets).map_or((None, ()), |_| (Some(()), ()));
    assert!(key.is_some(), "a node has private keys");
    let record = symbolon_core::wire::row::read_mark;
    let own = disk.iter().find(|((table, _), value)| {
        *table == Table::Marks && record(value).is_ok_and(|(seq, signed)| signed.is_none_or(|(reach, _)| reach < seq))
    });
    let key = &own.expect("own writes are not signed before they are sent").0.1;
    symbolon_core::wire::row::read_mark_key(key).expect("a mark").node.0.to_vec()
}

fn contains(key: &[u8], node: &[u8]) -> bool {
    key.windows(node.len()).any(|window| window == node)
}

#[test]
fn nothing_is_sent_before_it_is_durable() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    let before = cluster.nodes[0].view.cells.root();
    cluster.nodes[0].disk_blocked = true;
    let call = cluster.begin_request(0, scope("read"), None);
    cluster.define_scope(1, "other");
    cluster.run_ms(9_000);
    assert!(!cluster.answers.contains_key(&call), "no answer");
    cluster.run_ms(51_000);
    assert_eq!(cluster.nodes[0].view.cells.root(), before, "the view does not move");
    assert!(cluster.nodes[1].view.get::<Scope>("read").is_none(), "no frame mentions it");
    cluster.unblock_disk(0);
    cluster.run_ms(10_000);
    assert!(cluster.answers.contains_key(&call));
    cluster.assert_converged();
}

#[test]
fn failed_write_ends_the_incarnation() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    cluster.nodes[0].disk_blocked = true;
    let call = cluster.begin_request(0, scope("read"), None);
    cluster.handle(0, Event::WriteFailed { reason: "no space".into() });
    cluster.run_ms(1);
    let unavailable = |answer: Option<CallResult>| matches!(answer, Some((Err(Unavailable::Down(_)), _)));
    assert!(unavailable(cluster.answers.remove(&call)));
    let later = cluster.begin_request(0, scope("other"), None);
    assert!(unavailable(cluster.answers.remove(&later)));
    assert_eq!(cluster.nodes[0].view.readiness.reasons.first().map(|(name, _)| *name), Some("store"));
    let message = cluster.message(1, 0);
    assert_eq!(cluster.send_as(1, 0, message), Err(Reject::Unavailable));
    let wakes = cluster.nodes[0].wakes;
    cluster.run_ms(60_000);
    assert!(cluster.nodes[0].wakes - wakes < 200, "it is over, and does not spin");
    cluster.nodes[0].disk_blocked = false;
    restart(&mut cluster, 0).expect("its disk is sound");
    cluster.run_ms(40_000);
    assert!(cluster.nodes[0].view.readiness.is_ready());
    assert!(cluster.nodes.iter().all(|node| node.view.get::<Scope>("read").is_none()), "it was never promised");
    cluster.define_scope(0, "again");
    cluster.run_ms(10_000);
    cluster.assert_converged();
}

#[test]
fn callers_waiting_for_writes_are_limited() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    cluster.nodes[0].disk_blocked = true;
    let mut busy = 0;
    for n in 0..MAX_WAITING {
        let call = cluster.begin_request(0, scope(&format!("s{n}")), None);
        busy += usize::from(matches!(cluster.answers.get(&call), Some((Err(Unavailable::Busy), _))));
    }
    assert!(busy > 0);
    let message = cluster.message(1, 0);
    assert_eq!(cluster.send_as(1, 0, message), Err(Reject::Busy), "peers wait in it too");
    cluster.unblock_disk(0);
    assert_eq!(cluster.answers.len(), MAX_WAITING, "each was answered");
    cluster.define_scope(0, "again");
}

#[test]
fn replica_sends_nothing_before_its_first_write() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.kill(0);
    cluster.nodes[0].disk_blocked = true;
    cluster.frames.clear();
    cluster.boot(0).expect("its disk is sound");
    let wakes = cluster.nodes[0].wakes;
    cluster.run_ms(30_000);
    assert!(cluster.frames.iter().all(|(from, _, _)| *from != 0));
    assert!(cluster.nodes[0].wakes - wakes < 100, "and does not spin");
}

#[test]
fn absent_peer_delays_the_closing_of_incarnations_up_to_a_limit() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.edit_config(0, |config| config.gossip.thresholds.incarnations = 2);
    cluster.kill(1);
    let own = cluster.nodes[0].keys.node();

    let mut longest = 0;
    for boot in 0..20 {
        restart(&mut cluster, 0).expect("its disk is sound");
        cluster.run_ms(8_000);
        cluster.define_scope(0, &format!("s{boot}"));
        cluster.run_ms(3_000);
        longest = longest.max(cluster.nodes[0].view.cells.vector().incarnations(own).count());
    }
    assert_eq!(longest, 16);
}

#[test]
fn a_node_that_boots_often_closes_its_old_incarnations() {
    let mut cluster = Cluster::with_nodes(2);
    let own = cluster.nodes[0].keys.node();
    let known = |cluster: &Cluster, index: usize| cluster.nodes[index].view.cells.vector().incarnations(own).count();
    let mut longest = 0;
    for boot in 0..3 * MAX_INCARNATIONS {
        restart(&mut cluster, 0).expect("its disk is sound");
        cluster.run_ms(3_000);
        cluster.define_scope(0, &format!("s{boot}"));
        cluster.run_ms(3_000);
        longest = longest.max(known(&cluster, 0)).max(known(&cluster, 1));
    }
    assert_eq!(longest, MAX_INCARNATIONS);
    assert!(known(&cluster, 0) > OPEN_INCARNATIONS, "a closed one stands for all before it");
    cluster.assert_converged();
    let rows = |table| cluster.nodes[1].disk.keys().filter(|(of, _)| *of == table).count();
    assert!(rows(Table::Marks) <= 2 * MAX_INCARNATIONS, "{}", rows(Table::Marks));

    // A newcomer gets everything, also what closed incarnations wrote.
    cluster.add("late");
    cluster.pin_all();
    cluster.run_ms(20_000);
    for boot in 0..3 * MAX_INCARNATIONS {
        assert!(cluster.nodes[2].view.get::<Scope>(&format!("s{boot}")).is_some(), "s{boot}");
    }
    restart(&mut cluster, 2).expect("its disk is sound");
    cluster.run_ms(5_000);
    cluster.assert_converged();
}
