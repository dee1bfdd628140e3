//! Tests after a disk was restored or lost: keys that a later incarnation retired stay retired, and no node forgets
//! what an earlier incarnation signed.

use symbolon_core::admin::{PinPeer, RotateSigningKey};
use symbolon_core::config::{MAX_FORMER_INCARNATIONS, RECORD_LEASE, RECORD_RENEWAL};
use symbolon_core::state::KeyStage;

use crate::common::cluster::{Cluster, Disk};

const DAY_MS: u64 = 24 * 3_600_000;

fn signing_kid(cluster: &Cluster, index: usize) -> String {
    cluster.nodes[index].view.signer.as_ref().map(|signer| signer.kid.to_string()).expect("it signs")
}

/// A node rotates its key, and time passes. Returns its first key, and its disk from before the rotation.
fn cluster_after_rotation(span_ms: u64) -> (Cluster, String, Disk) {
    let mut cluster = Cluster::with_nodes(3);
    let first = signing_kid(&cluster, 0);
    let backup = cluster.nodes[0].disk.clone();
    cluster.ask(0, RotateSigningKey).expect("it can");
    cluster.run_ms(120_000);
    assert_ne!(signing_kid(&cluster, 0), first);
    // The clocks jump without waking any node, since a day of idle gossip would test nothing.
    cluster.elapsed_ms += span_ms;
    cluster.run_ms(10_000);
    (cluster, first, backup)
}

/// Rotates a node's key, then restores its old disk. Returns the first key and the second.
fn rotate_then_restore(span_ms: u64) -> (Cluster, String, String) {
    let (mut cluster, first, backup) = cluster_after_rotation(span_ms);
    let second = signing_kid(&cluster, 0);
    cluster.kill(0);
    cluster.nodes[0].disk = backup;
    cluster.boot(0).expect("a backup boots");
    cluster.run_ms(20_000);
    (cluster, first, second)
}

#[test]
fn a_restored_disk_revives_no_forgotten_key() {
    let (cluster, first, second) = rotate_then_restore(DAY_MS + 3_600_000);
    let third = signing_kid(&cluster, 0);
    assert!(third != first && third != second, "the one is over, the private half of the other is lost");
    for node in &cluster.nodes {
        assert!(!node.view.token_keys.contains_key(first.as_str()), "what was forgotten stays forgotten");
        let stage = node.view.token_keys.get(second.as_str()).expect("its tokens are about").published.stage;
        assert!(matches!(stage, KeyStage::Retiring(_)), "{stage:?}");
        assert!(node.view.token_keys.contains_key(third.as_str()));
    }
}

#[test]
fn a_restored_disk_revives_no_retiring_key() {
    let (cluster, first, _) = rotate_then_restore(60_000);
    assert_ne!(signing_kid(&cluster, 0), first);
    for node in &cluster.nodes {
        let stage = node.view.token_keys.get(first.as_str()).expect("its tokens are about").published.stage;
        assert!(matches!(stage, KeyStage::Retiring(_)), "{stage:?}");
    }
}

#[test]
fn a_lost_disk_and_a_crash_forget_no_key() {
    let mut cluster = Cluster::with_nodes(3);
    let first = signing_kid(&cluster, 0);
    cluster.kill(0);
    cluster.nodes[0].disk.clear();
    // The node boots empty, signs a record, and crashes before any peer can send it its former record.
    cluster.silent.extend([(1, 0), (2, 0)]);
    cluster.boot(0).expect("an empty disk boots");
    for other in [1, 2] {
        cluster.pin(0, other);
    }
    cluster.run_ms(2_000);
    cluster.kill(0);
    cluster.silent.clear();
    cluster.boot(0).expect("its disk boots");
    cluster.run_ms(60_000);
    for node in &cluster.nodes {
        let stage = node.view.token_keys.get(first.as_str()).expect("its tokens are about").published.stage;
        assert!(matches!(stage, KeyStage::Retiring(_)), "{stage:?}");
    }
    let own = cluster.nodes[0].view.nodes.get(&cluster.nodes[0].keys.node()).expect("it has a record");
    assert!(own.token_keys.iter().any(|key| *key.kid == *first), "it answers for it itself");
}

