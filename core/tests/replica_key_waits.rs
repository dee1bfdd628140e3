//! Tests how long a successor key waits before it signs, across restarts, joins and administrators' requests.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::admin::{RotateSigningKey, WithdrawSigningKey};
use symbolon_core::state::KeyStage;

use crate::common::cluster::Cluster;

const HOUR_MS: u64 = 3_600_000;

fn signing_kid(cluster: &Cluster) -> Arc<str> {
    cluster.nodes[0].view.signer.as_ref().expect("the node signs").kid.clone()
}

fn pass_hours(cluster: &mut Cluster, hours: u64) {
    cluster.elapsed_ms += hours * HOUR_MS;
    cluster.run_ms(10_000);
}

/// Two nodes, and the scheduled successor that the first has just published.
fn with_successor() -> (Cluster, Arc<str>) {
    let mut cluster = Cluster::with_nodes(2);
    cluster.edit_config(0, |config| config.tokens.key_lifetime = Duration::from_millis(72 * HOUR_MS));
    pass_hours(&mut cluster, 72);

    let upcoming = cluster.nodes[1].view.token_keys.values().find(|key| key.published.stage == KeyStage::Upcoming);
    let kid = upcoming.expect("the peer publishes the successor").published.kid.clone();
    (cluster, kid)
}

#[test]
fn scheduled_successor_signs_after_25_hours_despite_restarts_downtime_and_a_join() {
    let (mut cluster, successor) = with_successor();
    for _ in 0..3 {
        pass_hours(&mut cluster, 5);
        cluster.kill(0);
        pass_hours(&mut cluster, 3);
        cluster.boot(0).expect("its disk is intact");
        cluster.run_ms(10_000);
    }
    cluster.add("n3");
    cluster.run_ms(3_000);
    cluster.pin_all();
    cluster.run_ms(70_000);
    assert_ne!(signing_kid(&cluster), successor);

    pass_hours(&mut cluster, 1);
    assert_eq!(signing_kid(&cluster), successor);
}

#[test]
fn manual_rotation_expedites_the_successor_and_finishes_despite_frequent_restarts() {
    let (mut cluster, successor) = with_successor();
    cluster.ask(0, RotateSigningKey).expect("the node accepts changes");

    for round in 0..6 {
        cluster.reboot(0);
        cluster.run_ms(15_000);
        assert!(round >= 3 || signing_kid(&cluster) != successor, "the advertised cache lifetime still applies");
    }
    assert_eq!(signing_kid(&cluster), successor);
}

#[test]
fn scheduled_successor_replaces_a_withdrawn_key_at_once() {
    let (mut cluster, successor) = with_successor();
    let kid = signing_kid(&cluster).to_string();
    cluster.ask(0, WithdrawSigningKey { kid }).expect("the key exists");
    cluster.run_ms(3_000);
    assert_eq!(signing_kid(&cluster), successor);
}
