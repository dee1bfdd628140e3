//! Tests of signing keys for other algorithms: they exist beside ES256 keys with the same life cycle, and builds that
//! do not support them still relay them.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use symbolon_core::admin::{CreateClient, RotateSigningKey, WithdrawSigningKey};
use symbolon_core::config::{Config, MAX_FURTHER_KEYS, Registration};
use symbolon_core::crypto::{Es256Only, JwsAlgorithm, JwsKeys};
use symbolon_core::keys::signing::max_keys;
use symbolon_core::oauth::{jwks, jwks_is_complete};
use symbolon_core::replica::{Event, Table};
use symbolon_core::state::{Client, KeyStage};

use crate::common::cluster::{Cluster, shop_client};
use crate::common::toy_jws::ToyJws;

const RS256: JwsAlgorithm = JwsAlgorithm::Rs256;

/// The configuration of a node with these algorithms beside ES256.
fn config_with_algorithms(config: &Config, further: &[JwsAlgorithm]) -> Arc<Config> {
    let mut config = config.clone();
    config.tokens.id_token_algorithms = further.iter().copied().chain([JwsAlgorithm::Es256]).collect();
    Arc::new(config)
}

/// Restarts a node on an empty disk, with all algorithms.
fn start_empty(cluster: &mut Cluster, index: usize, toy: Arc<ToyJws>) {
    cluster.kill(index);
    let node = &mut cluster.nodes[index];
    node.disk.clear();
    node.crypto.jws = toy;
    node.config = config_with_algorithms(&node.config, &JwsAlgorithm::OPTIONAL);
    cluster.boot(index).expect("an empty disk boots");
}

/// Like `begin`, with dynamic client registration turned on.
fn start_with_registration(cluster: &mut Cluster, toy: Arc<ToyJws>) {
    let config = Config { registration: Registration::Open, ..(*cluster.nodes[0].config).clone() };
    cluster.nodes[0].config = Arc::new(config);
    start_empty(cluster, 0, toy);
}

/// All nodes sleep together, so that no clock moves against another.
fn sleep_hours(cluster: &mut Cluster, hours: u64) {
    for _ in 0..hours {
        cluster.elapsed_ms += 3_600_000;
        cluster.run_ms(10_000);
    }
}

/// Nodes that know each other and begin with all algorithms.
fn cluster(count: usize) -> Cluster {
    let mut cluster = Cluster::unpinned(count);
    for index in 0..count {
        start_empty(&mut cluster, index, Arc::new(ToyJws::default()));
    }
    cluster.run_ms(3_000);
    cluster.pin_all();
    cluster.run_ms(5_000);
    cluster
}

fn signing_kid(cluster: &Cluster, index: usize, algorithm: JwsAlgorithm) -> Option<Arc<str>> {
    cluster.nodes[index].view.jws_signer(algorithm).map(|signer| signer.kid)
}

fn key_stage(cluster: &Cluster, index: usize, kid: &str) -> Option<KeyStage> {
    cluster.nodes[index].view.token_keys.get(kid).map(|key| key.published.stage)
}

fn algorithms(cluster: &Cluster, index: usize) -> Vec<String> {
    let set = jwks(&cluster.nodes[index].view, cluster.now(index).wall);
    let mut names: Vec<String> = set["keys"]
        .as_array()
        .expect("a set")
        .iter()
        .map(|key| key["alg"].as_str().expect("a name").to_owned())
        .collect();
    names.sort();
    names
}

#[test]
fn node_without_rs256_apps_does_not_wait_for_its_rsa_key() {
    let mut cluster = Cluster::unpinned(1);
    let toy = Arc::new(ToyJws::default());
    toy.is_held.store(true, Ordering::Relaxed);
    start_empty(&mut cluster, 0, toy.clone());
    cluster.run_ms(5_000);
    let view = &cluster.nodes[0].view;
    assert!(view.readiness.is_ready() && jwks_is_complete(view) && view.jws_signer(RS256).is_none());
    toy.is_held.store(false, Ordering::Relaxed);
    cluster.run_ms(5_000);
    assert_eq!(algorithms(&cluster, 0), ["ES256", "EdDSA", "ML-DSA-44", "RS256"]);
    assert!(signing_kid(&cluster, 0, RS256).is_some());
}

