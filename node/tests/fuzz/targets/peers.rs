//! Fuzz targets for what peers send: frames, packets, messages and records. Disk rows are parsed just as strictly.

#[path = "../../../../core/tests/common/envelope.rs"]
mod envelope;

use std::fmt::Debug;
use std::sync::{Arc, LazyLock};

use envelope::{CLUSTER, Node, node, node_with};
use symbolon_core::config::{MAX_ARRIVALS_PER_FRAME, MAX_PART_CELLS, MAX_RECORDS_PER_FRAME};
use symbolon_core::crdt::{Cell, Digest, Dot, Epoch, Hlc, Incarnation, NodeId, Op, ReplicaId};
use symbolon_core::crypto::soft::SeededRandom;
use symbolon_core::crypto::{Crypto, JwsPublicKey, node_id};
use symbolon_core::state::{
    CellId, Client, EntryId, EntryKind, EntryValue, KeyStage, NodeRecord, PinnedPeer, PublishedKey, Value,
    WrappingKeyId,
};
use symbolon_core::time::Wall;
use symbolon_core::wire::mark::Mark;
use symbolon_core::wire::message::{self, Body, DeltaPart, Message, WireEntry};
use symbolon_core::wire::record::{self, MAX_RECORD_BYTES};
use symbolon_core::wire::row::{self, MetaRow};
use symbolon_core::wire::{WireFault, packet, query};
use symbolon_server::crypto::provider::production;

/// Alice, who sends one frame to Bob. Both exist twice: with the cryptography of the core, and with that of a node.
struct PeerPair {
    alice: [Node; 2],
    bob: [Node; 2],
    frame: Vec<u8>,
}

static PEERS: LazyLock<PeerPair> = LazyLock::new(|| {
    // The same randomness makes the same keys.
    let twins = |seed: u8| {
        let random = Arc::new(SeededRandom::new([seed; 32]));
        [node(seed), node_with(Crypto { random, ..production() })]
    };
    let (alice, bob) = (twins(1), twins(2));
    let frame = alice[0].seal_to(&bob[0], &alice[0].packet_to(&bob[0], b"hello"));
    PeerPair { alice, bob, frame }
});

/// Only the exact frame that Alice signed is accepted. Both crypto providers agree on every input.
pub fn fuzz_frame(data: &[u8]) -> bool {
    let PeerPair { alice, bob, frame } = &*PEERS;
    let [soft, aws] = [0, 1].map(|provider| bob[provider].read(&[&alice[provider]], data));
    assert_eq!(soft, aws, "both providers judge alike");
    assert_eq!(soft.is_ok(), data == frame, "only what was signed is good");
    soft.is_ok()
}

pub fn frame_seeds() -> Vec<Vec<u8>> {
    vec![PEERS.frame.clone()]
}

/// A decoded packet survives a round trip, and its encoding is no longer than the input.
pub fn fuzz_packet(data: &[u8]) -> bool {
    let Ok(read) = packet::decode(data) else { return false };
    let written = packet::encode(&read);
    assert_eq!(packet::decode(&written), Ok(read));
    assert!(written.len() <= data.len(), "the shortest form is the one that we write");
    true
}

pub fn packet_seeds() -> Vec<Vec<u8>> {
    let PeerPair { alice, bob, .. } = &*PEERS;
    vec![packet::encode(&alice[0].packet_to(&bob[0], b"hello")).to_vec()]
}

/// A decoded message survives a round trip as a packet does, and is within its bounds.
pub fn fuzz_message(data: &[u8]) -> bool {
    if let Ok(ids) = message::decode_wrapping_key_request(data) {
        let written = message::encode_wrapping_key_request(&ids);
        assert_eq!(message::decode_wrapping_key_request(&written), Ok(ids));
        return true;
    }
    if let Ok(keys) = message::decode_wrapping_key_response(data) {
        let written = message::encode_wrapping_key_response(&keys.iter().collect::<Vec<_>>());
        assert_eq!(message::decode_wrapping_key_response(&written), Ok(keys));
        return true;
    }
    if let Ok((kind, question)) = query::decode_request(data) {
        let written = query::encode_request(&kind, &question);
        assert_eq!(query::decode_request(&written), Ok((kind, question)));
        return true;
    }
    if let Ok((nonce, answer)) = query::decode_response(data) {
        let written = query::encode_response(&nonce, answer.as_deref().map_err(String::as_str));
        assert_eq!(query::decode_response(&written), Ok((nonce, answer)));
        return true;
    }
    let Ok(body) = message::decode(data) else { return false };
    if let Body::Message(read) = &body {
        let cells = read.part.as_ref().map_or(0, |part| part.cells.len());
        assert!(cells <= MAX_PART_CELLS && read.arrivals.len() <= MAX_ARRIVALS_PER_FRAME);
        assert!(read.records.len() <= MAX_RECORDS_PER_FRAME);
    }
    assert_eq!(message::decode(&message::encode(&body)), Ok(body));
    true
}

