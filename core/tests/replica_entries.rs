//! Tests of revocations: how they merge, how lost ones are recovered, and how they expire.

use std::time::Duration;

use symbolon_core::admin::EndSessions;
use symbolon_core::config::{MAX_ARRIVALS_PER_FRAME, MAX_REDEEMED, MAX_VOIDED};
use symbolon_core::crdt::{EPOCH_MS, MAX_ARRIVALS_AT_ONCE};
use symbolon_core::gossip::PeerStats;
use symbolon_core::request::{Change, RequiredAcks, WriteConcern};
use symbolon_core::state::{EntryId, EntryValue, GrantId, RevocationMark, Scope};
use symbolon_core::time::Wall;

use crate::common::cluster::{Cluster, RevokeAll, Write};

fn session_id(n: u64) -> EntryId {
    let mut id = [0; 16];
    id[..8].copy_from_slice(&n.to_be_bytes());
    EntryId::session(id)
}

fn revoke(cluster: &mut Cluster, index: usize, ids: std::ops::Range<u64>, within: Duration) {
    let expiry = cluster.now(index).wall.after(within);
    cluster.ask(index, RevokeAll(ids.map(|n| (session_id(n), expiry)).collect()));
}

fn entry_counts(cluster: &Cluster) -> Vec<usize> {
    cluster.nodes.iter().map(|node| node.view.entries.len()).collect()
}

#[test]
fn revocation_replicates_to_all_nodes() {
    let mut cluster = Cluster::with_nodes(3);
    for index in 0..3 {
        revoke(&mut cluster, index, index as u64 * 10..index as u64 * 10 + 10, Duration::from_secs(600));
    }
    cluster.run_ms(1_000);
    assert_eq!(entry_counts(&cluster), [30, 30, 30]);
}

#[test]
fn an_epoch_larger_than_a_frame_arrives_whole_after_losses() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    cluster.set_partitioned(0, 1, true);
    let many = 3 * MAX_ARRIVALS_PER_FRAME as u64;
    revoke(&mut cluster, 0, 0..many, Duration::from_secs(3_000));
    revoke(&mut cluster, 1, many..many + 5, Duration::from_secs(3_000));
    cluster.set_partitioned(0, 1, false);
    // Only replies are lost, so entries that were presumed delivered never arrived.
    cluster.silent.insert((0, 1));
    cluster.run_ms(60_000);
    cluster.silent.clear();
    cluster.run_ms(120_000);
    assert_eq!(entry_counts(&cluster), [many as usize + 5; 2]);
}

/// The first node's statistics about the second, and whether it reports their states as equal.
fn replication_report(cluster: &mut Cluster) -> (PeerStats, bool) {
    let stats = cluster.stats(0);
    let peer = stats.peers[&cluster.nodes[1].view.identity.node].clone();
    let is_in_sync = peer.state == Some(stats.state);
    (peer, is_in_sync)
}

#[test]
fn lag_counts_revocations_until_the_peer_acknowledges_them() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);

    // The second node's requests still arrive, so the revocations also leave in replies, which are lost.
    cluster.silent.insert((0, 1));
    revoke(&mut cluster, 0, 0..7, Duration::from_secs(600));
    for _ in 0..60 {
        cluster.run_ms(1_000);
        let (peer, is_in_sync) = replication_report(&mut cluster);
        assert_eq!((peer.lag_ops, peer.lag_changes(), is_in_sync), (0, 7, false));
    }

    cluster.silent.clear();
    cluster.run_ms(10_000);
    let (peer, is_in_sync) = replication_report(&mut cluster);
    assert_eq!((peer.lag_changes(), peer.failures, is_in_sync), (0, 0, true));
}

#[test]
fn lag_of_a_revocation_sent_in_a_reply_ends_within_an_interval() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);

    // Pushes are delayed by 5 ms, so the revocation leaves in the reply to the second node's push.
    cluster.define_scope(1, "earlier");
    cluster.run_ms(3);
    revoke(&mut cluster, 0, 0..1, Duration::from_secs(600));
    cluster.run_ms(20);
    assert_eq!(entry_counts(&cluster), [1, 1]);
    assert_eq!(replication_report(&mut cluster).0.lag_changes(), 1);

    cluster.run_ms(2_200);
    assert_eq!(replication_report(&mut cluster).0.lag_changes(), 0);
}

