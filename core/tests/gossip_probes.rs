//! Tests of the probes that end the backoff toward a peer, and of the restart of stalled rounds.

use symbolon_core::replica::{Effect, Event, ExchangeId, Fact};
use symbolon_core::state::{EntryId, EntryKind, Scope};
use symbolon_core::time::Wall;

use crate::common::cluster::{Cluster, EPOCH_MS, RevokeAll, scope};

fn idle_cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.run_ms(10_000);
    cluster.probes.clear();
    cluster.nodes[0].facts.clear();
    cluster
}

fn has_scope(cluster: &Cluster, index: usize, name: &str) -> bool {
    cluster.nodes[index].view.get::<Scope>(name).is_some()
}

/// The rounds of the first node that have failed.
fn failed_rounds(cluster: &Cluster) -> usize {
    cluster.nodes[0].facts.iter().filter(|fact| matches!(fact, Fact::RoundFailed { .. })).count()
}

#[test]
fn change_crosses_a_silent_partition_within_a_second_of_the_heal_at_any_phase() {
    let mut cluster = idle_cluster(2);
    for partition_ms in (10..45_000).step_by(730).chain([600_000]) {
        let name = format!("scope-{partition_ms}");
        cluster.silent = [(0, 1), (1, 0)].into();
        cluster.ask(0, scope(&name)).expect("the scope is valid");
        cluster.run_ms(partition_ms);
        assert!(!has_scope(&cluster, 1, &name));

        cluster.silent.clear();
        cluster.run_ms(1_000);
        assert!(has_scope(&cluster, 1, &name), "after a partition of {partition_ms} ms");
        cluster.run_ms(5_000);
    }
}

#[test]
fn healthy_cluster_sends_no_probes() {
    let mut cluster = idle_cluster(3);
    cluster.ask(0, scope("read")).expect("the scope is valid");
    cluster.run_ms(600_000);
    assert_eq!(cluster.probes, []);
}

#[test]
fn dead_peer_is_probed_every_second_while_rounds_keep_their_backoff() {
    let mut cluster = idle_cluster(2);
    cluster.kill(1);
    cluster.run_ms(120_000);
    cluster.probes.clear();
    cluster.nodes[0].facts.clear();

    cluster.run_ms(300_000);
    assert!((280..=300).contains(&cluster.probes.len()), "{} probes", cluster.probes.len());
    assert!((8..=11).contains(&failed_rounds(&cluster)), "{} rounds", failed_rounds(&cluster));
}

#[test]
fn more_than_eight_dead_peers_share_eight_probes_per_second() {
    let mut cluster = idle_cluster(13);
    (1..13).for_each(|index| cluster.kill(index));
    cluster.run_ms(120_000);
    cluster.probes.clear();

    cluster.run_ms(60_000);
    assert_eq!(cluster.probes.len(), 8 * 60);
    for peer in 1..13 {
        let probes = cluster.probes.iter().filter(|link| **link == (0, peer)).count();
        assert!((35..=45).contains(&probes), "peer {peer} got {probes} probes");
    }
}

#[test]
fn peer_that_rejects_rounds_is_not_probed() {
    let mut cluster = Cluster::unpinned(2);
    cluster.pin(0, 1);
    cluster.run_ms(300_000);
    assert!(failed_rounds(&cluster) > 0);
    assert_eq!(cluster.probes, []);
}

#[test]
fn round_that_waits_for_a_slow_disk_is_probed_once_and_does_not_fail() {
    let mut cluster = idle_cluster(2);
    cluster.nodes[1].disk_blocked = true;
    cluster.ask(0, scope("read")).expect("the scope is valid");
    cluster.run_ms(4_900);
    assert_eq!(cluster.probes, [(0, 1)]);

    cluster.unblock_disk(1);
    cluster.run_ms(10_000);
    assert!(has_scope(&cluster, 1, "read"));
    assert_eq!(failed_rounds(&cluster), 0);
}

#[test]
fn restarted_round_keeps_its_timeout() {
    let mut cluster = idle_cluster(2);
    cluster.nodes[1].disk_blocked = true;
    cluster.ask(0, scope("read")).expect("the scope is valid");
    cluster.run_ms(5_100);
    assert!(failed_rounds(&cluster) > 0);
}

#[test]
fn progressing_transfer_on_a_slow_link_is_not_probed() {
    let mut cluster = idle_cluster(2);
    cluster.bandwidth = Some(8);
    for number in 0..1_000_u32 {
        let name = blake3::hash(&number.to_be_bytes()).to_hex();
        cluster.ask(0, scope(&name[..32])).expect("the scope is valid");
    }

    let began_ms = cluster.elapsed_ms;
    while cluster.nodes[0].view.cells.root() != cluster.nodes[1].view.cells.root() {
        assert!(cluster.elapsed_ms < began_ms + 120_000, "the transfer does not finish");
        cluster.run_ms(100);
    }
    assert!(cluster.elapsed_ms > began_ms + 5_000, "the link is not slow");
    assert!(!cluster.probes.contains(&(0, 1)));
}

