//! The encodings for wire and disk never change, no input makes a decoder panic, and unknown fields are skipped.

use std::collections::BTreeSet;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use proptest::prelude::*;
use symbolon_core::config::{MAX_ADDRESS_BYTES, MAX_ID_BYTES, MAX_TOKEN_KEYS, MAX_VALUE_BYTES};
use symbolon_core::crdt::{Cell, Digest, Dot, Epoch, Hlc, Incarnation, NodeId, Op, ReplicaId};
use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::crypto::{JwsPublicKey, Secret32, node_id};
use symbolon_core::fault::Reject;
use symbolon_core::state::{
    CellId, Client, ClientAuthMethod, ClientSecret, Collection, CollectionValue, Credential, EntryId, EntryKind,
    EntryValue, Group, KeyStage, KeyWait, Membership, NodeRecord, PreviousSecret, Profile, PublishedKey, Scope, Sub,
    UsersFileMarker, Value, WrappingKeyId, WrappingKeyMeta, WriteVector, status,
};
use symbolon_core::time::Wall;
use symbolon_core::wire::mark::Mark;
use symbolon_core::wire::message::{self, Body, DeltaPart, FrameRefusal, Message, WireEntry};
use symbolon_core::wire::record;
use symbolon_core::wire::row::{self, MetaRow};

const CLUSTER: [u8; 16] = *b"cluster of tests";

fn replica(n: u8) -> ReplicaId {
    ReplicaId { node: NodeId([n; 16]), incarnation: Incarnation(u64::from(n) << 20) }
}

fn client() -> Client {
    Client {
        name: "shop".into(),
        auth_method: ClientAuthMethod::SecretBasic,
        grants: ["client_credentials".to_owned()].into(),
        scopes: BTreeSet::from(["read".to_owned()]),
        redirect_uris: vec!["https://shop.example/cb".into()],
        audience: vec!["https://api.example".into()],
        access_token_ttl_s: Some(300),
        created: Wall(1_800_000_000_000),
        ..Client::default()
    }
}

fn value<T: CollectionValue>(value: &T) -> (Collection, Value) {
    (T::COLLECTION, Value::of(value).expect("within its bounds"))
}

fn values() -> Vec<(Collection, Value)> {
    let former = Some(PreviousSecret { hash: [2; 32], until: Wall(9) });
    let claims = Some([("team".to_owned(), vec!["red".to_owned()])].into());
    let profile = Profile { name: Some("Ada".into()), email_verified: Some(true), claims, ..Profile::default() };
    vec![
        value(&client()),
        value(&ClientSecret { current: [1; 32], former, registration: None, creation: None, replaced: None }),
        (status::CLIENTS, status::denied_value()),
        (status::KEYS, status::reinstated_value()),
        value(&Scope { description: "read".into(), ..Scope::default() }),
        value(&WrappingKeyMeta { created: Wall(7) }),
        value(&profile),
        value(&Sub([8; 16])),
        value(&Credential { password: "hash".into(), changed: Wall(9), sub: None, by_link: None }),
        value(&Membership::default()),
        value(&Group { description: Some("All".into()), ..Group::default() }),
        value(&UsersFileMarker {}),
    ]
}

fn cell() -> Cell<Value> {
    let op = |n: u8, value| Op {
        dot: Dot { replica: replica(n), seq: u64::from(n) },
        hlc: Hlc(u64::from(n) << 16),
        value,
    };
    Cell::from_ops(vec![op(1, Some(values()[0].1.clone())), op(2, None)]).expect("two authors")
}

fn signed_record() -> NodeRecord {
    let crypto = soft::crypto(Arc::new(SeededRandom::new([1; 32])));
    let (_, key) = crypto.generate_signing_key();
    let point = key.public();
    let published = |stage| {
        let public = JwsPublicKey::Es256(point);
        PublishedKey { kid: "kid".into(), public, published: Wall(5), stage }
    };
    let unsigned = NodeRecord {
        node: NodeId(node_id(&point)),
        version: 3,
        name: "n1".into(),
        incarnation: Incarnation(4),
        address: "https://n1".into(),
        link: "".into(),
        gossip_key: point,
        kem_key: Box::new([6; 1184]),
        token_keys: vec![published(KeyStage::Active), published(KeyStage::Retiring(Wall(9)))],
        wrapping: vec![WrappingKeyId([7; 16])],
        wrapping_used: Vec::new(),
        local_sections: Default::default(),
        role_groups: None,
        issuer_fingerprint: None,
        cluster_key_fingerprint: None,
        ldap_url: Default::default(),
        unconfirmed: None,
        supersedes: None,
        signed: Wall(0),
        raw: [].into(),
        signature: [0; 64],
    };
    record::sign(unsigned, &*key, &CLUSTER)
}

