//! Tests a node whose cluster key file is missing or wrong: it recovers the key from its own disk or from a peer
//! that it admitted, or refuses to start.

use std::sync::Arc;

use symbolon_core::config::Config;
use symbolon_core::crypto::PublicPoint;
use symbolon_core::replica::{BootError, ClusterKeyError, Table};
use symbolon_core::state::{Activity, Scope, Statement, StatementKind};
use symbolon_core::testkit;
use symbolon_core::wire::row;

use crate::common::cluster::{Cluster, Disk, fast_crypto};
use crate::members_common::World;

/// Restarts a node with the given configuration of its cluster.
fn restart_with(
    world: &mut World,
    index: usize,
    cluster_key: Option<(PublicPoint, Vec<Vec<u8>>)>,
) -> Result<(), BootError> {
    world.cluster.kill(index);
    let config = (*world.cluster.nodes[index].config).clone();
    world.cluster.nodes[index].config = Arc::new(Config { cluster_key, ..config });
    world.cluster.boot(index)
}

/// The key of another cluster, and its statement about a node.
fn foreign_cluster_key(world: &World, index: usize) -> (PublicPoint, Statement) {
    let key = fast_crypto(98).generate_signing_key().1;
    let now = world.cluster.now(index).wall;
    (key.public(), Statement::sign(&*key, &key.public(), (StatementKind::Admit, world.id(index)), None, now))
}

#[test]
fn expelled_node_is_rejected_by_member_that_lost_cluster_file() {
    let mut world = World::of(3);
    restart_with(&mut world, 1, None).expect("its disk names the key");
    world.settle();
    assert_eq!(world.cluster.nodes[1].view.roster.key(), Some(&world.key.public()));
    assert_eq!(world.members(1), world.members(0));
    world.expel(0, 2);
    world.settle();
    world.cluster.define_scope(2, "written-by-a-thief");
    world.cluster.run_ms(120_000);
    for index in [0, 1] {
        let view = &world.cluster.nodes[index].view;
        assert!(!view.pinned.contains_key(&world.id(2)));
        assert!(view.cells.iter().all(|(id, _)| &*id.id != "written-by-a-thief"));
    }
    // Reloading the configuration without the cluster file does not remove the key.
    let config = (*world.cluster.nodes[1].config).clone();
    world.cluster.reconfigure(1, Config { cluster_key: None, ..config });
    world.settle();
    assert!(world.cluster.nodes[1].view.roster.is_removed(world.id(2)));
}

#[test]
fn cluster_key_is_recovered_from_statements_stored_with_identity() {
    let mut world = World::of(2);
    world.expel(0, 1);
    world.settle();
    world.cluster.kill(0);
    world.cluster.lose_disk(0);
    restart_with(&mut world, 0, None).expect("the copy of the pinned peers names the key");
    world.settle();
    assert!(world.cluster.nodes[0].view.roster.is_removed(world.id(1)));
}

#[test]
fn node_with_inconsistent_cluster_keys_does_not_start() {
    let mut world = World::of(2);
    let (other_key, said) = foreign_cluster_key(&world, 0);
    let configured = world.cluster.nodes[0].config.cluster_key.clone();
    let put = |world: &mut World, statement: &Statement| {
        let (id, _) = statement.entry();
        world.cluster.nodes[0]
            .disk
            .insert((Table::Pinned, row::statement_key(id.id)), row::encode_statement(&statement.to_bytes()));
    };

    let fresh = Some((other_key, Vec::new()));
    assert_eq!(
        restart_with(&mut world, 0, fresh),
        Err(BootError::Belonging(ClusterKeyError::Foreign)),
        "of another identity"
    );
    let belongs = Some((other_key, vec![said.to_bytes()]));
    assert_eq!(restart_with(&mut world, 0, belongs), Ok(()), "an operator moved it, and the file says so");

    world.cluster.kill(0);
    put(&mut world, &said);
    assert_eq!(restart_with(&mut world, 0, None), Err(BootError::Belonging(ClusterKeyError::Several)));
    assert_eq!(restart_with(&mut world, 0, configured), Ok(()), "the file decides");

    world.cluster.kill(0);
    world.cluster.nodes[0].disk.retain(|(table, key), _| *table != Table::Pinned || !row::is_statement_key(key));
    put(&mut world, &Statement { signature: [1; 64], ..said });
    assert_eq!(restart_with(&mut world, 0, None), Err(BootError::Belonging(ClusterKeyError::Unsigned)));
}