/// The first node loses its disk and reboots. Its peers receive its frames, but it receives none of theirs.
fn reboot_empty_without_inbound(cluster: &mut Cluster) {
    cluster.silent.extend((1..cluster.nodes.len()).map(|other| (other, 0)));
    cluster.kill(0);
    cluster.nodes[0].disk.clear();
    cluster.boot(0).expect("an empty disk boots");
    for other in 1..cluster.nodes.len() {
        cluster.pin(0, other);
    }
    cluster.run_ms(6_000);
}

fn is_retiring(cluster: &Cluster, index: usize, kid: &str) -> bool {
    let key = cluster.nodes[index].view.token_keys.get(kid);
    key.is_some_and(|key| matches!(key.published.stage, KeyStage::Retiring(_)))
}

#[test]
fn former_incarnations_key_survives_peer_disk_loss_and_reaches_new_nodes() {
    let mut cluster = Cluster::with_nodes(3);
    let first = signing_kid(&cluster, 0);
    reboot_empty_without_inbound(&mut cluster);
    assert!(is_retiring(&cluster, 1, &first) && is_retiring(&cluster, 2, &first), "its peers count it themselves");
    // One peer restarts, the other loses its disk, a fourth joins.
    cluster.reboot(1);
    cluster.run_ms(10);
    assert!(is_retiring(&cluster, 1, &first), "it lay on disk");
    cluster.kill(2);
    cluster.nodes[2].disk.clear();
    cluster.boot(2).expect("an empty disk boots");
    cluster.add("n4");
    cluster.silent.insert((3, 0));
    cluster.pin_all();
    cluster.run_ms(20_000);
    assert!((1..4).all(|index| is_retiring(&cluster, index, &first)), "they heard of it from the second");
    // The owner finally learns of its first key, and lists it in its own record.
    cluster.silent.clear();
    cluster.run_ms(60_000);
    assert!((0..4).all(|index| is_retiring(&cluster, index, &first)));
    let own = cluster.nodes[0].view.nodes.get(&cluster.nodes[0].keys.node()).expect("it has a record");
    assert!(own.token_key(&first).is_some(), "it answers for it itself");
    assert!(cluster.nodes.iter().all(|node| node.view.former.is_empty()), "nobody else has to any more");
    for _ in 0..32 {
        cluster.elapsed_ms += 3_600_000; // All sleep together: no clock moves against another.
        cluster.run_ms(10_000);
    }
    assert!(cluster.nodes.iter().all(|node| !node.view.token_keys.contains_key(first.as_str())), "gone at last");
}

#[test]
fn keys_of_several_former_incarnations_are_kept() {
    let mut cluster = Cluster::with_nodes(3);
    let first = signing_kid(&cluster, 0);
    // Two peers learn of the second incarnation, which cannot learn of the first. So it signs with a key they have.
    cluster.silent.extend([(1, 0)]);
    cluster.kill(0);
    cluster.nodes[0].disk.clear();
    cluster.boot(0).expect("an empty disk boots");
    let upcoming = cluster.nodes[0].view.nodes.values().next().expect("its own").token_keys[0].kid.to_string();
    for other in 1..3 {
        cluster.pin(0, other);
    }
    cluster.silent.extend([(2, 0)]);
    cluster.run_ms(6_000);
    reboot_empty_without_inbound(&mut cluster);
    for index in 1..3 {
        assert!(is_retiring(&cluster, index, &first), "the first at {index}");
        assert!(is_retiring(&cluster, index, &upcoming), "the second at {index}, which may have become active since");
    }
    cluster.silent.clear();
    cluster.run_ms(60_000);
    assert!((0..3).all(|index| is_retiring(&cluster, index, &first) && is_retiring(&cluster, index, &upcoming)));
    assert!(cluster.nodes.iter().all(|node| node.view.former.is_empty()));
}

#[test]
fn retained_former_incarnations_are_limited() {
    let mut cluster = Cluster::with_nodes(2);
    for _ in 0..MAX_FORMER_INCARNATIONS + 4 {
        reboot_empty_without_inbound(&mut cluster);
    }
    let kept = cluster.nodes[1].view.former.len();
    assert!(kept == MAX_FORMER_INCARNATIONS, "{kept}");
    cluster.silent.clear();
    cluster.run_ms(60_000);
    let former = |index: usize| cluster.nodes[index].view.former.keys().copied().collect::<Vec<_>>();
    assert_eq!(former(0), former(1), "what the owner has no room for, both keep");
    let known = |index: usize| cluster.nodes[index].view.token_keys.keys().cloned().collect::<Vec<_>>();
    assert_eq!(known(0), known(1));
    assert!(cluster.nodes[0].view.readiness.is_ready());
}

