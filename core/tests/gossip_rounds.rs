//! Tests of the gossip state for one peer, and how it decides the next round. The tests make up the peer's messages.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::config::MAX_RECORDS_PER_FRAME;
use symbolon_core::crdt::{Digest, Incarnation, NodeId};
use symbolon_core::gossip::{Gossip, IncomingMessage, LocalState, PUSH_PEERS, Peer, SentSummary};
use symbolon_core::state::{EntryKind, EntryValue, NodeRecord, Scope, View};
use symbolon_core::time::Tick;
use symbolon_core::wire::message::{Message, WireEntry};

use crate::common::cluster::Cluster;

const PEER: NodeId = NodeId([7; 16]);
const INCARNATION: Incarnation = Incarnation(1);

fn fixed_record_digest(_: &View) -> Digest {
    Digest([1; 16])
}

/// A node that has some state of its own, its gossip, and a peer of which nothing is known.
fn node_with_peer() -> (Cluster, Gossip) {
    let mut cluster = Cluster::unpinned(1);
    cluster.define_scope(0, "first");
    let mut gossip = Gossip::new([1; 32], &cluster.nodes[0].config.gossip, Tick(0));
    gossip.add_peer(PEER, &"https://them".into(), Tick(0));
    (cluster, gossip)
}

/// The message of a peer that holds exactly this view and has our node record.
fn message_for(view: &View, number: u64) -> Message {
    let own = view.nodes.get(&view.identity.node).expect("a node has a record");
    Message {
        audit_stored: u64::MAX,
        number,
        your_incarnation: view.identity.incarnation,
        changes: view.cells.vector().iter().collect(),
        digest: view.cells.root(),
        record_digest: fixed_record_digest(view),
        your_record: own.version,
        ..Message::default()
    }
}

fn receive(peer: &mut Peer, view: &View, message: Message) {
    let own = view.identity.incarnation;
    peer.receive(IncomingMessage { incarnation: INCARNATION, own, message, now: Tick(0) })
        .expect("it contradicts nothing");
}

/// Runs one gossip round, and returns whether another follows at once.
fn run_round(gossip: &mut Gossip, held: &Arc<View>, view: &View, meanwhile: impl FnOnce(&mut Gossip)) -> bool {
    run_round_with(gossip, held, view, false, meanwhile)
}

fn run_round_with(
    gossip: &mut Gossip,
    held: &Arc<View>,
    view: &View,
    eager: bool,
    meanwhile: impl FnOnce(&mut Gossip),
) -> bool {
    let exchange = gossip.start_round(PEER, SentSummary::default(), [0; 16], held, Tick(0));
    meanwhile(gossip);
    let flight = gossip.complete_round(PEER, exchange, Tick(0)).expect("it is in flight");
    let peer = gossip.peers.get_mut(&PEER).expect("it is known");
    peer.needs_another_round(&flight, view, fixed_record_digest(view), eager)
}

#[test]
fn rounds_continue_only_while_they_make_progress() {
    let (cluster, mut gossip) = node_with_peer();
    let view = cluster.nodes[0].view.clone();
    let goes_on = |gossip: &mut Gossip| run_round(gossip, &view, &view, |_| {});
    let times = (0..10).take_while(|_| goes_on(&mut gossip)).count();
    assert_eq!(times, 3, "it never says that it holds what we hold");
    assert!(!goes_on(&mut gossip));

    let news = |gossip: &mut Gossip| {
        gossip.push_within(Duration::ZERO, Tick(0));
        assert!(
            gossip.due_peers(&view, fixed_record_digest(&view), false, Tick(0)).is_empty(),
            "a round is in flight"
        );
    };
    assert!(run_round(&mut gossip, &view, &view, news), "what is new here by now waits for nothing");
    assert!(!goes_on(&mut gossip), "once");
}

