//! Databases that were copied back by hand, and nodes whose machine was cloned.

use symbolon_core::admin::{AcceptDatabase, ClearClone, CompleteReview, MarkRolledBack};
use symbolon_core::crdt::Incarnation;
use symbolon_core::replica::{Fact, Table};
use symbolon_core::request::{Change, Context, Outcome, Question};
use symbolon_core::state::{Activity, PendingReview, RecoveryMark, Scope};
use symbolon_core::testkit;
use symbolon_core::wire::position::WritePosition;
use symbolon_core::wire::row::{self, META_KEY, MetaRow};

use crate::common::cluster::{Cluster, Disk, scope};

fn position(cluster: &Cluster, index: usize) -> Option<WritePosition> {
    WritePosition::from_meta_row(&cluster.nodes[index].disk[&(Table::Meta, META_KEY.to_vec())])
}

/// Starts a node on this database, beside the position of its latest write.
fn boot_on(cluster: &mut Cluster, index: usize, disk: Disk) {
    cluster.nodes[index].position_file = position(cluster, index);
    cluster.nodes[index].disk = disk;
    cluster.reboot(index);
}

/// Makes a change, and returns the database from before it.
fn copy_before_change(cluster: &mut Cluster, index: usize) -> Disk {
    let copy = cluster.nodes[index].disk.clone();
    cluster.define_scope(index, "later");
    cluster.run_ms(3_000);
    copy
}

fn has_pending_review(cluster: &Cluster) -> bool {
    cluster.nodes[0].view.pending_review().is_some()
}

/// Stores what releases before 0.2.0 stored when a single node detected a rollback.
struct StoreRollbackReview;

impl Question for StoreRollbackReview {
    type Answer = ();

    const NAME: &'static str = "store_rollback_review";

    fn decide(&self, _: &Context<'_>) -> Outcome<()> {
        let change = Change::put("rolled_back", &PendingReview::default()).expect("a valid review");
        Outcome::Done { answer: (), changes: vec![change] }
    }
}

#[test]
fn rolled_back_member_serves_only_after_a_peer_has_confirmed_it() {
    let mut cluster = Cluster::with_nodes(2);
    let copy = copy_before_change(&mut cluster, 0);
    cluster.kill(1);
    boot_on(&mut cluster, 0, copy);
    cluster.reboot(0);
    cluster.run_ms(60_000);
    assert_eq!(cluster.unready_reasons(0).first(), Some(&"unconfirmed"));
    cluster.reboot(1);
    cluster.run_ms(60_000);
    assert!(cluster.nodes[0].view.readiness.is_ready() && cluster.nodes[0].view.get::<Scope>("later").is_some());
    assert_eq!((cluster.alarms(0), has_pending_review(&cluster)), (vec![], false));
}

#[test]
fn rolled_back_single_node_serves_only_after_it_is_accepted() {
    let copy_back: fn(&mut Cluster) = |cluster| {
        let copy = copy_before_change(cluster, 0);
        // The evidence stays ahead of the clock, and is never written again.
        cluster.nodes[0].skew_ms = 5_000;
        cluster.reboot(0);
        cluster.nodes[0].skew_ms = 0;
        boot_on(cluster, 0, copy);
    };
    let report: fn(&mut Cluster) = |cluster| cluster.ask(0, MarkRolledBack).expect("it is unmarked");
    let upgrade: fn(&mut Cluster) = |cluster| {
        cluster.ask(0, StoreRollbackReview);
        cluster.reboot(0);
    };

    for (source, roll_back) in [("position file", copy_back), ("operator", report), ("stored review", upgrade)] {
        let mut cluster = Cluster::with_nodes(1);
        roll_back(&mut cluster);
        assert!(!cluster.nodes[0].view.may(Activity::Validate), "{source}");

        cluster.reboot(0);
        cluster.run_ms(60_000);
        assert!(!cluster.nodes[0].view.may(Activity::Validate), "{source}");
        assert_eq!(cluster.alarms(0), ["unconfirmed"], "{source}");
        cluster.try_ask(0, CompleteReview).ok();
        assert!(!cluster.nodes[0].view.may(Activity::Validate), "{source}");

        cluster.ask(0, AcceptDatabase).expect("it was rolled back");
        cluster.reboot(0);
        cluster.run_ms(2_000);
        assert_eq!((cluster.unready_reasons(0), cluster.alarms(0)), (vec![], vec![]), "{source}");
        assert!(has_pending_review(&cluster) && cluster.ask(0, AcceptDatabase).is_err(), "{source}");

        cluster.ask(0, CompleteReview).expect("a review is pending");
        assert!(!has_pending_review(&cluster), "{source}");
    }
}

#[test]
fn stored_rollback_review_of_a_cluster_is_an_ordinary_review() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.ask(0, StoreRollbackReview);
    cluster.run_ms(3_000);
    (0..2).for_each(|index| cluster.reboot(index));
    cluster.run_ms(60_000);
    assert!(cluster.nodes[0].view.readiness.is_ready() && has_pending_review(&cluster));

    cluster.ask(0, CompleteReview).expect("a review is pending");
    assert!(!has_pending_review(&cluster));
}