pub fn message_seeds() -> Vec<Vec<u8>> {
    let (quiet, full) = (Message::default(), full_message());
    let refusal = message::FrameRefusal {
        reason: symbolon_core::fault::Reject::Superseded,
        answers: [1; 16],
        record: Some((signed_record().raw, [4; 64])),
        is_clock_unproven: false,
    };
    let bodies = [Body::Message(Box::new(quiet)), Body::Message(Box::new(full)), Body::Refusal(refusal)];
    let ids = message::encode_wrapping_key_request(&[WrappingKeyId([7; 16])]);
    let keys = message::encode_wrapping_key_response(&[&[8; 32].into()]);
    let queries = [
        query::encode_request("certificate", b"{}"),
        query::encode_response(&[1; 16], Ok(b"{}")),
        query::encode_response(&[1; 16], Err("no")),
    ];
    bodies.iter().map(message::encode).chain([ids, keys]).chain(queries).collect()
}

/// A node record is unchanged after it is encoded and signed again, and the new signature is valid.
pub fn fuzz_record(data: &[u8]) -> bool {
    let Ok(read) = record::decode(&data.into(), [0; 64]) else { return false };
    assert!(data.len() <= MAX_RECORD_BYTES);
    let key = &PEERS.alice[1];
    let signed = record::sign(read.clone(), &*key.signing, &CLUSTER);
    assert!(record::verify(&signed, &*key.verifying, &CLUSTER));
    if signed.raw.len() <= MAX_RECORD_BYTES {
        let again = record::decode(&signed.raw, signed.signature);
        assert_eq!(again.as_ref(), Ok(&signed));
        assert_eq!(NodeRecord { raw: read.raw.clone(), signature: [0; 64], ..signed }, read);
    }
    true
}

pub fn record_seeds() -> Vec<Vec<u8>> {
    vec![signed_record().raw.to_vec()]
}

/// Each kind of disk row survives a round trip. The first byte selects the kind.
pub fn fuzz_row(data: &[u8]) -> bool {
    let Some((kind, bytes)) = data.split_first() else { return false };
    match kind {
        0 => round_trips(bytes, row::read_cell_row, row::encode_cell),
        1 => round_trips(bytes, row::read_meta, row::encode_meta),
        2 => round_trips(bytes, row::read_mark, |(seq, signed)| row::encode_mark(*seq, *signed)),
        3 => round_trips(bytes, row::read_pinned, row::encode_pinned),
        4 => round_trips(bytes, row::read_record, row::encode_record),
        5 => round_trips(bytes, row::read_statement, |statement| row::encode_statement(statement)),
        6 => round_trips(bytes, row::read_cell_key, row::cell_key),
        7 => round_trips(bytes, row::read_mark_key, |replica| row::mark_key(*replica)),
        8 => {
            let Some((key, value)) = bytes.split_first_chunk::<25>() else { return false };
            let read = |bytes: &[u8]| row::read_entry(key, bytes);
            round_trips(value, read, |(_, _, expiry, value)| row::encode_entry(*expiry, value))
        }
        _ => false,
    }
}

fn round_trips<T: PartialEq + Debug>(
    bytes: &[u8],
    read: impl Fn(&[u8]) -> Result<T, WireFault>,
    write: impl Fn(&T) -> Vec<u8>,
) -> bool {
    let Ok(first) = read(bytes) else { return false };
    assert_eq!(read(&write(&first)), Ok(first));
    true
}