#[test]
fn recovered_key_waits_for_peer_confirmation() {
    let mut cluster = Cluster::with_nodes(3);
    let first = signing_kid(&cluster, 0);
    let all = [(1, 0), (2, 0), (0, 1), (0, 2)];
    cluster.silent.extend(all);
    cluster.kill(0);
    cluster.elapsed_ms += DAY_MS;
    cluster.boot(0).expect("its disk boots");
    cluster.run_ms(30_000);
    assert!(cluster.nodes[0].view.signer.is_none(), "nobody has agreed with it yet");
    cluster.silent.clear();
    cluster.run_ms(35_000);
    assert_eq!(signing_kid(&cluster, 0), first);
    // If no peer answers for two heartbeats, the node goes on alone.
    cluster.silent.extend(all);
    cluster.reboot(0);
    cluster.run_ms(70_000);
    assert_eq!(signing_kid(&cluster, 0), first);
}

#[test]
fn a_key_that_a_restored_node_signed_with_alone_is_honoured() {
    let (mut cluster, first, backup) = cluster_after_rotation(DAY_MS + 3_600_000);
    assert!(!cluster.nodes[1].view.token_keys.contains_key(first.as_str()), "it was forgotten");
    cluster.kill(0);
    cluster.nodes[0].disk = backup;
    cluster.silent.extend([(1, 0), (2, 0), (0, 1), (0, 2)]);
    cluster.boot(0).expect("a backup boots");
    cluster.run_ms(70_000);
    assert_eq!(signing_kid(&cluster, 0), first, "it hears nobody who knows better");
    cluster.silent.clear();
    cluster.run_ms(60_000);
    assert_ne!(signing_kid(&cluster, 0), first);
    assert!((0..3).all(|index| is_retiring(&cluster, index, &first)), "what it signed meanwhile is good everywhere");
}

#[test]
fn first_key_waits_for_a_peers_acknowledgement() {
    let mut cluster = Cluster::unpinned(2);
    cluster.kill(0);
    cluster.nodes[0].disk.clear();
    cluster.kill(1);
    cluster.nodes[0].disk_blocked = true;
    cluster.boot(0).expect("an empty disk boots");
    let seed = cluster.peer_info(1);
    cluster.begin_request(0, PinPeer(seed), None);
    cluster.unblock_disk(0);
    cluster.run_ms(30_000);
    assert!(cluster.nodes[0].view.signer.is_none(), "it would be lost with this disk");
    cluster.run_ms(40_000);
    assert!(cluster.nodes[0].view.signer.is_some(), "whoever hears nobody for so long is alone");
}

#[test]
fn a_record_is_renewed_long_before_its_lease_is_over() {
    let mut cluster = Cluster::with_nodes(2);
    let signed = |cluster: &Cluster| {
        let node = &cluster.nodes[0];
        node.view.nodes.get(&node.keys.node()).expect("it has a record").signed
    };
    cluster.run_ms(3_000); // Until the node's record lists all keys that it fetched.
    let first = signed(&cluster);
    let renewal_ms = RECORD_RENEWAL.as_millis() as u64;
    assert!(RECORD_RENEWAL * 3 <= RECORD_LEASE, "a renewal may fail twice");
    cluster.elapsed_ms += renewal_ms / 2;
    cluster.run_ms(10_000);
    assert_eq!(signed(&cluster), first, "it is fresh enough");
    cluster.elapsed_ms += renewal_ms / 2;
    cluster.run_ms(10_000);
    assert!(signed(&cluster) >= first.after(RECORD_RENEWAL), "it was signed anew");
    cluster.assert_converged();
}

/// Whether this key signs at its node, or may still sign later.
fn is_unretired(cluster: &Cluster, index: usize, kid: &str) -> bool {
    let node = &cluster.nodes[index];
    let own = node.view.nodes.get(&node.keys.node()).expect("it has a record");
    own.token_key(kid).is_some_and(|key| !matches!(key.stage, KeyStage::Retiring(_)))
}

