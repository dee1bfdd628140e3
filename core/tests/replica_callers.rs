//! Tests requests that wait for peers: write concern, read-your-writes consistency, and the rate limit on peer
//! lookups.

use std::time::Duration;

use symbolon_core::admin::{PinPeer, RotateSigningKey};
use symbolon_core::config::{MAX_PULLS, PULL_BURST, PULL_NEGATIVE_TTL, PULL_PEERS, PULL_TIMEOUT};
use symbolon_core::fault::Reject;
use symbolon_core::replica::CallId;
use symbolon_core::request::{Actor, Change, Receipt, RequiredAcks, Unavailable, WriteConcern};
use symbolon_core::state::{CellId, Client, DataKey, UserCode};

use crate::common::cluster::{Cluster, ForceLookup, RevokeAll, Write, scope, shop_client};
use crate::common::stall::first_stall;
use crate::members_common::World;

fn begin_write(cluster: &mut Cluster, holders: RequiredAcks, within_ms: u64) -> CallId {
    let question = scope(&format!("s{}", cluster.elapsed_ms));
    cluster.begin_request(0, question, Some(WriteConcern { holders, within: Duration::from_millis(within_ms) }))
}

fn receipt(cluster: &mut Cluster, call: CallId) -> Option<Receipt> {
    let (answer, receipt) = cluster.answers.remove(&call)?;
    assert!(answer.is_ok());
    Some(receipt)
}

fn look_up_client(cluster: &mut Cluster, index: usize, address: &str, client: &str) -> CallId {
    begin_lookup(cluster, index, address, DataKey::Client(client.into()))
}

fn begin_lookup(cluster: &mut Cluster, index: usize, address: &str, key: DataKey) -> CallId {
    let call = cluster.begin_as(index, Actor::Anonymous(address.into()), ForceLookup(key), None);
    cluster.run_ms(0);
    call
}

#[test]
fn met_write_concern_lists_the_acknowledging_peers() {
    let mut cluster = Cluster::with_nodes(3);
    let call = begin_write(&mut cluster, RequiredAcks::AtLeast(2), 5_000);
    cluster.run_ms(50);
    let receipt = receipt(&mut cluster, call).expect("both have acknowledged");
    assert!(receipt.concern_met && receipt.changed);
    assert_eq!((receipt.held_by.len(), receipt.peers), (2, 2));
}

#[test]
fn write_concern_is_met_promptly_when_the_peer_starts_the_round() {
    assert_eq!(first_stall(), None);
}

#[test]
fn unmet_write_concern_times_out() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.set_partitioned(0, 2, true);
    cluster.set_partitioned(1, 2, true);
    let call = begin_write(&mut cluster, RequiredAcks::AtLeast(2), 700);
    cluster.run_ms(699);
    assert_eq!(receipt(&mut cluster, call), None);
    cluster.run_ms(2);
    let receipt = receipt(&mut cluster, call).expect("its time is over");
    assert!(!receipt.concern_met);
    assert_eq!(receipt.held_by, [cluster.nodes[1].keys.node()]);
}

#[test]
fn expelled_peer_is_no_longer_awaited_but_lowers_no_count() {
    for (holders, is_met) in
        [(RequiredAcks::All, true), (RequiredAcks::Reachable, true), (RequiredAcks::AtLeast(2), false)]
    {
        let mut world = World::of(3);
        world.settle();
        world.cluster.set_partitioned(0, 2, true);
        world.cluster.set_partitioned(1, 2, true);
        let call = begin_write(&mut world.cluster, holders, 20_000);
        world.cluster.run_ms(100);
        assert_eq!(receipt(&mut world.cluster, call), None, "{holders:?}");

        world.expel(1, 2);
        world.cluster.run_ms(if is_met { 3_000 } else { 20_000 });
        let receipt = receipt(&mut world.cluster, call).expect("the wait has ended");
        assert_eq!((receipt.concern_met, receipt.peers), (is_met, 1), "{holders:?}");
        assert_eq!(receipt.held_by, [world.id(1)]);
    }
}

