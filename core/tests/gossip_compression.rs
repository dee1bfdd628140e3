//! Tests of compressed delta parts: what is compressed, and within which limits.

use symbolon_core::config::{MAX_FRAME_BYTES, MAX_PART_CELLS};
use symbolon_core::crdt::{Cell, Hlc, Incarnation, NodeId, Op, ReplicaId};
use symbolon_core::fault::Reject;
use symbolon_core::state::{
    COLLECTIONS, CellId, ClientSecret, Collection, CollectionValue, Credential, Membership, Profile, Value,
};
use symbolon_core::wire::message::{Body, DeltaPart, Message, decode, encode_compressed_message, encode_message};

/// A message with `count` cells in each collection, all with the same value.
fn message_with(collections: &[Collection], count: usize, value: &[u8]) -> Message {
    let replica = ReplicaId { node: NodeId([1; 16]), incarnation: Incarnation(1) };
    let keys = collections
        .iter()
        .flat_map(|collection| (0..count).map(move |n| CellId::new(*collection, format!("u{n:04}"))));
    let cells = keys.zip(1..).map(|(key, seq)| {
        let op = Op { dot: replica.dot(seq), hlc: Hlc(seq), value: Some(Value::from_bytes(value)) };
        (key, Cell::from_ops(vec![op]).expect("one op"))
    });
    let part = DeltaPart { cells: cells.collect(), ..crate::common::forger::part(0, true, Vec::new()) };
    Message { part: Some(part), ..Message::default() }
}

#[test]
fn compressed_part_is_smaller_and_decodes_to_the_same_cells() {
    let message = message_with(&[Profile::COLLECTION, Credential::COLLECTION, Membership::COLLECTION], 20, &[7; 200]);
    let bytes = encode_compressed_message(&message);
    assert!(bytes.len() < encode_message(&message).len() / 2);
    assert_eq!(decode(&bytes), Ok(Body::Message(Box::new(message))));
}

#[test]
fn credentials_and_unknown_collections_are_not_compressed_with_profiles() {
    let secret = b"a secret that a profile repeats";
    let encrypted = COLLECTIONS.iter().filter(|info| info.is_secret).map(|info| info.collection);
    for collection in encrypted.chain([Credential::COLLECTION, ClientSecret::COLLECTION, Collection(200)]) {
        let bytes = encode_compressed_message(&message_with(&[Profile::COLLECTION, collection], 20, secret));
        assert_eq!(bytes.windows(secret.len()).filter(|window| window == secret).count(), 20, "{collection:?}");
    }
}

#[test]
fn compressed_part_beyond_the_limits_is_rejected() {
    let too_long = message_with(&[Profile::COLLECTION], 32, &vec![0; MAX_FRAME_BYTES / 32]);
    let too_many = message_with(&[Profile::COLLECTION, Credential::COLLECTION], MAX_PART_CELLS / 2 + 1, &[0]);
    for message in [too_long, too_many] {
        assert_eq!(decode(&encode_compressed_message(&message)), Err(Reject::Malformed));
    }
}
