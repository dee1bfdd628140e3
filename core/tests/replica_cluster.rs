//! Tests basic replication in a small cluster: a change on one node reaches all others.

use symbolon_core::admin::{DeleteClient, RemoveItem};
use symbolon_core::replica::Event;
use symbolon_core::state::{Client, CollectionInfo, CollectionValue, Scope, status};

use crate::common::cluster::Cluster;

#[test]
fn a_lone_node_is_ready_at_once() {
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(10);
    assert!(cluster.nodes[0].view.readiness.is_ready(), "{:?}", cluster.nodes[0].view.readiness);
}

#[test]
fn three_nodes_become_ready_and_equal() {
    let cluster = Cluster::with_nodes(3);
    for node in &cluster.nodes {
        assert!(node.view.readiness.is_ready(), "{:?} {:?}", node.view.readiness, node.facts);
        assert_eq!(node.view.token_keys.len(), 3);
        assert_eq!(node.view.nodes.len(), 3);
        assert_eq!(node.view.wrapping.keys.len(), 3);
    }
    assert!(cluster.converged());
}

#[test]
fn client_creation_and_deletion_replicate_promptly() {
    let mut cluster = Cluster::with_nodes(3);
    let id = cluster.create_client(0);
    cluster.run_ms(10);
    for node in &cluster.nodes {
        assert!(node.view.get::<Client>(&id).is_some(), "{:?}", node.facts);
    }
    cluster.ask(2, DeleteClient { id: id.clone() }).expect("it is there");
    cluster.run_ms(10);
    for node in &cluster.nodes {
        assert!(node.view.get::<Client>(&id).is_none());
        assert!(node.view.is_denied(status::CLIENTS, &id));
    }
    assert!(cluster.converged());
}

#[test]
fn node_knows_which_peers_are_in_sync() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(5_000);
    let before = cluster.stats(0);
    assert!(before.peers.values().all(|peer| peer.state == Some(before.state)), "{before:?}");
    cluster.set_partitioned(0, 2, true);
    cluster.set_partitioned(1, 2, true);
    cluster.define_scope(0, "read");
    cluster.run_ms(60_000);
    let apart = cluster.stats(0);
    let [second, third] = [1, 2].map(|index| &apart.peers[&cluster.nodes[index].view.identity.node]);
    assert_eq!((second.state, second.failures_unheard), (Some(apart.state), 0));
    assert_eq!(third.state, Some(before.state), "it still holds what it held before");
    assert!(apart.state != before.state && third.failures_unheard > 0, "{third:?}");
}

#[test]
fn peer_loss_and_return_are_detected_quickly_while_watched() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(5_000);
    let lost = cluster.nodes[2].view.identity.node;
    let watch = |cluster: &mut Cluster, seconds: u32| {
        for _ in 0..2 * seconds {
            cluster.handle(0, Event::Watched);
            cluster.run_ms(500);
        }
        cluster.stats(0).peers[&lost].failures_unheard
    };
    cluster.set_partitioned(0, 2, true);
    assert!(watch(&mut cluster, 15) > 0);
    // By now the backoff for the unreachable peer would be half a minute.
    watch(&mut cluster, 120);
    cluster.set_partitioned(0, 2, false);
    assert_eq!(watch(&mut cluster, 15), 0);
}

#[test]
fn converged_cluster_is_idle() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(5_000);
    cluster.frames.clear();
    cluster.run_ms(120_000);
    let bytes: usize = cluster.frames.iter().map(|(_, _, frame)| frame.len()).sum();
    let per_node_and_second = 2 * bytes / 3 / 120;
    println!("{} frames, {bytes} bytes, {per_node_and_second} bytes a second and node", cluster.frames.len());
    assert!(cluster.frames.len() >= 2 * 3 * 3, "each pair speaks within the heartbeat: {}", cluster.frames.len());
    assert!(per_node_and_second < 400, "{per_node_and_second} bytes a second and node, in and out");
}

#[test]
fn a_frame_with_one_changed_client_is_small() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(5_000);
    cluster.frames.clear();
    cluster.create_client(0);
    cluster.run_ms(10);
    let greatest = cluster.frames.iter().map(|(_, _, frame)| frame.len()).max().unwrap_or_default();
    println!("{greatest} bytes");
    let entry = cluster.nodes[0]
        .disk
        .iter()
        .rfind(|((table, _), _)| *table == symbolon_core::replica::Table::Audit)
        .unwrap()
        .1
        .len();
    assert!(entry <= 2_000, "{entry} bytes in the audit entry");
    assert!(greatest - entry <= 2_400, "{greatest} bytes");
}

#[test]
fn a_removed_scope_does_not_come_back() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.define_scope(0, "read");
    cluster.run_ms(100);
    cluster.set_partitioned(0, 2, true);
    cluster.set_partitioned(1, 2, true);
    let kind = CollectionInfo::lookup(Scope::COLLECTION).expect("scopes are in the table");
    cluster.ask(0, RemoveItem { kind, id: "read".into() }).expect("it is there");
    cluster.run_ms(10_000);
    assert!(cluster.nodes[2].view.get::<Scope>("read").is_some());
    cluster.set_partitioned(0, 2, false);
    cluster.set_partitioned(1, 2, false);
    cluster.run_ms(60_000);
    for node in &cluster.nodes {
        assert!(node.view.get::<Scope>("read").is_none());
    }
    assert!(cluster.converged());
}

#[test]
fn message_from_a_peer_ends_its_backoff() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.kill(1);
    // n1 fails often, and waits longer each time.
    cluster.run_ms(100_000);
    cluster.boot(1).expect("its disk is sound");
    cluster.run_ms(1_000);
    // n1 has received a message from n2, so it retries without waiting for its backoff.
    let id = cluster.create_client(0);
    cluster.run_ms(50);
    assert!(cluster.nodes[1].view.get::<Client>(&id).is_some());
}
