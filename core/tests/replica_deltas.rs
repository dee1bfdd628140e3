//! Tests of deltas: removed values stay removed, long deltas arrive in parts, and lost changes are recovered.

use std::time::Duration;

use symbolon_core::admin::{DeleteClient, EditClient, RemoveItem};
use symbolon_core::config::{MAX_PART_BYTES, MAX_PART_CELLS};
use symbolon_core::replica::{Event, Fact};
use symbolon_core::state::{
    CellId, Client, Collection, CollectionInfo, CollectionValue, EntryId, Scope, Value, status,
};

use crate::common::cluster::{Cluster, FaultProfile, RevokeAll, scope};

fn define_scopes(cluster: &mut Cluster, index: usize, names: std::ops::Range<usize>) {
    for n in names {
        cluster.begin_request(index, scope(&format!("scope-{n:06}")), None);
    }
}

fn removal(name: &str) -> RemoveItem {
    RemoveItem { kind: CollectionInfo::lookup(Scope::COLLECTION).expect("scopes are in the table"), id: name.into() }
}

fn remove_scope(cluster: &mut Cluster, index: usize, name: &str) {
    cluster.ask(index, removal(name)).expect("it is there");
}

fn isolate(cluster: &mut Cluster, index: usize, apart: bool) {
    for other in (0..cluster.nodes.len()).filter(|other| *other != index) {
        cluster.set_partitioned(index, other, apart);
    }
}

fn tombstones(cluster: &Cluster, index: usize) -> usize {
    cluster.nodes[index].view.cells.len() - cluster.nodes[index].view.cells.live_len()
}

#[test]
fn tombstones_are_dropped_once_all_peers_acknowledge_them() {
    let mut cluster = Cluster::with_nodes(3);
    for n in 0..20 {
        cluster.define_scope(0, &format!("s{n}"));
    }
    cluster.run_ms(50);
    for n in 0..20 {
        remove_scope(&mut cluster, n % 3, &format!("s{n}"));
    }
    cluster.run_ms(70_000);
    for index in 0..3 {
        assert_eq!(tombstones(&cluster, index), 0, "{index}");
    }
    cluster.assert_converged();
}

#[test]
fn denials_and_removals_survive_a_returning_peer() {
    for horizon_passes in [false, true] {
        let mut cluster = Cluster::with_nodes(3);
        let id = cluster.create_client(0);
        cluster.define_scope(0, "read");
        cluster.run_ms(1_000);
        isolate(&mut cluster, 2, true);
        // The partitioned node edits a client that the others delete.
        let profile = serde_json::json!({ "client_name": "renamed" });
        cluster.ask(2, EditClient { id: id.clone(), profile }).expect("it is there");
        cluster.define_scope(2, "written-while-away");
        cluster.ask(0, DeleteClient { id: id.clone() }).expect("it is there");
        remove_scope(&mut cluster, 1, "read");
        if horizon_passes {
            let mut config = (*cluster.nodes[0].config).clone();
            config.gossip.remove_horizon = Duration::from_secs(60);
            for index in 0..2 {
                cluster.reconfigure(index, config.clone());
            }
            // A delta that was computed before the purge still has the tombstones, until it is abandoned.
            cluster.run_ms(300_000);
            assert_eq!(tombstones(&cluster, 0), 0, "dropped by the horizon");
            assert!(!cluster.nodes[0].view.cells.floor().is_empty());
        } else {
            cluster.run_ms(120_000);
            assert!(tombstones(&cluster, 0) > 0, "kept for the one that is away");
        }
        isolate(&mut cluster, 2, false);
        cluster.nodes[2].facts.clear();
        cluster.run_ms(120_000);
        let full = cluster.nodes[2].facts.iter().any(|fact| matches!(fact, Fact::Merged { full: true, .. }));
        assert_eq!(full, horizon_passes);
        for node in &cluster.nodes {
            assert!(
                node.view.get::<Client>(&id).is_none() && node.view.is_denied(status::CLIENTS, &id),
                "deny wins everywhere"
            );
            assert!(node.view.get::<Scope>("read").is_none(), "what was removed stays removed");
            assert!(node.view.get::<Scope>("written-while-away").is_some());
            assert!(node.view.readiness.is_ready());
        }
        cluster.assert_converged();
    }
}