fn session() -> WireEntry {
    WireEntry { kind: EntryKind::SESSION, id: [1; 16], expiry: Wall(9), value: EntryValue::default() }
}

fn cutoff() -> WireEntry {
    WireEntry {
        kind: EntryKind::CUTOFF,
        id: [2; 16],
        expiry: Wall(10),
        value: EntryValue::new(&WriteVector::singleton(replica(1), 3).to_bytes()),
    }
}

fn full_message() -> Message {
    let mark = Mark { replica: replica(1), seq: 5, signature: [3; 64] };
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
            marks: vec![mark],
            cells: vec![(CellId::of::<Client>("shop"), cell())],
        }),
        want: Some((4, 3)),
        records: vec![(signed_record().raw, [4; 64])],
        record_digest: Digest([5; 16]),
        record_versions: vec![(NodeId([6; 16]), 7)],
        your_record: 8,
        arrivals: vec![session(), cutoff()],
        kinds: 0b1110,
        expiring: Digest([7; 16]),
        purge_mark: Wall(10),
        epoch_range: None,
        epochs: Some(vec![((2, Epoch(11)), Digest([8; 16]))]),
        answers: Some([9; 16]),
        ..Message::default()
    }
}

fn hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

fn unhex(text: &str) -> Vec<u8> {
    HEXLOWER.decode(text.trim().as_bytes()).expect("hexadecimal digits")
}

/// Asserts that the bytes match a golden file, which is kept for ever. `UPDATE_GOLDEN=1` writes the file; use that only
/// for a new version.
fn assert_golden(name: &str, bytes: &[u8]) {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("golden").join(name);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(&path, hex(bytes) + "\n").expect("the golden file is written");
    }
    let golden = std::fs::read_to_string(&path).expect("the golden file is there");
    assert_eq!(hex(bytes), golden.trim(), "{name}: other nodes and disks have these bytes");
}

#[test]
fn messages_match_golden_files() {
    let bytes = message::encode(&Body::Message(Box::new(full_message())));
    assert_golden("message-v3.hex", &bytes);
    assert_eq!(message::decode(&bytes), Ok(Body::Message(Box::new(full_message()))));
    let refusal = FrameRefusal {
        reason: Reject::Superseded,
        answers: [1; 16],
        record: Some((signed_record().raw, [2; 64])),
        is_clock_unproven: false,
    };
    let bytes = message::encode(&Body::Refusal(refusal.clone()));
    assert_golden("refusal-v3.hex", &bytes);
    assert_eq!(message::decode(&bytes), Ok(Body::Refusal(refusal)));
    let mut later = message::encode_wrapping_key_request(&[WrappingKeyId([1; 16]), WrappingKeyId([3; 16])]);
    later[1] = message::VERSION + 1;
    assert_eq!(message::decode_wrapping_key_request(&later), Err(Reject::Version));
    assert_eq!(message::decode(&later), Err(Reject::Version));
    assert_golden(
        "wrapping-question-v3.hex",
        &message::encode_wrapping_key_request(&[WrappingKeyId([1; 16]), WrappingKeyId([3; 16])]),
    );
    assert_golden("wrapping-answer-v3.hex", &message::encode_wrapping_key_response(&[&Secret32::new([2; 32])]));
}

#[test]
fn messages_of_version_2_are_rejected_for_their_version() {
    for body in [include_str!("golden/message-v2.hex"), include_str!("golden/refusal-v2.hex")] {
        assert_eq!(message::decode(&unhex(body)), Err(Reject::Version));
    }
    let request = unhex(include_str!("golden/wrapping-question-v2.hex"));
    assert_eq!(message::decode_wrapping_key_request(&request), Err(Reject::Version));
    let response = unhex(include_str!("golden/wrapping-answer-v2.hex"));
    assert_eq!(message::decode_wrapping_key_response(&response).err(), Some(Reject::Version));
}