/// Passes an event to the first node, and returns the request that it sends, without delivering it.
fn intercept_request(cluster: &mut Cluster, event: Event) -> Option<(ExchangeId, Vec<u8>)> {
    let now = cluster.now(0);
    let effects = cluster.nodes[0].replica.as_mut().expect("the node is running").handle(now, event);
    effects.into_iter().find_map(|effect| match effect {
        Effect::Send { exchange, frame, .. } => Some((exchange, frame)),
        _ => None,
    })
}

fn probe_answer(cluster: &Cluster) -> Event {
    Event::ProbeAnswered { peer: cluster.nodes[1].keys.node(), sent: cluster.now(0).tick }
}

#[test]
fn cells_do_not_overtake_a_revocation_if_the_second_request_arrives_first() {
    let mut cluster = idle_cluster(2);
    cluster.silent.insert((1, 0));
    let revocation = EntryId::new(EntryKind::TOKEN, [7; 16]);
    cluster.ask(1, RevokeAll(vec![(revocation, Wall(EPOCH_MS + 3_600_000))]));
    cluster.define_scope(1, "later");

    let (exchange, first) = intercept_request(&mut cluster, Event::Watched).expect("a quiet peer is contacted");
    cluster.run_ms(1_000);
    let answer = probe_answer(&cluster);
    let (_, second) = intercept_request(&mut cluster, answer).expect("the round is overdue");

    cluster.inject_frame(1, second).expect("the request is valid");
    let bytes = cluster.inject_frame(1, first).expect("the request is valid");
    cluster.handle(0, Event::Returned { exchange, bytes });
    assert!(!cluster.nodes[0].view.entries.contains(&revocation), "only the lost reply had the revocation");
    assert!(!has_scope(&cluster, 0, "later"));

    cluster.silent.clear();
    cluster.run_ms(1_000);
    assert!(cluster.nodes[0].view.entries.contains(&revocation));
    assert!(has_scope(&cluster, 0, "later"));
}

#[test]
fn cells_do_not_overtake_a_revocation_if_the_first_request_arrives_after_later_rounds() {
    let mut cluster = idle_cluster(2);
    let (_, delayed) = intercept_request(&mut cluster, Event::Watched).expect("a quiet peer is contacted");
    cluster.run_ms(1_000);
    cluster.define_scope(0, "between");
    cluster.run_ms(100);
    assert!(has_scope(&cluster, 1, "between"), "the hedged round and the next one have succeeded");

    // The peer's own push is lost, and so is its reply to the delayed request.
    cluster.silent.insert((1, 0));
    let revocation = EntryId::new(EntryKind::TOKEN, [7; 16]);
    cluster.ask(1, RevokeAll(vec![(revocation, Wall(EPOCH_MS + 3_600_000))]));
    cluster.run_ms(10);
    cluster.inject_frame(1, delayed).expect("the request is valid");
    cluster.define_scope(1, "later");

    cluster.define_scope(0, "next");
    cluster.elapsed_ms += 10;
    let (exchange, request) = intercept_request(&mut cluster, Event::Tick).expect("the change is pushed");
    let bytes = cluster.inject_frame(1, request).expect("the request is valid");
    cluster.handle(0, Event::Returned { exchange, bytes });
    assert!(has_scope(&cluster, 0, "later"));
    assert!(cluster.nodes[0].view.entries.contains(&revocation));
}

#[test]
fn rounds_back_off_if_a_proxy_answers_probes_but_fails_every_round() {
    let mut cluster = idle_cluster(2);
    cluster.kill(1);
    cluster.define_scope(0, "read");
    for _ in 0..600 {
        cluster.run_ms(100);
        if cluster.probes.pop().is_some() {
            cluster.handle(0, probe_answer(&cluster));
        }
    }
    assert!((4..=7).contains(&failed_rounds(&cluster)), "{} rounds", failed_rounds(&cluster));
}

#[test]
fn one_slow_round_does_not_delay_the_restart_of_the_next() {
    let mut cluster = idle_cluster(2);
    cluster.nodes[1].disk_blocked = true;
    cluster.define_scope(0, "slow");
    cluster.run_ms(10);
    cluster.silent.insert((0, 1));
    cluster.run_ms(3_500);
    cluster.unblock_disk(1);

    cluster.define_scope(0, "lost");
    cluster.run_ms(10);
    cluster.silent.clear();
    cluster.run_ms(1_000);
    assert!(has_scope(&cluster, 1, "lost"));
}

#[test]
fn rounds_have_one_request_after_a_hedged_round_timed_out() {
    let mut cluster = idle_cluster(2);
    cluster.kill(1);
    cluster.silent.insert((0, 1));
    cluster.frames.clear();
    cluster.define_scope(0, "read");
    for _ in 0..180 {
        cluster.run_ms(100);
        if cluster.probes.pop().is_some() {
            cluster.handle(0, probe_answer(&cluster));
        }
    }
    assert_eq!(failed_rounds(&cluster), 3);
    assert_eq!(cluster.frames.len(), 5, "four rounds, of which only the first is hedged");
}
