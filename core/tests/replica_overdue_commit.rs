//! A commit that makes no progress makes the node unready, and stops validation once a peer has newer data.

use std::time::Duration;

use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Event};
use symbolon_core::request::Unavailable;
use symbolon_core::state::{Activity, EntryId, Scope};

use crate::common::cluster::{Cluster, RevokeAll, Write, scope};

fn idle_pair() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(10_000);
    cluster
}

fn block_commit(cluster: &mut Cluster, node: usize) -> CallId {
    cluster.nodes[node].disk_blocked = true;
    cluster.begin_request(node, scope("blocked"), None)
}

fn validates(cluster: &Cluster, node: usize) -> bool {
    cluster.nodes[node].view.may(Activity::Validate)
}

fn revoke_token(cluster: &mut Cluster, node: usize) -> EntryId {
    let token = EntryId::token([7; 16]);
    let expiry = cluster.now(node).wall.after(Duration::from_secs(3600));
    cluster.ask(node, RevokeAll(vec![(token, expiry)]));
    token
}

#[test]
fn overdue_commit_fails_its_request_and_later_completes_in_the_same_incarnation() {
    let mut cluster = idle_pair();
    let replica = cluster.replica_id(0);
    let call = block_commit(&mut cluster, 0);
    cluster.run_ms(9_900);
    assert!(cluster.unready_reasons(0).is_empty() && !cluster.answers.contains_key(&call));

    cluster.run_ms(200);
    assert_eq!(cluster.unready_reasons(0), ["store_stalled"]);
    assert!(matches!(cluster.answers.remove(&call), Some((Err(Unavailable::Down(_)), _))));
    assert!(cluster.try_ask(0, scope("refused")).is_err());
    assert_eq!(cluster.try_ask(0, Write(Vec::new())), Ok(()), "a read does not wait for the disk");
    let message = cluster.message(1, 0);
    assert_eq!(cluster.send_as(1, 0, message), Err(Reject::Unavailable));

    cluster.unblock_disk(0);
    cluster.run_ms(5_000);
    assert!(cluster.unready_reasons(0).is_empty() && !cluster.answers.contains_key(&call));
    assert_eq!(cluster.replica_id(0), replica);
    assert!(cluster.nodes[1].view.get::<Scope>("blocked").is_some());
    assert!(cluster.nodes[1].view.get::<Scope>("refused").is_none());
}

#[test]
fn stall_of_shared_storage_does_not_stop_validation() {
    let mut cluster = idle_pair();
    block_commit(&mut cluster, 0);
    block_commit(&mut cluster, 1);
    cluster.run_ms(120_000);

    for node in 0..2 {
        assert_eq!(cluster.unready_reasons(node), ["store_stalled"]);
        assert!(validates(&cluster, node));
    }
}

#[test]
fn revocation_late_in_a_stall_stops_validation_and_arrives_afterwards() {
    let mut cluster = idle_pair();
    block_commit(&mut cluster, 0);
    cluster.run_ms(120_000);
    assert!(validates(&cluster, 0));

    let token = revoke_token(&mut cluster, 1);
    cluster.run_ms(4_000);
    assert!(!validates(&cluster, 0));
    assert!(cluster.stats(1).peers.values().all(|peer| peer.lag_entries > 0), "nothing was acknowledged");

    cluster.unblock_disk(0);
    assert!(!validates(&cluster, 0) || cluster.nodes[0].view.entries.contains(&token));
    cluster.run_ms(1_000);
    assert!(validates(&cluster, 0) && cluster.nodes[0].view.entries.contains(&token));
}

#[test]
fn revocation_in_the_overdue_commit_stops_validation_although_its_sender_is_gone() {
    let mut cluster = idle_pair();
    cluster.nodes[0].disk_blocked = true;
    revoke_token(&mut cluster, 1);
    cluster.run_ms(500);
    cluster.kill(1);

    cluster.run_ms(10_000);
    assert_eq!(cluster.unready_reasons(0), ["store_stalled", "store_behind"]);
}

#[test]
fn large_transaction_is_overdue_only_once_its_progress_stops() {
    let mut cluster = idle_pair();
    block_commit(&mut cluster, 0);
    for _ in 0..4 {
        cluster.run_ms(9_000);
        cluster.handle(0, Event::WriteProgressed);
    }
    assert!(cluster.unready_reasons(0).is_empty());

    cluster.run_ms(10_100);
    assert_eq!(cluster.unready_reasons(0), ["store_stalled"]);
}

#[test]
fn time_during_which_the_process_is_frozen_does_not_make_a_commit_overdue() {
    let mut cluster = idle_pair();
    block_commit(&mut cluster, 0);

    let frozen = cluster.nodes[0].replica.take();
    cluster.run_ms(30_000);
    cluster.nodes[0].replica = frozen;
    cluster.handle(0, Event::Tick);
    assert!(cluster.unready_reasons(0).is_empty());
}

#[test]
fn node_that_restarts_beside_its_only_stalled_peer_becomes_ready() {
    // After a long stop, the node also waits two heartbeats for a peer to confirm its signing keys.
    for (stop_ms, wait_ms) in [(0, 8_000), (21 * 60_000, 65_000)] {
        let mut cluster = idle_pair();
        cluster.kill(1);
        cluster.run_ms(stop_ms);
        block_commit(&mut cluster, 0);
        cluster.run_ms(11_000);

        cluster.reboot(1);
        cluster.run_ms(wait_ms);
        assert_eq!(cluster.unready_reasons(1), [""; 0], "after a stop of {stop_ms} ms");
    }
}
