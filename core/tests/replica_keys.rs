//! Tests that keys are published before they sign, shared before they encrypt, and withdrawn at once.

use std::collections::BTreeSet;

use symbolon_core::admin::{PinPeer, RotateSigningKey, SetWrappingKey, WithdrawSigningKey};
use symbolon_core::config::{MAX_PEERS, MAX_TOKEN_KEYS};
use symbolon_core::crypto::Secret32;
use symbolon_core::gossip::PUSH_PEERS;
use symbolon_core::state::KeyStage;

use crate::common::cluster::{Cluster, FaultProfile};

fn signing_kid(cluster: &Cluster, index: usize) -> Option<String> {
    cluster.nodes[index].view.signer.as_ref().map(|signer| signer.kid.to_string())
}

#[test]
fn a_first_key_waits_for_the_peers_that_answer() {
    let mut cluster = Cluster::with_nodes(2);
    let newcomer = cluster.add("n3");
    cluster.silent.extend([(2, 0), (2, 1), (0, 2), (1, 2)]);
    // The new node first boots without peers, and so has a signing key at once.
    cluster.kill(newcomer);
    cluster.nodes[newcomer].disk.clear();
    cluster.boot(newcomer).expect("an empty disk boots");
    let alone = signing_kid(&cluster, newcomer);
    assert!(alone.is_some(), "alone it never waits");
    cluster.silent.clear();
    cluster.pin_all();
    cluster.run_ms(5_000);
    let kid = signing_kid(&cluster, newcomer).expect("it signs");
    assert!(cluster.nodes.iter().all(|node| node.view.token_keys.contains_key(kid.as_str())));
}

#[test]
fn a_rotated_key_waits_for_peers_and_caches_and_both_may_rotate_at_once() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(3_000);
    let before: Vec<_> = (0..2).map(|index| signing_kid(&cluster, index)).collect();
    for index in 0..2 {
        cluster.ask(index, RotateSigningKey).expect("it can");
        cluster.ask(index, RotateSigningKey).expect("it can");
    }
    cluster.run_ms(55_000);
    assert_eq!(
        (0..2).map(|index| signing_kid(&cluster, index)).collect::<Vec<_>>(),
        before,
        "the caches are waited for"
    );
    assert_eq!(cluster.nodes[2].view.token_keys.len(), 5, "one successor each, and all know it");
    cluster.run_ms(10_000);
    for (index, former) in before.into_iter().enumerate() {
        assert_ne!(signing_kid(&cluster, index), former);
        let former = former.expect("it signed");
        let stage =
            cluster.nodes[2].view.token_keys.get(former.as_str()).expect("its tokens are about").published.stage;
        assert!(matches!(stage, KeyStage::Retiring(_)));
    }
}

#[test]
fn withdrawn_key_is_replaced_and_rejected_everywhere() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(3_000);
    let kid = signing_kid(&cluster, 0).expect("it signs");
    cluster.ask(1, WithdrawSigningKey { kid: kid.clone() }).expect("it can");
    cluster.run_ms(10_000);
    assert!(cluster.nodes.iter().all(|node| !node.view.token_keys.contains_key(kid.as_str())));
    let successor = signing_kid(&cluster, 0).expect("it signs again");
    assert_ne!(successor, kid);
    assert!(cluster.nodes[0].view.readiness.is_ready());
}

#[test]
fn a_record_never_names_more_keys_than_peers_read() {
    let mut cluster = Cluster::with_nodes(2);
    for _ in 0..MAX_TOKEN_KEYS + 4 {
        cluster.ask(0, RotateSigningKey).expect("it can");
        cluster.run_ms(62_000);
    }
    let node = cluster.nodes[0].keys.node();
    let known = &cluster.nodes[1].view.nodes.get(&node).expect("known").token_keys;
    assert!(known.len() <= MAX_TOKEN_KEYS && known.len() > 2, "{}", known.len());
    cluster.define_scope(0, "still-speaking");
    cluster.run_ms(1_000);
    cluster.assert_converged();
}

#[test]
fn nodes_encrypt_with_the_newest_wrapping_key() {
    let mut cluster = Cluster::with_nodes(2);
    for n in 0..3 {
        cluster.ask(0, SetWrappingKey { key: Secret32::new([n + 1; 32]) }).expect("it can");
        cluster.run_ms(3_000);
    }
    cluster.run_ms(5_000);
    assert!(cluster.nodes.iter().all(|node| *node.view.wrapping.sealing().expect("held").secret == [3; 32]));
    cluster.assert_converged();
}

/// Starts nodes at the same time, with no state but their pins of each other.
fn cold_start(count: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(count);
    (0..count).for_each(|index| cluster.kill(index));
    for node in &mut cluster.nodes {
        node.disk.retain(|(table, _), _| *table == symbolon_core::replica::Table::Pinned);
    }
    for index in 0..count {
        cluster.nodes[index].disk_blocked = true; // No node gossips before all have booted.
        cluster.boot(index).expect("it knows its peers, and nothing else");
    }
    let mut faults = FaultProfile::new(1, 0, 0, 20);
    faults.least_ms = 1;
    cluster.faults = Some(faults);
    cluster.run_ms(1);
    (0..count).for_each(|index| cluster.unblock_disk(index));
    cluster
}

