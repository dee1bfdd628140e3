//! Tests a node whose cluster key file is missing or wrong: it recovers the key from its own disk, or refuses to
//! start.

use std::sync::Arc;

use symbolon_core::config::Config;
use symbolon_core::crypto::PublicPoint;
use symbolon_core::replica::{BootError, ClusterKeyError, Table};
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::wire::row;

use crate::common::cluster::fast_crypto;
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
    let mut cluster = crate::common::cluster::Cluster::with_nodes(2);
    cluster.reboot(0);
    cluster.run_ms(5_000);
    assert!(cluster.nodes[0].view.roster.key().is_none() && cluster.converged());
}