#[test]
fn node_that_never_had_a_cluster_key_starts_without_one() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.reboot(0);
    cluster.run_ms(5_000);
    assert!(cluster.nodes[0].view.roster.key().is_none() && cluster.converged());
}

/// A founder, and the backup that it made before it had a cluster key, as `symbolon restore` installs it.
fn founder_with_first_backup() -> (World, Disk) {
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(3_000);

    let mut backup = cluster.nodes[0].disk.clone();
    let meta = testkit::disk_rows(&backup).find(|row| row.table == Table::Meta).expect("the node has booted");
    testkit::write(&mut backup, vec![meta.mark_restored(cluster.now(0).wall).expect("a meta row")]);
    (World::from_nodes(cluster), backup)
}

fn restore_founder(world: &mut World, backup: Disk) {
    world.cluster.kill(0);
    world.cluster.run_ms(1_000);
    world.cluster.nodes[0].disk = backup;
    restart_with(world, 0, None).expect("the backup is sound");
}

#[test]
fn founder_restored_without_its_cluster_key_catches_up_from_any_member() {
    for is_invitee_lost in [false, true] {
        let (mut world, backup) = founder_with_first_backup();
        let invitee = world.add_member(0);
        world.settle();
        let other = world.add_member(invitee);
        world.settle();
        world.cluster.define_scope(other, "later");
        world.settle();

        world.cluster.kill(if is_invitee_lost { invitee } else { other });
        restore_founder(&mut world, backup);
        for _ in 0..1_200 {
            world.cluster.run_ms(50);
            let view = &world.cluster.nodes[0].view;
            assert!(view.pinned.is_empty() || view.get::<Scope>("later").is_some() || !view.may(Activity::Validate));
        }
        assert!(world.cluster.unready_reasons(0).is_empty());
        assert!(world.cluster.nodes[0].view.get::<Scope>("later").is_some());

        restart_with(&mut world, 0, None).expect("its disk names the key");
        assert_eq!(world.members(0), world.members(invitee));
    }
}

#[test]
fn founder_restored_without_its_cluster_key_stays_unconfirmed_if_its_peer_fails() {
    let (mut world, backup) = founder_with_first_backup();
    let peer = world.add_member(0);
    world.settle();
    // A peer that lost its database can prove the founder's membership, but cannot confirm its data.
    world.cluster.kill(peer);
    world.cluster.lose_disk(peer);
    restore_founder(&mut world, backup);
    world.cluster.boot(peer).expect("an empty disk is sound");
    world.cluster.run_ms(60_000);

    world.cluster.kill(peer);
    world.cluster.reboot(0);
    world.cluster.run_ms(120_000);
    assert_eq!(world.cluster.unready_reasons(0).first(), Some(&"unconfirmed"));
}

#[test]
fn node_without_a_cluster_key_rejects_a_cluster_for_which_it_signed_nothing() {
    // The cluster key admits both nodes, as any key could.
    let cluster = Cluster::unpinned(2);
    let standalone = cluster.nodes[0].disk.clone();
    let mut world = World::from_nodes(cluster);

    restore_founder(&mut world, standalone);
    world.cluster.run_ms(120_000);
    let view = &world.cluster.nodes[0].view;
    assert!(view.roster.key().is_none() && view.pinned.is_empty() && view.readiness.is_ready());
}