#[test]
fn rs256_app_delays_a_node_that_has_not_served_but_never_stops_one_that_has() {
    let mut cluster = Cluster::unpinned(2);
    let toy = Arc::new(ToyJws::default());
    toy.is_held.store(true, Ordering::Relaxed);
    (0..2).for_each(|index| start_empty(&mut cluster, index, toy.clone()));
    cluster.run_ms(3_000);
    cluster.pin_all();
    cluster.run_ms(5_000);

    let app = Client { id_token_signed_response_alg: Some("RS256".into()), ..shop_client() };
    cluster.ask(0, CreateClient(app)).expect("the client is valid");
    cluster.run_ms(5_000);
    assert!((0..2).all(|index| cluster.unready_reasons(index).is_empty()));

    // Like a new node, this one receives the app only while it catches up.
    cluster.kill(1);
    cluster.lose_disk(1);
    cluster.boot(1).expect("it knows its peer");
    cluster.run_ms(20_000);
    assert_eq!(cluster.unready_reasons(1), ["no_signing_key"]);

    toy.is_held.store(false, Ordering::Relaxed);
    cluster.run_ms(10_000);
    assert!(cluster.unready_reasons(1).is_empty() && signing_kid(&cluster, 1, RS256).is_some());
}

#[test]
fn node_with_dynamic_registration_waits_for_a_key_of_each_algorithm() {
    let mut cluster = Cluster::unpinned(1);
    let toy = Arc::new(ToyJws::default());
    toy.is_held.store(true, Ordering::Relaxed);
    start_with_registration(&mut cluster, toy.clone());
    cluster.run_ms(5_000);
    let view = &cluster.nodes[0].view;
    assert!(view.signer.is_some() && view.jws_signer(RS256).is_none(), "an RSA key takes its time");
    assert_eq!(view.readiness.reasons[0].0, "no_signing_key");
    assert!(!jwks_is_complete(view), "caches would keep a set without it");
    toy.is_held.store(false, Ordering::Relaxed);
    cluster.run_ms(3_000);
    let view = &cluster.nodes[0].view;
    assert!(view.readiness.is_ready() && jwks_is_complete(view));
    assert_eq!(algorithms(&cluster, 0), ["ES256", "EdDSA", "ML-DSA-44", "RS256"]);
}

#[test]
fn all_nodes_know_the_keys_of_all() {
    let cluster = cluster(3);
    for index in 0..3 {
        assert_eq!(algorithms(&cluster, index).len(), 3 * JwsAlgorithm::ALL.len());
        for algorithm in JwsAlgorithm::ALL {
            let kid = signing_kid(&cluster, index, algorithm).expect("it signs");
            assert!((0..3).all(|other| key_stage(&cluster, other, &kid) == Some(KeyStage::Active)));
        }
    }
}

#[test]
fn a_first_key_waits_for_the_peers_that_answer() {
    let mut cluster = Cluster::with_nodes(2);
    for index in 0..2 {
        cluster.kill(index);
        cluster.nodes[index].crypto.jws = Arc::new(ToyJws::default());
        cluster.boot(index).expect("its disk is sound");
    }
    cluster.run_ms(5_000);
    cluster.nodes[1].disk_blocked = true; // A node answers a round only after storing the round's changes.
    let config = config_with_algorithms(&cluster.nodes[0].config, &[RS256]);
    cluster.handle(0, Event::Reconfigure(config));
    cluster.run_ms(3_500);
    let own = &cluster.nodes[0].view.nodes[&cluster.nodes[0].keys.node()];
    assert!(own.token_keys.iter().any(|key| key.algorithm() == RS256), "it is published");
    assert_eq!(signing_kid(&cluster, 0, RS256), None, "its peer does not know it yet");
    assert!(cluster.nodes[0].view.readiness.is_ready(), "everybody else is served on");
    cluster.unblock_disk(1);
    cluster.run_ms(10_000);
    assert!(signing_kid(&cluster, 0, RS256).is_some());
}

#[test]
fn rotation_replaces_keys_of_all_algorithms_after_the_cache_delay() {
    let mut cluster = cluster(2);
    let before = JwsAlgorithm::ALL.map(|algorithm| signing_kid(&cluster, 0, algorithm).expect("it signs"));
    cluster.ask(0, RotateSigningKey).expect("it can");
    cluster.ask(0, RotateSigningKey).expect("it can");
    cluster.run_ms(55_000);
    assert_eq!(JwsAlgorithm::ALL.map(|algorithm| signing_kid(&cluster, 0, algorithm).expect("it signs")), before);
    assert_eq!(
        algorithms(&cluster, 1).len(),
        3 * JwsAlgorithm::ALL.len(),
        "one successor each, the RSA key too, which was not ready at once"
    );
    cluster.run_ms(15_000);
    for (algorithm, former) in JwsAlgorithm::ALL.into_iter().zip(&before) {
        assert_ne!(signing_kid(&cluster, 0, algorithm).as_ref(), Some(former));
        assert!(matches!(key_stage(&cluster, 1, former), Some(KeyStage::Retiring(_))));
    }
    sleep_hours(&mut cluster, 25);
    assert!(before.iter().all(|kid| key_stage(&cluster, 1, kid).is_none()), "gone with their last tokens");
    let rows = cluster.nodes[0].disk.keys().filter(|(table, _)| *table == Table::Secrets);
    assert_eq!(
        rows.count(),
        JwsAlgorithm::ALL.len() + cluster.nodes[0].view.wrapping.keys.len(),
        "private halves and all"
    );
}