#[test]
fn revocation_in_a_lost_reply_is_not_reported_as_replicated() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    // The first node receives requests, but its own requests and replies are lost.
    cluster.silent.insert((0, 1));
    let expiry = cluster.now(0).wall.after(Duration::from_secs(600));
    let concern = WriteConcern { holders: RequiredAcks::AtLeast(1), within: Duration::from_secs(70) };
    let call = cluster.begin_request(0, RevokeAll(vec![(session_id(1), expiry)]), Some(concern));
    cluster.run_ms(69_000);
    assert!(!cluster.answers.contains_key(&call));
    cluster.run_ms(2_000);
    let (_, receipt) = cluster.answers.remove(&call).expect("its time is over");
    assert!(!receipt.concern_met && receipt.held_by.is_empty(), "{receipt:?}");
}

#[test]
fn change_does_not_overtake_a_revocation_whose_reply_was_lost() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    // Pushes are delayed by 5 ms, so the revocation first leaves in the reply to the second node's push.
    cluster.silent.insert((0, 1));
    cluster.define_scope(1, "earlier");
    cluster.run_ms(3);
    revoke(&mut cluster, 0, 0..1, Duration::from_secs(600));
    cluster.run_ms(3);
    assert!(cluster.nodes[0].view.get::<Scope>("earlier").is_some());
    assert_eq!(entry_counts(&cluster), [1, 0]);
    cluster.silent.clear();
    // With latency, the state between two messages is visible.
    cluster.bandwidth = Some(100);
    cluster.define_scope(0, "later");
    let has_arrived = (0..500).any(|_| {
        cluster.run_ms(1);
        cluster.nodes[1].view.get::<Scope>("later").is_some()
    });
    assert!(has_arrived);
    assert_eq!(entry_counts(&cluster), [1, 1]);
}

#[test]
fn revocations_expire_permanently_by_each_nodes_clock() {
    let mut cluster = Cluster::with_nodes(2);
    revoke(&mut cluster, 0, 0..5, Duration::from_secs(60));
    cluster.run_ms(1_000);
    let expiry = cluster.nodes[0].view.entries.iter().next().expect("held").0;
    assert_eq!(entry_counts(&cluster), [5, 5]);
    cluster.run_ms(2 * EPOCH_MS);
    assert_eq!(entry_counts(&cluster), [0, 0]);
    assert!(cluster.nodes.iter().all(|node| node.view.entries.is_permanently_expired(expiry)));
    // A clock that steps back across a reboot revives no expired entry.
    cluster.kill(0);
    cluster.nodes[0].skew_ms = -(2 * EPOCH_MS as i64);
    cluster.boot(0).expect("its disk is sound");
    assert!(cluster.nodes[0].view.entries.is_permanently_expired(expiry));
    assert!(cluster.nodes[0].view.has_expired(expiry, cluster.now(0).wall));
}

#[test]
fn converged_nodes_stay_idle_while_revocations_expire() {
    let mut cluster = Cluster::with_nodes(3);
    for n in 0..30 {
        revoke(&mut cluster, n % 3, n as u64 * 10..n as u64 * 10 + 10, Duration::from_secs(60 + 60 * n as u64));
    }
    cluster.run_ms(30_000);
    cluster.frames.clear();
    cluster.run_ms(5 * EPOCH_MS);
    assert_eq!(entry_counts(&cluster), [0, 0, 0]);
    let bytes: usize = cluster.frames.iter().map(|(_, _, frame)| frame.len()).sum();
    let rate = 2 * bytes / 3 / (5 * EPOCH_MS as usize / 1000);
    assert!(rate < 400, "{rate} bytes a second and node");
}

