//! Tests of the divergence alarm: equal version vectors but different cells. The alarm is raised, measured by the
//! buckets, and cleared; nothing is repaired.

use imbl::OrdMap;
use symbolon_core::crdt::{BUCKETS, Digest, Incarnation};
use symbolon_core::gossip::{IncomingMessage, LocalState, Peer};
use symbolon_core::state::View;
use symbolon_core::time::Tick;
use symbolon_core::wire::message::Message;

use crate::common::cluster::Cluster;

const OWN: Incarnation = Incarnation(7);

/// The message of a peer that has the same state as this view.
fn message_for(view: &View, digest: Digest, buckets: &[Digest]) -> Message {
    Message {
        number: 1,
        your_incarnation: OWN,
        changes: view.cells.vector().iter().collect(),
        digest,
        buckets: buckets.to_vec(),
        purge_mark: view.entries.purge_mark(),
        ..Message::default()
    }
}

fn receive(peer: &mut Peer, view: &View, message: Message) -> bool {
    let marks = OrdMap::new();
    let local = LocalState {
        view,
        number: 1,
        record_digest: Digest::default(),
        expiring: Digest::default(),
        kinds: view.entry_kinds(),
        marks: &marks,
        alarmed: false,
        awaits_confirmation: false,
        now: Tick(0),
    };
    let incoming = IncomingMessage { incarnation: Incarnation(3), own: OWN, message, now: Tick(0) };
    let heard = peer.receive(incoming).expect("it contradicts nothing");
    peer.compare_digests(&local, &heard.after)
}

#[test]
fn different_cells_with_equal_vectors_raise_a_divergence_alarm() {
    let mut cluster = Cluster::of(1);
    for _ in 0..20 {
        cluster.create_client(0);
    }
    let view = cluster.nodes[0].view.clone();
    let node = cluster.nodes[0].keys.node();
    let mut peer = Peer::new(node, "https://peer".into(), Tick(0));
    let ours = view.cells.buckets();
    assert!(!receive(&mut peer, &view, message_for(&view, view.cells.root(), &[])));

    assert!(receive(&mut peer, &view, message_for(&view, Digest([9; 16]), &[])), "the roots differ");
    assert_eq!(peer.stats.diverging_buckets, None, "it has not said its buckets yet");
    let mut theirs = ours.to_vec();
    assert_eq!(theirs.len(), BUCKETS);
    theirs[3] = Digest([1; 16]);
    theirs[200] = Digest([2; 16]);
    assert!(receive(&mut peer, &view, message_for(&view, Digest([9; 16]), &theirs)));
    assert_eq!(peer.stats.diverging_buckets, Some(2));

    assert!(!receive(&mut peer, &view, message_for(&view, view.cells.root(), &[])), "the same again");
    assert_eq!(peer.stats.diverging_buckets, None);
}