#[test]
fn rotations_are_bounded_and_every_record_is_read() {
    let mut cluster = cluster(2);
    for _ in 0..MAX_FURTHER_KEYS + 3 {
        cluster.ask(0, RotateSigningKey).expect("it can");
        cluster.run_ms(65_000);
    }
    let node = cluster.nodes[0].keys.node();
    let known = &cluster.nodes[1].view.nodes[&node].token_keys;
    for algorithm in JwsAlgorithm::OPTIONAL {
        assert_eq!(known.iter().filter(|key| key.algorithm() == algorithm).count(), max_keys(algorithm));
        assert!(signing_kid(&cluster, 0, algorithm).is_some());
    }
    cluster.assert_converged();
}

#[test]
fn withdrawn_key_is_replaced_and_rejected_everywhere() {
    let mut cluster = cluster(2);
    let kid = signing_kid(&cluster, 0, RS256).expect("it signs");
    cluster.ask(1, WithdrawSigningKey { kid: kid.to_string() }).expect("it is known there");
    cluster.run_ms(10_000);
    assert!((0..2).all(|index| key_stage(&cluster, index, &kid).is_none()));
    assert!(signing_kid(&cluster, 0, RS256).is_some_and(|successor| successor != kid));
}

#[test]
fn a_restart_keeps_the_keys() {
    let mut cluster = cluster(2);
    let before = JwsAlgorithm::ALL.map(|algorithm| signing_kid(&cluster, 0, algorithm).expect("it signs"));
    cluster.reboot(0);
    cluster.run_ms(5_000);
    assert_eq!(JwsAlgorithm::ALL.map(|algorithm| signing_kid(&cluster, 0, algorithm).expect("it signs")), before);
    assert_eq!(algorithms(&cluster, 1).len(), 2 * JwsAlgorithm::ALL.len());
}

#[test]
fn an_algorithm_that_is_no_longer_configured_retires() {
    let mut cluster = cluster(2);
    let kid = signing_kid(&cluster, 0, RS256).expect("it signs");
    let config = config_with_algorithms(&cluster.nodes[0].config, &[JwsAlgorithm::EdDsa]);
    cluster.handle(0, Event::Reconfigure(config));
    cluster.run_ms(5_000);
    assert_eq!(signing_kid(&cluster, 0, RS256), None);
    assert!(matches!(key_stage(&cluster, 1, &kid), Some(KeyStage::Retiring(_))), "its tokens are about");
    assert!(signing_kid(&cluster, 0, JwsAlgorithm::EdDsa).is_some());
    sleep_hours(&mut cluster, 25);
    assert_eq!(key_stage(&cluster, 1, &kid), None);
}

#[test]
fn the_keys_of_a_lost_disk_verify_until_their_last_token_has_expired() {
    let mut cluster = cluster(3);
    let former = signing_kid(&cluster, 0, RS256).expect("it signs");
    cluster.kill(0);
    cluster.lose_disk(0);
    cluster.boot(0).expect("it knows its peers");
    cluster.run_ms(20_000);
    assert!(signing_kid(&cluster, 0, RS256).is_some_and(|kid| kid != former));
    assert!((0..3).all(|index| matches!(key_stage(&cluster, index, &former), Some(KeyStage::Retiring(_)))));
    sleep_hours(&mut cluster, 32);
    assert!((0..3).all(|index| key_stage(&cluster, index, &former).is_none()));
}

/// A chain of three nodes. The one in the middle has no algorithm but ES256.
#[test]
fn keys_pass_through_a_node_that_does_not_know_their_algorithms() {
    let mut cluster = cluster(3);
    cluster.set_partitioned(0, 2, true);
    cluster.kill(1);
    let older: Arc<dyn JwsKeys> = Arc::new(Es256Only);
    cluster.nodes[1].crypto.jws = older;
    cluster.nodes[1].config = config_with_algorithms(&cluster.nodes[1].config, &[]);
    cluster.boot(1).expect("the disk of a newer build is sound");
    cluster.run_ms(10_000);
    assert!(cluster.nodes[1].view.readiness.is_ready());
    cluster.ask(0, RotateSigningKey).expect("it can");
    cluster.run_ms(90_000);
    let kid = signing_kid(&cluster, 0, RS256).expect("it signs");
    assert_eq!(key_stage(&cluster, 1, &kid), None);
    assert_eq!(key_stage(&cluster, 2, &kid), Some(KeyStage::Active), "it came through");
    cluster.assert_converged();
}