pub fn row_seeds() -> Vec<Vec<u8>> {
    let meta = MetaRow { incarnation: Incarnation(4), floor: vec![(replica(1), 3)], ..MetaRow::default() };
    let key = PEERS.alice[0].signing.public();
    let pinned = PinnedPeer::new(NodeId(node_id(&key)), key, Box::new([6; 1184]), "https://n1");
    let entry = EntryId::new(EntryKind::SESSION, [1; 16]);
    let rows = [
        row::encode_cell(&cell()),
        row::encode_meta(&meta),
        row::encode_mark(3, Some((4, [5; 64]))),
        row::encode_pinned(&pinned),
        row::encode_record(&signed_record()),
        row::encode_statement(b"said"),
        row::cell_key(&CellId::of::<Client>("shop")),
        row::mark_key(replica(1)),
        [row::entry_key(entry), row::encode_entry(Wall(9), &EntryValue::new(b"value"))].concat(),
    ];
    rows.into_iter().zip(0_u8..).map(|(row, kind)| [&[kind], &row[..]].concat()).collect()
}

fn replica(n: u8) -> ReplicaId {
    ReplicaId { node: NodeId([n; 16]), incarnation: Incarnation(u64::from(n) << 20) }
}

fn cell() -> Cell<Value> {
    let op = |n: u8, value| Op {
        dot: Dot { replica: replica(n), seq: u64::from(n) },
        hlc: Hlc(u64::from(n) << 16),
        value,
    };
    Cell::from_ops(vec![op(1, Some(Value::from_bytes(b"\xa0"))), op(2, None)]).expect("two authors")
}

fn signed_record() -> NodeRecord {
    let key = &PEERS.alice[0];
    let point = key.signing.public();
    let published = |public, stage| PublishedKey { kid: "kid".into(), public, published: Wall(5), stage };
    let unsigned = NodeRecord {
        node: NodeId(node_id(&point)),
        version: 3,
        name: "n1".into(),
        incarnation: Incarnation(4),
        address: "https://n1".into(),
        link: "n1:8444".into(),
        gossip_key: point,
        kem_key: Box::new([6; 1184]),
        token_keys: vec![
            published(JwsPublicKey::Es256(point), KeyStage::Active),
            published(JwsPublicKey::EdDsa([9; 32]), KeyStage::Retiring(Wall(9))),
        ],
        wrapping: vec![WrappingKeyId([7; 16])],
        wrapping_used: vec![(WrappingKeyId([7; 16]), Wall(1))],
        local_sections: Default::default(),
        role_groups: None,
        issuer_fingerprint: None,
        cluster_key_fingerprint: None,
        ldap_url: Default::default(),
        supersedes: Some(Incarnation(3)),
        unconfirmed: Some(symbolon_core::state::RecoveryMark::Restored),
        signed: Wall(8),
        raw: [].into(),
        signature: [0; 64],
    };
    record::sign(unsigned, &*key.signing, &CLUSTER)
}

/// A gossip message with every field filled in.
fn full_message() -> Message {
    let arrival = |kind, value| WireEntry { kind, id: [1; 16], expiry: Wall(9), value };
    Message {
        number: 9,
        base: 8,
        your_incarnation: Incarnation(7),
        heard: 6,
        resync: true,
        changes: vec![(replica(1), 5), (replica(2), 6)],
        digest: Digest([1; 16]),
        buckets: vec![Digest([2; 16]); 2],
        part: Some(DeltaPart {
            index: 0,
            last: true,
            full: true,
            floor: vec![(replica(2), 1)],
            marks: vec![Mark { replica: replica(1), seq: 5, signature: [3; 64] }],
            cells: vec![(CellId::of::<Client>("shop"), cell())],
        }),
        want: Some((4, 3)),
        records: vec![(signed_record().raw, [4; 64])],
        record_digest: Digest([5; 16]),
        record_versions: vec![(NodeId([6; 16]), 7)],
        your_record: 8,
        arrivals: vec![
            arrival(EntryKind::SESSION, EntryValue::default()),
            arrival(EntryKind::REVOCATION_NOTICE, EntryValue::new(&[3; 40])),
        ],
        kinds: 0b1110,
        expiring: Digest([7; 16]),
        purge_mark: Wall(10),
        epochs: Some(vec![((2, Epoch(11)), Digest([8; 16]))]),
        answers: Some([9; 16]),
        ..Message::default()
    }
}