#[test]
fn changes_merged_during_a_round_are_not_relayed() {
    let mut cluster = Cluster::with_nodes(2);
    let mut gossip = Gossip::new([1; 32], &cluster.nodes[0].config.gossip, Tick(0));
    gossip.add_peer(PEER, &"https://them".into(), Tick(0));
    let before = cluster.nodes[0].view.clone();
    cluster.define_scope(1, "theirs");
    cluster.run_ms(100);
    let after = cluster.nodes[0].view.clone();
    assert!(after.get::<Scope>("theirs").is_some());
    let goes_on = |gossip: &mut Gossip, held: &Arc<View>, eager| {
        receive(gossip.peers.get_mut(&PEER).expect("it is known"), &after, message_for(&before, 1));
        run_round_with(gossip, held, &after, eager, |_| {})
    };
    assert!(!goes_on(&mut gossip, &before, false), "it holds what was held when the round was opened");
    assert!(goes_on(&mut gossip, &after, false), "here it does not");
    assert!(goes_on(&mut gossip, &before, true), "unless its author cannot reach everybody");
    assert!(!gossip.peers[&PEER].is_equal(&after, fixed_record_digest(&after)), "and is asked again in an interval");
}

#[test]
fn local_write_during_a_round_starts_another_even_if_a_reply_carried_it() {
    let (mut cluster, mut gossip) = node_with_peer();
    let before = cluster.nodes[0].view.clone();
    cluster.define_scope(0, "second");
    let after = cluster.nodes[0].view.clone();
    let exchange = gossip.start_round(PEER, SentSummary::default(), [0; 16], &before, Tick(0));
    let peer = gossip.peers.get_mut(&PEER).expect("it is known");
    receive(peer, &after, message_for(&before, 1)); // The peer sent this before it received our change.
    let flight = gossip.complete_round(PEER, exchange, Tick(0)).expect("it is in flight");
    let peer = gossip.peers.get_mut(&PEER).expect("it is known");
    assert!(peer.needs_another_round(&flight, &after, fixed_record_digest(&after), false));
}

/// Whether gossip continues after the peer lists these record versions. `listed` is whether we sent it our list.
fn continues_after(view: &Arc<View>, listed: bool, versions: Vec<(NodeId, u64)>) -> bool {
    let mut gossip = Gossip::new([1; 32], &view.config.gossip, Tick(0));
    gossip.add_peer(PEER, &"https://them".into(), Tick(0));
    let exchange = gossip.start_round(PEER, SentSummary { listed, ..SentSummary::default() }, [0; 16], view, Tick(0));
    let lists = Message { record_versions: versions, record_digest: Digest([2; 16]), ..message_for(view, 1) };
    receive(gossip.peers.get_mut(&PEER).expect("it is known"), view, lists);
    let flight = gossip.complete_round(PEER, exchange, Tick(0)).expect("it is in flight");
    gossip.peers.get_mut(&PEER).expect("it is known").needs_another_round(
        &flight,
        view,
        fixed_record_digest(view),
        false,
    )
}

#[test]
fn differing_record_list_triggers_a_push_or_a_pull() {
    let cluster = Cluster::with_nodes(2);
    let view = cluster.nodes[0].view.clone();
    let all: Vec<(NodeId, u64)> = view.nodes.values().map(|record| (record.node, record.version)).collect();
    assert!(!continues_after(&view, true, all.clone()), "both hold the same, whatever the digest was a moment ago");
    assert!(continues_after(&view, false, all[..1].to_vec()), "it lacks one");
    let newer: Vec<_> = all.iter().map(|(node, version)| (*node, version + 1)).collect();
    assert!(continues_after(&view, true, newer.clone()), "it was told which ones we have, and has newer ones");
    assert!(!continues_after(&view, false, newer), "it does not know what to send: that takes an interval");
}

