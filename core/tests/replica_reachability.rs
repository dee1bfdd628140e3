//! Tests of peers that become unreachable and come back, and of nodes that are cut off from their cluster.

use symbolon_core::replica::Fact;

use crate::common::cluster::Cluster;

const HOUR_MS: u64 = 3_600_000;

/// How often a node reported a peer of this name as lost, and as back.
fn reachability_reports(cluster: &Cluster, index: usize, peer: &str) -> (usize, usize) {
    let facts = &cluster.nodes[index].facts;
    let lost = facts.iter().filter(|fact| matches!(fact, Fact::PeerLost { name, .. } if **name == *peer));
    let back = facts.iter().filter(|fact| matches!(fact, Fact::PeerBack { name, .. } if **name == *peer));
    (lost.count(), back.count())
}

fn isolation_reason(cluster: &Cluster, index: usize) -> Option<&'static str> {
    let readiness = &cluster.nodes[index].view.readiness;
    assert!(readiness.is_ready(), "a node that stands apart still serves: {readiness:?}");
    readiness.apart.as_ref().map(|(name, _)| *name)
}

fn set_allowed_nodes(cluster: &mut Cluster, index: usize, listed: &[&str]) {
    cluster
        .edit_config(index, |config| config.allowed_nodes = listed.iter().map(|entry| (*entry).to_owned()).collect());
}

#[test]
fn a_peer_is_reported_once_when_it_is_lost_and_once_when_it_is_back() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(60_000);
    cluster.kill(2);
    cluster.run_ms(120_000);
    assert_eq!(reachability_reports(&cluster, 0, "n3"), (1, 0));
    cluster.run_ms(HOUR_MS);
    cluster.boot(2).expect("its disk is sound");
    cluster.run_ms(60_000);
    for index in 0..2 {
        assert_eq!(reachability_reports(&cluster, index, "n3"), (1, 1));
        assert_eq!(reachability_reports(&cluster, index, "n1"), (0, 0));
    }
    let away = |fact: &Fact| matches!(fact, Fact::PeerBack { away_ms, .. } if *away_ms >= HOUR_MS);
    assert!(cluster.nodes[0].facts.iter().any(away));
}

#[test]
fn a_frozen_peer_is_lost_too() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.silent = [(0, 1), (1, 0)].into();
    cluster.run_ms(120_000);
    assert_eq!((reachability_reports(&cluster, 0, "n2"), reachability_reports(&cluster, 1, "n1")), ((1, 0), (1, 0)));
    cluster.silent.clear();
    cluster.run_ms(60_000);
    assert_eq!((reachability_reports(&cluster, 0, "n2"), reachability_reports(&cluster, 1, "n1")), ((1, 1), (1, 1)));
}

#[test]
fn a_restart_and_a_link_that_works_one_way_cause_no_alternating_reports() {
    let mut cluster = Cluster::with_nodes(3);
    for _ in 0..5 {
        cluster.run_ms(60_000);
        cluster.kill(2);
        cluster.run_ms(3_000);
        cluster.boot(2).expect("its disk is sound");
    }
    assert_eq!(reachability_reports(&cluster, 0, "n3"), (0, 0));
    cluster.cut = [(0, 1)].into();
    cluster.run_ms(HOUR_MS);
    let (lost, back) = reachability_reports(&cluster, 0, "n2");
    assert!(lost <= 1 && back == 0, "{lost} {back}");
}

#[test]
fn node_is_isolated_while_removed_from_the_allowlists() {
    let mut cluster = Cluster::with_nodes(3);
    set_allowed_nodes(&mut cluster, 0, &["n1", "n2"]);
    cluster.run_ms(120_000);
    assert_eq!(isolation_reason(&cluster, 2), None, "one peer still admits it");
    set_allowed_nodes(&mut cluster, 1, &["n1", "n2"]);
    cluster.run_ms(120_000);
    assert_eq!([0, 1, 2].map(|index| isolation_reason(&cluster, index)), [None, None, Some("not_admitted")]);
    set_allowed_nodes(&mut cluster, 1, &[]);
    cluster.run_ms(60_000);
    assert_eq!(isolation_reason(&cluster, 2), None);
}

#[test]
fn a_newcomer_is_part_of_the_cluster_as_soon_as_it_is_pinned_there() {
    let mut cluster = Cluster::unpinned(2);
    cluster.pin(0, 1);
    cluster.run_ms(60_000);
    assert_eq!((isolation_reason(&cluster, 0), isolation_reason(&cluster, 1)), (Some("not_admitted"), None));
    cluster.pin(1, 0);
    cluster.run_ms(1_000);
    assert_eq!((isolation_reason(&cluster, 0), isolation_reason(&cluster, 1)), (None, None));
}

#[test]
fn a_node_that_no_round_succeeds_with_has_not_joined() {
    let mut cluster = Cluster::unpinned(2);
    cluster.restart_with(0, |config| config.cluster = "other".into());
    cluster.pin(0, 1);
    cluster.pin(1, 0);
    cluster.run_ms(60_000);
    assert_eq!(isolation_reason(&cluster, 0), Some("not_joined"));
}

#[test]
fn lone_survivor_is_not_reported_as_isolated() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.kill(1);
    cluster.kill(2);
    cluster.run_ms(120_000);
    assert_eq!(isolation_reason(&cluster, 0), None);
    cluster.reboot(0);
    cluster.run_ms(120_000);
    assert_eq!(isolation_reason(&cluster, 0), None);
}