#[test]
fn records_marks_and_values_match_golden_files() {
    let signed = signed_record();
    assert_golden("record-v1.hex", &[&signed.raw[..], &signed.signature].concat());
    assert_eq!(record::decode(&signed.raw, signed.signature), Ok(signed));
    let linked = NodeRecord { link: "n1:8445".into(), ..signed_record() };
    let linked =
        record::sign(linked, &*soft::crypto(Arc::new(SeededRandom::new([1; 32]))).generate_signing_key().1, &CLUSTER);
    assert_golden("record-link-v1.hex", &linked.raw);
    assert_eq!(record::decode(&linked.raw, linked.signature), Ok(linked));
    let key = soft::crypto(Arc::new(SeededRandom::new([1; 32]))).generate_signing_key().1;
    assert_golden("mark-v1.hex", &Mark::sign(&*key, &CLUSTER, replica(1), 5).signature);
    for (collection, known) in values() {
        let version = if collection == Client::COLLECTION { 2 } else { 1 };
        assert_golden(&format!("value-{}-v{version}.hex", collection.0), known.raw());
    }
    assert_eq!(Value::from_bytes(values()[0].1.raw()).read::<Client>(), Some(&client()));
    let former = unhex(include_str!("golden/value-1-v1.hex"));
    assert_eq!(Value::from_bytes(&former).read::<Client>(), Some(&client()), "written before auditors were known");
}

#[test]
fn stored_record_with_the_retired_keys_12_and_13_decodes_and_verifies() {
    let crypto = soft::crypto(Arc::new(SeededRandom::new([1; 32])));
    let (_, key) = crypto.generate_signing_key();
    let mut raw = signed_record().raw.to_vec();
    raw[0] += 2; // The map has two more fields, each an array of numbers.
    raw.extend([12, 0x82, 20, 21, 13, 0x82, 0, 0x18, 64]);
    let signature = key.sign(&[&b"symbolon/record/v1\0"[..], &CLUSTER, &raw].concat());

    let stored = record::decode(&raw.into(), signature).expect("a valid record");

    let public = crypto.ecdsa.verifying_key(&key.public()).expect("a valid point");
    assert!(record::verify(&stored, &*public, &CLUSTER));
    assert_eq!(stored, NodeRecord { raw: stored.raw.clone(), signature, ..signed_record() });
    assert_eq!(row::read_record(&row::encode_record(&stored)), Ok(stored));
}

#[test]
fn rows_match_golden_files() {
    let key = CellId::of::<Client>("shop");
    assert_golden("row-cell-v2.hex", &[row::cell_key(&key), row::encode_cell(&cell())].concat());
    assert_eq!(row::read_cell_row(&row::encode_cell(&cell())), Ok(cell()));
    let mark = row::encode_mark(5, Some((6, [7; 64])));
    assert_golden("row-mark-v2.hex", &[row::mark_key(replica(1)), mark.clone()].concat());
    assert_eq!(row::read_mark(&mark), Ok((5, Some((6, [7; 64])))));
    assert_golden("row-record-v2.hex", &row::encode_record(&signed_record()));
    let (key, value) =
        (row::entry_key(EntryId::new(EntryKind::CUTOFF, [2; 16])), row::encode_entry(Wall(2), &cutoff().value));
    assert_golden("row-expiring-v2.hex", &[key.clone(), value.clone()].concat());
    assert_eq!(row::read_entry(&key, &value), Ok((EntryKind::CUTOFF, [2; 16], Wall(2), cutoff().value)));
    let meta = MetaRow {
        incarnation: Incarnation(1),
        clock: Hlc(2),
        floor: vec![(replica(1), 3)],
        digest: Digest([4; 16]),
        purge_mark: Wall(5),
        ..MetaRow::default()
    };
    assert_golden("row-meta-v2.hex", &row::encode_meta(&meta));
    assert_eq!(row::read_meta(&row::encode_meta(&meta)), Ok(meta.clone()));
    let [uptime, downtime] = [11, 12].map(std::time::Duration::from_millis);
    let wait = KeyWait { is_scheduled: true, uptime, downtime, updated_at: Some(Wall(13)) };
    let meta = MetaRow {
        put_back: Some(Wall(6)),
        active_at: Some(Wall(7)),
        deleted_until: Some(Wall(8)),
        has_restored_members: true,
        write_sequence: 9,
        is_cloned: true,
        announced: vec![(replica(2), 10)],
        key_waits: vec![("new".into(), KeyWait::default()), ("waiting".into(), wait)],
        ..meta
    };
    assert_eq!(row::read_meta(&row::encode_meta(&meta)), Ok(meta));
}

#[test]
fn unknown_fields_are_skipped() {
    let Ok(Body::Refusal(_)) = message::decode(&message::encode(&Body::Refusal(FrameRefusal {
        reason: Reject::ClockDrift,
        answers: [0; 16],
        record: None,
        is_clock_unproven: true,
    }))) else {
        panic!("a refusal");
    };
    let minimal = Message {
        resync: false,
        changes: Vec::new(),
        buckets: Vec::new(),
        part: None,
        want: None,
        records: Vec::new(),
        record_versions: Vec::new(),
        arrivals: Vec::new(),
        epochs: None,
        answers: None,
        ..full_message()
    };
    let mut bytes = message::encode(&Body::Message(Box::new(minimal.clone())));
    let map = bytes.iter().position(|byte| *byte == 0xaa).expect("ten fields are always there");
    bytes[map] = 0xab;
    bytes.extend([0x18, 99, 0x82, 0x01, 0xa1, 0x02, 0x41, 0x03]);
    assert_eq!(message::decode(&bytes), Ok(Body::Message(Box::new(minimal))));
}