#[test]
fn expelling_the_only_peer_ends_the_wait() {
    let mut world = World::of(2);
    world.cluster.set_partitioned(0, 1, true);
    let call = begin_write(&mut world.cluster, RequiredAcks::All, 20_000);
    world.cluster.run_ms(100);
    assert_eq!(receipt(&mut world.cluster, call), None);

    world.expel(0, 1);
    let receipt = receipt(&mut world.cluster, call).expect("the expulsion is durable");
    assert_eq!((receipt.concern_met, receipt.peers), (true, 0));
}

#[test]
fn node_expelled_during_the_wait_does_not_report_its_write_as_replicated() {
    for holders in [RequiredAcks::All, RequiredAcks::Reachable] {
        let mut world = World::of(1);
        let invitee = world.add_member(0);
        world.settle();
        world.cluster.set_partitioned(0, invitee, true);
        let call = begin_write(&mut world.cluster, holders, 20_000);
        world.cluster.run_ms(100);
        assert_eq!(receipt(&mut world.cluster, call), None, "{holders:?}");

        // The operator does not admit the invitee again, so the expelled node loses the only peer that it awaits.
        world.gone.insert(invitee);
        world.expel(0, 0);
        assert!(world.members(0).is_empty(), "{holders:?}");

        world.cluster.run_ms(20_000);
        let receipt = receipt(&mut world.cluster, call).expect("the wait has ended");
        assert_eq!((receipt.concern_met, receipt.held_by.len(), receipt.peers), (false, 0, 0), "{holders:?}");
    }
}

#[test]
fn wait_for_all_includes_a_peer_that_joins() {
    let mut world = World::of(2);
    let newcomer = world.add_unjoined();
    let invitation = world.invite(0).expect("a member can invite");
    for (from, to) in [(0, 1), (0, newcomer), (1, newcomer)] {
        world.cluster.set_partitioned(from, to, true);
    }
    let call = begin_write(&mut world.cluster, RequiredAcks::All, 20_000);
    world.cluster.run_ms(100);

    world.request_join(0, newcomer, &invitation).expect("the invitation is valid");
    world.expel(0, 1);
    world.cluster.run_ms(20_000);
    let receipt = receipt(&mut world.cluster, call).expect("the wait has timed out");
    assert_eq!((receipt.concern_met, receipt.held_by.len(), receipt.peers), (false, 0, 1));
}

#[test]
fn node_without_peers_meets_a_quorum_only_as_a_member() {
    for is_expelled in [false, true] {
        let mut world = World::of(2);
        if is_expelled {
            world.expel(1, 0);
            world.cluster.run_ms(1_000);
        }
        world.expel(0, 1);

        for holders in [RequiredAcks::All, RequiredAcks::Majority] {
            let call = begin_write(&mut world.cluster, holders, 5_000);
            world.cluster.run_ms(100);
            let receipt = receipt(&mut world.cluster, call).expect("there is no peer to wait for");
            assert_eq!(
                (receipt.peers, receipt.concern_met, receipt.is_former_member),
                (0, !is_expelled, is_expelled)
            );
        }
    }
}

/// Writes on the first node, and asserts that the response waits until exactly these peers have the change.
#[track_caller]
fn assert_reachable_write_reaches(cluster: &mut Cluster, peers: &[usize]) {
    let call = begin_write(cluster, RequiredAcks::Reachable, 200);
    cluster.run_ms(100);
    let receipt = receipt(cluster, call).expect("no unreachable peer is awaited");
    assert!(receipt.concern_met);
    assert_eq!(receipt.held_by, Vec::from_iter(peers.iter().map(|index| cluster.nodes[*index].keys.node())));
}

