//! Tests the divergence alarm, which is raised when two nodes have equal version vectors but different data. Hash
//! buckets measure the extent of the difference. The alarm can clear, but repairs nothing.

use imbl::OrdMap;
use symbolon_core::crdt::{BUCKETS, Digest, Incarnation};
use symbolon_core::gossip::{IncomingMessage, LocalState, Peer};
use symbolon_core::state::View;
use symbolon_core::time::Tick;
use symbolon_core::wire::message::Message;

use crate::common::cluster::Cluster;

const OWN_INCARNATION: Incarnation = Incarnation(7);

/// The message of a peer that has the same state as this view.
fn message_for(view: &View, digest: Digest, buckets: &[Digest]) -> Message {
    Message {
        number: 1,
        your_incarnation: OWN_INCARNATION,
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
    let incoming = IncomingMessage { incarnation: Incarnation(3), own: OWN_INCARNATION, message, now: Tick(0) };
    let received = peer.receive(incoming).expect("it contradicts nothing");
    peer.compare_digests(&local, &received.after)
}

#[test]
fn different_cells_with_equal_vectors_raise_a_divergence_alarm() {
    let mut cluster = Cluster::with_nodes(1);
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
    let mut remote = ours.to_vec();
    assert_eq!(remote.len(), BUCKETS);
    remote[3] = Digest([1; 16]);
    remote[200] = Digest([2; 16]);
    assert!(receive(&mut peer, &view, message_for(&view, Digest([9; 16]), &remote)));
    assert_eq!(peer.stats.diverging_buckets, Some(2));

    assert!(!receive(&mut peer, &view, message_for(&view, view.cells.root(), &[])), "the same again");
    assert_eq!(peer.stats.diverging_buckets, None);
}