#[test]
fn only_one_node_creates_the_wrapping_key_at_cold_start() {
    let mut cluster = cold_start(5);
    cluster.run_ms(2_000);
    let minted: Vec<BTreeSet<_>> =
        cluster.nodes.iter().map(|node| node.view.wrapping.keys.iter().map(|key| key.id).collect()).collect();
    assert_eq!(minted[0].len(), 1, "all but one waited");
    assert!(minted.iter().all(|keys| *keys == minted[0]), "and have it by now");
    // A node with users to import also waits for a round in which it has all of a peer's data.
    cluster.run_ms(3_000);
    let are_ready = cluster.nodes.iter().all(|node| node.view.readiness.is_ready());
    assert!(are_ready, "{:?}", cluster.nodes.iter().map(|node| &node.view.readiness).collect::<Vec<_>>());
}

#[test]
fn node_waits_two_heartbeats_for_an_unavailable_wrapping_key() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.kill(0);
    cluster.lose_disk(0);
    cluster.withholding.insert(1);
    cluster.boot(0).expect("it knows its peer");
    let heartbeat_ms = cluster.nodes[0].config.gossip.heartbeat.as_millis() as u64;
    cluster.run_ms(2 * heartbeat_ms - 2_000);
    let reasons = |cluster: &Cluster| -> Vec<&str> {
        cluster.nodes[0].view.readiness.reasons.iter().map(|(name, _)| *name).collect()
    };
    assert_eq!(reasons(&cluster), ["no_wrapping_key"], "its peer says that it has some");
    cluster.run_ms(4_000);
    assert_eq!(reasons(&cluster), [""; 0]);
    assert_eq!(cluster.nodes[0].view.wrapping.keys.len(), 1, "it made one of its own");
}

/// On an idle node, maintenance runs every two seconds. Work on keys does not wait for that timer.
#[test]
fn wrapping_key_is_fetched_once_its_id_is_durable_and_then_announced() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.ask(0, SetWrappingKey { key: Secret32::new([7; 32]) }).expect("it can");
    let newest = cluster.nodes[0].view.wrapping.keys[0].id;
    cluster.run_ms(200);
    assert!(cluster.nodes[1].view.wrapping.get(newest).is_some(), "its peer has fetched it");
    cluster.run_ms(1_200);
    let own = cluster.nodes[1].keys.node();
    assert!(cluster.nodes[1].view.nodes[&own].wrapping.contains(&newest), "and says so");
}

/// Two administrators may set the same key concurrently. All nodes then date the key from the later time.
#[test]
fn a_key_that_was_set_on_both_sides_of_a_split_has_one_age() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.set_partitioned(0, 1, true);
    let set = |cluster: &mut Cluster, index| {
        cluster.ask(index, SetWrappingKey { key: Secret32::new([7; 32]) }).expect("it can")
    };
    set(&mut cluster, 0);
    let (id, first) = (cluster.nodes[0].view.wrapping.keys[0].id, cluster.nodes[0].view.wrapping.keys[0].created);
    cluster.run_ms(2_000);
    set(&mut cluster, 1);
    cluster.heal(0, 1, 5_000);
    for node in &cluster.nodes {
        let (_, named) = node.view.wrapping_keys().find(|(known, _)| *known == id).expect("it is named");
        assert_eq!(node.view.wrapping.get(id).map(|key| key.created), Some(named.created));
        assert!(named.created > first);
    }
}

/// There are more peers than one push reaches, and no other changes. Each peer must acknowledge the key before it
/// signs.
#[test]
fn node_without_a_signing_key_contacts_all_peers_in_a_large_cluster() {
    let mut cluster = Cluster::with_nodes(2 * PUSH_PEERS + 2);
    let signer = |cluster: &Cluster| cluster.nodes[0].view.signer.as_ref().map(|signer| signer.kid.clone());
    let kid = signer(&cluster).expect("it signs");
    cluster.ask(0, WithdrawSigningKey { kid: kid.to_string() }).expect("it can");
    let begun_ms = cluster.elapsed_ms;
    while signer(&cluster).is_none_or(|other| other == kid) {
        cluster.run_ms(10);
        assert!(cluster.elapsed_ms < begun_ms + 60_000, "it has no other key");
    }
    let (took_ms, interval) = (cluster.elapsed_ms - begun_ms, cluster.nodes[0].config.gossip.interval);
    assert!(took_ms < interval.as_millis() as u64, "{took_ms} ms without a key");
}

#[test]
fn peers_have_a_bound() {
    let mut cluster = Cluster::unpinned(2);
    cluster.run_ms(10);
    let pinned = |cluster: &Cluster| cluster.nodes[0].view.pinned.len();
    let crypto = cluster.nodes[0].crypto.clone();
    for _ in 0..MAX_PEERS + 1 {
        let point = crypto.generate_signing_key().1.public();
        let mut seed = cluster.peer_info(1);
        seed.node = symbolon_core::crdt::NodeId(symbolon_core::crypto::node_id(&point));
        seed.gossip_key = point;
        cluster.begin_request(0, PinPeer(seed), None);
        cluster.nodes[0].facts.clear();
        cluster.frames.clear();
    }
    assert_eq!(pinned(&cluster), MAX_PEERS);
}