#[test]
fn joining_node_catches_up_in_parts_during_writes() {
    const SCOPES: usize = 9_000;
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(10);
    define_scopes(&mut cluster, 0, 0..SCOPES);
    const { assert!(SCOPES > 2 * MAX_PART_CELLS, "more than two parts") };
    cluster.add("n2");
    cluster.frames.clear();
    cluster.pin_all();
    for n in 0..20 {
        cluster.define_scope(0, &format!("more-{n}"));
        cluster.define_scope(1, &format!("joined-{n}"));
        cluster.run_ms(20);
    }
    cluster.run_ms(20_000);
    cluster.assert_converged();
    assert!(cluster.nodes[1].view.all::<Scope>("").count() >= SCOPES + 40);
    let greatest = cluster.frames.iter().map(|(_, _, frame)| frame.len()).max().unwrap_or(0);
    assert!(greatest < 2 * MAX_PART_BYTES, "{greatest} bytes");
    let sent: usize = cluster.frames.iter().map(|(_, _, frame)| frame.len()).sum();
    let content = SCOPES * 110;
    assert!(sent < 3 * content, "{sent} bytes for about {content} of content");
}

/// Two nodes with this many scopes, and a third that starts to catch up. Both ends of each link open rounds.
fn start_catching_up(scopes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    cluster.kill(2);
    define_scopes(&mut cluster, 0, 0..scopes);
    cluster.run_ms(1_000);
    for index in 0..2 {
        cluster.edit_config(index, |config| config.gossip.part_cells = 50);
    }
    cluster.faults = Some(FaultProfile::new(1, 0, 0, 100));
    cluster.boot(2).expect("its disk is intact");
    cluster
}

fn count_cells_sent_to_third_node(cluster: &mut Cluster) -> [u64; 2] {
    let third = cluster.replica_id(2).node;
    [0, 1].map(|index| cluster.stats(index).peers[&third].cells_out)
}

#[test]
fn large_delta_is_sent_once_although_two_peers_offer_it() {
    let mut cluster = start_catching_up(2_000);
    let before: u64 = count_cells_sent_to_third_node(&mut cluster).iter().sum();
    for n in 0..20 {
        cluster.define_scope(n % 2, &format!("more-{n}"));
        cluster.run_ms(300);
    }
    cluster.run_ms(10_000);
    cluster.assert_converged();
    let sent = count_cells_sent_to_third_node(&mut cluster).iter().sum::<u64>() - before;
    assert!(sent < 3_000, "{sent} cells");
}

#[test]
fn large_deltas_in_both_directions_do_not_wait_for_the_interval() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.set_partitioned(0, 1, true);
    for index in 0..2 {
        let mut config = (*cluster.nodes[index].config).clone();
        config.gossip.part_cells = 10;
        cluster.reconfigure(index, config);
        define_scopes(&mut cluster, index, index * 500..(index + 1) * 500);
    }
    cluster.set_partitioned(0, 1, false);
    // A delta is pulled only once its receiver opens a round, so the transfer must outlast both nodes' intervals.
    let mut faults = FaultProfile::new(1, 0, 0, 20);
    faults.least_ms = 50;
    cluster.faults = Some(faults);
    cluster.run_ms(3_000);
    assert!(!cluster.converged(), "the transfer is too short for both nodes to pull");
    cluster.run_ms(12_000);
    cluster.assert_converged();
}

#[test]
fn paused_delta_resumes_when_the_other_peer_stops() {
    for stopped in 0..2 {
        let mut cluster = start_catching_up(2_000);
        cluster.run_ms(2_000);
        assert!(cluster.nodes[2].view.get::<Scope>("scope-001999").is_none());
        cluster.kill(stopped);
        cluster.run_ms(15_000);
        assert!(cluster.nodes[2].view.get::<Scope>("scope-001999").is_some(), "{stopped}");
    }
}

#[test]
fn interrupted_transfer_resumes_at_the_failed_part() {
    const SCOPES: usize = 13_000;
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(10);
    define_scopes(&mut cluster, 0, 0..SCOPES);
    cluster.add("n2");
    cluster.frames.clear();
    cluster.pin_all();
    // Every third frame to the joining node is silently dropped, so each part fails sooner or later.
    cluster.faults = Some(FaultProfile::new(3, 330, 0, 5));
    for n in 0..30 {
        cluster.define_scope(0, &format!("more-{n}"));
        cluster.run_ms(5_000);
    }
    cluster.faults = None;
    cluster.run_ms(40_000);
    cluster.assert_converged();
    let large = cluster.frames.iter().filter(|(_, _, frame)| frame.len() > 50_000).count();
    assert!(large < 40, "{large} large frames: the parts that had arrived were not sent again and again");
}

#[test]
fn delta_is_abandoned_and_rebuilt_when_its_receiver_disappears() {
    let mut cluster = Cluster::unpinned(1);
    cluster.run_ms(10);
    define_scopes(&mut cluster, 0, 0..9_000);
    cluster.add("n2");
    cluster.pin_all();
    cluster.run_ms(2);
    cluster.set_partitioned(0, 1, true);
    cluster.run_ms(300_000);
    define_scopes(&mut cluster, 0, 9_000..9_010);
    cluster.heal(0, 1, 60_000);
}