#[test]
fn limits_of_the_encodings_are_reached() {
    let long = |count: usize| "x".repeat(count);
    let with = |change: &dyn Fn(&mut NodeRecord)| {
        let crypto = soft::crypto(Arc::new(SeededRandom::new([1; 32])));
        let (_, key) = crypto.generate_signing_key();
        let mut unsigned = signed_record();
        change(&mut unsigned);
        let signed = record::sign(unsigned, &*key, &CLUSTER);
        record::decode(&signed.raw, signed.signature).is_ok()
    };
    assert!(with(&|record| record.address = long(MAX_ADDRESS_BYTES).into()));
    assert!(!with(&|record| record.address = long(MAX_ADDRESS_BYTES + 1).into()));
    assert!(with(&|record| record.link = long(MAX_ADDRESS_BYTES).into()));
    assert!(!with(&|record| record.link = long(MAX_ADDRESS_BYTES + 1).into()));
    assert!(with(&|record| record.name = long(MAX_ID_BYTES).into()));
    assert!(!with(&|record| record.name = long(MAX_ID_BYTES + 1).into()));
    let keys = |count: usize| vec![signed_record().token_keys[0].clone(); count];
    assert!(with(&|record| record.token_keys = keys(MAX_TOKEN_KEYS)));
    assert!(!with(&|record| record.token_keys = keys(MAX_TOKEN_KEYS + 1)));
    let reads = |bytes: usize| {
        let op = Op {
            dot: Dot { replica: replica(1), seq: 1 },
            hlc: Hlc(1),
            value: Some(Value::from_bytes(&vec![0; bytes])),
        };
        let cell = row::encode_cell(&Cell::from_ops(vec![op]).expect("one op"));
        row::read_cell_row(&cell).is_ok()
    };
    assert!(reads(MAX_VALUE_BYTES) && !reads(MAX_VALUE_BYTES + 1));
}

/// Feeds the bytes to every decoder of external input.
fn decode_all(bytes: &[u8]) {
    let _ = message::decode(bytes);
    let _ = message::decode_wrapping_key_request(bytes);
    let _ = message::decode_wrapping_key_response(bytes);
    let _ = record::decode(&bytes.into(), [0; 64]);
    let _ = row::read_cell_key(bytes);
    let _ = row::read_mark_key(bytes);
    let _ = row::read_mark(bytes);
    let _ = row::read_record(bytes);
    let _ = row::read_entry(bytes, bytes);
    let _ = row::read_pinned(bytes);
    let _ = row::read_meta(bytes);
    let _ = row::row_version(bytes);
    let _ = row::read_cell_row(bytes);
    let _ = (Value::from_bytes(bytes).read::<Client>(), Value::from_bytes(bytes).read::<Profile>());
    let _ = WriteVector::from_bytes(bytes);
}

proptest! {
    #[test]
    fn no_bytes_panic_a_decoder(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        decode_all(&bytes);
    }

    #[test]
    fn no_change_of_good_bytes_panics_a_decoder(at in any::<prop::sample::Index>(), new in any::<u8>(), cut in any::<prop::sample::Index>()) {
        let good = [
            message::encode(&Body::Message(Box::new(full_message()))),
            row::encode_cell(&cell()),
            row::encode_record(&signed_record()),
            values()[0].1.raw().to_vec(),
        ];
        for mut bytes in good {
            let place = at.index(bytes.len());
            bytes[place] = new;
            decode_all(&bytes);
            decode_all(&bytes[..cut.index(bytes.len())]);
        }
    }
}

#[test]
fn declared_length_causes_no_allocation() {
    // Headers that announce four billion items, of which none follows. A decoder that trusted them would hang.
    for head in [
        &[0x84, message::VERSION, 0, 0x9a, 0xff, 0xff, 0xff, 0xff][..],
        &[0x83, message::VERSION, 0x9a, 0x00, 0x00, 0xff, 0xff],
        &[0xba, 0xff, 0xff, 0xff, 0xff],
    ] {
        decode_all(head);
    }
    assert_eq!(message::decode(&[0x84, message::VERSION, 0, 0x9a, 0xff, 0xff, 0xff, 0xff]), Err(Reject::Malformed));
}
