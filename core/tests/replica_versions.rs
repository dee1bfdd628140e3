//! Tests peers of another wire version. To both sides, an upgrade is a partition.

use symbolon_core::admin::Leave;
use symbolon_core::fault::Reject;
use symbolon_core::wire::message;

use crate::common::cluster::Cluster;
use crate::common::requests::invalid_field;
use crate::members_common::World;

const ALARM: &str = "version_mismatch";

/// Three nodes at rest. The third one then acts as a node of version 2, which rejects rounds with `version`.
fn cluster_with_older_peer() -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(60_000);
    cluster.kill(2);
    cluster.rejecting.insert(2, Reject::Version);
    cluster
}

fn alarm_text(cluster: &Cluster, index: usize) -> Option<&str> {
    let alarms = &cluster.nodes[index].view.readiness.alarms;
    alarms.iter().find(|(name, _)| *name == ALARM).map(|(_, text)| text.as_str())
}

#[test]
fn peer_that_rejects_the_version_is_named_until_it_is_upgraded() {
    let mut cluster = cluster_with_older_peer();
    cluster.run_ms(60_000);
    for index in 0..2 {
        assert!(alarm_text(&cluster, index).is_some_and(|text| text.starts_with("(n3) ")), "n{}", index + 1);
    }
    let mismatched = cluster.stats(0).peers.into_values().filter(|peer| peer.has_other_version);
    assert_eq!(Vec::from_iter(mismatched.filter_map(|peer| peer.name)), ["n3".into()]);

    // Stopping the peer does not upgrade it.
    cluster.define_scope(0, "meanwhile");
    cluster.rejecting.clear();
    cluster.run_ms(120_000);
    assert_eq!(cluster.alarms(0), [ALARM]);

    cluster.boot(2).expect("its disk is intact");
    cluster.run_ms(5_000);
    cluster.assert_converged();
    assert!((0..3).all(|index| cluster.alarms(index).is_empty()));
}

#[test]
fn unreachable_or_unavailable_peer_is_no_mismatch() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(60_000);
    cluster.kill(1);
    cluster.rejecting.insert(2, Reject::Unavailable);
    cluster.run_ms(120_000);
    assert_eq!(alarm_text(&cluster, 0), None);
}

#[test]
fn node_that_restarts_among_peers_of_another_version_is_ready_and_stays_ready() {
    let mut cluster = cluster_with_older_peer();
    cluster.kill(1);
    cluster.rejecting.insert(1, Reject::Version);
    cluster.reboot(0);

    for second in 1..=300 {
        cluster.run_ms(1_000);
        let readiness = &cluster.nodes[0].view.readiness;
        assert!(readiness.is_ready() && readiness.apart.is_none(), "after {second} s: {readiness:?}");
    }
    assert_eq!(cluster.alarms(0), [ALARM]);
}

#[test]
fn round_of_another_version_is_answered_as_unavailable_and_names_its_sender() {
    for version in [message::VERSION - 1, message::VERSION + 1] {
        let mut cluster = Cluster::with_nodes(2);
        cluster.run_ms(5_000);
        let mut body = message::encode_message(&cluster.message(1, 0));
        body[1] = version;

        let frame = cluster.frame(1, 0, &cluster.packet(1, 0, body));
        assert_eq!(cluster.inject_frame(0, frame), Err(Reject::Unavailable));
        assert!(alarm_text(&cluster, 0).is_some_and(|text| text.starts_with("(n2) ")), "version {version}");
    }
}

#[test]
fn lost_database_is_not_confirmed_by_a_peer_of_another_version() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(60_000);
    cluster.kill(1);
    cluster.rejecting.insert(1, Reject::Version);
    cluster.kill(0);
    cluster.lose_disk(0);
    cluster.boot(0).expect("an empty disk is valid");

    cluster.run_ms(300_000);
    assert!(cluster.unready_reasons(0).contains(&"unconfirmed"));
}

#[test]
fn node_cannot_leave_until_its_peer_is_upgraded() {
    let mut world = World::of(2);
    world.cluster.kill(1);
    world.cluster.rejecting.insert(1, Reject::Version);
    world.cluster.run_ms(60_000);
    assert_eq!(invalid_field(world.cluster.ask(0, Leave)).as_deref(), Some("node"));

    world.cluster.rejecting.clear();
    world.cluster.boot(1).expect("its disk is intact");
    world.settle();
    assert!(world.leave(0));
}