#[test]
fn a_lost_push_and_a_lost_reply_are_found_within_a_heartbeat() {
    for link in [(0, 1), (1, 0)] {
        let mut cluster = Cluster::with_nodes(2);
        cluster.run_ms(10_000);
        cluster.silent.insert(link);
        let expiry = cluster.now(0).wall.after(Duration::from_secs(600));
        cluster.define_scope(0, "pushed");
        cluster.ask(0, RevokeAll(vec![(EntryId::session([1; 16]), expiry)]));
        cluster.run_ms(50);
        cluster.silent.clear();
        cluster.run_ms(cluster.nodes[0].config.gossip.heartbeat.as_millis() as u64);
        assert!(cluster.nodes[1].view.get::<Scope>("pushed").is_some(), "{link:?}");
        assert_eq!(cluster.nodes[1].view.entries.len(), 1, "{link:?}");
        cluster.assert_converged();
    }
}

#[test]
fn cluster_converges_and_idles_despite_network_faults() {
    for seed in 0..12 {
        let mut cluster = Cluster::with_nodes(3);
        cluster.faults = Some(FaultProfile::new(seed, 150, 100, 40));
        for n in 0..25 {
            let last = &cluster.nodes[2];
            let up = if last.replica.is_some() && last.view.readiness.is_ready() { 3 } else { 2 };
            let index = (n + usize::from(seed)) % up;
            cluster.define_scope(index, &format!("s{}", n % 7));
            if n % 4 == 0 {
                let other = (index + 1) % up;
                let call = cluster.begin_request(other, removal(&format!("s{}", n % 5)), None);
                cluster.answers.remove(&call);
            }
            if n == 12 {
                cluster.kill(2);
            }
            if n == 18 {
                cluster.boot(2).expect("its disk is sound");
            }
            cluster.run_ms(300);
        }
        cluster.faults = None;
        cluster.run_ms(90_000);
        cluster.assert_converged();
        cluster.frames.clear();
        cluster.run_ms(10_000);
        let spoken = cluster.frames.len();
        assert!(spoken <= 12, "seed {seed}: {spoken} frames in ten quiet seconds");
        let stats =
            cluster.nodes.iter().any(|node| node.facts.iter().any(|fact| matches!(fact, Fact::Diverged { .. })));
        assert!(!stats, "seed {seed}: a false alarm");
    }
}

#[test]
fn the_same_script_gives_the_same_frames() {
    let play = || {
        let mut cluster = Cluster::with_nodes(3);
        cluster.faults = Some(FaultProfile::new(9, 100, 50, 20));
        for n in 0..10 {
            cluster.create_client(n % 3);
            cluster.run_ms(500);
        }
        cluster.frames
    };
    assert!(play() == play());
}

#[test]
fn unknown_data_is_stored_and_relayed_unchanged() {
    use symbolon_core::crdt::{Cell, Dot, Hlc, Op};
    use symbolon_core::wire::message;
    let mut cluster = Cluster::with_nodes(3);
    cluster.run_ms(3_000);
    cluster.set_partitioned(0, 2, true);
    // The first node runs a later version: it sends an unknown collection, and a client with an unknown field.
    let client = b"\xa3\x00\x64shop\x01\x64none\x18\x63\x82\x01\x02";
    let seq = cluster.nodes[0].view.cells.vector().get(cluster.replica_id(0));
    let raws = [(Collection(200), &b"whatever"[..]), (Client::COLLECTION, &client[..])];
    let hlc = Hlc::at(cluster.now(0).wall);
    let cells = raws.iter().zip(1..).map(|((collection, raw), n)| {
        let dot = Dot { replica: cluster.replica_id(0), seq: seq + n };
        let op = Op { dot, hlc, value: Some(Value::from_bytes(raw)) };
        (CellId::new(*collection, "new"), Cell::from_ops(vec![op]).expect("one op"))
    });
    let cells = cells.collect();
    let mut message = cluster.message(0, 1);
    message.changes.push((cluster.replica_id(0), seq + 2));
    let marks = vec![cluster.mark(0, seq + 2)];
    message.part = Some(message::DeltaPart { cells, ..crate::common::forger::part(0, true, marks) });
    cluster.kill(0);
    cluster.send_as(0, 1, message).expect("a later version may say more");
    cluster.run_ms(40_000);
    cluster.reboot(2);
    cluster.run_ms(1_000);
    for (collection, raw) in raws {
        let view = &cluster.nodes[2].view;
        let (_, cell) =
            view.cells.iter().find(|(key, _)| key.collection == collection && &*key.id == "new").expect("here");
        assert_eq!(cell.siblings().next().expect("live").value.raw(), raw);
    }
    assert_eq!(cluster.nodes[2].view.get::<Client>("new").map(|client| client.name.as_str()), Some("shop"));
    cluster.handle(1, Event::Tick);
}