#[test]
fn all_sessions_of_a_user_end_and_the_next_one_begins() {
    let mut cluster = Cluster::with_nodes(2);

    cluster.run_ms(5_000);
    // The second node's clock runs ahead, within the budget.
    cluster.nodes[1].skew_ms = 8_000;
    let before = cluster.sign_in(1, "alice", "alice123").cookie;
    cluster.run_ms(100);
    assert!(cluster.is_session_valid(1, &before));
    cluster.ask(0, EndSessions { user: "alice".into() }).expect("a user");
    cluster.run_ms(100);
    assert!(!cluster.is_session_valid(1, &before), "a clock that runs ahead saves no session");
    for index in 0..2 {
        let after = cluster.sign_in(index, "alice", "alice123").cookie;
        assert!(
            cluster.is_session_valid(0, &after) && cluster.is_session_valid(1, &after),
            "a new one is good at once"
        );
    }
}

const SHOP: RevocationMark<'_> = RevocationMark::App("shop");

const EVA: RevocationMark<'_> = RevocationMark::User("eva");

/// Revokes one entry that a client owns.
fn revoke_one(n: u64, expiry: Wall) -> Write {
    Write(vec![Change::Invalidate { entry: session_id(n), expiry, owner: Some(SHOP.cell()) }])
}

/// Redeems codes for one user.
fn redeem_all(codes: std::ops::Range<u32>, expiry: Wall) -> Write {
    let entered = |n: u32| {
        let mut id = [0; 16];
        id[..4].copy_from_slice(&n.to_be_bytes());
        Change::InsertEntry {
            entry: GrantId(id).entry(),
            value: EntryValue::new(&[1; 8]),
            expiry,
            owner: Some(EVA.cell()),
        }
    };
    Write(codes.map(entered).collect())
}

#[test]
fn user_exceeding_the_redemption_quota_is_signed_out() {
    let mut cluster = Cluster::with_nodes(1);
    let expiry = cluster.now(0).wall.after(Duration::from_secs(3_000));
    cluster.ask(0, redeem_all(0..MAX_REDEEMED, expiry));
    let before = cluster.nodes[0].view.stamp(&[EVA]);
    assert!(before.is_empty());
    cluster.ask(0, redeem_all(MAX_REDEEMED..MAX_REDEEMED + 1, expiry));
    assert!(cluster.nodes[0].view.has_revocation_since(&[EVA], &before));
}

#[test]
fn client_exceeding_the_revocation_quota_loses_all_its_tokens() {
    let mut cluster = Cluster::with_nodes(2);
    let expiry = cluster.now(0).wall.after(Duration::from_secs(3_000));
    let many = u64::from(MAX_VOIDED);
    for n in 0..many {
        cluster.ask(0, revoke_one(n, expiry));
    }
    let before = cluster.nodes[1].view.stamp(&[SHOP]);
    assert!(before.is_empty(), "its other tokens are good");
    for n in many..2 * many {
        cluster.ask(0, revoke_one(n, expiry));
    }
    cluster.run_ms(1_000);
    assert_eq!(entry_counts(&cluster), [MAX_VOIDED as usize + 1; 2], "one entry stands for all that follow");
    for node in &cluster.nodes {
        assert!(
            node.view.has_revocation_since(&[SHOP], &before)
                && !node.view.has_revocation_since(&[SHOP], &node.view.stamp(&[SHOP]))
        );
    }
}

#[test]
fn node_with_empty_disk_receives_all_revocations_promptly() {
    let mut cluster = Cluster::with_nodes(2);
    let many = 5 * MAX_ARRIVALS_AT_ONCE as u64;
    revoke(&mut cluster, 1, 0..many, Duration::from_secs(3_000));
    cluster.run_ms(5_000);
    assert_eq!(entry_counts(&cluster), [many as usize; 2]);
    cluster.kill(0);
    cluster.lose_disk(0);
    cluster.run_ms(1);
    cluster.nodes[0].disk_blocked = true;
    cluster.boot(0).expect("it knows its peer");
    cluster.run_ms(1); // A node treats frames sent in the millisecond of its boot as stale.
    cluster.unblock_disk(0);
    cluster.run_ms(100);
    assert_eq!(entry_counts(&cluster), [many as usize; 2], "it asked, and went on until it had them");
}