#[test]
fn reachable_concern_waits_for_a_peer_that_has_just_joined() {
    let mut cluster = Cluster::unpinned(2);
    for (index, other) in [(0, 1), (1, 0)] {
        // The second node refuses the first round, because it does not know the first node yet.
        cluster.ask(index, PinPeer(cluster.peer_info(other))).expect("a valid peer");
        cluster.run_ms(1);
    }
    assert_reachable_write_reaches(&mut cluster, &[1]);
}

#[test]
fn reachable_concern_skips_a_stopped_peer_and_waits_for_it_after_its_restart() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.kill(1);
    cluster.run_ms(65_000);
    assert_reachable_write_reaches(&mut cluster, &[]);
    cluster.boot(1).expect("an intact disk");
    cluster.run_ms(1);
    assert_reachable_write_reaches(&mut cluster, &[1]);
}

#[test]
fn reachable_concern_waits_after_a_rejected_duplicate_but_not_after_many() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.kill(1);
    cluster.rejecting.insert(1, Reject::Replayed);
    let failed = cluster.stats(0).rounds_failed;
    assert!((0..65_000).any(|_| {
        cluster.run_ms(1);
        cluster.stats(0).rounds_failed > failed
    }));

    let call = begin_write(&mut cluster, RequiredAcks::Reachable, 200);
    cluster.run_ms(300);
    assert_eq!(receipt(&mut cluster, call).map(|receipt| receipt.concern_met), Some(false));

    cluster.run_ms(120_000);
    assert_reachable_write_reaches(&mut cluster, &[]);
}

#[test]
fn reachable_concern_waits_for_a_peer_that_returned_before_a_lost_round_timed_out() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(3_000);
    cluster.silent.insert((0, 1));
    cluster.define_scope(0, "lost");
    // The peer returns after the round's last probe, which would restart the round.
    cluster.run_ms(4_500);
    cluster.silent.clear();
    cluster.reboot(1);
    let failed = cluster.stats(0).rounds_failed;
    assert!((0..500).any(|_| {
        cluster.run_ms(10);
        cluster.stats(0).rounds_failed > failed
    }));
    assert_reachable_write_reaches(&mut cluster, &[1]);
}

#[test]
fn reachable_concern_skips_a_peer_behind_a_one_way_link_until_it_works_or_restarts() {
    for (is_silent, restarts) in [(false, false), (false, true), (true, false)] {
        let mut cluster = Cluster::with_nodes(2);
        if is_silent { &mut cluster.silent } else { &mut cluster.cut }.insert((0, 1));
        for second in 0..120 {
            cluster.define_scope(second % 2, &format!("s{second}"));
            cluster.run_ms(1_000);
        }
        // The peer sends at least one message during these writes.
        for _ in 0..40 {
            cluster.run_ms(1_000);
            assert_reachable_write_reaches(&mut cluster, &[]);
        }
        cluster.silent.clear();
        cluster.cut.clear();
        if restarts {
            cluster.reboot(1);
        }
        cluster.run_ms(1);
        // The peer's writes keep both nodes synchronized, so no heartbeat is ever due.
        for second in 0..if restarts { 0 } else { 60 } {
            cluster.define_scope(1, &format!("t{second}"));
            cluster.run_ms(1_000);
        }
        assert_reachable_write_reaches(&mut cluster, &[1]);
    }
}

#[test]
fn acknowledgment_of_a_returning_peer_does_not_replace_that_of_a_reachable_one() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.kill(2);
    cluster.run_ms(65_000);
    cluster.nodes[1].disk_blocked = true;
    let call = begin_write(&mut cluster, RequiredAcks::Reachable, 1_000);
    cluster.boot(2).expect("an intact disk");
    cluster.run_ms(500);
    assert_eq!(receipt(&mut cluster, call), None);
    cluster.unblock_disk(1);
    cluster.run_ms(100);
    assert_eq!(receipt(&mut cluster, call).expect("both have acknowledged").held_by.len(), 2);
}