/// A key is created after a first backup, and is upcoming in a second. The first backup is restored: that incarnation
/// learns of the key only from its peers, and retires it. The second backup is then put in place, ready to boot.
fn retired_between_two_backups() -> (Cluster, String) {
    let mut cluster = Cluster::with_nodes(3);
    let early = cluster.nodes[0].disk.clone();
    let first = signing_kid(&cluster, 0);
    cluster.ask(0, RotateSigningKey).expect("it can");
    cluster.run_ms(2_000);
    let late = cluster.nodes[0].disk.clone();
    let own = cluster.nodes[0].view.nodes.get(&cluster.nodes[0].keys.node()).expect("it has a record");
    let second = own.token_keys.iter().find(|key| *key.kid != *first).expect("it was minted").kid.to_string();
    cluster.kill(0);
    cluster.nodes[0].disk = early;
    cluster.boot(0).expect("a backup boots");
    cluster.run_ms(20_000);
    assert!((0..3).all(|index| is_retiring(&cluster, index, &second)), "its private half is lost");
    cluster.kill(0);
    cluster.nodes[0].disk = late;
    (cluster, second)
}

#[test]
fn later_backup_revives_no_key_retired_by_an_intermediate_incarnation() {
    let (mut cluster, second) = retired_between_two_backups();
    cluster.boot(0).expect("a backup boots");
    cluster.run_ms(120_000);
    assert!(!is_unretired(&cluster, 0, &second) && signing_kid(&cluster, 0) != second);
    assert!((0..3).all(|index| is_retiring(&cluster, index, &second)), "what it signed is good");
    assert!(cluster.nodes.iter().all(|node| node.view.former.is_empty()), "nothing is left to tell");
}

#[test]
fn crash_before_learning_of_an_intermediate_incarnation_revives_no_key() {
    let (mut cluster, second) = retired_between_two_backups();
    let deaf = [(1, 0), (2, 0)];
    cluster.silent.extend(deaf);
    cluster.boot(0).expect("a backup boots");
    cluster.run_ms(6_000);
    assert!((1..3).all(|index| !is_retiring(&cluster, index, &second)), "its peers took its record");
    cluster.kill(0);
    cluster.silent.clear();
    cluster.boot(0).expect("its disk boots");
    cluster.run_ms(120_000);
    assert!(!is_unretired(&cluster, 0, &second) && signing_kid(&cluster, 0) != second);
    assert!(cluster.nodes.iter().all(|node| node.view.former.is_empty()), "nothing is left to tell");
}

#[test]
fn node_offline_for_days_revives_no_forgotten_key() {
    let (mut cluster, first, backup) = cluster_after_rotation(DAY_MS + 3_600_000);
    let second = signing_kid(&cluster, 0);
    cluster.kill(0);
    // All tokens of both keys expire while the node is down.
    cluster.elapsed_ms += 3 * DAY_MS;
    cluster.nodes[0].disk = backup;
    cluster.boot(0).expect("a backup boots");
    cluster.run_ms(120_000);
    assert!(!is_unretired(&cluster, 0, &first), "it was forgotten");
    let third = signing_kid(&cluster, 0);
    assert!(third != first && third != second);
    assert!(cluster.nodes.iter().all(|node| node.view.former.is_empty()), "nothing is left to tell");
    assert!(cluster.nodes.iter().all(|node| !node.view.token_keys.contains_key(first.as_str())));
}

#[test]
fn key_newer_than_a_former_incarnation_stays_usable() {
    let mut cluster = Cluster::with_nodes(3);
    let before = signing_kid(&cluster, 0);
    reboot_empty_without_inbound(&mut cluster);
    let own = cluster.nodes[0].view.nodes.get(&cluster.nodes[0].keys.node()).expect("it has a record");
    let minted = own.token_keys[0].kid.to_string();
    // The node loads the key from its disk, and only then learns of the incarnation that never had the key.
    cluster.reboot(0);
    cluster.silent.clear();
    cluster.run_ms(120_000);
    assert!((0..3).all(|index| is_retiring(&cluster, index, &before)));
    assert_eq!(signing_kid(&cluster, 0), minted);
}