#[test]
fn restart_restore_and_write_of_an_older_build_are_not_rollbacks() {
    let mut cluster = Cluster::with_nodes(1);
    let mut backup = copy_before_change(&mut cluster, 0);
    let mut disk = cluster.nodes[0].disk.clone();
    boot_on(&mut cluster, 0, disk);
    // An older build starts a new incarnation, and drops the sequence number.
    disk = cluster.nodes[0].disk.clone();
    let value = disk.get_mut(&(Table::Meta, META_KEY.to_vec())).expect("the node has booted");
    let meta = row::read_meta(value).expect("a meta row");
    *value =
        row::encode_meta(&MetaRow { incarnation: Incarnation(meta.incarnation.0 + 1), write_sequence: 0, ..meta });
    boot_on(&mut cluster, 0, disk);
    let meta = testkit::disk_rows(&backup).find(|row| row.table == Table::Meta).expect("the node has booted");
    testkit::write(&mut backup, vec![meta.mark_restored(cluster.now(0).wall).expect("a meta row")]);
    boot_on(&mut cluster, 0, backup);
    cluster.reboot(0);
    assert!(!cluster.nodes[0].facts.iter().any(|fact| matches!(fact, Fact::RolledBack { .. })));
    assert!(has_pending_review(&cluster));
}

#[test]
fn operator_can_mark_a_running_member_as_rolled_back() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.set_partitioned(0, 1, true);
    assert_eq!(cluster.ask(0, MarkRolledBack), Ok(()));
    assert_eq!(cluster.nodes[0].view.own_recovery_mark(), Some(RecoveryMark::Restored));
    assert_eq!(cluster.nodes[1].view.own_recovery_mark(), None);
    cluster.run_ms(30_000);
    assert!(!cluster.nodes[0].view.may(Activity::Validate) && cluster.ask(0, MarkRolledBack).is_err());
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert!(cluster.nodes[0].view.readiness.is_ready());
}

#[test]
fn damaged_position_is_ignored() {
    let position = WritePosition { incarnation: Incarnation(7), sequence: 3 };
    let text = position.to_string();
    assert_eq!(WritePosition::parse(&text), Some(position));
    let huge = WritePosition { incarnation: Incarnation(u64::MAX), ..position }.to_string();
    for damaged in [&text.replacen("07 ", "09 ", 1), &text[..text.len() - 1], &huge, ""] {
        assert_eq!(WritePosition::parse(damaged), None, "{damaged}");
    }
}

#[test]
fn cloned_node_stays_isolated_across_restarts_until_it_is_cleared() {
    let mut cluster = Cluster::with_nodes(2);
    assert!(cluster.ask(0, ClearClone).is_err());
    let clone = cluster.add("clone");
    cluster.kill(clone);
    cluster.nodes[clone].keys = cluster.nodes[0].keys.clone();
    cluster.nodes[clone].disk = cluster.nodes[0].disk.clone();
    cluster.run_ms(1_000);
    cluster.boot(clone).expect("a copied disk is sound");
    cluster.run_ms(120_000);
    let serving = cluster.replica_id(clone);
    cluster.reboot(0);
    cluster.define_scope(clone, "later");
    cluster.run_ms(60_000);
    assert_eq!((cluster.unready_reasons(0), cluster.alarms(0)), (vec!["cloned"], vec!["cloned"]));
    assert!(!cluster.nodes[0].view.may(Activity::Validate) && cluster.try_ask(0, scope("lost")).is_err());
    assert!(cluster.nodes[0].view.get::<Scope>("later").is_none());
    assert_eq!((cluster.replica_id(clone), cluster.unready_reasons(clone)), (serving, vec![]));

    cluster.kill(clone);
    cluster.set_partitioned(0, 1, true);
    cluster.ask(0, ClearClone).expect("the node is isolated");
    cluster.run_ms(60_000);
    assert_eq!(cluster.unready_reasons(0).first(), Some(&"unconfirmed"));
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert!(cluster.nodes[0].view.readiness.is_ready() && cluster.nodes[0].view.get::<Scope>("later").is_some());
}

#[test]
fn several_incarnations_from_a_fast_clock_are_not_a_clone() {
    let mut cluster = Cluster::with_nodes(3);
    let copy = cluster.nodes[0].disk.clone();
    // One boot with a fast clock makes all later incarnations greater than the corrected clock.
    cluster.nodes[0].skew_ms = 3_600_000;
    cluster.reboot(0);
    cluster.nodes[0].skew_ms = 0;
    cluster.reboot(0);
    cluster.run_ms(120_000);
    // Only the last node learns of the greatest one.
    cluster.set_partitioned(0, 1, true);
    cluster.set_partitioned(1, 2, true);
    (0..3).for_each(|_| cluster.reboot(0));
    cluster.run_ms(60_000);
    cluster.set_partitioned(0, 2, true);
    cluster.nodes[0].disk = copy;
    cluster.reboot(0);
    for peer in [1, 2] {
        cluster.set_partitioned(0, peer, false);
        cluster.run_ms(60_000);
    }
    let switches = cluster.nodes[0].facts.iter().filter(|fact| matches!(fact, Fact::Superseded { .. }));
    assert_eq!((switches.count(), cluster.unready_reasons(0)), (2, vec![]));
}