#[test]
fn a_lone_node_answers_at_once() {
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(10);
    let call = begin_write(&mut cluster, RequiredAcks::AtLeast(1), 5_000);
    assert!(!receipt(&mut cluster, call).expect("nobody is waited for").concern_met);
    let call = look_up_client(&mut cluster, 0, "10.0.0.1", "nobody");
    assert!(matches!(cluster.answers.remove(&call), Some((Ok(_), _))));
}

#[test]
fn lookup_finds_data_just_created_on_a_peer() {
    let mut cluster = Cluster::with_nodes(3);
    assert_eq!(cluster.nodes.len() - 1, PULL_PEERS - 1, "all peers are asked");
    cluster.run_ms(3_000);
    cluster.set_partitioned(0, 1, true);
    cluster.set_partitioned(0, 2, true);
    let id = cluster.create_client(0);
    cluster.run_ms(1_000);
    cluster.set_partitioned(0, 1, false);
    assert!(cluster.nodes[1].view.get::<Client>(&id).is_none());
    let call = look_up_client(&mut cluster, 1, "10.0.0.1", &id);
    assert!(cluster.answers.contains_key(&call), "it is answered within a round trip");
    assert!(cluster.nodes[1].view.get::<Client>(&id).is_some(), "and the answer was merged before");
}

#[test]
fn a_node_asks_for_an_entry_that_was_just_made_elsewhere() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(3_000);
    cluster.set_partitioned(0, 1, true);
    cluster.set_partitioned(0, 2, true);
    let (entry, expiry) = (UserCode::random([1; 8]).entry_id(), cluster.now(0).wall.after(Duration::from_secs(600)));
    cluster.ask(0, RevokeAll(vec![(entry, expiry)]));
    cluster.run_ms(1_000);
    cluster.set_partitioned(0, 1, false);
    assert!(!cluster.nodes[1].view.entries.contains(&entry));
    let call = begin_lookup(&mut cluster, 1, "10.0.0.1", DataKey::Entry(entry));
    assert!(cluster.answers.contains_key(&call), "it is answered within a round trip");
    assert!(cluster.nodes[1].view.entries.contains(&entry), "and the answer was merged before");
}

/// A peer that is asked for a key may not know which node records the asker holds, so the request lists them.
#[test]
fn lookup_finds_a_key_relayed_by_a_peer() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(3_000);
    cluster.set_partitioned(1, 2, true);
    cluster.ask(1, RotateSigningKey).expect("it can"); // The peer's copy of this node's record list is now stale.
    cluster.run_ms(20);
    cluster.ask(2, RotateSigningKey).expect("it can");
    cluster.run_ms(20);
    let author = cluster.nodes[2].keys.node();
    let newest =
        |cluster: &Cluster, index: usize| cluster.nodes[index].view.nodes[&author].token_keys.last().cloned();
    let kid = newest(&cluster, 2).expect("it has keys").kid;
    assert_eq!(newest(&cluster, 0).expect("it was told").kid, kid);
    assert!(!cluster.nodes[1].view.token_keys.contains_key(&kid));
    let call = begin_lookup(&mut cluster, 1, "10.0.0.1", DataKey::TokenKey(kid.to_string()));
    assert!(cluster.answers.contains_key(&call), "it is answered within a round trip");
    assert!(cluster.nodes[1].view.token_keys.contains_key(&kid), "and the answer was merged before");
}

#[test]
fn failed_lookup_is_cached() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(3_000);
    let asked = |cluster: &mut Cluster| {
        cluster.frames.clear();
        let call = look_up_client(cluster, 1, "10.0.0.1", "nobody");
        let answer = cluster.answers.remove(&call);
        assert!(matches!(answer, Some((Ok(_), _))), "no longer than a round trip: {answer:?}");
        !cluster.frames.is_empty()
    };
    assert!(asked(&mut cluster));
    assert!(!asked(&mut cluster), "it is believed for a while that nobody has it");
    cluster.run_ms(PULL_NEGATIVE_TTL.as_millis() as u64);
    assert!(asked(&mut cluster));
}