/// A node that waits for many peers contacts a few at a time, and none of them twice within the interval.
#[test]
fn urgent_rounds_contact_few_peers_at_a_time() {
    let (cluster, mut gossip) = node_with_peer();
    let view = cluster.nodes[0].view.clone();
    let interval = cluster.nodes[0].config.gossip.interval;
    (0..3 * PUSH_PEERS as u8).for_each(|n| gossip.add_peer(NodeId([100 + n; 16]), &"https://them".into(), Tick(0)));
    gossip.peers.values_mut().for_each(|peer| peer.urgent = false);
    let urgent = |gossip: &Gossip| -> Vec<NodeId> {
        gossip.peers.values().filter(|peer| peer.urgent).map(|peer| peer.node).collect()
    };
    gossip.contact_lagging(|_| false, interval, Tick(0));
    assert!(urgent(&gossip).is_empty(), "nobody is lacking");
    gossip.contact_lagging(|_| true, interval, Tick(0));
    let first = urgent(&gossip);
    assert_eq!(first.len(), PUSH_PEERS);
    let opened: Vec<_> = first
        .iter()
        .map(|node| (*node, gossip.start_round(*node, SentSummary::default(), [0; 16], &view, Tick(0))))
        .collect();
    gossip.contact_lagging(|_| true, interval, Tick(0));
    assert!(urgent(&gossip).is_empty(), "so many rounds are open");
    for (node, exchange) in opened {
        gossip.complete_round(node, exchange, Tick(1)).expect("it is in flight");
        gossip.peers.get_mut(&node).expect("it is known").last_exchange = Some(Tick(1));
    }
    gossip.contact_lagging(|_| true, interval, Tick(2));
    let second = urgent(&gossip);
    assert_eq!(second.len(), PUSH_PEERS);
    assert!(second.iter().all(|node| !first.contains(node)), "those were just heard");
}

#[test]
fn ignored_records_do_not_block_other_records() {
    let (cluster, mut gossip) = node_with_peer();
    let mut view = View::clone(&cluster.nodes[0].view);
    let own: Arc<NodeRecord> = view.nodes.get(&view.identity.node).expect("a node has a record").clone();
    let count = MAX_RECORDS_PER_FRAME + 10;
    for n in 0..count {
        let node = NodeId([n as u8 + 10; 16]);
        view.nodes.insert(node, Arc::new(NodeRecord { node, ..NodeRecord::clone(&own) }));
    }
    let peer = gossip.peers.get_mut(&PEER).expect("it is known");
    let marks = imbl::OrdMap::new();
    let local = LocalState {
        view: &view,
        number: 1,
        record_digest: fixed_record_digest(&view),
        expiring: Digest::default(),
        kinds: view.entry_kinds(),
        marks: &marks,
        alarmed: false,
        awaits_confirmation: false,
        now: Tick(0),
    };
    let mut offered = BTreeSet::new();
    for number in 1..=3 {
        let has_none = Message {
            record_versions: vec![(PEER, 1)],
            record_digest: Digest([2; 16]),
            ..message_for(&cluster.nodes[0].view, number)
        };
        receive(peer, &view, has_none);
        let (_, sent) = peer.compose(&local);
        offered.extend(sent.records.into_iter().map(|(node, _)| node));
    }
    assert_eq!(offered.len(), count + 1, "it took none, and was offered all");
}

/// After a failed round, the peer repeats its unacknowledged entries, so its first replies add nothing.
#[test]
fn rounds_continue_while_replies_advance_through_a_backlog() {
    let (cluster, mut gossip) = node_with_peer();
    let view = cluster.nodes[0].view.clone();
    let expiry = cluster.now(0).wall.after(Duration::from_secs(600));
    let mut continues_after_entry = |n: u8| {
        let entry = WireEntry { kind: EntryKind::REDEMPTION, id: [n; 16], expiry, value: EntryValue::new(&[1; 8]) };
        let reply = Message {
            answers: Some([0; 16]),
            arrivals: vec![entry],
            has_more_arrivals: true,
            ..message_for(&view, 1)
        };
        // The entry is not merged, so it has the effect of a duplicate.
        run_round(&mut gossip, &view, &view, |gossip| {
            receive(gossip.peers.get_mut(&PEER).expect("the peer was added"), &view, reply);
        })
    };

    for n in 1..=10 {
        assert!(continues_after_entry(n), "rounds stopped after reply {n}, which reported more entries");
    }
    assert!((0..3).any(|_| !continues_after_entry(10)), "a repeated reply must not count as progress");
}