#[test]
fn lookups_are_rate_limited_per_address() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(3_000);
    let mut asked = 0;
    for n in 0..2 * PULL_BURST {
        cluster.frames.clear();
        look_up_client(&mut cluster, 1, "10.0.0.1", &format!("garbage-{n}"));
        asked += u32::from(!cluster.frames.is_empty());
    }
    assert_eq!(asked, PULL_BURST);
    cluster.frames.clear();
    look_up_client(&mut cluster, 1, "10.0.0.2", "another");
    assert!(!cluster.frames.is_empty(), "another address has a budget of its own");
}

#[test]
fn pending_lookups_are_limited_in_time_and_number() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(3_000);
    cluster.silent.extend([(0, 1), (1, 0)]);
    let first = cluster.begin_request(1, ForceLookup(DataKey::Client("c".into())), None);
    for n in 0..MAX_PULLS {
        cluster.begin_request(1, ForceLookup(DataKey::Client(format!("c{n}"))), None);
    }
    assert_eq!(cluster.answers.len(), 1, "the last one is not waited for");
    cluster.run_ms(PULL_TIMEOUT.as_millis() as u64 - 1);
    assert!(!cluster.answers.contains_key(&first));
    cluster.run_ms(1);
    assert_eq!(cluster.answers.len(), MAX_PULLS + 1);
    let is_told = |answer: &crate::common::cluster::CallResult| matches!(answer, (Err(Unavailable::Unheard), _));
    assert!(cluster.answers.values().all(is_told), "nobody hears \"no\" where a peer may know better");
}

#[test]
fn a_majority_is_more_than_half_of_all_nodes() {
    for (nodes, wanted) in [(2, 1), (3, 1), (4, 2), (5, 2)] {
        let mut cluster = Cluster::with_nodes(nodes);
        for index in 1 + wanted..nodes {
            (0..nodes).filter(|other| *other != index).for_each(|other| cluster.set_partitioned(index, other, true));
        }
        let call = begin_write(&mut cluster, RequiredAcks::Majority, 5_000);
        cluster.run_ms(100);
        let receipt = receipt(&mut cluster, call).expect("enough have acknowledged");
        assert!(receipt.concern_met, "{nodes} nodes");
        assert_eq!(receipt.held_by.len(), wanted);
        let call = begin_write(&mut cluster, RequiredAcks::All, 500);
        cluster.run_ms(501);
        assert_eq!(self::receipt(&mut cluster, call).expect("its time is over").concern_met, wanted + 1 == nodes);
    }
}

#[test]
fn lookup_succeeds_when_the_data_has_arrived_but_is_not_durable_at_the_timeout() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.nodes[1].disk_blocked = true;
    let id = cluster.create_client(0);
    let call = look_up_client(&mut cluster, 1, "10.0.0.1", &id);
    cluster.run_ms(2 * PULL_TIMEOUT.as_millis() as u64);
    assert!(!cluster.answers.contains_key(&call), "the answer waits for the disk");
    cluster.unblock_disk(1);
    assert!(matches!(cluster.answers.remove(&call), Some((Ok(_), _))));
}

#[test]
fn lookup_is_not_refused_as_busy_while_a_tombstone_is_being_dropped() {
    let mut cluster = Cluster::with_nodes(1);
    // Creating and removing a client leaves only a tombstone.
    let put = Change::put("gone", &shop_client()).expect("a valid client");
    cluster.ask(0, Write(vec![put, Change::remove::<Client>("gone")]));
    let has_tombstone = |cluster: &Cluster| cluster.nodes[0].view.cells.get(&CellId::of::<Client>("gone")).is_some();
    cluster.nodes[0].disk_blocked = true;
    cluster.run_ms(3_000);
    assert!(has_tombstone(&cluster), "the write that drops it is not durable");
    let call = look_up_client(&mut cluster, 0, "10.0.0.1", "gone");
    cluster.unblock_disk(0);
    assert!(!has_tombstone(&cluster));
    assert!(matches!(cluster.answers.remove(&call), Some((Ok(_), _))));
}
